"""Trusted proxies and session affinity, with a real Envoy. Loopback addresses stand for different clients."""

from collections.abc import AsyncIterator, Mapping
from dataclasses import replace
from pathlib import Path

import httpx
import pytest

from iarnet.models.traffic import Route, RouteBackend
from tests.contract.store.test_firewall import build_rule
from tests.integration.traffic.test_gateway_domains import OTHER, SHOP, SIGNER, DomainHarness
from tests.support.ports import find_free_port
from tests.support.traffic.gateway_harness import WITHIN_S, GatewayHarness, Replica, instance, run_gateway_harness

PROXY, STRANGER = "127.0.5.1", "127.0.6.1"
CLIENT = "198.51.100.7"
FORWARDED = {
    "x-forwarded-proto": "https",
    "x-forwarded-for": f"203.0.113.66, {CLIENT}, 127.0.5.2",
    "x-forwarded-host": "public.example.org",
    "x-real-ip": CLIENT,
    "forwarded": f"for={CLIENT}",
}
CLIENTS = [f"127.0.7.{number}" for number in range(1, 41)]


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


async def trust_proxies(harness: GatewayHarness) -> None:
    await harness.stop_node()
    harness.ingress = replace(harness.ingress, trusted_proxies=("127.0.5.0/24", "127.0.5.1/32", "2001:db8::/32"))
    await harness.start_node()


def connect(source: str = "127.0.0.1") -> httpx.AsyncClient:
    transport = httpx.AsyncHTTPTransport(local_address=source, verify=SIGNER.context())
    return httpx.AsyncClient(transport=transport, timeout=WITHIN_S)


async def send(source: str, url: str, headers: Mapping[str, str] = {}, host: str = SHOP) -> httpx.Response:
    async with connect(source) as http:
        return await http.get(url, headers={**headers, "host": host}, extensions={"sni_hostname": host})


def read_headers(replica: Replica) -> dict[str, str]:
    return dict(line.split(": ", 1) for line in replica.last_request.decode().strip().splitlines()[1:])


async def collect_instances(http: httpx.AsyncClient, url: str, count: int = 20) -> set[str]:
    return {(await http.get(url)).raise_for_status().text for _ in range(count)}


async def test_only_trusted_proxies_set_forwarding_headers(harness: GatewayHarness) -> None:
    await trust_proxies(harness)
    published = find_free_port()
    await harness.serve(harness.service(host_port=published))
    replica = await harness.replica()
    await DomainHarness(harness).add(allow_http=True)
    ports = (("http", published), ("http", harness.ingress.http), ("https", harness.ingress.https))
    for scheme, port in ports:
        url = f"{scheme}://127.0.0.1:{port}"
        forged = {"x-envoy-original-path": "/admin", "x-envoy-retry-on": "5xx"}
        (await send(PROXY, url, FORWARDED | forged)).raise_for_status()
        seen = read_headers(replica)
        assert {name: seen[name] for name in FORWARDED} == FORWARDED | {"x-forwarded-for": CLIENT}
        assert not forged.keys() & seen.keys()

        (await send(PROXY, url)).raise_for_status()
        seen = read_headers(replica)
        assert (seen["x-forwarded-proto"], seen["x-forwarded-for"]) == (scheme, PROXY)

        (await send(STRANGER, url, FORWARDED | forged)).raise_for_status()
        seen = read_headers(replica)
        assert (seen["x-forwarded-proto"], seen["x-forwarded-for"]) == (scheme, STRANGER)
        assert not {"x-forwarded-host", "x-real-ip", "forwarded", *forged} & seen.keys()


async def test_without_trusted_proxies_no_client_sets_the_url(harness: GatewayHarness) -> None:
    published = find_free_port()
    await harness.serve(harness.service(host_port=published))
    replica = await harness.replica()
    await send(PROXY, f"http://127.0.0.1:{published}", FORWARDED)
    seen = read_headers(replica)
    assert seen["x-forwarded-proto"] == "http"
    assert not {"x-forwarded-host", "forwarded"} & seen.keys()


async def test_redirects_follow_the_scheme_of_a_trusted_proxy(harness: GatewayHarness) -> None:
    await trust_proxies(harness)
    await harness.serve()
    replica, domains, url = (
        await harness.replica(),
        DomainHarness(harness),
        f"http://127.0.0.1:{harness.ingress.http}",
    )
    await domains.add()
    await domains.add(OTHER, redirect_to=SHOP)
    assert (await send(PROXY, url, FORWARDED)).text == replica.name
    assert (await send(PROXY, url, {"x-forwarded-proto": "http"})).status_code == 308
    assert (await send(STRANGER, url, FORWARDED)).status_code == 308
    assert (await send(PROXY, f"{url}/a", FORWARDED, OTHER)).headers["location"] == f"https://{SHOP}/a"


