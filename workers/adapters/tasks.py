"""Connects the parts that run tasks."""

from dataclasses import replace
from functools import partial

from temporalio.client import Client

from activities.groups import notify_group_workflow
from activities.jobs import JobActivities
from activities.tasks import TaskActivities, TemporalTaskWorkflows
from iarnet.config.settings import Settings
from iarnet.config.tasks import TaskSettings
from iarnet.federation.groups.base import GroupHost
from iarnet.federation.groups.service import GroupService
from iarnet.federation.sharing.leases import LeaseService
from iarnet.network.base import PeerCalls
from iarnet.providers.base import ImageSource, Providers
from iarnet.providers.peer.reservations import PeerReservations
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.tasks.base import TaskPolicy
from iarnet.tasks.claim_controller import ClaimController
from iarnet.tasks.dispatcher import TaskDispatcher
from iarnet.tasks.janitor import TaskJanitor
from iarnet.tasks.job_containers import PrepareStart
from iarnet.tasks.jobs.service import JobService
from iarnet.tasks.port_forwarder import ClaimPortForwarder
from iarnet.tasks.runner import TaskRunner
from iarnet.tasks.service import TaskService
from workers.adapters.jobs import create_job_controller


class NodeTasks:
    """A node's tasks. A process that serves only the API uses `service` and does not run `controllers`."""

    def __init__(
        self,
        settings: Settings,
        client: Client,
        *,
        store: Store,
        providers: Providers,
        images: ImageSource,
        secrets: SecretStore,
        calls: PeerCalls,
        network: GroupHost,
        leases: LeaseService,
        prepare_start: PrepareStart,
        owner: str,
        clock: Clock,
    ) -> None:
        self.service = create_task_service(
            settings, client, store=store, providers=providers, secrets=secrets, calls=calls, owner=owner, clock=clock
        )
        dispatcher, policy, self.janitor = self.service.dispatcher, self.service.policy, self.service.janitor
        leases.accounting.on_release = dispatcher.wake
        dispatcher.on_dispatch = leases.accounting.set_awaited_providers
        dispatcher.preemptor.on_preempt = leases.preemption.stop_victims
        notify = partial(notify_group_workflow, client, settings.node_name)
        self.groups = GroupService(
            store, dispatcher, calls, network, notify, clock=clock, shares_store=settings.shares_store
        )
        runner = TaskRunner(store, providers, images, secrets, dispatcher, self.janitor, policy, clock, prepare_start)
        self.activities = TaskActivities(self.service, runner)
        jobs = JobService(self.service)
        self.job_activities = JobActivities(jobs)
        forwarder = ClaimPortForwarder(
            store.tasks, providers, node=policy.node, publish_address=settings.docker.publish_address
        )
        claims = ClaimController(self.service, forwarder, settings.tasks.claim_failover_delay_s)
        self.controllers = (
            *dispatcher.controllers,
            self.service.controller,
            claims.controller,
            create_job_controller(jobs, client),
        )


def create_task_service(
    settings: Settings,
    client: Client,
    *,
    store: Store,
    providers: Providers,
    secrets: SecretStore,
    calls: PeerCalls,
    owner: str,
    clock: Clock,
) -> TaskService:
    """Create the service behind the routes for tasks. It starts nothing until its dispatcher runs."""
    policy = create_task_policy(
        settings.tasks, node=settings.node_name, owner=owner, shares_store=settings.shares_store
    )
    policy = replace(policy, placement=settings.placement_context, max_peer_priority=settings.sharing.max_priority)
    policy = replace(policy, max_app_log_bytes=settings.logs.max_bytes)
    dispatcher = TaskDispatcher(store, TemporalTaskWorkflows(client), PeerReservations(calls), policy, clock)
    return TaskService(store, providers, secrets, dispatcher, TaskJanitor(store, providers, owner), policy, clock)


def create_task_policy(tasks: TaskSettings, *, node: str, owner: str, shares_store: bool) -> TaskPolicy:
    """Return a node's policy from its settings."""
    return TaskPolicy(
        node=node,
        owner=owner,
        shares_store=shares_store,
        max_concurrent=tasks.max_concurrent,
        timeout_s=tasks.timeout_s,
        cleanup=tasks.cleanup,
        max_log_bytes=tasks.max_log_bytes,
        file_limits=tasks.file_limits,
        max_file_storage_bytes=tasks.max_file_storage_bytes,
        retention_s=tasks.retention_s,
    )
