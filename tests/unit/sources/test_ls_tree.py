"""Parsing of `git ls-tree` output."""

import pytest

from iarnet.errors import SourceError
from iarnet.sources import ls_tree

SHA = "ab" * 20


def raw_listing(*entries: tuple[str, bytes]) -> bytes:
    kinds = {"160000": "commit", "120000": "blob"}
    return b"".join(f"{mode} {kinds.get(mode, 'blob')} {SHA}\t".encode() + path + b"\0" for mode, path in entries)


def test_file_index_excludes_links_and_submodules() -> None:
    lines = ls_tree.split_ls_tree_output(
        raw_listing(("100644", b"a\tb"), ("100755", b"run"), ("120000", b"link"), ("160000", b"lib"))
    )
    files = ls_tree.index_regular_files(lines, "sub/")
    assert list(files) == ["sub/a\tb", "sub/run"]
    assert [ls_tree.blob_sha(line) for line in files.values()] == [SHA, SHA]
    items = ls_tree.parse_ls_tree_entries(lines, "")
    assert [(i.path, i.executable, i.is_link, i.is_submodule) for i in items] == [
        ("a\tb", False, False, False),
        ("run", True, False, False),
        ("link", False, True, False),
        ("lib", False, False, True),
    ]
    assert ls_tree.submodule_lines(lines) == [lines[3]]


def test_parses_sizes() -> None:
    lines = ls_tree.split_ls_tree_output(
        f"100644 blob {SHA}      12\tx\x00160000 commit {SHA}       -\tlib\x00".encode()
    )
    assert [(item.path, item.size) for item in ls_tree.parse_ls_tree_entries(lines, "")] == [("x", 12), ("lib", 0)]


def test_file_index_excludes_non_utf8_names() -> None:
    lines = ls_tree.split_ls_tree_output(raw_listing(("100644", b"caf\xe9"), ("100644", "café".encode())))
    assert list(ls_tree.index_regular_files(lines, "")) == ["café"]
    assert [item.path for item in ls_tree.parse_ls_tree_entries(lines, "")] == ["caf\udce9", "café"]


@pytest.mark.parametrize(
    "path", [b"..", b".", b"a/../b", b"a/./b", b"a//b", b"/a", b"a/", b".git", b".GIT/hooks/x", b"a/.Git"]
)
def test_rejects_illegal_paths(path: bytes) -> None:
    with pytest.raises(SourceError, match="illegal file path"):
        ls_tree.split_ls_tree_output(raw_listing(("100644", b"fine"), ("100644", path)))


@pytest.mark.parametrize(
    "path", [b".github/x", b".gitignore", b"a.git/x", b"a./b", b"...", b"a/..b/c", b"a../b", b"x.git"]
)
def test_accepts_paths_that_resemble_illegal_ones(path: bytes) -> None:
    assert len(ls_tree.split_ls_tree_output(raw_listing(("100644", path)))) == 1
