"""Activities of the `Rollout` workflow, and what the end of a change means for a rollout."""

from contextlib import suppress

from temporalio import activity
from temporalio.client import Client
from temporalio.common import WorkflowIDConflictPolicy, WorkflowIDReusePolicy

from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.apps.rollouts.lifecycle import Readings, activate_rollout, advance_rollout, close_rollout
from iarnet.apps.rollouts.replicas import SCALING_CAUSES, record_scaling, scale_stable_revision
from iarnet.errors import (
    ChangeInProgress,
    GatewayError,
    GatewayUnavailable,
    NodeUnreachable,
    NotFound,
    ProviderUnavailable,
)
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.activity_io import FinishChangeInput
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.rollout import ACTIVE_STATUSES, ENDING_STATUSES, Rollout, RolloutRequest, RolloutStatus
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway

_REFRESH_TIMEOUT_S = 3.0
_CRASH_EVENTS = ("instance.restarted", "instance.restart-failed", "instance.crash-loop")
_RECENT_EVENTS = 100
_TRANSIENT_CODES = {
    each.__name__ for each in (ChangeInProgress, GatewayUnavailable, NodeUnreachable, ProviderUnavailable)
}


async def wake_rollout_workflow(client: Client, app: str, id: str) -> None:
    """Make the workflow `rollout.{id}` look at its rollout now, and start it if it is not running."""
    await client.start_workflow(
        "Rollout",
        RolloutRequest(app=app, id=id),
        id=f"rollout.{id}",
        task_queue=SHARED_TASK_QUEUE,
        id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
        id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
        start_signal="changed",
        static_summary=f"roll out {id}",
        task_timeout=WORKFLOW_TASK_TIMEOUT,
        memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
    )


async def settle_rollout(store: Store, gateway: Gateway, finish: FinishChangeInput, clock: Clock) -> str:
    """Activate the rollout that a change has started, or close the one that it has ended. Idempotent.

    Returns:
        The ID of the application's rollout if it is still open, else "".
    """
    deployment, now = finish.deployment, clock()
    if (before := await store.rollouts.get_open(deployment.app)) is None:
        return ""
    rollout, is_deployed = before, (finish.kind, finish.status) == ("deploy", "succeeded")
    if before.ending_deployment == deployment.id and _has_ended_rollout(finish):
        outcome = {}
        if not is_deployed:  # otherwise the next start would run the new revision although it was never promoted
            serving = await store.revisions.get(before.app, before.serving_revision)
            assert serving is not None, "the revisions of an open rollout are stored"
            await store.apps.set_revision(before.app, serving.number, deployment.epoch, serving.commit)
        if before.must_end and deployment.cause == "rollout":
            await store.apps.set_status(before.app, "degraded", deployment.epoch)
            outcome["reason"] = (
                f"{before.reason}; r{before.serving_revision} is incomplete: {before.problem} "
                f"Fix that, and run `iarnet apps restart {before.app}`."
            )
        rollout = await store.rollouts.update(before.id, lambda r: close_rollout(r.model_copy(update=outcome), now))
    elif before.id == deployment.id and is_deployed:
        await store.rollouts.update(before.id, lambda r: activate_rollout(r, now))
        fault_injection.crash_if_fault_armed("rollout.activated")
        rollout = await store.rollouts.update(before.id, lambda r: advance_rollout(r, {}, now))
    elif before.status == "starting":
        reason = f"deployment {before.id} did not succeed"
        rollout = await store.rollouts.update(before.id, lambda r: r.with_status("rolling-back", reason, now))
    elif is_deployed:
        rollout = await _continue_rollout(store, before, finish)
    if rollout != before:
        await _refresh_routes(gateway, rollout.app)
    return rollout.id if rollout.is_open else ""


