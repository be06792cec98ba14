"""Routes that upload the inputs of tasks, and list and download their outputs."""

import asyncio
import posixpath
import re
import sys
from collections.abc import AsyncIterator
from typing import Annotated
from urllib.parse import quote

from fastapi import Depends, Header, Query, Request
from fastapi.responses import StreamingResponse
from pydantic import Field
from starlette.requests import ClientDisconnect

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.task_exec import get_permitted_task
from api.routes.tasks import TasksDep
from iarnet.errors import Conflict, InsufficientCapacity, InvalidInput, NotFound, ProviderUnavailable
from iarnet.models.base import Value
from iarnet.models.task import Task, TaskId
from iarnet.models.task_files import MAX_PATH_BYTES, FileType, TaskFile, TaskUpload
from iarnet.providers.file_archive import CHUNK_BYTES
from iarnet.providers.file_transfer import measure_room
from iarnet.tasks.files import Download

router = Router(prefix="/api/v1", tags=["tasks"])

_AttemptQuery = Annotated[
    int | None, Query(ge=1, description="The attempt whose outputs are meant. By default, the last that has any.")
]

BODY_LIMITS = {"/api/v1/task-uploads": sys.maxsize}
"""The route checks the free disk space while it reads the body."""

BINARY = "application/octet-stream"
BINARY_CONTENT = {BINARY: {"schema": {"type": "string", "format": "binary"}}}
# A task chooses the content, which must never run in the origin of the console.
DOWNLOAD_HEADERS = {
    "X-Content-Type-Options": "nosniff",
    "Content-Security-Policy": "sandbox; default-src 'none'",
    "Cache-Control": "no-store",
}


class TaskFileList(Value):
    """The files and directories that a task has written, sorted by path, with their offsets in the download."""

    files: list[TaskFile]


class TaskFileLimits(Value):
    """The disk space that the node has left for files, and how many a task's inputs may have, with directories."""

    max_bytes: int = Field(examples=[104857600])
    max_files: int


@router.get(
    "/task-uploads/limits",
    operation_id="getTaskFileLimits",
    summary="Get the limits on files",
    responses=error_responses(Conflict),
    dependencies=[require("task.read", "task")],
)
async def get_task_file_limits(tasks: TasksDep, _: VisibleProjectsDep) -> TaskFileLimits:
    """Return the limits, so that a client need not send what would be refused."""
    storage = tasks.policy.files
    return TaskFileLimits(max_bytes=await asyncio.to_thread(measure_room, storage), max_files=storage.max_files)


@router.post(
    "/task-uploads",
    operation_id="uploadTaskInput",
    summary="Upload an input",
    status_code=201,
    responses=error_responses(Conflict, InsufficientCapacity),
    dependencies=[require("task.run", "task")],
    openapi_extra={"requestBody": {"content": BINARY_CONTENT}},
)
async def upload_task_input(
    request: Request,
    tasks: TasksDep,
    project: ProjectDep,
    type: Annotated[FileType, Query(description="A directory is sent as an uncompressed tar archive.")] = "file",
    executable: Annotated[bool, Query(description="Make a single file executable.")] = False,
) -> TaskUpload:
    """Store the body for use in the `inputs` of the project's tasks. There, the same content gets the same ID."""
    if executable and type != "file":
        hint = "Set the permissions in the archive."
        raise InvalidInput("`executable` applies only to a single file.", where="executable", hint=hint)
    try:
        return await tasks.files.upload(request.stream(), type, is_executable=executable, project=project)
    except ClientDisconnect:
        raise InvalidInput("The upload was interrupted.", where="body", hint="Send it again.") from None


async def _select_checkpoints(
    task_id: TaskId,
    context: ContextDep,
    principal: PrincipalDep,
    checkpoints: Annotated[
        bool, Query(description="In place of the outputs, the checkpoints that were saved from a cloud machine.")
    ] = False,
) -> bool:
    if checkpoints:
        await get_permitted_task(context, task_id, principal)
    return checkpoints


