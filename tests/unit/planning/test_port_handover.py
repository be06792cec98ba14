"""Host port handover, checked by simulating plans in any order that they allow."""

import random
from collections.abc import Sequence
from dataclasses import dataclass, replace
from graphlib import TopologicalSorter
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.component import Volume
from iarnet.models.edge import Edge
from iarnet.models.instance import Instance, InstanceSpec, PortBinding
from iarnet.models.plan import Operation
from iarnet.models.traffic import ServedPort
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.planning.gateway_ports import GatewayPortsDiff, add_gateway_listener_operations
from iarnet.planning.plan_notes import port_handover_notes

NAMES = ["a", "b", "c"]
PROVIDERS = ["p", "q"]
HOST_PORTS = [1, 2]
DATA_VOLUME = (Volume(name="data", path="/data"),)


@dataclass(frozen=True)
class ComponentConfig:
    """A component's configuration. It is reached through the gateway if `proxied`, else by its own host port."""

    provider: str = "p"
    host_port: int | None = None
    proxied: bool = False
    image: str = "x"
    volumes: tuple[Volume, ...] = ()
    replicas: int = 1

    def desired(self, name: str, revision: int) -> list[DesiredInstance]:
        return [
            DesiredInstance(self._spec(name, revision, replica), self.provider) for replica in range(self.replicas)
        ]

    def _spec(self, name: str, revision: int, replica: int) -> InstanceSpec:
        own = self.host_port if replica == 0 and not self.proxied else None
        return InstanceSpec(
            name=f"iarnet-app-{name}-r{revision}-{replica}",
            app="app",
            component=name,
            kind="web",
            owner="me",
            revision=revision,
            replica=replica,
            epoch=revision,
            image=self.image,
            ports=(PortBinding(port=80, host_port=own),),
            volumes=self.volumes,
        )


@dataclass(frozen=True)
class Release:
    """The components of a revision."""

    number: int
    configs: dict[str, ComponentConfig]

    @property
    def desired(self) -> list[DesiredInstance]:
        return [wanted for name, config in self.configs.items() for wanted in config.desired(name, self.number)]

    def served(self, provider: str) -> tuple[ServedPort, ...]:
        configs = {
            name: config for name, config in self.configs.items() if config.proxied and config.provider == provider
        }
        return tuple(
            ServedPort(component=name, port=80, host_port=config.host_port) for name, config in configs.items()
        )


class SimulatedHost:
    """Simulated instances and gateway listeners. `edges` are the dependencies among the existing instances."""

    def __init__(self, release: Release, edges: Sequence[Edge] = ()) -> None:
        self.edges = edges
        self.instances = {(w.provider_id, w.spec.name): running(w) for w in release.desired}
        self.serves = {provider: release.served(provider) for provider in PROVIDERS}

    def plan(self, release: Release, edges: Sequence[Edge], **fields: Any) -> tuple[Operation, ...]:
        actual = list(self.instances.values())
        state = InstanceDiffInput(desired=release.desired, actual=actual, edges=edges, old_edges=self.edges, **fields)
        port_diffs = {p: GatewayPortsDiff(self.serves[p], release.served(p)) for p in PROVIDERS}
        return add_gateway_listener_operations(diff_instances(state)[0], port_diffs, actual)

    def execute(self, operations: Sequence[Operation], rng: random.Random, steps: int = 1000) -> None:
        by_id = {op.id: op for op in operations}
        assert len(by_id) == len(operations)
        assert {id for op in operations for id in op.after} <= by_id.keys()
        sorter = TopologicalSorter({op.id: op.after for op in operations})
        sorter.prepare()
        ready: list[str] = []
        while sorter.is_active() and steps:
            steps -= 1
            ready += sorter.get_ready()
            rng.shuffle(ready)
            op = by_id[ready.pop()]
            self._apply(op)
            sorter.done(op.id)

    def _apply(self, op: Operation) -> None:
        if op.kind == "remove":
            del self.instances[op.provider_id, op.instance]
        if op.kind == "serve":
            self.serves[op.provider_id] = op.serves
        if op.kind == "deploy":
            assert op.spec
            wanted = DesiredInstance(op.spec, op.provider_id)
            before = self.instances.get((op.provider_id, op.instance))
            assert before in (None, running(wanted)), "a different instance with that name exists"
            self.instances[op.provider_id, op.instance] = running(wanted)
        for provider in PROVIDERS:
            held = self.bound_ports(provider)
            assert len(held) == len(set(held)), f"after {op.id} a host port of {provider} has two holders"

    def bound_ports(self, provider: str) -> list[int]:
        direct = [p.host_port for i in self.instances.values() if i.provider_id == provider for p in i.ports]
        return [port for port in (*direct, *(s.host_port for s in self.serves[provider])) if port]

    def matches(self, release: Release) -> bool:
        wanted = sorted((w.provider_id, w.spec.component, w.spec.replica, w.spec.spec_hash) for w in release.desired)
        actual = sorted((i.provider_id, i.component, i.replica, i.spec_hash) for i in self.instances.values())
        served = all(set(self.serves[p]) == set(release.served(p)) for p in PROVIDERS)
        return actual == wanted and served


