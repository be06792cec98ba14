"""Domains and certificates, with a real Envoy and real TLS."""

import asyncio
import hashlib
import ssl
from collections.abc import AsyncIterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import grpc
import httpx
import pytest

from iarnet.errors import GatewayRefused, GatewayUnavailable
from iarnet.models.component import HealthCheck
from iarnet.models.domains import AcmeChallenge, Certificate, Domain
from iarnet.models.traffic import Route, RouteBackend
from iarnet.traffic.gateway.envoy.process import local
from tests.support.ports import find_free_port
from tests.support.traffic.certificate_signer import Signer
from tests.support.traffic.gateway_harness import (
    GIT,
    PROVIDER,
    WITHIN_S,
    GatewayHarness,
    Replica,
    eventually,
    instance,
    run_gateway_harness,
)

SHOP, OTHER = "shop.example.org", "www.example.org"
SIGNER = Signer()
UPGRADE = b"GET / HTTP/1.1\r\nhost: %s\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n"


class DomainHarness:
    """Adds domains and certificates to a gateway harness and sends requests to them."""

    def __init__(self, harness: GatewayHarness) -> None:
        self.harness = harness

    async def add(self, host: str = SHOP, *, certified: bool = True, **values: Any) -> None:
        await self.harness.store.domains.put(Domain(**{"host": host, "app": "shop", "component": "api"} | values))
        if certified:
            await self.certify(host)
        else:
            await self.harness.gateway.refresh("shop")

    async def certify(self, host: str = SHOP, *, pair: tuple[str, str] | None = None) -> str:
        """Store and apply a new certificate, and return its SHA-256 fingerprint."""
        chain, key = pair or SIGNER.sign(host)
        fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(chain)).hexdigest()
        name, now = f"tls/{host}/{fingerprint[:16]}", datetime.now(UTC)
        await self.harness.secrets.put(name, key)
        await self.harness.store.domains.put_certificate(
            Certificate(host=host, chain=chain, key=name, not_before=now, not_after=now, issuer="")
        )
        await self.harness.gateway.refresh("shop")
        return fingerprint

    async def http(self, host: str = SHOP, path: str = "/") -> httpx.Response:
        url = f"http://127.0.0.1:{self.harness.ingress.http}{path}"
        async with httpx.AsyncClient(timeout=WITHIN_S, verify=False) as client:
            return await client.get(url, headers={"host": f"{host}:{self.harness.ingress.http}"})

    async def https(self, host: str = SHOP, path: str = "/", *, sni: str = "", http2: bool = False) -> httpx.Response:
        url = f"https://127.0.0.1:{self.harness.ingress.https}{path}"
        context = SIGNER.context(*(("h2",) if http2 else ()))
        async with httpx.AsyncClient(timeout=WITHIN_S, verify=context, http2=http2) as client:
            return await client.get(url, headers={"host": host}, extensions={"sni_hostname": sni or host})

    async def connect(
        self, host: str = SHOP, context: ssl.SSLContext | None = None
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        port, context = self.harness.ingress.https, context or SIGNER.context()
        return await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname=host)

    async def served_fingerprint(self, host: str = SHOP) -> str:
        """Return the SHA-256 fingerprint of the certificate that a new connection receives."""
        _, writer = await self.connect(host)
        certificate = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
        writer.close()
        return hashlib.sha256(certificate).hexdigest()

    async def websocket(self, host: str = SHOP) -> "WebSocket":
        reader, writer = await self.connect(host)
        writer.write(UPGRADE % host.encode())
        assert b" 101 " in await reader.readuntil(b"\r\n\r\n")
        return WebSocket(reader, writer)


class WebSocket:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def echoes(self, data: bytes = b"still here") -> bool:
        self._writer.write(data)
        async with asyncio.timeout(WITHIN_S):
            return await self._reader.readexactly(len(data)) == data

    def close(self) -> None:
        self._writer.close()


