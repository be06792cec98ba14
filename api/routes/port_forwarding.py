"""Routes that relay TCP connections to a port of a component's instance (decision 0216)."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Annotated

from fastapi import Query, WebSocket, WebSocketDisconnect
from pydantic import Field, ValidationError

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes.exec import select_running_instance
from api.streaming.exec_websocket import close_websocket_with_error
from api.streaming.tcp_websocket import relay_tcp_connection
from api.validation.resource_apps import require_not_upgrading
from iarnet.errors import Conflict, InvalidInput, NotFound, ProviderRefused, TooManyRequests
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.instance import Instance
from iarnet.providers.capabilities import require_port_forwarding
from iarnet.traffic.role_checks import find_backend

router = Router(prefix="/api/v1/apps/{app}/components/{component}", tags=["logs"])

# On a peer, each connection is one of 256 calls, most of which tasks and claims may need.
_MAX_CONNECTIONS_PER_PROVIDER = 64


class ForwardRequest(Value):
    """The first message of a forwarded connection."""

    port: int = Field(ge=1, le=65535)
    instance: str | None = None


class ForwardTarget(Value):
    """The instance to which a new connection would be forwarded."""

    instance: str = Field(examples=["iarnet-shop-db-r1-0"])


@router.get(
    "/port-forward",
    operation_id="getPortForwardTarget",
    summary="Check that ports can be forwarded",
    responses=error_responses(NotFound, Conflict, ProviderRefused),
    dependencies=[require("app.exec", "app")],
)
async def get_forward_target(
    app: AppName,
    component: ComponentName,
    context: ContextDep,
    instance: Annotated[PlainText | None, Query(description="Defaults to the first running instance.")] = None,
) -> ForwardTarget:
    """Return the instance that connections reach.

    A WebSocket on the same path relays one TCP connection; see `iarnet/runtime/exec_protocol.py`.
    """
    found, _ = await _select_target(context, app, component, instance)
    require_port_forwarding(context.providers.get(found.provider_id))
    return ForwardTarget(instance=found.name)


@router.websocket("/port-forward", dependencies=[require("app.exec", "app")])
async def forward_connection(socket: WebSocket, app: AppName, component: ComponentName, context: ContextDep) -> None:
    """Relay one TCP connection. The client chooses only the port, so it reaches no other address."""
    await socket.accept()
    with suppress(WebSocketDisconnect):
        try:
            request = ForwardRequest.model_validate_json(await socket.receive_text())
            instance, port = await _select_target(context, app, component, request.instance, request.port)
            provider = require_port_forwarding(context.providers.get(instance.provider_id))
            with _count_connection(context, instance.provider_id):
                async with provider.connect(instance.name, port) as server:
                    await relay_tcp_connection(socket, server)
        except WebSocketDisconnect:
            raise
        except (ValidationError, KeyError) as error:  # a binary message has no text
            await close_websocket_with_error(socket, InvalidInput(str(error), where="first message"))
        except Exception as error:
            await close_websocket_with_error(socket, error)


async def _select_target(
    context: ApiContext, app: str, component: str, name: str | None, port: int = 0
) -> tuple[Instance, int]:
    """Return the instance and the port that serve a component's port; 0 is its first port with backends, if any."""
    store = context.store
    services = (s for s in await store.traffic.list_services(app) if s.component == component and port in (0, s.port))
    backends = next((service.backends for service in services if service.backends), None)
    running = [each for each in await store.instances.list(app=app) if each.state == "running"] if backends else []
    if backends is None or any(each.component == component for each in running):
        return await select_running_instance(context, app, component, name), port
    await require_not_upgrading(store, app)
    members = [each for each in running if each.component in backends.components and name in (None, each.name)]
    if found := await find_backend(context.providers, backends, members):
        return found, backends.port
    raise Conflict(
        f"No instance{f' named {name!r}' if name else ''} has the role that {component} of {app} leads to.",
        where=component,
        hint=f"Check the members with `iarnet status {app}`, and try again.",
    )


@contextmanager
def _count_connection(context: ApiContext, provider_id: str) -> Iterator[None]:
    counts = context.forwarded_connections
    if counts[provider_id] >= _MAX_CONNECTIONS_PER_PROVIDER:
        message = f"{_MAX_CONNECTIONS_PER_PROVIDER} forwarded connections to {provider_id} are already open."
        raise TooManyRequests(message, where=provider_id, hint="Close some of them.")
    counts[provider_id] += 1
    try:
        yield
    finally:
        counts[provider_id] -= 1