def running(wanted: DesiredInstance) -> Instance:
    s = wanted.spec
    return Instance(
        name=s.name,
        app=s.app,
        component=s.component,
        replica=s.replica,
        revision=s.revision,
        provider_id=wanted.provider_id,
        spec_hash=s.spec_hash,
        state="running",
        ports=s.ports,
    )


@st.composite
def releases(draw: st.DrawFn, number: int) -> Release:
    configs: dict[str, ComponentConfig] = {}
    free = {provider: draw(st.permutations(HOST_PORTS)) for provider in PROVIDERS}
    for name in draw(st.lists(st.sampled_from(NAMES), unique=True)):
        provider = draw(st.sampled_from(PROVIDERS)) if number > 1 else "p"
        volumes, is_published = draw(st.sampled_from([(), DATA_VOLUME])), draw(st.booleans())
        configs[name] = ComponentConfig(
            provider=provider,
            host_port=free[provider].pop() if free[provider] and is_published else None,
            proxied=draw(st.booleans()),
            image=draw(st.sampled_from("xy")),
            volumes=volumes,
            replicas=1 if volumes else draw(st.integers(1, 2)),
        )
    return Release(number, configs)


@st.composite
def with_switched_access(draw: st.DrawFn, release: Release) -> Release:
    """Generate the same release with some components switched between direct and proxied access."""
    proxied = {name: config.proxied != draw(st.booleans()) for name, config in release.configs.items()}
    configs = {name: replace(config, proxied=proxied[name]) for name, config in release.configs.items()}
    return Release(release.number, configs)


@st.composite
def edges(draw: st.DrawFn) -> list[Edge]:
    order = draw(st.permutations(NAMES))
    pairs = [(x, y) for i, x in enumerate(order) for y in order[:i]]
    chosen = draw(st.lists(st.sampled_from(pairs), max_size=4, unique=True))
    return [Edge(from_=x, to=y, condition=draw(st.sampled_from(["started", "healthy"]))) for x, y in chosen]


RANDOM = st.randoms(use_true_random=False)


@given(st.data(), edges(), edges(), RANDOM, st.integers(0, 20))
def test_host_port_never_has_two_holders_during_deploy_or_rollback(
    data: st.DataObject, old: list[Edge], new: list[Edge], rng: random.Random, steps: int
) -> None:
    before = data.draw(releases(1))
    after = data.draw(st.one_of(with_switched_access(before), releases(2)))
    replaced = data.draw(st.sets(st.sampled_from(NAMES)))
    host = SimulatedHost(before, old)
    host.execute(host.plan(after, new, force_replace=replaced), rng)
    assert host.matches(after)

    host = SimulatedHost(before, old)
    host.execute(host.plan(after, new, force_replace=replaced), rng, steps)
    host.edges = new
    back = data.draw(st.one_of(st.just(before), with_switched_access(before)))
    host.execute(host.plan(back, old, rolling_back=True), rng)
    assert host.matches(back)


