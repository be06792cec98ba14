"""Planning of an application's networking on a provider whose own services carry the traffic."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from iarnet.errors import ProviderRefused
from iarnet.models.component import CircuitBreakerLimits, Component, EnvVar, OutlierDetection, Port
from iarnet.models.edge import Edge
from iarnet.models.traffic import PENDING_PUBLIC_HOST, Route, RouteBackend
from iarnet.providers.memory.provider import MemoryProvider
from tests.support.stores import new_store
from tests.unit.activities.test_network_plan import API, DB, WEB, WORKER, World, list_deployed, list_predecessors

SITE = WEB.model_copy(update={"env": (EnvVar(name="APP_URL", value="http://localhost:8080/shop"),)})


class NativeProvider(MemoryProvider):
    """A provider with the answers of a cluster."""

    public_host = "node-1"
    has_own_namespaces = False

    def resolves_name(self, app: str, component: str) -> bool:
        return self.has_own_namespaces

    async def get_public_host(self) -> str:
        return self.public_host


class NativeWorld(World):
    """A world in which `p` has native services with node ports."""

    def create_provider(self, id: str) -> MemoryProvider:
        if id != "p":
            return MemoryProvider(id)
        self.cluster = NativeProvider(id)
        return self.cluster

    def use_load_balancers(self) -> None:
        self.set_capabilities("p", host_port_range=None)
        self.cluster.public_host = PENDING_PUBLIC_HOST


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NativeWorld]:
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    world = NativeWorld(store)
    world.set_capabilities("p", gateway=False, native_services=True, host_port_range=(30000, 32767))
    yield world
    await store.aclose()


def publish(component: Component, **fields: Any) -> Component:
    return component.model_copy(update={"ports": (component.ports[0].model_copy(update=fields),)})


def connect(source: str, target: str) -> Edge:
    return Edge.model_validate({"from": source, "to": target})


async def test_services_exist_before_instances_and_the_public_url_has_the_node_port(world: NativeWorld) -> None:
    plan = await world.deploy((SITE, "pp"), (DB, "p"))
    port = world.list_served("p")["web"]
    assert port in range(30000, 32768)
    assert "serve.p" in list_predecessors(plan, "deploy.db.0")
    spec = world.get_spec("web", 1)
    assert spec.env[0].value == f"http://node-1:{port}/shop"
    assert spec.gateway_hosts.keys() == {"web", "db", "store"}
    assert not any(binding.host_port for binding in world.get_spec("web").ports)
    assert not await world.deploy((SITE, "pp"), (DB, "p"))


async def test_a_node_port_survives_a_stop(world: NativeWorld) -> None:
    await world.deploy((publish(WEB, publish="exact", host_port=30001), "p"))
    await world.deploy((WORKER, "p"))
    assert not world.list_served("p")
    await world.deploy((WEB, "p"))
    assert world.list_served("p") == {"web": 30001}


async def test_a_preferred_port_that_is_no_node_port_is_reported(world: NativeWorld) -> None:
    await world.deploy((publish(WEB, publish="prefer", host_port=8080), "p"))
    port = world.list_served("p")["web"]
    assert world.notes == (f"web: port 8080 is not available as a node port; published on {port}",)


async def test_two_components_never_share_a_node_port_number(world: NativeWorld) -> None:
    dns = Component(name="dns", kind="api", image="a", ports=(Port(port=53, protocol="udp"),))
    await world.deploy(*((publish(each, publish="prefer", host_port=30001), "p") for each in (WEB, dns)))
    assert world.list_served("p") == {"web": 30001, "dns": 30000}


async def test_a_port_for_one_host_address_stays_private(world: NativeWorld) -> None:
    await world.deploy((publish(DB, publish="prefer", host_port=30001, host_ip="127.0.0.1"), "p"))
    assert world.list_served("p") == {"db": None}
    assert "db: port 5432 is not published" in world.notes[0]


@pytest.mark.parametrize(
    ("component", "reason"),
    [
        (publish(WEB, publish="exact", host_port=80), "node ports range from 30000 to 32767"),
        (publish(WEB, publish="exact", host_port=30001, host_ip="127.0.0.1"), "limit a port to the address"),
    ],
)
async def test_an_impossible_exact_port_is_refused(world: NativeWorld, component: Component, reason: str) -> None:
    with pytest.raises(ProviderRefused, match=reason):
        await world.deploy((component, "p"))


@pytest.mark.parametrize(
    "settings",
    [{"limits": CircuitBreakerLimits(requests=1)}, {"ejection": OutlierDetection()}, {"session_affinity": "cookie"}],
)
async def test_the_settings_of_a_proxy_reach_its_ports(world: NativeWorld, settings: dict[str, Any]) -> None:
    [(key, value)], web = settings.items(), WEB.model_copy(update=settings)
    world.set_capabilities("p", tunnels=True)
    assert [getattr(port, key) for port in (await world.deploy((web, "p")))["serve.p"].serves] == [value]


async def test_a_route_needs_gateway_pods(world: NativeWorld) -> None:
    world.routes = (Route(id="canary", app="shop", component="web", to=(RouteBackend(component="web"),)),)
    world.set_capabilities("p", tunnels=False)
    with pytest.raises(ProviderRefused, match="route canary"):
        await world.deploy((WEB, "p"))
    world.set_capabilities("p", tunnels=True)
    assert "serve.p" in await world.deploy((WEB, "p"))


async def test_each_load_balancer_has_its_own_ports(world: NativeWorld) -> None:
    world.use_load_balancers()
    await world.deploy((SITE, "p"))
    assert world.get_spec("web").env[0].value == f"http://{PENDING_PUBLIC_HOST}:8080/shop"
    plan = await world.deploy((SITE, "p"), (SITE.model_copy(update={"name": "www"}), "p"))
    assert {port.component: port.host_port for port in plan["serve.p"].serves} == {"web": 8080, "www": 8080}


async def test_instances_learn_the_name_of_a_later_component_unless_they_would_be_down(world: NativeWorld) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    assert list_deployed(await world.deploy((WEB, "p"), (DB, "p"), (API, "p"))) == {"web", "api"}
    assert "db cannot resolve api until you run `iarnet apps restart shop -c db`" in world.notes[0]
    assert not await world.deploy((WEB, "p"), (DB, "p"), (API, "p"))
    assert list_deployed(await world.deploy((WEB, "p"), (DB, "p"), (API, "p"), edges=[connect("db", "api")])) == {
        "db"
    }


async def test_cluster_dns_resolves_a_later_component_but_not_its_aliases(world: NativeWorld) -> None:
    world.cluster.has_own_namespaces = True
    await world.deploy((WEB, "p"))
    assert list_deployed(await world.deploy((WEB, "p"), (API, "p"))) == {"api"}
    assert list_deployed(await world.deploy((WEB, "p"), (API, "p"), (DB, "p"))) == {"web", "api", "db"}


async def test_a_component_that_returns_has_a_new_address(world: NativeWorld) -> None:
    await world.deploy((WEB, "p"), (API, "p"))
    assert not list_deployed(await world.deploy((WEB, "p")))
    assert list_deployed(await world.deploy((WEB, "p"), (API, "p"))) == {"web", "api"}


async def test_a_partial_deployment_resolves_the_components_outside_it(world: NativeWorld) -> None:
    await world.deploy((WEB, "p"), (DB, "p"))
    await world.deploy((SITE, "p"), (DB, "p"), scope={"web"})
    assert "db" in world.get_spec("web").gateway_hosts
    assert "db" in world.list_served("p")


@pytest.mark.parametrize("has_own_namespaces", [False, True])
async def test_a_dependency_without_ports_needs_cluster_dns(world: NativeWorld, has_own_namespaces: bool) -> None:
    world.cluster.has_own_namespaces = has_own_namespaces
    await world.deploy((WEB, "p"), (WORKER, "p"), edges=[connect("web", "worker")])
    assert any("web cannot resolve worker" in note for note in world.notes) != has_own_namespaces


async def test_a_cluster_serves_the_components_on_other_providers(world: NativeWorld) -> None:
    await world.deploy((SITE, "p"), (DB, "q"))
    assert world.list_served("p").keys() == world.list_served("q").keys() == {"web", "db"}
    assert "store" in world.get_spec("web").gateway_hosts
    assert not await world.deploy((SITE, "p"), (DB, "q"))


@pytest.mark.parametrize("self_healing", [False, True])
async def test_only_a_platform_that_replaces_instances_learns_of_singletons(
    world: NativeWorld, self_healing: bool
) -> None:
    world.set_capabilities("p", self_healing=self_healing)
    await world.deploy((WORKER.model_copy(update={"singleton": True}), "p"))
    assert world.get_spec("worker").singleton == self_healing


@pytest.mark.parametrize("firewall", [(), ("deny-egress",)])
async def test_first_plan_warns_if_metadata_is_not_blocked(world: NativeWorld, firewall: tuple[str, ...]) -> None:
    world.cluster.info = world.cluster.info.model_copy(update={"type": "kubernetes"})
    world.set_capabilities("p", firewall=firewall)
    await world.deploy((WORKER, "p"))
    assert ["may reach cloud metadata" in note for note in world.notes] == ([] if firewall else [True])
    await world.deploy((WORKER, "pp"))
    assert not world.notes
