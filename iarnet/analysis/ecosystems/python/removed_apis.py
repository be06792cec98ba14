"""How old the packages are that code was written for, where nobody names a version: what it calls is gone since."""

import re
from collections.abc import Iterable, Sequence

from packaging.utils import canonicalize_name

from iarnet.analysis.ecosystems.manifests import shows
from iarnet.analysis.ecosystems.python.wheels import asked

_GONE = (  # what newer ones lack, and the last that have it
    (re.compile(r"\.create_all\(\s{0,9}app\s{0,9}="), "flask-sqlalchemy<=2.99"),
    (re.compile(r"\.before_first_request\b|\bflask\.json import JSONEncoder"), "flask<=2.2.99"),
    (re.compile(r"\bfrom flask import [^\n]{0,200}\b(?:Markup|escape)\b"), "flask<=2.2.99"),
    (re.compile(r"\bopenai\.(?:ChatCompletion|Completion|Embedding|Image)\."), "openai<=0.28.99"),
    (re.compile(r"\bfrom pydantic import [^\n]{0,200}\bBaseSettings\b"), "pydantic<=1.99"),
    (re.compile(r"\baiogram(?:\.utils)? import [^\n]{0,200}\bexecutor\b"), "aiogram<=2.99"),
    (re.compile(r"\btelegram\.ext import [^\n]{0,200}\bFilters\b"), "python-telegram-bot<=13.99"),
    (re.compile(r"\bmoviepy\.editor\b"), "moviepy<=1.99"),
    (re.compile(r"\blangchain\.(?:llms|chat_models|embeddings|vectorstores) import"), "langchain<=0.1.99"),
    (re.compile(r"\bgr\.(?:inputs|outputs)\."), "gradio<=3.99"),
    (re.compile(r"\b(?:engine|db)\.execute\(\s{0,9}[\"']"), "sqlalchemy<=1.99"),
)


def written_for(texts: Sequence[str], lines: Iterable[str]) -> tuple[str, ...]:
    """Requirements to add to `lines`, each for a package that they ask for in any version."""
    wishes = [wish for line in lines if (wish := asked(line))]
    any_version = {canonicalize_name(wish.name) for wish in wishes if not wish.specifier and not wish.url}
    needs = [need for gone, need in _GONE if need.split("<")[0] in any_version and any(shows(gone, t) for t in texts)]
    return tuple(dict.fromkeys(needs))
