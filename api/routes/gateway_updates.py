"""Atomic updates of the gateway's configuration, shared by the endpoint, route and domain APIs."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Annotated

from fastapi import Depends, Query

from api.context import ApiContext
from api.deps import ContextDep
from api.permissions import AccessDep, VisibleAppsDep
from iarnet.errors import (
    Conflict,
    GatewayRefused,
    GatewayUnavailable,
    IarnetError,
    NotFound,
    PrerequisiteMissing,
)
from iarnet.models.base import AppName
from iarnet.models.project import AppFilter
from iarnet.traffic.gateway.base import Gateway

GATEWAY_WRITE_ERRORS = (NotFound, Conflict, GatewayRefused, GatewayUnavailable, PrerequisiteMissing)
StoreWrite = Callable[[], Awaitable[None]]
_REFRESH_TIMEOUT_S = 3.0
_UNDO_REFRESH_TIMEOUT_S = 0.5
AppFilterQuery = Annotated[AppName | None, Query(description="Filter by application.")]


async def apply_to_gateway(
    context: ApiContext, app: str, write: StoreWrite, undo: StoreWrite, *, route: str = ""
) -> None:
    """Write a change to the store and refresh the gateway; undo the write if the refresh fails.

    The timeout is shorter than a deployment's, because the caller is waiting and can retry. If the refresh after the
    undo also fails, the gateway converges to the stored state later.

    Raises:
        GatewayRefused: The gateway rejected the configuration. `where` is `route`, if one is specified.
        GatewayUnavailable: The gateway did not respond in time.
        PrerequisiteMissing: The gateway is disabled.
    """
    gateway = require_gateway(context)
    await write()
    try:
        await gateway.refresh(app, _REFRESH_TIMEOUT_S)
    except IarnetError as error:
        await undo()
        with suppress(IarnetError):
            await gateway.refresh(app, _UNDO_REFRESH_TIMEOUT_S)
        if route and isinstance(error, GatewayRefused) and not error.where.startswith("gateway."):  # a config key
            error.where = route
        raise


def require_gateway(context: ApiContext) -> Gateway:
    """Return the node's gateway. Raises `PrerequisiteMissing` if it is disabled."""
    if context.gateway is None:
        hint = "Set `gateway.enabled` to true and restart the node."
        raise PrerequisiteMissing("The gateway is disabled on this node.", where="gateway", hint=hint)
    return context.gateway


async def _get_listed_apps(
    context: ContextDep, access: AccessDep, visible: VisibleAppsDep, app: AppFilterQuery = None
) -> AppFilter:
    if app is None:
        return visible
    await access.authorize("app", app)
    await context.store.apps.get(app)
    return frozenset({app})


ListedAppsDep = Annotated[AppFilter, Depends(_get_listed_apps)]
"""The application in the query, which must exist, or else all that the caller may read."""
