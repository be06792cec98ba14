"""Routes that receive source code, for applications without a Git repository (decision 0280)."""

import asyncio
import sys
import tempfile
from typing import IO, Annotated

from fastapi import Query, Request
from pydantic import Field
from starlette.requests import ClientDisconnect

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.task_files import BINARY_CONTENT
from iarnet.errors import InsufficientCapacity, InvalidInput, NotFound, SourceTooLarge
from iarnet.models.base import Value
from iarnet.models.quantity import format_size
from iarnet.models.resources import MIB
from iarnet.models.upload import (
    MAX_UPLOAD_FILES,
    ObjectId,
    Upload,
    UploadedFile,
    UploadLimits,
    UploadMessage,
    UploadPath,
)
from iarnet.sources.generated_commits import build_commit_objects, describe_file
from iarnet.sources.uploads import ID_BYTES, read_blob_chunks, split_blob

router = Router(prefix="/api/v1/uploads", tags=["applications"])

BODY_LIMITS = {router.prefix: 12 * MIB, f"{router.prefix}/content": sys.maxsize}
"""The list of files limits the size of their content."""


class UploadBody(Value):
    """The files of an upload. Those in `texts` come with their content."""

    files: tuple[UploadedFile, ...] = Field(default=(), max_length=MAX_UPLOAD_FILES)
    texts: dict[UploadPath, Annotated[str, Field(max_length=MIB)]] = Field(
        default={}, max_length=100, examples=[{"compose.yaml": "services: {web: {image: nginx, ports: [80]}}"}]
    )
    message: UploadMessage = Field(default="Uploaded files", description="The message of the commit.")


class UploadState(Value):
    """The commit of an upload, and the blobs that the node needs before it can import it."""

    commit: ObjectId
    missing: list[ObjectId]


@router.get(
    "/limits",
    operation_id="getUploadLimits",
    summary="Get the limits on uploads",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def get_upload_limits(context: ContextDep, _: VisibleProjectsDep) -> UploadLimits:
    """Return the limits, so that a client need not send what would be refused."""
    return context.upload_limits


@router.post(
    "",
    operation_id="createUpload",
    summary="Upload source code",
    status_code=201,
    responses=error_responses(SourceTooLarge, InsufficientCapacity),
    dependencies=[require("code.write", "app")],
)
async def create_upload(body: UploadBody, context: ContextDep, project: ProjectDep) -> UploadState:
    """Store a list of files in the selected project.

    Once no blob is missing, import it within an hour, with the `url` `upload:NAME` and the commit as `ref`.
    """
    uploads, limits = context.store.uploads, context.upload_limits
    inline = {describe_file(path, content := text.encode()): content for path, text in body.texts.items()}
    upload = Upload(files=(*body.files, *inline), message=body.message)
    _check_size(upload, limits)
    commit = (await asyncio.to_thread(build_commit_objects, upload))[-1].id
    await uploads.put(project, commit, upload, limits.max_project_bytes)
    chunks = (chunk for file, content in inline.items() for chunk in split_blob(file.blob, content))
    await uploads.put_chunks(project, chunks, limits.max_project_bytes)
    return UploadState(commit=commit, missing=await uploads.list_missing(project, upload))


@router.post(
    "/content",
    operation_id="sendUploadContent",
    summary="Send the content of an upload",
    responses=error_responses(NotFound, InsufficientCapacity),
    dependencies=[require("code.write", "app")],
    openapi_extra={"requestBody": {"content": BINARY_CONTENT}},
)
async def send_upload_content(
    request: Request, commit: Annotated[ObjectId, Query()], context: ContextDep, project: ProjectDep
) -> UploadState:
    """Store some of the missing blobs. In the body, the content of each follows its 40-digit ID."""
    uploads = context.store.uploads
    if (upload := await uploads.find(project, commit)) is None:
        raise NotFound(
            f"There is no upload {commit[:12]}.", where="commit", hint="It may have expired. Upload again."
        )
    sizes = upload.blob_sizes
    with tempfile.TemporaryFile() as body:
        await _receive(request, body, sum(sizes.values()) + ID_BYTES * len(sizes))
        await uploads.put_chunks(project, read_blob_chunks(body, sizes), context.upload_limits.max_project_bytes)
    return UploadState(commit=commit, missing=await uploads.list_missing(project, upload))


def _check_size(upload: Upload, limits: UploadLimits) -> None:
    if not upload.files:
        raise InvalidInput("The upload has no files.", where="files", hint="List at least one file.")
    if len(upload.files) > limits.max_files or sum(each.size_bytes for each in upload.files) > limits.max_bytes:
        message = f"The upload exceeds {format_size(limits.max_bytes)} or {limits.max_files:,} files."
        raise SourceTooLarge(message, where="files", hint="Leave out files, or raise git.max_upload_size.")


async def _receive(request: Request, target: IO[bytes], limit: int) -> None:
    try:
        async for part in request.stream():
            if target.tell() + len(part) > limit:
                raise InvalidInput("The body is larger than the upload.", where="body", hint="Send each blob once.")
            await asyncio.to_thread(target.write, part)
    except ClientDisconnect:
        raise InvalidInput("The upload was interrupted.", where="body", hint="Send it again.") from None
    target.seek(0)
