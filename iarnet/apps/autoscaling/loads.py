"""The load of components, from the usage that providers and gateways report to the store."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from iarnet.apps.autoscaling.decisions import HISTORY_STEP_S, Load, list_forecast_steps, predict_increase
from iarnet.models.autoscaler import ScalingMetric, ScalingPolicy
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderState
from iarnet.models.usage import UsageReport
from iarnet.store.base import Store

_WARM_UP = timedelta(seconds=30)
"""A program's start takes CPU time that says nothing about its load."""

_USAGE_FIELDS: dict[ScalingMetric, str] = {
    "cpu_percent": "cpu_millis",
    "memory_percent": "memory_bytes",
    "requests_per_s": "requests_per_s",
}


@dataclass(frozen=True)
class LoadReader:
    """Reads loads at the time `now`. `reports` are the current ones, and `providers` all that are stored."""

    store: Store
    reports: Sequence[UsageReport]
    providers: Sequence[ProviderState]
    now: datetime

    @classmethod
    async def load(cls, store: Store, now: datetime) -> "LoadReader":
        """Read what all components share."""
        reports = [report for report in await store.usage.list_reports() if report.is_current(now)]
        return cls(store, reports, await store.providers.list_states(), now)

    async def read(self, app: str, component: Component, policy: ScalingPolicy) -> dict[ScalingMetric, Load]:
        """Return the load of each metric that has a target and at least one measurement."""
        # Those on a lost machine keep their records until it returns, but have no share of the load.
        lost = {state.info.id for state in self.providers if state.status == "unreachable"}
        recorded = await self.store.instances.list(app=app)
        instances = [i for i in recorded if i.component == component.name and i.provider_id not in lost]
        loads: dict[ScalingMetric, Load] = {}
        for metric in policy.targets:
            if metric == "requests_per_s":
                values, is_complete = self._list_request_rates(app, component.name, instances)
            else:
                values = self._list_instance_usage(metric, instances)
                is_complete = len(values) >= max(component.replicas, sum(i.state == "running" for i in instances))
                if metric == "memory_percent":  # the two sides of a rollout divide the work, but not the memory
                    values = sorted(values)[-component.replicas :]
            if values:
                is_predicted = policy.predictive and metric != "memory_percent"
                increase = await self._predict_increase(app, component.name, metric) if is_predicted else 0.0
                unit = _get_unit(metric, component)
                loads[metric] = Load(sum(values) / unit, is_complete, increase / unit)
        return loads

    def _list_instance_usage(self, metric: ScalingMetric, instances: Sequence[Instance]) -> list[float]:
        started = {(i.provider_id, i.name): i.started_at for i in instances if i.state == "running"}
        return [
            value
            for report in self.reports
            for reading in report.instances
            if (key := (report.source, reading.name)) in started
            and (metric != "cpu_percent" or _is_warm(started[key], report))
            and (value := getattr(reading.usage, _USAGE_FIELDS[metric])) is not None
        ]

    def _list_request_rates(
        self, app: str, component: str, instances: Sequence[Instance]
    ) -> tuple[list[float], bool]:
        """Return the rate at each node's gateways, and whether those in front of all instances have reported."""
        rates = {
            report.source: reading.usage.requests_per_s
            for report in self.reports
            for reading in report.traffic
            if (reading.app, reading.component) == (app, component) and reading.usage.requests_per_s is not None
        }
        reporting = {report.source for report in self.reports if report.kind == "gateway"}
        covered = {s.info.id for s in self.providers if s.status == "active" and s.info.home in reporting}
        return [*rates.values()], all(instance.provider_id in covered for instance in instances)

    async def _predict_increase(self, app: str, component: str, metric: ScalingMetric) -> float:
        steps, field = list_forecast_steps(self.now), _USAGE_FIELDS[metric]
        totals: dict[int, float] = defaultdict(float)
        for point in await self.store.usage.list_app_history(app, HISTORY_STEP_S, steps.start, steps.stop):
            if point.series == component and field in point.values:
                totals[point.start_s] += point.values[field]
        return predict_increase(totals, self.now)


def _get_unit(metric: ScalingMetric, component: Component) -> float:
    """Return the amount of usage that makes one unit of a metric's target."""
    if metric == "requests_per_s":
        return 1.0
    return (component.resources.cpu_millis if metric == "cpu_percent" else component.resources.memory_bytes) / 100


def _is_warm(started_at: datetime | None, report: UsageReport) -> bool:
    return started_at is None or started_at + _WARM_UP <= report.time
