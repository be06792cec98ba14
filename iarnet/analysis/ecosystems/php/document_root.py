"""Detection of the document root and landing page of a PHP application."""

import re
from posixpath import dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path, list_file_names

_INCLUDED = r"\b(?:include|require)(?:_once)?\b[\s(]{0,9}(?:__DIR__\s?\.\s?)?[\"']/?\.\./([\w-]{1,60})/"
_LINKED = r"(?:\b(?:href|src|action)=[\"']|\bfetch\([\"'`]|Location:\s?)(?:\.\.)?/([\w-]{1,60})/"
_ADMIN_AREA = re.compile(r"admin|back|api|panel|dashboard", re.IGNORECASE)


def find_document_root(files: RepoFiles, root: str) -> str | None:
    """Return the document root relative to `root`, or None if there is none.

    It is never above the application's front page unless the pages link there, so that no other files are exposed.
    The front page may be a static `index.html` that links to the scripts next to it.
    """
    for directory in ("public", "web", "webroot", "htdocs", "www", "public_html", "."):
        if files.exists(join_path(root, "index.php" if directory == "." else f"{directory}/index.php")):
            return directory
    file_names = list_file_names(files, root)
    scripts = [name for name in file_names if name.endswith(".php") and not name.startswith(".")]
    if "index.html" in file_names and scripts and "artisan" not in file_names:
        return "."
    inner = _nested_site(files, root)
    return "." if inner and _references_siblings(files, root, inner, _LINKED) else inner


def find_landing_page_directory(files: RepoFiles, root: str, document_root: str | None) -> str:
    """Return the subdirectory with the landing page if the document root has no index page, else an empty string."""
    if document_root != "." or list_file_names(files, root) & {"index.php", "index.html"}:
        return ""
    return _nested_site(files, root) or ""


def _nested_site(files: RepoFiles, root: str) -> str | None:
    """Return a subdirectory whose pages depend on sibling directories; public areas come before admin areas."""
    found = [dirname(path) for path in files.find_by_name(("index.php",), root, 2)]
    inner = sorted((path.removeprefix("" if root == "." else f"{root}/") for path in found), key=_is_admin_area)
    return next((name for name in inner if _references_siblings(files, root, name, f"{_INCLUDED}|{_LINKED}")), None)


def _is_admin_area(directory: str) -> bool:
    return _ADMIN_AREA.search(directory) is not None


def _references_siblings(files: RepoFiles, root: str, directory: str, pattern: str) -> bool:
    """Return whether the directory's scripts refer to a sibling directory rather than to a subdirectory."""
    scripts_dir = join_path(root, directory)
    referenced = {name for match in files.grep(pattern, scripts_dir, (".php",)) if dirname(match.path) == scripts_dir
             for name in match.groups if name}  # fmt: skip
    return any(
        files.has_prefix(f"{join_path(root, name)}/") and not files.has_prefix(f"{scripts_dir}/{name}/")
        for name in referenced
    )
