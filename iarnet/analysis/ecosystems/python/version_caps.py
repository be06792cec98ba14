"""Upper version bounds that keep old Python projects installable and working.

An old release often breaks with dependency versions published after it, and old code may call APIs that an unpinned
package has since removed.
"""

import re
from collections.abc import Iterable, Sequence

from packaging.utils import canonicalize_name

from iarnet.analysis.ecosystems.manifests import has_regex_match
from iarnet.analysis.ecosystems.python.wheel_availability import is_pinned_below, parse_requirement

_DEPENDENCY_CAPS = (  # package, its first version that works with current dependencies, caps for older versions
    ("anthropic", "0.40", ("httpx<0.28",)),
    ("flask", "2.0", ("itsdangerous<2.1", "jinja2<3.1", "markupsafe<2.1", "werkzeug<2.1")),
    ("flask", "2.3", ("werkzeug<3",)),
    ("flask-login", "0.6.3", ("werkzeug<3",)),
    ("flask-sqlalchemy", "3.0", ("flask<2.3", "sqlalchemy<2", "werkzeug<3")),
    ("gradio", "5.0", ("huggingface-hub<1",)),
    ("groq", "0.13", ("httpx<0.28",)),
    ("gunicorn", "21.0", ("setuptools<80",)),
    ("matplotlib", "3.8.4", ("numpy<2",)),
    ("openai", "1.55.3", ("httpx<0.28",)),
    ("opencv-python", "4.10", ("numpy<2",)),
    ("pandas", "2.2.2", ("numpy<2",)),
    ("scikit-learn", "1.4.2", ("numpy<2",)),
    ("scipy", "1.13", ("numpy<2",)),
    ("sentence-transformers", "2.3", ("huggingface-hub<0.26",)),
    ("streamlit", "1.10", ("protobuf<3.21",)),
    ("streamlit", "1.23", ("altair<5",)),
    ("tensorflow", "2.9.1", ("protobuf<3.21",)),
    ("torch", "2.3", ("numpy<2",)),
)


_REMOVED_APIS = (  # a removed API, and the last versions that have it
    (re.compile(r"\.create_all\(\s{0,9}app\s{0,9}="), "flask-sqlalchemy<=2.99"),
    (re.compile(r"\nif __name__[^\n]{0,40}\s{1,20}db\.create_all\(\)"), "flask-sqlalchemy<=2.99"),
    (re.compile(r"\.before_first_request\b|\bflask\.json import JSONEncoder"), "flask<=2.2.99"),
    (re.compile(r"\bfrom flask import [^\n]{0,200}\b(?:Markup|escape)\b"), "flask<=2.2.99"),
    (re.compile(r"\bopenai\.(?:ChatCompletion|Completion|Embedding|Image)\."), "openai<=0.28.99"),
    (re.compile(r"\bfrom pydantic import [^\n]{0,200}\bBaseSettings\b"), "pydantic<=1.99"),
    (re.compile(r"\baiogram(?:\.utils)? import [^\n]{0,200}\bexecutor\b"), "aiogram<=2.99"),
    (re.compile(r"\btelegram\.ext import [^\n]{0,200}\bFilters\b"), "python-telegram-bot<=13.99"),
    (re.compile(r"\.TemplateResponse\(\s{0,40}[\"']"), "fastapi<=0.115.99"),  # requires Starlette 0.x
    (re.compile(r"\bCryptContext\([^)]{0,100}bcrypt"), "bcrypt<=4.99"),  # Passlib's self-test fails with version 5
    (re.compile(r"\bmoviepy\.editor\b"), "moviepy<=1.99"),
    (re.compile(r"\blangchain\.(?:llms|chat_models|embeddings|vectorstores) import"), "langchain<=0.1.99"),
    (re.compile(r"\bgr\.(?:inputs|outputs)\."), "gradio<=3.99"),
    (re.compile(r"\b(?:engine|db)\.execute\(\s{0,9}[\"']"), "sqlalchemy<=1.99"),
)


def version_caps_from_pins(lines: Iterable[str]) -> tuple[str, ...]:
    """Return version caps for the dependencies of old pinned packages in the requirement `lines`.

    Packages that `lines` already constrain get no cap.
    """
    requirements = [requirement for line in lines if (requirement := parse_requirement(line))]
    constrained = {canonicalize_name(requirement.name) for requirement in requirements if requirement.specifier}
    found: dict[str, str] = {}
    for name, first, caps in _DEPENDENCY_CAPS:
        if any(is_pinned_below(requirement, name, first) for requirement in requirements):
            found = {cap.split("<")[0]: cap for cap in caps} | found
    return tuple(cap for name, cap in sorted(found.items()) if name not in constrained)


def version_caps_from_usage(texts: Sequence[str], lines: Iterable[str]) -> tuple[str, ...]:
    """Return a version cap for each unpinned package in `lines` whose removed API the source `texts` use."""
    requirements = [requirement for line in lines if (requirement := parse_requirement(line))]
    unpinned = {
        canonicalize_name(requirement.name)
        for requirement in requirements
        if not requirement.specifier and not requirement.url
    }
    if all(requirement.name.lower() != "bcrypt" for requirement in requirements):
        unpinned.add(canonicalize_name("bcrypt"))  # an extra of Passlib
    caps = [
        cap
        for pattern, cap in _REMOVED_APIS
        if cap.split("<")[0] in unpinned and any(has_regex_match(pattern, t) for t in texts)
    ]
    return tuple(dict.fromkeys(caps))
