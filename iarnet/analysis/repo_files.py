"""The size-limited, cached view of a source tree through which all detectors read."""

import re
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from operator import methodcaller
from posixpath import commonprefix, dirname
from typing import Any

from iarnet.analysis.base import CachedT, GrepMatch
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.path_index import PathIndex
from iarnet.sources.base import SourceTree

TEXT_LIMIT = 1_000_000
LINE_LIMIT = 2_000
GREP_FILE_LIMIT = 300_000
GREP_LIMIT = 16_000_000
GREP_FILES = 2_000
READ_BUDGET = 64_000_000
DEPTH_LIMIT = 12

IGNORED_DIRS = split_into_word_set(
    "node_modules bower_components vendor third_party .git .hg .svn dist build out target .venv venv .tox .nox "
    "__pycache__ .mypy_cache .pytest_cache .ruff_cache site-packages .next .nuxt .svelte-kit .output .turbo .cache "
    ".gradle .mvn .idea .vscode coverage testdata __tests__ __mocks__ .terraform"
)
_INCIDENTAL_PATH = re.compile(r"\.(?!docker/)|docs?/|tests?/|(?:README|LICEN[CS]E|Makefile)[^/]*$|[^/]*\.(?:md|png)$")


class CachedRepoFiles:
    """A `RepoFiles` implementation backed by a source tree.

    `exhausted` is set once the byte budget is spent and a later read has returned nothing.
    """

    def __init__(
        self, tree: SourceTree, *, budget: int = READ_BUDGET, variables: Mapping[str, str] | None = None
    ) -> None:
        self.variables = variables or {}
        self._tree = tree
        self._budget = budget
        self._texts: dict[str, str | None] = {}
        self._sizes: dict[str, int] = {}
        self._searchable_texts: dict[str, str] = {}
        self._listings: dict[tuple[str, int], list[str]] = {}
        self._memoized: dict[str, Any] = {}
        self._search_sets: dict[tuple[str, tuple[str, ...]], list[str]] = {}
        self.exhausted = False

    @cached_property
    def _all_paths(self) -> list[str]:
        return self._tree.paths()

    @cached_property
    def _index(self) -> PathIndex:
        return PathIndex(self._all_paths, _is_indexed)

    @cached_property
    def base(self) -> str:
        """The deepest directory that holds everything but documents, tests and hidden files."""
        return dirname(commonprefix([path for path in self.paths() if not _INCIDENTAL_PATH.match(path)])) or "."

    def strip_base(self, path: str) -> str:
        """Return a path relative to `base`. A path outside it is unchanged."""
        return "." if path == self.base else path.removeprefix(f"{self.base}/")

    def paths(self, root: str | None = None, depth: int | None = None) -> list[str]:
        """Return the sorted paths under `root` from the index, down to `depth` levels."""
        if depth is None:
            return list(self._index.paths_under(_normalize_root(root)))
        root, depth = _normalize_root(root), depth + (self._count_levels(None) if root is None else 0)
        if (root, depth) not in self._listings:
            self._listings[root, depth] = self._list_to_depth(root, depth)
        return list(self._listings[root, depth])

    def find_by_name(self, names: Iterable[str], root: str | None = None, depth: int | None = None) -> list[str]:
        """Return the indexed paths under `root` whose base name is one of `names`."""
        found = self._index.find_by_name(names, _normalize_root(root))
        return found if depth is None else [p for p in found if p.count("/") < depth + self._count_levels(root)]

    def find_by_suffix(
        self, suffixes: tuple[str, ...], root: str | None = None, depth: int | None = None
    ) -> list[str]:
        """Return the indexed paths under `root` that end with one of `suffixes`."""
        found = self._index.find_by_suffix(suffixes, _normalize_root(root))
        return found if depth is None else [p for p in found if p.count("/") < depth + self._count_levels(root)]

    def directories(self, depth: int) -> list[str]:
        """Return the indexed directories that directly contain files, down to `depth` levels."""
        entries = self._index.directories.items()
        depth += self._count_levels(None)
        return [directory or "." for directory, (files, _) in entries if files and directory.count("/") < depth]

    def _count_levels(self, root: str | None) -> int:
        top = _normalize_root(self.base if root is None else root)
        return top.count("/") + 1 if top else 0

    def _list_to_depth(self, root: str, depth: int) -> list[str]:
        found: list[str] = []
        level = [root]
        for _ in range(depth):
            known = [
                self._index.directories[directory] for directory in level if directory in self._index.directories
            ]
            found += [path for files, _ in known for path in files]
            level = [directory for _, subdirectories in known for directory in subdirectories]
        return sorted(found)

    def exists(self, path: str) -> bool:
        """Return whether the tree has this file, by binary search over all paths."""
        index = bisect_left(self._all_paths, path)
        return index < len(self._all_paths) and self._all_paths[index] == path

    def has_prefix(self, prefix: str) -> bool:
        """Return whether any path in the tree starts with `prefix`, by binary search."""
        index = bisect_left(self._all_paths, prefix)
        return index < len(self._all_paths) and self._all_paths[index].startswith(prefix)

    def text(self, path: str) -> str | None:
        """Return the cached text of a file, or None if it is missing, binary or over the read budget."""
        if not self.exists(path):
            return None
        if path not in self._texts:
            self._texts[path] = self._load(path)
        return self._texts[path]

    def prefetch(self, paths: list[str]) -> None:
        """Read the files that fit the size limits from the tree in one batch."""
        self._load_batch(self._within_budget(paths))

    def memoize(self, name: str, compute: Callable[[], CachedT]) -> CachedT:
        """Return the value cached under `name` for this analysis, computing it on the first call."""
        if name not in self._memoized:
            self._memoized[name] = compute()
        value: CachedT = self._memoized[name]
        return value

    def grep(
        self, pattern: str, root: str = ".", suffixes: tuple[str, ...] = (), *, literals: tuple[str, ...] = ()
    ) -> Iterator[GrepMatch]:
        """Yield the matches of `pattern`, searching at most `GREP_FILES` files and `GREP_LIMIT` bytes."""
        expression = re.compile(pattern)
        for path in self._files_to_search(root, suffixes):
            for number, line in _candidate_lines(self._searchable_text(path), literals):
                for found in expression.finditer(line):
                    yield GrepMatch(path, number, line, found.groups(""), path.removeprefix(f"{root}/"))

    def _files_to_search(self, root: str, suffixes: tuple[str, ...]) -> list[str]:
        """Select and load the files to search. In a very large directory, the shallowest files win."""
        key = root, suffixes
        if key not in self._search_sets:
            paths = self.find_by_suffix(suffixes, root) if suffixes else self.paths(root)
            if len(paths) > GREP_FILES:
                paths = sorted(sort_by_depth(paths)[:GREP_FILES])
            self._search_sets[key] = self._within_budget(paths)
            self._load_batch(self._search_sets[key])
        return self._search_sets[key]

    def _within_budget(self, paths: list[str]) -> list[str]:
        new = [path for path in paths if path not in self._sizes]
        self._sizes |= zip(new, self._tree.sizes(new), strict=True)
        budget = GREP_LIMIT
        selected: list[str] = []
        for path in paths:
            size = self._sizes[path]
            if size <= min(GREP_FILE_LIMIT, budget):
                budget -= size
                selected.append(path)
        return selected

    def _load_batch(self, paths: list[str]) -> None:
        new = [path for path in paths if path not in self._texts]
        if self._budget >= GREP_LIMIT:
            for path, raw in zip(new, self._tree.read_all(new), strict=True):
                self._texts[path] = self._charge_and_decode(raw)

    def _searchable_text(self, path: str) -> str:
        """Return the text with very long lines blanked, since matching them can take quadratic time."""
        if path not in self._searchable_texts:
            text = self.text(path) or ""
            lines = text.split("\n")
            if max(map(len, lines)) > LINE_LIMIT:
                text = "\n".join([line if len(line) <= LINE_LIMIT else "" for line in lines])
            self._searchable_texts[path] = text
        return self._searchable_texts[path]

    def _load(self, path: str) -> str | None:
        if self._budget <= 0:
            self.exhausted = True
            return None
        raw = self._tree.read(path, TEXT_LIMIT)
        return None if raw is None else self._charge_and_decode(raw)

    def _charge_and_decode(self, raw: bytes) -> str | None:
        self._budget -= len(raw)
        return decode_text(raw)


