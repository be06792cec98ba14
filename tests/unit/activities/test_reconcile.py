"""Reconciliation of a real store with an in-memory provider."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from temporalio.testing import ActivityEnvironment

from activities.reconcile import ReconcileActivities, has_deferred_drift_findings
from iarnet.errors import Conflict, NotFound, ProviderUnavailable
from iarnet.federation.adoption.records import sign_record
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.component import Volume
from iarnet.models.control import ControlEntry
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.reconciliation import DriftFinding, ReconcilePassInput
from iarnet.models.resources import Capacity, Resources
from iarnet.models.source import GitSource
from iarnet.models.traffic import AppNetwork
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.network.control_records import build_claim
from tests.support.network.network_credentials import InMemoryNetwork
from tests.support.stores import new_store

OWNER, PROVIDER_ID = "me", "memory"
GIT = GitSource(url="https://example.org/shop")
NO_CAPACITY = Capacity(total=Resources(), used=Resources(), available=Resources())


def clock() -> datetime:
    return datetime.now(UTC)


class NoGateways:
    def get(self, provider_id: str) -> NoopGateway:
        return NoopGateway()


class ReconcileHarness:
    """A store and a provider to reconcile.

    `changes` lists the started changes, applications in `busy` reject a change, and `open` has the running workflow
    IDs.
    """

    def __init__(self, store: SqlStore) -> None:
        self.store = store
        self.faults: dict[str, Exception] = {}
        self.provider = MemoryProvider(
            PROVIDER_ID, home="here", network=AppNetwork(addresses=("a",), subnet="s"), faults=self._fault
        )
        self.secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        registry = ProviderRegistry(node="here", owner=OWNER, secrets=self.secrets)
        registry.add(self.provider)
        self.changes: list[ChangeRequest] = []
        self.busy: set[str] = set()
        self.open: set[str] = set()
        self.activities = ReconcileActivities(
            store,
            registry,
            NoGateways(),
            self.secrets,
            OWNER,
            clock,
            start_change=self._start_change,
            is_open=self._is_open,
        )

    async def run(self, **fields: bool | int) -> tuple[DriftFinding, ...]:
        request = ReconcilePassInput.model_validate({"provider_id": PROVIDER_ID, "actor": "system", **fields})
        report = await ActivityEnvironment().run(self.activities.reconcile_provider, request)
        return report.findings

    async def create_running_app(self, name: str, *components: str) -> None:
        """Create a running application, as a successful change leaves it."""
        await self.store.apps.create(name, GIT)
        begun = await self.store.deployments.begin(
            BeginChangeInput(app=name, cause="deploy", workflow_id=f"change.{name}", run_id=str(clock()))
        )
        for component in components:
            await self.create_instance(name, component, epoch=begun.epoch)
        await self.store.deployments.finish(begun.id, "succeeded", DeploymentProgress(app=name), None)
        await self.store.apps.set_running(name, 1, "c" * 40, begun.epoch)

    async def create_instance(
        self,
        app: str,
        component: str,
        *,
        owner: str = OWNER,
        revision: int = 1,
        epoch: int = 1,
        recorded: bool = True,
    ) -> Instance:
        spec = InstanceSpec(
            name=f"iarnet-{app}-{component}-r{revision}-0",
            app=app,
            component=component,
            kind="web",
            owner=owner,
            revision=revision,
            replica=0,
            epoch=epoch,
            image="any",
            volumes=(Volume(name="data", path="/data"),) if component == "db" else (),
        )
        if recorded:
            await self.store.instances.record_intent(spec, PROVIDER_ID)
        instance = await self.provider.deploy(spec)
        if recorded:
            await self.store.instances.record(instance)
        return instance

    async def instance_names(self, owner: str = OWNER) -> set[str]:
        return {instance.name for instance in await self.provider.list_instances(owner)}

    async def event_kinds(self, app: str) -> list[str]:
        return [e.kind for e in await self.store.events.list(app) if e.kind.startswith("reconcile.")]

    def _fault(self, operation: str, name: str) -> None:
        if operation in self.faults:
            raise self.faults[operation]

    async def _start_change(self, request: ChangeRequest) -> bool:
        if request.app not in self.busy:
            self.changes.append(request)
        return request.app not in self.busy

    async def _is_open(self, workflow_id: str) -> bool:
        return workflow_id in self.open


def summarize(findings: Sequence[DriftFinding]) -> list[tuple[str, str, str]]:
    return [(f.action, f.name, f.outcome) for f in findings]


async def open_harness(directory: Path) -> ReconcileHarness:
    harness = ReconcileHarness(await new_store(directory / "iarnet.db", clock))
    await harness.store.providers.save_state(
        ProviderState(
            info=harness.provider.info,
            status="active",
            capacity=NO_CAPACITY,
            health=ProviderHealth(reachable=True),
            seen_at=clock(),
        )
    )
    return harness


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[ReconcileHarness]:
    made = await open_harness(tmp_path)
    yield made
    await made.store.aclose()


# Safety: what reconciliation must not do.


@settings(max_examples=10, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    managed=st.sets(st.tuples(st.sampled_from(["shop", "gone"]), st.sampled_from(["web", "db"]), st.booleans())),
    foreign=st.sets(st.sampled_from(["api", "cache", "queue"]), min_size=1),
    status=st.sampled_from(["running", "stopped", "failed", "deploying"]),
)
async def test_never_touches_foreign_resources(
    tmp_path_factory: pytest.TempPathFactory,
    managed: set[tuple[str, str, bool]],
    foreign: set[str],
    status: str,
) -> None:
    harness = await open_harness(tmp_path_factory.mktemp("any"))
    await harness.create_running_app("shop")
    for app, component, recorded in managed:
        await harness.create_instance(app, component, recorded=recorded and app == "shop")
    for component in foreign:
        await harness.create_instance("shop", component, owner="another owner", recorded=False)
    before = await harness.provider.list_instances("another owner")
    await harness.store.apps.set_status("shop", status)  # type: ignore[arg-type]
    await harness.run(remove_volumes=True)
    assert await harness.provider.list_instances("another owner") == before
    assert "iarnet-gone-web-r1-0" not in await harness.instance_names()
    await harness.store.aclose()


async def test_never_touches_an_application_that_another_node_has_adopted(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web", "db")
    before, network = await harness.provider.list_managed_objects(OWNER), InMemoryNetwork()
    origin, admin = network.add_member("origin"), network.add_member("admin", admin=True)
    record = sign_record(admin, build_claim(origin, admin), None)
    await harness.store.controls.save(ControlEntry(record=record, role="yielded", is_origin=True))

    assert await harness.run() == ()
    await harness.store.controls.remove_app("shop")
    assert await harness.run(remove_volumes=True) == ()
    assert summarize(await harness.run(delete_volume="shop/db/data")) == [("forget", "db/data", "left")]
    assert await harness.provider.list_managed_objects(OWNER) == before


async def test_a_dry_run_changes_nothing(harness: ReconcileHarness) -> None:
    await harness.create_instance("gone", "db", recorded=False)
    before = await harness.provider.list_managed_objects(OWNER)
    assert summarize(await harness.run(dry_run=True)) == [
        ("remove", "iarnet-gone-db-r1-0", ""),
        ("remove", "gone", ""),
        ("keep", "db/data", ""),
    ]
    assert await harness.provider.list_managed_objects(OWNER) == before
    assert await harness.event_kinds("gone") == []


async def test_epoch_fences_removal_of_instance_adopted_meanwhile(harness: ReconcileHarness) -> None:
    """The deployment starts after the orphan was detected and before it is removed."""
    await harness.create_instance("gone", "web", recorded=False)

    async def deploy() -> None:
        await harness.store.apps.create("gone", GIT)
        begun = await harness.store.deployments.begin(
            BeginChangeInput(app="gone", cause="deploy", workflow_id="change.gone", run_id="again")
        )
        await harness.create_instance("gone", "web", epoch=begun.epoch + 5)

    original = harness.activities._is_app_unchanged

    async def slow(recorded: object, name: str) -> bool:
        unchanged = await original(recorded, name)  # type: ignore[arg-type]
        await deploy()
        return unchanged

    harness.activities._is_app_unchanged = slow  # type: ignore[method-assign]
    (instance, *_) = await harness.run()
    assert (instance.action, instance.outcome) == ("remove", "left")
    assert "newer change" in instance.problem
    assert await harness.instance_names() == {"iarnet-gone-web-r1-0"}


async def test_defers_to_change_started_meanwhile(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web")
    await harness.create_instance("shop", "web", revision=2, recorded=False)
    observe = harness.activities._observe

    async def begun(request: ReconcilePassInput) -> object:
        found = await observe(request)
        await harness.store.deployments.begin(
            BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="two")
        )
        return found

    harness.activities._observe = begun  # type: ignore[method-assign, assignment]
    findings = await harness.run()
    assert summarize(findings) == [("remove", "iarnet-shop-web-r2-0", "left")]
    assert has_deferred_drift_findings(findings)
    assert "iarnet-shop-web-r2-0" in await harness.instance_names()


async def test_unreachable_provider_fails_and_deletes_no_records(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web")
    harness.provider.disconnect()
    with pytest.raises(ProviderUnavailable):
        await harness.run()
    assert [row.name for row in await harness.store.instances.list()] == ["iarnet-shop-web-r1-0"]
    with pytest.raises(NotFound):
        await ActivityEnvironment().run(
            harness.activities.reconcile_provider, ReconcilePassInput(actor="system", provider_id="nowhere")
        )


async def test_failed_removal_is_reported_and_does_not_block_others(harness: ReconcileHarness) -> None:
    await harness.create_instance("gone", "web", recorded=False)
    harness.provider.networks.add("gone-too")
    harness.faults["remove_managed_object"] = Conflict("in use by another owner")
    findings = await harness.run()
    assert {f.problem for f in findings} == {"in use by another owner"}
    assert {f.outcome for f in findings} == {"failed"}
    harness.faults.clear()
    assert {f.outcome for f in await harness.run()} == {"done"}
    assert await harness.run() == ()


async def test_resumes_after_interruption(harness: ReconcileHarness) -> None:
    for component in ("web", "api", "queue"):
        await harness.create_instance("gone", component, recorded=False)
    reached, waiting = asyncio.Event(), asyncio.Event()

    async def pause(operation: str, name: str) -> None:
        if operation == "remove_managed_object" and "api" in name:
            reached.set()
            await waiting.wait()

    harness.provider._pause = pause
    cut = asyncio.create_task(harness.run())
    await asyncio.wait_for(reached.wait(), 10)
    cut.cancel()
    await asyncio.wait([cut])
    harness.provider._pause = None
    await harness.run()
    assert await harness.instance_names() == set()
    assert harness.provider.networks == set()


async def test_concurrent_passes_apply_each_action_once(harness: ReconcileHarness) -> None:
    for component in ("web", "api"):
        await harness.create_instance("gone", component, recorded=False)
    both = await asyncio.gather(harness.run(), harness.run())
    assert sorted(len(findings) for findings in both) == [0, 3]
    assert await harness.event_kinds("gone") == ["reconcile.remove"] * 3


# Drift that reconciliation must correct.


async def test_removes_orphans_and_keeps_recorded_instances(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web", "db")
    await harness.create_instance("shop", "web", revision=2, recorded=False)
    await harness.create_instance("gone", "db", recorded=False)
    findings = await harness.run()
    assert summarize(findings) == [
        ("remove", "iarnet-shop-web-r2-0", "done"),
        ("remove", "iarnet-gone-db-r1-0", "done"),
        ("remove", "gone", "done"),
        ("keep", "db/data", ""),
    ]
    assert await harness.instance_names() == {"iarnet-shop-web-r1-0", "iarnet-shop-db-r1-0"}
    assert harness.provider.networks == {"shop"}
    assert harness.provider.volumes == {"shop/db/data", "gone/db/data"}
    assert await harness.event_kinds("shop") == ["reconcile.remove"]
    await harness.run(remove_volumes=True)
    assert harness.provider.volumes == {"shop/db/data"}
    assert await harness.run() == ()


async def test_lost_instance_is_first_left_to_health_watch(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web")
    harness.provider.remove_externally("iarnet-shop-web-r1-0")
    harness.open = {"watch.shop"}
    findings = await harness.run(max_passes=2)
    assert summarize(findings) == [("heal", "iarnet-shop-web-r1-0", "left")]
    assert has_deferred_drift_findings(findings)
    assert summarize(await harness.run(max_passes=1)) == [("heal", "iarnet-shop-web-r1-0", "done")]
    assert [(c.app, c.cause, c.fetch) for c in harness.changes] == [("shop", "heal", False)]
    harness.busy = {"shop"}
    assert summarize(await harness.run()) == [("heal", "iarnet-shop-web-r1-0", "left")]


async def test_unrecorded_instance_on_readded_provider_keeps_running(harness: ReconcileHarness) -> None:
    """A lost provider is removed with `iarnet providers rm` and added again. No health watch was notified."""
    await harness.create_running_app("shop", "web")
    await harness.store.instances.delete("iarnet-shop-web-r1-0", PROVIDER_ID)
    harness.open = {"watch.shop"}
    assert summarize(await harness.run(max_passes=2)) == [("heal", "iarnet-shop-web-r1-0", "done")]
    assert [(c.app, c.cause) for c in harness.changes] == [("shop", "heal")]
    assert await harness.instance_names() == {"iarnet-shop-web-r1-0"}


async def test_stops_instances_of_app_stopped_during_outage(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web")
    await harness.store.apps.set_status("shop", "stopped")
    assert ("stop", "iarnet-shop-web-r1-0", "done") in summarize(await harness.run())
    assert [(c.app, c.cause) for c in harness.changes] == [("shop", "stop")]


async def test_an_app_whose_change_was_terminated_is_recovered(harness: ReconcileHarness) -> None:
    """The change was terminated before it had a plan, so no health watch knows about it."""
    await harness.store.apps.create("shop", GIT)
    await harness.store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="gone")
    )
    harness.open = {"change.shop"}
    assert await harness.run() == ()
    harness.open.clear()
    assert summarize(await harness.run(dry_run=True)) == [("heal", "shop", "")]
    assert summarize(await harness.run()) == [("heal", "shop", "done")]
    assert [(c.app, c.cause) for c in harness.changes] == [("shop", "recover")]


async def test_adopts_instance_recorded_as_lost(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "web")
    (row,) = await harness.store.instances.list()
    await harness.store.instances.record(row.model_copy(update={"state": "lost"}))
    assert summarize(await harness.run()) == [("adopt", row.name, "done")]
    assert [r.state for r in await harness.store.instances.list()] == ["running"]


async def test_deletes_secrets_after_last_volume(harness: ReconcileHarness) -> None:
    await harness.create_running_app("shop", "db")
    await harness.secrets.ensure("apps/shop/db/password")
    await harness.secrets.ensure("apps/never/db/password")
    await harness.store.apps.delete("shop")
    await harness.run()
    assert "apps/shop/db/password" in await harness.secrets.names()
    await harness.run(remove_volumes=True)
    await harness.run()
    assert await harness.secrets.names() == ["apps/never/db/password"], (
        "secrets of an application that never existed belong to a user"
    )


async def test_records_existing_volumes_until_they_are_removed(harness: ReconcileHarness) -> None:
    await harness.create_instance("gone", "db", recorded=False)
    await harness.run(dry_run=True)
    assert await harness.store.volumes.list() == []
    await harness.run()
    assert [(record.app, record.key) for record in await harness.store.volumes.list()] == [("gone", "db/data")]
    await harness.run(remove_volumes=True)
    assert await harness.store.volumes.list() == []
