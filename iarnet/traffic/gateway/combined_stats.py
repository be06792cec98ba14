"""Combination of the statistics of an app's gateways. Each request is counted where it entered, so sums are exact."""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from iarnet.models.app_traffic import original_name
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, RecentTraffic, ResponseCounts, ServiceTraffic

T = TypeVar("T")


def combine_loads(loads: Iterable[EndpointLoad]) -> list[EndpointLoad]:
    """Return one load per instance. It is healthy only if it is so on every gateway."""
    return [
        EndpointLoad(
            instance=original_name(group[0].instance),
            healthy=all(load.healthy for load in group),
            ejected=any(load.ejected for load in group),
            **_sum_fields(group, "connections", "requests", "requests_total", "errors_total"),
        )
        for group in _group(loads, lambda load: original_name(load.instance))
    ]


def combine_breakers(breakers: Iterable[CircuitBreakerStatus]) -> list[CircuitBreakerStatus]:
    """Return one state per service. A limit counts as reached if it is reached on any gateway."""
    return [
        CircuitBreakerStatus(
            service=group[0].service,
            full=tuple(sorted({limit for breaker in group for limit in breaker.full})),
            refused_total=sum(breaker.refused_total for breaker in group),
        )
        for group in _group(breakers, lambda breaker: breaker.service)
    ]


def combine_traffic(traffic: Iterable[ServiceTraffic]) -> list[ServiceTraffic]:
    """Return one entry per component and route. A recent percentile is the highest of any gateway."""
    return [
        group[0] if len(group) == 1 else _add_traffic(group)
        for group in _group(traffic, lambda each: (each.app, each.component, each.route))
    ]


def _group(items: Iterable[T], key: Callable[[T], Hashable]) -> Iterable[list[T]]:
    groups: dict[Hashable, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return groups.values()


def _add_traffic(group: Sequence[ServiceTraffic]) -> ServiceTraffic:
    counters = ("errors_total", "received_bytes", "sent_bytes", "connections", "connections_total")
    recent = [each.recent for each in group if each.recent]
    combined = {
        **_sum_fields(group, *counters, "durations_total", "durations_s"),
        "requests": _sum_counts(each.requests for each in group),
        "durations": _sum_counts(each.durations for each in group),
        "recent": _add_recent(recent) if recent else None,
        "revisions": _add_revisions(group),
    }
    return group[0].model_copy(update=combined)


def _add_revisions(group: Sequence[ServiceTraffic]) -> dict[int, ResponseCounts]:
    total: dict[int, ResponseCounts] = {}
    for number, counts in (item for each in group for item in each.revisions.items()):
        total[number] = total.get(number, ResponseCounts()).plus(counts)
    return total


def _add_recent(group: Sequence[RecentTraffic]) -> RecentTraffic:
    def average(name: str) -> float | None:
        known = [(value, each.requests_per_s) for each in group if (value := getattr(each, name)) is not None]
        total = sum(rate for _, rate in known)
        return sum(value * rate for value, rate in known) / total if total else None

    percentiles = {name: max(_list_values(group, name), default=None) for name in ("p50_s", "p95_s", "p99_s")}
    return RecentTraffic(
        over_s=min(each.over_s for each in group),
        error_share=average("error_share"),
        mean_s=average("mean_s"),
        **percentiles,
        **_sum_fields(group, "requests_per_s", "received_bytes_per_s", "sent_bytes_per_s"),
    )


def _sum_counts(counts: Iterable[Mapping[T, int]]) -> dict[T, int]:
    total: Counter[T] = Counter()
    for each in counts:
        total.update(each)
    return dict(total)


def _sum_fields(group: Sequence[object], *names: str) -> dict[str, Any]:
    return {name: sum(values) if (values := _list_values(group, name)) else None for name in names}


def _list_values(group: Sequence[object], name: str) -> list[Any]:
    return [value for each in group if (value := getattr(each, name)) is not None]
