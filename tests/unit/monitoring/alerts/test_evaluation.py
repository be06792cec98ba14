"""The lifecycle of alerts, their notifications and anomaly detection, on a manual clock."""

import math
import random
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from iarnet.models.alert import (
    AlertRecord,
    AlertTarget,
    DeliveryStatus,
    Notification,
    Receiver,
    ReceiverRecord,
    Silence,
)
from iarnet.models.alert_rule import USAGE_METRICS, AlertRule, AnomalyCondition
from iarnet.models.app import AppEvent
from iarnet.models.usage import METRICS
from iarnet.monitoring.alerts.anomalies import DAY_S, HOUR_S, compute_baselines, is_anomalous
from iarnet.monitoring.alerts.delivery import select_group
from iarnet.monitoring.alerts.evaluation import Observation, Sample, evaluate_rules, plan_notifications
from iarnet.monitoring.alerts.rules import RuleSet

START = datetime(2026, 3, 2, tzinfo=UTC)
WEB = AlertTarget(project="a", app="shop", component="web")
DISK = AlertTarget(node="one", subject="/")


class Timeline:
    """Successive evaluations with one receiver, of the project `a` by default."""

    def __init__(self, *rules: dict[str, Any], **receiver: Any) -> None:
        self.rules = RuleSet(map(AlertRule.model_validate, rules))
        self.receiver = Receiver(
            **{"id": "r", "project": "a", "name": "r", "scheme": "json", "secret": ""} | receiver
        )
        self.records: list[AlertRecord] = []
        self.silences: list[Silence] = []
        self.queue: list[Notification] = []
        self.projects = {"shop": "a", "blog": "b"}

    def at(self, seconds: float, *samples: Sample, events: Sequence[str] = ()) -> list[str]:
        """Evaluate, and return the new notifications. An event is `KIND APP [COMPONENT [JOB]]`."""
        now = START + timedelta(seconds=seconds)
        fields = ([*each.split(), "", "", ""][:4] for each in events)
        parsed = [
            AppEvent(id=n, time=now, message="text", kind=kind, app=app, component=component, data={"job": job})
            for n, (kind, app, component, job) in enumerate(fields, int(seconds))
        ]
        observation = Observation(time=now, projects=self.projects, samples=samples, events=parsed)
        receivers = [ReceiverRecord(self.receiver, DeliveryStatus(), 0, 0, 0)]
        records = evaluate_rules(self.rules, self.records, observation)
        records, notifications = plan_notifications(records, receivers, self.silences, now)
        self.records = [each for each in records if each.alert.state != "resolved"]
        self.queue += notifications
        return [f"{each.alert.state} {each.alert.rule}" for each in notifications]


def down(value: float | None, target: AlertTarget = WEB) -> Sample:
    return Sample("down_replicas", target, value)


def test_condition_must_hold_without_interruption() -> None:
    timeline = Timeline()
    for seconds, share in ((0, 0.5), (290, 0.5), (295, 0), (300, 0.5), (599, 0.5)):
        assert timeline.at(seconds, Sample("error_share", WEB, share)) == []
    assert timeline.at(600, Sample("error_share", WEB, 0.25)) == ["firing high-error-rate"]
    assert timeline.queue[0].alert.summary == "error_share is 0.25, above 0.05"


def test_flapping_is_one_alert() -> None:
    timeline = Timeline()
    sent = [each for n in range(10) for each in timeline.at(n * 30, down(1 - n % 2))]
    assert sent + timeline.at(329, down(0)) == ["firing component-down"]
    assert timeline.at(330, down(0)) == ["resolved component-down"]


def test_unknown_value_holds_an_alert_and_missing_data_ends_it_late() -> None:
    timeline = Timeline()
    assert timeline.at(0, down(None)) == []
    timeline.at(10, down(1))
    assert timeline.at(20, down(None)) + timeline.at(1000, down(None)) == []
    assert timeline.at(5000) + timeline.at(5119) == []
    assert timeline.at(5120) == ["resolved component-down"]


@pytest.mark.parametrize(
    ("fired", "resolved", "rule"),
    [
        ("instance.crash-loop shop web", "app.recovered shop", "crash-loop"),
        ("backup.failed shop", "backup.succeeded shop", "backup-failed"),
        ("change.rolled-back shop", "change.succeeded shop", "deployment-failed"),
        ("rollout.rolled-back shop", "rollout.promoted shop", "rollout-failed"),
    ],
)
def test_events_fire_once_and_resolve(fired: str, resolved: str, rule: str) -> None:
    timeline = Timeline()
    assert timeline.at(0, events=[fired, fired]) == [f"firing {rule}"]
    assert timeline.at(10, events=[fired, resolved.replace("shop", "blog")]) == []
    assert timeline.at(20, events=[resolved]) == [f"resolved {rule}"]
    assert timeline.at(30, events=[fired, resolved]) == [f"firing {rule}", f"resolved {rule}"]