_CheckpointsDep = Annotated[bool, Depends(_select_checkpoints)]


@router.get(
    "/tasks/{task_id}/files",
    operation_id="listTaskFiles",
    summary="List a task's output files",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("task.read", "task")],
)
async def list_task_files(
    task_id: TaskId, tasks: TasksDep, checkpoints: _CheckpointsDep, attempt: _AttemptQuery = None
) -> TaskFileList:
    """Return the files that an attempt of a finished task left in its output directory."""
    task = await tasks.store.tasks.get(task_id)
    return TaskFileList(files=await tasks.files.list_outputs(task, attempt, checkpoints=checkpoints))


@router.post(
    "/tasks/{task_id}/collect",
    operation_id="collectTaskFiles",
    summary="Collect a task's output files again",
    status_code=202,
    responses=error_responses(NotFound, Conflict, ProviderUnavailable),
    dependencies=[require("task.manage", "task")],
)
async def collect_task_files(
    task_id: TaskId, tasks: TasksDep, principal: PrincipalDep, attempt: _AttemptQuery = None
) -> Task:
    """Collect outputs that are still on a provider, until the attempt's `outputs.is_collecting` is false.

    A task whose instance does not hold its outputs is returned unchanged.
    """
    return await tasks.collect_outputs(task_id, principal.name, attempt)


@router.get(
    "/tasks/{task_id}/download",
    operation_id="downloadTaskFiles",
    summary="Download a task's output files",
    response_class=StreamingResponse,
    responses={
        200: {"description": "The file or the archive.", "content": BINARY_CONTENT},
        206: {"description": "The requested range of it.", "content": BINARY_CONTENT},
        **error_responses(NotFound, Conflict),
    },
    dependencies=[require("logs.read", "task")],
)
async def download_task_files(
    task_id: TaskId,
    tasks: TasksDep,
    checkpoints: _CheckpointsDep,
    path: Annotated[str, Query(max_length=MAX_PATH_BYTES, description="Only this file, and no archive.")] = "",
    attempt: _AttemptQuery = None,
    range: Annotated[str, Header(description="One range of bytes, such as `bytes=1024-`.")] = "",
    if_range: Annotated[str, Header(description="Ignore `Range` unless this is the `ETag`.")] = "",
) -> StreamingResponse:
    """Return all outputs as a tar archive, or one file. Either is an attachment, whatever its content."""
    task = await tasks.store.tasks.get(task_id)
    download = await tasks.files.open_outputs(task, path, attempt, checkpoints=checkpoints)
    name, tag = quote(posixpath.basename(path) or f"{task_id}-outputs.tar", safe=""), f'"{download.version}"'
    headers = DOWNLOAD_HEADERS | {"Content-Disposition": f"attachment; filename*=UTF-8''{name}"}
    requested = _parse_range(range, download.size_bytes) if if_range in ("", tag) else None
    start, end = requested or (0, download.size_bytes)
    headers |= {"Accept-Ranges": "bytes", "ETag": tag, "Content-Length": str(end - start)}
    if requested:
        headers["Content-Range"] = f"bytes {start}-{end - 1}/{download.size_bytes}"
    return StreamingResponse(_read_range(download, start, end), 206 if requested else 200, headers, BINARY)


def _parse_range(header: str, size: int) -> tuple[int, int] | None:
    """Return the start and end of a single satisfiable range. A server may ignore any other (RFC 9110, 14.2)."""
    if not (found := re.fullmatch(r"bytes=([0-9]{1,20})-([0-9]{0,20})", header)):
        return None
    start, end = int(found[1]), min(int(found[2] or size) + 1, size)
    return (start, end) if start < end else None


async def _read_range(download: Download, start: int, end: int) -> AsyncIterator[bytes]:
    with download.file as file:
        file.seek(download.offset + start)
        while start < end and (chunk := await asyncio.to_thread(file.read, min(CHUNK_BYTES, end - start))):
            start += len(chunk)
            yield chunk
