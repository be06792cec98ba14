"""Detection of the data directories of an image whose Dockerfile has no `VOLUME`."""

import posixpath
import re
from collections.abc import Iterable, Iterator

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.dockerfile.stages import (
    EPHEMERAL_DIRECTORIES,
    DockerfileStage,
    find_dockerfile_stage,
    is_directory_populated_by_image,
)
from iarnet.models.component import BuildSpec

_DATA_NAME = re.compile(r"(?:\.|.*[-_])?(?:data|db|database|storage|uploads)", re.IGNORECASE)
_DATABASE_FILE = re.compile(r".*\.(?:db|sqlite3?)")
_STATE_DIRECTORY = re.compile(r"/var/lib/[\w.-]+")
"""The conventional state directory of a system service."""
_SYSTEM_DIRECTORIES = (*EPHEMERAL_DIRECTORIES, "/usr/share/", "/usr/lib/", "/etc/", "/dev/", "/proc/", "/sys/")


def find_data_directories(files: RepoFiles, build: BuildSpec, known_dirs: Iterable[str] = ()) -> list[str]:
    """Return the image's data directories, without nested ones and those that the image populates.

    Candidates are `known_dirs` and paths that look like data in the Dockerfile's variables, start command and steps.
    """
    stage = find_dockerfile_stage(files, build.dockerfile or "", build.target)
    if stage is None:
        return []
    state_dirs = (stage.workdir,) if _STATE_DIRECTORY.fullmatch(stage.workdir) else ()
    found = dict.fromkeys(
        [
            *known_dirs,
            *state_dirs,
            *(directory for path in _mentioned_paths(stage) if (directory := _data_directory_of(path))),
        ]
    )
    mountable = sorted(directory for directory in found if _is_mountable(files, build, stage, directory))
    return [directory for directory in mountable if not any(directory.startswith(f"{other}/") for other in mountable)]


def _mentioned_paths(stage: DockerfileStage) -> Iterator[str]:
    yield from (*stage.created_dirs, stage.workdir)
    yield from (stage.variables[name] for name in stage.env_lines)
    yield from f"{stage.variables.get(' ENTRYPOINT', '')} {stage.variables.get(' CMD', '')}".split()


def _data_directory_of(path: str) -> str | None:
    """Return the ancestor of `path` that is named like a data directory or contains a database file."""
    if not re.fullmatch(r"/[\w./-]+", path) or path.startswith(_SYSTEM_DIRECTORIES):
        return None
    parts = path.rstrip("/").split("/")
    data_index = next((index for index, part in enumerate(parts) if _DATA_NAME.fullmatch(part)), None)
    if data_index is None:
        return posixpath.dirname(path) if _DATABASE_FILE.fullmatch(parts[-1]) and len(parts) > 2 else None
    return "/".join(parts[: data_index + 1])


def _is_mountable(files: RepoFiles, build: BuildSpec, stage: DockerfileStage, directory: str) -> bool:
    """Return whether a volume can be mounted at `directory` without hiding files of the image."""
    if (
        directory.startswith(_SYSTEM_DIRECTORIES)
        or directory == "/"
        or is_directory_populated_by_image(stage, directory)
    ):
        return False
    destinations = [
        destination
        for destination in stage.copy_destinations
        if f"{directory}/".startswith(f"{destination.rstrip('/')}/")
    ]
    sources = (
        posixpath.normpath(posixpath.join(build.context, posixpath.relpath(directory, destination)))
        for destination in destinations
    )
    return not any(not posixpath.basename(path).startswith(".") for source in sources for path in files.paths(source))
