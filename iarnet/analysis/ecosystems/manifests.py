"""Bounded reading of package manifests (JSON, TOML, XML) and source files, shared by all detectors.

An invalid manifest is an error when it is the service's own (`strict=True`): ignoring it would detect a different
service or none, and the next deployment would remove the running one. Any other invalid manifest reads as empty.
"""

import json
import re
import tomllib
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from posixpath import basename, dirname
from typing import Any, TypeVar
from xml.etree import ElementTree

from iarnet.analysis import jsonc
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.repo_files import sort_by_depth
from iarnet.errors import InvalidComponent

Parsed = TypeVar("Parsed")

MAX_MANIFEST_CHARS = 300_000  # characters; lock files are larger and are never parsed
MAX_TOML_KEY_DOTS = 100  # per line, outside quotes: tomllib needs quadratic memory for a dotted key
MAX_SOURCE_FILES = 400
MAX_MATCHES = 200

_COMMENTED_JSON_SUFFIXES = ("5", "c", "deno.json")
"""File name endings of JSON dialects that allow comments (JSON5, JSONC)."""

_QUOTED = re.compile(r"\"[^\"\n]*\"(?!\s*\.)|'[^'\n]*'(?!\s*\.)")
_TEST_DIRS = frozenset(("test", "tests", "spec", "e2e", "fixtures", "examples", "docs", "benchmarks", "migrations"))
_TEST_FILE = re.compile(r"(^test_|_test\.|\.(test|spec|stories|d)\.|^conftest\.py$)")


def join_path(root: str, name: str) -> str:
    """Return the repository path of `name` in the directory `root`, without a leading `./`."""
    return name if root in ("", ".") else f"{root}/{name}"


def strip_root_prefix(root: str, path: str) -> str:
    """Return a repository path in the directory `root` relative to it, which is `.` for the directory itself."""
    return "." if path == root else path.removeprefix(join_path(root, ""))


def list_parents(path: str) -> list[str]:
    """Return the directories above a repository path, from the nearest to `.`. The root itself has none."""
    parts = [] if path in ("", ".") else path.split("/")
    return ["/".join(parts[:count]) or "." for count in reversed(range(len(parts)))]


def list_file_names(files: RepoFiles, root: str) -> frozenset[str]:
    """Return the names of the files directly in `root`."""
    return frozenset(basename(path) for path in files.paths(root, 1))


def read_toml(files: RepoFiles, path: str, *, strict: bool = False) -> dict[str, Any]:
    """Return the parsed TOML file, or an empty dict if it is missing or invalid.

    Raises:
        InvalidComponent: The file is invalid and `strict` is set.
    """
    return _read_manifest(files, path, _parse_toml, strict=strict) or {}


def read_json(files: RepoFiles, path: str, *, strict: bool = False) -> dict[str, Any]:
    """Return the top-level object of a JSON, JSONC or JSON5 file, or an empty dict if it is missing or invalid.

    Raises:
        InvalidComponent: The file is invalid or not an object, and `strict` is set.
    """
    return (
        _read_manifest(
            files, path, jsonc.parse_jsonc if path.endswith(_COMMENTED_JSON_SUFFIXES) else _parse_json, strict=strict
        )
        or {}
    )


def read_xml(files: RepoFiles, path: str, *, strict: bool = False) -> ElementTree.Element | None:
    """Return the root element of an XML file, or None if it is missing or invalid.

    A document type declaration makes the file invalid, because entities can expand without limit or read other files.

    Raises:
        InvalidComponent: The file is invalid and `strict` is set.
    """
    return _read_manifest(files, path, _parse_xml, strict=strict)


def find_line_number(text: str | None, substring: str) -> int | None:
    """Return the 1-based number of the first line that contains `substring`, or None."""
    found = (text or "").find(substring)
    return None if found < 0 else line_number_at(text or "", found)


def line_number_at(text: str, offset: int) -> int:
    """Return the 1-based number of the line that contains the character at `offset`."""
    return text.count("\n", 0, offset) + 1


def list_source_files(
    files: RepoFiles, root: str, suffixes: tuple[str, ...], manifest_names: Iterable[str]
) -> list[str]:
    """Return and prefetch up to `MAX_SOURCE_FILES` source files below `root`, shallowest first.

    Tests are excluded, and so are subdirectories that contain one of `manifest_names`, which are separate projects.
    """
    nested_projects = {dirname(path) for path in files.find_by_name(manifest_names, root)} - {
        "" if root == "." else root
    }
    candidates = sort_by_depth(files.find_by_suffix(suffixes, root))
    found = list(
        islice((path for path in candidates if _is_project_source(path, root, nested_projects)), MAX_SOURCE_FILES)
    )
    files.prefetch(found)
    return found


