"""The Git URLs that need the permission `node.read_files` (decision 0167)."""

import os
from pathlib import Path
from urllib.parse import unquote

from iarnet.models.source import UPLOAD_URL_PREFIX
from iarnet.sources.url import parse_repository_url


def reads_node_files(url: str, shared_directory: Path | None) -> bool:
    """Return whether a URL names a local repository outside the shared directory. Raises `InvalidUrl`."""
    if url.startswith(UPLOAD_URL_PREFIX):
        return False
    parsed = parse_repository_url(url, allow_file=True, allow_http=True)
    # The node's machine has the source of every project's applications.
    return parsed.scheme == "file" and not _is_below(parsed.text, shared_directory)


def _is_below(url: str, directory: Path | None) -> bool:
    path = unquote(url.removeprefix("file://"), errors="surrogateescape")
    # Git would take the part up to `]` for a host. It also tries `PATH.git`, so the directory itself does not count.
    if directory is None or "@[" in path or "\0" in path:
        return False
    return directory.resolve() in Path(os.path.realpath(path)).parents
