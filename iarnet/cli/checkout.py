"""Identifies the Git checkout around a directory. It may be anyone's, so Git is not run and no include is read."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

_MAX_BYTES = 256 * 1024
_ORIGIN = re.compile(r'^\[remote "origin"\][^\[]*?^[ \t]*url[ \t]*=[ \t]*"?([^"\r\n]+)', re.MULTILINE)
_NETWORK_URL = re.compile(r"(?:\w+://(?:[^/@]*@)?([^/@]+?)(?::\d+)?/|(?:[^/@:]*@)?([^/@:]+):)(.*)")


@dataclass(frozen=True)
class Checkout:
    """The top directory of a work tree, the URL of its remote `origin` or "", and the directory of its index."""

    root: Path
    origin: str
    git_directory: Path

    def is_of(self, url: str) -> bool:
        """Return whether `url` names this directory or its origin, by any protocol."""
        return bool(url) and _normalize(url) in (_normalize(str(self.root)), _normalize(self.origin))


def find_checkout(directory: Path) -> Checkout | None:
    """Return the checkout that contains `directory`. Like Git, ignore one that belongs to another user."""
    root = next((each for each in (directory, *directory.parents) if os.path.exists(each / ".git")), None)
    if root is None or (os.name == "posix" and (root / ".git").lstat().st_uid != os.geteuid()):
        return None
    git_directory = root / ".git"
    if link := read_small_file(git_directory):  # a linked work tree or a submodule
        git_directory = root / link.removeprefix("gitdir: ")
    origin = _ORIGIN.search(read_small_file(git_directory / read_small_file(git_directory / "commondir") / "config"))
    return Checkout(root, origin[1].strip()[:2048] if origin else "", git_directory)


def is_bare_repository(directory: Path) -> bool:
    """Return whether a directory is a Git repository without a work tree."""
    return all((directory / name).exists() for name in ("HEAD", "objects", "refs"))


def read_small_file(file: Path) -> str:
    """Return a file's text without surrounding white space, or "" if it is missing, large or not regular."""
    try:
        # Pipes, devices and the files of /proc have the size 0, and reading them may never end.
        return file.read_text("utf-8").strip() if 0 < file.stat().st_size <= _MAX_BYTES else ""
    except (OSError, ValueError):
        return ""


def _normalize(url: str) -> str:
    url = url.removeprefix("file://").rstrip("/")
    if match := _NETWORK_URL.fullmatch(url):
        return f"{(match[1] or match[2]).lower()}/{match[3].lstrip('/').removesuffix('.git')}"
    return url
