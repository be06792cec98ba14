"""Parsing of Envoy's stats into traffic statistics for components and routes. No I/O.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/upstream/cluster_manager/cluster_stats and, for
routes, https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/http/http_filters/router_filter#statistics.
"""

import re
from bisect import bisect_right
from collections import Counter, deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import accumulate
from operator import itemgetter

from iarnet.models.traffic import PortProtocol, RecentTraffic, ResponseCounts, Service, ServiceTraffic

LATENCY_BUCKETS_MS = (1, 2, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000)
"""Upper bounds of the reported latency buckets. Each coincides with a boundary between two of Envoy's bins."""

SAMPLE_INTERVAL_S = 15.0
_WINDOW_SAMPLES = 4
_MIN_WINDOW_S = 5.0  # the interval at which Envoy merges its threads' histograms

_RESPONSE_STATS = "rq_101|rq_[2345]xx|rq_time"
_CONNECTION_STATS = "rq_total|cx_active|cx_total|cx_rx_bytes_total|cx_tx_bytes_total"
_CONNECT_FAILURE_STATS = "cx_none_healthy|cx_connect_attempts_exceeded"
_CLUSTER = re.compile(r"cluster\.(?P<service>[^.@]+)(@r(?P<revision>[0-9]+))?(@[a-z0-9]+)*\.(upstream_)?(?P<what>.+)")
_ROUTE = re.compile(r"vhost\.(?P<app>[^/.]+)/(?P<component>[^/.]+)\.route\.(?P<route>[^.]+)\.upstream_(?P<what>.+)")
_BIN = re.compile(r"([0-9.e+]+),([0-9.e+]+):(\d+)")

_StatMapping = Mapping[str, tuple[str, ...]]
"""Maps each Envoy stat to the counters that it contributes to."""

_CONNECTION_COUNTERS = {
    "cx_active": "connections",
    "cx_total": "connections_total",
    "cx_tx_bytes_total": "received_bytes",
    "cx_rx_bytes_total": "sent_bytes",
}
_STATUS_CLASSES = {"rq_101": "1xx", "rq_2xx": "2xx", "rq_3xx": "3xx", "rq_4xx": "4xx", "rq_5xx": "5xx"}
_RESPONSE_MAPPING: _StatMapping = {
    **{what: (name,) for what, name in (_CONNECTION_COUNTERS | _STATUS_CLASSES).items()},
    "rq_time": (),
}
_HTTP_MAPPING: _StatMapping = {**_RESPONSE_MAPPING, "rq_5xx": ("5xx", "errors")}
# The gRPC status codes that map to HTTP 5xx: https://cloud.google.com/apis/design/errors#handling_errors
_GRPC_MAPPING: _StatMapping = {
    **_RESPONSE_MAPPING,
    **{f"grpc.{code}": ("errors",) for code in (2, 4, 12, 13, 14, 15)},
}
# A connection for which no endpoint is available. For HTTP this is counted as a 503 response.
_FAILED_CONNECTION = ("tcp", "errors")
_L4_MAPPING: _StatMapping = {
    **{what: (name,) for what, name in _CONNECTION_COUNTERS.items()},
    **{
        "rq_total": ("tcp",),
        "cx_none_healthy": _FAILED_CONNECTION,
        "cx_connect_attempts_exceeded": _FAILED_CONNECTION,
    },
}
_MAPPINGS: dict[PortProtocol, _StatMapping] = {
    "http": _HTTP_MAPPING,
    "websocket": _HTTP_MAPPING,
    "grpc": _GRPC_MAPPING,
    "tcp": _L4_MAPPING,
    "udp": _L4_MAPPING,
}

LatencyBin = tuple[float, float]
"""The lower and upper bound of a latency bin, in milliseconds."""

TrafficKey = tuple[str, str, str]
"""App, component and route ID; the route ID is empty for the component as a whole."""


