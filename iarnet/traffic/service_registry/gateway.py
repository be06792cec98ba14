"""The service gateway: an Envoy of its own that checks, balances and limits calls to services (decision 0187)."""

import asyncio
import json
import socket
import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Any

import httpx

from iarnet.errors import (
    GatewayUnavailable,
    IarnetError,
    PortTaken,
    ServiceError,
    ServiceTimeout,
    ServiceUnavailable,
)
from iarnet.models.listen_address import join_host_port
from iarnet.models.service_registry import EndpointHealth, Origin, ServiceId
from iarnet.runtime.log_files import truncate_log
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.tunnels.identity import write_private_file
from iarnet.traffic.service_registry import envoy_config
from iarnet.traffic.service_registry.envoy_config import DIRECT_LISTENER, ERROR_HEADER, DirectListener
from iarnet.traffic.service_registry.targets import HealthReport, ServiceRequest, ServiceResponse, Upstream

MAX_RESPONSE_BYTES = 3 * 1024 * 1024
"""A response must fit a gRPC message, which clients limit to 4 MiB."""

_APPLY_TIMEOUT_S = 20.0
_POLL_INTERVAL_S = 0.02
_TIMEOUT_MARGIN_S = 10.0
# The stat in which Envoy reports the version of each file that it has accepted.
_VERSION_STATS = {
    "clusters": "cluster_manager.cds.version_text",
    "calls": "http.calls.rds.calls.version_text",
    "direct": "http.direct.rds.direct.version_text",
    "listeners": "listener_manager.lds.version_text",
}
_STATS_PATTERN = r"\.(version_text|warming_clusters|workers_started)$"
_NOT_CONFIGURED_YET = ("NR", "NC")
_HOP_BY_HOP = ("connection", "keep-alive", "transfer-encoding")
_BEST_FIRST: tuple[EndpointHealth, ...] = ("healthy", "ejected", "unknown", "unhealthy")


