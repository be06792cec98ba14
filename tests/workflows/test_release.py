"""Releases are atomic: whatever fails and whenever, the application ends on the new revision or the old one."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client, WorkflowHandle
from temporalio.exceptions import ApplicationError, CancelledError

from activities import errors as failures
from iarnet.apps.prepare.snapshot import load_app_snapshot
from iarnet.errors import StoreUnavailable
from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.traffic import Endpoint, EndpointState
from tests.support.stores import new_store
from tests.workflows.release_harness import (
    NAMES,
    NODE,
    ReleaseHarness,
    all_instance_names,
    clock,
    instance_name,
    no_hook,
    wait_for_error,
)


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[ReleaseHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield ReleaseHarness(client, store, tmp_path)
    await store.aclose()


async def test_failure_of_any_component_restores_old_revision(harness: ReleaseHarness) -> None:
    """The workers are also stopped during the rollbacks, and new ones continue them."""
    apps = {f"breaks{name}": name for name in NAMES}
    async with harness.run_workers():
        for run in [await harness.deploy(app, 1) for app in apps]:
            assert await wait_for_error(run) is None
        before = {app: await harness.instances(app) for app in apps}
        harness.broken = {instance_name(app, name, 2) for app, name in apps.items()}
        rolling_back: set[str] = set()
        all_rolling_back = asyncio.Event()

        async def hang(operation: str, name: str) -> None:
            if operation == "remove" and "-r2-" in name:
                rolling_back.add(name.split("-")[1])
                if rolling_back == set(apps):
                    all_rolling_back.set()
                await asyncio.Event().wait()

        harness.before_step = hang
        runs = {app: await harness.deploy(app, 2) for app in apps}
        await asyncio.wait_for(all_rolling_back.wait(), 60)
        held = {lease.instance for lease in await harness.store.ledger.list_leases()}
        assert held >= {instance_name(app, "db", 1) for app in apps}, "capacity stays reserved for the rollback"

    async def record_removal(operation: str, name: str) -> None:
        if operation == "remove":
            removed.append(name)

    removed: list[str] = []
    harness.before_step = record_removal
    async with harness.run_workers():
        for app, run in runs.items():
            error = await wait_for_error(run)
            assert isinstance(error, ApplicationError)
            assert error.type == "ProviderRefused"
            assert f"{instance_name(app, apps[app], 2)} is broken" in error.message
        for app, name in apps.items():
            await assert_rolled_back(harness, app, name, before[app].keys())
    for app in apps:
        gone = [name.split("-")[2] for name in removed if f"-{app}-" in name]
        order = [name for name in ("web", "api", "migrate", "db") if name in gone]
        assert list(dict.fromkeys(name for name in gone if name != "mail")) == order, "in reverse order"
    assert harness.last_replicas_removed == []
    await harness.end_watches(*apps)


async def assert_rolled_back(harness: ReleaseHarness, app: str, broken: str, before: object) -> None:
    there = await harness.instances(app)
    assert there.keys() == before == all_instance_names(app, 1)
    assert {i.name for i in await harness.store.instances.list(app)} == all_instance_names(app, 1)
    assert {x.instance for x in await harness.store.ledger.list_leases(app=app)} == all_instance_names(app, 1)
    assert {i.component for i in there.values() if i.state != "running"} == {"migrate"}
    last = await harness.last_deployment(app)
    assert (last.status, (await harness.store.apps.get(app)).revision) == ("rolled-back", 1)
    assert last.progress
    assert last.failure
    left = {"any writes by db to volume data"}
    if broken != "db":
        left |= {"any side effects of job migrate"} if broken != "mail" else set()
    leftovers = set(last.progress.rollback_leftovers)
    assert leftovers >= left
    assert leftovers - left <= {"any side effects of job migrate"}, (
        "depends on whether `migrate` had started when `mail` failed"
    )
    assert last.failure.rollback_leftovers == last.progress.rollback_leftovers
    (event,) = [e for e in await harness.store.events.list(app) if e.kind == "change.rolled-back"]
    assert all(leftover in event.message for leftover in leftovers)


async def test_failed_first_release_is_removed_in_reverse_order(harness: ReleaseHarness) -> None:
    removed: list[str] = []

    async def record(operation: str, name: str) -> None:
        if operation == "remove":
            removed.append(name.split("-")[2])

    harness.before_step = record
    harness.broken = {instance_name("nothing", "web", 1)}
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("nothing", 1))
    assert await harness.instances("nothing") == {}
    assert [name for name in dict.fromkeys(removed) if name != "mail"] == ["web", "api", "migrate", "db"]
    assert removed.index("mail") < removed.index("db")


async def test_draining_instances_do_not_count_as_admitted(harness: ReleaseHarness) -> None:
    """A change was cancelled while instances were draining. The rollback has to admit the kept ones again."""
    await harness.save_revision("drained", 1)
    states: dict[str, EndpointState] = {"web": "active", "ill": "suspended", "old": "draining", "room": "held"}
    for name, state in states.items():
        at = Endpoint(
            app="drained", component=name, instance=name, provider_id="memory", address="10.0.0.1", state=state
        )
        await harness.store.traffic.put_endpoint(at)
    snapshot = await load_app_snapshot(harness.store, harness.providers, NODE, "drained")
    assert snapshot.admitted == {"web", "ill"}


async def test_rollback_waits_for_unreachable_provider(
    harness: ReleaseHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(failures, "_DEFAULT_ERROR_LIMIT", 2)
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("absent", 1)) is None
        harness.broken = {instance_name("absent", "web", 2)}
        harness.removal_outages[instance_name("absent", "api", 2)] = 3
        assert await wait_for_error(await harness.deploy("absent", 2))
        assert harness.removal_outages[instance_name("absent", "api", 2)] == 0
        assert (await harness.instances("absent")).keys() == all_instance_names("absent", 1)
        await harness.end_watches("absent")


async def test_rollback_waits_for_only_provider(harness: ReleaseHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    """The provider becomes unreachable as the change fails, and returns after placement has been tried."""
    states, lookups = harness.store.providers.list_states, Counter[str]()

    async def seen() -> list[ProviderState]:
        found = await states()
        lookups.update(state.status for state in found)
        if lookups["unreachable"] == 3:
            await harness.set_provider_status("active")
        return found

    async def lose(operation: str, name: str) -> None:
        if (operation, name) == ("start", instance_name("only", "web", 2)):
            await harness.set_provider_status("unreachable")

    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("only", 1)) is None
        monkeypatch.setattr(harness.store.providers, "list_states", seen)
        harness.before_step, harness.broken = lose, {instance_name("only", "web", 2)}
        assert await wait_for_error(await harness.deploy("only", 2))
        assert lookups["unreachable"] >= 3
        assert (await harness.last_deployment("only")).status == "rolled-back"
        assert (await harness.instances("only")).keys() == all_instance_names("only", 1)
        await harness.end_watches("only")


async def test_first_release_cancelled_without_provider_ends_stopped(harness: ReleaseHarness) -> None:
    """The status is "stopped", so the leftovers are removed when the provider returns."""
    runs: list[WorkflowHandle[object, object]] = []

    async def leave(operation: str, name: str) -> None:
        if (operation, name) == ("start", instance_name("early", "web", 1)):
            await harness.set_provider_status("unreachable")
            await runs[0].cancel()

    async with harness.run_workers():
        harness.before_step = leave
        runs.append(await harness.deploy("early", 1))
        assert isinstance(await wait_for_error(runs[0]), CancelledError)
    assert instance_name("early", "db", 1) in await harness.instances("early")
    assert (await harness.store.apps.get("early")).status == "stopped"


async def test_change_is_recorded_despite_store_outage(
    harness: ReleaseHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(failures._ERROR_LIMITS, StoreUnavailable, 2)
    deployments, errors = harness.store.deployments, Counter(begin=3, finish=3)

    def fail_at_first(name: str) -> Callable[..., Awaitable[Any]]:
        there = getattr(deployments, name)

        async def away(*arguments: Any) -> Any:
            if errors[name]:
                errors[name] -= 1
                raise StoreUnavailable("the disk is full")
            return await there(*arguments)

        return away

    for name in errors:
        monkeypatch.setattr(deployments, name, fail_at_first(name))
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("written", 1)) is None
        assert (errors.total(), (await harness.last_deployment("written")).status) == (0, "succeeded")
        await harness.end_watches("written")


async def test_reports_unfinished_rollback_operations(harness: ReleaseHarness) -> None:
    """The old `db` was removed and cannot be recreated. Operations that depend on it are skipped; the rest run."""
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("stuck", 1)) is None
        harness.broken = {instance_name("stuck", "web", 2), instance_name("stuck", "db", 1)}
        error = await wait_for_error(await harness.deploy("stuck", 2))
        assert isinstance(error, ApplicationError)
        assert "The rollback also failed" in error.message
        assert f"{instance_name('stuck', 'db', 1)} (not restored)" in error.message
        assert (await harness.last_deployment("stuck")).status == "failed"
        assert (await harness.instances("stuck")).keys() == all_instance_names("stuck", 1)
        await harness.end_watches("stuck")


# Provider steps at which to cancel. Those on the new revision also occur in a first deployment.
CANCEL_POINTS = [
    ("create", "db", 2),
    ("inspect", "migrate", 2),
    ("start", "api", 2),
    ("probe", "web", 2),
    ("remove", "db", 1),
    ("remove", "api", 1),
    ("remove", "mail", 1),
]


async def test_a_change_can_be_cancelled_at_any_moment(harness: ReleaseHarness) -> None:
    runs: dict[str, WorkflowHandle[object, object]] = {}
    due = {f"over{i}": moment for i, moment in enumerate(CANCEL_POINTS)}
    due |= {f"first{i}": (step, name, 1) for i, (step, name, number) in enumerate(CANCEL_POINTS) if number == 2}
    seen: set[str] = set()

    async def cancel(operation: str, name: str) -> None:
        """Cancel at the chosen step, and again during the rollback."""
        if (app := name.split("-")[1] if name.count("-") > 2 else "") not in runs:
            return
        component, revision = name.split("-")[2], int(name.split("-")[3][1:])
        in_rollback = app in seen and (operation, revision) in (
            ("remove", int(app.startswith("over")) + 1),
            ("deploy", 1),
        )
        if (operation, component, revision) == due[app] or in_rollback:
            seen.add(app)
            await runs[app].cancel()

    over = [app for app in due if app.startswith("over")]
    async with harness.run_workers():
        for run in [await harness.deploy(app, 1) for app in over]:
            assert await wait_for_error(run) is None
        harness.before_step = cancel
        for app in due:
            runs[app] = await harness.deploy(app, 2 if app in over else 1)
        for app, run in runs.items():
            error = await wait_for_error(run)
            assert isinstance(error, CancelledError), (due[app], error)
            restored = await list_restored(harness, app)
            assert restored == (all_instance_names(app, 1) if app in over else set()), due[app]
            assert (await harness.last_deployment(app)).status == "cancelled"
            assert (await harness.store.apps.get(app)).status == ("running" if app in over else "stopped")
            assert {x.instance for x in await harness.store.ledger.list_leases(app=app)} == restored
    assert seen == set(due)
    assert [name for name in harness.last_replicas_removed if "-over" in name] == []
    await harness.end_watches(*over)


@pytest.mark.parametrize("kind", ["StopApp", "DeleteApp"])
async def test_cancelled_stop_restores_app(client: Client, harness: ReleaseHarness, kind: str) -> None:
    app = kind.lower()
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy(app, 1)) is None
        before = await harness.instances(app)

        async def cancel(operation: str, name: str) -> None:
            if (operation, name) == ("remove", instance_name(app, "api", 1)):
                await client.get_workflow_handle(f"change.{app}").cancel()

        harness.before_step = cancel
        run = await client.start_workflow(kind, {"app": app}, id=f"change.{app}", task_queue="iarnet")
        assert isinstance(await wait_for_error(run), CancelledError)
        assert await list_restored(harness, app) == before.keys()
        assert (await harness.store.apps.get(app)).status == "running"
        await harness.end_watches(app)


async def test_stopped_app_stays_stopped_when_stop_is_cancelled(client: Client, harness: ReleaseHarness) -> None:
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("idle", 1)) is None
        stop: dict[str, Any] = {"arg": {"app": "idle"}, "id": "change.idle", "task_queue": "iarnet"}
        assert await wait_for_error(await client.start_workflow("StopApp", **stop)) is None

        async def cancel(operation: str, name: str) -> None:
            if operation == "release":
                await client.get_workflow_handle("change.idle").cancel()

        harness.before_step = cancel
        assert isinstance(await wait_for_error(await client.start_workflow("StopApp", **stop)), CancelledError)
        assert await harness.instances("idle") == {}
        assert (await harness.store.apps.get("idle")).status == "stopped"


async def test_stopped_app_stays_stopped_when_start_fails(client: Client, harness: ReleaseHarness) -> None:
    """The last revision is not a rollback target, neither after a cancelled start nor after a failed one."""
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("asleep", 1)) is None
        stop: dict[str, Any] = {"arg": {"app": "asleep"}, "id": "change.asleep", "task_queue": "iarnet"}
        assert await wait_for_error(await client.start_workflow("StopApp", **stop)) is None

        async def cancel(operation: str, name: str) -> None:
            if (operation, name) == ("start", instance_name("asleep", "api", 1)):
                await client.get_workflow_handle("change.asleep").cancel()

        harness.before_step = cancel
        start = {**stop, "arg": {"app": "asleep", "cause": "start", "fetch": False, "revision": 1}}
        assert isinstance(await wait_for_error(await client.start_workflow("DeployApp", **start)), CancelledError)
        assert await harness.instances("asleep") == {}
        assert (await harness.store.apps.get("asleep")).status == "stopped"

        harness.before_step = no_hook
        harness.broken = {instance_name("asleep", "api", 2)}
        assert isinstance(await wait_for_error(await harness.deploy("asleep", 2)), ApplicationError)
        assert await harness.instances("asleep") == {}
        assert (await harness.last_deployment("asleep")).status == "rolled-back"
        assert (await harness.store.apps.get("asleep")).status == "stopped"

        harness.broken = set()
        assert await wait_for_error(await client.start_workflow("DeployApp", **start)) is None
        assert await list_restored(harness, "asleep") == all_instance_names("asleep", 1)
        assert instance_name("asleep", "migrate", 1) not in await harness.instances("asleep"), "r2 has migrated"
        await harness.end_watches("asleep")


async def test_reservations_do_not_expire_during_change(harness: ReleaseHarness) -> None:
    """Reservations of an interrupted change are also kept until the next change ends."""
    seen: list[tuple[str, datetime | None]] = []

    async def record_leases(operation: str, name: str) -> None:
        if operation == "start" and not seen:
            seen.extend(
                (lease.instance, lease.expires_at) for lease in await harness.store.ledger.list_leases(app="long")
            )

    await harness.save_revision("long", 1)
    left = Lease(
        id="left",
        provider_id="memory",
        app="long",
        component="db",
        instance="left",
        resources=Resources(),
        state="reserved",
    )
    await harness.store.ledger.reserve([left], {"memory": Resources()})
    async with harness.run_workers():
        harness.before_step = record_leases
        assert await wait_for_error(await harness.deploy("long", 2)) is None
        assert set(seen) == {(name, None) for name in {*all_instance_names("long", 2), "left"}}
        assert {lease.instance for lease in await harness.store.ledger.list_leases(app="long")} == all_instance_names(
            "long", 2
        )
        await harness.end_watches("long")


async def list_restored(harness: ReleaseHarness, app: str) -> set[str]:
    """Return the names of the containers and of the completed jobs. A job that a rollback skips has no container."""
    records = await harness.store.instances.list_records(app)
    return {*await harness.instances(app), *(each.instance.name for each in records if each.is_complete)}
