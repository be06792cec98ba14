"""Routes that list, download and upload the files of an application's volume, or of a task's own (decision 0320)."""

import asyncio
import json
import posixpath
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, aclosing, closing, suppress
from dataclasses import dataclass
from functools import partial
from typing import Annotated, Literal
from urllib.parse import quote

from fastapi import Depends, Query, Request, WebSocket, WebSocketDisconnect
from fastapi.responses import StreamingResponse
from starlette.requests import ClientDisconnect, HTTPConnection
from starlette.routing import compile_path

from api.audit import describe_operation, get_request_audit
from api.context import ApiContext
from api.deps import ContextDep, StarterDep
from api.errors import error_responses, to_iarnet_error
from api.permissions import authorize_resource, require
from api.router import Router
from api.routes.task_exec import get_permitted_task
from api.routes.task_files import BINARY, BINARY_CONTENT, DOWNLOAD_HEADERS
from api.runs.starter import WorkflowStarter
from api.runs.transfers import open_transfer
from api.streaming.exec_websocket import close_websocket_with_error
from iarnet.data.volumes.mounts import MountedVolumes
from iarnet.data.volumes.transfers import plan_app_transfer, plan_task_transfer
from iarnet.errors import (
    ChangeInProgress,
    Conflict,
    InsufficientCapacity,
    InvalidInput,
    NotFound,
    PrerequisiteMissing,
    ProviderError,
    VolumeUnavailable,
)
from iarnet.models.access import Resource
from iarnet.models.base import AppName, PlainText
from iarnet.models.names import NAMED_VOLUME_TYPE
from iarnet.models.task import TaskId
from iarnet.models.volume_transfer import StoredVolumeFile, TransferRequest, VolumeFileList
from iarnet.providers.base import ExecSession
from iarnet.runtime.exec_protocol import STATUS, STDIN, STDOUT, encode_exec_frame

router = Router(prefix="/api/v1", tags=["volumes"])

_APP_VOLUME, _TASK_VOLUME = "/volumes/{app}/{component}/{volume}", "/tasks/{task_id}/volume"
BODY_LIMITS = {compile_path(f"{router.prefix}{each}/content")[0]: sys.maxsize for each in (_APP_VOLUME, _TASK_VOLUME)}
"""Only the space in the volume limits a file."""

_ON_APP, _ON_TASK = [require("resource.bind", "app")], [require("task.exec", "task")]
_ERRORS = (NotFound, Conflict, ChangeInProgress, VolumeUnavailable, ProviderError, PrerequisiteMissing)
_DOWNLOAD_RESPONSES = {200: {"description": "The file.", "content": BINARY_CONTENT}, **error_responses(*_ERRORS)}
_UPLOAD_BODY = {"requestBody": {"content": BINARY_CONTENT}}
_BUFFERED_CHUNKS = 16
_Direction = Literal["upload", "download"]
_Path = Annotated[str, Query(max_length=4096, pattern=r"^[^\x00]*$", description="Its path in the volume.")]


