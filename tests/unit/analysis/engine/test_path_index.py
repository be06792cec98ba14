"""Index lookups return the same results as a scan of all paths."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.analysis.path_index import PathIndex
from tests.support.hypothesis_settings import SEARCH_TIMEOUT_S, search_settings

PARTS = st.sampled_from(["a", "a-b", "a.b", "b", "node_modules", ".env", "x.py", "py", "x.env.example", "Dockerfile"])
PATHS = st.sets(st.lists(PARTS, min_size=1, max_size=5).map("/".join), max_size=40)


def is_included(directory: str) -> bool:
    return "node_modules" not in directory.split("/")


@pytest.mark.search
@pytest.mark.timeout(SEARCH_TIMEOUT_S)
@search_settings(default=150, deep=20_000)
@given(PATHS, st.sampled_from(["", "a", "a/b", "a.b", "b/a"]))
def test_index_matches_linear_scan(paths: set[str], root: str) -> None:
    index = PathIndex(sorted(paths), is_included)
    included = sorted(path for path in paths if is_included(path.rpartition("/")[0]))
    below = [path for path in included if not root or path.startswith(f"{root}/")]
    assert index.paths_under(root) == below
    for names in (("x.py",), ("Dockerfile", ".env"), ("py", "a.b")):
        assert index.find_by_name(names, root) == [path for path in below if path.rpartition("/")[2] in names]
    for suffixes in ((".py",), (".py", ".b"), ("py",), (".env.example", ".py"), ("file", ".env")):
        assert index.find_by_suffix(suffixes, root) == [path for path in below if path.endswith(suffixes)]
    files = sorted(path for entries, _ in index.directories.values() for path in entries)
    assert files == included
    assert all(is_included(directory) for directory in index.directories)


def test_directories_list_their_subdirectories() -> None:
    index = PathIndex(["a/b/c/x", "a/node_modules/d/y", "a.b/x", "x"], is_included)
    assert index.directories == {
        "": (["x"], ["a", "a.b"]),
        "a": ([], ["a/b"]),
        "a/b": ([], ["a/b/c"]),
        "a/b/c": (["a/b/c/x"], []),
        "a.b": (["a.b/x"], []),
    }
