"""The build context: the tar archive that is sent to the engine."""

import posixpath
import re
import tarfile
from collections.abc import Mapping
from io import BytesIO
from typing import IO

from iarnet.providers.builds.dockerignore import DockerignoreMatcher
from iarnet.runtime.dockerfile_parser import parse_dockerfile

CONTEXT_DOCKERFILE = ".iarnet.Dockerfile"
"""The Dockerfile's path in the context. A step that copies the whole context copies this file too."""
_IGNORE = ".dockerignore"
_ENV_FILES = (".env", ".env.example", ".env.sample", ".env.template", ".env.dist")
_COPIES_ENV_FILE = re.compile(
    r"^[ \t]{0,9}(?:COPY|ADD)(?=[ \t])[^\n]{0,1000}[ \t\"/]\.env[ \t\"]", re.MULTILINE | re.IGNORECASE
)
_COPIES_GIT = re.compile(
    r"^[ \t]{0,9}(?:COPY|ADD)(?=[ \t])[^\n]{0,1000}[ \t\"/]\.git[/ \t\"]", re.MULTILINE | re.IGNORECASE
)


def parse_dockerignore(text: str) -> list[str]:
    """Return the patterns of a `.dockerignore` file, normalized as the Docker CLI does."""
    lines = (line.strip() for line in text.lstrip("\ufeff").splitlines())
    return [_normalize_pattern(line) for line in lines if line and not line.startswith("#") and line != "!"]


def dockerignore_exceptions_for_copy(dockerfile: str) -> list[str]:
    """Return `!` patterns that re-include the paths that a generated Dockerfile copies by name.

    The repository's `.dockerignore` was written for another Dockerfile, which may not need these paths. An invalid
    Dockerfile yields no patterns; the build reports the error.
    """
    try:
        commands = parse_dockerfile(dockerfile)
    except ValueError:
        return []
    copies = [c for c in commands if c.cmd.upper() == "COPY" and not any("--from" in f for f in c.flags)]
    sources = [posixpath.normpath(source).lstrip("/") for copy in copies for source in copy.value[:-1]]
    return [f"!{source}" for source in dict.fromkeys(sources) if source != "."]


def git_stub_files(dockerfile: str, tree: str) -> dict[str, bytes]:
    """Return the files of a stub Git repository whose HEAD is `tree`, if the Dockerfile copies `.git`.

    Such Dockerfiles usually read only a version from it.
    """
    if not _COPIES_GIT.search(dockerfile):
        return {}
    config = b"[core]\n\trepositoryformatversion = 0\n\tbare = false\n"
    placeholders = dict.fromkeys((".git/objects/info/packs", ".git/refs/heads/.keep"), b"")
    return {".git/HEAD": f"{tree}\n".encode(), ".git/config": config, **placeholders}


def write_build_context(
    source: IO[bytes],
    target: IO[bytes],
    *,
    dockerfile: str,
    ignore: list[str],
    extra: Mapping[str, bytes],
    mtime: float,
) -> None:
    """Write the build context: the `source` archive without ignored paths, plus the Dockerfile and `extra`.

    All files get `mtime`. The build cache ignores it, so a layer keeps the time at which its content last changed. A
    fixed time won't do: web servers derive ETags from it, and many archive formats can't store dates before 1980.
    """
    patterns = DockerignoreMatcher(ignore)
    env_files: dict[str, bytes] = {}
    with (
        tarfile.open(fileobj=source) as old,
        tarfile.open(fileobj=target, mode="w", format=tarfile.GNU_FORMAT) as new,
    ):
        for member in old:
            if member.name in _ENV_FILES and (file := old.extractfile(member)):
                env_files[member.name] = file.read()
            # A directory may be ignored while a file in it is not; the engine then creates it implicitly.
            if member.name in (_IGNORE, CONTEXT_DOCKERFILE) or patterns.is_ignored(member.name):
                continue
            member.mtime = mtime
            new.addfile(member, old.extractfile(member) if member.isfile() else None)
        for name, content in {
            CONTEXT_DOCKERFILE: dockerfile.encode(),
            **_missing_env_file(dockerfile, env_files),
            **extra,
        }.items():
            info = tarfile.TarInfo(name)
            info.size, info.mtime = len(content), mtime
            new.addfile(info, BytesIO(content))


def _missing_env_file(dockerfile: str, env_files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Supply `.env` from its example file, as a developer would, if the Dockerfile copies it and it is missing."""
    if _ENV_FILES[0] in env_files or not _COPIES_ENV_FILE.search(dockerfile):
        return {}
    return {_ENV_FILES[0]: next((env_files[name] for name in _ENV_FILES if name in env_files), b"")}


def _normalize_pattern(line: str) -> str:
    negated = line.startswith("!")
    path = posixpath.normpath(line.lstrip("!").strip()).lstrip("/")
    return f"!{path}" if negated else path
