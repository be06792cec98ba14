"""The loop that evaluates autoscalers and starts their changes (decision 0210). All its state is in the store."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from datetime import datetime
from itertools import groupby

from iarnet.apps.autoscaling.decisions import METRIC_NAMES, Load, decide_replicas, get_retry_delay, limit_scale_up
from iarnet.apps.autoscaling.loads import LoadReader
from iarnet.apps.autoscaling.replicas import find_scaling_obstacle
from iarnet.models.app import App, AppEvent, Revision
from iarnet.models.autoscaler import (
    Autoscaler,
    AutoscalerCondition,
    AutoscalerState,
    AutoscalerStatus,
    ScalingAttempt,
    ScalingPolicy,
)
from iarnet.models.component import Component
from iarnet.models.deployment import Deployment
from iarnet.models.rollout import ACTIVE_STATUSES
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.retry_request import is_failed_deployment_held
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.store.base import Clock, Store

EVALUATION_INTERVAL_S = 10.0

_RECENT_DEPLOYMENTS = 10
_TEARDOWNS = ("stop", "delete")


class AutoscalingController:
    """Evaluates all autoscalers.

    Args:
        store: Holds the autoscalers and the usage.
        start_change: Starts a change, and returns False if another one holds the application's lock.
        clock: The current time.
    """

    def __init__(self, store: Store, start_change: Callable[[ChangeRequest], Awaitable[bool]], clock: Clock) -> None:
        self._store = store
        self._start_change = start_change
        self._clock = clock

    @property
    def controller(self) -> Controller:
        """The controller that evaluates the autoscalers."""
        return Controller("autoscaling", self.evaluate_all, interval_s=EVALUATION_INTERVAL_S, wake_on={"app"})

    async def evaluate_all(self) -> float | None:
        """Evaluate each autoscaler once, and start at most one change per application."""
        if not (autoscalers := await self._store.autoscalers.list_autoscalers()):
            return IDLE_S
        loads = await LoadReader.load(self._store, self._clock())
        # A failure in one application must not hold up the others.
        results = await asyncio.gather(
            *(self._evaluate_app(app, [*group], loads) for app, group in groupby(autoscalers, lambda each: each.app)),
            return_exceptions=True,
        )
        for error in (each for each in results if each):
            raise error
        return None

    async def _evaluate_app(self, name: str, autoscalers: Sequence[Autoscaler], loads: LoadReader) -> None:
        app = await self._store.apps.get(name)
        revision = await self._store.revisions.get(name, app.revision)
        pause = await self._find_pause(app)
        attempts: list[tuple[str, ScalingAttempt]] = []
        for autoscaler in autoscalers:
            state, events = await self._record_result(autoscaler, loads.now)
            component = revision.get_component(autoscaler.component) if revision else None
            if reason := pause or _describe_obstacle(autoscaler, revision):
                state = _pause(state, component, reason, loads.now)
            elif component:
                state = await _evaluate(app, component, autoscaler.policy, state, loads)
            # The attempt is stored before its change starts. The write fails if another node or a user was first.
            is_saved = await self._store.autoscalers.save_state(autoscaler, state, events)
            if is_saved and state.attempt and not reason:
                attempts.append((autoscaler.component, state.attempt))
        if attempts:
            # One component per change, so that one that cannot grow does not fail the others.
            scaled, attempt = max(attempts, key=lambda each: each[1].to_replicas - each[1].from_replicas)
            await self._scale(app, scaled, attempt)

    async def _scale(self, app: App, component: str, attempt: ScalingAttempt) -> None:
        if (await self._store.apps.get(app.name)).epoch != app.epoch:
            return
        replicas = {component: attempt.to_replicas}
        await self._start_change(
            ChangeRequest(
                app=app.name,
                cause="autoscale",
                fetch=False,
                revision=app.revision,
                replicas=replicas,
                on_failure="rollback",
            )
        )

    async def _find_pause(self, app: App) -> str:
        """Return why an application must not be scaled now, or "" if it may be."""
        if app.status in CHANGING_STATUSES:
            return "A change of the application is running."
        if (rollout := await self._store.rollouts.get_open(app.name)) and rollout.status not in ACTIVE_STATUSES:
            return f"Rollout {rollout.id} is {rollout.status}."
        if app.status not in ("running", "failed") or not app.revision:
            return f"The application is {app.status}."
        if app.status == "failed":  # it still runs if the change failed before it touched an instance
            deployments = await self._store.deployments.list(app.name)
            if not (deployments and deployments[0].previous_revision and deployments[0].cause not in _TEARDOWNS):
                return "The application is not running."
            if is_failed_deployment_held(app, deployments):
                return "The last deployment failed and is incomplete. Retry it or roll it back."
        return ""

    async def _record_result(self, autoscaler: Autoscaler, now: datetime) -> tuple[AutoscalerState, list[AppEvent]]:
        """Return the state after the result of its attempt, if that has ended, and the event that reports it."""
        state, attempt = autoscaler.state, autoscaler.state.attempt
        deployment = await self._find_deployment(autoscaler, attempt) if attempt else None
        if attempt is None or deployment is None or deployment.status == "running":
            return state, []
        change = f"{autoscaler.component} from {attempt.from_replicas} to {attempt.to_replicas} replicas"
        if deployment.status == "succeeded":
            kind, message = "autoscaler.scaled", f"scaled {change}: {attempt.reason}"
            state = AutoscalerState(recommendations=state.recommendations)
        else:
            failure = deployment.failure.message if deployment.failure else "The change was cancelled."
            kind, message = "autoscaler.failed", f"could not scale {change}: {failure}"
            state = AutoscalerState(
                recommendations=state.recommendations,
                failures=state.failures + 1,
                failure=failure,
                retry_at=now + get_retry_delay(state.failures + 1),
            )
        data = {"from": attempt.from_replicas, "to": attempt.to_replicas, "deployment": deployment.id}
        subject = {"app": autoscaler.app, "component": autoscaler.component}
        return state, [AppEvent(**subject, time=now, kind=kind, message=message, data=data)]

    async def _find_deployment(self, autoscaler: Autoscaler, attempt: ScalingAttempt) -> Deployment | None:
        deployments = self._store.deployments
        for deployment in await deployments.list(autoscaler.app, _RECENT_DEPLOYMENTS, cause="autoscale"):
            request = await deployments.get_request(deployment.id) if deployment.epoch > attempt.epoch else None
            if request and request.replicas == {autoscaler.component: attempt.to_replicas}:
                return deployment
        return None


async def _evaluate(
    app: App, component: Component, policy: ScalingPolicy, state: AutoscalerState, reader: LoadReader
) -> AutoscalerState:
    """Return the state after a decision. It has an attempt if a change should start."""
    replicas, now, loads = component.replicas, reader.now, await reader.read(app.name, component, policy)
    decision = decide_replicas(policy, replicas, loads=loads, recommendations=state.recommendations, now=now)
    missing = [METRIC_NAMES[metric] for metric in policy.targets if not loads.get(metric, Load()).is_complete]
    message, attempt = f"{decision.reason[0].upper()}{decision.reason[1:]}.", None
    condition: AutoscalerCondition = "active"
    if decision.replicas != replicas and state.retry_at and now < state.retry_at:
        condition, message = "backoff", f"The last attempt to scale failed: {state.failure}"
    elif decision.replicas != replicas:
        condition, step = "scaling", limit_scale_up(replicas, decision.replicas, state.failures)
        attempt = ScalingAttempt(epoch=app.epoch, from_replicas=replicas, to_replicas=step, reason=decision.reason)
    elif missing:
        condition = "missing-metrics"
        message = f"No replica is removed while measurements are missing: {', '.join(missing)}."
    status = AutoscalerStatus(
        condition=condition,
        message=message,
        replicas=replicas,
        desired_replicas=decision.replicas,
        metrics={metric: load.total / max(replicas, 1) for metric, load in loads.items()},
        evaluated_at=now,
    )
    # Failures are forgotten once their pause has passed and nothing is left to do.
    is_settled = decision.replicas == replicas and not (state.retry_at and now < state.retry_at)
    update = {"status": status, "recommendations": decision.recommendations, "attempt": attempt}
    return (AutoscalerState() if is_settled else state).model_copy(update=update)


def _describe_obstacle(autoscaler: Autoscaler, revision: Revision | None) -> str:
    if revision is None or (component := revision.get_component(autoscaler.component)) is None:
        return f"The running revision has no component {autoscaler.component}."
    obstacle = find_scaling_obstacle(component, autoscaler.policy)
    return obstacle and f"Component {component.name} {obstacle}."


def _pause(state: AutoscalerState, component: Component | None, reason: str, now: datetime) -> AutoscalerState:
    replicas = component.replicas if component else None
    status = AutoscalerStatus(condition="paused", message=reason, replicas=replicas, evaluated_at=now)
    return state.model_copy(update={"status": status})
