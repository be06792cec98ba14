"""A client for Envoy's admin API."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import httpx

from iarnet.errors import GatewayUnavailable
from iarnet.models.traffic import EndpointLoad

_TIMEOUT_S = 5.0
_PING_TIMEOUT_S = 0.5


class HealthCheckTarget(NamedTuple):
    """The target of an active health check: one endpoint address in one cluster."""

    cluster: str
    address: str


class EnvoyAdminClient:
    """A client for Envoy's admin API on a Unix socket or another transport. It connects on first use."""

    def __init__(self, via: Path | httpx.AsyncBaseTransport) -> None:
        # The socket has no TLS, and loading the CA bundle would take 25 ms.
        transport = httpx.AsyncHTTPTransport(uds=str(via), verify=False) if isinstance(via, Path) else via
        self._http = httpx.AsyncClient(transport=transport, base_url="http://envoy", timeout=_TIMEOUT_S)

    async def aclose(self) -> None:
        """Close the connections to the admin socket."""
        await self._http.aclose()

    async def is_responding(self) -> bool:
        """Return whether Envoy responds, whether or not it has a configuration."""
        try:
            await self._http.get("/ready", timeout=_PING_TIMEOUT_S)
        except httpx.TransportError:
            return False
        return True

    async def endpoint_loads(self, app: str = "", component: str = "") -> dict[str, EndpointLoad]:
        """Return the load of each instance, summed over all its ports and clusters.

        Covers all apps, or one component of one app. TCP connections and upgraded connections count as requests.
        Raises `GatewayUnavailable`.
        """
        by_instance: dict[str, EndpointLoad] = {}
        for _, host in await self.host_statuses(re.escape(f"{app}/{component}/") if app else ""):
            if instance := host.get("hostname"):
                load = _parse_load(instance, host)
                by_instance[instance] = add_loads(by_instance[instance], load) if instance in by_instance else load
        return by_instance

    async def failing_targets(self) -> set[HealthCheckTarget]:
        """Return the local targets that fail their health check, across all apps. Raises `GatewayUnavailable`."""
        return {
            HealthCheckTarget(cluster, host["address"]["socket_address"]["address"])
            for cluster, host in await self.host_statuses()
            if "socket_address" in host["address"] and _has_failed_health_check(host.get("health_status", {}))
        }

    async def stats(self, pattern: str) -> str:
        """Return the used stats that match the regex, as text with detailed histograms.

        Raises `GatewayUnavailable`.
        """
        params = {"filter": pattern, "usedonly": "", "histogram_buckets": "detailed"}
        return (await self._request("GET", "/stats", params)).text

    async def set_runtime(self, values: Mapping[str, int]) -> None:
        """Override runtime values until Envoy exits. Raises `GatewayUnavailable`."""
        await self._request("POST", "/runtime_modify", {key: str(value) for key, value in values.items()})

    async def list_listeners(self) -> list[str]:
        """Return the active listeners as `name::address:port`. Raises `GatewayUnavailable`."""
        return (await self._request("GET", "/listeners", {})).text.splitlines()

    async def reopen_logs(self) -> None:
        """Make Envoy reopen its log files after rotation. Raises `GatewayUnavailable`."""
        await self._request("POST", "/reopen_logs", {})

    async def host_statuses(self, prefix: str = "") -> list[tuple[str, dict[str, Any]]]:
        """Return (cluster name, host status) pairs for the clusters whose name starts with the regex `prefix`."""
        response = await self._request("GET", "/clusters", {"format": "json", "filter": f"^{prefix}"})
        try:
            clusters = response.json().get("cluster_statuses", [])
        except ValueError as error:
            raise _unavailable(error) from error
        return [(cluster["name"], host) for cluster in clusters for host in cluster.get("host_statuses", [])]

    async def _request(self, method: str, path: str, params: Mapping[str, str]) -> httpx.Response:
        try:
            return (await self._http.request(method, path, params=params)).raise_for_status()
        except httpx.HTTPError as error:
            raise _unavailable(error) from error


def _unavailable(error: Exception) -> GatewayUnavailable:
    return GatewayUnavailable(
        f"Envoy's admin socket is not responding: {error!r}", hint="Check Envoy's log, then try again."
    )


def _has_failed_health_check(health: Mapping[str, Any]) -> bool:
    """Return whether the host failed a health check. Envoy also sets the failed flag before the first check."""
    return bool(health.get("failed_active_health_check")) and not health.get("pending_active_hc")


def _parse_load(instance: str, host: Mapping[str, Any]) -> EndpointLoad:
    counters = {stat["name"]: int(stat.get("value", 0)) for stat in host.get("stats", [])}
    health = dict(host.get("health_status", {}))
    return EndpointLoad(
        instance=instance,
        connections=counters.get("cx_active", 0),
        requests=counters.get("rq_active", 0) + counters.get("rq_pending_active", 0),
        requests_total=counters.get("rq_total", 0),
        # A failed connection attempt for a request is already counted as a request error.
        errors_total=max(counters.get("rq_error", 0), counters.get("cx_connect_fail", 0)),
        healthy=health.pop("eds_health_status", "HEALTHY") == "HEALTHY" and not any(health.values()),
        ejected=health.get("failed_outlier_check", False),
    )


def add_loads(first: EndpointLoad, second: EndpointLoad) -> EndpointLoad:
    """Return the sum of two loads of one instance."""
    return EndpointLoad(
        instance=first.instance,
        connections=first.connections + second.connections,
        requests=first.requests + second.requests,
        requests_total=first.requests_total + second.requests_total,
        errors_total=first.errors_total + second.errors_total,
        healthy=first.healthy and second.healthy,
        ejected=first.ejected or second.ejected,
    )
