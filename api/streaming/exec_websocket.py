"""Somebody at a command that runs in an instance: keys go in, what it prints comes out, over a WebSocket."""

import asyncio
import json
from contextlib import suppress

from starlette.websockets import WebSocket, WebSocketDisconnect

from api.errors import incident, shape_of
from iarnet.errors import IarnetError
from iarnet.providers.base import Execution
from iarnet.runtime.exec_protocol import CLOSE, RESIZE, STATUS, STDERR, STDIN, STDOUT, message

_OUTPUT = {"stdout": STDOUT, "stderr": STDERR}
_MOST = 10_000


async def sit(socket: WebSocket, running: Execution) -> None:
    """Until it ends, or whoever sits there leaves."""
    typing = asyncio.create_task(_typed(socket, running))
    try:
        with suppress(WebSocketDisconnect):
            while (printed := await running.read()).data:
                await socket.send_bytes(message(_OUTPUT[printed.stream], printed.data))
            await end(socket, {"exit_code": await running.exit_code()})
    finally:
        typing.cancel()
        running.close()


async def refuse(socket: WebSocket, error: Exception) -> None:
    shown = error if isinstance(error, IarnetError) else incident(error)
    await end(socket, shape_of(shown).model_dump(mode="json"))


async def end(socket: WebSocket, status: dict[str, object]) -> None:
    await socket.send_bytes(message(STATUS, json.dumps(status).encode()))
    await socket.close()


async def _typed(socket: WebSocket, running: Execution) -> None:
    """Who leaves takes the command's input and output along, as one who closes a terminal."""
    try:
        while data := await socket.receive_bytes():
            await _pass(running, data[0], data[1:])
    except WebSocketDisconnect:
        running.close()
    except OSError:
        pass  # It has ended, and what it printed last is still on its way.
    except (IarnetError, ValueError, KeyError, TypeError) as error:
        await refuse(socket, error)
        running.close()


async def _pass(running: Execution, channel: int, data: bytes) -> None:
    if channel == STDIN:
        await running.write(data)
    elif channel == RESIZE:
        size = json.loads(data)
        with suppress(IarnetError):  # of one that has just ended, which is no failure of the command
            await running.resize(*(min(max(int(size[side]), 1), _MOST) for side in ("Width", "Height")))
    elif channel == CLOSE:
        await running.end_input()
