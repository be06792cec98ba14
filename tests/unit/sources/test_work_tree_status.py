"""Uncommitted changes are counted without running any program that the repository configures."""

import subprocess
from pathlib import Path
from shutil import which

import pytest

from iarnet.sources.work_tree_status import count_uncommitted_changes

GIT = which("git") or ""


def git(work_tree: Path, *args: str) -> str:
    identity = ("-c", "user.name=x", "-c", "user.email=x@example.org")
    result = subprocess.run([GIT, *identity, *args], cwd=work_tree, check=True, capture_output=True, text=True)
    return result.stdout.strip()


@pytest.fixture
def work_tree(tmp_path: Path) -> Path:
    """A repository with one commit: `.gitignore`, `page.html`, `api/main.py`."""
    root = tmp_path / "shop"
    (root / "api").mkdir(parents=True)
    for name, text in ((".gitignore", "*.log\n"), ("page.html", "one"), ("api/main.py", "1")):
        (root / name).write_text(text)
    git(root, "init", "-q", "-b", "main")
    git(root, "add", "-A")
    git(root, "commit", "-qm", "first")
    return root


async def test_changed_new_and_deleted_files_count_and_ignored_ones_do_not(work_tree: Path) -> None:
    head = git(work_tree, "rev-parse", "HEAD")
    assert await count_uncommitted_changes(work_tree, git=GIT) == (0, head)
    (work_tree / "page.html").write_text("another")
    (work_tree / "Dockerfile").write_text("FROM scratch")
    (work_tree / "api/main.py").unlink()
    (work_tree / "x.log").touch()
    (work_tree / "mine.txt").touch()
    (work_tree / ".git/info/exclude").write_text("mine.txt\n")
    assert await count_uncommitted_changes(work_tree, git=GIT) == (3, head)
    assert await count_uncommitted_changes(work_tree, "api", git=GIT) == (1, head)


async def test_does_not_run_configured_programs(work_tree: Path, tmp_path: Path) -> None:
    ran = tmp_path / "ran"
    hook = tmp_path / "hook"
    hook.write_text(f"#!/bin/sh\ntouch {ran}\ncat\n")
    hook.chmod(0o755)
    (work_tree / ".git/hooks/post-index-change").symlink_to(hook)
    (work_tree / ".gitattributes").write_text("* filter=evil\n")
    for key in ("filter.evil.clean", "filter.evil.process", "core.fsmonitor", "core.sshCommand"):
        git(work_tree, "config", key, str(hook))
    (work_tree / "page.html").write_text("two")  # Same size as before, so Git must read the file.
    assert (await count_uncommitted_changes(work_tree, git=GIT))[0] == 2
    assert not ran.exists()
    git(work_tree, "status")
    assert ran.exists(), "a plain git status must run the hook, or this test proves nothing"


async def test_handles_linked_work_tree_non_repository_and_empty_repository(work_tree: Path, tmp_path: Path) -> None:
    git(work_tree, "worktree", "add", "-q", str(tmp_path / "beside"))
    (tmp_path / "beside/page.html").write_text("another")
    assert (await count_uncommitted_changes(tmp_path / "beside", git=GIT))[0] == 1
    assert await count_uncommitted_changes(tmp_path, git=GIT) == (0, "")
    git(tmp_path, "init", "-q", "empty")
    assert await count_uncommitted_changes(tmp_path / "empty", git=GIT) == (0, "")
