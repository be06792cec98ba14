"""Which folder of PHP pages the web server shows, and where visitors begin."""

import re
from posixpath import dirname

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, names

_INCLUDED = r"\b(?:include|require)(?:_once)?\b[\s(]{0,9}(?:__DIR__\s?\.\s?)?[\"']/?\.\./([\w-]{1,60})/"
_LINKED = r"(?:\b(?:href|src|action)=[\"']|\bfetch\([\"'`]|Location:\s?)(?:\.\.)?/([\w-]{1,60})/"
_BEHIND = re.compile(r"admin|back|api|panel|dashboard", re.IGNORECASE)


def documents(files: Files, root: str) -> str | None:
    """The folder that is shown: never one that would show more than the application's front page. That is
    plain sometimes, and leads to the scripts beside it."""
    for folder in ("public", "web", "webroot", "htdocs", "www", "public_html", "."):
        if files.exists(join(root, "index.php" if folder == "." else f"{folder}/index.php")):
            return folder
    present = names(files, root)
    scripts = [name for name in present if name.endswith(".php") and not name.startswith(".")]
    if "index.html" in present and scripts and "artisan" not in present:
        return "."
    inner = _inner(files, root)
    return "." if inner and _reaches(files, root, inner, _LINKED) else inner


def front(files: Files, root: str, shown: str | None) -> str:
    """The folder with the first page, where the one that is shown has none."""
    if shown != "." or names(files, root) & {"index.php", "index.html"}:
        return ""
    return _inner(files, root) or ""


def _inner(files: Files, root: str) -> str | None:
    """A folder whose pages need those beside it: by itself it would not run. Visitors come before who looks after
    the site."""
    found = [dirname(path) for path in files.named(("index.php",), root, 2)]
    inner = sorted((path.removeprefix("" if root == "." else f"{root}/") for path in found), key=_is_behind)
    return next((name for name in inner if _reaches(files, root, name, f"{_INCLUDED}|{_LINKED}")), None)


def _is_behind(folder: str) -> bool:
    return _BEHIND.search(folder) is not None


def _reaches(files: Files, root: str, folder: str, pattern: str) -> bool:
    """Whether it names what is beside it, and not in it."""
    pages = join(root, folder)
    named = {name for match in files.grep(pattern, pages, (".php",)) if dirname(match.path) == pages
             for name in match.groups if name}  # fmt: skip
    return any(files.begins(f"{join(root, name)}/") and not files.begins(f"{pages}/{name}/") for name in named)
