"""One evaluation of the alert rules, as a pure function of the open alerts and an observation (decision 0217)."""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from iarnet.models.alert import Alert, AlertRecord, AlertTarget, Notification, ReceiverRecord, Silence
from iarnet.models.alert_rule import AlertRule, AnomalyCondition, EventCondition, Metric, ThresholdCondition
from iarnet.models.app import AppEvent
from iarnet.models.quantity import format_size
from iarnet.models.workload import is_task_app
from iarnet.monitoring.alerts.anomalies import Baseline, is_anomalous
from iarnet.monitoring.alerts.rules import RuleSet

MAX_QUEUED = 10_000
"""With this many queued notifications, a receiver gets further alerts only if they still fire once there is room."""

_MAX_SUMMARY_LENGTH = 300
# A node that has just restarted has no measurements yet, which must not resolve its alerts.
_NO_DATA_GRACE_S = 120.0
_SEEN_INTERVAL = timedelta(minutes=5)

_Key = tuple[str, AlertTarget]
"""The name of a rule, and a target."""


class Sample(NamedTuple):
    """The value of a metric. None means that it cannot be judged now, so an alert stays as it is."""

    metric: Metric
    target: AlertTarget
    value: float | None
    summary: str = ""
    baselines: Sequence[Baseline] = ()


@dataclass(frozen=True, kw_only=True)
class Observation:
    """The samples and events of one evaluation.

    Attributes:
        projects: The project of each existing application.
        events: The events since the previous evaluation, oldest first.
    """

    time: datetime
    projects: Mapping[str, str] = field(default_factory=dict)
    samples: Sequence[Sample] = ()
    events: Sequence[AppEvent] = ()


def evaluate_rules(rules: RuleSet, records: Sequence[AlertRecord], observation: Observation) -> list[AlertRecord]:
    """Return the alerts that were just resolved, in order, followed by the open ones."""
    return _Evaluation(rules, records, observation).run()


def plan_notifications(
    records: Sequence[AlertRecord], receivers: Sequence[ReceiverRecord], silences: Sequence[Silence], now: datetime
) -> tuple[list[AlertRecord], list[Notification]]:
    """Return the records with their receivers, and the notifications that these have not had yet.

    A receiver that was told of an alert is told of its resolution, even during a silence. An alert that fired and was
    resolved within one evaluation gets both notifications.
    """
    updated: list[AlertRecord] = []
    notifications: list[Notification] = []
    for record in records:
        alert = record.alert
        is_news = alert.state == "firing" or record.is_unannounced
        added = [
            each.receiver.id
            for each in (receivers if is_news and not any(s.matches(alert) for s in silences) else ())
            if each.receiver.accepts(alert) and each.receiver.id not in record.notified and each.queued < MAX_QUEUED
        ]
        firing = alert.model_copy(update={"state": "firing", "resolved_at": None, "resolution": ""})
        notified = (*record.notified, *added)
        notifications += (Notification(receiver_id=id, queued_at=now, alert=firing) for id in added)
        if alert.state == "resolved":
            notifications += (Notification(receiver_id=id, queued_at=now, alert=alert) for id in notified)
        updated.append(record.model_copy(update={"notified": notified, "is_unannounced": False}))
    return updated, notifications


