"""Folders of an image that are for data, of a program whose Dockerfile has no `VOLUME`."""

import posixpath
import re
from collections.abc import Iterable, Iterator

from iarnet.analysis.base import Files
from iarnet.analysis.declarations.stages import PASSING, Stage, is_filled, stage_of
from iarnet.models.component import Build

_DATA = re.compile(r"(?:\.|.*[-_])?(?:data|db|database|storage|uploads)", re.IGNORECASE)
_DATABASE = re.compile(r".*\.(?:db|sqlite3?)")
_STATE = re.compile(r"/var/lib/[\w.-]+")
"""Where a program of a system has its data."""
_SYSTEM = (*PASSING, "/usr/share/", "/usr/lib/", "/etc/", "/dev/", "/proc/", "/sys/")


def data_folders(files: Files, build: Build, told: Iterable[str] = ()) -> list[str]:
    """Those that are `told`, or that its settings, its start or its steps name and call so. None with what comes with
    each new image."""
    stage = stage_of(files, build.dockerfile or "", build.target)
    if stage is None:
        return []
    home = (stage.folder,) if _STATE.fullmatch(stage.folder) else ()
    found = dict.fromkeys([*told, *home, *(folder for path in _named(stage) if (folder := _holding(path)))])
    free = sorted(folder for folder in found if _is_free(files, build, stage, folder))
    return [folder for folder in free if not any(folder.startswith(f"{other}/") for other in free)]


def _named(stage: Stage) -> Iterator[str]:
    yield from (*stage.made, stage.folder)
    yield from (stage.settings[name] for name in stage.lines)
    yield from f"{stage.settings.get(' ENTRYPOINT', '')} {stage.settings.get(' CMD', '')}".split()


def _holding(path: str) -> str | None:
    """The folder on the way to a path that is called like data, or has a database in it."""
    if not re.fullmatch(r"/[\w./-]+", path) or path.startswith(_SYSTEM):
        return None
    parts = path.rstrip("/").split("/")
    named = next((at for at, part in enumerate(parts) if _DATA.fullmatch(part)), None)
    if named is None:
        return posixpath.dirname(path) if _DATABASE.fullmatch(parts[-1]) and len(parts) > 2 else None
    return "/".join(parts[: named + 1])


def _is_free(files: Files, build: Build, stage: Stage, folder: str) -> bool:
    if folder.startswith(_SYSTEM) or folder == "/" or is_filled(stage, folder):
        return False
    above = [to for to in stage.filled if f"{folder}/".startswith(f"{to.rstrip('/')}/")]
    places = (posixpath.normpath(posixpath.join(build.context, posixpath.relpath(folder, to))) for to in above)
    return not any(not posixpath.basename(path).startswith(".") for place in places for path in files.paths(place))
