"""Drift between the store and a provider, and the resources that must never be touched."""

from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.app import App, AppStatus
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.reconciliation import DriftFinding, ManagedObject
from iarnet.models.resources import Resources
from iarnet.models.source import GitSource
from iarnet.models.traffic import Endpoint, Service
from iarnet.planning.drift import CHANGING_STATUSES, StoreSnapshot, detect_drift

NOW = datetime(2026, 1, 1, tzinfo=UTC)
LOCAL, OTHER = "engine", "other"


def app(name: str = "shop", status: AppStatus = "running", *, revision: int = 1, epoch: int = 1) -> App:
    git = GitSource(url="https://example.org/shop")
    fields = {"name": name, "git": git, "status": status, "revision": revision, "epoch": epoch}
    return App(**fields, created_at=NOW, updated_at=NOW)


def instance(component: str = "web", *, app: str = "shop", state: str = "running", **extra: Any) -> Instance:
    name = f"iarnet-{app}-{component}-r{extra.get('revision', 1)}-0"
    defaults = {"id": f"id of {name}", "provider_id": LOCAL, "spec_hash": "one", "epoch": 1}
    return Instance(**(defaults | {"name": name, "app": app, "component": component, "state": state} | extra))


def resource_for(found: Instance, *, misnamed: bool = False, id: str = "") -> ManagedObject:
    fields = {"name": found.name, "app": found.app, "component": found.component}
    return ManagedObject(kind="instance", id=id or found.id, **fields, misnamed=misnamed, instance=found)


def network(app: str = "shop", *, misnamed: bool = False) -> ManagedObject:
    return ManagedObject(kind="network", id=f"network of {app}", name=f"iarnet-{app}", app=app, misnamed=misnamed)


def volume(app: str = "shop") -> ManagedObject:
    return ManagedObject(kind="volume", id=f"volume of {app}", name="db/data", app=app, component="db")


def endpoint(found: Instance, **extra: Any) -> Endpoint:
    fields = {"app": found.app, "component": found.component, "instance": found.name, "revision": 1}
    return Endpoint(**(fields | {"provider_id": LOCAL, "address": "10.0.0.2"} | extra))


def service(app: str = "shop", component: str = "web") -> Service:
    return Service(app=app, component=component, port=80, provider_id=LOCAL, address="10.0.0.1", subnet="10.0.0.0/26")


def lease(found: Instance, **extra: Any) -> Lease:
    fields = {"id": found.name, "provider_id": LOCAL, "app": found.app, "component": found.component}
    state = {"instance": found.name, "resources": Resources(), "state": "active", "epoch": 1}
    return Lease(**(fields | state | extra))


def store_snapshot(*apps: App, before: tuple[App, ...] | None = None, **extra: Any) -> StoreSnapshot:
    earlier = apps if before is None else before
    defaults = {"provider_id": LOCAL, "providers": {LOCAL, OTHER}, "active": {LOCAL}}
    return StoreSnapshot(before={a.name: a for a in earlier}, apps={a.name: a for a in apps}, **(defaults | extra))


def summarize(findings: tuple[DriftFinding, ...]) -> list[tuple[str, str, str]]:
    return [(f.action, f.kind, f.name) for f in findings]


WEB = instance()


# Resources that must be left alone.


@pytest.mark.parametrize("status", CHANGING_STATUSES)
def test_changing_app_is_left_alone(status: AppStatus) -> None:
    found = detect_drift(store_snapshot(app(status=status)), [resource_for(WEB), network(), volume()])
    assert summarize(found) == [("wait", "application", "shop")]


@pytest.mark.parametrize("status", CHANGING_STATUSES)
def test_app_with_interrupted_change_is_healed(status: AppStatus) -> None:
    """The change was terminated before it created anything or notified the health watch."""
    for rows, resources in (([], []), ([WEB], [resource_for(WEB), network()])):
        found = detect_drift(store_snapshot(app(status=status), rows=rows, abandoned=["shop"]), resources)
        assert summarize(found) == [("heal", "application", "shop")]