def decode_text(raw: bytes) -> str | None:
    """Decode a file as UTF-8, or as UTF-16 if it has that byte order mark. Return None if it is binary.

    Invalid bytes are replaced and CRLF line endings become LF.
    """
    if raw.startswith((b"\xff\xfe", b"\xfe\xff")):
        text = raw.decode("utf-16", errors="replace")
    else:
        text = raw.decode("utf-8-sig", errors="replace")
    return None if "\0" in text else text.replace("\r\n", "\n")


def sort_by_depth(paths: list[str]) -> list[str]:
    """Sort paths by directory depth, keeping the given order within each depth."""
    return sorted(paths, key=methodcaller("count", "/"))


def _normalize_root(root: str | None) -> str:
    return "" if root is None or root == "." else root.rstrip("/")


def _is_indexed(directory: str) -> bool:
    parts = directory.split("/")
    return len(parts) <= DEPTH_LIMIT and IGNORED_DIRS.isdisjoint(parts)


def _candidate_lines(text: str, literals: tuple[str, ...]) -> Iterable[tuple[int, str]]:
    """Return the numbered lines that contain one of `literals`, or all lines if none are given."""
    if not literals:
        return enumerate(text.split("\n"), 1)
    present = [literal for literal in literals if literal in text]
    lines = text.split("\n") if present else []
    found = {number: line for literal in present for number, line in enumerate(lines, 1) if literal in line}
    return sorted(found.items())
