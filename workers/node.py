"""The composition root: runs a whole node, or only its API or worker, in one process.

Only this module and `workers.adapters` know which implementation is behind each interface.
"""

import asyncio
import os
import signal
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from secrets import token_hex
from typing import TYPE_CHECKING

import structlog
from temporalio.client import Client, Interceptor, WorkflowExecution

from activities.adoption import AdoptionActivities
from activities.analysis import AnalysisActivities
from activities.backups import PauseActivities
from activities.batch import BatchActivities
from activities.bindings import BindingActivities
from activities.builds import BuildActivities
from activities.certificates import CertificateActivities, ensure_certificate_watch
from activities.deployments import DeploymentRecordActivities
from activities.gossip import GossipActivities
from activities.groups import GroupActivities
from activities.instance_recovery import RecoveryActivities
from activities.instances import InstanceActivities
from activities.leases import LeaseActivities
from activities.moves import MoveActivities
from activities.node_selection import NodeSelectionActivities, multi_node_selector, standalone_node_selector
from activities.open_runs import is_run_open
from activities.planning import PlanningActivities
from activities.reconcile import ReconcileActivities
from activities.resources import ResourceActivities
from activities.retention import RetentionActivities
from activities.rollouts import RolloutActivities
from activities.sources import SourceActivities
from activities.watches import WatchActivities
from api.access import create_authenticator
from api.context import ApiContext
from api.rate_limits import RateLimiter
from iarnet.access.audit.log import AuditLog
from iarnet.access.identity.verifier import CredentialVerifier
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.apps.autoscaling.controller import AutoscalingController
from iarnet.apps.environments.preview_domains import PreviewDomains
from iarnet.apps.environments.preview_triggers import PreviewTriggers
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.apps.retention.janitor import run_retention_janitor
from iarnet.apps.retention.pruner import Pruner
from iarnet.config.settings import LoadedSettings, Settings
from iarnet.data.resources.catalog import ResourceCatalog, load_catalog
from iarnet.data.resources.monitor import ResourceMonitor
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.moves import VolumeMover
from iarnet.errors import PrerequisiteMissing
from iarnet.federation.sharing.traffic import BorrowedGateways
from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.models.resources import ProviderLimits, Resources
from iarnet.monitoring.availability_recorder import AvailabilityRecorder
from iarnet.monitoring.host_monitor import HostMonitor
from iarnet.monitoring.log_collector import AppLogCollector
from iarnet.monitoring.metering.record_exchange import RecordExchange
from iarnet.monitoring.node_log import logging
from iarnet.monitoring.node_log.log_buffer import LogBuffer
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.monitoring.usage_recorder import create_traffic_recorder
from iarnet.network.base import PeerMethods
from iarnet.network.calls import NodePeerCalls
from iarnet.network.loopback import LoopbackCalls
from iarnet.planning.publish_policy import PublishPolicy
from iarnet.providers.base import Provider
from iarnet.providers.builds.image_tags import name_built_image
from iarnet.providers.builds.pool import BuilderPool
from iarnet.providers.docker.factory import DockerOptions, default_docker_sockets
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime import fault_injection
from iarnet.runtime.address_file import publish_address
from iarnet.runtime.controllers import ControllerRunner
from iarnet.runtime.local_health import NodeEventLoop
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.encrypted_store import EncryptedSecretStore, load_or_create_encryption_key
from iarnet.sources.code_repository import GitCodeRepository
from iarnet.sources.git import GitSourceStore
from iarnet.store.factory import open_store
from iarnet.store.placement_context import PlacementContexts
from iarnet.store.sql import SqlStore
from iarnet.traffic.firewall.controller import FirewallController
from iarnet.traffic.gateway.composite import CompositeGateway, create_refresh_controller
from iarnet.traffic.gateway.mesh import GatewayMesh
from workers import pools
from workers.adapters import analysis
from workers.adapters.alerts import create_alert_controllers
from workers.adapters.backups import NodeBackups
from workers.adapters.builds import create_builder_pool, register_build_methods
from workers.adapters.certificate_issuers import CertificateIssuers
from workers.adapters.control import NodeControl
from workers.adapters.gateways import NodeGateways, create_peer_gateway, open_node_gateways
from workers.adapters.host_providers import list_host_candidates
from workers.adapters.kubernetes import NodeClusters
from workers.adapters.local_cluster import ApiProviders, LocalCluster
from workers.adapters.peer_providers import PeerProviderSupervisor
from workers.adapters.previews import create_preview_controller
from workers.adapters.providers import ProviderSupervisor
from workers.adapters.providers_readonly import create_client_controller
from workers.adapters.push import NodePushes
from workers.adapters.quotas import create_reclaimer
from workers.adapters.registries import create_registry_client
from workers.adapters.relays import NodeRelays
from workers.adapters.remote_gateways import RemoteGateways, get_gateway_image
from workers.adapters.services import open_service_registry
from workers.adapters.sharing import NodeSharing
from workers.adapters.tasks import NodeTasks
from workers.adapters.volumes import create_volume_janitor
from workers.pools import ActivityGroups
from workers.process import data_directory, node_mode, roles
from workers.process.api_server import describe_console_link, format_docs_url, run_api_server
from workers.process.grpc_server import GrpcServers, LateApiContext, run_grpc_server, run_in_background
from workers.process.node_mode import NodeEnvironment
from workers.process.roles import ProcessRole
from workers.recovery.missing_workflows import (
    create_gossip_controller,
    ensure_gossip,
    resume_lost_rotations,
    start_missing_workflows,
)
from workers.recovery.stale_activities import StaleActivityRecovery, new_worker_identity
from workers.temporal import client, log_forwarding, replay, versioning
from workers.temporal.adaptive_timeouts import AdaptiveTimeoutInterceptor
from workers.temporal.database import check_database
from workers.temporal.version_unpinning import create_unpinning_controller

