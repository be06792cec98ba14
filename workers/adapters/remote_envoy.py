"""An Envoy on a remote engine and its control plane. Imported lazily, like `local_envoy`."""

import asyncio
from contextlib import AsyncExitStack, suppress
from functools import partial
from pathlib import Path

from iarnet.config.settings import Settings
from iarnet.errors import IarnetError
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.providers.docker.gateway_container import GatewayContainer
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.envoy.config import access_log
from iarnet.traffic.gateway.envoy.config.virtual_hosts import IngressConfig
from iarnet.traffic.gateway.envoy.domains import IngressDomainSync
from iarnet.traffic.gateway.envoy.gateway import EnvoyGateway
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.envoy.process.remote import REMOTE_ACCESS_LOG, RemoteEnvoy
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.tunnels.sync import TunnelSync
from workers.adapters.gateways import create_borrowed_domains
from workers.adapters.request_tracing import create_request_tracing
from workers.adapters.tunnels import create_tunnel_host

_REMOVE_TIMEOUT_S = 10.0


async def start_remote_gateway(
    stack: AsyncExitStack,
    settings: Settings,
    store: Store,
    secrets: SecretStore,
    provider_id: str,
    container: GatewayContainer,
    mesh: GatewayMesh | None = None,
    host: str = "",
) -> EnvoyGateway:
    """Start the gateway container, or adopt the running one, and return its gateway.

    When the stack closes, the container is removed only if it has no services.

    Raises:
        PrerequisiteMissing: The Envoy binary is missing.
        ProviderError: The engine cannot run the container.
        GatewayUnavailable: Envoy does not respond.
    """
    paths = prepare_envoy_paths(settings.data_dir / "gateway" / provider_id)
    image = await container.ensure_image(Path(local.find_envoy_binary(settings.gateway.binary)))
    sample_rate = settings.gateway.access_log
    envoy = RemoteEnvoy(container, image, paths, concurrency=settings.gateway.threads, access_log=sample_rate)
    await envoy.start(replace=not await store.traffic.is_gateway_used(provider_id))
    stack.push_async_callback(_remove_if_unused, container, store.traffic, provider_id)
    stack.push_async_callback(envoy.aclose)
    admin, ads, address = EnvoyAdminClient(paths.admin), AdsServer(), settings.docker.publish_address
    await access_log.set_access_log_sample_rate(admin, sample_rate)
    proxies, tracing = settings.gateway.trusted_proxies, create_request_tracing(settings.telemetry)
    ports = IngressConfig(
        address, settings.gateway.http_port, settings.gateway.https_port, REMOTE_ACCESS_LOG, proxies, tracing
    )
    surroundings = create_tunnel_host(settings, paths.directory, mesh, host)
    tunnels = TunnelSync(provider_id, ads, admin, surroundings)
    select_borrowed = partial(create_borrowed_domains(settings, store).select, provider_id)
    is_local = provider_id == LOCAL_PROVIDER_ID
    gateway = EnvoyGateway(
        store.traffic,
        provider_id,
        ads,
        admin,
        IngressDomainSync(store.domains, secrets, ads, ports, is_local=is_local, select_borrowed=select_borrowed),
        health_log=None,
        access_log=REMOTE_ACCESS_LOG,
        publish_address=address,
        trusted_proxies=proxies,
        tracing=tracing,
        tunnels=tunnels,
        mesh=mesh,
    )
    await gateway.start(paths.ads)
    stack.push_async_callback(gateway.aclose)
    for service in (envoy.run_xds_tunnel(), gateway.run_traffic_sampler(), tunnels.run(gateway.rebuild_app)):
        stack.callback(asyncio.create_task(service).cancel)
    return gateway


async def _remove_if_unused(container: GatewayContainer, traffic: TrafficRepository, provider_id: str) -> None:
    """Remove the gateway container if it has no services. On an unreachable engine, it stays."""
    if await traffic.is_gateway_used(provider_id):
        return
    with suppress(IarnetError, TimeoutError):
        async with asyncio.timeout(_REMOVE_TIMEOUT_S):
            await container.remove()
