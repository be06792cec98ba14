"""The input and output directories of a task's container. Blocking.

Both are in the writable layer, so they count toward the disk limit and go with the container. The archive API reaches
them on any engine, without a program in the image.
"""

import tarfile
from collections.abc import Iterator
from typing import IO

import docker

from iarnet.errors import NotFound
from iarnet.models.task_files import INPUT_DIR_VARIABLE, OUTPUT_DIR_VARIABLE
from iarnet.providers.docker.container_archive import ArchiveEntry, ContainerArchive
from iarnet.providers.docker_engine.raw_requests import open_engine_stream, send_engine_request
from iarnet.providers.docker_engine.stream import BlockingStream

_ROOT = "/iarnet"
_INPUTS = f"{_ROOT}/inputs"
_OUTPUTS = f"{_ROOT}/outputs"
_CHUNK_BYTES = 1 << 20

DIRECTORY_VARIABLES = {INPUT_DIR_VARIABLE: _INPUTS, OUTPUT_DIR_VARIABLE: _OUTPUTS}


def copy_inputs(client: docker.APIClient, id: str, inputs: IO[bytes]) -> None:
    """Create both directories in a container, and extract a trusted archive into the first. Idempotent."""
    modes = {_ROOT: 0o755, _INPUTS: 0o755, _OUTPUTS: 0o777}
    ContainerArchive(client, id).upload("/", [_create_directory_entry(path, mode) for path, mode in modes.items()])
    send_engine_request(client, "PUT", f"/containers/{id}/archive", params={"path": _INPUTS}, data=inputs)


def open_outputs(client: docker.APIClient, id: str) -> BlockingStream[bytes]:
    """Return the archive of a container's output directory. Raises `NotFound` if that is no directory."""
    if not ContainerArchive(client, id).is_directory(_OUTPUTS):
        message = "The task has removed or replaced its output directory."
        raise NotFound(message, where=_OUTPUTS, hint=f"Write files into ${OUTPUT_DIR_VARIABLE}, and keep it.")
    return open_engine_stream(
        client,
        "GET",
        f"/containers/{id}/archive",
        lambda response: _join_chunks(response.iter_content(_CHUNK_BYTES)),
        strict=True,
        params={"path": f"{_OUTPUTS}/."},
        headers={"Accept-Encoding": "identity"},
    )


def _join_chunks(chunks: Iterator[bytes]) -> Iterator[bytes]:
    """Join the engine's chunks of 32 KiB, each of which would otherwise wake the event loop."""
    joined = bytearray()
    for chunk in chunks:
        joined += chunk
        if len(joined) >= _CHUNK_BYTES:
            yield bytes(joined)
            joined.clear()
    yield bytes(joined)


def _create_directory_entry(path: str, mode: int) -> ArchiveEntry:
    member = tarfile.TarInfo(path.lstrip("/"))
    member.type, member.mode = tarfile.DIRTYPE, mode
    return member, None
