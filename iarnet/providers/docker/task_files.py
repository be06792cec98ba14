"""The input and output directories of a task's container. Blocking.

Both are in the writable layer, so they count toward the disk limit and go with the container. The archive API reaches
them on any engine, without a program in the image.
"""

import posixpath
import tarfile
from collections.abc import Iterator
from dataclasses import replace
from typing import IO, Any

import docker

from iarnet.errors import NotFound
from iarnet.models.task_files import INPUT_DIR_VARIABLE, OUTPUT_DIR_VARIABLE
from iarnet.providers.docker.container_archive import ArchiveEntry, ContainerArchive
from iarnet.providers.docker.container_spec import WORKDIR_OUTPUTS_LABEL
from iarnet.providers.docker.written_files import LayerExport, copy_member, scan_directory
from iarnet.providers.docker_engine.raw_requests import open_engine_stream, send_engine_request
from iarnet.providers.docker_engine.stream import BlockingStream
from iarnet.providers.written_paths import list_ancestors

_ROOT = "/iarnet"
_INPUTS = f"{_ROOT}/inputs"
_OUTPUTS = f"{_ROOT}/outputs"
_CHUNK_BYTES = 1 << 20
# These matter if the working directory is the root.
_SYSTEM_PATHS = (_ROOT, "/.iarnet", "/etc")

DIRECTORY_VARIABLES = {INPUT_DIR_VARIABLE: _INPUTS, OUTPUT_DIR_VARIABLE: _OUTPUTS}


def copy_inputs(client: docker.APIClient, id: str, inputs: IO[bytes]) -> None:
    """Create both directories in a container, and extract a trusted archive into the first. Idempotent."""
    modes = {_ROOT: 0o755, _INPUTS: 0o755, _OUTPUTS: 0o777}
    ContainerArchive(client, id).upload("/", [_create_directory_entry(path, mode) for path, mode in modes.items()])
    send_engine_request(client, "PUT", f"/containers/{id}/archive", params={"path": _INPUTS}, data=inputs)


def open_outputs(client: docker.APIClient, container: dict[str, Any], *, is_local: bool) -> BlockingStream[bytes]:
    """Return the archive of an inspected container's outputs. Raises `NotFound` if it has no output directory."""
    id, config = container["Id"], container["Config"]
    if not (files := ContainerArchive(client, id)).is_directory(_OUTPUTS):
        message = "The task has removed or replaced its output directory."
        raise NotFound(message, where=_OUTPUTS, hint=f"Write files into ${OUTPUT_DIR_VARIABLE}, and keep it.")
    if WORKDIR_OUTPUTS_LABEL in config["Labels"] and (root := files.resolve(config["WorkingDir"] or "/")):
        root = posixpath.normpath(root)
        if (written := scan_directory(client, container, root, _SYSTEM_PATHS, is_local=is_local)).paths:
            return _JoinedExport(client, id, written, root)
    return open_engine_stream(
        client,
        "GET",
        f"/containers/{id}/archive",
        lambda response: _join_chunks(response.iter_content(_CHUNK_BYTES)),
        strict=True,
        params={"path": f"{_OUTPUTS}/."},
        headers={"Accept-Encoding": "identity"},
    )


class _JoinedExport(LayerExport):
    """The output directory, and then the written files of the working directory whose names are still free."""

    def _generate_parts(self) -> Iterator[bytes]:
        names, files = set(), set()
        with self._files.stream(f"{_OUTPUTS}/.") as archive:
            for member in archive:
                names.add(path := posixpath.normpath(posixpath.join(self._root, member.name)))
                if not member.isdir():
                    files.add(path)
                yield from copy_member(archive, member, member.name)
        free = [each for each in self._written.paths if each not in names and files.isdisjoint(list_ancestors(each))]
        self._written = replace(self._written, paths=free)
        yield from super()._generate_parts()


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