@dataclass(frozen=True)
class _Volume:
    """The volume that a route's path names, and the operations of the routes."""

    connection: HTTPConnection
    context: ApiContext
    starter: WorkflowStarter
    plan: Callable[..., Awaitable[TransferRequest]]

    async def list_files(self, path: str) -> VolumeFileList:
        async with self._open(writable=False) as mounted:
            return await mounted.list_files(path)

    async def download(self, path: str) -> StreamingResponse:
        async def read() -> AsyncGenerator[bytes, None]:
            async with self._open(writable=False) as mounted, aclosing(mounted.read_file(path)) as content:
                async for chunk in content:
                    yield chunk

        async def stream() -> AsyncIterator[bytes]:
            async with aclosing(chunks):
                yield first
                async for chunk in chunks:
                    yield chunk

        await self._record(path)
        first = await anext(chunks := read(), b"")  # an error can still become the response's status
        name = quote(posixpath.basename(path), safe="")
        headers = DOWNLOAD_HEADERS | {"Content-Disposition": f"attachment; filename*=UTF-8''{name}"}
        return StreamingResponse(stream(), media_type=BINARY, headers=headers)

    async def upload(self, path: str, request: Request) -> StoredVolumeFile:
        await self._record(path)
        try:
            async with self._open(writable=True) as mounted:
                return await mounted.write_file(path, request.stream())
        except ClientDisconnect:
            raise InvalidInput("The upload was interrupted.", where="body", hint="Send it again.") from None

    async def copy(self, socket: WebSocket, direction: _Direction, path: str) -> None:
        """Relay the frames of `transfer_agent` on `STDIN` and `STDOUT`, until the client sends `CLOSE`.

        `STATUS` follows once the helper is gone, and confirms that the volume is still the one in use.
        """
        get_request_audit(socket).details |= {"direction": direction, "path": path}
        await socket.accept()
        try:
            async with self._open(writable=direction == "upload") as mounted:
                command = "receive" if direction == "upload" else "send"
                with closing(await mounted.start_copy(command, path)) as session:
                    await _relay(socket, session, mounted.helper.provider_id)
            await socket.send_bytes(encode_exec_frame(STATUS, json.dumps({"exit_code": 0}).encode()))
            await socket.close()
        except WebSocketDisconnect:
            return
        except Exception as error:
            with suppress(WebSocketDisconnect):
                await close_websocket_with_error(socket, to_iarnet_error(error))

    def _open(self, *, writable: bool) -> AbstractAsyncContextManager[MountedVolumes]:
        return open_transfer(self.context, self.starter, partial(self.plan, writable=writable))

    async def _record(self, path: str) -> None:
        """Record a transfer in the audit log, even one that only reads."""
        (audit := get_request_audit(self.connection)).details["path"] = path
        describe_operation(audit, self.connection)
        await audit.begin_change()


async def _get_app_volume(
    app: AppName,
    component: PlainText,
    volume: PlainText,
    *,
    connection: HTTPConnection,
    context: ContextDep,
    starter: StarterDep,
) -> _Volume:
    resource = await context.store.resources.find(app)
    # Whoever may mount a named volume can read and write it. Any other volume is as private as its containers.
    if not (resource and resource.type == NAMED_VOLUME_TYPE):
        await authorize_resource(connection, "app.exec", Resource(kind="app", name=app))
    return _Volume(
        connection, context, starter, partial(plan_app_transfer, context.store, app, f"{component}/{volume}")
    )


async def _get_task_volume(
    task_id: TaskId,
    connection: HTTPConnection,
    context: ContextDep,
    starter: StarterDep,
    volume: Annotated[
        PlainText, Query(description="An earlier volume that a failover has left, such as `home-1`.")
    ] = "",
) -> _Volume:
    await get_permitted_task(context, task_id, starter.principal)
    return _Volume(connection, context, starter, partial(plan_task_transfer, context.store, task_id, volume))


_AppVolume = Annotated[_Volume, Depends(_get_app_volume)]
_TaskVolume = Annotated[_Volume, Depends(_get_task_volume)]


@router.get(
    f"{_APP_VOLUME}/files",
    operation_id="listVolumeFiles",
    summary="List the files in a volume",
    responses=error_responses(*_ERRORS),
    dependencies=_ON_APP,
)
async def list_volume_files(files: _AppVolume, path: _Path = "") -> VolumeFileList:
    """Return the entries of a directory, by default the volume's root."""
    return await files.list_files(path)


@router.get(
    f"{_APP_VOLUME}/content",
    operation_id="downloadVolumeFile",
    summary="Download a file from a volume",
    response_class=StreamingResponse,
    responses=_DOWNLOAD_RESPONSES,
    dependencies=_ON_APP,
)
async def download_volume_file(files: _AppVolume, path: _Path = "") -> StreamingResponse:
    """Return a file as an attachment. The response is cut off if the file changes meanwhile."""
    return await files.download(path)