class _Evaluation:
    def __init__(self, rules: RuleSet, records: Sequence[AlertRecord], observation: Observation) -> None:
        self._rules = rules
        self._observation = observation
        self._now = observation.time
        self._open = {(each.alert.rule, each.alert.target): each for each in records}
        self._resolved: list[AlertRecord] = []

    def run(self) -> list[AlertRecord]:
        self._resolve_obsolete()
        for event in self._observation.events:
            self._apply_event(event)
        sampled = {key for sample in self._observation.samples for key in self._apply_sample(sample)}
        for key in [key for key in self._open if key not in sampled]:
            self._apply_absence(key)
        return [*self._resolved, *self._open.values()]

    def _resolve_obsolete(self) -> None:
        for key, record in list(self._open.items()):
            target = record.alert.target
            if target.app and self._observation.projects.get(target.app) != target.project:
                self._resolve(key, "The application was deleted.")
            elif self._find_rule(record) is None:
                self._resolve(key, "The rule was changed or removed.")

    def _apply_event(self, event: AppEvent) -> None:
        if not event.app or is_task_app(event.app):
            # Each target of the node's own backup has its own alert.
            target = AlertTarget(
                subject=str(event.data.get("target", "")) if event.kind.startswith("backup.") else ""
            )
        elif project := self._observation.projects.get(event.app):
            # Each job has its own alert, so that the success of one does not hide the failure of another.
            job = str(event.data.get("job", "")) if event.kind.startswith("job.") else ""
            target = AlertTarget(project=project, app=event.app, component=event.component, subject=job)
        else:
            return
        for key, record in list(self._open.items()):
            if record.source == "events" and self._is_resolved_by(record, event, target):
                self._resolve(key, _shorten(event.message))
        for rule in self._rules.select(target, "events"):
            if isinstance(rule.condition, EventCondition) and _matches(event, rule.condition.events):
                key = (rule.name, target)
                self._open.setdefault(key, self._build_record(rule, target, f"event {event.id}"))
                self._fire(key, event.message)

    def _is_resolved_by(self, record: AlertRecord, event: AppEvent, target: AlertTarget) -> bool:
        own = record.alert.target
        if own.app != target.app or (own.component and target.component not in ("", own.component)):
            return False
        if own.subject and target.subject not in ("", own.subject):
            return False
        condition = rule.condition if (rule := self._find_rule(record)) else None
        return isinstance(condition, EventCondition) and _matches(event, condition.resolved_by)

    def _apply_sample(self, sample: Sample) -> Iterator[_Key]:
        for rule in self._rules.select(sample.target, sample.metric):
            key, condition = (rule.name, sample.target), rule.condition
            assert not isinstance(condition, EventCondition), "selected by its metric"
            yield key
            if key in self._open and self._now - self._open[key].seen_at > _SEEN_INTERVAL:
                self._update(key, seen_at=self._now)
            if sample.value is None:
                continue
            if summary := _describe_violation(condition, sample, sample.value):
                self._hold(rule, key, summary, condition.for_s)
            elif key in self._open:
                self._clear(key, condition.keep_firing_s, "")

    def _apply_absence(self, key: _Key) -> None:
        """Handle an open alert for which there is no sample."""
        record = self._open[key]
        rule = self._find_rule(record)
        assert rule, "obsolete alerts have been resolved"
        condition, age = rule.condition, self._now - record.seen_at
        if isinstance(condition, EventCondition):
            if condition.expiry_s and age.total_seconds() >= condition.expiry_s:
                self._resolve(key, "It expired without a further event.")
        else:
            self._clear(key, max(condition.keep_firing_s, _NO_DATA_GRACE_S), "It is no longer measured.")

    def _hold(self, rule: AlertRule, key: _Key, summary: str, for_s: float) -> None:
        """Note that a condition holds, and fire once it has held for long enough."""
        if key not in self._open:
            self._open[key] = self._build_record(rule, key[1], self._now.isoformat(), summary)
        alert = self._open[key].alert
        self._update(key, clear_since=None)
        if alert.state == "pending" and (self._now - alert.started_at).total_seconds() >= for_s:
            self._fire(key, summary)

    def _fire(self, key: _Key, summary: str) -> None:
        record = self._open[key]
        alert = record.alert.model_copy(update={"state": "firing", "summary": _shorten(summary)})
        is_unannounced = record.is_unannounced or record.alert.state == "pending"
        self._update(key, alert=alert, seen_at=self._now, is_unannounced=is_unannounced)

    def _clear(self, key: _Key, keep_firing_s: float, resolution: str) -> None:
        """Note that a condition does not hold, and resolve once that has lasted for long enough."""
        record = self._open[key]
        since = record.clear_since or self._now
        if record.alert.state == "pending" or (self._now - since).total_seconds() >= keep_firing_s:
            self._resolve(key, resolution)
        else:
            self._update(key, clear_since=since)

    def _resolve(self, key: _Key, resolution: str) -> None:
        """Resolve a firing alert, or drop a pending one."""
        record = self._open.pop(key)
        if record.alert.state == "firing":
            ended = {"state": "resolved", "resolved_at": self._now, "resolution": resolution}
            self._resolved.append(record.model_copy(update={"alert": record.alert.model_copy(update=ended)}))

    def _update(self, key: _Key, **changes: Any) -> None:
        self._open[key] = self._open[key].model_copy(update=changes)

    def _find_rule(self, record: AlertRecord) -> AlertRule | None:
        candidates = self._rules.select(record.alert.target, record.source)
        return next((rule for rule in candidates if rule.name == record.alert.rule), None)

    def _build_record(self, rule: AlertRule, target: AlertTarget, cause: str, summary: str = "") -> AlertRecord:
        alert = Alert(
            id=hashlib.sha256(f"{rule.name} {target.model_dump_json()} {cause}".encode()).hexdigest()[:12],
            rule=rule.name,
            severity=rule.severity,
            target=target,
            state="pending",
            summary=_shorten(summary),
            description=rule.description,
            started_at=self._now,
        )
        return AlertRecord(alert=alert, source=rule.source, seen_at=self._now)


def _matches(event: AppEvent, patterns: Sequence[str]) -> bool:
    return any(fnmatchcase(event.kind, pattern) for pattern in patterns)


def _describe_violation(condition: ThresholdCondition | AnomalyCondition, sample: Sample, value: float) -> str:
    """Return the summary of an alert, or "" if the condition does not hold."""
    if isinstance(condition, AnomalyCondition):
        if not is_anomalous(condition, value, sample.baselines):
            return ""
        relation, reference = "usually about", sample.baselines[0].median
    elif condition.above is not None and value > condition.above:
        relation, reference = "above", condition.above
    elif condition.below is not None and value < condition.below:
        relation, reference = "below", condition.below
    else:
        return ""
    metric = sample.metric
    return sample.summary or f"{metric} is {_format(metric, value)}, {relation} {_format(metric, reference)}"


def _format(metric: str, value: float) -> str:
    return format_size(int(value)) if "bytes" in metric else f"{value:.4g}"


def _shorten(text: str) -> str:
    line = " ".join("".join(c if c.isprintable() else " " for c in text[: 2 * _MAX_SUMMARY_LENGTH]).split())
    return line if len(line) <= _MAX_SUMMARY_LENGTH else f"{line[: _MAX_SUMMARY_LENGTH - 1]}…"
