"""A model-based test of the instance activities against a provider that fails in arbitrary ways.

However often an operation is interrupted and retried, there is exactly one instance. It has the requested spec, a
store row, a lease and a gateway endpoint. Nothing remains of a removed instance.
"""

import asyncio
import itertools
from datetime import timedelta
from pathlib import Path
from typing import Any, get_args

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from hypothesis.stateful import run_state_machine_as_test as run_machine
from temporalio.testing import ActivityEnvironment

from activities.instances import InstanceActivities
from iarnet.errors import Conflict, ProviderError, SpecMismatch, StaleEpoch
from iarnet.models.activity_io import BeginChangeInput, OperationInput
from iarnet.models.component import HealthCheck
from iarnet.models.instance import InstanceSpec
from iarnet.models.lease import Lease
from iarnet.models.plan import Operation
from iarnet.models.resources import MIB, Resources
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.store.base import Store
from tests.contract.store.builders import GIT, ManualClock
from tests.support.hypothesis_settings import SEARCH_TIMEOUT_S, search_settings
from tests.support.providers.faulty_provider import CallerKilled, FaultyProvider, ProviderFault
from tests.support.stores import new_store
from tests.support.traffic.gateway_doubles import RecordingGateway, SingleItemRegistry, ignore_expected_events

OWNER = "node"
VERSIONS = st.tuples(st.sampled_from(["web", "db"]), st.integers(1, 2))
FAULTS = st.lists(st.sampled_from(get_args(ProviderFault)), max_size=6)


