"""Activities of `ProviderWatch` and `HealthWatch`: follow provider events, report status, start changes."""

from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Any, Protocol

from temporalio import activity
from temporalio.client import Client, WorkflowQueryFailedError
from temporalio.common import WorkflowIDConflictPolicy, WorkflowIDReusePolicy
from temporalio.service import RPCError, RPCStatusCode

from activities.change_starter import ChangeStarter, RequireMajority
from activities.heartbeat import WATCH_INTERVAL_S, auto_heartbeat
from activities.open_runs import is_run_open
from activities.options import SHARED_TASK_QUEUE
from activities.reconcile import start_reconciliation
from iarnet.errors import NotFound
from iarnet.models.activity_io import FollowProviderInput, ProviderEventBatch, RestartInput
from iarnet.models.app import AppEvent
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.watch_state import AutoRestartHold, HealthWatchState
from iarnet.models.workflow_io import ChangeRequest
from iarnet.monitoring.waiting_components import load_waiting_components
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.providers.base import Providers
from iarnet.store.base import Clock, Store

_QUERY_TIMEOUT = timedelta(seconds=5)


class ProviderEventSource(Protocol):
    """This node's provider monitors, one per provider."""

    def follow(self, provider_id: str, cursor: int) -> AsyncIterator[ProviderEventBatch]:
        """Yield the event batches after `cursor`, then new ones. Waits for a provider that is not attached yet."""
        ...


