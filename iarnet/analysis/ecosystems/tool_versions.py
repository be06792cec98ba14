"""Lookup of the toolchain version that a project pins in version files, asdf or mise."""

import re

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_mapping,
    join_path,
    list_parents,
    read_toml,
)

VERSION_NUMBER = re.compile(r"(?<![\w.])v?(\d{1,4}(?:\.\d{1,4}){0,2})")
_MISE_FILES = ("mise.toml", ".mise.toml")


def find_pinned_tool_version(
    files: RepoFiles, root: str, tool: str, version_files: tuple[str, ...], evidence: EvidenceCollector
) -> str | None:
    """Return the pinned version number of `tool` (`3.2.1` for `ruby-3.2.1`) and record it as evidence.

    The tool's own `version_files` (`.ruby-version`) come first, then `.tool-versions` and `mise.toml`. They are
    looked up in `root`, then in its parents. Returns None if no version is pinned.
    """
    for directory in (root, *list_parents(root)):
        for path, text in _version_candidates(files, directory, tool, version_files):
            if found := VERSION_NUMBER.search(text.replace("-", " ").replace("@", " ")):
                evidence.add("version", found[1], path, find_line_number(files.text(path), found[1]))
                return found[1]
    return None


def to_major_minor(version: str) -> str:
    """Return the major and minor version (`3.2` for `3.2.1`), as base image tags use it."""
    return ".".join(version.split(".")[:2])


def _version_candidates(
    files: RepoFiles, directory: str, tool: str, version_files: tuple[str, ...]
) -> list[tuple[str, str]]:
    candidates = [
        (join_path(directory, name), (files.text(join_path(directory, name)) or "").strip()[:200])
        for name in version_files
    ]
    path = join_path(directory, ".tool-versions")
    line = re.search(rf"^{re.escape(tool)}[ \t]{{1,20}}(\S{{1,40}})", (files.text(path) or "")[:20_000], re.MULTILINE)
    candidates += [(path, line[1])] if line else []
    for path in (join_path(directory, name) for name in _MISE_FILES):
        entry = get_nested_mapping(read_toml(files, path), "tools").get(tool)
        candidates += (
            [(path, str(entry["version"] if isinstance(entry, dict) and "version" in entry else entry))]
            if entry
            else []
        )
    return candidates