if TYPE_CHECKING:
    from workers.adapters.network import NetworkService

log = structlog.get_logger()


@dataclass(frozen=True)
class RunningNode:
    """A running node.

    Attributes:
        url: Base URL of the API; empty for a worker.
        token: The API token.
    """

    url: str
    token: str


@dataclass(frozen=True)
class NodeAdapters:
    """The node's adapters that do not depend on Temporal. `owner` labels the resources they create."""

    owner: str
    store: SqlStore
    audit: AuditLog
    rate_limiter: RateLimiter
    secrets: EncryptedSecretStore
    sources: GitSourceStore
    providers: ProviderRegistry
    builder: BuilderPool
    gateways: NodeGateways
    remote_gateways: RemoteGateways
    mesh: GatewayMesh
    firewall: FirewallController
    relays: NodeRelays
    issuers: CertificateIssuers
    monitors: ProviderMonitorRegistry
    sharing: NodeSharing
    peer_calls: NodePeerCalls
    peer_methods: PeerMethods
    peer_providers: PeerProviderSupervisor
    control: NodeControl
    clusters: NodeClusters
    resource_catalog: ResourceCatalog
    volume_helpers: VolumeHelpers
    pruner: Pruner
    log: LogBuffer
    runner: ControllerRunner

    @property
    def volume_mover(self) -> VolumeMover:
        """The steps of moves."""
        return VolumeMover(self.store, self.providers, self.volume_helpers, utc_now)


def main(loaded: LoadedSettings, environ: Mapping[str, str], role: ProcessRole = "node") -> None:
    """Run `iarnet up`, `iarnet api` or `iarnet worker` until SIGTERM or SIGINT."""
    environment = replace(node_mode.inspect_environment(loaded.settings, environ), config_files=loaded.config_files)
    settings = roles.apply_process_role(node_mode.resolve_node_mode(loaded.settings, environment), role)
    fault_injection.enable_fault_injection(environ.get("IARNET_FAULTS", ""))
    with data_directory.lock_data_directory(settings.data_dir), asyncio.Runner(loop_factory=NodeEventLoop) as runner:
        runner.run(_run_until_signal(settings, role, environment))


@asynccontextmanager
async def run_node(
    settings: Settings,
    role: ProcessRole = "node",
    extra_providers: Sequence[Provider] = (),
    environment: NodeEnvironment = NodeEnvironment(),
) -> AsyncIterator[RunningNode]:
    """Run a node for the duration of the block, and shut it down cleanly.

    The caller must hold the data directory lock and have resolved the mode and role in `settings`. `extra_providers`
    are attached in addition to the detected and registered ones.
    """
    async with AsyncExitStack() as stack:
        adapters = await _create_adapters(stack, settings, environment)
        if role != "node":
            adapters.peer_calls.set_client(None)
        interceptors = [AdaptiveTimeoutInterceptor(), *await _start_tracing(stack, settings)]
        worker_identity = new_worker_identity(settings.node_name)
        connected = await stack.enter_async_context(client.connect_temporal(settings, worker_identity, interceptors))
        adapters.sharing.client = connected.client
        supervisor = _create_provider_supervisor(settings, adapters, connected.client, role, environment)
        tasks = _create_tasks(settings, adapters, connected.client)
        stack.push_async_callback(tasks.janitor.aclose)
        await tasks.groups.table.load()
        tasks.groups.register(adapters.peer_methods)
        recovery = StaleActivityRecovery(connected.client)
        watches: Sequence[WorkflowExecution] = ()
        if role == "api":
            provider_sync = create_client_controller(
                adapters.providers, adapters.store, supervisor.docker_urls, supervisor.local_cluster
            )
            await stack.enter_async_context(adapters.runner.run(provider_sync))
        else:
            watches = await _start_workers(
                stack, settings, role, adapters, supervisor, tasks, connected.client, recovery, extra_providers
            )
        pushes = _create_pushes(adapters, connected.client)
        if role != "api":
            await stack.enter_async_context(adapters.runner.run(*pushes.controllers))
        token = data_directory.read_or_create_token(settings.token_file)
        url = ""
        if role != "worker":
            api = LateApiContext()
            network = await _start_grpc_services(stack, settings, role, adapters, token, api)
            if network:
                await stack.enter_async_context(adapters.runner.run(*tasks.groups.controllers))
            resources = ResourceMonitor(adapters.store, adapters.secrets, adapters.resource_catalog, utc_now)
            await resources.apply_configuration(settings.node_name, settings.resources.urls)
            checks = resources.create_controller(settings.resources.check_interval_s)
            await stack.enter_async_context(adapters.runner.run(checks))
            await supervisor.wait_for_host_providers()
            services = _create_api_context(settings, adapters, supervisor, tasks, connected, token, network)
            registry = await stack.enter_async_context(
                open_service_registry(settings, adapters.store, adapters.runner, utc_now)
            )
            services = api.context = replace(services, service_registry=registry)
            url = await stack.enter_async_context(run_api_server(settings, services))
            stack.enter_context(publish_address(settings.address_file, url))
            host_history = services.host.create_controller(adapters.store, settings.node_name, utc_now)
            await stack.enter_async_context(adapters.runner.run(host_history))
        # Health watches are recovered last: there are many, and they are rarely busy.
        stack.callback(asyncio.create_task(recovery.recover_slowly(watches)).cancel)
        log.info("ready", role=role, url=url, node=settings.node_name)
        yield RunningNode(url, token)
        log.info("stopping")


