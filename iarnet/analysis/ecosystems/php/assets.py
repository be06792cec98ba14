"""What a manifest beside PHP pages makes for them: their scripts and styles, which no clone has."""

import re

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, read_json, table

_MADE = re.compile(r"^/?public/(?:assets|build|css|dist|js)(?:/\*?)?$", re.MULTILINE)
_OLD = re.compile(r"\"(?:node-sass|file:vendor|laravel-mix\": \"\D{0,2}[1-5]\.)")
"""No Node of today builds with these, or not before Composer has run."""
_SCRIPTS = ("production", "prod", "build")


def script(files: Files, root: str) -> str:
    """The one that makes them, or nothing: where Git has them, they are there."""
    path = join(root, "package.json")
    text = (files.text(path) or "")[:100_000]
    if "vite" in text:
        return "build"
    ignored = (files.text(join(root, ".gitignore")) or "")[:20_000]
    scripts = table(read_json(files, path), "scripts") if text else {}
    if not _MADE.search(ignored) or _OLD.search(text):
        return ""
    return next((name for name in _SCRIPTS if name in scripts), "")
