"""Benchmark: bulk throughput between two gateways, compared with two hand-configured Envoy tunnels."""

import asyncio
import socket
import statistics
import time
from contextlib import AsyncExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from iarnet.models.traffic import Endpoint, PortProtocol
from iarnet.models.tunnels import AppTunnels, Participant, TunnelAddress
from iarnet.traffic.gateway.envoy.config.resources import build_xds_resources
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import encode_key_hash
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.tunnels.identity import load_identity
from iarnet.traffic.gateway.tunnels.sync import TunnelHost, TunnelSync
from tools.bench.gateway_fixture import APP, COMPONENT, free_port, make_service
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

_GOAL = 0.9
_SIZE_MIB = 128
_ROUNDS = 40
_MIB = 1 << 20
_TIMEOUT_S = 30.0
_SENDER, _INSTANCE, _RECEIVER = "127.0.0.1", "127.0.0.2", "127.0.0.3"
_PROTOCOLS: tuple[PortProtocol, ...] = ("tcp", "http")
_BASELINES = {"CONNECT over HTTP/2": True, "TCP proxy": False}
"""Name -> whether it uses CONNECT."""
_HTTP2 = {"allow_connect": True, "initial_stream_window_size": _MIB, "initial_connection_window_size": 2**31 - 1}