async def _start_grpc_services(
    stack: AsyncExitStack,
    settings: Settings,
    role: ProcessRole,
    adapters: NodeAdapters,
    token: str,
    api: LateApiContext,
) -> "NetworkService | None":
    """Start the network of a whole node. A process that serves only the API gets only the API's services."""
    projects, guards = _create_project_resolver(settings, adapters), (adapters.audit, adapters.rate_limiter)
    verifier = CredentialVerifier(adapters.store, adapters.secrets, utc_now, settings.auth)
    authenticate = create_authenticator(token, verifier.authenticate)
    if role == "api":
        await stack.enter_async_context(run_grpc_server(settings, projects, authenticate, guards, api))
        return None
    records = RecordExchange(adapters.store, adapters.peer_calls, settings.node_name, utc_now)
    records.register(adapters.peer_methods)
    servers = GrpcServers(settings, projects, authenticate, guards, api)
    # Imported late and in a thread, so that the workers resume their work first.
    network = await asyncio.to_thread(_create_network, settings, adapters, servers)
    service = await stack.enter_async_context(network)
    adapters.control.connect(service)
    adapters.mesh.node_id = service.membership.node_id
    adapters.mesh.is_revoked = service.membership.is_revoked
    adapters.relays.network = service
    await stack.enter_async_context(adapters.runner.run(adapters.relays.controller))
    service.on_membership_change = adapters.peer_providers.refresh
    following = adapters.peer_providers.create_controller(service.membership.is_trusted_with_secrets)
    await stack.enter_async_context(adapters.runner.run(following))
    await stack.enter_async_context(adapters.runner.run(adapters.control.exchange.controller))
    await stack.enter_async_context(adapters.runner.run(records.create_controller(service.membership.node_id)))
    return service


def _create_network(
    settings: Settings, adapters: NodeAdapters, servers: GrpcServers
) -> AbstractAsyncContextManager["NetworkService"]:
    from iarnet.providers.peer.dispatcher import register_provider_methods
    from workers.adapters.network import open_network

    register_provider_methods(adapters.peer_methods, adapters.sharing.scopes)
    register_build_methods(
        adapters.peer_methods,
        adapters.sharing.scopes,
        settings,
        sources=adapters.sources,
        pool=adapters.builder,
        clock=utc_now,
    )
    return open_network(settings, adapters.store, servers, utc_now, adapters.peer_calls, adapters.peer_methods)


async def _start_tracing(stack: AsyncExitStack, settings: Settings) -> Sequence[Interceptor]:
    if not settings.telemetry.endpoint:
        return []
    try:
        exporting = await asyncio.to_thread(_create_trace_export, settings)
    except ImportError as error:
        # `xds-protos` ships old copies of some OpenTelemetry files, and an installer may overwrite the new ones.
        raise PrerequisiteMissing(
            f"Cannot export traces with the installed packages: {error}",
            where="telemetry.endpoint",
            hint="pip install --force-reinstall --no-deps opentelemetry-proto googleapis-common-protos",
        ) from error
    return await stack.enter_async_context(exporting)


def _create_trace_export(settings: Settings) -> AbstractAsyncContextManager[Sequence[Interceptor]]:
    # Imported lazily: most nodes export no traces.
    from workers.process.telemetry import export_traces

    return export_traces(settings.telemetry, settings.node_name)


