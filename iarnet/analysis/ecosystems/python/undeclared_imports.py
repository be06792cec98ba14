"""Packages that code imports and no file of requirements names, as they were on its author's machine anyway."""

import re
from collections.abc import Collection, Sequence

from packaging.utils import canonicalize_name

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, shows

PACKAGE_OF = {
    "cv2": "opencv-python-headless", "yaml": "pyyaml", "PIL": "pillow", "sklearn": "scikit-learn",
    "bs4": "beautifulsoup4", "dotenv": "python-dotenv", "psycopg2": "psycopg2-binary", "jwt": "pyjwt",
    "MySQLdb": "mysqlclient", "dateutil": "python-dateutil", "socketio": "python-socketio",
    "pydantic_settings": "pydantic-settings", "jose": "python-jose", "decouple": "python-decouple",
    "rest_framework": "djangorestframework", "corsheaders": "django-cors-headers", "environ": "django-environ",
    "crispy_forms": "django-crispy-forms", "whitenoise": "whitenoise", "dj_database_url": "dj-database-url",
}  # fmt: skip
"""Where a module is not called like its package. The same names are never guessed: anybody may have taken them."""
_FLASK = ("admin", "bcrypt", "caching", "cors", "jwt_extended", "limiter", "login", "mail", "marshmallow", "migrate",
          "restful", "restx", "session", "socketio", "sqlalchemy", "wtf")  # fmt: skip
_SAME = ("bcrypt", "celery", "email_validator", "httpx", "markdown", "openpyxl", "passlib", "pymongo", "pymysql",
         "qrcode", "redis", "requests", "stripe", "wtforms")  # fmt: skip
KNOWN = PACKAGE_OF | {f"flask_{name}": f"flask-{name}".replace("_", "-") for name in _FLASK}
KNOWN |= {name: name.replace("_", "-") for name in _SAME}
_SATISFIED = {
    "opencv-python-headless": ("opencv-python", "opencv-contrib-python"),
    "psycopg2-binary": ("psycopg2",),
    "pyjwt": ("jwt", "flask-jwt-extended"),
}
_IMPORTED = re.compile(r"^[ \t]{0,40}(?:import|from)[ \t]{1,9}(\w{1,60})", re.MULTILINE)
_USED = (  # what only the use of a framework needs
    (
        re.compile(r"\bUploadFile\b|\bOAuth2PasswordRequestForm\b|\bfastapi import [^\n]{0,200}\bForm\b"),
        "python-multipart",
    ),
    (re.compile(r"\bEmailStr\b|\bwtforms\.validators import [^\n]{0,200}\bEmail\b"), "email-validator"),
    (re.compile(r"\bJinja2Templates\b"), "jinja2"),
)


def forgotten(files: Files, root: str, texts: Sequence[str], known: Collection[str]) -> list[str]:
    """Packages to add to those that are `known`, by their normalised names."""
    tops = {top for text in texts for top in _IMPORTED.findall(text)} & KNOWN.keys()
    foreign = {
        top for top in tops if not files.exists(join(root, f"{top}.py")) and not files.begins(join(root, f"{top}/"))
    }
    needs = {KNOWN[top] for top in foreign} | {
        need for used, need in _USED if any(shows(used, text) for text in texts)
    }
    plain = {canonicalize_name(name.split("[")[0]) for name in known} | _brought(known)
    return sorted(need for need in needs if need not in plain and plain.isdisjoint(_SATISFIED.get(need, ())))


def _brought(known: Collection[str]) -> set[str]:
    """`fastapi[standard]` has what its users need."""
    return (
        {"python-multipart", "email-validator", "jinja2"}
        if {"fastapi[standard]", "fastapi[all]"} & {*known}
        else set()
    )
