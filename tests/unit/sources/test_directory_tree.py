"""Local directories as source trees."""

import os

import pytest

from iarnet.errors import NotFound, SourceTooLarge
from iarnet.sources.directory_tree import DirectoryTree


@pytest.fixture
def directory(tmp_path):
    root = tmp_path / "root"
    (root / "a" / "b").mkdir(parents=True)
    (root / ".git").mkdir()
    (root / ".git" / "config").write_text("secret")
    (root / "a" / "b" / "x.txt").write_text("hello")
    (root / "run.sh").write_text("#!/bin/sh")
    (root / "run.sh").chmod(0o755)
    return root


def test_rejects_missing_directory_file_and_too_many_files(directory):
    with pytest.raises(NotFound):
        DirectoryTree(directory / "none")
    with pytest.raises(NotFound):
        DirectoryTree(directory / "run.sh")
    with pytest.raises(NotFound):
        DirectoryTree(directory).subtree("a/none")
    with pytest.raises(SourceTooLarge):
        DirectoryTree(directory, max_files=1)


def test_paths_cannot_escape_the_tree(directory, tmp_path):
    (tmp_path / "outside.txt").write_text("outside")
    (directory / "link.txt").symlink_to(tmp_path / "outside.txt")
    (directory / "linked").symlink_to(tmp_path)
    os.mkfifo(directory / "pipe")
    tree = DirectoryTree(directory)
    assert tree.paths() == ["a/b/x.txt", "run.sh"]
    for path in (
        "link.txt",
        "linked/outside.txt",
        "../outside.txt",
        "a/../run.sh",
        "/etc/passwd",
        ".git/config",
        "pipe",
    ):
        assert tree.read(path) is None
    with pytest.raises(NotFound):
        tree.subtree("..")
    with pytest.raises(NotFound):
        tree.subtree("linked")
    with pytest.raises(NotFound):
        tree.subtree("a/../a")


def test_paths_content_and_subtrees(directory):
    tree = DirectoryTree(directory)
    assert tree.paths() == ["a/b/x.txt", "run.sh"]
    assert tree.sizes(["run.sh", "a/b/x.txt"]) == [9, 5]
    assert tree.read_all(["a/b/x.txt"]) == [b"hello"]
    assert tree.read("a/b/x.txt") == b"hello"
    assert tree.read("a/b/x.txt", limit=2) == b"he"
    assert tree.subtree("a").paths() == ["b/x.txt"]
    assert tree.subtree(".").hash == tree.hash


def test_hash_covers_content_names_and_modes(directory):
    first = DirectoryTree(directory).hash
    assert DirectoryTree(directory).hash == first
    (directory / "a" / "b" / "x.txt").write_text("hellO")
    second = DirectoryTree(directory).hash
    (directory / "run.sh").chmod(0o644)
    third = DirectoryTree(directory).hash
    (directory / "run.sh").rename(directory / "start.sh")
    assert len({first, second, third, DirectoryTree(directory).hash}) == 4
