"""Which ports the gateway serves, and when listeners open and close."""

from collections.abc import Sequence

from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.component import CircuitBreakerLimits, Component, HealthCheck, OutlierDetection, Port
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.traffic import PortProtocol, ServedPort, Service
from iarnet.planning.gateway_ports import (
    GatewayPortsDiff,
    add_gateway_listener_operations,
    assign_gateway_ports,
    find_components_with_stale_addresses,
)
from iarnet.traffic.gateway.envoy.config.listeners import listener_addresses

WEB = ServedPort(component="web", port=8080, host_port=20000)
API = ServedPort(component="api", port=8080)
DB = ServedPort(component="db", port=5432, protocol="tcp")


def component(name: str, *ports: Port, kind: str = "web") -> Component:
    return Component(name=name, kind=kind, image="a", ports=ports)


def deploy(name: str, provider: str = "p", **more: object) -> Operation:
    return Operation(id=f"deploy.{name}", kind="deploy", component=name, provider_id=provider, **more)


def remove(name: str, provider: str = "p") -> Operation:
    return Operation(id=f"remove.{name}", kind="remove", component=name, provider_id=provider)


def after(operations: tuple[Operation, ...], id: str) -> tuple[str, ...]:
    return next(op.after for op in operations if op.id == id)


def test_serves_all_ports_except_those_of_jobs() -> None:
    components = [
        component("web", Port(port=8080, publish="auto")),
        component("db", Port(port=5432, protocol="tcp")),
        component("migrate", Port(port=9000), kind="job"),
        component("worker"),
    ]
    assert assign_gateway_ports(components, {"web/8080/tcp": 20000}, [], 1) == (
        (WEB, DB.model_copy(update={"address_index": 1})),
        [],
    )


def test_gateway_health_checks_the_probed_port() -> None:
    ports = (Port(port=53, protocol="udp"), Port(port=80), Port(port=81, protocol="grpc"))

    def checked(health: HealthCheck | None) -> list[int]:
        found, _ = assign_gateway_ports([component("web", *ports).model_copy(update={"health": health})], {}, [], 1)
        assert {port.health for port in found} <= {None, health}
        return [port.port for port in found if port.health]

    assert checked(HealthCheck(type="http", port=81)) == [81]
    assert checked(HealthCheck(type="grpc", port=81)) == [81]
    assert checked(HealthCheck(type="tcp")) == [80], "defaults to the first TCP port"
    assert checked(HealthCheck(type="tcp", port=53)) == []
    assert checked(HealthCheck(type="tcp", port=9000)) == [], "the port is not served"
    assert checked(HealthCheck(type="command", command=("true",))) == []
    assert checked(HealthCheck(type="none")) == checked(None) == []


def test_limits_apply_to_each_port() -> None:
    bounds = {"limits": CircuitBreakerLimits(requests=9), "ejection": OutlierDetection(after=2)}
    web = component("web", Port(port=80), Port(port=81)).model_copy(update=bounds)
    found, _ = assign_gateway_ports([web], {}, [], 1)
    assert [(port.limits, port.ejection) for port in found] == [
        (CircuitBreakerLimits(requests=9), OutlierDetection(after=2))
    ] * 2


def test_gateway_checks_at_most_once_per_second() -> None:
    web = component("web", Port(port=80)).model_copy(update={"health": HealthCheck(interval_s=0.001)})
    found, _ = assign_gateway_ports([web], {}, [], 1)
    assert [port.health for port in found] == [HealthCheck(interval_s=1)]


def test_changed_health_check_updates_listener() -> None:
    changed = WEB.model_copy(update={"health": HealthCheck(path="/health")})
    plan = add_gateway_listener_operations([], {"p": GatewayPortsDiff(before=(WEB,), after=(changed,))})
    assert [(op.id, op.serves) for op in plan] == [("serve.p", (changed,))]


def database(name: str, port: int = 5432, *more: Port) -> Component:
    return component(name, Port(port=port, protocol="tcp"), *more)


def address_indexes(found: Sequence[ServedPort]) -> dict[str, int]:
    """Return each component's address index, asserting that it has only one."""
    at = {(port.component, port.address_index) for port in found}
    assert len(at) == len(dict(at))
    return dict(at)


def test_each_component_gets_its_own_address() -> None:
    many = [component(f"web-{n}", Port(port=8080), Port(port=9000 + n)) for n in range(100)]
    found, notes = assign_gateway_ports([*many, database("db")], {}, [], 1)
    assert (sorted(address_indexes(found).values()), notes) == (list(range(101)), [])


def test_component_with_foreign_bound_port_is_reached_directly() -> None:
    found, notes = assign_gateway_ports(
        [database("db"), component("web", Port(port=8080))], {}, [], 1, {(5432, "tcp"), (8080, "udp")}
    )
    assert address_indexes(found) == {"web": 0}
    assert [note for note in notes if "db is reached directly" in note and "5432" in note] == notes != []


def test_served_component_keeps_its_address() -> None:
    three = [database("a"), database("b"), database("c")]
    first, _ = assign_gateway_ports(three, {}, [], 1)
    assert address_indexes(assign_gateway_ports(three[::-1], {}, first, 1)[0]) == address_indexes(first)
    found, _ = assign_gateway_ports([database("new"), *three[1:]], {}, first, 1)
    assert address_indexes(found) == {"b": 1, "c": 2, "new": 3}, "the removed component's address is not free yet"
    again, _ = assign_gateway_ports([database("newer"), *three[1:]], {}, found[:2], 1)
    assert address_indexes(again) == {"b": 1, "c": 2, "newer": 0}


