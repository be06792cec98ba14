"""The local Envoy and its control plane. Imported lazily, because its dependencies take 0.3 s to load."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial
from typing import Any

from iarnet.config.settings import Settings
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.envoy.config import access_log
from iarnet.traffic.gateway.envoy.config.virtual_hosts import IngressConfig
from iarnet.traffic.gateway.envoy.domains import IngressDomainSync
from iarnet.traffic.gateway.envoy.gateway import EnvoyGateway
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.tunnels.sync import TunnelSync
from workers.adapters.gateways import create_borrowed_domains
from workers.adapters.request_tracing import create_request_tracing
from workers.adapters.tunnels import create_tunnel_host


async def start_local_gateway(
    stack: AsyncExitStack, settings: Settings, store: Store, secrets: SecretStore, mesh: GatewayMesh | None = None
) -> EnvoyGateway:
    """Start Envoy, or adopt the running one, and return its gateway.

    When the stack closes, Envoy is stopped only if it has no services.

    Raises:
        PrerequisiteMissing: Envoy cannot be started.
        GatewayUnavailable: Envoy does not respond.
    """
    paths, provider_id = prepare_envoy_paths(settings.data_dir / "gateway"), LOCAL_PROVIDER_ID
    admin, ads, traffic = EnvoyAdminClient(paths.admin), AdsServer(), store.traffic
    address = settings.docker.publish_address
    proxies, tracing = settings.gateway.trusted_proxies, create_request_tracing(settings.telemetry)
    ports = IngressConfig(
        address, settings.gateway.http_port, settings.gateway.https_port, paths.access_log, proxies, tracing
    )
    tunnels = TunnelSync(provider_id, ads, admin, create_tunnel_host(settings, paths.directory, mesh))
    select_borrowed = partial(create_borrowed_domains(settings, store).select, provider_id)
    gateway = EnvoyGateway(
        traffic,
        provider_id,
        ads,
        admin,
        IngressDomainSync(store.domains, secrets, ads, ports, select_borrowed=select_borrowed),
        health_log=paths.health_log,
        access_log=paths.access_log,
        publish_address=address,
        trusted_proxies=proxies,
        tracing=tracing,
        tunnels=tunnels,
        mesh=mesh,
    )
    options: dict[str, Any] = {
        "binary": settings.gateway.binary,
        "concurrency": settings.gateway.threads,
        "access_log": settings.gateway.access_log,
    }
    envoy = await local.start_envoy(paths, **options)
    await access_log.set_access_log_sample_rate(admin, settings.gateway.access_log)
    stack.push_async_callback(_stop_if_unused, paths, traffic, provider_id)
    await gateway.start(paths.ads)
    stack.push_async_callback(gateway.aclose)
    for service in (
        local.supervise_envoy(paths, envoy, **options),
        access_log.run_log_rotation(paths.access_log, admin),
        gateway.run_traffic_sampler(),
        tunnels.run(gateway.rebuild_app),
    ):
        stack.callback(asyncio.create_task(service).cancel)
    return gateway


async def _stop_if_unused(paths: EnvoyPaths, traffic: TrafficRepository, provider_id: str) -> None:
    if not await traffic.is_gateway_used(provider_id):
        await local.stop_envoy(paths)