@pytest.fixture
async def domains_env(tmp_path: Path) -> AsyncIterator[DomainHarness]:
    async with run_gateway_harness(tmp_path) as harness:
        await harness.serve()
        yield DomainHarness(harness)


@pytest.mark.parametrize("http2", [False, True])
async def test_serves_domain_over_tls_with_http1_upstream(domains_env: DomainHarness, http2: bool) -> None:
    replica = await domains_env.harness.replica()
    await domains_env.add()
    response = await domains_env.https(path="/x?y=1", http2=http2)
    assert (response.status_code, response.text) == (200, replica.name)
    assert response.http_version == ("HTTP/2" if http2 else "HTTP/1.1")
    assert "strict-transport-security" not in response.headers
    received = replica.last_request.lower()
    assert received.startswith(b"get /x?y=1 http/1.1\r\n")
    for line in (b"host: shop.example.org", b"x-forwarded-proto: https"):
        assert line in received.split(b"\r\n")


async def test_redirects_http_to_https_port(domains_env: DomainHarness) -> None:
    await domains_env.add()
    response = await domains_env.http(path="/a/b?c=d")
    assert response.status_code == 308
    assert response.headers["location"] == f"https://{SHOP}:{domains_env.harness.ingress.https}/a/b?c=d"


async def test_rejects_unknown_domains(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add()
    assert (await domains_env.http("nobody.example.org")).status_code == 404
    with pytest.raises((ssl.SSLError, ConnectionError)):
        await domains_env.connect("nobody.example.org")
    assert (await domains_env.https(OTHER, sni=SHOP)).status_code == 421


@pytest.mark.filterwarnings("ignore:ssl.TLSVersion.TLSv1_1 is deprecated")
async def test_old_tls_is_refused(domains_env: DomainHarness) -> None:
    await domains_env.add()
    for version, supported in ((ssl.TLSVersion.TLSv1_1, False), (ssl.TLSVersion.TLSv1_2, True)):
        context = SIGNER.context()
        context.minimum_version = context.maximum_version = version
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        if supported:
            _, writer = await domains_env.connect(context=context)
            assert writer.get_extra_info("ssl_object").version() == "TLSv1.2"
            writer.close()
        else:
            with pytest.raises((ssl.SSLError, ConnectionError)):
                await domains_env.connect(context=context)


async def test_tls_1_2_offers_only_ecdhe_with_aead(domains_env: DomainHarness) -> None:
    await domains_env.add()
    context = SIGNER.context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    for allowed in ("ECDHE+AESGCM+AES128", "ECDHE+AESGCM+AES256", "ECDHE+CHACHA20"):
        context.set_ciphers(allowed)
        _, writer = await domains_env.connect(context=context)
        writer.close()
    for others in ("ALL:!AESGCM:!CHACHA20", "ALL:!ECDHE"):
        context.set_ciphers(f"{others}:@SECLEVEL=0")
        with pytest.raises((ssl.SSLError, ConnectionError)):
            await domains_env.connect(context=context)


async def test_certificate_renewal_keeps_connections(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add()
    socket, url = await domains_env.websocket(), f"https://127.0.0.1:{domains_env.harness.ingress.https}/"
    options: Any = {"extensions": {"sni_hostname": SHOP}, "headers": {"host": SHOP}}
    async with httpx.AsyncClient(verify=SIGNER.context("h2"), http2=True) as client:
        before = await client.get(url, **options)
        connections = await domains_env.harness.counter("http.http.downstream_cx_total")
        renewed = await domains_env.certify()
        after = await client.get(url, **options)
        assert after.extensions["network_stream"] is before.extensions["network_stream"]
    assert await socket.echoes()
    assert await domains_env.harness.counter("http.http.downstream_cx_total") == connections
    assert await domains_env.served_fingerprint() == renewed
    socket.close()


async def test_domain_changes_keep_other_domains_connections(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add()
    socket = await domains_env.websocket()
    await domains_env.add(OTHER)
    assert (await domains_env.https(OTHER)).status_code == 200
    await domains_env.harness.store.domains.put(Domain(host=SHOP, app="shop", component="api", allow_http=True))
    await domains_env.harness.store.domains.delete(OTHER)
    await domains_env.harness.gateway.refresh("shop")
    assert (await domains_env.http(OTHER)).status_code == 404
    assert (await domains_env.http(SHOP)).status_code == 200
    assert await socket.echoes()
    socket.close()


async def test_domain_without_certificate_returns_503_and_refuses_tls(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add(OTHER)
    await domains_env.add(certified=False)
    response = await domains_env.http()
    assert (response.status_code, "no certificate" in response.text) == (503, True)
    with pytest.raises((ssl.SSLError, ConnectionError)):
        await domains_env.connect()
    assert (await domains_env.https(SHOP, sni=OTHER)).status_code == 421
    await domains_env.certify()
    assert (await domains_env.https()).status_code == 200


async def test_acme_challenge_takes_precedence(domains_env: DomainHarness) -> None:
    domain_store = domains_env.harness.store.domains
    await domains_env.add(OTHER)
    await domains_env.add(certified=False, certificate="acme", redirect_to=OTHER)
    for host in (SHOP, OTHER):
        await domain_store.put_challenge(AcmeChallenge(host=host, token="t0k_en-", answer=f"{host}.print"))
    await domains_env.harness.gateway.refresh("shop")
    for host in (SHOP, OTHER):
        response = await domains_env.http(host, "/.well-known/acme-challenge/t0k_en-")
        assert (response.status_code, response.text) == (200, f"{host}.print")
        assert (await domains_env.http(host, "/.well-known/acme-challenge/t0k_en")).status_code == 308
    await domain_store.delete_challenges(SHOP)
    await domains_env.harness.gateway.refresh("shop")
    assert (await domains_env.http(path="/.well-known/acme-challenge/t0k_en-")).status_code == 308


async def test_domain_can_allow_or_require_plain_http(domains_env: DomainHarness) -> None:
    replica = await domains_env.harness.replica()
    await domains_env.add(allow_http=True)
    await domains_env.add(OTHER, certified=False, certificate="none")
    assert (
        (await domains_env.http()).text
        == (await domains_env.https()).text
        == (await domains_env.http(OTHER)).text
        == replica.name
    )
    with pytest.raises((ssl.SSLError, ConnectionError)):
        await domains_env.connect(OTHER)


async def test_redirect_preserves_path_and_query(domains_env: DomainHarness) -> None:
    ports = domains_env.harness.ingress
    await domains_env.add(OTHER)
    await domains_env.add("example.org", redirect_to=OTHER)
    await domains_env.add("old.example.org", certified=False, certificate="none", redirect_to="elsewhere.example.com")
    location = f"https://{OTHER}:{ports.https}/a?b=c"
    for response in (
        await domains_env.http("example.org", "/a?b=c"),
        await domains_env.https("example.org", "/a?b=c"),
    ):
        assert (response.status_code, response.headers["location"]) == (308, location)
    response = await domains_env.http("old.example.org", "/a?b=c")
    assert response.headers["location"] == "http://elsewhere.example.com/a?b=c"


async def test_wildcard_serves_hosts_without_own_domain(domains_env: DomainHarness) -> None:
    replica = await domains_env.harness.replica()
    await domains_env.add("*.example.org")
    await domains_env.add(SHOP, redirect_to=OTHER)
    response = await domains_env.https("any.example.org")
    assert (response.status_code, response.text) == (200, replica.name)
    assert (await domains_env.http("deeper.any.example.org")).status_code == 404
    moved = await domains_env.http("any.example.org", "/a")
    assert moved.headers["location"] == f"https://any.example.org:{domains_env.harness.ingress.https}/a"
    assert (await domains_env.https(SHOP)).status_code == 308
    assert (await domains_env.https(SHOP, sni="any.example.org")).status_code == 421


async def test_domain_of_stopped_app_returns_503(domains_env: DomainHarness) -> None:
    await domains_env.add(allow_http=True)
    await domains_env.harness.replica()
    assert (await domains_env.http()).status_code == 200
    await domains_env.harness.gateway.serve("shop", "local", [])
    for response in (await domains_env.http(), await domains_env.https()):
        assert (response.status_code, "is not running" in response.text) == (503, True)
    await eventually(
        lambda: (
            [(x["app"], x["component"], x["status"]) for x in domains_env.harness.access_log_entries()]
            == [("shop", "api", 503)] * 2
        )
    )
    await domains_env.harness.serve()
    await domains_env.harness.replica(1)
    assert (await domains_env.https()).status_code == 200


async def test_domain_requests_are_counted_and_drained(domains_env: DomainHarness) -> None:
    replica = await domains_env.harness.replica()
    await domains_env.add()
    for http2 in (False, True):
        assert (await domains_env.https(http2=http2)).status_code == 200
    (stats,) = await domains_env.harness.gateway.traffic_stats("shop")
    assert (stats.component, stats.requests) == ("api", {"2xx": 2})
    request = asyncio.create_task(domains_env.https(path="/slow"))
    await asyncio.wait_for(replica.busy.wait(), WITHIN_S)
    draining = asyncio.create_task(domains_env.harness.gateway.drain_endpoint(replica.name, WITHIN_S))
    await eventually(lambda: _is_draining(domains_env))
    assert not draining.done()
    replica.release.set()
    assert (await request).status_code == 200
    await draining


async def test_proxies_declared_grpc_over_tls(domains_env: DomainHarness) -> None:
    async def echo(request: bytes, context: grpc.aio.ServicerContext[Any, Any]) -> bytes:
        if request == b"fail":
            await context.abort(grpc.StatusCode.INTERNAL, "no")
        return request

    harness = domains_env.harness
    handler = grpc.unary_unary_rpc_method_handler(echo)
    server = grpc.aio.server()
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("Echo", {"Say": handler}),))
    server.add_insecure_port(f"127.0.0.2:{harness.port}")
    await server.start()
    await harness.serve(harness.service(protocol="grpc"))
    await harness.gateway.admit_endpoint(instance(Replica("iarnet-shop-api-r1-0", "127.0.0.2", harness.port)))
    await domains_env.add()
    options = (("grpc.ssl_target_name_override", SHOP), ("grpc.default_authority", SHOP))
    trusted = grpc.ssl_channel_credentials(SIGNER.pem.encode())
    async with grpc.aio.secure_channel(f"127.0.0.1:{harness.ingress.https}", trusted, options) as channel:
        assert await channel.unary_unary("/Echo/Say")(b"hello", timeout=WITHIN_S) == b"hello"
        with pytest.raises(grpc.aio.AioRpcError, match="INTERNAL"):
            await channel.unary_unary("/Echo/Say")(b"fail", timeout=WITHIN_S)
    await eventually(lambda: len(domains_env.harness.access_log_entries()) > 0)
    assert [
        (line["component"], line["status"], line["grpc_status"]) for line in domains_env.harness.access_log_entries()
    ] == [("api", 200, "Internal")]
    await server.stop(None)


async def test_unhealthy_instance_gets_no_domain_traffic(domains_env: DomainHarness) -> None:
    check = HealthCheck(type="http", path="/fail", interval_s=0.2, timeout_s=1, retries=1)
    await domains_env.harness.serve(domains_env.harness.service(health=check))
    await domains_env.add()
    healthy, unhealthy = await domains_env.harness.replica(), await domains_env.harness.replica(1)
    assert {(await domains_env.https()).text for _ in range(20)} == {healthy.name, unhealthy.name}
    unhealthy.failing = True

    async def is_removed() -> bool:
        return {(await domains_env.https()).text for _ in range(10)} == {healthy.name}

    await eventually(is_removed)


async def test_reports_unusable_and_pending_certificates(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    domain_errors = domains_env.harness.gateway.domain_errors
    await domains_env.add()
    assert await domain_errors() == {}
    original = await domains_env.served_fingerprint()
    await domains_env.certify(pair=(SIGNER.sign(SHOP)[0], SIGNER.sign(SHOP)[1]))
    errors = await domain_errors()
    assert (list(errors), "is unusable" in errors[SHOP]) == ([SHOP], True)
    await local.stop_envoy(domains_env.harness.paths)
    with pytest.raises(GatewayUnavailable):
        await asyncio.wait_for(domains_env.certify(), 2 * WITHIN_S)
    assert await domain_errors() == {SHOP: ""}
    await local.start_envoy(domains_env.harness.paths)
    await domains_env.harness.gateway.refresh("shop")
    assert await domain_errors() == {}

    async def renewed() -> bool:
        """A freshly started Envoy begins to listen slightly after it accepts its configuration."""
        with suppress(ConnectionRefusedError):
            return await domains_env.served_fingerprint() != original
        return False

    await eventually(renewed)


async def test_route_changes_apply_to_domains_without_failures(domains_env: DomainHarness) -> None:
    first, second = await domains_env.harness.replica(), await domains_env.harness.replica(1)
    await domains_env.add()
    route = Route(id="canary", app="shop", component="api", to=(RouteBackend(component="api", revision=2),))
    failed: list[Any] = []
    stopped = asyncio.Event()

    async def load() -> int:
        count = 0
        url = f"https://127.0.0.1:{domains_env.harness.ingress.https}/"
        async with httpx.AsyncClient(timeout=WITHIN_S, verify=SIGNER.context("h2"), http2=True) as client:
            while not stopped.is_set():
                response = await client.get(url, headers={"host": SHOP}, extensions={"sni_hostname": SHOP})
                count += 1
                if response.status_code != 200:
                    failed.append((response.status_code, response.text))
        return count

    clients = [asyncio.create_task(load()) for _ in range(4)]
    for _ in range(10):
        await domains_env.harness.store.traffic.put_route(route)
        await domains_env.harness.gateway.refresh("shop")
        assert (await domains_env.https()).text == second.name
        await domains_env.harness.store.traffic.delete_route("canary")
        await domains_env.harness.gateway.refresh("shop")
    stopped.set()
    assert sum(await asyncio.gather(*clients)) > 100
    assert failed == []
    assert first.request_count > 0


async def test_reports_occupied_port_and_binds_it_once_free(
    domains_env: DomainHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.envoy.xds.server._RETRY_INTERVAL_S", 0.2)
    replica = await domains_env.harness.replica()
    port = domains_env.harness.ingress.https
    holder = await asyncio.start_server(lambda *_: None, "127.0.0.1", port)
    with pytest.raises(GatewayRefused, match=f"Cannot open port {port}") as raised:
        await domains_env.add(allow_http=True)
    assert raised.value.where == "gateway.https_port"
    assert "gateway.https_port" in raised.value.hint
    assert list(await domains_env.harness.gateway.ingress_bind_errors()) == [port]
    assert (await domains_env.http()).text == replica.name, "HTTP is unaffected"
    await domains_env.add(OTHER, allow_http=True)
    assert (await domains_env.http(OTHER)).text == replica.name, "a known error is not raised again"
    holder.close()
    await holder.wait_closed()

    async def opened() -> bool:
        return not await domains_env.harness.gateway.ingress_bind_errors()

    await eventually(opened)
    assert (await domains_env.https()).text == (await domains_env.https(OTHER)).text == replica.name


async def test_occupied_ingress_port_does_not_block_routes(domains_env: DomainHarness) -> None:
    harness = domains_env.harness
    replica = await harness.replica()
    await domains_env.add(allow_http=True)
    await harness.stop_node()
    await local.stop_envoy(harness.paths)
    holder = await asyncio.start_server(lambda *_: None, "127.0.0.1", harness.ingress.http)
    await local.start_envoy(harness.paths)
    await harness.start_node()

    async def is_reported() -> bool:
        await harness.gateway.refresh()
        return list(await harness.gateway.ingress_bind_errors()) == [harness.ingress.http]

    await eventually(is_reported)
    to = (RouteBackend(component="api"),)
    await harness.store.traffic.put_route(Route(id="r", app="shop", component="api", path="/new", to=to))
    await harness.gateway.refresh("shop")
    assert (await domains_env.https(path="/new")).text == replica.name
    holder.close()


async def test_rejected_domain_does_not_affect_others(domains_env: DomainHarness) -> None:
    """This also holds after both the node and Envoy were down, and the domain is served once it is fixed."""
    harness = domains_env.harness
    replica = await harness.replica()
    await domains_env.add(allow_http=True)
    await harness.store.apps.create("other", GIT)
    await harness.store.traffic.set_services("other", PROVIDER, [harness.service(app="other", port=find_free_port())])
    for host in ("a.example.org", "b.example.org"):
        await domains_env.add(host, app="other", allow_http=True)
    await harness.stop_node()
    await local.stop_envoy(harness.paths)
    to, invalid_headers = (RouteBackend(component="api"),), {"not\na name": "x"}
    await harness.store.traffic.put_route(Route(id="r", app="other", component="api", to=to, headers=invalid_headers))
    await local.start_envoy(harness.paths)
    await harness.start_node()

    async def is_reported() -> bool:
        await harness.gateway.refresh()
        return list(await harness.gateway.domain_errors()) == ["a.example.org", "b.example.org"]

    await eventually(is_reported)
    assert (await domains_env.http()).text == (await domains_env.https()).text == replica.name
    await harness.store.traffic.delete_route("r")
    await harness.gateway.refresh()
    assert await harness.gateway.domain_errors() == {}
    assert (await domains_env.http("a.example.org")).status_code == 503, "the domain is served but has no instances"


async def test_domains_survive_node_restart(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add()
    socket = await domains_env.websocket()
    await domains_env.harness.stop_node()
    assert (await domains_env.https()).status_code == 200
    await domains_env.harness.start_node()
    await domains_env.add(OTHER)
    assert (await domains_env.https(OTHER)).status_code == 200
    renewed = await domains_env.certify()
    assert await domains_env.served_fingerprint() == renewed
    assert await socket.echoes()
    socket.close()


async def test_mismatched_key_does_not_affect_other_domains(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add(certified=False)
    chain, _ = SIGNER.sign(SHOP)
    _, foreign = SIGNER.sign(SHOP)
    await domains_env.certify(pair=(chain, foreign))
    await domains_env.add(OTHER)
    assert (await domains_env.https(OTHER)).status_code == 200
    assert (await domains_env.http()).status_code == 503


async def test_remote_gateway_serves_only_its_apps_domains(domains_env: DomainHarness) -> None:
    await domains_env.harness.stop_node()
    domains_env.harness.is_local = False
    await domains_env.harness.start_node()
    await domains_env.harness.gateway.serve("shop", "local", [])
    await domains_env.add(allow_http=True)
    with pytest.raises(httpx.ConnectError):
        await domains_env.http()
    await domains_env.harness.serve()
    await domains_env.harness.replica()
    assert (await domains_env.http()).status_code == (await domains_env.https()).status_code == 200


async def test_deleting_app_removes_its_domains(domains_env: DomainHarness) -> None:
    await domains_env.harness.replica()
    await domains_env.add()
    await domains_env.harness.store.apps.delete("shop")
    await domains_env.harness.gateway.refresh()

    async def closed() -> bool:
        try:
            await domains_env.http()
        except httpx.ConnectError:
            return True
        return False

    await eventually(closed)


async def _is_draining(domains_env: DomainHarness) -> bool:
    return [e.state for e in await domains_env.harness.store.traffic.list_endpoints("shop")] == ["draining"]
