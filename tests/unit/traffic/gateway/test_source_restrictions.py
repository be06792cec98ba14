"""Source restrictions and links between applications, on a real Envoy."""

import asyncio
import socket

import httpx
import pytest

from iarnet.models.domains import AcmeChallenge, Domain
from iarnet.models.firewall import ACCESS_PORTS, AppLink
from iarnet.models.traffic import Route, RouteBackend
from iarnet.traffic.gateway.envoy.config.ingress_listeners import build_http_ingress
from iarnet.traffic.gateway.envoy.config.resources import build_xds_resources
from iarnet.traffic.gateway.envoy.config.virtual_hosts import AppXdsResources, IngressConfig, VirtualHostBuilder
from tests.unit.traffic.gateway.backends import Backends, echo, endpoint, free_port, service
from tests.unit.traffic.gateway.file_envoy import FileEnvoy
from tests.unit.traffic.gateway.test_envoy_behavior import WAIT_S, exchange

PUBLIC, OFFICE, STRANGER = "127.0.0.2", "127.0.5.1", "127.0.6.1"
SOURCES = ("2001:db8::/32", "127.0.5.0/24")


async def fetch_status(source: str, port: int, path: str = "/", host: str = "any") -> int:
    """Return the status of a request that also claims to be forwarded for the office, or 0 if it is cut off."""
    headers = {"host": host, "x-forwarded-for": OFFICE}
    async with httpx.AsyncClient(transport=httpx.AsyncHTTPTransport(local_address=source), timeout=WAIT_S) as client:
        try:
            return (await client.get(f"http://{PUBLIC}:{port}{path}", headers=headers)).status_code
        except (httpx.RemoteProtocolError, httpx.ReadError, httpx.WriteError):
            return 0


async def test_no_listener_leads_a_stranger_to_a_restricted_port(envoy: FileEnvoy, backends: Backends) -> None:
    port, web_port, admin_port, db_port, ingress_port = (free_port() for _ in range(5))
    link_port = ACCESS_PORTS[port % len(ACCESS_PORTS)]
    await backends.web("127.0.1.1", port)
    admin = await backends.web("127.0.1.2", port)
    await backends.tcp("127.0.1.3", port, echo)
    await backends.udp("127.0.1.3", port)
    restricted = {"allowed_sources": SOURCES}
    services = [
        service("web", port, host_port=web_port),
        service("admin", port, host_port=admin_port, address="127.0.0.3", **restricted),
        *(service("db", port, each, host_port=db_port, address="127.0.0.4", **restricted) for each in ("tcp", "udp")),
    ]
    endpoints = [endpoint(name, f"127.0.1.{n}") for n, name in enumerate(("web", "admin", "db"), 1)]
    common = {"app": "shop", "component": "web"}
    routes = [
        Route(id="direct", path="/admin", to=(RouteBackend(component="admin", revision=1),), **common),
        Route(id="copy", path="/copy", to=(RouteBackend(component="web"),), mirror="admin", **common),
    ]
    location = {"address": "127.0.7.1", "access_port": link_port, "subnet": "127.0.7.0/24", "bridge": ""}
    link = AppLink(rule_id="link", source="billing", component="db", port=port, **location)
    resources = build_xds_resources(
        services, endpoints, routes, publish_address=PUBLIC, has_domains=True, links=[link]
    )
    domains = {name: Domain(host=name, app="shop", component=name, certificate="none") for name in ("web", "admin")}
    apps = {"shop": AppXdsResources(services, resources)}
    builder = VirtualHostBuilder(IngressConfig(PUBLIC, ingress_port, 443), domains, apps)
    ingress = build_http_ingress(builder, (), [AcmeChallenge(host="admin", token="token", answer="answer")])
    await envoy.start({kind: by_name | ingress.get(kind, {}) for kind, by_name in resources.items()})

    requests = [
        (admin_port, "/", "any"),
        (ingress_port, "/", "admin"),
        *((number, path, "web") for number in (web_port, ingress_port) for path in ("/admin", "/copy")),
    ]
    assert [await fetch_status(STRANGER, *each) for each in requests] == [0, 403, 403, 403, 403, 403]
    assert admin.requests == []
    assert {await fetch_status(OFFICE, *each) for each in requests} == {200}
    for public in (
        (web_port,),
        (ingress_port, "/", "web"),
        (ingress_port, "/.well-known/acme-challenge/token", "admin"),
    ):
        assert await fetch_status(STRANGER, *public) == 200

    assert [await exchange(PUBLIC, db_port, b"hi", source) for source in (STRANGER, OFFICE)] == [b"", b"hi"]
    assert [await exchange("127.0.7.1", link_port, b"hi", each) for each in (OFFICE, "127.0.7.2")] == [b"", b"hi"]
    with socket.socket(type=socket.SOCK_DGRAM) as stranger, socket.socket(type=socket.SOCK_DGRAM) as office:
        for client, source in ((stranger, STRANGER), (office, OFFICE)):
            client.setblocking(False)
            client.bind((source, 0))
            client.sendto(b"hi", (PUBLIC, db_port))
        async with asyncio.timeout(WAIT_S):
            assert await asyncio.get_running_loop().sock_recv(office, 10) == b"hi"
        with pytest.raises(BlockingIOError):
            stranger.recv(10)
