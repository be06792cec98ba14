"""Gateways of clusters, and of the remote Docker engines that support one, started with their first service."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial

import structlog

from iarnet.config.settings import Settings
from iarnet.errors import IarnetError, SpecMismatch
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.providers.base import ImageSource, Provider
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE, GatewayContainer, GatewayImage
from iarnet.providers.docker.provider import DockerProvider
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.lazy import LazyGateway
from iarnet.traffic.gateway.mesh import GatewayMesh
from workers.adapters.gateways import NodeGateways, is_gateway_needed

DEFAULT_GATEWAY_IMAGE = GatewayImage(DEFAULT_BASE_IMAGE)
"""Envoy needs this image's C library, and the socket relay needs its Perl."""

_REMOVE_TIMEOUT_S = 10.0

log = structlog.get_logger()


def get_gateway_image(settings: Settings) -> GatewayImage:
    """Return the configured base image of gateway containers."""
    config = settings.gateway
    image = GatewayImage(config.image, has_envoy=True) if config.image else DEFAULT_GATEWAY_IMAGE
    return replace(image, retired=not (config.enabled and config.remote))


@dataclass
class _RemoteGateway:
    gateway: LazyGateway
    stack: AsyncExitStack
    container: GatewayContainer
    preparing: asyncio.Task[None]


class RemoteGateways:
    """Manages the gateways of the remote engines and clusters that are attached to this node."""

    def __init__(
        self,
        settings: Settings,
        store: Store,
        secrets: SecretStore,
        gateways: NodeGateways,
        clock: Clock,
        mesh: GatewayMesh | None = None,
    ) -> None:
        self._gateways = gateways
        self._clock = clock
        self._mesh = mesh
        self._settings = settings
        self._store = store
        self._secrets = secrets
        self._remotes: dict[str, _RemoteGateway] = {}
        self._engines: dict[str, DockerProvider] = {}
        self._clusters: dict[str, AsyncExitStack] = {}

    async def attach(self, provider: Provider, images: ImageSource, timeout_s: float) -> None:
        """Take over a provider's gateway, if it supports one.

        A missing base image is transferred in the background; this call waits up to `timeout_s` seconds for that.
        """
        id = provider.info.id
        if provider.info.type == "kubernetes":
            await self._attach_cluster(provider, images)
        if isinstance(provider, DockerProvider):
            self._engines[id] = provider
        if not isinstance(provider, DockerProvider) or not (container := provider.gateway_container):
            return
        if container.retired and not await self._is_still_serving(id, container):
            return
        stack = AsyncExitStack()
        # A node in a container has this gateway instead of a local Envoy, so it serves all of the node's domains.
        has_domains = id == LOCAL_PROVIDER_ID and not container.retired
        is_needed = partial(is_gateway_needed, self._store, id, include_domains=has_domains)
        lazy = LazyGateway(partial(self._start, stack, id, container, provider.info.host), is_needed)
        preparing = asyncio.create_task(_prepare_image(provider, container, images))
        self._remotes[id] = _RemoteGateway(lazy, stack, container, preparing)
        self._gateways.add(id, lazy)
        await lazy.start_if_needed()
        await asyncio.wait([preparing], timeout=timeout_s)

    async def remove(self, provider_id: str) -> None:
        """Delete a provider's services, and remove its gateway container if the engine is reachable."""
        self._engines.pop(provider_id, None)
        await self._detach_cluster(provider_id)
        traffic = self._store.traffic
        for app in {service.app for service in await traffic.list_services(provider_id=provider_id)}:
            await traffic.set_services(app, provider_id, ())
        if remote := self._remotes.pop(provider_id, None):
            self._gateways.remove(provider_id)
            await _close(remote)
            with suppress(IarnetError, TimeoutError):
                async with asyncio.timeout(_REMOVE_TIMEOUT_S):
                    await remote.container.remove()

    async def detach(self, provider_id: str) -> None:
        """Stop managing a provider's gateway. It keeps serving traffic until the next `attach` takes it over."""
        self._engines.pop(provider_id, None)
        await self._detach_cluster(provider_id)
        if remote := self._remotes.pop(provider_id, None):
            self._gateways.remove(provider_id)
            await _close(remote)

    async def aclose(self) -> None:
        """Stop managing all gateways. They keep serving traffic."""
        await asyncio.gather(*map(_close, self._remotes.values()), *map(self._detach_cluster, [*self._clusters]))

    async def _attach_cluster(self, provider: Provider, images: ImageSource) -> None:
        await self._detach_cluster(provider.info.id)
        open_gateway, stack = await asyncio.to_thread(_import_cluster_gateway), AsyncExitStack()
        gateway = await stack.enter_async_context(
            open_gateway(
                provider,
                self._settings,
                self._store,
                self._secrets,
                self._mesh,
                images,
                self._engines.values(),
                self._clock,
            )
        )
        self._clusters[provider.info.id] = stack
        self._gateways.add(provider.info.id, gateway)

    async def _detach_cluster(self, provider_id: str) -> None:
        if stack := self._clusters.pop(provider_id, None):
            self._gateways.remove(provider_id)
            await stack.aclose()

    async def _is_still_serving(self, provider_id: str, container: GatewayContainer) -> bool:
        """Return whether a disabled gateway still serves traffic. Assume so if the engine is unreachable."""
        if not await self._store.traffic.is_gateway_used(provider_id):
            return False
        try:
            return await container.is_running()
        except SpecMismatch:
            return False
        except IarnetError:
            return True

    async def _start(
        self, stack: AsyncExitStack, provider_id: str, container: GatewayContainer, host: str
    ) -> Gateway:
        start_envoy = await asyncio.to_thread(_import_remote_envoy)
        return await start_envoy(
            stack, self._settings, self._store, self._secrets, provider_id, container, self._mesh, host
        )


def _import_cluster_gateway() -> Callable[..., AbstractAsyncContextManager[Gateway]]:
    from workers.adapters.cluster_gateway import open_cluster_gateway

    return open_cluster_gateway


def _import_remote_envoy() -> Callable[
    [AsyncExitStack, Settings, Store, SecretStore, str, GatewayContainer, GatewayMesh | None, str], Awaitable[Gateway]
]:
    from workers.adapters.remote_envoy import start_remote_gateway

    return start_remote_gateway


async def _prepare_image(provider: DockerProvider, container: GatewayContainer, images: ImageSource) -> None:
    if container.retired:
        return
    try:
        await provider.ensure_gateway_image(images)
    except IarnetError as error:
        log.warning(
            "remote gateway unavailable; apps are published directly",
            provider=provider.info.id,
            problem=error.message,
            hint=f"{error.hint} Alternatively, set gateway.image, or set gateway.remote to false.".strip(),
        )


async def _close(remote: _RemoteGateway) -> None:
    remote.preparing.cancel()
    await remote.gateway.aclose()
    await remote.stack.aclose()