def test_event_alert_expires_after_its_latest_event() -> None:
    timeline = Timeline()
    assert timeline.at(0, events=["job.failed shop report"]) == ["firing job-failed"]
    assert timeline.at(100, events=["job.failed shop report"]) == []
    assert timeline.at(30 * DAY_S + 99) == []
    assert timeline.at(30 * DAY_S + 100) == ["resolved job-failed"]


def test_failed_job_is_resolved_only_by_its_own_success() -> None:
    timeline = Timeline()
    failures = ["job.failed shop web report", "job.failed shop web cleanup"]
    assert timeline.at(0, events=failures) == ["firing job-failed"] * 2
    assert timeline.at(DAY_S, events=["job.succeeded shop web cleanup"]) == ["resolved job-failed"]
    assert [str(each.alert.target) for each in timeline.records] == ["shop/web report"]


def test_receiver_gets_only_its_project_and_severities() -> None:
    foreign = down(1, AlertTarget(project="b", app="blog", component="web"))
    assert Timeline().at(0, foreign) == []
    assert Timeline(project=None).at(0, foreign) == ["firing component-down"]
    assert Timeline(min_severity="critical").at(0, events=["change.failed shop"]) == []
    timeline, full = Timeline(), Sample("disk_percent", DISK, 99)
    assert timeline.at(0, full) + timeline.at(300, full) == []
    assert timeline.records[0].alert.state == "firing"


def test_rule_replaces_the_builtin_one_only_for_its_targets() -> None:
    rule = {"name": "component-down", "condition": {"type": "threshold", "metric": "down_replicas", "above": 1}}
    assert Timeline(rule | {"project": "a"}).at(0, down(1)) == []
    assert Timeline(rule | {"project": "b"}).at(0, down(1)) == ["firing component-down"]
    assert Timeline(rule | {"project": "a", "component": "db"}).at(0, down(1)) == ["firing component-down"]
    assert Timeline(rule | {"enabled": False}).at(0, down(2)) == []


def test_silence_holds_back_alerts_but_not_their_resolutions() -> None:
    timeline = Timeline()
    silences = timeline.silences = [Silence(id="0" * 12, project="a", app="shop", actor="ann", ends_at=START)]
    assert timeline.at(0, down(1), events=["change.failed shop", "change.succeeded shop"]) == []
    timeline.silences = [silences[0].model_copy(update={"project": "b"})]
    assert timeline.at(10, down(1)) == ["firing component-down"]
    timeline.silences, timeline.projects = silences, {}
    assert timeline.at(20) == ["resolved component-down"]


def test_group_has_one_application_and_one_state() -> None:
    timeline = Timeline(project=None)
    kinds = ("change.failed shop", "backup.failed blog", "backup.failed shop", "change.succeeded shop")
    for n, event in enumerate((*kinds, "change.failed shop")):
        timeline.at(n, events=[event])
    assert select_group(timeline.queue) == [timeline.queue[0], timeline.queue[2]]


def test_every_usage_metric_has_a_baseline() -> None:
    assert USAGE_METRICS == METRICS
    assert all(compute_baselines(metric, dict.fromkeys(range(24), 0), {}, 0)[0].deviation for metric in METRICS)


def test_office_hours_are_normal_and_the_same_load_at_night_is_not() -> None:
    noise, condition = random.Random(1), AnomalyCondition(type="anomaly", metric="requests_per_s")

    def load(time_s: int) -> float:
        return (200 if 9 <= time_s % DAY_S / HOUR_S < 17 else 10) * math.exp(noise.gauss(0, 0.05))

    def check(now_s: int, value: float, days: int = 8) -> bool:
        recent = {time: load(time) for time in range(now_s - DAY_S, now_s, 300)}
        hourly = {time: load(time) for time in range(now_s // HOUR_S * HOUR_S - days * DAY_S, now_s, HOUR_S)}
        return is_anomalous(condition, value, compute_baselines("requests_per_s", recent, hourly, now_s))

    today = 10 * DAY_S
    assert not any(check(time, load(time)) for time in range(today, today + DAY_S, 900))
    assert check(today + 3 * HOUR_S, 200)
    assert check(today + 12 * HOUR_S, 600)
    assert check(today + 12 * HOUR_S, 0), "an outage during the day"
    assert check(today + 12 * HOUR_S, 200, days=1), "the daily pattern is unknown at first"
    assert compute_baselines("requests_per_s", dict.fromkeys(range(23), 1), {}, today) == ()