class InstanceOperationsMachine(RuleBasedStateMachine):
    """`expected` holds the deployed instances; `lost` names those removed externally, `exited` those that exited."""

    runner: asyncio.Runner
    store: Store
    clock: ManualClock
    examples = itertools.count()

    def __init__(self) -> None:
        super().__init__()
        number = next(self.examples)
        self.app, self.provider_name = f"app{number}", f"box{number}"
        self.memory = MemoryProvider(self.provider_name, owner=OWNER, faults=lambda *step: self.provider.step(*step))
        self.provider = FaultyProvider(self.memory)
        self.gateway = RecordingGateway()
        self.activities = InstanceActivities(
            self.store,
            SingleItemRegistry(self.provider),
            SingleItemRegistry(None),
            SingleItemRegistry(self.gateway),
            ignore_expected_events,
        )
        self.epoch = 0
        self.expected: dict[str, InstanceSpec] = {}
        self.lost: set[str] = set()
        self.exited: set[str] = set()

    @initialize()
    def create(self) -> None:
        self._run(self.store.apps.create(self.app, GIT))
        self.begin()

    @rule()
    def begin(self) -> None:
        run_id = f"{self.app}-{self.epoch}"
        begin = BeginChangeInput(app=self.app, cause="deploy", workflow_id=f"change.{self.app}", run_id=run_id)
        self.epoch = self._run(self.store.deployments.begin(begin)).epoch

    @rule(version=VERSIONS, faults=FAULTS, twice=st.booleans())
    def deploy(self, version: tuple[str, int], faults: list[ProviderFault], twice: bool) -> None:
        effect = self._deploy_input(version)
        self._run_to_success(self.activities.deploy_instance, effect, faults, twice=twice)
        self._deployed(effect)

    @rule(version=VERSIONS, faults=FAULTS, twice=st.booleans())
    def remove(self, version: tuple[str, int], faults: list[ProviderFault], twice: bool) -> None:
        effect = self._remove_input(version)
        self._run_to_success(self.activities.remove_instance, effect, faults, twice=twice)
        self._removed(effect)

    @rule(version=VERSIONS, faults=FAULTS, rollback_faults=FAULTS)
    def roll_back(
        self, version: tuple[str, int], faults: list[ProviderFault], rollback_faults: list[ProviderFault]
    ) -> None:
        """Make one attempt and roll it back, as a failed change does."""
        effect = self._deploy_input(version)
        self.provider.faults = list(faults)
        self._run(self._attempt(self.activities.deploy_instance, effect))
        removing = self._remove_input(version)
        self._run_to_success(self.activities.remove_instance, removing, rollback_faults)
        self._removed(removing)

    @precondition(lambda self: self.epoch > 1)
    @rule(version=VERSIONS, deploys=st.booleans())
    def run_stale_operation(self, version: tuple[str, int], deploys: bool) -> None:
        """An operation of a superseded change has no effect."""
        stale = self._operation_input(version, "deploy" if deploys else "remove", self.epoch - 1)
        with pytest.raises(StaleEpoch):
            self._run_to_success(
                self.activities.deploy_instance if deploys else self.activities.remove_instance, stale, []
            )

    @precondition(lambda self: self._existing())
    @rule(data=st.data())
    def remove_externally(self, data: st.DataObject) -> None:
        name = data.draw(st.sampled_from(sorted(self._existing())))
        self.memory.remove_externally(name)
        self.lost.add(name)
        self.exited.discard(name)

    @precondition(lambda self: self._existing() - self.exited)
    @rule(data=st.data())
    def exit_instance(self, data: st.DataObject) -> None:
        name = data.draw(st.sampled_from(sorted(self._existing() - self.exited)))
        self.memory.exit_instance(name, 1)
        self.exited.add(name)

    @invariant()
    def provider_has_exactly_the_expected_instances(self) -> None:
        actual = {each.name: each for each in self._run(self.memory.list_instances(OWNER, self.app))}
        assert set(actual) == self._existing()
        for name, instance in actual.items():
            assert instance.spec_hash == self.expected[name].spec_hash
            assert instance.state == ("exited" if name in self.exited else "running")

    @invariant()
    def store_matches_provider(self) -> None:
        stored = {each.name: each for each in self._run(self.store.instances.list(self.app))}
        assert set(stored) == set(self.expected)
        running = {n: self._run(self.memory.inspect(n)) for n in self._existing() - self.exited}
        assert {name: stored[name] for name in running} == running

    @invariant()
    def every_instance_has_a_lease(self) -> None:
        leases = self._run(self.store.ledger.list_leases(self.provider_name))
        assert {each.id for each in leases} == set(self.expected)
        assert {each.state for each in leases} <= {"active"}

    @invariant()
    def gateway_routes_to_every_instance(self) -> None:
        assert self.gateway.admitted == set(self.expected)

    def _existing(self) -> set[str]:
        return set(self.expected) - self.lost

    def _deploy_input(self, version: tuple[str, int]) -> OperationInput:
        """Return a deploy operation, reserving its capacity as planning does each time."""
        effect = self._operation_input(version, "deploy", self.epoch)
        spec = effect.operation.spec
        assert spec is not None
        common = {
            "id": spec.name,
            "instance": spec.name,
            "app": self.app,
            "provider_id": self.provider_name,
            "epoch": self.epoch,
        }
        expires = self.clock.now + timedelta(seconds=60)
        lease = Lease(**common, component=version[0], resources=spec.resources, state="reserved", expires_at=expires)
        self._run(self.store.ledger.reserve([lease], {self.provider_name: Resources(memory_bytes=4 * MIB)}))
        return effect

    def _remove_input(self, version: tuple[str, int]) -> OperationInput:
        return self._operation_input(version, "remove", self.epoch)

    def _operation_input(self, version: tuple[str, int], kind: str, epoch: int) -> OperationInput:
        component, revision = version
        name = f"iarnet-{self.app}-{component}-r{revision}-0"
        spec = InstanceSpec(
            name=name,
            app=self.app,
            component=component,
            kind="web",
            owner=OWNER,
            revision=revision,
            replica=0,
            epoch=epoch,
            image=f"{component}:{revision}",
            resources=Resources(memory_bytes=MIB),
            health=HealthCheck(type="tcp"),
        )
        common = {
            "id": f"{kind} {name}",
            "kind": kind,
            "provider_id": self.provider_name,
            "component": component,
            "instance": name,
        }
        operation = Operation.model_validate(common | {"spec": spec if kind == "deploy" else None})
        return OperationInput(app=self.app, deployment_id=f"{self.app}.{epoch}", epoch=epoch, operation=operation)

    def _deployed(self, effect: OperationInput) -> None:
        spec = effect.operation.spec
        assert spec is not None
        self.expected[spec.name] = spec
        self.lost.discard(spec.name)
        self.exited.discard(spec.name)

    def _removed(self, effect: OperationInput) -> None:
        name = effect.operation.instance
        self.expected.pop(name, None)
        self.lost.discard(name)
        self.exited.discard(name)

    def _run_to_success(
        self, activity: Any, effect: OperationInput, faults: list[ProviderFault], *, twice: bool = False
    ) -> None:
        """Retry until the activity succeeds; with `twice`, concurrently with an abandoned attempt."""
        self.provider.faults = list(faults)

        async def both() -> None:
            await asyncio.gather(*(self._until_done(activity, effect) for _ in range(1 + twice)))

        self._run(both())

    async def _until_done(self, activity: Any, effect: OperationInput) -> None:
        while not await self._attempt(activity, effect):
            pass

    async def _attempt(self, activity: Any, effect: OperationInput) -> bool:
        """Return False for a failure that Temporal or the next change retries; raise a permanent one."""
        try:
            await ActivityEnvironment().run(activity, effect)
        except (SpecMismatch, StaleEpoch):
            raise
        except (ProviderError, Conflict, CallerKilled):
            return False
        return True

    def _run(self, call: Any) -> Any:
        return self.runner.run(call)


@pytest.mark.search
@pytest.mark.timeout(SEARCH_TIMEOUT_S)
def test_operations_take_effect_exactly_once(tmp_path: Path) -> None:
    clock = ManualClock()
    with asyncio.Runner() as runner:
        store = runner.run(new_store(tmp_path / "store.db", clock))
        machine = type("Machine", (InstanceOperationsMachine,), {"runner": runner, "store": store, "clock": clock})
        run_machine(machine, settings=search_settings(default=60, deep=10_000))
        runner.run(store.aclose())