def find_regex_matches(pattern: re.Pattern[str], text: str) -> Iterator[re.Match[str]]:
    """Return the first `MAX_MATCHES` matches; a file with more is unlikely to be ordinary source code."""
    return islice(pattern.finditer(text), MAX_MATCHES)


def has_regex_match(pattern: re.Pattern[str], text: str) -> bool:
    """Return whether the pattern matches anywhere in the text."""
    return pattern.search(text) is not None


def get_string_list(value: Any) -> list[str]:
    """Return the string items of an untrusted value, or an empty list if it is not a list."""
    return [item for item in value if isinstance(item, str)] if isinstance(value, list) else []


def get_nested_mapping(value: Any, *keys: str) -> dict[str, Any]:
    """Return the mapping at the key path `keys`, or an empty dict if it is missing or has another type."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def get_nested_string(value: Any, *keys: str) -> str | None:
    """Return the string at the key path `keys`, or None if it is missing or has another type."""
    found = get_nested_mapping(value, *keys[:-1]).get(keys[-1])
    return found if isinstance(found, str) else None


def _read_manifest(files: RepoFiles, path: str, parse: Callable[[str], Parsed], *, strict: bool) -> Parsed | None:
    """Parse a manifest once; all members of a workspace share the cached value, so callers must not modify it."""
    text = files.text(path)
    if text is None:
        return None
    value = files.memoize(f"manifest {path}", lambda: _try_parse(text, parse))
    if not isinstance(value, Exception):
        return value
    if strict and not _TEMPLATE.search(text):
        raise _invalid_manifest_error(path, str(value)) from value
    return None


def _try_parse(text: str, parse: Callable[[str], Parsed]) -> Parsed | Exception:
    try:
        if len(text) > MAX_MANIFEST_CHARS:
            raise ValueError(f"longer than {MAX_MANIFEST_CHARS} characters")
        return parse(text)
    except (ElementTree.ParseError, ValueError, RecursionError) as error:
        return error


def _invalid_manifest_error(path: str, problem: str) -> InvalidComponent:
    """Build the error for an invalid manifest. Every parser ends its message with the position."""
    found = _ERROR_POSITION.search(problem)
    return InvalidComponent(
        f"{basename(path)} can't be parsed: {problem[: found.start() if found else None][:200].rstrip('.')}.",
        where=f"{path}:{found[1]}" if found else path,
        hint="Fix the file. The service and its dependencies are detected from it.",
    )


_TEMPLATE = re.compile(r"\{\{|\{%|<%")
"""Template syntax: the file is input to a project generator, not a real manifest."""

_ERROR_POSITION = re.compile(r"[:,]? \(?(?:at )?line (\d+)")


def _parse_json(text: str) -> dict[str, Any]:
    value = json.loads(text)
    if not isinstance(value, dict):
        raise ValueError("the top-level value is not an object")
    return value


def _parse_toml(text: str) -> dict[str, Any]:
    if any(
        line.count(".") > MAX_TOML_KEY_DOTS and _QUOTED.sub("", line).count(".") > MAX_TOML_KEY_DOTS
        for line in text.splitlines()
    ):
        raise ValueError(f"a key has more than {MAX_TOML_KEY_DOTS} parts")
    return tomllib.loads(text)


def _parse_xml(text: str) -> ElementTree.Element:
    if "<!DOCTYPE" in text or "<!ENTITY" in text:
        raise ValueError("document type declarations are not allowed")
    return ElementTree.fromstring(text)


_JVM_SOURCE_ROOT = "src/main/"


def _is_project_source(path: str, root: str, nested_projects: set[str]) -> bool:
    if _TEST_FILE.search(basename(path)):
        return False
    directory, top = dirname(path), "" if root == "." else root
    if (
        _JVM_SOURCE_ROOT in f"{directory}/"
    ):  # Directories below it are Java package names, which may be `test` or `examples`.
        directory = directory[: f"{directory}/".index(_JVM_SOURCE_ROOT)]
    while directory != top and directory:
        if directory in nested_projects or basename(directory).lower() in _TEST_DIRS:
            return False
        directory = dirname(directory)
    return True
