"""Relays an interactive exec session over a WebSocket."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

from pydantic import BaseModel, ValidationError
from starlette.websockets import WebSocket, WebSocketDisconnect, WebSocketState

from api.errors import log_internal_error, to_problem_details
from iarnet.errors import IarnetError, InvalidInput
from iarnet.providers.base import ExecSession
from iarnet.runtime.exec_protocol import CLOSE, RESIZE, STATUS, STDERR, STDIN, STDOUT, encode_exec_frame

Body = TypeVar("Body", bound=BaseModel)

_OUTPUT_CHANNELS = {"stdout": STDOUT, "stderr": STDERR}
_MAX_TERMINAL_SIZE = 10_000


async def serve_exec_session(
    socket: WebSocket, model: type[Body], start: Callable[[Body], Awaitable[ExecSession]]
) -> None:
    """Start the command that the first message describes, and relay it until it exits or the client disconnects."""
    await socket.accept()
    try:
        # The command is sent as a message, because URLs are logged.
        exec_session = await start(model.model_validate_json(await socket.receive_text()))
    except WebSocketDisconnect:
        return
    except ValidationError as error:
        await close_websocket_with_error(socket, InvalidInput(str(error), where="first message"))
        return
    except Exception as error:
        await close_websocket_with_error(socket, error)
        return
    input_task = asyncio.create_task(_forward_input(socket, exec_session))
    try:
        with suppress(WebSocketDisconnect):
            await _forward_output(socket, exec_session)
    finally:
        input_task.cancel()
        exec_session.close()


async def close_websocket_with_error(socket: WebSocket, error: Exception) -> None:
    """Send an error as the final status and close the socket."""
    reported = error if isinstance(error, IarnetError) else log_internal_error(error)
    await _close_with_status(socket, to_problem_details(reported).model_dump(mode="json"))


async def _close_with_status(socket: WebSocket, status: dict[str, object]) -> None:
    """Send the final status and close the socket, unless either side has closed it."""
    if WebSocketState.DISCONNECTED in (socket.client_state, socket.application_state):
        return
    await socket.send_bytes(encode_exec_frame(STATUS, json.dumps(status).encode()))
    await socket.close()


async def _forward_output(socket: WebSocket, exec_session: ExecSession) -> None:
    try:
        while (chunk := await exec_session.read()).data:
            await socket.send_bytes(encode_exec_frame(_OUTPUT_CHANNELS[chunk.stream], chunk.data))
        await _close_with_status(socket, {"exit_code": await exec_session.exit_code()})
    except IarnetError as error:
        await close_websocket_with_error(socket, error)


async def _forward_input(socket: WebSocket, exec_session: ExecSession) -> None:
    """Forward client input. A disconnect closes the command's streams, like closing a terminal."""
    try:
        while data := await socket.receive_bytes():
            await _handle_message(exec_session, data[0], data[1:])
    except WebSocketDisconnect:
        exec_session.close()
    except OSError:
        pass  # The command exited; its remaining output is still being relayed.
    except (IarnetError, ValueError, KeyError, TypeError) as error:
        await close_websocket_with_error(socket, error)
        exec_session.close()


async def _handle_message(exec_session: ExecSession, channel: int, data: bytes) -> None:
    if channel == STDIN:
        await exec_session.write(data)
    elif channel == RESIZE:
        size = json.loads(data)
        with suppress(IarnetError):  # the command may have just exited
            await exec_session.resize(
                *(min(max(int(size[side]), 1), _MAX_TERMINAL_SIZE) for side in ("Width", "Height"))
            )
    elif channel == CLOSE:
        await exec_session.close_stdin()