async def _start_workers(
    stack: AsyncExitStack,
    settings: Settings,
    role: ProcessRole,
    adapters: NodeAdapters,
    supervisor: ProviderSupervisor,
    tasks: NodeTasks,
    client: Client,
    recovery: StaleActivityRecovery,
    extra_providers: Sequence[Provider],
) -> Sequence[WorkflowExecution]:
    """Attach providers and run this node's workers until the stack closes.

    Returns:
        The health watches, whose stale activities are still to be recovered.
    """
    watch_activities = WatchActivities(adapters.store, adapters.providers, adapters.monitors, client, utc_now)
    adapters.firewall.enable_tunnels(watch_activities.start_change)
    for provider in extra_providers:
        await supervisor.attach_existing(provider)
    await stack.enter_async_context(supervisor.supervise(adapters.runner))
    if role == "node":
        await stack.enter_async_context(adapters.peer_providers.supervise(client))
    backups = _create_backups(settings, adapters, client)
    activities = _create_activities(settings, adapters, watch_activities, tasks, client, backups)
    build = settings.temporal.build_id
    pool = pools.create_workers(client, settings.node_name, activities, adapters.secrets, build)
    await stack.enter_async_context(pools.run_workers(pool))
    if build:
        await versioning.set_current_worker_version(client, build)
        await stack.enter_async_context(adapters.runner.run(create_unpinning_controller(client)))
    await stack.enter_async_context(adapters.runner.run(adapters.mesh.controller))
    await stack.enter_async_context(adapters.runner.run(adapters.firewall.controller))
    traffic = create_traffic_recorder(
        _create_composite_gateway(settings, adapters), adapters.store, settings.node_name, utc_now
    )
    await stack.enter_async_context(adapters.runner.run(traffic))
    availability = AvailabilityRecorder(adapters.store, adapters.gateways.all, utc_now)
    await stack.enter_async_context(adapters.runner.run(*availability.controllers))
    if settings.logs.interval_s:
        copying = _create_log_collector(settings, adapters).create_controller(
            adapters.providers, settings.logs.interval_s
        )
        await stack.enter_async_context(adapters.runner.run(copying))
    if settings.shares_store and settings.gateway.enabled:
        await stack.enter_async_context(
            adapters.runner.run(create_refresh_controller(_create_composite_gateway(settings, adapters)))
        )
    if role == "node":
        await stack.enter_async_context(adapters.runner.run(create_gossip_controller(client, settings.node_name)))
    watches = await _recover(settings, role, adapters.store, watch_activities, client, recovery)
    await resume_lost_rotations(client, adapters.store, adapters.secrets)
    await adapters.sharing.leases.recover()
    await stack.enter_async_context(adapters.runner.run(*tasks.controllers))
    janitor = create_volume_janitor(adapters.volume_helpers, adapters.volume_mover, client, settings.node_name)
    await stack.enter_async_context(adapters.runner.run(janitor))
    await stack.enter_async_context(adapters.runner.run(*backups.controllers))
    autoscaling = AutoscalingController(adapters.store, watch_activities.start_change, utc_now)
    await stack.enter_async_context(adapters.runner.run(autoscaling.controller))
    alerts = create_alert_controllers(
        settings, adapters.store, adapters.secrets, adapters.runner, adapters.owner, utc_now
    )
    await stack.enter_async_context(adapters.runner.run(*alerts))
    if settings.retention.automatic:
        pruning = run_retention_janitor(adapters.pruner, adapters.store, settings.retention.images)
        await stack.enter_async_context(run_in_background(pruning, "retention"))
    reclaimer = create_reclaimer(adapters.store, watch_activities, client, settings.node_name, utc_now)
    await stack.enter_async_context(adapters.runner.run(reclaimer.controller))
    previews = create_preview_controller(adapters.store, adapters.providers, client, settings.node_name, utc_now)
    await stack.enter_async_context(adapters.runner.run(previews.controller))
    return watches


async def _recover(
    settings: Settings,
    role: ProcessRole,
    store: SqlStore,
    watch_activities: WatchActivities,
    client: Client,
    recovery: StaleActivityRecovery,
) -> Sequence[WorkflowExecution]:
    """Recover the previous process's work, except for the health watches, which are returned."""
    runs = await recovery.list_open_runs()
    watches = [run for run in runs if run.workflow_type == "HealthWatch"]
    others = [run for run in runs if run.workflow_type != "HealthWatch"]
    await recovery.recover(others)
    await start_missing_workflows(client, store, watch_activities, {run.id for run in runs})
    if role == "node":
        await ensure_gossip(client, settings.node_name, runs, is_only_node=not settings.temporal.address)
    return watches


def utc_now() -> datetime:
    """Return the current UTC time."""
    return datetime.now(UTC)


