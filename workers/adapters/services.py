"""The service registry. Every process that serves the API has its own service gateway."""

import asyncio
import json
import os
import socket
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import psutil

from iarnet.config.sections import parse_address
from iarnet.config.settings import Settings
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.service_registry import ServiceRegistration, ServiceSpec
from iarnet.runtime.controllers import ControllerRunner
from iarnet.secrets.encrypted_store import load_or_create_encryption_key
from iarnet.store.base import Clock, Store
from iarnet.traffic.service_registry.address_policy import AddressPolicy, AddressRules
from iarnet.traffic.service_registry.catalog import CatalogSite, ServiceCatalog
from iarnet.traffic.service_registry.controller import GatewayController
from iarnet.traffic.service_registry.registry import ServiceRegistry

if TYPE_CHECKING:
    from iarnet.traffic.service_registry.gateway import ServiceGateway

_POSTGRESQL_PORT = 5432
# The processes besides the node's own whose ports are no endpoints. In a container, Temporal shares its network.
_PROCESS_FILES = ("temporal/temporal.json", "services/process.json", "relay/process.json")


@asynccontextmanager
async def open_service_registry(
    settings: Settings, store: Store, runner: ControllerRunner, clock: Clock
) -> AsyncIterator[ServiceRegistry]:
    """Run the service registry for the duration of the block."""
    configured = tuple(
        ServiceRegistration(
            project=DEFAULT_PROJECT,
            name=name,
            spec=ServiceSpec(**dict(each)),
            allows_private=True,
            is_configured=True,
        )
        for name, each in settings.services.items()
    )
    site = CatalogSite(settings.node_name, LOCAL_PROVIDER_ID, configured, settings.docker.publish_address)
    catalog = ServiceCatalog(store, site)
    policy = AddressPolicy(build_address_rules(settings))

    async def create_gateway() -> "ServiceGateway":
        return await asyncio.to_thread(_create_gateway, settings)

    may_be_running = (settings.data_dir / "services" / "process.json").exists()
    if not settings.service_gateway.enabled:
        if may_be_running:
            await (await create_gateway()).stop()
        yield ServiceRegistry(store, clock, catalog=catalog, policy=policy)
        return
    key = load_or_create_encryption_key(settings.secrets.key_file)
    controller = GatewayController(
        store.services, catalog, policy, clock, create_gateway=create_gateway, secrets_key=key
    )
    try:
        async with runner.run(controller.create_controller(may_be_running=may_be_running)):
            yield ServiceRegistry(store, clock, catalog=catalog, policy=policy, controller=controller)
    finally:
        # With a shared store, another process could revoke a key that this gateway would go on accepting.
        await controller.aclose(keep_direct_calls=not settings.shares_store)


def build_address_rules(settings: Settings) -> AddressRules:
    """Return the addresses that endpoints may use, and those that belong to the node."""
    servers: list[tuple[str, int]] = [parse_address(settings.temporal.address)] if settings.temporal.address else []
    with suppress(ValueError):
        if settings.shares_store and (database := urlsplit(settings.database_url)).hostname:
            servers.append((database.hostname, database.port or _POSTGRESQL_PORT))
    listeners = (settings.api_address, settings.peer_address, settings.analysis_address, settings.direct_call_address)
    ports = [address.port for address in listeners if address]
    return AddressRules(
        allowed_networks=settings.service_gateway.allowed_networks,
        app_networks=(settings.docker.network_pool,),
        own_servers=tuple((host or "localhost", port) for host, port in servers),
        list_own_ports=partial(_list_own_ports, settings.data_dir, ports),
    )


def _list_own_ports(data_dir: Path, configured: Iterable[int]) -> set[int]:
    pids, ports = [os.getpid()], set(configured)
    for name in _PROCESS_FILES:
        with suppress(OSError, ValueError, KeyError):
            pids.append(json.loads((data_dir / name).read_text())["pid"])
    for pid in pids:
        with suppress(psutil.Error):
            sockets = psutil.Process(pid).net_connections("tcp")
            ports |= {each.laddr.port for each in sockets if each.status == psutil.CONN_LISTEN}
    return ports


def _create_gateway(settings: Settings) -> "ServiceGateway":
    from iarnet.traffic.service_registry.envoy_config import DirectListener
    from iarnet.traffic.service_registry.gateway import ServiceGateway

    tls, (host, port) = settings.tls, settings.direct_call_address
    files = (tls.cert_file, tls.key_file) if tls.enabled and tls.cert_file and tls.key_file else None
    # Envoy binds only to IP addresses.
    listener = DirectListener(host if ":" in host else socket.gethostbyname(host), port, files)
    directory, config = settings.data_dir / "services", settings.gateway
    return ServiceGateway(directory, listener, binary=config.binary, threads=config.threads)