async def test_a_forwarded_address_does_not_pass_a_source_restriction(harness: GatewayHarness) -> None:
    await trust_proxies(harness)
    await harness.serve()
    await harness.replica()
    await DomainHarness(harness).add()
    rule = build_rule(kind="restrict-sources", sources=[CLIENT])
    await harness.store.firewall.add_rule(rule)
    await harness.gateway.refresh("shop")
    assert (await send(PROXY, f"http://127.0.0.1:{harness.ingress.http}", FORWARDED)).status_code == 403


@pytest.mark.parametrize("through_domain", [False, True])
async def test_a_cookie_keeps_its_instance_until_that_ends(harness: GatewayHarness, through_domain: bool) -> None:
    await harness.serve(harness.service(session_affinity="cookie"))
    replicas = [await harness.replica(number) for number in range(2)]
    await DomainHarness(harness).add(allow_http=True)
    url = f"http://127.0.0.1:{harness.ingress.http}" if through_domain else harness.url
    async with connect() as http:
        http.headers["host"] = SHOP
        (first,) = await collect_instances(http, url)
        replicas += [await harness.replica(number) for number in range(2, 5)]
        assert await collect_instances(http, url) == {first}

        crashed = next(replica for replica in replicas if replica.name == first)
        await crashed.stop()
        (second,) = await collect_instances(http, url)
        await crashed.start()
        assert await collect_instances(http, url) == {second} != {first}

        await harness.gateway.drain_endpoint(second, WITHIN_S)
        (third,) = await collect_instances(http, url)
        assert third != second
    assert len({(await send("127.0.0.1", url)).text for _ in range(40)}) > 1, "new clients are balanced"


async def test_a_cookie_cannot_select_another_component(harness: GatewayHarness) -> None:
    admin_service = harness.service("admin", address="127.0.0.100", session_affinity="cookie")
    await harness.serve(harness.service(session_affinity="cookie"), admin_service)
    api, admin = await harness.replica(0), await harness.replica(1, admitted=False)
    await harness.gateway.admit_endpoint(instance(admin, component="admin"))
    cookie = (await send("127.0.0.1", f"http://127.0.0.100:{harness.port}")).headers["set-cookie"]
    assert cookie.startswith(f"iarnet.shop.admin.{harness.port}=")
    forged = cookie.partition(";")[0].replace(".admin.", ".api.")
    assert (await send("127.0.0.1", harness.url, {"cookie": forged})).text == api.name


@pytest.mark.parametrize("protocol", ["http", "tcp"])
async def test_a_client_address_keeps_its_instance_until_that_ends(harness: GatewayHarness, protocol: str) -> None:
    await harness.serve(harness.service(session_affinity="client-ip", protocol=protocol))
    replicas = [await harness.replica(number) for number in range(3)]
    before = {client: (await send(client, harness.url)).text for client in CLIENTS}
    assert len(set(before.values())) > 1
    assert {client: (await send(client, harness.url)).text for client in CLIENTS} == before
    await harness.gateway.drain_endpoint(before[CLIENTS[0]], WITHIN_S)
    others = {replica.name for replica in replicas} - {before[CLIENTS[0]]}
    assert (await send(CLIENTS[0], harness.url)).text in others


async def test_client_affinity_uses_the_address_from_a_trusted_proxy(harness: GatewayHarness) -> None:
    await trust_proxies(harness)
    published = find_free_port()
    await harness.serve(harness.service(session_affinity="client-ip", host_port=published))
    for number in range(3):
        await harness.replica(number)
    url = f"http://127.0.0.1:{published}"
    direct = [(await send(client, url)).text for client in CLIENTS]
    assert [(await send(PROXY, url, {"x-forwarded-for": client})).text for client in CLIENTS] == direct
    assert len(set(direct)) > 1


async def test_a_weighted_route_keeps_sessions(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(session_affinity="cookie"))
    for number in range(4):
        replica = await harness.replica(number, admitted=False)
        await harness.gateway.admit_endpoint(instance(replica, revision=number % 2 + 1))
    backends = tuple(RouteBackend(component="api", revision=revision) for revision in (1, 2))
    await harness.store.traffic.put_route(Route(id="split", app="shop", component="api", to=backends))
    await harness.gateway.refresh("shop")
    chosen = set()
    for client in CLIENTS:
        async with connect(client) as http:
            (name,) = await collect_instances(http, harness.url, 5)
            chosen.add(name)
    assert len(chosen) > 2, "both revisions receive clients"