async def _run_until_signal(settings: Settings, role: ProcessRole, environment: NodeEnvironment) -> None:
    logging.configure_logging(settings.logging)
    log_forwarding.forward_temporal_core_logs()
    stop_requested = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop_requested.set)
    async with run_node(settings, role, environment=environment) as node:
        if node.url:
            print(f"IARNet is up.  Web console:  {describe_console_link(node.url, node.token)}")
            print(f"               API and docs: {format_docs_url(node.url, node.token)}", flush=True)
        else:
            print(f"IARNet is up.  Running as worker node {settings.node_name}.", flush=True)
        if node.url and settings.temporal.has_ui:
            print("               Temporal:     `iarnet temporal ui` opens its web UI", flush=True)
        await stop_requested.wait()


async def _create_adapters(stack: AsyncExitStack, settings: Settings, environment: NodeEnvironment) -> NodeAdapters:
    store = await open_store(settings.database_url, utc_now)
    stack.push_async_callback(store.aclose)
    owner = await store.installation.get_or_create_owner(f"{settings.node_name}-{token_hex(3)}")
    secrets = EncryptedSecretStore.open(store.secrets, settings.secrets.key_file)
    await secrets.check()
    token = data_directory.read_or_create_token(settings.token_file)
    log_buffer = LogBuffer()
    logging.configure_logging(settings.logging, secrets.redact, token, log_buffer)
    secrets_key = load_or_create_encryption_key(settings.secrets.key_file)
    audit = AuditLog(store.audit, utc_now, secrets_key=secrets_key, token=token)
    stack.push_async_callback(audit.aclose)
    runner = ControllerRunner(store)
    await stack.enter_async_context(runner.run(audit.controller))
    peer_calls, peer_methods = NodePeerCalls(), PeerMethods()
    provider_calls = LoopbackCalls(peer_calls, peer_methods)
    sources = analysis.create_source_store(
        settings, secrets, settings.workspace_dir, store.revisions.find_source_by_tree
    )
    providers = ProviderRegistry(
        node=settings.node_name,
        owner=owner,
        secrets=secrets,
        docker=DockerOptions(
            network_pool=settings.docker.network_pool,
            publish_address=settings.docker.publish_address,
            local_id=node_mode.get_local_provider_id(settings),
            gateway=settings.gateway.enabled,
            host_network=settings.docker.host_network,
            gateway_image=get_gateway_image(settings),
            allowlist=HostAllowlist(settings.builds.allowed_hosts),
            credentials=RegistryCredentials(secrets).find,
            region=settings.agent.region,
            supported_models=settings.agent.supported_models,
            datacenter=settings.agent.datacenter,
            devices=settings.devices,
            local_labels=settings.docker.labels,
            local_attributes=settings.provider_attributes,
            machine=node_mode.get_machine_id(settings),
        ),
    )
    stack.push_async_callback(providers.aclose)
    clusters = NodeClusters(settings, owner, secrets, environment.service_account)
    providers.add_factory("kubernetes", clusters)
    mesh = GatewayMesh(store, node_mode.get_local_provider_id(settings), serves_domains=settings.gateway.enabled)
    relays = mesh.relays = NodeRelays(settings, peer_calls, peer_methods)
    remote_gateways = RemoteGateways(settings, store, secrets, mesh)
    stack.push_async_callback(remote_gateways.aclose)
    monitors = ProviderMonitorRegistry(
        lambda provider: _create_monitor(settings, store, owner, node_gateways, providers, sharing, provider)
    )
    peer_providers = PeerProviderSupervisor(
        node=settings.node_name,
        owner=owner,
        local_provider_id=node_mode.get_local_provider_id(settings),
        store=store,
        providers=providers,
        monitors=monitors,
        calls=provider_calls,
        secrets=secrets,
        clock=utc_now,
        shares_store=settings.shares_store,
    )
    node_gateways = await stack.enter_async_context(
        open_node_gateways(
            settings,
            store,
            secrets,
            lambda: {**remote_gateways.list_gateways(), **peer_providers.list_gateways()},
            mesh,
        )
    )
    mesh.list_gateways = node_gateways.all
    peer_providers.create_gateway = partial(create_peer_gateway, store, provider_calls, mesh)
    sharing = NodeSharing(settings, store, secrets, providers, owner, utc_now)
    stack.push_async_callback(sharing.aclose)
    await sharing.controllers.load()
    control = NodeControl(
        node=settings.node_name,
        owner=owner,
        store=store,
        secrets=secrets,
        providers=providers,
        gateways=node_gateways,
        sharing=sharing,
        peer_providers=peer_providers,
        calls=provider_calls,
        clock=utc_now,
        shares_store=settings.shares_store,
    )
    control.exchange.register(peer_methods)
    BorrowedGateways(sharing.scopes, store.traffic, node_gateways).register(peer_methods)
    stack.push_async_callback(monitors.aclose)
    builder = create_builder_pool(
        settings, store, sources, secrets, providers=providers, calls=peer_calls, clock=utc_now, owner=owner
    )
    issuers = CertificateIssuers(settings, secrets, utc_now)
    return NodeAdapters(
        owner,
        store,
        audit,
        RateLimiter.from_settings(settings.rate_limits, utc_now),
        secrets,
        sources,
        providers,
        builder,
        node_gateways,
        remote_gateways,
        mesh,
        FirewallController(store, providers, node_gateways, node_mode.get_local_provider_id(settings)),
        relays,
        issuers,
        monitors,
        sharing,
        peer_calls,
        peer_methods,
        peer_providers,
        control,
        clusters,
        load_catalog(settings.resources.type_dir, settings.resources.plugins),
        VolumeHelpers(store, providers, builder, owner, settings.volumes.helper_image),
        Pruner(
            settings.retention.to_policy(),
            store=store,
            providers=providers,
            sources=sources,
            node=settings.node_name,
            clock=utc_now,
        ),
        log_buffer,
        runner,
    )


