"""Starts missing workflows when a node starts, and `Gossip` also while it runs."""

import asyncio
from collections.abc import Container, Sequence
from contextlib import suppress

import structlog
from temporalio.client import Client, WorkflowExecution
from temporalio.common import WorkflowIDConflictPolicy, WorkflowIDReusePolicy
from temporalio.exceptions import WorkflowAlreadyStartedError
from temporalio.service import RPCError, RPCStatusCode

from activities.certificates import ensure_certificate_watch
from activities.change_starter import ChangeStarter
from activities.open_runs import is_run_open
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from activities.rollouts import wake_rollout_workflow
from activities.watches import WatchActivities
from api.runs.starter import import_workflow_id
from iarnet.data.bindings.rotation import list_outdated_components
from iarnet.errors import Conflict, NotFound, ProviderError
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.app import App
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.peer_feed import GossipState
from iarnet.models.provider import ProviderInfo
from iarnet.models.resource_binding import RotateRequest
from iarnet.models.resource_changes import DeployResourceRequest
from iarnet.models.watch_state import ProviderWatchState
from iarnet.models.workflow_io import ChangeRequest, ImportRequest
from iarnet.runtime.controllers import Controller
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from workflows.runtime.search_attributes import NODE_SEARCH_ATTRIBUTE

log = structlog.get_logger()

_WATCHED_STATUSES = ("running", "degraded", "failed")
_CHANGING_STATUSES = ("deploying", "stopping", "deleting")
# Checking a thousand applications sequentially would delay startup by seconds.
_CONCURRENCY = 32
_GOSSIP_CHECK_INTERVAL_S = 10.0


async def ensure_provider_watch(client: Client, info: ProviderInfo, *, added: bool = False) -> None:
    """Start a provider's watch if necessary, and keep its owning node current: the node may have been renamed.

    A provider that was just `added` is always signaled, because its previous watch may still be ending. Others are
    signaled only if their node changed, since signals at startup compete with recovery.
    """
    watch = await client.start_workflow(
        "ProviderWatch",
        ProviderWatchState(provider_id=info.id, home=info.home),
        id=f"provider.{info.id}",
        task_queue=SHARED_TASK_QUEUE,
        id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
        id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
        static_summary=f"Watch provider {info.name}",
    )
    if added or (await watch.describe()).typed_search_attributes.get(NODE_SEARCH_ATTRIBUTE) != info.home:
        await watch.signal("set_home_node", info.home)


async def end_provider_watch(client: Client, provider_id: str) -> None:
    """End a provider's watch if it is running."""
    try:
        await client.get_workflow_handle(f"provider.{provider_id}").signal("end")
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise


async def ensure_gossip(
    client: Client, node: str, open_runs: Sequence[WorkflowExecution] = (), *, is_only_node: bool = False
) -> None:
    """Start the `gossip.{node}` workflow unless it is running.

    If no other node uses this Temporal server, any other `Gossip` among `open_runs` is from before the node was
    renamed, and is cancelled.
    """
    for run in open_runs:
        if is_only_node and run.workflow_type == "Gossip" and run.id != f"gossip.{node}":
            await _cancel_if_running(client, run.id)
    await client.start_workflow(
        "Gossip",
        GossipState(node=node),
        id=f"gossip.{node}",
        task_queue=SHARED_TASK_QUEUE,
        id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
        id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
        static_summary=f"Follow the peers of {node}",
        task_timeout=WORKFLOW_TASK_TIMEOUT,
    )


def create_gossip_controller(client: Client, node: str, interval_s: float = _GOSSIP_CHECK_INTERVAL_S) -> Controller:
    """Return the controller that starts the `gossip.{node}` workflow again whenever it has ended."""

    async def restart() -> None:
        if not await is_run_open(client, f"gossip.{node}"):
            log.warning("gossip workflow has ended; starting it again", workflow=f"gossip.{node}")
            await ensure_gossip(client, node)

    return Controller("gossip-workflow", restart, interval_s=interval_s, expected_errors=(RPCError,))


