"""An index of the file paths in a tree. A repository can have 200,000 files, so lookup tables are built lazily."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import cached_property
from itertools import groupby

DirectoryEntries = tuple[list[str], list[str]]
"""The files and the subdirectories directly in a directory."""


class PathIndex:
    """Lookups by directory, file name and suffix over a sorted list of paths.

    Attributes:
        paths: The given paths, excluding those in directories that `include` rejects.
        directories: The entries of each included directory. The repository root is `""`.
    """

    def __init__(self, paths: list[str], include: Callable[[str], bool]) -> None:
        self.paths: list[str] = []
        self.directories: dict[str, DirectoryEntries] = {"": ([], [])}
        self._name_tables: dict[str, dict[str, list[str]]] = {}
        excluded_prefix = "\0"
        for parent, group in groupby(paths, key=_parent):
            if f"{parent}/".startswith(excluded_prefix):
                continue
            if excluded := self._register(parent, include):
                excluded_prefix = f"{excluded}/"
                continue
            files = list(group)
            self.directories[parent][0].extend(files)
            self.paths += files

    @cached_property
    def _by_extension(self) -> dict[str, list[str]]:
        """Paths grouped by extension, such as `.py`. A file name without a dot is its own group."""
        found: dict[str, list[str]] = defaultdict(list)
        for path, end in zip(self.paths, [path[path.rfind(".") :] for path in self.paths], strict=True):
            found[end if end[0] == "." and "/" not in end else _basename(path)].append(path)
        return dict(found)

    def paths_under(self, root: str) -> list[str]:
        """Return the sorted paths under `root`."""
        return _slice_under(self.paths, root)

    def find_by_name(self, names: Iterable[str], root: str) -> list[str]:
        """Return the sorted paths under `root` whose base name is one of `names`."""
        found: list[str] = []
        for name in dict.fromkeys(names):
            found += _slice_under(self._by_name(_extension(name)).get(name, []), root)
        return sorted(found)

    def find_by_suffix(self, suffixes: tuple[str, ...], root: str) -> list[str]:
        """Return the sorted paths under `root` that end with one of `suffixes`."""
        exact = {suffix for suffix in suffixes if _extension(suffix) == suffix and suffix[0] == "."}
        found = [
            path
            for extension in exact & self._by_extension.keys()
            for path in _slice_under(self._by_extension[extension], root)
        ]
        rest = tuple(suffix for suffix in suffixes if suffix not in exact)
        if rest:
            ends = {_extension(_basename(suffix)) for suffix in rest}
            extensions = [
                extension
                for extension in self._by_extension.keys() - exact
                if extension in ends or extension.endswith(rest)
            ]
            found += [
                path
                for extension in extensions
                for path in _slice_under(self._by_extension[extension], root)
                if path.endswith(rest)
            ]
        return sorted(found)

    def _by_name(self, extension: str) -> dict[str, list[str]]:
        if extension not in self._name_tables:
            found: dict[str, list[str]] = defaultdict(list)
            for path in self._by_extension.get(extension, ()):
                found[_basename(path)].append(path)
            self._name_tables[extension] = dict(found)
        return self._name_tables[extension]

    def _register(self, directory: str, include: Callable[[str], bool]) -> str:
        """Register a directory and its new ancestors. Return the first one that is excluded, or `""`."""
        new: list[str] = []
        while directory not in self.directories:
            new.append(directory)
            directory = _parent(directory)
        for name in reversed(new):
            if not include(name):
                return name
            self.directories[name] = ([], [])
            self.directories[_parent(name)][1].append(name)
        return ""


def _parent(path: str) -> str:
    return path.rpartition("/")[0]


def _basename(path: str) -> str:
    return path[path.rfind("/") + 1 :]


def _extension(name: str) -> str:
    return name[max(0, name.rfind(".")) :]


def _slice_under(paths: list[str], root: str) -> list[str]:
    if not root:
        return paths
    first = bisect_left(paths, f"{root}/")
    return paths[first : bisect_left(paths, f"{root}0", first)]  # "0" is the character after "/"
