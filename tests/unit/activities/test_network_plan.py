"""Planning of an application's networking on one provider and across several."""

import random
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.network_plan import NetworkingRequest, NetworkPlanner
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import ProviderRefused
from iarnet.models.app import Revision
from iarnet.models.component import Component, EnvVar, Port, PortBackends, QuorumMember, Volume
from iarnet.models.edge import Edge
from iarnet.models.instance import InstanceSpec
from iarnet.models.placement import Placement, ProviderAssignment
from iarnet.models.plan import Operation
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import Capacity, Resources
from iarnet.models.traffic import Route, RouteBackend, ServedPort, Service
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.planning.port_handover import filter_in_dependency_order, transitive_dependencies
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from tests.support.stores import new_store

WEB = Component(name="web", kind="web", image="a", ports=(Port(port=8080, publish="auto"),))
API = Component(name="api", kind="api", image="a", ports=(Port(port=3000),))
DB = Component(
    name="db",
    kind="database",
    image="a",
    ports=(Port(port=5432, protocol="tcp"),),
    aliases=("store",),
    volumes=(Volume(name="data", path="/data"),),
)
WORKER = Component(name="worker", kind="worker", image="a")
WEB_TO_DB = Edge.model_validate({"from": "web", "to": "db"})


class World:
    """The providers `p`, `q` and `r`, on which planned changes are carried out."""

    def __init__(self, store: SqlStore) -> None:
        self.store = store
        self.providers = {id: self.create_provider(id) for id in "pqr"}
        self.served: dict[str, tuple[ServedPort, ...]] = {}
        self.routes: tuple[Route, ...] = ()
        self.lost: set[str] = set()
        self.behind_nat: set[str] = set()
        self.controller_ids: tuple[str, ...] = ()
        self.entries: Mapping[str, str] = {}
        self.notes: tuple[str, ...] = ()
        self.specs: dict[str, InstanceSpec] = {}
        self._admitted: set[str] = set()
        self._epoch = 0
        registry = ProviderRegistry(
            node="me", owner="me", secrets=EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        )
        for id, provider in self.providers.items():
            self.set_capabilities(id, gateway=True, tunnels=True)
            registry.add(provider)
        self._planner = NetworkPlanner(
            registry, HostPortAllocator(store.ledger, range(20_000, 20_010)), self._is_reachable
        )

    def create_provider(self, id: str) -> MemoryProvider:
        return MemoryProvider(id)

    async def _is_reachable(self, provider: ProviderInfo) -> bool:
        return provider.id not in self.behind_nat

    def set_capabilities(self, id: str, **values: Any) -> None:
        info = self.providers[id].info
        self.providers[id].info = info.model_copy(
            update={"capabilities": info.capabilities.model_copy(update=values)}
        )

    def lose(self, id: str) -> None:
        self.lost.add(id)
        self.providers[id].disconnect()

    def list_served(self, id: str) -> dict[str, int | None]:
        """Return the host port of each component that a provider's gateway serves."""
        return {port.component: port.host_port for port in self.served.get(id, ())}

    def get_spec(self, component: str, replica: int = 0) -> InstanceSpec:
        (spec,) = (s for s in self.specs.values() if (s.component, s.replica) == (component, replica))
        return spec

    async def deploy(
        self,
        *placed: tuple[Component, str],
        edges: Sequence[Edge] = (),
        scope: Collection[str] | None = None,
        rolling_back: bool = False,
    ) -> dict[str, Operation]:
        """Plan and carry out a change. Each component is given with the provider of each replica, such as "pq"."""
        self._epoch += 1
        revision = Revision(
            app="shop",
            number=self._epoch,
            commit="",
            tree="",
            components=tuple(c.model_copy(update={"replicas": c.replicas and len(ids)}) for c, ids in placed),
            edges=tuple(edges),
            images={c.name: "a" for c, _ in placed},
            created_at=datetime.now(UTC),
        )
        assignments = tuple(
            ProviderAssignment(component=c.name, provider_id=ids[0], replica_providers=tuple(ids))
            for c, ids in placed
            if scope is None or c.name in scope
        )
        snapshot = self._snapshot()
        network = await self._planner.plan(
            NetworkingRequest(
                revision,
                Placement(assignments=assignments),
                snapshot,
                scope,
                "me",
                self._epoch,
                None,
                False,
                rolling_back,
                self.controller_ids,
            )
        )
        diff = InstanceDiffInput(
            desired=[DesiredInstance(spec, id) for id, each in network.providers.items() for spec in each.specs],
            actual=snapshot.actual,
            edges=edges,
            scope=scope,
            unreachable=snapshot.unreachable,
            force_replace=network.stale_components,
            rolling_back=rolling_back,
            last_successful_epoch=snapshot.last_successful_epoch,
        )
        operations = network.add_operations(*diff_instances(diff))
        self.notes, self.entries = network.notes, network.request.entry_providers
        for op in filter_in_dependency_order(operations, lambda op: True):
            await self._execute(op)
        return {op.id: op for op in operations}

    async def _execute(self, op: Operation) -> None:
        assert op.provider_id not in self.lost
        if op.kind == "serve":
            published = [port.host_port for port in op.serves if port.host_port]
            capabilities = self.providers[op.provider_id].info.capabilities
            has_load_balancers = capabilities.native_services and not capabilities.host_port_range
            assert has_load_balancers or len(published) == len(set(published)), "a host port has one holder"
            self.served[op.provider_id] = op.serves
            self._admitted.update(op.admits)
        elif op.kind == "deploy" and op.spec:
            open_indexes = {port.address_index for port in self.served.get(op.provider_id, ())}
            assert {*op.spec.gateway_hosts.values()} <= open_indexes
            await self.providers[op.provider_id].deploy(op.spec)
            self.specs[op.instance] = op.spec
            self._admitted.update([op.instance] if op.component in self.list_served(op.provider_id) else ())
        elif op.kind == "remove":
            await self.providers[op.provider_id].remove(op.instance, self._epoch)
            del self.specs[op.instance]
        elif op.kind == "release":
            assert not self.providers[op.provider_id].snapshot()
            assert not self.served.get(op.provider_id)

    def _snapshot(self) -> AppStateSnapshot:
        states = {
            id: ProviderState(
                info=provider.info,
                status="unreachable" if id in self.lost else "active",
                capacity=Capacity(total=Resources(), used=Resources(), available=Resources()),
                health=ProviderHealth(reachable=id not in self.lost),
                seen_at=datetime.now(UTC),
            )
            for id, provider in self.providers.items()
        }
        return AppStateSnapshot(
            states=states,
            actual=tuple(instance for provider in self.providers.values() for _, instance in provider.snapshot()),
            previous=None,
            last_successful_epoch=self._epoch - 1,
            services=tuple(
                Service(**dict(port), app="shop", provider_id=id, address="10.210.8.1", subnet="10.210.8.0/26")
                for id, ports in self.served.items()
                for port in ports
            ),
            admitted=frozenset(self._admitted),
            routes=self.routes,
            specs=tuple(self.specs.values()),
            entry_providers=self.entries,
        )


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    yield World(store)
    await store.aclose()


