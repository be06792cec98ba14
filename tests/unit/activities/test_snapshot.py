"""Gateway port diffs computed from an application snapshot."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from activities.prepare.snapshot import AppStateSnapshot
from iarnet.models.component import Component, Port
from iarnet.models.instance import Instance, InstanceSpec, PortBinding
from iarnet.models.plan import KeptInstance
from iarnet.models.provider import ProviderCapabilities, ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import Capacity, Resources
from iarnet.models.traffic import Route, RouteBackend, ServedPort, Service

WEB = ServedPort(component="web", port=8080)
DB = ServedPort(component="db", port=5432, protocol="tcp")
REMOTE = ServedPort(component="far", port=5432, protocol="tcp")


def component(port: ServedPort) -> Component:
    ports = (Port(port=port.port, protocol=port.protocol),)
    return Component(name=port.component, kind="web", image="a", ports=ports)


def make_snapshot(*, gateway: bool = True, **served: tuple[ServedPort, ...]) -> AppStateSnapshot:
    """Build a snapshot. `served` gives the currently served ports by provider."""
    return AppStateSnapshot(
        states={id: _state(id, gateway=gateway) for id in ("p", "q")},
        actual=(),
        previous=None,
        last_successful_epoch=0,
        services=tuple(
            Service(**dict(port), app="shop", provider_id=id, address="10.210.8.1", subnet="10.210.8.0/26")
            for id, ports in served.items()
            for port in ports
        ),
        admitted=frozenset(),
    )


def test_closes_ports_of_removed_components() -> None:
    port_diff, _ = make_snapshot(p=(WEB, DB)).diff_gateway_ports("p", [component(WEB)], {}, None)
    assert (set(port_diff.before), port_diff.after) == ({WEB, DB}, (WEB,))


def test_partial_change_keeps_ports_outside_its_scope() -> None:
    snapshot = make_snapshot(p=(WEB, DB), q=(REMOTE,))
    port_diff, _ = snapshot.diff_gateway_ports("p", [component(WEB)], {}, {"web"})
    assert set(port_diff.after) == {WEB, DB}
    complete = snapshot.complete_port_diffs({"p": port_diff}, [], {"web"})
    assert complete["q"].before == complete["q"].after == (REMOTE,)


def test_closes_ports_on_vacated_provider() -> None:
    complete = make_snapshot(q=(REMOTE,)).complete_port_diffs({}, [], None)
    assert (complete["q"].before, complete["q"].after) == ((REMOTE,), ())


def test_admits_kept_instances_that_become_proxied() -> None:
    snapshot = make_snapshot()
    port_diff, _ = snapshot.diff_gateway_ports("p", [component(DB), component(REMOTE)], {}, None)
    assert [port.address_index for port in port_diff.after] == [0, 1]
    kept = [
        KeptInstance(instance=f"iarnet-shop-{c}-r1-0", component=c, provider_id="p", reason="")
        for c in ("db", "worker")
    ]
    assert snapshot.complete_port_diffs({"p": port_diff}, kept, None)["p"].admits == ("iarnet-shop-db-r1-0",)


def specs(c: Component, *, served: Mapping[str, int] | None = None) -> list[InstanceSpec]:
    """Return the specs of a component, with its own host port unless it is behind the gateway."""
    own = None if c.name in (served or {}) else 20000
    fields = {"name": f"iarnet-shop-{c.name}-r1-0", "app": "shop", "component": c.name, "kind": "web", "owner": "me"}
    ports = (PortBinding(port=c.ports[0].port, host_port=own),)
    return [
        InstanceSpec.model_validate({**fields, "revision": 1, "replica": 0, "epoch": 1, "image": "a", "ports": ports})
    ]


def running_instance(c: Component, *, served: bool) -> Instance:
    (spec,) = specs(c, served={c.name: 0} if served else {})
    fields = spec.model_dump(include={"name", "app", "component", "ports"})
    return Instance.model_validate({**fields, "provider_id": "p", "spec_hash": spec.spec_hash, "state": "running"})


def test_without_gateway_only_ports_in_scope_close() -> None:
    without = make_snapshot(gateway=False, p=(WEB, DB))
    assert without.proxied_components("p", [component(WEB)], specs, rolling_back=False) == []
    port_diff, _ = without.diff_gateway_ports("p", [], {}, None)
    assert (set(port_diff.before), port_diff.after) == ({WEB, DB}, ())
    port_diff, _ = without.diff_gateway_ports("p", [], {}, {"web"})
    assert port_diff.after == (DB,)


@pytest.mark.parametrize("gateway", [True, False])
def test_rollback_keeps_access_mode_of_running_components(gateway: bool) -> None:
    """`web` runs on its own port and `db` behind the gateway. `far` was removed and returns in the current mode."""
    web, db, far = component(WEB), component(DB), component(REMOTE)
    as_it_was = (running_instance(web, served=False), running_instance(db, served=True))
    found = replace(make_snapshot(gateway=gateway, p=(WEB, DB, REMOTE)), actual=as_it_was)
    proxied = found.proxied_components("p", [web, db, far], specs, rolling_back=True)
    assert proxied == ([db, far] if gateway else [db])


def test_notes_routes_to_removed_components() -> None:
    api, old = (ServedPort(component=name, port=80) for name in ("api", "old"))
    to = (RouteBackend(component="old"), RouteBackend(component="api"))
    routes = tuple(Route(id=id, app="shop", component="web", to=to, mirror=m) for id, m in (("a", None), ("b", "no")))
    snapshot = replace(make_snapshot(p=(WEB, api, old)), routes=routes)
    _, notes = snapshot.diff_gateway_ports("p", [component(WEB), component(api)], {}, None)
    assert notes == [
        f"route {id}: no HTTP backend is available for old: its share goes to the other backends" for id in ("a", "b")
    ]
    assert snapshot.diff_gateway_ports("p", [component(port) for port in (WEB, api, old)], {}, None)[1] == []


def _state(id: str, *, gateway: bool) -> ProviderState:
    capabilities = ProviderCapabilities(gateway=gateway)
    nothing = Capacity(total=Resources(), used=Resources(), available=Resources())
    info = ProviderInfo(id=id, name=id, type="memory", capabilities=capabilities)
    return ProviderState(
        info=info, status="active", capacity=nothing, health=ProviderHealth(reachable=True), seen_at=datetime.now(UTC)
    )