@pytest.mark.parametrize(
    "before",
    [(), (app(status="deploying"),), (app(epoch=0),)],
    ids=["created", "change ended", "change started and ended"],
)
def test_app_changed_during_provider_query_is_left_alone(before: tuple[App, ...]) -> None:
    assert summarize(detect_drift(store_snapshot(app(), before=before), [resource_for(WEB)])) == [
        ("wait", "application", "shop")
    ]


def test_app_deleted_during_provider_query_waits_for_next_pass() -> None:
    found = detect_drift(store_snapshot(before=(app(status="deleting"),)), [resource_for(WEB), network()])
    assert summarize(found) == [("wait", "application", "shop")]


def test_volumes_are_removed_only_for_deleted_app_on_request() -> None:
    assert summarize(detect_drift(store_snapshot(), [volume()])) == [("keep", "volume", "db/data")]
    assert summarize(detect_drift(store_snapshot(), [volume()], remove_volumes=True)) == [
        ("remove", "volume", "db/data")
    ]
    for status in ("idle", "running", "stopped", "failed"):
        assert detect_drift(store_snapshot(app(status=status)), [volume()], remove_volumes=True) == ()


def test_instance_recorded_for_other_provider_is_not_orphaned() -> None:
    """One engine is connected under two provider IDs."""
    row = WEB.model_copy(update={"provider_id": OTHER})
    assert detect_drift(store_snapshot(app(), rows=[row]), [resource_for(WEB)]) == ()


def test_instances_of_failed_app_are_kept_for_retry() -> None:
    never = store_snapshot(
        app(status="failed", revision=0), rows=[WEB], services=[service()], endpoints=[endpoint(WEB)]
    )
    assert detect_drift(never, [resource_for(WEB), network()]) == ()


def test_external_endpoint_is_kept() -> None:
    assert detect_drift(store_snapshot(app(), endpoints=[endpoint(instance("outside"), revision=None)]), []) == ()


def test_no_findings_without_drift() -> None:
    done = instance("migrate", state="exited", exit_code=0)
    everything = store_snapshot(
        app(),
        rows=[WEB, done],
        jobs=[done.name],
        leases=[lease(WEB), lease(instance("picked"), state="reserved", epoch=0)],
        ports={(20_000, "tcp"): "shop"},
        services=[service()],
        endpoints=[endpoint(WEB)],
    )
    gateway = ManagedObject(kind="gateway", id="g", name=LOCAL)
    assert detect_drift(everything, [resource_for(WEB), resource_for(done), network(), volume(), gateway]) == ()
    assert detect_drift(everything, [resource_for(WEB), network(), volume(), gateway]) == (), (
        "a finished job may disappear"
    )


# Resources that exist but should not.


def test_deleted_app_loses_everything_but_volumes() -> None:
    found = detect_drift(
        store_snapshot(
            leases=[lease(WEB)],
            ports={(53, "udp"): "shop", (53, "tcp"): "shop"},
            secrets=["shop"],
            apps_with_volumes=["shop"],
        ),
        [volume(), network(), resource_for(WEB)],
    )
    assert summarize(found) == [
        ("remove", "instance", WEB.name),
        ("remove", "network", "iarnet-shop"),
        ("keep", "volume", "db/data"),
        ("forget", "lease", WEB.name),
        ("forget", "port", "53/tcp, 53/udp"),
    ]
    assert {f.reason for f in found if f.kind != "volume"} == {"shop was deleted"}


def test_secrets_are_deleted_once_no_volumes_remain() -> None:
    assert summarize(detect_drift(store_snapshot(secrets=["shop"], apps_with_volumes=[]), [])) == [
        ("forget", "secret", "shop")
    ]
    assert detect_drift(store_snapshot(secrets=["shop"], apps_with_volumes=None), []) == (), (
        "not while the volumes are unknown"
    )


