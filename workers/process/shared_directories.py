"""Identifies the directories that all leaders of a node must share, by a marker file in each."""

from contextlib import suppress
from pathlib import Path
from secrets import token_hex

from iarnet.config.settings import Settings

_MARKER_NAME = ".iarnet-directory"


def identify_directories(settings: Settings) -> dict[str, str]:
    """Return an ID for each such directory, by its setting. Processes that share it get the same ID. Blocks."""
    directories = {"tasks.directory": settings.task_file_storage.directory, "backups.directory": settings.backup_dir}
    return {key: _identify(directory) for key, directory in directories.items()}


def _identify(directory: Path) -> str:
    marker = directory / _MARKER_NAME
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        with suppress(FileExistsError), marker.open("x") as file:
            file.write(token_hex(8))
        return marker.read_text()
    except OSError:  # a directory that this process cannot use is not shared with it
        return token_hex(8)
