"""State transitions of a claim: restarts, moves, stops and starts (decisions 0152 and 0323)."""

import hashlib
from collections.abc import Sequence
from datetime import datetime, timedelta

from iarnet.models.claim import CONTAINER_FIELDS, Claim, ClaimPhase, ClaimSpec, ClaimStatus
from iarnet.models.claim_state import ClaimEnding, ClaimState
from iarnet.models.devices import Device
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_uptime
from iarnet.models.task import Task, TaskAttempt, TaskError, TaskSpec
from iarnet.models.usage import UsageReport
from iarnet.scheduling.queue.task_builds import BUILDING
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.scheduling.queue.task_lifecycle import STOPPED, decide_attempt, request_stop

MAX_CRASHES = 5
MAX_STORED_ATTEMPTS = 10
STABLE_RUN_S = 60.0
"""A container that has run for this long starts a new count of crashes."""

IDLE_CPU_MILLIS = 50
IDLE_GPU_UTILIZATION = 0.05
IDLE_BYTES_PER_S = 256
"""Received and sent together. A download exceeds it, and keepalives do not."""
IDLE_WARNING_SHARE = 0.5
"""The part of the idle timeout after which the claim's reason announces the stop."""


def build_claim_row(spec: ClaimSpec, key: str, actor: str, now: datetime, project: str = DEFAULT_PROJECT) -> Task:
    """Return the queued row of a new claim. Its ID is derived from `project`, `actor` and `key`."""
    # A task's idempotency key has no spaces, so a claim never gets the ID of a task.
    (task,) = expand_submission([spec.container], f"claim {key}", actor, now, project)
    fingerprint = hashlib.sha256(spec.model_dump_json().encode()).hexdigest()
    claim = ClaimState(options=spec.options)
    return task.model_copy(update={"kind": "claim", "claim": claim, "fingerprint": fingerprint})


def update_claim(task: Task, **changes: object) -> Task:
    """Return the row with fields of its `ClaimState` replaced."""
    return task.model_copy(update={"claim": get_claim_state(task).model_copy(update=changes)})


def get_claim_state(task: Task) -> ClaimState:
    """Return the state of a row of the kind `claim`."""
    assert task.claim is not None
    return task.claim


def end_claim_attempt(task: Task, now: datetime) -> Task:
    """Return the claim after its decided attempt: queued for another container, stopped, or failed.

    It fails if its first container cannot start, or after `MAX_CRASHES` crashes in a row. The pause before the next
    container doubles with each crash, from one second.
    """
    task = task.update_attempt(finished_at=now, error=_describe_end(task))
    last, finished = task.attempts[-1], {"message": "", "finished_at": now}
    if last.was_filling_disk:
        return task.update_attempt(is_retained=True).model_copy(
            update=finished | {"state": "failed", "error": last.error}
        )
    if task.is_stop_requested:
        return task.model_copy(update=finished | {"state": "stopped", "error": STOPPED})
    was_stable = last.started_at is not None and now - last.started_at >= timedelta(seconds=STABLE_RUN_S)
    crashes = (0 if was_stable else get_claim_state(task).crashes) + _has_crashed(last)
    is_first = last.number == get_claim_state(task).first_attempt
    if last.outcome == "failed" and is_first and not (last.started_at or last.was_preempted):
        return task.model_copy(update=finished | {"state": "failed", "error": last.error})
    if crashes >= MAX_CRASHES:
        failed = {"state": "failed", "error": _describe_crash_loop(task), "exit_code": last.exit_code}
        return task.model_copy(update=finished | failed)
    restart_at = now + timedelta(seconds=2 ** (crashes - 1)) if _has_crashed(last) else None
    queued = {"state": "queued", "message": "", "attempts": task.attempts[1 - MAX_STORED_ATTEMPTS :]}
    return update_claim(task.model_copy(update=queued), crashes=crashes, restart_at=restart_at)