def list_predecessors(plan: dict[str, Operation], id: str) -> set[str]:
    return transitive_dependencies(plan[id], [*plan.values()])


def list_deployed(plan: dict[str, Operation]) -> set[str]:
    return {op.component for op in plan.values() if op.kind == "deploy"}


async def test_closes_ports_of_removed_components_unless_out_of_scope(world: World) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    await world.deploy((WEB, "p"), scope={"web"})
    assert world.list_served("p") == {"web": 20000, "db": None}
    await world.deploy((WEB, "p"))
    assert world.list_served("p") == {"web": 20000}


async def test_admits_kept_instances_that_become_proxied(world: World) -> None:
    world.set_capabilities("p", gateway=False)
    await world.deploy((DB, "p"), (WORKER, "p"))
    world.set_capabilities("p", gateway=True)
    plan = await world.deploy((DB, "p"), (WORKER, "p"))
    assert [(op.id, op.admits) for op in plan.values()] == [("serve.p", ("iarnet-shop-db-r1-0",))]


async def test_without_gateway_only_ports_in_scope_close(world: World) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    world.set_capabilities("p", gateway=False)
    await world.deploy((WEB, "p"), (DB, "p"), scope={"web"})
    assert world.list_served("p") == {"db": None}
    assert world.get_spec("web").ports[0].host_port == 20000
    await world.deploy((WEB, "p"), (DB, "p"))
    assert world.list_served("p") == {}


