"""The state transitions of a rollout.

starting → progressing → awaiting-approval → switched → promoting → promoted, where the two states in the middle are
optional. Every state before `promoting` can lead to rolling-back → rolled-back.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime

from iarnet.apps.rollouts.analysis import judge_responses
from iarnet.errors import Conflict
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.deployment import Deployment
from iarnet.models.rollout import ACTIVE_STATUSES, Rollout, RolloutComponent, RolloutSide
from iarnet.models.traffic import ResponseCounts

Readings = Mapping[str, Mapping[int, ResponseCounts]]
"""The gateways' counters, by component and revision number."""


def activate_rollout(rollout: Rollout, now: datetime) -> Rollout:
    """Begin the first step, now that the new revision is healthy."""
    if rollout.status != "starting":
        return rollout
    active = rollout.with_status("progressing", "", now, rollout.actor)
    return active.model_copy(update={"step_started_at": now, "reason": _describe_step(active)})


def advance_rollout(rollout: Rollout, readings: Readings | None, now: datetime) -> Rollout:
    """Add the responses since the last analysis, and take the step that follows from them.

    `readings` is None if the gateways do not respond, which never lets a step pass.
    """
    if rollout.status not in ACTIVE_STATUSES:
        return rollout
    elapsed_s = (now - rollout.step_started_at).total_seconds()
    components = tuple(_analyze(component, readings, elapsed_s) for component in rollout.components)
    rollout = rollout.model_copy(update={"components": components})
    if failed := next((c for c in components if c.verdict == "fail"), None):
        return rollout.with_status("rolling-back", f"{failed.name}: {failed.detail}", now)
    if rollout.status == "switched" and elapsed_s >= max(c.strategy.standby_s for c in components):
        return rollout.with_status("promoting", rollout.reason, now, rollout.actor)
    if rollout.status != "progressing":
        return rollout
    # Only a canary gets traffic by itself, so for the others an approval takes the place of a pass.
    judged = [c for c in components if c.strategy.strategy == "canary" or not c.strategy.needs_approval]
    interval_s = max((c.strategy.interval_s for c in judged), default=0)
    undecided = [c for c in judged if c.verdict != "pass"]
    if late := next((c for c in undecided if elapsed_s >= interval_s + c.strategy.timeout_s), None):
        return rollout.with_status("rolling-back", f"{late.name} could not be judged in time: {late.detail}", now)
    return rollout if undecided or elapsed_s < interval_s else _finish_step(rollout, now)


def promote_rollout(rollout: Rollout, actor: str, now: datetime, *, force: bool = False) -> Rollout:
    """Give the new revision all the traffic or, if it has that, remove the stable one.

    Raises:
        Conflict: The rollout is starting or being rolled back, or it has not passed its steps and `force` is false.
    """
    if rollout.status in ("promoting", "promoted"):
        return rollout
    if rollout.status == "switched":
        return rollout.with_status("promoting", rollout.reason, now, actor)
    if rollout.status not in ACTIVE_STATUSES:
        raise _build_status_error(rollout, "promoted", f"Check `iarnet deployments rollouts show -a {rollout.app}`.")
    if rollout.status == "progressing" and not force:
        message = f"Rollout {rollout.id} has not passed its analysis yet."
        hint = "Wait for it, or skip the analysis with --force. That abandons no data."
        raise Conflict(message, where=rollout.id, hint=hint)
    return _switch(rollout, f"{'forced' if rollout.status == 'progressing' else 'approved'} by {actor}", now, actor)


def abort_rollout(rollout: Rollout, reason: str, now: datetime, actor: str = SYSTEM_ACTOR) -> Rollout:
    """Give the stable revision all the traffic. Raises `Conflict` if the rollout is starting or has gone too far."""
    if rollout.status in ("rolling-back", "rolled-back"):
        return rollout
    if rollout.status not in ACTIVE_STATUSES:
        command = "deployments cancel" if rollout.status == "starting" else "rollback"
        raise _build_status_error(rollout, "aborted", f"Use `iarnet {command} {rollout.app}`.")
    return rollout.with_status("rolling-back", reason, now, actor)


