"""Restarts, moves, stops, starts, expiry and idle time of claims."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from iarnet.models.claim import ClaimSpec, ClaimStatus
from iarnet.models.claim_state import ClaimEndpoint
from iarnet.models.devices import Device, DeviceGrant
from iarnet.models.task import Task, TaskError, TaskOutcome, TaskSpec
from iarnet.models.task_source import TaskBuild
from iarnet.models.usage import InstanceReading, Usage, UsageReport
from iarnet.scheduling.queue import claim_lifecycle as claims
from iarnet.scheduling.queue.task_lifecycle import begin_attempt, decide_attempt, mark_running, request_stop

NOW = datetime(2026, 1, 1, tzinfo=UTC)
EXITED = TaskError(code="InstanceExited", message="The task exited with code 1.")


def build_claim(**options: Any) -> Task:
    return claims.build_claim_row(ClaimSpec(container=TaskSpec(image="busybox"), **options), "key", "me", NOW)


def start(claim: Task) -> Task:
    return mark_running(begin_attempt(claim, "p", NOW), NOW).update_attempt(devices=(DeviceGrant(device_id="gpu0"),))


def run(claim: Task, outcome: TaskOutcome = "failed", error: TaskError | None = EXITED, run_s: float = 0) -> Task:
    return claims.end_claim_attempt(decide_attempt(start(claim), outcome, error), NOW + timedelta(seconds=run_s))


def get_status(claim: Task) -> ClaimStatus:
    return claims.describe_claim(claim, []).status


def measure(claim: Task, at_s: float, utilization: float | None = None, **usage: float | None) -> Task:
    reading = InstanceReading(
        name=claim.attempts[-1].instance, app="a", component="c", replica=1, usage=Usage(**{"cpu_millis": 1} | usage)
    )
    time = NOW + timedelta(seconds=at_s)
    report = UsageReport(kind="provider", source="p", time=time, over_s=10, instances=(reading,))
    devices = [Device(id="gpu0", utilization=utilization), Device(id="gpu1", utilization=1)]
    return claims.stop_if_due(claims.record_usage(claim, report, devices), time)


@pytest.mark.parametrize(("outcome", "error"), [("failed", EXITED), ("succeeded", None)])
def test_pause_doubles_until_the_crash_loop_fails_the_claim(outcome: TaskOutcome, error: TaskError | None) -> None:
    claim = build_claim()
    for pause_s in (1, 2, 4, 8):
        claim = run(claim, outcome, error)
        assert claims.get_claim_state(claim).restart_at == NOW + timedelta(seconds=pause_s)
        assert (get_status(claim).phase, get_status(claim).reason[:20]) == ("Pending", "The container exited")
    status = get_status(run(claim, outcome, error))
    assert (status.phase, status.error and status.error.code) == ("Failed", "CrashLoop")


@pytest.mark.parametrize(
    ("outcome", "code", "run_s"),
    [("failed", "InstanceExited", 60), ("lost", "ProviderUnavailable", 0), ("failed", "DeviceLost", 0)],
)
def test_moves_and_rare_crashes_never_fail_it_or_grow_it(outcome: TaskOutcome, code: str, run_s: float) -> None:
    claim = build_claim()
    for _ in range(30):
        claim = run(claim, outcome, TaskError(code=code, message=""), run_s)
    running = start(claim)
    assert [each.number for each in running.attempts] == [*range(22, 32)]
    assert (running.attempts[-1].instance.endswith("-31"), get_status(running).restarts) == (True, 30)


def test_only_the_first_container_fails_it_by_not_starting() -> None:
    def fail_to_start(claim: Task) -> ClaimStatus:
        error = TaskError(code="ImageUnavailable", message="No such image.")
        return get_status(
            claims.end_claim_attempt(decide_attempt(begin_attempt(claim, "p", NOW), "failed", error), NOW)
        )

    first, later = fail_to_start(build_claim()), fail_to_start(run(build_claim()))
    assert (first.phase, first.reason, later.phase) == ("Failed", "No such image.", "Pending")


def test_eviction_spares_a_newer_container() -> None:
    claim = start(run(build_claim()))
    assert claims.evict_attempt(claim, 1, EXITED) == claim
    assert claims.evict_attempt(claim, 2, EXITED).attempts[-1].outcome == "lost"


def test_ttl_stops_a_waiting_and_a_running_claim_but_does_not_explain_a_users_stop() -> None:
    claim, due, expired = build_claim(ttl_s=60), NOW + timedelta(seconds=60), "Its TTL of 1m0s has passed."
    assert claims.stop_if_due(claim, due - timedelta(seconds=1)) == claim
    assert get_status(claims.stop_if_due(claim, due)).reason == expired
    for running, reason in ((start(claim), expired), (request_stop(start(claim), NOW), "")):
        stopping = claims.stop_if_due(running, due)
        ended = get_status(claims.end_claim_attempt(decide_attempt(stopping, "stopped"), due))
        assert (get_status(stopping).phase, ended.phase, ended.reason) == ("Stopping", "Stopped", reason)


def test_start_renews_the_ttl_and_keeps_the_ports() -> None:
    endpoints = (ClaimEndpoint(port=22, node="n", host_ip="127.0.0.1", host_port=2222),)
    due = NOW + timedelta(seconds=60)
    stopping = claims.stop_if_due(start(claims.update_claim(build_claim(ttl_s=60), endpoints=endpoints)), due)
    assert claims.start_claim(stopping, due) == stopping
    started = claims.start_claim(claims.end_claim_attempt(decide_attempt(stopping, "stopped", EXITED), due), due)
    assert get_status(claims.stop_if_due(started, due)) == ClaimStatus(phase="Pending", endpoints=endpoints)
    assert (claims.get_expiry(started), get_status(start(started)).restarts) == (due + timedelta(seconds=60), 0)


def test_failed_claim_starts_like_a_new_one() -> None:
    claim = build_claim()
    for _ in range(3):
        for _ in range(claims.MAX_CRASHES):
            assert not claim.is_finished
            claim = run(claim)
        assert get_status(claim).phase == "Failed"
        claim = claims.start_claim(claim, NOW)
    refused = claims.end_claim_attempt(decide_attempt(begin_attempt(claim, "p", NOW), "failed", EXITED), NOW)
    assert (refused.state, [each.number for each in refused.attempts]) == ("failed", [*range(7, 17)])


def test_claim_that_was_stopped_during_its_build_is_built_at_its_start() -> None:
    stopped = request_stop(build_claim().model_copy(update={"build": TaskBuild()}), NOW)
    assert claims.start_claim(stopped, NOW).awaits_build


def test_idle_time_counts_from_the_last_use_and_the_reason_warns() -> None:
    idle = measure(start(build_claim(idle_timeout_s=30)), 10)
    warned = measure(idle, 20)
    assert get_status(idle).reason == ""
    assert get_status(warned).reason == "It has been idle for 20s, and is stopped in 10s unless it is used."
    used = get_status(measure(claims.record_use(warned, NOW + timedelta(seconds=27)), 30))
    assert (used.phase, used.idle_s, used.reason) == ("Running", 3, "")


@pytest.mark.parametrize("activity", [{"cpu_millis": 50}, {"sent_bytes_per_s": 256}, {"utilization": 0.05}])
def test_any_activity_resets_the_idle_time(activity: dict[str, float]) -> None:
    idle = measure(start(build_claim(idle_timeout_s=20)), 10)
    assert (get_status(idle).idle_s, get_status(measure(idle, 20, **activity)).idle_s) == (10, 0)
    assert get_status(measure(idle, 20)).reason == "It was idle for 20s."


def test_only_measured_time_is_idle_time() -> None:
    claim = measure(start(build_claim(idle_timeout_s=100)), 4)
    claim = measure(measure(claim, 4), 5000, cpu_millis=None)
    assert get_status(measure(claim, 5010)).idle_s == 14