async def run(_: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    async with AsyncExitStack() as stack:
        ports = {protocol: free_port() for protocol in _PROTOCOLS}
        servers = {p: stack.enter_context(socket.create_server((_INSTANCE, port))) for p, port in ports.items()}
        await _start_gateways(stack, directory, ports)
        targets: dict[str, tuple[int, socket.socket]] = {p: (ports[p], servers[p]) for p in _PROTOCOLS}
        for name, use_connect in _BASELINES.items():
            entrance = await _start_static_tunnel(stack, directory, ports["tcp"], use_connect=use_connect)
            targets[name] = entrance, servers["tcp"]
        rates: dict[str, list[float]] = {name: [] for name in targets}
        for port, server in targets.values():
            await _measure(port, server, 1)  # warm-up
        for number in range(max(2, options.scaled(_ROUNDS))):
            for name in sorted(targets, reverse=bool(number % 2)):
                rates[name].append(await _measure(*targets[name], _SIZE_MIB))
    return [_compare(protocol, name, rates) for protocol in _PROTOCOLS for name in _BASELINES]


def _compare(protocol: str, baseline: str, rates: dict[str, list[float]]) -> BenchmarkResult:
    """Compare within each round, because background load changes between rounds."""
    ratios = [ours / theirs for ours, theirs in zip(rates[protocol], rates[baseline], strict=True)]
    low, ratio, high = statistics.quantiles(ratios, method="inclusive")
    return BenchmarkResult(
        f"download through a tunnel, `{protocol}` port",
        f"{statistics.median(rates[protocol]):.0f} MiB/s, {ratio:.2f}× (quartiles {low:.2f}–{high:.2f})",
        goal=f"≥ {_GOAL}×",
        baseline=f"{baseline}: {statistics.median(rates[baseline]):.0f} MiB/s",
        met=ratio >= _GOAL,
    )


async def _measure(port: int, server: socket.socket, size_mib: int) -> float:
    """Download one HTTP response, and return the rate in MiB/s."""
    _, rate = await asyncio.gather(
        asyncio.to_thread(_respond, server, size_mib), asyncio.to_thread(_download, port, size_mib)
    )
    return rate


def _respond(server: socket.socket, size_mib: int) -> None:
    server.settimeout(_TIMEOUT_S)
    with server.accept()[0] as connection:
        connection.settimeout(_TIMEOUT_S)
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n" % (size_mib * _MIB))
        chunk = bytes(_MIB)
        for _ in range(size_mib):
            connection.sendall(chunk)
        with suppress(ConnectionError):
            connection.recv(1)  # the baseline loses data if the server closes first


def _download(port: int, size_mib: int) -> float:
    with socket.create_connection((_SENDER, port), _TIMEOUT_S) as connection, connection.makefile("rb") as response:
        connection.sendall(b"GET / HTTP/1.1\r\nhost: api\r\n\r\n")
        while response.readline().strip():
            pass
        buffer, started_at = bytearray(_MIB), time.monotonic()
        for _ in range(size_mib):
            if response.readinto(buffer) < _MIB:
                raise ConnectionError("the download ended early")
        return size_mib / (time.monotonic() - started_at)


async def _start_gateways(stack: AsyncExitStack, directory: Path, ports: dict[PortProtocol, int]) -> None:
    async def list_addresses(_: str, port: int) -> list[TunnelAddress]:
        return [TunnelAddress(ip="127.0.0.1", port=port)]

    gateways = {}
    for address in (_RECEIVER, _SENDER):
        paths, ads = prepare_envoy_paths(directory / address), AdsServer()
        admin = EnvoyAdminClient(paths.admin)
        for close in (partial(local.stop_envoy, paths), ads.stop, admin.aclose):
            stack.push_async_callback(close)
        await ads.start(paths.ads)
        await local.start_envoy(paths)
        host = TunnelHost(paths.directory, list_addresses, listen_ip="127.0.0.1", port=free_port())
        gateways[address] = ads, TunnelSync(address, ads, admin, host)
    participants = [Participant(provider_id=id, gateway=await sync.describe()) for id, (_, sync) in gateways.items()]
    tunnels = AppTunnels(id=APP, participants=tuple(participants))
    endpoint = Endpoint(app=APP, component=COMPONENT, instance="api", provider_id=_RECEIVER, address=_INSTANCE)
    for id, (ads, sync) in gateways.items():
        services = [make_service(port, protocol=p, provider_id=id, address=id) for p, port in ports.items()]
        await sync.apply_app(APP, tunnels)
        ads.put(APP, build_xds_resources(services, [endpoint], (), publish_address=id, tunnels=tunnels))
        await ads.wait_until_applied(APP, _TIMEOUT_S)


async def _start_static_tunnel(
    stack: AsyncExitStack, directory: Path, instance_port: int, *, use_connect: bool
) -> int:
    """Start two Envoys that carry TCP over mTLS, as it is or by HTTP/2 CONNECT, and return the entrance's port."""
    entrance, middle = free_port(), free_port()
    identity = load_identity(directory / "static.pem")
    certificate = {"inline_string": identity.certificate}
    tls = {
        "tls_certificates": [{"certificate_chain": certificate, "private_key": {"inline_string": identity.key}}],
        "validation_context": {"verify_certificate_spki": [encode_key_hash(identity.key_hash)]},
    }
    tunneling = {"tunneling_config": {"hostname": "api:1"}} if use_connect else {}
    proxy = _extension("filters.network.tcp_proxy.v3.TcpProxy", stat_prefix="in", cluster="next", **tunneling)
    kind = "upstreams.http.v3.HttpProtocolOptions"
    http2 = _extension(kind, explicit_http_config={"http2_protocol_options": _HTTP2})["typed_config"]
    upstream = {
        "transport_socket": _extension("transport_sockets.tls.v3.UpstreamTlsContext", common_tls_context=tls),
        "typed_extension_protocol_options": {f"envoy.extensions.{kind}": http2} if use_connect else {},
    }
    action = {
        "cluster": "next",
        "timeout": "0s",
        "upgrade_configs": [{"upgrade_type": "CONNECT", "connect_config": {}}],
    }
    routes = [{"match": {"connect_matcher": {}}, "route": action}]
    manager = _extension(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix="out",
        http2_protocol_options=_HTTP2,
        http_filters=[_extension("filters.http.router.v3.Router")],
        route_config={"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": routes}]},
    )
    accept = _extension(
        "transport_sockets.tls.v3.DownstreamTlsContext", common_tls_context=tls, require_client_certificate=True
    )
    exit_chain = {"filters": [manager if use_connect else proxy], "transport_socket": accept}
    for port, chain, target, cluster in (
        (middle, exit_chain, _address(_INSTANCE, instance_port), {}),
        (entrance, {"filters": [proxy]}, _address(_SENDER, middle), upstream),
    ):
        paths = prepare_envoy_paths(directory / f"static-{port}")
        hosts = {"cluster_name": "next", "endpoints": [{"lb_endpoints": [{"endpoint": {"address": target}}]}]}
        resources = {
            "listeners": [{"address": _address(_SENDER, port), "filter_chains": [chain]}],
            "clusters": [{"name": "next", "load_assignment": hosts, **cluster}],
        }
        bootstrap = {"admin": {"address": {"pipe": {"path": str(paths.admin)}}}, "static_resources": resources}
        stack.push_async_callback(local.stop_envoy, paths)
        await local.start_envoy(paths, bootstrap=bootstrap)
    return entrance


def _extension(kind: str, **fields: Any) -> dict[str, Any]:
    return {"name": kind, "typed_config": {"@type": f"type.googleapis.com/envoy.extensions.{kind}", **fields}}


def _address(host: str, port: int) -> dict[str, Any]:
    return {"socket_address": {"address": host, "port_value": port}}