@dataclass(frozen=True)
class TrafficCounters:
    """Cumulative traffic counters by name, and the number of responses in each latency bin.

    `revisions` has the part of them that went through the clusters for single revisions, by revision number.
    """

    counters: Counter[str] = field(default_factory=Counter)
    bins: Counter[LatencyBin] = field(default_factory=Counter)
    revisions: dict[int, "TrafficCounters"] = field(default_factory=dict)

    def is_reset_since(self, before: "TrafficCounters") -> bool:
        """Return whether a counter is lower than in an earlier sample."""
        return any(self.counters[name] < count for name, count in before.counters.items() if name != "connections")

    def plus(self, removed: "TrafficCounters") -> "TrafficCounters":
        """Return the sum with the counters of a removed cluster, which has no connections."""
        counters = Counter({name: count for name, count in removed.counters.items() if name != "connections"})
        return TrafficCounters(self.counters + counters, self.bins + removed.bins, self.revisions)

    def since(self, before: "TrafficCounters") -> "TrafficCounters":
        """Return the increase since an earlier sample, or the whole value if Envoy has restarted since."""
        if self.is_reset_since(before):
            return self
        return TrafficCounters(self.counters - before.counters, self.bins - before.bins)


class TrafficSampleWindow:
    """The last minute of counter samples, from which recent rates are computed."""

    def __init__(self) -> None:
        self._samples: deque[tuple[float, Mapping[TrafficKey, TrafficCounters]]] = deque(maxlen=_WINDOW_SAMPLES)

    def add_sample(self, now: float, counts: Mapping[TrafficKey, TrafficCounters]) -> None:
        """Add a sample; call this every `SAMPLE_INTERVAL_S`.

        Unchanged counters share memory with the previous sample.
        """
        last = self._samples[-1][1] if self._samples else {}
        self._samples.append((now, {key: last[key] if last.get(key) == c else c for key, c in counts.items()}))

    def is_due(self, now: float) -> bool:
        """Return whether the last sample is about `SAMPLE_INTERVAL_S` old."""
        return not self._samples or now - self._samples[-1][0] >= 0.9 * SAMPLE_INTERVAL_S

    def recent(self, now: float, key: TrafficKey, counts: TrafficCounters) -> RecentTraffic | None:
        """Return the rates since the oldest sample, or None if the window covers only a few seconds."""
        if not self._samples or (over_s := now - self._samples[0][0]) < _MIN_WINDOW_S:
            return None
        return _compute_rates(counts.since(self._samples[0][1].get(key, TrafficCounters())), over_s)


def traffic_stats_regex(app: str = "") -> str:
    """Return the regex that selects traffic stats from Envoy's admin API; for all apps if `app` is empty."""
    app = app or "[^./]+"
    upstream = f"{_RESPONSE_STATS}|{_CONNECTION_STATS}|{_CONNECT_FAILURE_STATS}"
    cluster_stats = rf"cluster\.{app}/[^.]+\.(upstream_({upstream})|grpc\.[0-9]+)"
    route_stats = rf"vhost\.{app}/[^.]+\.route\.[^.]+\.upstream_({_RESPONSE_STATS})"
    return f"^({cluster_stats}|{route_stats})$"


def traffic_stat_names(cluster: str, protocol: PortProtocol) -> list[str]:
    """Return the names of the traffic stats that Envoy must keep for a cluster."""
    return [
        f"cluster.{cluster}.{'' if w.startswith('grpc.') else 'upstream_'}{w}" for w in sorted(_MAPPINGS[protocol])
    ]


def parse_traffic_counters(stats: str, services: Iterable[Service]) -> dict[TrafficKey, TrafficCounters]:
    """Parse Envoy's `/stats` text, with detailed histograms, into counters per component and route.

    All ports and revisions of a component are combined.
    """
    services_by_name = {service.name: service for service in services}
    counts_by_key: dict[TrafficKey, TrafficCounters] = {}
    for name, value in _parse_lines(stats):
        if match := _CLUSTER.fullmatch(name):
            if (service := services_by_name.get(match["service"])) is None:
                continue
            key = (service.app, service.component, "")
            names = _MAPPINGS[service.protocol]
        elif match := _ROUTE.fullmatch(name):
            key, names = (match["app"], match["component"], match["route"]), _HTTP_MAPPING
        else:
            continue
        targets = [counts_by_key.setdefault(key, TrafficCounters())]
        if revision := match.groupdict().get("revision"):
            targets.append(targets[0].revisions.setdefault(int(revision), TrafficCounters()))
        for counts in targets:
            if match["what"] == "rq_time":
                counts.bins.update(_parse_bins(value))
            for counter in names.get(match["what"], ()):
                counts.counters[counter] += int(value)
    return counts_by_key