def _create_tasks(settings: Settings, adapters: NodeAdapters, client: Client) -> NodeTasks:
    return NodeTasks(
        settings,
        client,
        store=adapters.store,
        providers=adapters.providers,
        images=adapters.builder,
        secrets=adapters.secrets,
        calls=adapters.peer_calls,
        network=adapters.control,
        leases=adapters.sharing.leases,
        prepare_start=adapters.firewall.prepare_start,
        owner=adapters.owner,
        clock=utc_now,
    )


def _create_pushes(adapters: NodeAdapters, client: Client) -> NodePushes:
    previews = PreviewTriggers(adapters.store, adapters.sources, utc_now)
    return NodePushes(
        client,
        store=adapters.store,
        sources=adapters.sources,
        providers=adapters.providers,
        clock=utc_now,
        handlers=[previews.handle_event],
        poll_handlers=[previews.poll],
    )


def _create_backups(settings: Settings, adapters: NodeAdapters, client: Client) -> NodeBackups:
    return NodeBackups(
        settings,
        client,
        store=adapters.store,
        secrets=adapters.secrets,
        providers=adapters.providers,
        helpers=adapters.volume_helpers,
        firewall=adapters.firewall,
        catalog=adapters.resource_catalog,
        clock=utc_now,
    )


def _create_provider_supervisor(
    settings: Settings, adapters: NodeAdapters, client: Client, role: ProcessRole, environment: NodeEnvironment
) -> ProviderSupervisor:
    can_own_providers = role != "api" and node_mode.can_own_providers(settings)
    if role != "api" and not can_own_providers:
        log.info("registered providers are left to other nodes", hint="Set node_name to attach them to this node.")
    fallback_urls = default_docker_sockets(Path.home(), os.getuid()) if environment.falls_back_to_docker else ()
    return ProviderSupervisor(
        node=settings.node_name,
        providers=adapters.providers,
        store=adapters.store,
        monitors=adapters.monitors,
        builder=adapters.builder,
        remote_gateways=adapters.remote_gateways,
        client=client,
        local_provider_id=node_mode.get_local_provider_id(settings),
        docker_urls=_docker_urls(settings),
        shares_store=settings.shares_store,
        can_own_providers=can_own_providers,
        clock=utc_now,
        local_cluster=LocalCluster(adapters.clusters, fallback_urls) if settings.mode == "k8s" else None,
        host_candidates=list_host_candidates(settings, adapters.owner, adapters.secrets, environment.config_files),
    )


def _docker_urls(settings: Settings) -> tuple[str, ...]:
    """Return the URLs at which to look for the local Docker engine."""
    if not node_mode.uses_local_docker(settings):
        log.info("local Docker engine disabled", mode=settings.mode, docker_host=settings.docker.host)
        return ()
    return (settings.docker.host,) if settings.docker.host else default_docker_sockets(Path.home(), os.getuid())


def _create_monitor(
    settings: Settings,
    store: SqlStore,
    owner: str,
    node_gateways: NodeGateways,
    providers: ProviderRegistry,
    sharing: NodeSharing,
    provider: Provider,
) -> ProviderMonitor:
    """Create a provider's monitor. The node's limits apply to its own providers, and the reserve to its machine."""
    limits, reserve = ProviderLimits(), Resources()
    if provider.info.origin == "internal":
        limits, reserve = settings.resource_limits.to_provider_limits(), settings.system_reserve.to_resources()
    if provider.info.id == LOCAL_CLUSTER_ID:
        limits = settings.resource_limits.to_provider_limits()
    limits = providers.get_limits(provider.info.id) or limits
    gateway = node_gateways.get(provider.info.id)
    measure, is_adopted = sharing.leases.measure_usage, sharing.controllers.is_own_app_adopted
    return ProviderMonitor(provider, store, owner, utc_now, gateway, limits, reserve, measure, is_adopted)