def end_rollout(rollout: Rollout, revision: int, deployment: Deployment, reason: str, now: datetime) -> Rollout:
    """Give one revision all the traffic, because a change is about to leave only `revision` running."""
    promotes = revision == rollout.revision or (rollout.is_switched and revision != rollout.stable_revision)
    if rollout.status != ("promoting" if promotes else "rolling-back"):
        rollout = rollout.with_status("promoting" if promotes else "rolling-back", reason, now, deployment.actor)
        is_other = revision not in (rollout.revision, rollout.stable_revision)
        rollout = rollout.model_copy(update={"is_superseded": is_other and not promotes})
    return rollout.model_copy(update={"ending_deployment": deployment.id})


def close_rollout(rollout: Rollout, now: datetime) -> Rollout:
    """Record the outcome, now that only one revision runs."""
    if rollout.is_switched:
        return rollout.with_status("promoted", rollout.reason, now, rollout.actor)
    return rollout.with_status(
        "superseded" if rollout.is_superseded else "rolled-back", rollout.reason, now, rollout.actor
    )


def is_dropped_candidate(deployment: Deployment, rollouts: Sequence[Rollout]) -> bool:
    """Check whether a deployment ran its revision only as the new side of a rollout that did not promote it."""
    began = deployment.started_at
    return any(
        rollout.id == deployment.id or rollout.started_at <= began <= (rollout.finished_at or began)
        for rollout in rollouts
        # Scaling gives the new side a higher number.
        if deployment.revision <= rollout.revision
        and deployment.id != rollout.ending_deployment
        and rollout.status != "promoted"
    )


def _analyze(component: RolloutComponent, readings: Readings | None, elapsed_s: float) -> RolloutComponent:
    if readings is None:
        return component.model_copy(update={"verdict": "inconclusive", "detail": "the gateway has no statistics"})
    current = readings.get(component.name, {})

    def add_responses(side: RolloutSide) -> RolloutSide:
        responses = side.responses
        for number in sorted({*side.instances.values()} & current.keys()):
            responses = responses.plus(current[number].since(component.readings.get(number, ResponseCounts())))
        return side.model_copy(update={"responses": responses})

    stable, candidate, strategy = (
        add_responses(component.stable),
        add_responses(component.candidate),
        component.strategy,
    )
    is_warm = elapsed_s >= strategy.interval_s
    verdict, detail = judge_responses(stable.responses, candidate.responses, strategy, is_warm=is_warm)
    changes = {"stable": stable, "candidate": candidate, "readings": {**component.readings, **current}}
    return component.model_copy(update={**changes, "verdict": verdict, "detail": detail})


def _finish_step(rollout: Rollout, now: datetime) -> Rollout:
    if rollout.step + 1 < rollout.step_count:
        following = _begin_window(rollout, now, "stable", "candidate").model_copy(update={"step": rollout.step + 1})
        return following.with_status("progressing", _describe_step(following), now)
    if any(component.strategy.needs_approval for component in rollout.components):
        commands = (
            f"run `iarnet deployments rollouts promote -a {rollout.app}` or "
            f"`iarnet deployments rollouts abort -a {rollout.app}`"
        )
        return rollout.with_status("awaiting-approval", commands, now)
    return _switch(rollout, "; ".join(f"{c.name}: {c.detail}" for c in rollout.components), now, SYSTEM_ACTOR)


def _switch(rollout: Rollout, reason: str, now: datetime, actor: str) -> Rollout:
    if not any(component.strategy.standby_s for component in rollout.components):
        return rollout.with_status("promoting", reason, now, actor)
    # The stable revision gets no more traffic, so its last responses remain the baseline.
    return _begin_window(rollout, now, "candidate").with_status("switched", reason, now, actor)


def _begin_window(rollout: Rollout, now: datetime, *sides: str) -> Rollout:
    def reset(component: RolloutComponent) -> RolloutComponent:
        emptied = {side: RolloutSide(instances=getattr(component, side).instances) for side in sides}
        return component.model_copy(update={**emptied, "verdict": "inconclusive", "detail": ""})

    return rollout.model_copy(update={"components": tuple(map(reset, rollout.components)), "step_started_at": now})


def _describe_step(rollout: Rollout) -> str:
    weights = ", ".join(f"{c.name} at {rollout.get_weight(c)}%" for c in rollout.components)
    return f"step {rollout.step + 1} of {rollout.step_count}, {weights}"


def _build_status_error(rollout: Rollout, action: str, hint: str) -> Conflict:
    message = f"Rollout {rollout.id} cannot be {action}: its status is {rollout.status}."
    return Conflict(message, where=rollout.id, hint=hint)
