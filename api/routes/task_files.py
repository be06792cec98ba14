"""Routes that upload the inputs of tasks, and list and download their outputs."""

import posixpath
import sys
from typing import Annotated
from urllib.parse import quote

from fastapi import APIRouter, Query, Request
from fastapi.responses import StreamingResponse
from pydantic import Field
from starlette.requests import ClientDisconnect

from api.errors import error_responses
from api.permissions import ProjectDep, VisibleProjectsDep, require
from api.routes.tasks import TasksDep
from iarnet.errors import Conflict, InsufficientCapacity, InvalidInput, NotFound
from iarnet.models.base import Value
from iarnet.models.task import TaskId
from iarnet.models.task_files import MAX_PATH_BYTES, FileType, TaskFile, TaskUpload

router = APIRouter(prefix="/api/v1", tags=["tasks"])

BODY_LIMITS = {"/api/v1/task-uploads": sys.maxsize}
"""The route applies `tasks.max_file_size` while it reads the body."""

BINARY = "application/octet-stream"
BINARY_CONTENT = {BINARY: {"schema": {"type": "string", "format": "binary"}}}
# A task chooses the content, which must never run in the origin of the console.
DOWNLOAD_HEADERS = {
    "X-Content-Type-Options": "nosniff",
    "Content-Security-Policy": "sandbox; default-src 'none'",
    "Cache-Control": "no-store",
}


class TaskFileList(Value):
    """The files and directories that a task has written, sorted by path."""

    files: list[TaskFile]


class TaskFileLimits(Value):
    """The most that the inputs of one task may hold, and likewise its outputs. Directories count as files."""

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
    return TaskFileLimits(**tasks.policy.file_limits._asdict())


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


@router.get(
    "/tasks/{task_id}/files",
    operation_id="listTaskFiles",
    summary="List a task's output files",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("task.read", "task")],
)
async def list_task_files(task_id: TaskId, tasks: TasksDep) -> TaskFileList:
    """Return the files that the last attempt of a finished task left in its output directory."""
    outputs = await tasks.files.get_outputs(await tasks.store.tasks.get(task_id))
    return TaskFileList(files=list(outputs.files))


@router.get(
    "/tasks/{task_id}/download",
    operation_id="downloadTaskFiles",
    summary="Download a task's output files",
    response_class=StreamingResponse,
    responses={
        200: {"description": "The file or the archive.", "content": BINARY_CONTENT},
        **error_responses(NotFound, Conflict),
    },
    dependencies=[require("logs.read", "task")],
)
async def download_task_files(
    task_id: TaskId,
    tasks: TasksDep,
    path: Annotated[str, Query(max_length=MAX_PATH_BYTES, description="Only this file, and no archive.")] = "",
) -> StreamingResponse:
    """Return all outputs as a tar archive, or one file. Either is an attachment, whatever its content."""
    task = await tasks.store.tasks.get(task_id)
    outputs = await tasks.files.get_outputs(task)
    name = quote(posixpath.basename(path) or f"{task_id}-outputs.tar", safe="")
    headers = DOWNLOAD_HEADERS | {"Content-Disposition": f"attachment; filename*=UTF-8''{name}"}
    if path:
        file, content = tasks.files.read_file(outputs, path)
        headers["Content-Length"] = str(file.size_bytes)
    else:
        content = tasks.files.read_archive(outputs, task.finished_at or task.created_at)
    return StreamingResponse(content, media_type=BINARY, headers=headers)
