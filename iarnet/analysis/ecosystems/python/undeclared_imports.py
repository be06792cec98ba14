"""Detection of packages that code imports but no manifest lists, because the author had them installed."""

import re
from collections.abc import Collection, Sequence

from packaging.utils import canonicalize_name

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import has_regex_match, join_path

_RENAMED_PACKAGES = {
    "cv2": "opencv-python-headless", "yaml": "pyyaml", "PIL": "pillow", "sklearn": "scikit-learn",
    "bs4": "beautifulsoup4", "dotenv": "python-dotenv", "psycopg2": "psycopg2-binary", "jwt": "pyjwt",
    "MySQLdb": "mysqlclient", "dateutil": "python-dateutil", "socketio": "python-socketio",
    "pydantic_settings": "pydantic-settings", "jose": "python-jose", "decouple": "python-decouple",
    "rest_framework": "djangorestframework", "corsheaders": "django-cors-headers", "environ": "django-environ",
    "crispy_forms": "django-crispy-forms", "whitenoise": "whitenoise", "dj_database_url": "dj-database-url",
    "crispy_bootstrap4": "crispy-bootstrap4", "crispy_bootstrap5": "crispy-bootstrap5", "taggit": "django-taggit",
    "widget_tweaks": "django-widget-tweaks", "django_filters": "django-filter", "allauth": "django-allauth",
    "ckeditor": "django-ckeditor", "rest_framework_simplejwt": "djangorestframework-simplejwt",
}  # fmt: skip
"""Packages whose import name differs. Names outside these tables are never guessed: anyone may own them."""
_FLASK_EXTENSIONS = (
    "admin", "bcrypt", "caching", "cors", "jwt_extended", "limiter", "login", "mail", "marshmallow", "migrate",
    "restful", "restx", "session", "socketio", "sqlalchemy", "wtf",
)  # fmt: skip
_SAME_NAME_PACKAGES = (
    "bcrypt", "celery", "email_validator", "httpx", "markdown", "openpyxl", "passlib", "pymongo", "pymysql", "qrcode",
    "redis", "requests", "stripe", "wtforms",
)  # fmt: skip
PACKAGE_BY_IMPORT = _RENAMED_PACKAGES | {
    f"flask_{name}": f"flask-{name}".replace("_", "-") for name in _FLASK_EXTENSIONS
}
PACKAGE_BY_IMPORT |= {name: name.replace("_", "-") for name in _SAME_NAME_PACKAGES}
_ALTERNATIVES = {
    "opencv-python-headless": ("opencv-python", "opencv-contrib-python"),
    "psycopg2-binary": ("psycopg2", "psycopg", "psycopg-binary"),
    "mysqlclient": ("pymysql",),
    "pyjwt": ("jwt", "flask-jwt-extended"),
}
_IMPORTED = re.compile(r"^[ \t]{0,40}(?:import|from)[ \t]{1,9}(\w{1,60})", re.MULTILINE)
_DJANGO_ENGINE = re.compile(r"^[^#\n]{0,80}\bdjango\.db\.backends\.([a-z]{1,20})", re.MULTILINE)
_DJANGO_DRIVERS = {"mysql": "mysqlclient", "postgresql": "psycopg2-binary"}
_INSTALLED_APPS = re.compile(r"_APPS\s{0,9}\+?=\s{0,9}[\[(]([^\]=]{1,5000})")
_APP_PACKAGE = re.compile(r"#[^\n]*|[\"'](\w{1,60})")
"""The top-level package of an entry in `INSTALLED_APPS`, which Django imports. A comment has none."""
_FEATURE_PACKAGES = (  # optional dependencies that a framework feature needs
    (
        re.compile(r"\bUploadFile\b|\bOAuth2PasswordRequestForm\b|\bfastapi import [^\n]{0,200}\bForm\b"),
        "python-multipart",
    ),
    (re.compile(r"\bEmailStr\b|\bwtforms\.validators import [^\n]{0,200}\bEmail\b"), "email-validator"),
    (re.compile(r"\bJinja2Templates\b"), "jinja2"),
    (re.compile(r"\b(?:models|forms|serializers)\.ImageField\("), "pillow"),
)


def find_undeclared_packages(
    files: RepoFiles, root: str, texts: Sequence[str], declared: Collection[str]
) -> list[str]:
    """Return the packages that the source `texts` need and the normalized `declared` names don't include."""
    apps = (top for text in texts for body in _INSTALLED_APPS.findall(text) for top in _APP_PACKAGE.findall(body))
    tops = {*apps, *(top for text in texts for top in _IMPORTED.findall(text))} & PACKAGE_BY_IMPORT.keys()
    third_party = {
        top
        for top in tops
        if not files.exists(join_path(root, f"{top}.py")) and not files.has_prefix(join_path(root, f"{top}/"))
    }
    required = {PACKAGE_BY_IMPORT[top] for top in third_party} | {
        package for pattern, package in _FEATURE_PACKAGES if any(has_regex_match(pattern, text) for text in texts)
    }
    engines = {engine for text in texts for engine in _DJANGO_ENGINE.findall(text)}
    if len(engines) == 1:  # Among several, SQLite is usually the default.
        required |= {_DJANGO_DRIVERS[engine] for engine in engines & _DJANGO_DRIVERS.keys()}
    installed = {canonicalize_name(name.split("[")[0]) for name in declared} | _provided_by_extras(declared)
    return sorted(
        package
        for package in required
        if package not in installed and installed.isdisjoint(_ALTERNATIVES.get(package, ()))
    )


def _provided_by_extras(declared: Collection[str]) -> set[str]:
    """Return the packages that the extras `fastapi[standard]` and `fastapi[all]` install."""
    return (
        {"python-multipart", "email-validator", "jinja2"}
        if {"fastapi[standard]", "fastapi[all]"} & {*declared}
        else set()
    )
