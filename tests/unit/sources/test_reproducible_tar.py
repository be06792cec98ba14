"""Tar archives of Git trees."""

import io
import os
import subprocess
import tarfile
from pathlib import Path

from iarnet.sources.git_objects import GitObjectReader, GitTree
from iarnet.sources.reproducible_tar import tar_stream


def test_omits_symlinks_longer_than_path_max(tmp_path: Path) -> None:
    (tmp_path / "near").symlink_to("./" * 2047 + "a")
    long = git(tmp_path, "init", "-q") or git(tmp_path, "hash-object", "-w", "--stdin", stdin="./" * 500_000)
    git(tmp_path, "add", "near")
    git(tmp_path, "update-index", "--add", "--cacheinfo", f"120000,{long},far")
    near = git(tmp_path, "rev-parse", ":near")
    git(tmp_path, "update-index", "--add", "--cacheinfo", f"120000,{near},{'d/' * 2048}deep")
    objects = GitObjectReader(tmp_path, git="git", env={**os.environ, "GIT_DIR": str(tmp_path / ".git")})
    tree = GitTree(objects, git(tmp_path, "write-tree"), limit=10)
    try:
        archive = io.BytesIO(b"".join(tar_stream(tree)))
    finally:
        tree.close()
    with tarfile.open(fileobj=archive) as tar:
        assert tar.getnames() == ["near"]


def git(directory: Path, *args: str, stdin: str = "") -> str:
    result = subprocess.run(["git", *args], cwd=directory, input=stdin, text=True, capture_output=True, check=True)
    return result.stdout.strip()
