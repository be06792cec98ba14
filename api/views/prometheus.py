"""Gateway traffic and task counts in the Prometheus text exposition format."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from prometheus_client import generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

from iarnet.models.task import TASK_STATES, TaskState
from iarnet.models.traffic import ServiceTraffic

METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"


def render_metrics(traffic: Iterable[ServiceTraffic], *, up: bool) -> str:
    """Render traffic statistics for a Prometheus scrape. `up` is whether the gateway reported them."""
    return generate_latest(_TrafficCollector(list(traffic), up)).decode()


def render_task_metrics(counts: Mapping[TaskState, int]) -> str:
    """Render the number of stored tasks in every state for a Prometheus scrape."""
    return generate_latest(_TaskCollector(counts)).decode()


@dataclass(frozen=True)
class _TaskCollector(Collector):
    counts: Mapping[TaskState, int]

    def collect(self) -> Iterator[Metric]:
        tasks = GaugeMetricFamily("iarnet_tasks", "Stored tasks, including finished ones.", labels=["state"])
        for state in TASK_STATES:
            tasks.add_metric([state], self.counts.get(state, 0))
        yield tasks


@dataclass(frozen=True)
class _TrafficCollector(Collector):
    traffic: Sequence[ServiceTraffic]
    up: bool

    def collect(self) -> Iterator[Metric]:
        yield GaugeMetricFamily("iarnet_gateway_up", "Whether the gateway reports its statistics.", int(self.up))
        # Routes have their own families, because their requests are already counted for their components.
        yield from _build_families("iarnet", ("app", "component"), [t for t in self.traffic if not t.route])
        yield from _build_families(
            "iarnet_route", ("app", "component", "route"), [t for t in self.traffic if t.route]
        )


def _build_families(prefix: str, labels: Sequence[str], traffic: Iterable[ServiceTraffic]) -> list[Metric]:
    """Return the metric families that have samples. Unknown values are omitted."""

    def counter(name: str, description: str, *extra_labels: str) -> CounterMetricFamily:
        return CounterMetricFamily(f"{prefix}_{name}", description, labels=[*labels, *extra_labels])

    requests = counter("requests", "Completed requests, and TCP connections (code_class tcp).", "code_class")
    errors = counter("errors", "Failed requests and TCP connections.")
    durations = HistogramMetricFamily(f"{prefix}_request_duration_seconds", "HTTP request duration.", labels=labels)
    received = counter("received_bytes", "Bytes received by instances.")
    sent = counter("sent_bytes", "Bytes sent by instances.")
    active = GaugeMetricFamily(f"{prefix}_open_connections", "Open connections to instances.", labels=labels)
    connections = counter("connections", "Connections opened to instances.")
    for stats in traffic:
        values = [getattr(stats, label) for label in labels]
        for code_class, count in stats.requests.items():
            requests.add_metric([*values, code_class], count)
        if stats.durations_total:
            buckets = [(f"{bound_s:g}", count) for bound_s, count in stats.durations.items()]
            durations.add_metric(values, [*buckets, ("+Inf", stats.durations_total)], stats.durations_s)
        for family, value in (
            (errors, stats.errors_total),
            (received, stats.received_bytes),
            (sent, stats.sent_bytes),
            (active, stats.connections),
            (connections, stats.connections_total),
        ):
            if value is not None:
                family.add_metric(values, value)
    return [family for family in (requests, errors, durations, received, sent, active, connections) if family.samples]