async def start_missing_workflows(
    client: Client, store: Store, watch_activities: WatchActivities, running: Container[str]
) -> None:
    """Start the workflows that should be running but are not.

    These are the health watches of running apps, certificate watches, open rollouts, a `recover` change for an app
    whose change was lost, and the import of an app or the deployment of a resource whose creator crashed.
    `running` holds the IDs of open workflows, so that an app that has its watch costs no request.
    """
    semaphore, paused = asyncio.Semaphore(_CONCURRENCY), await store.backups.list_paused_apps()

    async def check_app(app: App) -> None:
        async with semaphore:
            await _check_app(app, client, store, watch_activities, running, is_paused=app.name in paused)

    await asyncio.gather(*map(check_app, await store.apps.list()))
    for rollout in await store.rollouts.list_rollouts(only_open=True):
        if f"rollout.{rollout.id}" not in running and await watch_activities.changes.may_change(rollout.app):
            await wake_rollout_workflow(client, rollout.app, rollout.id)
    for resource in await store.resources.list_resources():
        await _check_resource(resource, watch_activities.changes, store)
    domains = await store.domains.list(with_console=True)
    for domain in domains:
        if domain.certificate != "none":
            certificate = await store.domains.get_certificate(domain.host)
            is_kept = certificate and certificate.inherited_from and not domain.problem
            await ensure_certificate_watch(client, domain.host, issued_as=domain.certificate if is_kept else None)
    # The process that deleted an app may have crashed before notifying its certificate watches.
    hosts_with_keys = {name.split("/")[1] for name in await store.secrets.list_names("tls/")}
    for host in hosts_with_keys - {domain.host for domain in domains}:
        await ensure_certificate_watch(client, host, changed=True)


async def resume_lost_rotations(client: Client, store: Store, secrets: SecretStore) -> None:
    """Restart the bound applications that have an earlier password, if Temporal has no record of its rotation."""
    for binding in await store.resource_bindings.list_bindings():
        with suppress(NotFound, WorkflowAlreadyStartedError):
            if await list_outdated_components(store, secrets, binding.app, binding.resource):
                await client.start_workflow(
                    "RotateCredentials",
                    RotateRequest(resource=binding.resource, resume=True),
                    id=f"rotate.{binding.resource}",
                    task_queue=SHARED_TASK_QUEUE,
                    id_reuse_policy=WorkflowIDReusePolicy.REJECT_DUPLICATE,
                    memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
                    static_summary=f"finish the rotation of {binding.resource}",
                )


async def _cancel_if_running(client: Client, workflow_id: str) -> None:
    try:
        await client.get_workflow_handle(workflow_id).cancel()
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise


async def _check_app(
    app: App,
    client: Client,
    store: Store,
    watch_activities: WatchActivities,
    running: Container[str],
    *,
    is_paused: bool,
) -> None:
    if app.status in ("idle", "importing") and await store.revisions.get_source(app.name) is None:
        await _start_import(client, app)
    if app.status in _WATCHED_STATUSES and app.revision and f"watch.{app.name}" not in running:
        await watch_activities.ensure_watch(app.name)
    if (is_paused or app.status in _CHANGING_STATUSES) and not await watch_activities.changes.is_locked(app.name):
        log.warning("change workflow missing; starting recovery", app=app.name, status=app.status)
        await watch_activities.start_change(ChangeRequest(app=app.name, cause="recover", fetch=False))


async def _check_resource(resource: ManagedResource, changes: ChangeStarter, store: Store) -> None:
    """Deploy a resource unless that has been attempted; a user must repeat a failed attempt."""
    if resource.kind not in ("template", "plugin") or resource.url or resource.health or resource.is_deleting:
        return
    if any(each.started_at >= resource.created_at for each in await store.deployments.list(resource.name, limit=1)):
        return
    request = DeployResourceRequest(resource=resource.name)
    with suppress(Conflict, ProviderError):
        await changes.start(
            "DeployResource", request, app=resource.name, cause="deploy", initiator="system", actor=resource.actor
        )


async def _start_import(client: Client, app: App) -> None:
    """Start the import unless it has run before; a user must retry a failed one."""
    with suppress(WorkflowAlreadyStartedError):
        await client.start_workflow(
            "ImportApp",
            ImportRequest(app=app.name, git=app.git),
            id=import_workflow_id(app.name, app.git.ref),
            task_queue=SHARED_TASK_QUEUE,
            id_conflict_policy=WorkflowIDConflictPolicy.FAIL,
            id_reuse_policy=WorkflowIDReusePolicy.REJECT_DUPLICATE,
            static_summary=f"Import {app.name}",
        )