def to_service_traffic(key: TrafficKey, counts: TrafficCounters, recent: RecentTraffic | None) -> ServiceTraffic:
    """Convert the counters of a component or route into a `ServiceTraffic`."""
    app, component, route = key
    counters = counts.counters
    return ServiceTraffic(
        app=app,
        component=component,
        route=route,
        requests={name: counters[name] for name in (*_STATUS_CLASSES.values(), "tcp") if counters[name]},
        errors_total=counters["errors"],
        durations=_cumulative_buckets(counts.bins),
        durations_total=counts.bins.total(),
        durations_s=_sum_ms(counts.bins) / 1000,
        recent=recent,
        revisions={number: _to_response_counts(each) for number, each in counts.revisions.items()},
        **({} if route else {name: counters[name] for name in _CONNECTION_COUNTERS.values()}),
    )


def _to_response_counts(counts: TrafficCounters) -> ResponseCounts:
    latencies: Counter[int] = Counter()
    for (_, end), count in counts.bins.items():
        latencies[round(end)] += count
    requests = sum(counts.counters[name] for name in _STATUS_CLASSES.values())
    return ResponseCounts(requests=requests, errors=counts.counters["errors"], latencies=latencies)


def _parse_lines(stats: str) -> Iterator[tuple[str, str]]:
    """Yield (name, value) pairs; a histogram's value is its cumulative bins.

    A counter is one line, `name: 3`. A histogram is `name:` followed by indented lines with the cumulative bins, the
    last interval's bins and a summary.
    """
    histogram = ""
    for line in stats.splitlines():
        if line.startswith("  totals="):
            yield histogram, line.removeprefix("  totals=")
        elif not line.startswith(" "):
            name, _, value = line.partition(":")
            if value:
                yield name, value
            else:
                histogram = name


def _parse_bins(text: str) -> dict[LatencyBin, int]:
    """Parse histogram bins: `17,1:3` means 3 values between 17 and 18."""
    return {_bin_bounds(start, width): int(count) for start, width, count in _BIN.findall(text)}


@cache
def _bin_bounds(start: str, width: str) -> LatencyBin:
    """Return a bin's bounds.

    Envoy truncates to whole milliseconds, so 5 means below 6. Cached because bins repeat.
    """
    return float(start), float(start) + max(float(width), 1)


def _cumulative_buckets(bins: Counter[LatencyBin]) -> dict[float, int]:
    """Return the cumulative number of responses below each bucket bound, keyed by seconds."""
    ends = sorted((end, count) for (_, end), count in bins.items())
    sums = [0, *accumulate(count for _, count in ends)]
    return {ms / 1000: sums[bisect_right(ends, ms, key=itemgetter(0))] for ms in LATENCY_BUCKETS_MS}


def _compute_rates(increase: TrafficCounters, over_s: float) -> RecentTraffic:
    counters, bins = increase.counters, increase.bins
    requests = sum(counters[name] for name in (*_STATUS_CLASSES.values(), "tcp"))
    responses = bins.total() if requests else 0  # ignore earlier responses that were merged late
    return RecentTraffic(
        over_s=over_s,
        requests_per_s=requests / over_s,
        error_share=min(counters["errors"] / requests, 1) if requests else None,
        received_bytes_per_s=counters["received_bytes"] / over_s,
        sent_bytes_per_s=counters["sent_bytes"] / over_s,
        mean_s=_sum_ms(bins) / responses / 1000 if responses else None,
        **{f"p{percent}_s": _quantile_s(bins, percent / 100) if responses else None for percent in (50, 95, 99)},
    )


def _quantile_s(bins: Counter[LatencyBin], quantile: float) -> float | None:
    """Estimate a quantile in seconds by interpolating within its bin, like Prometheus' `histogram_quantile`."""
    rank = quantile * bins.total()
    for (start, end), count in sorted(bins.items()):
        if rank <= count:
            return (start + (end - start) * rank / count) / 1000
        rank -= count
    return None


def _sum_ms(bins: Counter[LatencyBin]) -> float:
    return sum((start + end) / 2 * count for (start, end), count in bins.items())
