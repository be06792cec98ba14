"""The internal listener of a process, and its connections to the node's other processes; see decision 0343.

Import this module only if the node can have several processes: it loads the web server.
"""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass

from api.internal.engine_relay import EngineRelays
from api.internal.listener import InternalApi
from api.internal.process_watch import ProcessWatch
from api.internal.transport import InternalTls, derive_internal_tls
from iarnet.config.settings import Settings
from iarnet.runtime.controllers import ControllerRunner
from iarnet.store.interfaces.processes import ProcessRepository
from workers.process.api_server import serve_internal_http
from workers.process.internal_address import bind_internal_listener


@dataclass
class OwnEngine:
    """The Docker engine of this process. Both fields are empty until it has answered."""

    id: str = ""
    url: str = ""


@dataclass(frozen=True)
class InternalAdapters:
    """The parts of a process that connect it to the others. `address` is the listener's `host:port` for them."""

    address: str
    tls: InternalTls
    api: InternalApi
    watch: ProcessWatch
    engine: OwnEngine
    relays: EngineRelays


async def open_internal_adapters(
    stack: AsyncExitStack, settings: Settings, processes: ProcessRepository, secrets_key: bytes
) -> InternalAdapters:
    """Serve the internal listener until `stack` closes. Raises as `bind_internal_listener`."""
    tls, engine, watch = derive_internal_tls(secrets_key), OwnEngine(), ProcessWatch(processes.read)
    api = InternalApi(lambda: engine.url)
    listener, address = await asyncio.to_thread(bind_internal_listener, settings)
    await stack.enter_async_context(serve_internal_http(api, listener, tls.server))
    await watch.refresh()
    await stack.enter_async_context(ControllerRunner().run(watch.controller))
    relays = EngineRelays(watch, tls, lambda engine_id: engine.url if engine_id == engine.id else "")
    stack.push_async_callback(relays.aclose)
    return InternalAdapters(str(address), tls, api, watch, engine, relays)
