"""Temporary Git repositories."""

import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

EXAMPLES = Path(__file__).parents[3] / "examples"


@dataclass(frozen=True)
class Repository:
    path: Path

    @property
    def url(self) -> str:
        return self.path.as_uri()

    def write(self, name: str, text: str) -> "Repository":
        file = self.path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return self

    def replace(self, name: str, old: str, new: str) -> "Repository":
        text = (self.path / name).read_text()
        assert old in text, f"{old!r} is not in {name}"
        return self.write(name, text.replace(old, new))

    def commit(self, message: str = "a change") -> str:
        self._git("add", "-A")
        self._git("commit", "--allow-empty", "-m", message)
        return self._git("rev-parse", "HEAD").strip()

    def create_branch(self, name: str) -> None:
        self._git("branch", name)

    def reset(self, commit: str) -> None:
        """Move the branch to a commit, as a force push does."""
        self._git("reset", "--hard", commit)

    def _git(self, *words: str) -> str:
        who = ("-c", "user.name=tests", "-c", "user.email=tests@example.com", "-c", "commit.gpgsign=false")
        # Otherwise each commit starts another process.
        command = ["git", *who, "-c", "maintenance.auto=false", *words]
        done = subprocess.run(command, cwd=self.path, capture_output=True, text=True, check=True)
        return done.stdout


def example(name: str, directory: Path) -> Repository:
    """One of `examples/` as a repository with one commit."""
    path = directory / name
    shutil.copytree(EXAMPLES / name, path)
    return _init_repository(path)


def repository(directory: Path, **files: str) -> Repository:
    """Create a repository from `files` (path -> text, with `__` for a slash and `_DOT_` for a dot)."""
    directory.mkdir(parents=True)
    made = Repository(directory)
    for name, text in files.items():
        made.write(name.replace("__", "/").replace("_DOT_", "."), text)
    return _init_repository(directory)


def _init_repository(path: Path) -> Repository:
    made = Repository(path)
    made._git("init", "-q", "-b", "main")
    made.commit("first")
    return made