def start_claim(task: Task, now: datetime) -> Task:
    """Return a stopped or failed claim at the end of the queue, with a new TTL. Any other claim is unchanged."""
    if not task.is_finished:
        return task
    old = get_claim_state(task)
    claim = ClaimState(
        options=old.options, endpoints=old.endpoints, started_at=now, first_attempt=task.next_attempt_number
    )
    attempts = tuple(a.model_copy(update={"is_retained": False}) for a in task.attempts[1 - MAX_STORED_ATTEMPTS :])
    cleared = {"error": None, "exit_code": None, "finished_at": None, "is_stop_requested": False}
    is_unbuilt = task.build and not task.build.architectures
    waiting = {"state": "blocked", "message": BUILDING} if is_unbuilt else {"state": "queued"}
    return task.model_copy(update={**cleared, **waiting, "claim": claim, "attempts": attempts})


def set_disk_limit(task: Task, storage_bytes: int | None) -> Task:
    """Return a stopped or failed claim with another disk limit. None, and any other claim, change nothing."""
    if storage_bytes is None or not task.is_finished:
        return task
    resources = task.spec.resources.model_copy(update={"storage_bytes": storage_bytes})
    return task.model_copy(update={"spec": task.spec.model_copy(update={"resources": resources})})


def evict_attempt(task: Task, number: int, cause: TaskError) -> Task:
    """Return the claim with its attempt given up, so that it moves. It is unchanged if that attempt has ended."""
    attempt = task.active_attempt
    return decide_attempt(task, "lost", cause) if attempt and attempt.number == number else task


def record_use(task: Task, now: datetime) -> Task:
    """Return the claim after traffic in one of its sessions or forwarded connections."""
    return task if task.is_stop_requested or task.is_finished else update_claim(task, idle_s=0.0, used_at=now)


def record_usage(task: Task, report: UsageReport, devices: Sequence[Device]) -> Task:
    """Return the claim with a provider's measurement added to its idle time, which any activity resets.

    Only measured time counts, so an outage of either node never brings a claim closer to being stopped.
    """
    claim, attempt = get_claim_state(task), task.active_attempt
    if not (attempt and claim.options.idle_timeout_s) or report.time == claim.measured_at:
        return task
    usage = next((each.usage for each in report.instances if each.name == attempt.instance), None)
    if usage is None or usage.cpu_millis is None:
        return task
    granted = {grant.device_id for grant in attempt.devices}
    is_active = (
        usage.cpu_millis >= IDLE_CPU_MILLIS
        or (usage.received_bytes_per_s or 0) + (usage.sent_bytes_per_s or 0) >= IDLE_BYTES_PER_S
        or any((each.utilization or 0) >= IDLE_GPU_UTILIZATION for each in devices if each.id in granted)
    )
    if is_active:
        return update_claim(task, idle_s=0.0, measured_at=None)
    # The interval may have begun before the container, or before its last use.
    since = max(filter(None, (attempt.started_at or report.time, claim.used_at)))
    unused_s = max((report.time - since).total_seconds(), 0)
    return update_claim(task, idle_s=claim.idle_s + min(report.over_s, unused_s), measured_at=report.time)


def stop_if_due(task: Task, now: datetime) -> Task:
    """Return the claim with a request to stop if it has expired or has been idle for too long."""
    claim, expires_at = get_claim_state(task), get_expiry(task)
    is_idle = claim.options.idle_timeout_s is not None and claim.idle_s >= claim.options.idle_timeout_s
    ending: ClaimEnding | None = "Expired" if expires_at and now >= expires_at else "Reclaimed" if is_idle else None
    if ending is None or task.is_finished or task.is_stop_requested:
        return task
    return request_stop(update_claim(task, ending=ending), now)


def get_expiry(task: Task) -> datetime | None:
    """Return when a claim expires, or None if it has no TTL."""
    ttl_s = get_claim_state(task).options.ttl_s
    return task.submitted_at + timedelta(seconds=ttl_s) if ttl_s else None


def get_phase(task: Task) -> ClaimPhase:
    """Return the phase of a claim's row."""
    if task.is_finished:
        return "Stopped" if task.state == "stopped" else "Failed"
    if task.is_stop_requested:
        return "Stopping"
    if (attempt := task.active_attempt) is None:
        return "Pending"
    return "Running" if task.state == "running" and not attempt.outcome else "Scheduled"