def serves(operations: Sequence[Operation]) -> dict[str, dict[str, int | None]]:
    """Return the host port of each served component, for each `serve` operation."""
    return {op.id: {s.component: s.host_port for s in op.serves} for op in operations if op.kind == "serve"}


def after(operations: Sequence[Operation], id: str) -> set[str]:
    return set(next(op.after for op in operations if op.id == id))


def test_gateway_binds_port_after_its_holder_is_removed() -> None:
    host = SimulatedHost(Release(1, {"a": ComponentConfig(host_port=1)}))
    plan = host.plan(Release(2, {"a": ComponentConfig(host_port=1, proxied=True)}), [])
    assert serves(plan) == {"serve.p": {"a": None}, "take.p": {"a": 1}}
    assert after(plan, "deploy.a.0") == {"serve.p"}
    assert after(plan, "remove.iarnet-app-a-r1-0") == {"commit", "serve.p"}, "the old instance runs until then"
    assert after(plan, "take.p") == {"serve.p", "remove.iarnet-app-a-r1-0"}
    assert port_handover_notes(plan) == ["host port 1 moves to the gateway: the port is briefly unavailable"]


def test_gateway_releases_port_as_late_as_possible() -> None:
    host = SimulatedHost(
        Release(1, {"a": ComponentConfig(host_port=1, proxied=True), "b": ComponentConfig(proxied=True)})
    )
    plan = host.plan(
        Release(2, {"a": ComponentConfig(host_port=1), "b": ComponentConfig(image="y")}),
        [Edge(from_="a", to="b", condition="healthy")],
    )
    assert serves(plan) == {"yield.p.a": {"a": None, "b": None}, "close.p": {}}
    assert after(plan, "yield.p.a") == {"deploy.b.0"}
    assert after(plan, "deploy.a.0") == {"deploy.b.0", "yield.p.a"}
    assert port_handover_notes(plan) == ["host port 1 moves from the gateway to a: the port is briefly unavailable"]


def test_gateway_reassigns_port_between_commit_and_removal() -> None:
    host = SimulatedHost(Release(1, {"a": ComponentConfig(host_port=1, proxied=True)}))
    plan = host.plan(Release(2, {"b": ComponentConfig(host_port=1, proxied=True)}), [])
    assert serves(plan) == {
        "serve.p": {"b": None, "a": 1},
        "pass.p": {"b": 1, "a": None},
        "close.p": {"b": 1},
    }
    assert after(plan, "pass.p") == {"serve.p", "commit"}
    assert "pass.p" in after(plan, "remove.iarnet-app-a-r1-0")
    assert port_handover_notes(plan) == []


def test_port_moves_between_instances_of_different_components() -> None:
    host = SimulatedHost(Release(1, {"a": ComponentConfig(host_port=1)}))
    plan = host.plan(
        Release(2, {"b": ComponentConfig(host_port=1), "c": ComponentConfig()}), [Edge(from_="b", to="c")]
    )
    assert after(plan, "remove.iarnet-app-a-r1-0") == {"deploy.c.0"}
    assert after(plan, "deploy.b.0") == {"deploy.c.0", "remove.iarnet-app-a-r1-0"}


def test_different_instance_with_same_name_is_removed_first() -> None:
    host = SimulatedHost(Release(1, {"a": ComponentConfig(host_port=1)}))
    plan = host.plan(Release(1, {"a": ComponentConfig(host_port=1, proxied=True)}), [])
    assert "remove.iarnet-app-a-r1-0" in after(plan, "deploy.a.0")
    assert after(plan, "take.p") == {"serve.p", "remove.iarnet-app-a-r1-0"}