def _create_activities(
    settings: Settings,
    adapters: NodeAdapters,
    watch_activities: WatchActivities,
    tasks: NodeTasks,
    client: Client,
    backups: NodeBackups,
) -> ActivityGroups:
    store, providers, secrets, sources = adapters.store, adapters.providers, adapters.secrets, adapters.sources
    node = settings.node_name
    analyzer = analysis.create_analyzer(settings, sources)
    name_image = partial(name_built_image, args=settings.builds.args, base_images=settings.builds.base_images)
    revisions = RevisionResolver(
        store, sources, secrets, name_image, apply_overrides, utc_now, analyzer, providers, adapters.builder
    )
    docker = settings.docker
    allowed_ports = docker.port_range if docker.publish_ports else None
    gateway_ports = (settings.gateway.http_port, settings.gateway.https_port) if settings.gateway.enabled else ()
    policy = PublishPolicy(docker.publish_address, allowed_ports, docker.network_pool, gateway_ports)
    ports = HostPortAllocator(store.ledger, docker.port_range, policy, store.projects)
    https_port = settings.gateway.https_port
    contexts = PlacementContexts(store, node, settings.placement_context)
    planning_activities = PlanningActivities(
        store,
        providers,
        ports,
        revisions,
        adapters.owner,
        node,
        utc_now,
        https_port,
        adapters.builder,
        contexts,
        preview_domains=PreviewDomains(store, partial(ensure_certificate_watch, client, changed=True)),
    )
    source_activities = SourceActivities(store, sources, secrets, adapters.builder, utc_now)
    analysis_activities = AnalysisActivities(store, analyzer)
    instance_activities = InstanceActivities(
        store,
        providers,
        adapters.builder,
        adapters.gateways,
        adapters.monitors.expect_events,
        utc_now,
        adapters.firewall,
        _create_log_collector(settings, adapters),
    )
    recovery_activities = RecoveryActivities(
        store,
        providers,
        adapters.builder,
        adapters.gateways,
        adapters.monitors.expect_events,
        instance_activities.removal_locks,
        secrets,
        utc_now,
        adapters.firewall,
    )
    pause_activities = PauseActivities(
        store,
        providers,
        adapters.gateways,
        adapters.monitors.expect_events,
        instance_activities.removal_locks,
        utc_now,
    )
    build_activities = BuildActivities(store, adapters.builder, secrets)
    notify_domain_removed = partial(ensure_certificate_watch, client, changed=True)
    node_selector = (
        multi_node_selector(node, store, utc_now) if settings.shares_store else standalone_node_selector(node)
    )
    gateway = _create_composite_gateway(settings, adapters)
    record_activities = DeploymentRecordActivities(
        store, node_selector, "localhost", utc_now, notify_domain_removed, gateway
    )
    binding_activities = BindingActivities(store, secrets, providers, adapters.resource_catalog, utc_now)
    selection_activities = NodeSelectionActivities(node_selector)
    reconcile_activities = ReconcileActivities(
        store,
        providers,
        adapters.gateways,
        secrets,
        adapters.owner,
        utc_now,
        start_change=watch_activities.start_change,
        is_open=partial(is_run_open, client),
        clean_up_tasks=tasks.janitor.schedule_cleanup,
    )
    certificate_activities = CertificateActivities(store, secrets, gateway, adapters.issuers.by_kind, utc_now)
    rollout_activities = RolloutActivities(store, gateway, client, utc_now)
    move_activities = MoveActivities(adapters.volume_mover)
    gossip_activities = GossipActivities(store.peers, client)
    resource_activities = ResourceActivities(store, secrets, adapters.resource_catalog, utc_now)
    return ActivityGroups(
        shared=[
            record_activities.begin_change,
            record_activities.plan_retry,
            record_activities.get_analyzed_commit,
            record_activities.finish_change,
            planning_activities.prepare_change,
            selection_activities.select_node,
            source_activities.abandon_import,
            *move_activities.shared,
            rollout_activities.wake_rollout,
            rollout_activities.get_final_revision,
            rollout_activities.report_rollout_problem,
            resource_activities.plan_resource,
            resource_activities.plan_resource_upgrade,
            resource_activities.require_intact_volumes,
            resource_activities.begin_resource_upgrade,
            resource_activities.save_upgrade_backup,
            resource_activities.save_resource_settings,
            resource_activities.deploy_plugin_resource,
            resource_activities.begin_resource_deletion,
            resource_activities.delete_plugin_resource,
            resource_activities.abort_resource_deletion,
            resource_activities.finish_resource_deletion,
            *backups.shared,
            pause_activities.unpause_instances,
            watch_activities.mark_degraded,
            watch_activities.mark_recovered,
            watch_activities.start_change,
            watch_activities.is_change_running,
            watch_activities.is_instance_held,
            watch_activities.ensure_watch,
            watch_activities.resume_healing,
            watch_activities.signal_health_watch,
            watch_activities.get_home_node,
            watch_activities.list_provider_apps,
            binding_activities.add_binding,
            binding_activities.check_unbinding,
            binding_activities.update_binding,
            binding_activities.plan_binding_change,
            binding_activities.generate_password,
            binding_activities.finish_password_change,
            binding_activities.list_password_users,
            binding_activities.plan_password_restart,
            certificate_activities.get_certificate_status,
            certificate_activities.set_domain_error,
            certificate_activities.delete_certificate_keys,
            gossip_activities.sync_discovered_providers,
            tasks.activities.submit_task,
            tasks.activities.submit_claim,
            tasks.activities.stop_task,
            tasks.job_activities.start_due_runs,
        ],
        node_local=[
            source_activities.import_source,
            source_activities.delete_source,
            binding_activities.copy_binding_data,
            binding_activities.switch_password,
            analysis_activities.analyze_source,
            planning_activities.select_providers,
            instance_activities.serve_app,
            instance_activities.pull_image,
            instance_activities.deploy_instance,
            instance_activities.await_instance,
            instance_activities.remove_instance,
            instance_activities.release_provider,
            BatchActivities(instance_activities, secrets).execute_batch,
            recovery_activities.restart_instance,
            recovery_activities.verify_instances,
            *move_activities.node_local,
            rollout_activities.analyze_rollout,
            *backups.node_local,
            pause_activities.pause_instances,
            certificate_activities.issue_certificate,
            reconcile_activities.reconcile_provider,
            RetentionActivities(adapters.pruner).prune_node,
            LeaseActivities(adapters.sharing.leases).check_lease,
            GroupActivities(tasks.groups).reconcile_group,
            AdoptionActivities(adapters.control.adoption).adopt_app,
        ],
        watches=[watch_activities.follow_provider, gossip_activities.follow_peers, tasks.activities.run_task_attempt],
        builds=[build_activities.build_image],
    )