@pytest.mark.parametrize("gateway", [True, False])
async def test_rollback_keeps_access_mode_of_running_components(world: World, gateway: bool) -> None:
    """`web` runs on its own port and `db` behind the gateway. `api` was removed and returns in the current mode."""
    await world.deploy((DB, "p"))
    world.set_capabilities("p", gateway=False)
    await world.deploy((WEB, "p"), (DB, "p"), scope={"web"})
    world.set_capabilities("p", gateway=gateway)
    plan = await world.deploy((WEB, "p"), (DB, "p"), (API, "p"), rolling_back=True)
    assert list_deployed(plan) == {"api"}
    assert set(world.list_served("p")) == ({"db", "api"} if gateway else {"db"})


async def test_notes_routes_to_removed_components_once(world: World) -> None:
    old = API.model_copy(update={"name": "old"})
    to = (RouteBackend(component="old"), RouteBackend(component="api"))
    world.routes = tuple(
        Route(id=id, app="shop", component="web", to=to, mirror=m) for id, m in (("a", None), ("b", "no"))
    )
    await world.deploy((WEB, "p"), (API, "q"), (old, "p"))
    await world.deploy((WEB, "p"), (API, "q"), (old, "p"))
    assert not world.notes
    await world.deploy((WEB, "p"), (API, "q"))
    assert list(world.notes) == [
        f"route {id}: no HTTP backend is available for old: its share goes to the other backends" for id in ("a", "b")
    ]


async def test_every_provider_serves_all_components_and_publishes_its_own(world: World) -> None:
    placed = (WEB, "pq"), (DB, "q"), (WORKER, "r")
    await world.deploy(*placed)
    assert world.list_served("p") == world.list_served("q") == {"web": 20000, "db": None}
    assert world.list_served("r") == {"web": None, "db": None}
    assert {id for id, _ in await world.store.ledger.list_app_ports("shop")} == {"p", "q"}
    for id, provider in world.providers.items():
        indexes = {port.component: port.address_index for port in world.served[id]}
        assert provider.snapshot()
        assert all(spec.gateway_hosts == indexes | {"store": indexes["db"]} for spec, _ in provider.snapshot())
    assert await world.deploy(*placed) == {}


async def test_all_gateways_open_before_an_instance_starts_and_close_after_the_last_one_stops(world: World) -> None:
    plan = await world.deploy((WEB, "p"), (DB, "q"), edges=[WEB_TO_DB])
    assert list_predecessors(plan, "deploy.db.0") == {"serve.p", "serve.q"}
    assert list_predecessors(plan, "deploy.web.0") == {"serve.p", "serve.q", "deploy.db.0"}
    moved = DB.model_copy(update={"ports": (Port(port=5433, protocol="tcp"),)})
    plan = await world.deploy((WEB, "p"), (moved, "q"), edges=[WEB_TO_DB])
    assert {"deploy.db.0", "remove.iarnet-shop-db-r1-0"} <= list_predecessors(plan, "close.p")