class WatchActivities:
    """Activities that the watch workflows run, and that other workflows use to signal them."""

    def __init__(
        self,
        store: Store,
        providers: Providers,
        monitors: ProviderEventSource,
        client: Client,
        clock: Clock,
        require_majority: RequireMajority | None = None,
    ) -> None:
        self._store = store
        self._providers = providers
        self._monitors = monitors
        self._client = client
        self._clock = clock
        self.changes = ChangeStarter(client, store, providers, clock, require_majority=require_majority)

    @activity.defn
    async def follow_provider(self, request: FollowProviderInput) -> None:
        """Signal each event batch to the `provider.{id}` workflow, indefinitely.

        The cursor is saved in the heartbeat details, so a retry resumes after a crash.

        Raises:
            NotFound: The provider has never been attached.
        """
        cursor = max([request.cursor, *activity.info().heartbeat_details[:1]])
        watch = self._client.get_workflow_handle(f"provider.{request.provider_id}")
        async with auto_heartbeat(WATCH_INTERVAL_S):
            await self._require_known(request.provider_id)
            async for batch in self._monitors.follow(request.provider_id, cursor):
                await watch.signal("provider_events", batch)
                if batch.status == "active":
                    await start_reconciliation(self._client, request.provider_id)
                activity.heartbeat(batch.cursor)

    async def _require_known(self, provider_id: str) -> None:
        """Reject unknown providers. A known but detached one is awaited: its engine may be down at startup."""
        known = {p.info.id for p in self._providers.all()}
        known |= {s.info.id for s in await self._store.providers.list_states()}
        if provider_id not in known:
            raise NotFound(
                f"This node does not monitor provider {provider_id}.", where=provider_id, hint="iarnet providers ls"
            )

    @activity.defn
    async def mark_degraded(self, target: RestartInput) -> None:
        """Record a lasting failure, and mark the application as degraded unless a change is running."""
        app = await self._store.apps.get(target.app)
        if app.status not in CHANGING_STATUSES:
            await self._store.apps.set_status(target.app, "degraded")
        kind, problem = "instance.crash-loop", "is in a crash loop; restarting with backoff"
        if target.reason == "unavailable":
            kind, problem = "instance.unavailable", f"is unavailable: {target.detail or 'it does not become ready'}"
        await self._add_event(target.app, target.component, target.instance, kind, f"{target.component} {problem}")

    @activity.defn
    async def mark_recovered(self, name: str) -> None:
        """Mark a degraded application as running again, unless components wait for a provider."""
        app = await self._store.apps.get(name)
        if app.status == "degraded" and not await load_waiting_components(self._store, name, app.revision):
            await self._store.apps.set_status(name, "running", app.epoch)
            await self._add_event(name, "", "", "app.recovered", "all crash-looping instances have recovered")

    @activity.defn
    async def start_change(self, request: ChangeRequest) -> bool:
        """Start an automatic change, at most once per activity. Returns as `ChangeStarter.converge`."""
        if not activity.in_activity():
            return await self.changes.converge(request)
        info = activity.info()
        requester = f"{info.workflow_run_id}/{info.activity_id}"
        if info.attempt > 1 and await self.changes.has_started_latest(request.app, requester):
            return True
        return await self.changes.converge(request, requester=requester)

    @activity.defn
    async def is_change_running(self, app: str, run_id: str) -> bool:
        """Return whether the given run of the application's change workflow is still running."""
        return await is_run_open(self._client, change_workflow_id(app), run_id)

    @activity.defn
    async def is_instance_held(self, app: str, run_id: str, instance: str) -> bool:
        """Return whether the given deployment run is starting or removing the instance, or does not respond."""
        run = self._client.get_workflow_handle(change_workflow_id(app), run_id=run_id)
        try:
            return instance in await run.query("held_instances", rpc_timeout=_QUERY_TIMEOUT)
        except (RPCError, WorkflowQueryFailedError) as error:
            activity.logger.warning("query of change.%s failed: %s", app, error)
            return True

    @activity.defn
    async def ensure_watch(self, app: str, hold: AutoRestartHold | None = None) -> None:
        """Start the `watch.{app}` workflow unless it is running, and signal `hold` to it if given."""
        signal_args: dict[str, Any] = {"start_signal": "hold", "start_signal_args": [hold]} if hold else {}
        await self._client.start_workflow(
            "HealthWatch",
            HealthWatchState(app=app),
            id=f"watch.{app}",
            task_queue=SHARED_TASK_QUEUE,
            id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
            id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
            static_summary=f"watch the health of {app}",
            **signal_args,
        )

    @activity.defn
    async def resume_healing(self, name: str) -> None:
        """Start the health watch of an adopted application, and have it restore the current revision."""
        if (await self._store.apps.get(name)).status in ("idle", "importing", "stopped"):
            return
        used = {instance.provider_id for instance in await self._store.instances.list(app=name)}
        lost = used - {s.info.id for s in await self._store.providers.list_states() if s.status == "active"}
        await self.ensure_watch(name)
        for id in sorted(lost) or [""]:
            batch = ProviderEventBatch(provider_id=id, cursor=0, status="unreachable" if id else "active")
            await self._client.get_workflow_handle(f"watch.{name}").signal("provider_events", batch)

    @activity.defn
    async def signal_health_watch(self, app: str, hold: AutoRestartHold | None = None) -> None:
        """Signal `hold` to the health watch, or `end` if `hold` is None. A missing watch is ignored."""
        watch = self._client.get_workflow_handle(f"watch.{app}")
        try:
            await (watch.signal("hold", hold) if hold else watch.signal("end"))
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND:
                raise

    @activity.defn
    async def get_home_node(self, provider_id: str) -> str:
        """Return the name under which the node has attached a provider. Raises `NotFound` for an unknown provider."""
        states = {s.info.id: s for s in await self._store.providers.list_states()}
        if provider_id not in states:
            raise NotFound(f"Provider {provider_id} not found.", where=provider_id, hint="iarnet providers ls")
        return states[provider_id].info.home

    @activity.defn
    async def list_provider_apps(self, provider_id: str) -> list[str]:
        """Return the sorted names of the applications that have instances on the provider.

        A move that lost the provider in the middle may have left an application with only its volumes there.
        """
        store = self._store
        names = {i.app for i in await store.instances.list(provider_id=provider_id)}
        for name in {v.app for v in await store.volumes.list() if v.provider_id == provider_id} - names:
            moves = await store.moves.list_moves(name, limit=1)
            if moves and moves[0].status == "failed" and (await store.apps.get(name)).status != "running":
                names.add(name)
        return sorted(names)

    async def _add_event(self, app: str, component: str, instance: str, kind: str, message: str) -> None:
        await self._store.events.add(
            AppEvent(time=self._clock(), app=app, component=component, instance=instance, kind=kind, message=message)
        )


async def request_healing(client: Client, app: str) -> None:
    """Have an application's health watch restore its revision, as after a provider's return. It may have no watch."""
    batch = ProviderEventBatch(provider_id="", cursor=0, status="active")
    try:
        await client.get_workflow_handle(f"watch.{app}").signal("provider_events", batch)
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise
