"""Registers the Docker engines of a node's processes as providers; see decision 0343."""

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import structlog

from iarnet.config.sections import SocketAddress, parse_address
from iarnet.errors import Conflict, IarnetError, ProviderUnavailable
from iarnet.models.node_process import NodeProcess
from iarnet.models.provider import ENGINE_ID_KEY, RELAY_SCHEME, ProviderRegistration
from iarnet.providers.base import Providers
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.client import read_engine_id
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Store

_INTERVAL_S = 2.0
_ENGINE_TIMEOUT_S = 5.0

log = structlog.get_logger()


class ProcessEngineRegistrar:
    """Gives each process's engine one provider, unless it is `local-docker` or a user has registered it.

    Two providers on one engine would remove each other's containers as orphans.

    Args:
        store: The leader's store.
        providers: The attached providers.
        add: Connects to a provider, and registers it.
        reconnect: Creates the provider with an ID again from its stored registration.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        add: Callable[[ProviderRegistration], Awaitable[object]],
        reconnect: Callable[[str], Awaitable[None]],
    ) -> None:
        self._store = store
        self._providers = providers
        self._add = add
        self._reconnect = reconnect
        self._identified: set[str] = set()
        self._never_reached: set[str] = set()
        self.controller = Controller(
            "process-engines",
            self.reconcile,
            interval_s=_INTERVAL_S,
            starts_at_once=True,
            expected_errors=(Conflict,),
        )

    async def reconcile(self) -> None:
        """Register the new engines, and update the host of those that have moved.

        Raises:
            Conflict: A new engine may be that of a registered provider which has never answered.
        """
        await asyncio.gather(*map(self._record_engine_id, await self._list_engines()))
        table = await self._store.processes.read()
        offered: dict[str, list[NodeProcess]] = {}
        for process in (each for each in table.running if each.engine_id and each.address):
            offered.setdefault(process.engine_id, []).append(process)
        # Until `local-docker` is defined, any of the engines may become that.
        for engine_id in offered.keys() - {table.node.engine_id} if table.node.engine_id else ():
            await self._ensure_provider(engine_id, offered[engine_id])

    async def _list_engines(self) -> list[ProviderRegistration]:
        return [each for each in await self._store.providers.list_registrations() if each.type in ("docker", "vm")]

    async def _record_engine_id(self, registration: ProviderRegistration) -> None:
        """Store the ID of a user's engine, so that it is also known while that provider is unreachable."""
        if registration.is_relayed or (registration.id in self._identified and ENGINE_ID_KEY in registration.config):
            return
        if not (engine_id := await self._query_engine_id(registration.id)):
            return
        for current in await self._list_engines():
            if current.id == registration.id and current.config.get(ENGINE_ID_KEY) != engine_id:
                config = current.config | {ENGINE_ID_KEY: engine_id}
                await self._store.providers.update(current.model_copy(update={"config": config}))
        self._identified.add(registration.id)

    async def _query_engine_id(self, provider_id: str) -> str:
        """Return the ID of a provider's engine, or "" if it does not answer."""
        provider = next((each for each in self._providers.all() if each.info.id == provider_id), None)
        if isinstance(provider, DockerProvider):
            with suppress(IarnetError, TimeoutError):
                return await asyncio.wait_for(read_engine_id(provider.connection), _ENGINE_TIMEOUT_S)
        return ""

    async def _ensure_provider(self, engine_id: str, processes: Sequence[NodeProcess]) -> None:
        engines, urls = await self._list_engines(), [_format_url(each) for each in processes]
        if known := next((each for each in engines if each.config.get(ENGINE_ID_KEY) == engine_id), None):
            if known.is_relayed and known.url not in urls:
                await self._store.providers.update(known.model_copy(update={"url": urls[0]}))
                await self._reconnect(known.id)
            elif known.id in self._never_reached and await self._query_engine_id(known.id):
                # Its gateway's image is transferred only when it is attached.
                await self._reconnect(known.id)
                self._never_reached.discard(known.id)
            return
        name = processes[0].name
        if unknown := next((each.id for each in engines if ENGINE_ID_KEY not in each.config), None):
            message = (
                f"The engine of the process {name} is not used until the provider {unknown} answers or is removed."
            )
            raise Conflict(message, where=unknown, hint=f"See `iarnet providers test {unknown}`.")
        id = f"docker-{name}"
        if any(each.id == id for each in await self._store.providers.list_registrations()):
            id += f"-{hashlib.sha256(engine_id.encode()).hexdigest()[:6]}"
        registration = ProviderRegistration(
            id=id, name=f"Docker on {name}", type="docker", url=urls[0], config={ENGINE_ID_KEY: engine_id}
        )
        try:
            await self._add(registration)
        except ProviderUnavailable:  # it is then listed with the reason, and has an alert
            await self._store.providers.register(registration)
            self._never_reached.add(id)
        log.info("engine of a process registered", provider=id, process=name)


def _format_url(process: NodeProcess) -> str:
    """Return a URL without the port, which changes with each start. Gateways and links use its host."""
    return f"{RELAY_SCHEME}://{SocketAddress(parse_address(process.address).host, 0)}".removesuffix(":0")