class RolloutActivities:
    """Activities that analyze a rollout and record its progress. `gateway` reaches all of this node's gateways."""

    def __init__(self, store: Store, gateway: Gateway, client: Client, clock: Clock) -> None:
        self._store = store
        self._gateway = gateway
        self._client = client
        self._clock = clock

    @activity.defn
    async def wake_rollout(self, request: RolloutRequest) -> None:
        """Start or signal the rollout's workflow."""
        await wake_rollout_workflow(self._client, request.app, request.id)

    @activity.defn
    async def analyze_rollout(self, id: str) -> RolloutStatus:
        """Compare the two revisions, apply the step that follows, and return the status. Raises `NotFound`."""
        async with auto_heartbeat():
            before = await self._store.rollouts.get(id)
            if before.status not in ACTIVE_STATUSES:
                return before.status
            readings, crash, now = (
                await self._read_counters(before.app),
                await self._find_crash(before),
                self._clock(),
            )

            def advance(rollout: Rollout) -> Rollout:
                if crash and rollout.status in ACTIVE_STATUSES:
                    return rollout.with_status("rolling-back", crash, now)
                return advance_rollout(rollout, readings, now)

            after = await self._store.rollouts.update(id, advance)
            if (after.status, after.step) != (before.status, before.step):
                fault_injection.crash_if_fault_armed("rollout.advanced")
                await _refresh_routes(self._gateway, after.app)
            return after.status

    @activity.defn
    async def get_final_revision(self, id: str) -> int:
        """Return the revision that must be deployed to end the rollout, or 0 if it is not ending."""
        try:
            rollout = await self._store.rollouts.get(id)
        except NotFound:
            return 0
        return rollout.serving_revision if rollout.status in ENDING_STATUSES else 0

    @activity.defn
    async def report_rollout_problem(self, id: str, failure: DeploymentFailure) -> None:
        """Record why the rollout could not be ended, unless it has ended meanwhile."""

        def record(rollout: Rollout) -> Rollout:
            failures = rollout.failures + (failure.code not in _TRANSIENT_CODES)
            return rollout.model_copy(update={"problem": failure.message, "failures": failures})

        with suppress(NotFound):
            await self._store.rollouts.update(id, record)

    async def _read_counters(self, app: str) -> Readings | None:
        try:
            return {
                each.component: each.revisions for each in await self._gateway.traffic_stats(app) if not each.route
            }
        except GatewayError:
            return None

    async def _find_crash(self, rollout: Rollout) -> str:
        """Describe the failure of a new instance. Its requests go to the stable revision, so no error shows it."""
        names = {name for component in rollout.components for name in component.candidate.instances}
        last = await self._store.events.get_last_id()
        events = await self._store.events.list_before(rollout.app, last + 1, _RECENT_EVENTS)
        crashes = (
            e for e in events if e.kind in _CRASH_EVENTS and e.instance in names and e.time >= rollout.started_at
        )
        return next((event.message for event in crashes if not event.data.get("planned")), "")


async def _continue_rollout(store: Store, rollout: Rollout, finish: FinishChangeInput) -> Rollout:
    """Record what a repair or a scaling has left. After an abort, the store then restores the stable revision."""
    app, number, stable_number = rollout.app, finish.progress.revision, rollout.stable_revision
    request = await store.deployments.get_request(finish.deployment.id)
    if request and request.cause in SCALING_CAUSES and number != rollout.revision:
        stable, scaled = [await store.revisions.get(app, each) for each in (stable_number, number)]
        assert stable is not None, "the revisions of an open rollout are stored"
        assert scaled is not None, "a deployed revision is stored"
        stable_number = (await store.revisions.list(app, limit=1))[0].number + 1
        copy = scale_stable_revision(stable, scaled, request)
        await store.revisions.save(copy.model_copy(update={"number": stable_number}))
    instances = await store.instances.list(app=app)
    return await store.rollouts.update(rollout.id, lambda r: record_scaling(r, number, stable_number, instances))


def _has_ended_rollout(finish: FinishChangeInput) -> bool:
    """Check whether a change has left one revision, or was meant to leave none. Otherwise the workflow ends it."""
    if finish.kind != "deploy":
        return finish.status != "cancelled"
    return finish.status != "failed" and finish.progress.revision > 0  # without a plan, nothing was removed


async def _refresh_routes(gateway: Gateway, app: str) -> None:
    with suppress(GatewayError):  # every gateway also polls the store
        await gateway.refresh(app, _REFRESH_TIMEOUT_S)