async def test_moving_component_stays_published_until_it_is_replaced(world: World) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    plan = await world.deploy((WEB, "q"), (DB, "p"))
    assert list_deployed(plan) == {"web"}
    assert [op.id for op in plan.values() if op.kind == "serve" and op.provider_id == "p"] == ["close.p"]
    assert {"deploy.web.0", "remove.iarnet-shop-web-r1-0"} <= list_predecessors(plan, "close.p")
    assert (world.list_served("p")["web"], world.list_served("q")["web"]) == (None, 20000)


@pytest.mark.parametrize("scope", [None, {"web"}])
async def test_releases_a_vacated_provider_and_keeps_its_volumes(world: World, scope: set[str] | None) -> None:
    await world.deploy((WEB, "q"), (DB, "p"))
    plan = await world.deploy((WEB, "p"), (DB, "p"), scope=scope)
    assert [(op.id, op.volumes) for op in plan.values() if op.kind == "release"] == [("release.q", ())]
    assert {"close.q", "remove.iarnet-shop-web-r1-0"} <= list_predecessors(plan, "release.q")
    assert world.list_served("q") == {}


async def test_partial_change_imports_the_components_outside_its_scope(world: World) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    await world.deploy((WEB, "p"), (DB, "p"), (API, "q"), scope={"api"})
    assert world.list_served("q") == {"web": None, "db": None, "api": None}
    assert world.list_served("p") == {"web": 20000, "db": None, "api": None}
    assert set(world.get_spec("api").gateway_hosts) == {"web", "db", "store", "api"}
    assert [note.split(",")[0] for note in world.notes] == [
        f"warning: {name} cannot resolve api" for name in ("web", "db")
    ]


async def test_replaces_instances_that_cannot_resolve_a_new_remote_component(world: World) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    assert list_deployed(await world.deploy((WEB, "p"), (DB, "p"), (API, "p"))) == {"api"}
    assert list_deployed(await world.deploy((WEB, "p"), (DB, "p"), (API, "q"))) == {"api", "web"}
    assert "api" in world.get_spec("web").gateway_hosts
    assert ["iarnet apps restart shop -c db" in note for note in world.notes] == [True], (
        "a database is not stopped for it"
    )
    needed = Edge.model_validate({"from": "db", "to": "api"})
    assert list_deployed(await world.deploy((WEB, "p"), (DB, "p"), (API, "q"), edges=[needed])) == {"db"}


async def test_warns_about_a_remote_dependency_without_ports(world: World) -> None:
    await world.deploy((WEB, "p"), (WORKER, "q"), edges=[Edge.model_validate({"from": "web", "to": "worker"})])
    assert [note.split(",")[0] for note in world.notes] == ["warning: web cannot connect to worker"]


async def test_failover_calls_no_lost_provider_and_still_serves_what_waits_there(world: World) -> None:
    await world.deploy((WEB, "q"), (DB, "q"), (API, "p"))
    world.lose("q")
    plan = await world.deploy((WEB, "r"), (DB, "q"), (API, "p"), scope={"web", "api"})
    assert list_deployed(plan) == {"web"}
    assert world.list_served("r") == {"web": 20000, "db": None, "api": None}


def replicate(providers: str) -> list[tuple[Component, str]]:
    """Return `db` as the address of one member on each of the providers."""
    names = tuple(f"m{n}" for n in range(len(providers)))
    quorum = QuorumMember(group="db", status=(), wait=(), step_down=(), leave=(), promote=())
    backends = PortBackends(components=names, port=5432, check_port=8008, check_path="/primary")
    port = Port(port=5432, protocol="tcp", publish="auto", backends=backends)
    member = DB.model_copy(update={"aliases": (), "quorum": quorum})
    return [
        (DB.model_copy(update={"ports": (port,), "replicas": 0, "volumes": ()}), providers[0]),
        *((member.model_copy(update={"name": name}), id) for name, id in zip(names, providers, strict=True)),
    ]


