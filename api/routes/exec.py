"""Commands that run where a component runs: whoever made a program may want something typed there."""

from collections.abc import Sequence

from fastapi import APIRouter, WebSocket, WebSocketDisconnect
from pydantic import ValidationError

from api.context import Services
from api.deps import Given
from api.errors import refusals
from api.routes.logs import instances_of
from api.schemas.requests import AttendedBody, CommandBody
from api.streaming.exec_websocket import refuse, sit
from api.validation.references import not_running
from iarnet.errors import Conflict, InvalidInput, NotFound, ProviderUnavailable
from iarnet.models.base import AppName, ComponentName
from iarnet.models.instance import Executed
from iarnet.providers.base import Execution
from iarnet.providers.exec_result import ended

router = APIRouter(prefix="/api/v1/apps/{app}/components/{component}", tags=["logs"])


@router.post(
    "/exec",
    operation_id="execute",
    summary="Run a command in one instance of a component, and return what it printed",
    responses=refusals(NotFound, Conflict, ProviderUnavailable),
)
async def execute(app: AppName, component: ComponentName, body: CommandBody, given: Given) -> Executed:
    """Each request runs it once more. The answer comes with its end.

    As a WebSocket, the same path passes on what it prints at once, and takes what it reads:
    `iarnet/runtime/exec_protocol.py` says how.
    """
    done = await ended(await _running(given, app, component, body.command))
    return done.model_copy(update={"output": given.secrets.redact(done.output)})


@router.websocket("/exec")
async def attend(socket: WebSocket, app: AppName, component: ComponentName, given: Given) -> None:
    """What it prints may be a database that is to be kept: it is passed on as it is, with secrets that are in it."""
    await socket.accept()
    try:
        # No part of the address, which the log has.
        told = AttendedBody.model_validate_json(await socket.receive_text())
        running = await _running(given, app, component, told.command, reads=told.reads, terminal=told.terminal)
    except WebSocketDisconnect:
        return None
    except ValidationError as error:
        return await refuse(socket, InvalidInput(str(error), where="the first message"))
    except Exception as error:
        return await refuse(socket, error)
    return await sit(socket, running)


async def _running(
    given: Services, app: str, component: str, command: Sequence[str], *, reads: bool = False, terminal: bool = False
) -> Execution:
    running = [i for i in await instances_of(given.store, app, component) if i.state == "running"]
    if not running:
        raise not_running(app, component)
    provider = given.providers.get(running[0].provider_id)
    return await provider.execute(running[0].name, command, reads=reads, terminal=terminal)