def _create_log_collector(settings: Settings, adapters: NodeAdapters) -> AppLogCollector:
    return AppLogCollector(adapters.store, adapters.secrets.redact, settings.logs.max_bytes)


def _create_composite_gateway(settings: Settings, adapters: NodeAdapters) -> CompositeGateway:
    return CompositeGateway(
        adapters.gateways.all, adapters.store.traffic, node_mode.get_local_provider_id(settings), adapters.mesh
    )


def _create_project_resolver(settings: Settings, adapters: NodeAdapters) -> ProjectPathResolver:
    limits = settings.git
    return ProjectPathResolver(
        settings.workspace_dir,
        adapters.store.revisions,
        adapters.sources,
        max_bytes=limits.max_bytes,
        max_files=limits.max_files,
    )


def _create_api_context(
    settings: Settings,
    adapters: NodeAdapters,
    supervisor: ProviderSupervisor,
    tasks: NodeTasks,
    connected: client.TemporalConnection,
    token: str,
    network: "NetworkService | None",
) -> ApiContext:
    return ApiContext(
        store=adapters.store,
        audit=adapters.audit,
        rate_limiter=adapters.rate_limiter,
        temporal=connected.client,
        providers=ApiProviders(adapters.providers, supervisor.local_cluster),
        secrets=adapters.secrets,
        registries=create_registry_client(settings, adapters.secrets),
        token=token,
        node=settings.node_name,
        owner=adapters.owner,
        namespace=settings.temporal.namespace,
        clock=utc_now,
        add_provider=supervisor.add,
        inspect_provider=supervisor.inspect,
        refresh_provider=supervisor.refresh,
        remove_provider=supervisor.remove,
        replay=partial(replay.replay_workflow, connected.client),
        analyze=analysis.create_one_off_analyzer(settings, adapters.secrets).analyze,
        analyze_manifest=analysis.create_manifest_analyzer(settings, adapters.sources),
        list_refs=adapters.sources.list_refs,
        code=GitCodeRepository(adapters.sources),
        images=adapters.builder,
        resource_catalog=adapters.resource_catalog,
        network=network,
        leases=adapters.sharing.leases if network else None,
        adoption=adapters.control.adoption if network else None,
        tasks=tasks.service,
        groups=tasks.groups if network else None,
        membership=network.membership if network else None,
        gateway=_create_composite_gateway(settings, adapters)
        if settings.gateway.enabled or not supervisor.can_own_providers
        else None,
        http_port=settings.gateway.http_port,
        https_port=settings.gateway.https_port,
        authority=adapters.issuers.get_ca_certificate,
        temporal_ui_socket=connected.ui_socket,
        allowed_hosts=(*settings.allowed_hosts, settings.api_address.host),
        backup_dir=settings.backup_dir,
        shared_git_directory=settings.git.shared_directory,
        network_pool=settings.docker.network_pool,
        region=settings.agent.region,
        datacenter=settings.agent.datacenter,
        configured_policy=settings.scheduler.policy,
        host=HostMonitor(settings.resources, settings.data_dir),
        log=adapters.log,
        controllers=adapters.runner,
        auth=settings.auth,
        check_temporal_database=None if settings.temporal.address else partial(check_database, settings.data_dir),
    )