def list_backends(ports: Sequence[ServedPort]) -> tuple[int, Sequence[str]]:
    (port,) = (port for port in ports if port.component == "db")
    return port.address_index, port.backends.components if port.backends else ()


async def test_an_address_with_backends_stays_and_is_published_with_each_of_them(world: World) -> None:
    await world.deploy((API, "p"), (DB, "p"))
    await world.deploy((API, "p"), *replicate("pq"))
    assert list_backends(world.served["p"]) == (1, ("m0", "m1"))
    assert all(world.list_served(id)["db"] for id in "pq")
    assert world.get_spec("m1").gateway_hosts.keys() >= {"m0", "m1"}
    assert not [note for note in world.notes if "cannot resolve" in note]

    await world.deploy((API, "p"), *replicate("pr"), scope={"m1"})
    assert list_backends(world.served["r"])[1] == ("m0", "m1")
    assert world.list_served("r")["db"]

    await world.deploy((API, "p"), *replicate("prq"))
    assert "m2" in world.get_spec("m0").gateway_hosts

    # The members serve until the single instance has taken over.
    operations = await world.deploy((API, "p"), (DB, "p"))
    first = next(op for op in operations.values() if op.kind == "serve" and op.provider_id == "p")
    assert list_backends(first.serves) == (1, ("m0", "m1", "m2"))
    assert list_backends(world.served["p"]) == (1, ())


async def test_refuses_to_split_without_tunnels(world: World) -> None:
    world.set_capabilities("q", tunnels=False)
    with pytest.raises(ProviderRefused, match="cannot run on q together with p, because it cannot exchange traffic"):
        await world.deploy((WEB, "p"), (DB, "q"))


@pytest.mark.parametrize("blocked", ["p", "q"])
async def test_refuses_to_split_if_a_gateway_cannot_serve_a_component(world: World, blocked: str) -> None:
    world.providers[blocked].hold_port(5432)
    with pytest.raises(ProviderRefused, match=r"cannot serve db: another process .* port 5432") as refused:
        await world.deploy((WEB, "p"), (DB, "q"))
    assert refused.value.where == blocked
    await world.deploy((WEB, blocked), (DB, blocked))
    assert set(world.list_served(blocked)) == {"web"}
    other = "q" if blocked == "p" else "p"
    with pytest.raises(ProviderRefused, match="cannot serve db: it is reached directly"):
        await world.deploy((WEB, other), (DB, blocked), scope={"web"})


