"""Factories of a node's task service and its policy."""

import asyncio
from dataclasses import replace

from temporalio.client import Client

from activities.tasks import TemporalTaskWorkflows
from iarnet.config.settings import Settings
from iarnet.config.tasks import TaskSettings
from iarnet.federation.sharing.leases import LeaseService
from iarnet.network.base import PeerCalls
from iarnet.providers.base import Providers
from iarnet.providers.peer.reservations import PeerReservations
from iarnet.secrets.base import SecretStore
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store
from iarnet.tasks.base import TaskPolicy
from iarnet.tasks.builds import TaskBuilder, TaskImages
from iarnet.tasks.dispatcher import TaskDispatcher
from iarnet.tasks.gang_routes import GangMachines
from iarnet.tasks.janitor import TaskJanitor
from iarnet.tasks.service import TaskService


def create_task_service(
    settings: Settings,
    client: Client,
    *,
    store: Store,
    providers: Providers,
    secrets: SecretStore,
    sources: SourceStore,
    images: TaskImages,
    calls: PeerCalls,
    owner: str,
    clock: Clock,
    leases: LeaseService | None = None,
    wakeup: asyncio.Event | None = None,
    machines: GangMachines | None = None,
) -> TaskService:
    """Create the service behind the routes for tasks. It starts nothing until its dispatcher runs.

    The tasks compete with the borrowers in `leases`. Setting `wakeup` wakes the dispatcher.
    """
    policy = create_task_policy(settings.tasks, node=settings.node_name, owner=owner)
    policy = replace(
        policy,
        placement=settings.placement_context,
        files=settings.task_file_storage,
        gateway_ports=settings.gateway.reserved_ports,
        max_peer_priority=settings.sharing.max_priority,
    )
    policy = replace(policy, max_app_log_bytes=settings.logs.max_bytes)
    dispatcher = TaskDispatcher(
        store,
        TemporalTaskWorkflows(client),
        PeerReservations(calls),
        policy,
        clock,
        wakeup=wakeup,
        machines=machines,
        on_dispatch=leases.accounting.set_awaited_providers if leases else lambda _: None,
        on_preempt=leases.preemption.stop_victims if leases else None,
    )
    builds = TaskBuilder(
        store, sources, images, secrets, policy, clock, settings.builds.args, settings.builds.base_images
    )
    janitor = TaskJanitor(store, providers, owner)
    return TaskService(store, providers, secrets, dispatcher, janitor, policy, clock, builds)


def create_task_policy(tasks: TaskSettings, *, node: str, owner: str) -> TaskPolicy:
    """Return a node's policy from its settings."""
    return TaskPolicy(
        node=node,
        owner=owner,
        max_concurrent=tasks.max_concurrent,
        timeout_s=tasks.timeout_s,
        cleanup=tasks.cleanup,
        max_log_bytes=tasks.max_log_bytes,
        retention_s=tasks.retention_s,
        failover_delay_s=tasks.failover_delay_s,
    )
