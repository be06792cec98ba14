"""The objects that several domains or the API use. What only one domain uses is created by its wiring function."""

import asyncio
import os
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import structlog
from temporalio.client import Client

from activities.groups import notify_group_workflow
from activities.leases import notify_lease_workflow
from activities.watches import WatchActivities, request_healing
from iarnet.data.backups.targets import BackupTargets
from iarnet.federation.groups.service import GroupService
from iarnet.inference.services import InferenceServices
from iarnet.models.provider import LOCAL_CLUSTER_ID, LOCAL_PROVIDER_ID
from iarnet.models.resources import ProviderLimits, Resources
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.network.advertised_address import detect_host
from iarnet.providers.base import Provider
from iarnet.providers.docker.factory import default_docker_sockets
from iarnet.tasks.gang_routes import GangMachines
from iarnet.tasks.service import TaskService
from iarnet.traffic.firewall.controller import FirewallController
from iarnet.traffic.firewall.model_paths import ModelPaths
from workers.adapters.control import NodeControl
from workers.adapters.host_providers import list_host_candidates
from workers.adapters.inference import create_inference_services
from workers.adapters.local import LocalAdapters
from workers.adapters.local_cluster import LocalCluster
from workers.adapters.peer_providers import PeerProviderSupervisor
from workers.adapters.providers import ProviderSupervisor
from workers.adapters.sharing import NodeSharing
from workers.adapters.tasks import create_task_service
from workers.process import node_mode
from workers.temporal.client import TemporalConnection

log = structlog.get_logger()


@dataclass(frozen=True, kw_only=True)
class NodeAdapters(LocalAdapters):
    """All adapters of a node, including those that need Temporal."""

    client: Client
    temporal_ui_socket: Path | None
    monitors: ProviderMonitorRegistry
    supervisor: ProviderSupervisor
    peer_providers: PeerProviderSupervisor
    sharing: NodeSharing
    control: NodeControl
    tasks: TaskService
    machines: GangMachines
    backup_targets: BackupTargets
    groups: GroupService
    inference: InferenceServices
    watches: WatchActivities
    firewall: FirewallController
    model_paths: ModelPaths


async def open_node_adapters(
    stack: AsyncExitStack, local: LocalAdapters, temporal: TemporalConnection
) -> NodeAdapters:
    """Create the remaining adapters, and close them with `stack`. No provider is attached yet."""
    settings, store, secrets, providers = local.settings, local.store, local.secrets, local.providers
    network, owner, clock, client = local.network, local.owner, local.clock, temporal.client
    node, local_id = settings.node_name, LOCAL_PROVIDER_ID

    dispatch_due = asyncio.Event()
    machines = GangMachines(network.get_address, network.list_peers, network.calls, detect_host)
    sharing = NodeSharing(
        settings,
        store,
        secrets,
        providers,
        owner,
        clock,
        notify=partial(notify_lease_workflow, client, node),
        on_release=dispatch_due.set,
        get_node_id=network.get_node_id,
        machines=machines,
    )
    stack.push_async_callback(sharing.aclose)
    await sharing.controllers.load()
    monitors = ProviderMonitorRegistry(
        partial(_create_monitor, local, sharing, client, lambda: inference.replicas.list_ready_models())
    )
    stack.push_async_callback(monitors.aclose)
    supervisor = _create_provider_supervisor(local, client, monitors)
    inference: InferenceServices = create_inference_services(local, providers)
    peer_providers = PeerProviderSupervisor(local, client, monitors, sharing.controllers)

    tasks = create_task_service(
        settings,
        client,
        store=store,
        providers=providers,
        secrets=secrets,
        sources=local.sources,
        images=local.builder,
        calls=network.calls,
        owner=owner,
        clock=clock,
        leases=sharing.leases,
        wakeup=dispatch_due,
        machines=machines,
    )
    stack.push_async_callback(tasks.janitor.aclose)
    notify_group = partial(notify_group_workflow, client, node)
    groups = GroupService(store, tasks.dispatcher, network.calls, network, notify_group, clock=clock)
    await groups.table.load()

    control = NodeControl(local, client, sharing, peer_providers, inference.catalog)
    watches = WatchActivities(store, providers, monitors, client, clock, control.standby.require_majority)
    model_paths = ModelPaths(
        store, providers, local.gateways, clock, local_id=local_id, owner=owner, get_node_id=network.get_node_id
    )
    return NodeAdapters(
        **vars(local),
        client=client,
        temporal_ui_socket=temporal.ui_socket,
        monitors=monitors,
        supervisor=supervisor,
        peer_providers=peer_providers,
        sharing=sharing,
        control=control,
        tasks=tasks,
        machines=machines,
        backup_targets=BackupTargets(
            store,
            secrets,
            directory=settings.backup_dir,
            work_dir=settings.data_dir / "restic",
            program=settings.backups.restic,
        ),
        groups=groups,
        inference=inference,
        watches=watches,
        firewall=FirewallController(
            store, providers, local.gateways, local_id, watches.start_change, settings.egress, model_paths
        ),
        model_paths=model_paths,
    )


def _create_monitor(
    local: LocalAdapters,
    sharing: NodeSharing,
    client: Client,
    list_models: Callable[[], Sequence[str]],
    provider: Provider,
    sum_machine_usage: Callable[[], Resources],
) -> ProviderMonitor:
    """Create a provider's monitor. The node's limits apply to its own providers, and the reserve to its machine."""
    settings, limits, reserve = local.settings, ProviderLimits(), Resources()
    if provider.info.origin == "internal":
        limits, reserve = settings.resource_limits.to_provider_limits(), settings.system_reserve.to_resources()
    if provider.info.id == LOCAL_CLUSTER_ID:
        limits = settings.resource_limits.to_provider_limits()
    limits = local.providers.get_limits(provider.info.id) or limits
    gateway = local.gateways.get(provider.info.id)
    measure, is_adopted = sharing.leases.measure_usage, sharing.controllers.is_own_app_adopted
    return ProviderMonitor(
        provider,
        local.store,
        local.owner,
        local.clock,
        gateway,
        limits,
        reserve,
        measure,
        is_adopted,
        sum_machine_usage,
        local.secrets,
        partial(request_healing, client),
        list_models,
    )


def _create_provider_supervisor(
    local: LocalAdapters, client: Client, monitors: ProviderMonitorRegistry
) -> ProviderSupervisor:
    settings, process, environment = local.settings, local.leadership.process.name, local.environment
    urls, has_engine = node_mode.list_docker_urls(settings), local.term.has_local_engine
    if not urls:
        log.info("local Docker engine disabled", mode=settings.mode, docker_host=settings.docker.host)
    fallback_urls = (
        default_docker_sockets(Path.home(), os.getuid()) if environment.falls_back_to_docker and has_engine else ()
    )
    return ProviderSupervisor(
        node=settings.node_name,
        providers=local.providers,
        store=local.store,
        monitors=monitors,
        builder=local.builder,
        remote_gateways=local.remote_gateways,
        client=client,
        local_provider_id=LOCAL_PROVIDER_ID,
        docker_urls=urls if has_engine else (),
        forget_engine=None if has_engine else local.store.processes.forget_engine,
        clock=local.clock,
        local_cluster=LocalCluster(local.clusters, fallback_urls) if settings.mode == "k8s" else None,
        host_candidates=list_host_candidates(settings, local.owner, local.secrets, environment.config_files, process),
    )
