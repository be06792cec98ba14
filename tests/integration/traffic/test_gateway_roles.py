"""Ports whose backends are selected by their role, with real Envoys."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, closing
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from iarnet.models.component import HealthCheck
from iarnet.models.instance import Instance
from iarnet.models.traffic import Endpoint, ServedPort
from iarnet.models.tunnels import AppTunnels
from tests.support.ports import find_free_port
from tests.support.traffic.gateway_harness import PROVIDER, eventually, run_gateway_harness
from tests.support.traffic.role_servers import Connection, RoleServer, build_role_ports, is_open, read_greeting
from tests.support.traffic.tunnel_sites import INSTANCE_IP, WITHIN_S, App, Site, open_sites

WRITE, READ, CHECK = 5432, 5433, 8008


@dataclass
class Database:
    """One member on each of the sites `a`, `b` and `c`. The primary is on `b`."""

    app: App
    sites: dict[str, Site]
    members: dict[str, RoleServer]

    async def greet(self, site: str, port: int = WRITE) -> str:
        connection = await self.sites[site].connect(port)
        with closing(connection[1]):
            return await read_greeting(connection)

    async def open(self, site: str, port: int = WRITE) -> Connection:
        connection = await self.sites[site].connect(port)
        assert await read_greeting(connection)
        return connection

    async def wait_for(self, site: str, port: int, *expected: str) -> None:
        await wait_for_greetings(lambda: self.greet(site, port), *expected)


async def wait_for_greetings(greet: Callable[[], Awaitable[str]], *expected: str) -> None:
    async def is_reached() -> bool:
        return {*await asyncio.gather(*(greet() for _ in range(20)))} == {*expected}

    await eventually(is_reached, WITHIN_S)


@pytest.fixture
async def database(tmp_path: Path) -> AsyncIterator[Database]:
    async with open_sites(tmp_path) as opened:
        sites = {name: await opened.add(name) for name in "abc"}
        members = {name: RoleServer(name, "primary" if name == "b" else "replica") for name in sites}
        for name, site in sites.items():
            await site.serve(WRITE, members[name].serve_data)
            await site.serve(CHECK, members[name].serve_check)
        endpoints = [
            Endpoint(app="db", component=name, instance=name, provider_id=name, revision=1, address=INSTANCE_IP)
            for name in sites
        ]
        tunnels = AppTunnels(id="origin/db", participants=tuple([await s.participant() for s in sites.values()]))
        app = App("db", build_role_ports([*sites], WRITE, READ, CHECK), endpoints, tunnels)
        await asyncio.gather(*(site.apply(app) for site in sites.values()))
        yield Database(app, sites, members)


@pytest.mark.needs("root")
async def test_the_address_follows_the_primary_without_any_node(database: Database) -> None:
    members = database.members
    assert [await database.greet(site) for site in "abc"] == ["b primary"] * 3
    await database.wait_for("a", READ, "a replica", "c replica")
    for site in database.sites.values():
        await site.stop_node()
    idle = [await database.open(site) for site in "ab"]

    members["b"].role = "replica"
    assert [await read_greeting(connection) for connection in idle] == ["", ""]
    waiting = [asyncio.create_task(database.greet(site)) for site in "ab"]
    members["a"].role = "primary"
    members["c"].role = "stopped"

    assert await asyncio.gather(*waiting) == ["a primary"] * 2
    await database.wait_for("b", READ, "b replica")
    members["b"].role = "stopped"
    await database.wait_for("b", READ, "a primary")


@pytest.mark.needs("root")
async def test_connections_to_a_silent_primary_are_closed(database: Database) -> None:
    idle = await database.open("a")

    database.sites["b"].host.drop_packets_from(database.sites["a"].host)

    assert await read_greeting(idle) == ""
    database.members["c"].role = "primary"
    assert await database.greet("a") == "c primary"


@pytest.mark.needs("root")
async def test_updates_and_restarts_never_lead_to_a_replica(database: Database) -> None:
    a, app = database.sites["a"], database.app
    established = await database.open("a")
    # Another controller has other names for the instances. A member is added, and the primary's state is outdated.
    endpoints = [e.model_copy(update={"instance": f"{e.instance}@new", "state": "suspended"}) for e in app.endpoints]
    ports = [*build_role_ports([*"abcd"], WRITE, READ, CHECK), ServedPort(component="d", port=2380, protocol="tcp")]

    update = asyncio.create_task(a.apply(replace(app, ports=ports, endpoints=endpoints)))
    while not update.done():
        assert await database.greet("a") == "b primary"
    await update
    assert await is_open(established)
    database.members["b"].role, database.members["c"].role = "replica", "primary"
    assert await read_greeting(established) == ""

    await a.restart_envoy()
    await a.wait_for_port(WRITE)
    assert {*await asyncio.gather(*(database.greet("a") for _ in range(30)))} == {"c primary"}


@pytest.mark.needs("root")
async def test_a_connection_without_a_primary_is_closed_in_the_end(database: Database) -> None:
    idle = await database.open("a")
    database.members["b"].role = "replica"
    assert await read_greeting(idle) == ""

    assert await read_greeting(await database.sites["a"].connect(WRITE), within_s=90) == ""


async def test_a_component_gains_and_loses_backends_behind_one_listener(tmp_path: Path) -> None:
    async with run_gateway_harness(tmp_path) as harness, AsyncExitStack() as stack:
        gateway, port, read, check = harness.gateway, harness.port, find_free_port(), find_free_port()

        async def admit(server: RoleServer, address: str) -> None:
            for handler, number in ((server.serve_data, port), (server.serve_check, check)):
                stack.callback((await asyncio.start_server(handler, address, number)).close)
            fields = {"app": "shop", "provider_id": PROVIDER, "spec_hash": "x", "revision": 1, "address": address}
            name = server.name
            await gateway.admit_endpoint(Instance(**fields, name=name, component=name, state="running"))

        async def connect(address: str = "127.0.0.1") -> Connection:
            connection = await asyncio.open_connection(address, port)
            stack.callback(connection[1].close)
            return connection

        single = harness.service("server", protocol="tcp", health=HealthCheck())
        members = [harness.service(name, protocol="tcp", address=f"127.0.1.{name[1]}") for name in ("m1", "m2")]
        roles = [harness.service(**dict(each)) for each in build_role_ports(["m1", "m2"], port, read, check)]
        await harness.serve(single)
        await admit(RoleServer("server", "single"), "127.0.0.2")
        assert await read_greeting(established := await connect()) == "server single"

        # The single server goes on until it is drained, and then connections wait for a primary.
        await harness.serve(*roles, *members)
        await admit(replica := RoleServer("m2"), "127.0.0.4")
        assert await is_open(established)
        assert await read_greeting(await connect()) == "server single"
        await gateway.drain_endpoint("server", 0.1, hold=True)
        waiting = await connect()
        await admit(RoleServer("m1", "primary"), "127.0.0.3")
        assert await read_greeting(waiting) == "m1 primary"
        assert [each.instance for each in await harness.store.traffic.list_endpoints()] == ["m1", "m2"]

        await eventually(lambda: replica.check_count > 2)
        assert {name: load.healthy for name, load in (await harness.loads()).items()} == {"m1": True, "m2": True}
        assert all((await gateway.health_check_results()).values())
        assert not harness.paths.health_log.read_text().count("@role")
        stats = {each.component: each for each in await gateway.traffic_stats("shop")}
        assert stats["server"].connections
        assert not stats["server"].errors_total

        # A member is drained although a connection to it stays open.
        assert await read_greeting(await connect("127.0.1.2")) == "m2 replica"
        await asyncio.wait_for(gateway.drain_endpoint("m2", 3600), WITHIN_S)
        await gateway.drain_endpoint("m1", 3600, hold=True)
        waiting = await connect()
        await admit(RoleServer("server", "again"), "127.0.0.5")
        assert await read_greeting(waiting) == "server again"
        await harness.serve(single)
        assert await is_open(waiting)
        assert await harness.counter("listener_manager.listener_modified") == 0