@pytest.mark.parametrize("seed", range(5))
async def test_random_moves_and_port_handovers_converge(world: World, seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(12):
        names = sorted(rng.sample("abcd", rng.randint(1, 4)))
        host_ports = rng.sample([20_008, 20_009, None, None], len(names))
        placed = [
            (
                Component(
                    name=name,
                    kind="web",
                    image="a",
                    ports=(Port(port=rng.choice((80, 81)), publish="exact" if port else "no", host_port=port),),
                ),
                "".join(rng.choices("pqr", k=rng.randint(1, 2))),
            )
            for name, port in zip(names, host_ports, strict=True)
        ]
        pairs = [(a, b) for a in names for b in names if a < b and rng.random() < 0.4]
        edges = [Edge.model_validate({"from": a, "to": b}) for a, b in pairs]
        await world.deploy(*placed, edges=edges, rolling_back=rng.random() < 0.3)
        for id, provider in world.providers.items():
            local = {c.name for c, ids in placed if id in ids}
            published = {c.name: c.ports[0].host_port if c.name in local else None for c, _ in placed}
            assert world.list_served(id) == (published if local else {})
            indexes = {port.component: port.address_index for port in world.served.get(id, ())}
            for spec, _ in provider.snapshot():
                resolved = {name: spec.gateway_hosts[name] for name in names if name in spec.gateway_hosts}
                assert resolved.items() <= indexes.items()
                assert {*names} <= {*resolved, *local}
        assert await world.deploy(*placed, edges=edges) == {}


SITE = WEB.model_copy(update={"env": (EnvVar(name="APP_URL", value="http://localhost:8080"),)})


@pytest.fixture
def nat(world: World) -> World:
    """Make `p` the controller's provider, and `q` and `r` those of peers. `q` is behind NAT."""
    world.controller_ids, world.behind_nat = ("p",), {"q"}
    for id in "qr":
        info = world.providers[id].info
        world.providers[id].info = info.model_copy(update={"origin": "discovered", "host": f"host-{id}"})
    return world


def list_public_urls(world: World) -> set[str | None]:
    """Return the values of `APP_URL` on the providers that are not lost."""
    running = (i.name for id, each in world.providers.items() if id not in world.lost for _, i in each.snapshot())
    return {variable.value for name in running for variable in world.specs[name].env}


async def test_controller_publishes_a_component_behind_nat_until_it_is_moved(nat: World) -> None:
    await nat.deploy((SITE, "q"), (DB, "q"))
    assert nat.list_served("p") == {"web": 20000, "db": None}
    assert list_public_urls(nat) == {"http://localhost:20000"}
    assert await nat.deploy((SITE, "q"), (DB, "q")) == {}
    assert await nat.deploy((SITE, "q"), (DB, "q"), scope={"db"}) == {}

    plan = await nat.deploy((SITE, "r"), (DB, "q"))
    assert (nat.list_served("p"), "release.p" in plan) == ({}, True)
    assert list_public_urls(nat) == {"http://host-r:20000"}


async def test_address_outlives_a_failover_and_the_return_of_the_lost_provider(nat: World) -> None:
    await nat.deploy((SITE, "q"))
    nat.lose("q")
    plan = await nat.deploy((SITE, "r"))
    assert plan["deploy.web.0"].supersedes == ("q",)
    assert (nat.list_served("p"), list_public_urls(nat)) == ({"web": 20000}, {"http://localhost:20000"})

    nat.lost.clear()
    nat.providers["q"].reconnect()
    assert list_deployed(await nat.deploy((SITE, "r"))) == set()
    assert (nat.list_served("p"), nat.list_served("q")) == ({"web": 20000}, {})


async def test_replicas_share_the_address_of_a_reachable_one(nat: World) -> None:
    await nat.deploy((SITE, "qr"))
    assert (nat.list_served("p"), list_public_urls(nat)) == ({}, {"http://host-r:20000"})


async def test_another_participant_publishes_for_a_controller_without_an_engine(nat: World) -> None:
    nat.controller_ids = ()
    await nat.deploy((SITE, "q"), (DB, "r"))
    assert (nat.list_served("r"), list_public_urls(nat)) == ({"web": 20000, "db": None}, {"http://host-r:20000"})

    await nat.deploy((SITE, "q"), (DB, "q"))
    assert (nat.list_served("r"), list_public_urls(nat)) == ({}, {"http://host-q:20000"})


async def test_port_that_names_a_host_address_is_not_published_elsewhere(nat: World) -> None:
    debug = Port(port=9229, publish="auto", host_ip="127.0.0.1")
    await nat.deploy((SITE.model_copy(update={"ports": (*SITE.ports, debug)}), "q"))
    assert {port.port: port.host_port for port in nat.served["p"]} == {8080: 20000, 9229: None}


async def test_component_is_deployed_with_a_warning_if_its_entry_provider_cannot_publish_it(nat: World) -> None:
    await nat.store.ledger.claim_port("p", "other", "web/80/tcp", (20005, "tcp"))
    exact = SITE.model_copy(update={"ports": (Port(port=8080, publish="exact", host_port=20005),)})
    await nat.deploy((exact, "q"))
    assert (nat.list_served("p"), nat.list_served("q"), nat.entries) == ({}, {"web": 20005}, {})
    assert any("web is not published on p: Port 20005" in note for note in nat.notes)
