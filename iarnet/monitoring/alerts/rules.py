"""The built-in alert rules, and the choice of the rules that apply to a target."""

from collections.abc import Iterable, Sequence

from iarnet.models.alert import AlertTarget
from iarnet.models.alert_rule import (
    AlertRule,
    AnomalyCondition,
    Condition,
    EventCondition,
    Metric,
    Severity,
    ThresholdCondition,
)

_DAY_S = 86_400


def _build_rule(name: str, severity: Severity, condition: Condition, description: str) -> AlertRule:
    return AlertRule(name=name, severity=severity, condition=condition, description=description, is_builtin=True)


def _above(metric: Metric, threshold: float, *, for_s: float = 0) -> ThresholdCondition:
    return ThresholdCondition(type="threshold", metric=metric, above=threshold, for_s=for_s)


def _after(*events: str, until: tuple[str, ...], expires_after_s: float | None = _DAY_S) -> EventCondition:
    return EventCondition(type="event", events=events, resolved_by=until, expires_after_s=expires_after_s)


BUILTIN_RULES = (
    _build_rule(
        "backup-failed",
        "critical",
        _after(
            "backup.failed",
            "backup.partial",
            "backup.missed",
            until=("backup.succeeded",),
            expires_after_s=30 * _DAY_S,
        ),
        "See `iarnet backups ls`.",
    ),
    _build_rule(
        "backup-verification-failed",
        "critical",
        _after(
            "verification.failed",
            "verification.missed",
            until=("verification.succeeded",),
            expires_after_s=30 * _DAY_S,
        ),
        "See `iarnet backups ls`.",
    ),
    _build_rule(
        "certificate-expiring",
        "warning",
        ThresholdCondition(type="threshold", metric="certificate_days_left", below=14),
        "See `iarnet domains ls`.",
    ),
    _build_rule("component-down", "critical", _above("down_replicas", 0), "See `iarnet status` and `iarnet logs`."),
    _build_rule("controller-failing", "warning", _above("controller_failing", 0), "See the node's log."),
    _build_rule(
        "crash-loop",
        "critical",
        _after("instance.crash-loop", until=("app.recovered", "change.succeeded"), expires_after_s=None),
        "See `iarnet logs`.",
    ),
    _build_rule(
        "database-lagging", "warning", _above("replication_lag_bytes", 64 * 2**20, for_s=300), "See `iarnet status`."
    ),
    _build_rule("database-member-missing", "warning", _above("missing_members", 0, for_s=60), "See `iarnet status`."),
    # A failover takes less time than this.
    _build_rule("database-not-writable", "critical", _above("writes_refused", 0, for_s=30), "See `iarnet status`."),
    _build_rule(
        "deployment-failed",
        "warning",
        _after("change.failed", "change.rolled-back", "push.failed", until=("change.succeeded",)),
        "See `iarnet apps events`.",
    ),
    _build_rule("disk-filling", "warning", _above("disk_percent", 85, for_s=300), "Free space on the file system."),
    _build_rule("high-error-rate", "warning", _above("error_share", 0.05, for_s=300), "See `iarnet logs`."),
    _build_rule(
        "job-failed",
        "warning",
        _after("job.failed", until=("job.succeeded",), expires_after_s=30 * _DAY_S),
        "See `iarnet tasks jobs`.",
    ),
    _build_rule(
        "latency-anomaly",
        "warning",
        AnomalyCondition(type="anomaly", metric="p95_s", direction="above", for_s=600),
        "See `iarnet apps metrics`.",
    ),
    _build_rule("node-lost", "critical", _above("peer_down", 0, for_s=30), "See `iarnet network peers ls`."),
    _build_rule("process-lost", "critical", _above("process_down", 0, for_s=30), "See `iarnet doctor`."),
    _build_rule(
        "provider-unreachable", "critical", _above("provider_down", 0, for_s=60), "See `iarnet providers ls`."
    ),
    _build_rule("receiver-failing", "warning", _above("receiver_failures", 2), "See `iarnet alerts receivers ls`."),
    _build_rule(
        "rollout-failed",
        "warning",
        _after("rollout.rolled-back", until=("rollout.promoted",)),
        "See `iarnet apps events`.",
    ),
    _build_rule(
        "storage-exceeded",
        "warning",
        _above("storage_percent", 100),
        "Delete data, or raise the component's `storage`.",
    ),
)


class RuleSet:
    """The built-in rules together with the stored ones."""

    def __init__(self, stored: Iterable[AlertRule] = ()) -> None:
        self._by_project: dict[str | None, dict[str, AlertRule]] = {}
        self._apps: set[str | None] = set()
        self._components: set[str | None] = set()
        self._selections: dict[tuple[str | None, ...], Sequence[AlertRule]] = {}
        for rule in stored:
            self._by_project.setdefault(rule.project, {})[rule.name] = rule
            self._apps.add(rule.app)
            self._components.add(rule.component)

    def list_rules(self) -> list[AlertRule]:
        """Return the rules by name and project, without the built-in ones that a rule of the node fully replaces."""
        stored = [rule for named in self._by_project.values() for rule in named.values()]
        replaced = {rule.name for rule in stored if not (rule.project or rule.app or rule.component)}
        rules = [*(rule for rule in BUILTIN_RULES if rule.name not in replaced), *stored]
        return sorted(rules, key=lambda rule: (rule.name, rule.project or ""))

    def find(self, project: str | None, name: str) -> AlertRule | None:
        """Return a project's rule of this name, or else the node's or the built-in one."""
        return next(
            (rule for layer in reversed(self._list_layers(project)) for rule in layer if rule.name == name), None
        )

    def select(self, target: AlertTarget, source: str) -> Sequence[AlertRule]:
        """Return the enabled rules on a metric, or on `events`, that apply to a target.

        A rule hides the wider one of the same name only for the applications and components that it names.
        """
        # Most targets are named by no rule, and share the selection of their project.
        app = target.app if target.app in self._apps else None
        component = target.component if target.component in self._components else None
        if (key := (target.project, app, component, source)) not in self._selections:
            named = {
                rule.name: rule
                for layer in self._list_layers(target.project)
                for rule in layer
                if rule.app in (None, app) and rule.component in (None, component)
            }
            self._selections[key] = [rule for rule in named.values() if rule.enabled and rule.source == source]
        return self._selections[key]

    def _list_layers(self, project: str | None) -> list[Iterable[AlertRule]]:
        """Return the built-in rules, those of the node, and those of a project."""
        return [
            BUILTIN_RULES,
            *(self._by_project.get(scope, {}).values() for scope in dict.fromkeys((None, project))),
        ]