class ServiceGateway:
    """Runs the service gateway in `directory`. Calls of `apply` must not overlap.

    Attributes:
        direct_url: The base URL for direct calls, or None while the port is closed.
        direct_problem: Why the port is closed although a service is exposed.
    """

    def __init__(self, directory: Path, listener: DirectListener, *, binary: str = "", threads: int = 0) -> None:
        self.direct_url: str | None = None
        self.direct_problem: IarnetError | None = None
        self._paths = prepare_envoy_paths(directory)
        self._listener = listener
        self._ca_file = _find_ca_file(self._paths.directory)
        self._binary = binary
        self._threads = threads
        self._admin = EnvoyAdminClient(self._paths.admin)
        self._transport = httpx.AsyncHTTPTransport(
            uds=str(envoy_config.get_call_socket(self._paths)), verify=False, limits=httpx.Limits()
        )
        self._applied: tuple[Sequence[Upstream], local.EnvoyProcess] | None = None

    async def apply(self, upstreams: Sequence[Upstream]) -> None:
        """Serve exactly these services, and return once Envoy has accepted them. Without any, stop Envoy.

        Raises:
            PrerequisiteMissing: Envoy can't be started.
            GatewayUnavailable: Envoy does not respond, or did not accept the configuration.
        """
        if not upstreams:
            await self.stop()
            return
        if self._applied == (upstreams, await local.find_envoy(self._paths)) and not self.direct_problem:
            truncate_log(self._paths.log)
            return
        self._applied = None
        resources = envoy_config.build_resources(self._paths, upstreams, self._listener, self._ca_file)
        # Envoy would reject the listener, and would not try the same file again.
        self.direct_problem = await self._find_port_problem() if resources["listeners"] else None
        if self.direct_problem:
            resources["listeners"] = []
        versions = await asyncio.to_thread(self._write_files, resources)
        bootstrap = envoy_config.build_bootstrap(self._paths)
        envoy = await local.start_envoy(
            self._paths, binary=self._binary, concurrency=self._threads, bootstrap=bootstrap
        )
        expected = {
            _VERSION_STATS[name]: v for name, v in versions.items() if name != "direct" or resources["listeners"]
        }
        await self._wait_for_stats(expected | {"listener_manager.workers_started": "1"})
        if resources["listeners"]:
            await self._wait_until(self._read_direct_url)
        else:
            self.direct_url = None
        self._applied = (upstreams, envoy)

    async def wait_until_checked(self) -> None:
        """Wait until every new endpoint has had its first health check. Raises `GatewayUnavailable`."""
        if self._applied:
            await self._wait_for_stats({"cluster_manager.warming_clusters": "0"})

    async def read_health(self) -> HealthReport:
        """Return the health of each server: the best of its addresses. Raises `GatewayUnavailable`."""
        if not self._applied:
            return {}
        hosts: dict[tuple[str, str, int], list[EndpointHealth]] = {}
        upstreams = self._applied[0]
        for cluster, host in await self._admin.host_statuses():
            port = host["address"]["socket_address"]["port_value"]
            hosts.setdefault((cluster, host.get("hostname", ""), port), []).append(_parse_health(host))
        return {
            (each.service, origin): min(found, key=_BEST_FIRST.index)
            for each in upstreams
            for origin, _ in each.addresses
            if (found := hosts.get((str(each.service), origin.authority, origin.port)))
        }

    async def call(self, service: ServiceId, request: ServiceRequest, timeout_s: float) -> ServiceResponse:
        """Send a request to a service that has been applied, whose route has the timeout `timeout_s`.

        Raises:
            ServiceError: The service sent no response, or one that is too large.
            GatewayUnavailable: Envoy does not respond.
        """
        deadline = asyncio.get_running_loop().time() + _APPLY_TIMEOUT_S
        while True:
            response = await self._send(service, request, timeout_s + _TIMEOUT_MARGIN_S)
            flags = response.headers.get(ERROR_HEADER)
            if flags is None:
                return response
            # A new service reaches Envoy's threads only after its first health check.
            if flags not in _NOT_CONFIGURED_YET or asyncio.get_running_loop().time() > deadline:
                raise _create_call_error(service, flags.split(","), timeout_s)
            await asyncio.sleep(_POLL_INTERVAL_S)

    async def stop(self) -> None:
        """Stop Envoy, and delete the file with the keys."""
        self._applied = self.direct_url = self.direct_problem = None
        await local.stop_envoy(self._paths)
        envoy_config.get_resource_file(self._paths, "direct").unlink(missing_ok=True)

    async def aclose(self) -> None:
        """Close the connections to Envoy, which keeps running."""
        await self._transport.aclose()
        await self._admin.aclose()

    async def _send(self, service: ServiceId, request: ServiceRequest, timeout_s: float) -> ServiceResponse:
        # The transport is used without a client, which would keep cookies and add headers.
        outgoing = httpx.Request(
            request.method,
            f"http://{envoy_config.format_call_host(service)}/",
            headers=request.headers,
            content=request.body,
            extensions={"target": request.path.encode()},
        )
        try:
            async with asyncio.timeout(timeout_s):
                response = await self._transport.handle_async_request(outgoing)
                try:
                    body = await _read_body(service, response)
                finally:
                    await response.aclose()
        except httpx.ConnectError as error:
            raise self._create_unavailable_error("is not responding") from error
        except TimeoutError:
            raise _create_call_error(service, ["UT"], timeout_s) from None
        except httpx.TransportError as error:
            message = f"The response of {service.name} is incomplete."
            raise ServiceError(message, where=service.name, hint="Check its log and its `timeout_s`.") from error
        headers = {name: value for name, value in response.headers.items() if name not in _HOP_BY_HOP}
        return ServiceResponse(response.status_code, headers, body)

    def _write_files(self, resources: Mapping[str, list[envoy_config.Json]]) -> dict[str, str]:
        """Replace the files that have changed, and return the version of each."""
        versions = {}
        for name, content in resources.items():
            versions[name] = sha256(json.dumps(content).encode()).hexdigest()[:16]
            data = json.dumps({"version_info": versions[name], "resources": content}).encode()
            file = envoy_config.get_resource_file(self._paths, name)
            if not file.exists() or file.read_bytes() != data:
                write_private_file(file, data)
        return versions

    async def _find_port_problem(self) -> PortTaken | None:
        host, port, _ = self._listener
        with suppress(GatewayUnavailable):
            if (bound := await self._read_bound_port()) and port in (0, bound):
                return None
        try:
            socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET).close()
        except OSError as error:
            return PortTaken(
                f"The service gateway cannot listen on {join_host_port(host, port)}: {error.strerror}.",
                where="service_gateway.listen_addr",
                hint="Free the port, or set service_gateway.listen_addr to another one.",
            )
        return None

    async def _read_bound_port(self) -> int | None:
        listeners = (line for line in await self._admin.list_listeners() if line.startswith(f"{DIRECT_LISTENER}::"))
        return next((int(line.rpartition(":")[2]) for line in listeners), None)

    async def _read_direct_url(self) -> bool:
        if port := await self._read_bound_port():
            host = "localhost" if self._listener.host in ("0.0.0.0", "::") else self._listener.host
            self.direct_url = str(Origin("https" if self._listener.tls_files else "http", host, port))
        return bool(port)

    async def _wait_for_stats(self, expected: Mapping[str, str]) -> None:
        async def has_stats() -> bool:
            lines = (await self._admin.stats(_STATS_PATTERN)).replace('"', "").splitlines()
            found = dict(line.split(": ", 1) for line in lines)
            return all(found.get(name, "0") == value for name, value in expected.items())

        await self._wait_until(has_stats)

    async def _wait_until(self, is_done: Callable[[], Awaitable[bool]]) -> None:
        try:
            async with asyncio.timeout(_APPLY_TIMEOUT_S):
                while not await is_done():  # noqa: ASYNC110 - polls another process
                    await asyncio.sleep(_POLL_INTERVAL_S)
        except TimeoutError:
            raise self._create_unavailable_error("did not accept its configuration") from None

    def _create_unavailable_error(self, problem: str) -> GatewayUnavailable:
        hint = "See `services/envoy.log` in the node's data directory."
        return GatewayUnavailable(f"The service gateway {problem}.", where="service_gateway", hint=hint)


