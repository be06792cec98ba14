"""The tar stream that the engine builds from."""

import posixpath
import re
import tarfile
from collections.abc import Mapping
from io import BytesIO
from typing import IO

from iarnet.builds.dockerignore import Patterns
from iarnet.runtime.dockerfile_parser import instructions

RECIPE = ".iarnet.Dockerfile"
"""Where the engine finds it. A step that copies the whole context copies it, too."""
_IGNORE = ".dockerignore"
_SETTINGS = (".env", ".env.example", ".env.sample", ".env.template", ".env.dist")
_COPIES_SETTINGS = re.compile(
    r"^[ \t]{0,9}(?:COPY|ADD)(?=[ \t])[^\n]{0,1000}[ \t\"/]\.env[ \t\"]", re.MULTILINE | re.IGNORECASE
)
_COPIES_GIT = re.compile(
    r"^[ \t]{0,9}(?:COPY|ADD)(?=[ \t])[^\n]{0,1000}[ \t\"/]\.git[/ \t\"]", re.MULTILINE | re.IGNORECASE
)


def ignored_patterns(text: str) -> list[str]:
    """The lines of a `.dockerignore`, cleaned as Docker's own client does it."""
    lines = (line.strip() for line in text.lstrip("\ufeff").splitlines())
    return [_clean(line) for line in lines if line and not line.startswith("#") and line != "!"]


def exceptions(recipe: str) -> list[str]:
    """Patterns that let in what a generated Dockerfile copies by its name: a `.dockerignore` was written for another
    one, which may need nothing of that. None for what is no Dockerfile: whoever builds it says so."""
    try:
        found = instructions(recipe)
    except ValueError:
        return []
    copies = [c for c in found if c.cmd.upper() == "COPY" and not any("--from" in f for f in c.flags)]
    sources = [posixpath.normpath(source).lstrip("/") for copy in copies for source in copy.value[:-1]]
    return [f"!{source}" for source in dict.fromkeys(sources) if source != "."]


def history(recipe: str, tree: str) -> dict[str, bytes]:
    """For a Dockerfile that copies `.git`, to ask it for a version: a repository that only knows where it is."""
    if not _COPIES_GIT.search(recipe):
        return {}
    config = b"[core]\n\trepositoryformatversion = 0\n\tbare = false\n"
    held = dict.fromkeys((".git/objects/info/packs", ".git/refs/heads/.keep"), b"")
    return {".git/HEAD": f"{tree}\n".encode(), ".git/config": config, **held}


def write_context(
    source: IO[bytes], target: IO[bytes], *, recipe: str, ignore: list[str], extra: Mapping[str, bytes], mtime: float
) -> None:
    """The tree's archive without what is ignored, with the Dockerfile.

    All files get `mtime`. The engine's cache doesn't look at it, so a layer keeps the time when its content was new:
    web servers make their ETag of it, and many archive formats know no time before 1980.
    """
    patterns = Patterns(ignore)
    settings: dict[str, bytes] = {}
    with (
        tarfile.open(fileobj=source) as old,
        tarfile.open(fileobj=target, mode="w", format=tarfile.GNU_FORMAT) as new,
    ):
        for member in old:
            if member.name in _SETTINGS and (file := old.extractfile(member)):
                settings[member.name] = file.read()
            # A folder may be ignored and something in it not: it is made then for its files.
            if member.name in (_IGNORE, RECIPE) or patterns.ignore(member.name):
                continue
            member.mtime = mtime
            new.addfile(member, old.extractfile(member) if member.isfile() else None)
        for name, content in {RECIPE: recipe.encode(), **_copied_settings(recipe, settings), **extra}.items():
            info = tarfile.TarInfo(name)
            info.size, info.mtime = len(content), mtime
            new.addfile(info, BytesIO(content))


def _copied_settings(recipe: str, found: Mapping[str, bytes]) -> dict[str, bytes]:
    """For a Dockerfile that copies `.env`, which no clone has: its example, as everybody copies that before."""
    if _SETTINGS[0] in found or not _COPIES_SETTINGS.search(recipe):
        return {}
    return {_SETTINGS[0]: next((found[name] for name in _SETTINGS if name in found), b"")}


def _clean(line: str) -> str:
    negated = line.startswith("!")
    path = posixpath.normpath(line.lstrip("!").strip()).lstrip("/")
    return f"!{path}" if negated else path