def test_unrecorded_and_misnamed_instances_are_removed() -> None:
    stray = resource_for(WEB, misnamed=True, id="a second one")
    found = detect_drift(
        store_snapshot(app(), rows=[WEB]), [resource_for(WEB), stray, resource_for(instance(revision=2))]
    )
    assert summarize(found) == [("remove", "instance", WEB.name), ("remove", "instance", "iarnet-shop-web-r2-0")]
    assert found[0].id == "a second one"


def test_instance_with_wrong_spec_hash_is_removed() -> None:
    other = WEB.model_copy(update={"spec_hash": "two"})
    assert summarize(detect_drift(store_snapshot(app(), rows=[other]), [resource_for(WEB)])) == [
        ("remove", "instance", WEB.name)
    ]


def test_stopped_app_has_instances_stopped_and_stale_records_deleted() -> None:
    gone = instance("db", state="lost")
    found = detect_drift(
        store_snapshot(app(status="stopped"), rows=[WEB, gone], services=[service()]), [resource_for(WEB)]
    )
    assert summarize(found) == [
        ("close", "service", "shop"),
        ("stop", "instance", WEB.name),
        ("forget", "instance", gone.name),
    ]


def test_unused_network_is_removed() -> None:
    assert summarize(detect_drift(store_snapshot(app()), [network()])) == [("remove", "network", "iarnet-shop")]
    misnamed = network(misnamed=True)
    assert summarize(detect_drift(store_snapshot(app(), rows=[WEB]), [resource_for(WEB), misnamed])) == [
        ("remove", "network", "iarnet-shop")
    ]


def test_gateway_of_removed_provider_is_removed() -> None:
    assert summarize(detect_drift(store_snapshot(), [ManagedObject(kind="gateway", id="g", name="box")])) == [
        ("remove", "gateway", "box")
    ]


# Resources that are missing or unrecorded.


@pytest.mark.parametrize("status", ["running", "degraded", "failed"])
def test_lost_instance_is_healed(status: AppStatus) -> None:
    assert summarize(detect_drift(store_snapshot(app(status=status), rows=[WEB]), [])) == [
        ("heal", "instance", WEB.name)
    ]


def test_lost_instance_of_app_that_never_ran_is_forgotten() -> None:
    never = app(status="failed", revision=0)
    assert summarize(detect_drift(store_snapshot(never, rows=[WEB]), [])) == [("forget", "instance", WEB.name)]


@pytest.mark.parametrize("status", ["running", "degraded", "failed"])
@pytest.mark.parametrize("rows", [[], [instance("db")]], ids=["nothing", "a part"])
def test_sole_unrecorded_replica_is_healed_not_removed(status: AppStatus, rows: list[Instance]) -> None:
    """The provider was removed and added again, which deleted its instance records."""
    resources = [resource_for(WEB), *map(resource_for, rows)]
    found = detect_drift(store_snapshot(app(status=status), rows=rows), resources)
    assert summarize(found) == [("heal", "instance", WEB.name)]
    never = detect_drift(store_snapshot(app(status="failed", revision=0), rows=rows), resources)
    assert summarize(never) == [("remove", "instance", WEB.name)], "no change restores an application that never ran"


@pytest.mark.parametrize("state", ["pending", "lost"])
def test_recorded_instance_is_adopted_and_admitted(state: str) -> None:
    row = WEB.model_copy(update={"state": state})
    found = detect_drift(store_snapshot(app(), rows=[row], services=[service()]), [resource_for(WEB)])
    assert sorted(summarize(found)) == [("admit", "endpoint", WEB.name), ("adopt", "instance", WEB.name)]


def test_duplicate_replica_is_healed() -> None:
    other = WEB.model_copy(update={"provider_id": OTHER, "id": "moved"})
    both = store_snapshot(app(), rows=[WEB, other], active={LOCAL, OTHER})
    assert summarize(detect_drift(both, [resource_for(WEB)])) == [("heal", "instance", WEB.name)]
    lost = store_snapshot(app(), rows=[WEB, other], active={LOCAL})
    assert detect_drift(lost, [resource_for(WEB)]) == (), "a duplicate on an unreachable provider is ignored"