def test_address_that_instances_still_resolve_is_reserved() -> None:
    resolved = {"a": 0, "b": 1}
    before, _ = assign_gateway_ports([database("a"), database("c")], {}, [], 1, resolved=resolved)
    after, _ = assign_gateway_ports([database(name) for name in "acb"], {}, before, 1, resolved=resolved)
    assert address_indexes(after) == {"a": 0, "b": 1, "c": 2}


def test_instances_with_an_outdated_address_are_found() -> None:
    components = [component("web"), component("db").model_copy(update={"aliases": ("store",)})]

    def is_stale(running: dict[str, int], desired: dict[str, int]) -> bool:
        names = {"name": "web-0", "app": "shop", "component": "web", "kind": "web", "owner": "me", "image": "a"}
        old, new = (
            InstanceSpec(**names, revision=1, replica=0, epoch=1, gateway_hosts=h) for h in (running, desired)
        )
        return find_components_with_stale_addresses([old], [new], components) == {"web"}

    assert is_stale({"store": 1}, {"store": 2}), "the alias moved to another component"
    assert is_stale({"db": 1}, {}), "the component is now reached directly"
    assert not is_stale({"db": 1, "removed": 2}, {"db": 1})
    assert not is_stale({}, {"db": 1}), "the engine resolves the name"


PROTOCOLS = st.sampled_from(["http", "grpc", "websocket", "tcp", "udp"])
APPS = st.dictionaries(
    st.sampled_from([f"c{n}" for n in range(20)]),
    st.dictionaries(st.sampled_from([53, 80, 5432]), PROTOCOLS, min_size=1),
)


@given(st.lists(APPS, min_size=1, max_size=4))
def test_listeners_never_conflict(changes: list[dict[str, dict[int, PortProtocol]]]) -> None:
    """This also holds during a change, while outgoing listeners are still open."""
    before: tuple[ServedPort, ...] = ()
    for app in changes:
        components = [component(n, *(Port(port=p, protocol=how) for p, how in ps.items())) for n, ps in app.items()]
        after, notes = assign_gateway_ports(components, {}, before, 1)
        assert {*address_indexes(after)} == {*app} - {note.split()[0] for note in notes}
        operations = add_gateway_listener_operations([], {"p": GatewayPortsDiff(before, after)})
        for each in operations:
            where = {"app": "shop", "provider_id": "p", "subnet": "10.210.8.0/26"}
            services = [Service(**dict(s), **where, address=f"10.210.{s.address_index}.1") for s in each.serves]
            assert len(listener_addresses(services, "0.0.0.0")) == len(
                {(s.address, s.port, s.transport) for s in services}
            )
        before = after


def test_privileged_port_is_not_served() -> None:
    found, notes = assign_gateway_ports([component("web", Port(port=80))], {}, [], 1024)
    assert found == ()
    assert "lacks the privileges to bind port 80" in notes[0]
    found, notes = assign_gateway_ports([component("web", Port(port=8080))], {"web/8080/tcp": 443}, [], 1024)
    assert found == ()
    assert "lacks the privileges to bind port 443" in notes[0]


def test_addresses_open_before_anything_starts() -> None:
    plan = add_gateway_listener_operations(
        [deploy("web"), deploy("far", "q")], {"p": GatewayPortsDiff(after=(WEB, DB))}
    )
    assert plan[0].kind == "serve"
    assert plan[0].serves == (WEB, DB)
    assert after(plan, "deploy.web") == ("serve.p",)
    assert after(plan, "deploy.far") == ("serve.p",), "traffic crosses providers"


def test_unchanged_listeners_need_no_operation() -> None:
    operations = (deploy("web"),)
    assert (
        add_gateway_listener_operations(operations, {"p": GatewayPortsDiff(before=(WEB,), after=(WEB,))})
        == operations
    )


def test_listener_closes_after_last_instance_is_removed() -> None:
    plan = add_gateway_listener_operations(
        [deploy("web"), remove("db")], {"p": GatewayPortsDiff(before=(WEB, DB), after=(WEB,))}
    )
    assert [op.id for op in plan] == ["deploy.web", "remove.db", "close.p"]
    assert plan[-1].serves == (WEB,)
    assert set(plan[-1].after) == {"deploy.web", "remove.db"}


def test_outgoing_listener_stays_open_until_removal() -> None:
    plan = add_gateway_listener_operations(
        [deploy("api"), remove("db")], {"p": GatewayPortsDiff(before=(DB,), after=(API,))}
    )
    assert [op.id for op in plan] == ["serve.p", "deploy.api", "remove.db", "close.p"]
    assert plan[0].serves == (API, DB)
    assert plan[-1].serves == (API,)


def test_changed_host_port_moves_immediately() -> None:
    moved = WEB.model_copy(update={"host_port": 20001})
    plan = add_gateway_listener_operations([], {"p": GatewayPortsDiff(before=(WEB,), after=(moved,))})
    assert [(op.id, op.serves) for op in plan] == [("serve.p", (moved,))]


def test_a_network_is_removed_after_its_addresses_are_closed() -> None:
    release = Operation(id="release.p", kind="release", provider_id="p", after=("remove.web",))
    plan = add_gateway_listener_operations([remove("web"), release], {"p": GatewayPortsDiff(before=(WEB,))})
    assert "close.p" in after(plan, "release.p")


def test_admits_kept_instances_to_new_gateway() -> None:
    plan = add_gateway_listener_operations(
        [], {"p": GatewayPortsDiff(before=(WEB,), after=(WEB,), admits=("iarnet-shop-web-r1-0",))}
    )
    assert [(op.kind, op.admits) for op in plan] == [("serve", ("iarnet-shop-web-r1-0",))]
