"""Parsing of circuit breaker states from Envoy's cluster stats. No I/O.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/upstream/cluster_manager/cluster_stats
"""

import re
from collections.abc import Iterable

from iarnet.models.traffic import HTTP_PROTOCOLS, CircuitBreakerStatus, Service

_OPEN_GAUGES = {
    "cx_open": "connections",
    "rq_pending_open": "pending",
    "rq_open": "requests",
    "rq_retry_open": "retries",
}
# An HTTP request that hits the connection limit waits for a connection, so it does not count as rejected.
_REQUEST_OVERFLOWS = ("rq_pending_overflow", "rq_active_overflow", "rq_retry_overflow")
_CONNECTION_OVERFLOW = "cx_overflow"
_LINE = re.compile(
    r"cluster\.(?P<service>[^.@]+)(@[a-z0-9]+)*\."
    rf"(circuit_breakers\.default\.(?P<open>{'|'.join(_OPEN_GAUGES)})|upstream_(?P<refused>[a-z_]+)): (?P<value>\d+)"
)


def breaker_stats_regex(app: str = "") -> str:
    """Return the regex that selects circuit breaker stats from Envoy's admin API; for all apps if `app` is empty."""
    open_breakers = rf"circuit_breakers\.default\.({'|'.join(_OPEN_GAUGES)})"
    overflows = "|".join((*_REQUEST_OVERFLOWS, _CONNECTION_OVERFLOW))
    return rf"^cluster\.{app or '[^./]+'}/[^.]+\.({open_breakers}|upstream_({overflows}))$"


def breaker_stat_names(cluster: str) -> list[str]:
    """Return the names of the circuit breaker stats that Envoy must keep for a cluster."""
    open_breakers = [f"circuit_breakers.default.{name}" for name in _OPEN_GAUGES]
    return [
        f"cluster.{cluster}.{name}"
        for name in (*open_breakers, *(f"upstream_{w}" for w in (*_REQUEST_OVERFLOWS, _CONNECTION_OVERFLOW)))
    ]


def parse_circuit_breakers(stats: str, services: Iterable[Service]) -> list[CircuitBreakerStatus]:
    """Parse Envoy's `/stats` text into the circuit breaker state of each service that has limits.

    The clusters of all of a service's revisions are combined.
    """
    limited = {service.name: service for service in services if service.limits}
    open_breakers: dict[str, set[str]] = {name: set() for name in limited}
    rejected = dict.fromkeys(limited, 0)
    for line in stats.splitlines():
        match = _LINE.fullmatch(line)
        if match is None or (service := limited.get(match["service"])) is None or not int(match["value"]):
            continue
        if match["open"]:
            open_breakers[service.name].add(_OPEN_GAUGES[match["open"]])
        elif (match["refused"] in _REQUEST_OVERFLOWS) is (service.protocol in HTTP_PROTOCOLS):
            rejected[service.name] += int(match["value"])
    return [
        CircuitBreakerStatus(service=name, full=tuple(sorted(open_breakers[name])), refused_total=rejected[name])
        for name in open_breakers
    ]