def test_stale_endpoints_and_services_are_removed() -> None:
    moved = WEB.model_copy(update={"provider_id": OTHER})
    found = detect_drift(
        store_snapshot(app(), rows=[moved], services=[service()], endpoints=[endpoint(instance("old"))]), []
    )
    assert summarize(found) == [("forget", "endpoint", "iarnet-shop-old-r1-0"), ("close", "service", "shop")]


def test_orphaned_leases_are_released() -> None:
    held = [lease(WEB), lease(instance("old")), lease(instance("never"), state="reserved")]
    found = detect_drift(store_snapshot(app(), rows=[WEB], leases=held), [resource_for(WEB)])
    assert summarize(found) == [
        ("forget", "lease", "iarnet-shop-old-r1-0"),
        ("forget", "lease", "iarnet-shop-never-r1-0"),
    ]


# Invariants for arbitrary states.

NAMES = st.sampled_from(["shop", "blog", "gone"])
STATUSES = st.sampled_from(["idle", "deploying", "running", "degraded", "stopping", "stopped", "failed", "deleting"])
INSTANCES = st.builds(
    lambda name, component, revision, state, provider: instance(
        component, app=name, revision=revision, state=state, provider_id=provider
    ),
    NAMES,
    st.sampled_from(["web", "db"]),
    st.integers(1, 2),
    st.sampled_from(["pending", "running", "exited", "lost"]),
    st.sampled_from([LOCAL, OTHER]),
)
APPS = st.lists(
    st.builds(
        lambda name, status, revision, epoch: app(name, status, revision=revision, epoch=epoch),
        st.sampled_from(["shop", "blog"]),
        STATUSES,
        st.integers(0, 2),
        st.integers(1, 2),
    ),
    max_size=3,
)
RESOURCES = st.lists(
    st.one_of(
        st.builds(resource_for, INSTANCES, misnamed=st.booleans()),
        st.builds(network, NAMES),
        st.builds(volume, NAMES),
    ),
    max_size=6,
)


SERVICES = st.lists(st.builds(service, NAMES), max_size=3)


@given(APPS, APPS, st.lists(INSTANCES, max_size=5), SERVICES, RESOURCES, st.booleans())
def test_invariants_hold_for_any_drift(
    before: list[App],
    now: list[App],
    rows: list[Instance],
    services: list[Service],
    resources: list[ManagedObject],
    remove_volumes: bool,
) -> None:
    held = {
        "leases": [lease(row) for row in rows],
        "endpoints": [endpoint(row) for row in rows],
        "services": services,
    }
    snapshot = store_snapshot(*now, before=tuple(before), rows=rows, active={LOCAL, OTHER}, **held)
    found = detect_drift(snapshot, resources, remove_volumes=remove_volumes)
    for finding in found:
        waits = finding.action == "wait"
        assert waits is (finding.kind == "application")
        assert waits is not snapshot.is_settled(finding.app), "an application with a running change is left alone"
        if finding.action == "remove":
            assert finding.id in {b.id for b in resources}, "only managed resources are removed"
        if finding.kind == "volume" and finding.action == "remove":
            assert remove_volumes
            assert finding.app not in snapshot.apps


def test_replaced_instance_is_not_admitted_when_its_provider_returns() -> None:
    successor = instance(revision=2, provider_id=OTHER, epoch=2)
    stored = store_snapshot(app(), rows=[WEB, successor], services=[service()], active={LOCAL, OTHER})
    assert summarize(detect_drift(stored, [resource_for(WEB)])) == [("heal", "instance", WEB.name)]


@pytest.mark.parametrize(("published", "expected"), [({"shop"}, []), ((), [("close", "service", "shop")])])
def test_only_an_entry_provider_keeps_listeners_without_instances(published: set[str], expected: list[Any]) -> None:
    stored = store_snapshot(app(), rows=[instance(provider_id=OTHER)], services=[service()], published=published)
    assert summarize(detect_drift(stored, [network()])) == expected
