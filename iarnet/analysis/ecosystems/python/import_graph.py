"""Traversal of the import graph from a Python entry file."""

import re
from collections.abc import Iterable, Iterator
from posixpath import dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path

_FROM = re.compile(
    r"^[ \t]*from[ \t]+([\w.]{1,300})[ \t]+import[ \t]+(\([^)]{0,2000}\)|[^\n#;]{1,2000})", re.MULTILINE
)
_IMPORT = re.compile(r"^[ \t]*import[ \t]+([\w., \t]{1,2000})", re.MULTILINE)
_FLASK_CONFIG_OBJECT = re.compile(r"\bfrom_object\(\s{0,40}[\"']([\w.]{1,300})[\"']")
# Dynamic imports and module discovery, which can reach any file.
_DYNAMIC = re.compile(r"import_module\(|__import__\(|pkgutil\.|autodiscover|find_modules\(|runpy\.|spec_from_file")


def find_imported_files(files: RepoFiles, root: str, source_files: Iterable[str], entry_file: str) -> frozenset[str]:
    """Return `entry_file` and the `source_files` that it imports transitively; all of them if imports are dynamic."""
    within, found, pending = frozenset(source_files), {entry_file}, [entry_file]
    while pending:
        path = pending.pop()
        text = files.text(path) or ""
        if _DYNAMIC.search(text):
            return within | {entry_file}
        fresh = (find_direct_imports(root, path, text) & within) - found
        found |= fresh
        pending += sorted(fresh)
    return frozenset(found)


def find_direct_imports(root: str, path: str, text: str) -> frozenset[str]:
    """Return the paths that the imports of the file `path` may refer to, whether or not they exist."""
    return frozenset(each for target in _imported_names(text) for each in _candidate_paths(root, path, target))


def _imported_names(text: str) -> Iterator[str]:
    """Yield the imported dotted names that may be modules: `.db`, `app.db`, `app.db.session`."""
    for source, names in _FROM.findall(text):
        yield source
        separator = "" if source.endswith(".") else "."
        yield from (f"{source}{separator}{name}" for name in re.findall(r"(?:^|,|\()\s*(\w+)", names))
    for names in _IMPORT.findall(text):
        yield from re.findall(r"(?:^|,)\s*([\w.]+)", names)
    yield from _FLASK_CONFIG_OBJECT.findall(text)


def _candidate_paths(root: str, importer: str, target: str) -> set[str]:
    """Return the candidate paths of a module and its parent packages, as seen from the importing file."""
    level = len(target) - len(target.lstrip("."))
    parts = [part for part in target.lstrip(".").split(".") if part]
    bases = [_ancestor(dirname(importer), level - 1)] if level else _import_roots(root, dirname(importer))
    found: set[str] = set()
    for base in bases:
        for depth in range(0 if level else 1, len(parts) + 1):
            path = "/".join([*([base] if base else []), *parts[:depth]])
            found |= {f"{path}.py", f"{path}/__init__.py"} if path else {"__init__.py"}
    return found


def _import_roots(root: str, directory: str) -> list[str]:
    """Return the possible import roots: the importer's directory, its ancestors up to `root`, and `src`."""
    top = "" if root == "." else root
    found = [directory]
    while directory not in ("", top):
        directory = dirname(directory)
        found.append(directory)
    return [*found, join_path(root, "src")]


def _ancestor(directory: str, levels: int) -> str:
    for _ in range(levels):
        directory = dirname(directory)
    return directory