def describe_claim(task: Task, providers: Sequence[ProviderState]) -> Claim:
    """Return the public view of a claim's row."""
    claim, attempt = get_claim_state(task), task.active_attempt
    phase = get_phase(task)
    status = ClaimStatus(
        phase=phase,
        reason=_explain_phase(task, phase),
        error=task.error if phase == "Failed" else None,
        endpoints=() if task.is_stop_requested or task.is_finished else claim.endpoints,
        restarts=max(task.next_attempt_number - 1 - claim.first_attempt, 0),
        idle_s=claim.idle_s if claim.options.idle_timeout_s else None,
    )
    if attempt:
        names = (state.info.node_name for state in providers if state.info.id == attempt.provider_id)
        placed = {
            "node_name": next(names, attempt.provider_id),
            "provider_id": attempt.provider_id,
            "container_id": "" if attempt.outcome else attempt.instance_id,
            "devices": attempt.devices,
        }
        status = status.model_copy(update=placed)
    container = TaskSpec(**{name: getattr(task.spec, name) for name in CONTAINER_FIELDS})
    return Claim(
        id=task.id,
        project=task.project,
        actor=task.actor,
        spec=ClaimSpec(container=container, **dict(claim.options)),
        status=status,
        attempts=task.attempts,
        own_volume=task.own_volume,
        created_at=task.created_at,
        expires_at=get_expiry(task),
        finished_at=task.finished_at,
    )


def _has_crashed(attempt: TaskAttempt) -> bool:
    """Return whether the container ended or vanished by itself, rather than being moved or preempted."""
    code = attempt.error.code if attempt.error else ""
    if attempt.was_preempted or (code == "DeviceLost" and attempt.started_at):
        return False
    return attempt.outcome in ("succeeded", "failed") or code == "InstanceLost"


def _describe_end(task: Task) -> TaskError:
    """Return why the last container has ended, in the terms of a claim."""
    if (error := task.attempts[-1].error) is None:
        hint = "A claim's command must keep running, such as `sleep infinity`."
        return TaskError(code="InstanceExited", message="The container exited with code 0.", hint=hint)
    hint = error.hint.replace("iarnet tasks", "iarnet claims").replace("the task", "the claim")
    if error.code == "DiskLimitExceeded":
        hint = f"Raise the limit with `iarnet claims start {task.id} --storage SIZE`."
    message = error.message.replace("The task", "The container")
    return error.model_copy(update={"message": message, "hint": "" if "retries" in hint else hint})


def _describe_crash_loop(task: Task) -> TaskError:
    cause = _describe_end(task)
    return TaskError(
        code="CrashLoop",
        message=f"The container ended {MAX_CRASHES} times in a row within {STABLE_RUN_S:g} s. {cause.message}",
        where=cause.where or task.id,
        hint=cause.hint or f"See `iarnet claims logs {task.id}`.",
    )


def _explain_phase(task: Task, phase: ClaimPhase) -> str:
    claim = get_claim_state(task)
    if phase == "Failed":
        return task.error.message if task.error else ""
    if claim.ending == "Expired":
        return f"Its TTL of {format_uptime(claim.options.ttl_s or 0)} has passed."
    if claim.ending == "Reclaimed":
        return f"It was idle for {format_uptime(claim.idle_s)}."
    if task.is_stop_requested:
        return ""
    limit_s = claim.options.idle_timeout_s
    if phase == "Running" and limit_s and claim.idle_s >= limit_s * IDLE_WARNING_SHARE and not task.message:
        left = format_uptime(max(limit_s - claim.idle_s, 0))
        return f"It has been idle for {format_uptime(claim.idle_s)}, and is stopped in {left} unless it is used."
    ended = next((a for a in reversed(task.attempts) if a.outcome and a.number >= claim.first_attempt), None)
    cause = ended.error.message if ended and ended.error and phase != "Running" else ""
    return " ".join(filter(None, (cause, task.message)))
