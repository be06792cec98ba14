"""The adapters that a node opens before it connects to Temporal, so that its gateway does not wait for that."""

from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from secrets import token_hex

from api.rate_limits import RateLimiter
from iarnet.access.audit.log import AuditLog
from iarnet.config.sections import parse_address
from iarnet.config.settings import Settings
from iarnet.data.resources.catalog import ResourceCatalog, load_catalog
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.monitoring.host_monitor import HostMonitor
from iarnet.monitoring.node_log import logging
from iarnet.monitoring.node_log.log_buffer import LogBuffer
from iarnet.providers.builds.pool import BuilderPool
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.host.private_paths import check_host_directories
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import ControllerRunner
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.base import SecretStore
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.sources.git import GitSourceStore
from iarnet.store.base import Clock
from iarnet.store.factory import open_database
from iarnet.store.fenced_database import FencedDatabase
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.composite import CompositeGateway
from iarnet.traffic.gateway.mesh import GatewayMesh
from workers.adapters.analysis import create_source_store
from workers.adapters.builds import create_builder_pool
from workers.adapters.certificate_issuers import CertificateIssuers
from workers.adapters.gateways import NodeGateways, open_local_gateway, replace_local_envoy
from workers.adapters.host_providers import LOCAL_MACHINE
from workers.adapters.identity import NodeIdentity
from workers.adapters.kubernetes import NodeClusters
from workers.adapters.network_handle import NetworkHandle
from workers.adapters.process import ProcessAdapters
from workers.adapters.relays import NodeRelays
from workers.adapters.remote_gateways import RemoteGateways, get_gateway_image
from workers.process.leadership import Leadership, Term
from workers.process.node_mode import NodeEnvironment


@dataclass(frozen=True, kw_only=True)
class LocalAdapters:
    """The adapters of a leader that need no Temporal client. They last for one term.

    Attributes:
        owner: Labels the resources that the node creates.
        token: The API token.
        gateway: All of `gateways` as one.
    """

    settings: Settings
    leadership: Leadership
    term: Term
    environment: NodeEnvironment
    clock: Clock
    owner: str
    token: str = field(repr=False)
    store: SqlStore
    secrets: EncryptedSecretStore
    identity: NodeIdentity
    audit: AuditLog
    rate_limiter: RateLimiter
    log: LogBuffer
    runner: ControllerRunner
    network: NetworkHandle
    sources: GitSourceStore
    clusters: NodeClusters
    providers: ProviderRegistry
    builder: BuilderPool
    gateways: NodeGateways
    gateway: CompositeGateway
    remote_gateways: RemoteGateways
    mesh: GatewayMesh
    relays: NodeRelays
    issuers: CertificateIssuers
    resource_catalog: ResourceCatalog
    host: HostMonitor


async def open_local_adapters(stack: AsyncExitStack, process: ProcessAdapters, term: Term) -> LocalAdapters:
    """Open the fenced store, the registry of providers and the gateways until `stack` closes."""
    settings, environment, clock = process.settings, process.environment, process.clock
    store, token, secrets_key = _open_leader_store(stack, process, term), process.token, process.secrets_key
    owner = await store.installation.get_or_create_owner(f"{settings.node_name}-{token_hex(3)}")
    secrets = EncryptedSecretStore(store.secrets, secrets_key, store.secret_usage)
    await secrets.check()
    identity = NodeIdentity(settings.data_dir, store.installation, secrets)
    await identity.load()
    log_buffer = LogBuffer()
    logging.configure_logging(settings.logging, secrets.redact, token, log_buffer)
    audit = AuditLog(store.audit, clock, secrets_key=secrets_key, token=token)
    stack.push_async_callback(audit.aclose)

    network = NetworkHandle(will_start=True)
    sources = create_source_store(settings, secrets, settings.workspace_dir, store)
    clusters = NodeClusters(settings, owner, secrets, environment.service_account)
    check_host_directories(settings, environment.config_files)
    docker = _build_docker_options(settings, store, secrets)
    if process.internal:
        docker = replace(docker, open_relay=process.internal.relays.open_socket)
    providers = ProviderRegistry(
        node=settings.node_name, owner=owner, secrets=secrets, docker=docker, factories={"kubernetes": clusters}
    )
    stack.push_async_callback(providers.aclose)
    builder = create_builder_pool(
        settings, store, sources, secrets, providers=providers, calls=network.loopback_calls, clock=clock, owner=owner
    )

    gateways, relays = NodeGateways(store.traffic), NodeRelays(settings, network)
    mesh = GatewayMesh(
        store,
        docker.local_id,
        gateways.all,
        get_node_id=network.get_node_id,
        is_revoked=network.is_revoked,
        relays=relays,
        process_host=parse_address(process.internal.address).host if process.internal else "",
        save_keys=identity.save,
        serves_domains=settings.gateway.enabled,
    )
    remote_gateways = RemoteGateways(settings, store, secrets, gateways, clock, mesh)
    stack.push_async_callback(remote_gateways.aclose)
    if not process.leadership.is_alone and term.has_local_engine:
        await stack.enter_async_context(replace_local_envoy(settings, process.store))
    opening = open_local_gateway(settings, store, secrets, mesh, has_engine=term.has_local_engine)
    gateways.add(docker.local_id, await stack.enter_async_context(opening))
    return LocalAdapters(
        settings=settings,
        leadership=process.leadership,
        term=term,
        environment=environment,
        clock=clock,
        owner=owner,
        token=token,
        store=store,
        secrets=secrets,
        identity=identity,
        audit=audit,
        rate_limiter=RateLimiter.from_settings(settings.rate_limits, clock),
        log=log_buffer,
        runner=ControllerRunner(store),
        network=network,
        sources=sources,
        clusters=clusters,
        providers=providers,
        builder=builder,
        gateways=gateways,
        gateway=CompositeGateway(gateways.all, store.traffic, docker.local_id, mesh),
        remote_gateways=remote_gateways,
        mesh=mesh,
        relays=relays,
        issuers=CertificateIssuers(settings, secrets, clock),
        resource_catalog=load_catalog(settings.resources.type_dir, settings.resources.plugins),
        host=HostMonitor(settings.resources, settings.data_dir),
    )


def _open_leader_store(stack: AsyncExitStack, process: ProcessAdapters, term: Term) -> SqlStore:
    leadership, epoch = process.leadership, term.fence.epoch
    if not leadership.is_shared:
        return process.store
    database = open_database(process.settings.database_url, leadership.process.id)
    stack.push_async_callback(database.aclose)
    return SqlStore(FencedDatabase(database, epoch, partial(leadership.depose, epoch)), process.clock)


def _build_docker_options(settings: Settings, store: SqlStore, secrets: SecretStore) -> DockerOptions:
    return DockerOptions(
        network_pool=settings.docker.network_pool,
        publish_address=settings.docker.publish_address,
        local_id=LOCAL_PROVIDER_ID,
        gateway=settings.gateway.enabled,
        public_host=settings.link_host,
        host_network=settings.docker.host_network,
        gateway_image=get_gateway_image(settings),
        allowlist=HostAllowlist(settings.builds.allowed_hosts),
        credentials=RegistryCredentials(secrets).find,
        list_endpoints=store.traffic.list_endpoint_addresses,
        egress=settings.egress,
        region=settings.agent.region,
        datacenter=settings.agent.datacenter,
        devices=settings.devices,
        host_directories=settings.volumes.host_directories,
        local_labels=settings.docker.labels,
        local_attributes=settings.provider_attributes,
        machine=LOCAL_MACHINE,
    )