def _find_ca_file(directory: Path) -> str:
    """Return the system's CA bundle, which `SSL_CERT_FILE` overrides, or else write that of httpx to a file."""
    if system := ssl.get_default_verify_paths().cafile:
        return system
    authorities = httpx.create_ssl_context(trust_env=False).get_ca_certs(binary_form=True)
    write_private_file(directory / "ca.pem", "".join(map(ssl.DER_cert_to_PEM_cert, authorities)).encode())
    return str(directory / "ca.pem")


async def _read_body(service: ServiceId, response: httpx.Response) -> bytes:
    body = bytearray()
    async for chunk in response.aiter_raw():
        body += chunk
        if len(body) > MAX_RESPONSE_BYTES:
            hint = f"Run `iarnet services expose {service.name}`, and call it at its direct URL."
            message = f"The response of {service.name} exceeds {MAX_RESPONSE_BYTES} bytes."
            raise ServiceError(message, where=service.name, hint=hint)
    return bytes(body)


def _parse_health(host: Mapping[str, Any]) -> EndpointHealth:
    status = host.get("health_status", {})
    if status.get("pending_active_hc"):
        return "unknown"
    if status.get("failed_active_health_check"):
        return "unhealthy"
    return "ejected" if status.get("failed_outlier_check") else "healthy"


def _create_call_error(service: ServiceId, flags: Sequence[str], timeout_s: float) -> ServiceError:
    """Translate Envoy's response flags, which its documentation lists under `%RESPONSE_FLAGS%`."""
    name, hint = service.name, f"See its endpoints with `iarnet services show {service.name}`."
    if "UT" in flags:
        return ServiceTimeout(f"{name} did not respond within {timeout_s:g} s.", where=name, hint=hint)
    if "UO" in flags:
        hint = "Retry later, or raise its `circuit_breaker.max_requests`."
        return ServiceUnavailable(f"{name} has too many calls in progress.", where=name, hint=hint)
    if "UH" in flags:
        return ServiceUnavailable(f"{name} has no healthy endpoint.", where=name, hint=hint)
    if "UF" in flags:
        return ServiceUnavailable(f"Cannot connect to {name}.", where=name, hint=hint)
    return ServiceError(f"{name} did not send a valid response.", where=name, hint=hint)