@router.put(
    f"{_APP_VOLUME}/content",
    operation_id="uploadVolumeFile",
    summary="Upload a file to a volume",
    responses=error_responses(*_ERRORS, InsufficientCapacity),
    dependencies=_ON_APP,
    openapi_extra=_UPLOAD_BODY,
)
async def upload_volume_file(files: _AppVolume, request: Request, path: _Path = "") -> StoredVolumeFile:
    """Store the body as a file, and create its directories. An existing file is replaced only at the end."""
    return await files.upload(path, request)


@router.websocket(f"{_APP_VOLUME}/copy", dependencies=_ON_APP)
async def copy_volume_files(
    socket: WebSocket, files: _AppVolume, direction: _Direction = "download", path: _Path = ""
) -> None:
    """Serve `iarnet volumes cp`."""
    await files.copy(socket, direction, path)


@router.get(
    f"{_TASK_VOLUME}/files",
    operation_id="listTaskVolumeFiles",
    summary="List the files in a task's or claim's volume",
    responses=error_responses(*_ERRORS),
    dependencies=_ON_TASK,
)
async def list_task_volume_files(files: _TaskVolume, path: _Path = "") -> VolumeFileList:
    """Return the entries of a directory, by default the volume's root. That of another user also needs `app.exec`."""
    return await files.list_files(path)


@router.get(
    f"{_TASK_VOLUME}/content",
    operation_id="downloadTaskVolumeFile",
    summary="Download a file from a task's or claim's volume",
    response_class=StreamingResponse,
    responses=_DOWNLOAD_RESPONSES,
    dependencies=_ON_TASK,
)
async def download_task_volume_file(files: _TaskVolume, path: _Path = "") -> StreamingResponse:
    """Return a file as an attachment. The response is cut off if the file changes meanwhile."""
    return await files.download(path)


@router.put(
    f"{_TASK_VOLUME}/content",
    operation_id="uploadTaskVolumeFile",
    summary="Upload a file to a task's or claim's volume",
    responses=error_responses(*_ERRORS, InsufficientCapacity),
    dependencies=_ON_TASK,
    openapi_extra=_UPLOAD_BODY,
)
async def upload_task_volume_file(files: _TaskVolume, request: Request, path: _Path = "") -> StoredVolumeFile:
    """Store the body as a file, and create its directories. An existing file is replaced only at the end."""
    return await files.upload(path, request)


@router.websocket(f"{_TASK_VOLUME}/copy", dependencies=_ON_TASK)
async def copy_task_volume_files(
    socket: WebSocket, files: _TaskVolume, direction: _Direction = "download", path: _Path = ""
) -> None:
    """Serve `iarnet volumes cp`."""
    await files.copy(socket, direction, path)


async def _relay(socket: WebSocket, session: ExecSession, provider_id: str) -> None:
    async def forward_input() -> None:
        while (data := await socket.receive_bytes()) and data[0] == STDIN:
            with suppress(OSError):  # the output then ends too
                await session.write(data[1:])

    async def forward_output() -> None:
        while True:
            # An engine sends small chunks, and each message is costly for both ends.
            chunks = [await output.get(), *(output.get_nowait() for _ in range(output.qsize()))]
            await socket.send_bytes(b"".join((bytes((STDOUT,)), *chunks)))

    async def read_output() -> None:
        while (chunk := await session.read()).data:
            if chunk.stream == "stdout":
                await output.put(chunk.data)
        raise ProviderError(
            f"The volume helper on {provider_id} has stopped.", where=provider_id, hint="Repeat the copy."
        )

    output = asyncio.Queue[bytes](_BUFFERED_CHUNKS)
    tasks = [asyncio.create_task(relay()) for relay in (forward_input, forward_output, read_output)]
    try:
        await next(asyncio.as_completed(tasks))
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
