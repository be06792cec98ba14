"""Clean Git checkouts of the working tree, for commands that refuse uncommitted changes."""

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[3]


def copy_checkout(target: Path, *pathspecs: str) -> str:
    """Commit the working tree, or its part that `pathspecs` select, to a new repository, and return the commit."""
    names = _run_git(ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *pathspecs)
    for name in names.split("\0"):
        if (ROOT / name).is_file():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, target / name)
    _run_git(target, "init")
    return commit_all(target)


def commit_all(checkout: Path) -> str:
    """Commit every change, and return the commit."""
    _run_git(checkout, "add", "--all")
    identity = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
    _run_git(checkout, *identity, "commit", "--no-gpg-sign", "--no-verify", "--message=Test")
    return _run_git(checkout, "rev-parse", "HEAD").strip()


def _run_git(directory: Path, *arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=directory, capture_output=True, text=True, check=True).stdout
