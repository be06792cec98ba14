"""The node's gateways. The local Envoy starts with the first service or domain."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from iarnet.config.settings import Settings
from iarnet.errors import GatewayRefused, StoreUnavailable
from iarnet.models.node_process import NodeRecord
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.network.base import PeerCalls
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.borrowed_domains import BorrowedDomains
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from iarnet.traffic.gateway.lazy import LazyGateway
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.noop import NoopGateway
from iarnet.traffic.gateway.peer import PeerGateway

if TYPE_CHECKING:
    from iarnet.providers.peer.provider import PeerProvider


class NodeGateways:
    """The current gateways of a node, by provider. A provider without a gateway only keeps `traffic` up to date."""

    def __init__(self, traffic: TrafficRepository) -> None:
        self._traffic = traffic
        self._gateways: dict[str, Gateway] = {}

    def add(self, provider_id: str, gateway: Gateway) -> None:
        """Use a gateway for a provider."""
        self._gateways[provider_id] = gateway

    def remove(self, provider_id: str) -> None:
        """Forget a provider's gateway, if it has one."""
        self._gateways.pop(provider_id, None)

    def all(self) -> Mapping[str, Gateway]:
        """Return a snapshot of the gateways by provider ID."""
        return dict(self._gateways)

    def get(self, provider_id: str) -> Gateway:
        """Return a provider's gateway, or a no-op gateway if it has none."""
        return self._gateways.get(provider_id) or NoopGateway(self._traffic, provider_id)


@asynccontextmanager
async def open_local_gateway(
    settings: Settings,
    store: Store,
    secrets: SecretStore,
    mesh: GatewayMesh | None = None,
    *,
    has_engine: bool = True,
) -> AsyncIterator[Gateway]:
    """Provide the gateway of the node's own machine for the duration of the block.

    Envoy keeps running afterward unless it has no services. If the gateway was disabled while Envoy is running, Envoy
    stays managed until its apps have been redeployed without it. Without `has_engine`, that machine is another
    process's, and its Envoy is left alone.
    """
    provider_id = LOCAL_PROVIDER_ID
    noop = NoopGateway(store.traffic, provider_id)
    is_enabled = (
        has_engine
        and settings.docker.host_network
        and (settings.gateway.enabled or await _retain_envoy_if_used(settings, store))
    )
    if not is_enabled:
        yield noop
        return
    async with AsyncExitStack() as stack:
        # Stop an idle Envoy that a crashed process left running, and that this one never needed.
        stack.push_async_callback(_retain_envoy_if_used, settings, store)
        used = partial(is_gateway_needed, store, provider_id, include_domains=settings.gateway.enabled)
        lazy = LazyGateway(partial(_start_envoy, stack, settings, store, secrets, mesh), used, noop)
        stack.push_async_callback(lazy.aclose)
        await lazy.start_if_needed()
        yield lazy


@asynccontextmanager
async def replace_local_envoy(settings: Settings, store: Store) -> AsyncIterator[None]:
    """Keep the Envoys of several processes on the local engine's machine from sharing its ports.

    The former leader's is stopped on entry. This one's is stopped on exit if another has replaced it meanwhile.
    """
    own = settings.data_dir.absolute() / "gateway"
    former = (await store.processes.read()).node.gateway_dir
    if former and former != str(own):
        await _stop_envoy_in(Path(former))
    await store.processes.initialize_node(NodeRecord(gateway_dir=str(own)), replace=True)
    try:
        yield
    finally:
        with suppress(StoreUnavailable):
            if (await store.processes.read()).node.gateway_dir != str(own):
                await _stop_envoy_in(own)


def create_borrowed_domains(settings: Settings, store: Store) -> BorrowedDomains:
    """Return the selection of the domains that this node serves for others."""
    ports = settings.gateway.http_port, settings.gateway.https_port
    return BorrowedDomains(store, settings.node_name, settings.sharing.domains, *ports)


def create_peer_gateway(
    store: Store, secrets: SecretStore, calls: PeerCalls, mesh: GatewayMesh, provider: "PeerProvider"
) -> Gateway:
    """Return the gateway of a peer's provider. Like the provider, it fails at once while the peer is lost."""

    async def call(method: str, payload: bytes, timeout_s: float) -> bytes:
        info = provider.info
        async with provider.connection.guard():
            try:
                return await calls.call(
                    info.node_id, method, payload, provider_id=info.remote_id, timeout_s=timeout_s
                )
            except GatewayRefused as error:
                refusal = error  # raised outside the guard, which would turn it into a provider's error
        raise GatewayRefused(refusal.message, where=info.id, hint=refusal.hint)

    return PeerGateway(store, secrets, lambda: provider.info, call, mesh)


async def is_gateway_needed(store: Store, provider_id: str, *, include_domains: bool) -> bool:
    """Return whether a provider's gateway has services, or with `include_domains` whether the node has a domain."""
    return bool(
        await store.traffic.is_gateway_used(provider_id)
        or (include_domains and await store.domains.list(with_console=True))
    )


async def _retain_envoy_if_used(settings: Settings, store: Store) -> bool:
    """Return whether Envoy is running and has services. Stop it if it has none."""
    if not (settings.data_dir / "gateway").exists():
        return False
    find_envoy, stop_envoy = await asyncio.to_thread(_import_process_control)
    paths = prepare_envoy_paths(settings.data_dir / "gateway")
    if await find_envoy(paths) is None:
        return False
    if await is_gateway_needed(store, LOCAL_PROVIDER_ID, include_domains=False):
        return True
    await stop_envoy(paths)
    return False


async def _stop_envoy_in(directory: Path) -> None:
    if directory.exists():
        _, stop_envoy = await asyncio.to_thread(_import_process_control)
        await stop_envoy(prepare_envoy_paths(directory))


async def _start_envoy(
    stack: AsyncExitStack, settings: Settings, store: Store, secrets: SecretStore, mesh: GatewayMesh | None
) -> Gateway:
    start_envoy = await asyncio.to_thread(_import_local_envoy)
    return await start_envoy(stack, settings, store, secrets, mesh)


def _import_process_control() -> tuple[
    Callable[[EnvoyPaths], Awaitable[object]], Callable[[EnvoyPaths], Awaitable[None]]
]:
    from iarnet.traffic.gateway.envoy.process import local

    return local.find_envoy, local.stop_envoy


def _import_local_envoy() -> Callable[
    [AsyncExitStack, Settings, Store, SecretStore, GatewayMesh | None], Awaitable[Gateway]
]:
    from workers.adapters.local_envoy import start_local_gateway

    return start_local_gateway
