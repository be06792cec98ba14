"""A release is refused before anything is built or removed."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from iarnet import __version__
from tests.support.node.checkout import commit_all, copy_checkout

CHART = "deploy/helm/iarnet"


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    copy_checkout(tmp_path, ".gitignore", "CHANGELOG.md", "iarnet/__init__.py", CHART, ":(glob)tools/setup/*.py")
    (tmp_path / "dist" / "release").mkdir(parents=True)
    return tmp_path


def read_refusal(checkout: Path) -> str:
    command = [sys.executable, checkout / "tools" / "setup" / "distribution.py", "release"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1
    assert [path.name for path in (checkout / "dist").iterdir()] == ["release"]
    return done.stderr


@pytest.mark.parametrize("file", ["CHANGELOG.md", "untracked.py"])
def test_uncommitted_change_is_refused(checkout: Path, file: str) -> None:
    (checkout / file).write_text("changed\n")
    refusal = read_refusal(checkout)
    assert refusal.startswith("The working tree has uncommitted changes")
    assert file in refusal


def test_directory_without_git_is_refused(checkout: Path) -> None:
    shutil.rmtree(checkout / ".git")
    assert "Build a release in a Git checkout." in read_refusal(checkout)


@pytest.mark.parametrize(
    ("file", "prefix"),
    [
        ("iarnet/__init__.py", '__version__ = "'),
        (f"{CHART}/Chart.yaml", "version: "),
        (f"{CHART}/Chart.yaml", "appVersion: "),
        (f"{CHART}/values.yaml", "tag: "),
        ("CHANGELOG.md", "## "),
    ],
)
def test_other_version_is_refused(checkout: Path, file: str, prefix: str) -> None:
    path = checkout / file
    path.write_text(path.read_text().replace(prefix + __version__, f"{prefix}99.0.0"))
    commit_all(checkout)

    heading, *versions, _ = read_refusal(checkout).splitlines()

    assert heading == "The versions disagree:"
    [(place, version)] = [(line.split()[0], line.split()[-1]) for line in versions if not line.endswith(__version__)]
    assert (place, version) == (file, "99.0.0")
