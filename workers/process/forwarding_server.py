"""Runs the APIs of a process whose node can have several; see decision 0343.

The public listener stays open for the life of the process. The full API exists only during a term of the leader.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from starlette.types import ASGIApp, Receive, Scope, Send

from api.context import ApiContext
from iarnet.config.settings import Settings
from iarnet.errors import StoreUnavailable
from iarnet.models.node_process import ProcessRole
from iarnet.runtime.fence import Fence
from workers.process.api_certificates import ConsoleDomain
from workers.process.api_server import run_api_server, run_model_listener

if TYPE_CHECKING:
    from api.internal.forwarding_api import ForwardingApi
    from workers.adapters.internal import InternalAdapters


@asynccontextmanager
async def run_forwarding_server(
    settings: Settings, services: ApiContext, role: ProcessRole, internal: "InternalAdapters"
) -> AsyncIterator[str]:
    """Serve the public API for the duration of the block, and yield its base URL. Raises as `run_api_server`."""
    forwarding_api, watch = await asyncio.to_thread(_import_forwarding_api), internal.watch
    from api.internal.leader_client import LeaderClient

    async with LeaderClient(internal.tls) as client:
        services = replace(
            services,
            get_process_table=lambda: watch.table,
            check_leader=lambda: client.list_failing_controllers(watch.leader),
        )
        server = run_api_server(
            settings, services, role, lambda app: forwarding_api(app, internal.api, watch, client)
        )
        async with server as url:
            yield url


@asynccontextmanager
async def run_leader_api(
    settings: Settings, services: ApiContext, internal: "InternalAdapters", fence: Fence
) -> AsyncIterator[None]:
    """Answer the requests of all of the node's processes, including this one, for the duration of the block."""
    services = replace(
        services,
        get_process_table=lambda: internal.watch.table,
        load_console_host=ConsoleDomain(settings, services).load_host if settings.base_domain else None,
    )
    app = await asyncio.to_thread(_create_app, services)

    async def serve_fenced(scope: Scope, receive: Receive, send: Send) -> None:
        # The listeners are older than the term, so their tasks do not inherit its fence.
        with fence.apply():
            await app(scope, receive, send)

    with suppress(StoreUnavailable):
        await internal.watch.refresh()
    async with (
        internal.api.lead(serve_fenced, services.controllers.list_statuses),
        run_model_listener(settings, services, app),
    ):
        yield


def _import_forwarding_api() -> type["ForwardingApi"]:
    from api.internal.forwarding_api import ForwardingApi

    return ForwardingApi


def _create_app(services: ApiContext) -> ASGIApp:
    from api.app import create_app

    return create_app(services)
