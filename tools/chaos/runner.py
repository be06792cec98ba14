"""Injection of random faults under a workload, and verification of the final state."""

import time
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from random import Random
from threading import Event

from tests.support.node.busybox import application
from tools.chaos.environments import ChaosEnvironment
from tools.chaos.workload import AcceptedChange, SimulatedUser

_CONVERGENCE_TIMEOUT_S = 30.0
_TABLES = {
    "leases": ("instance", True),
    "instances": ("name", True),
    "endpoints": ("instance", True),
    "services": ("name", False),
    "ports": ("port", False),
}
"""Store tables to check for orphans: the name column, and whether it holds an instance name."""


@dataclass(frozen=True)
class Recovery:
    fault_name: str
    duration_s: float


@dataclass
class ChaosResult:
    """The results of one environment, updated during the run.

    `lost` and `failed` are accepted changes that never finished or had an unexpected status. `duplicates`, `orphans`
    and `wrong_states` are the inconsistencies that remained 30 s after the last change.
    """

    environment: str
    seed: int
    requested_faults: int
    recoveries: list[Recovery] = field(default_factory=list)
    changes: list[AcceptedChange] = field(default_factory=list)
    duplicates: list[str] = field(default_factory=list)
    orphans: list[str] = field(default_factory=list)
    wrong_states: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    converged_after_s: float | None = None

    @property
    def finished(self) -> bool:
        """Whether all requested faults were injected."""
        return len(self.recoveries) == self.requested_faults

    @property
    def lost(self) -> list[AcceptedChange]:
        return [change for change in self.changes if not change.status]

    @property
    def failed(self) -> list[AcceptedChange]:
        return [change for change in self.changes if change.status and not change.has_expected_status]

    @property
    def violations(self) -> list[object]:
        """All violations; empty for a successful run."""
        return [*self.lost, *self.failed, *self.duplicates, *self.orphans, *self.wrong_states, *self.problems]

    def recovery_times(self, fault_name: str) -> list[float]:
        return [kill.duration_s for kill in self.recoveries if kill.fault_name == fault_name]


def run_chaos(environment: ChaosEnvironment, outcome: ChaosResult, *, apps: int, stop: Event | None = None) -> None:
    """Inject the requested faults while `apps` simulated users change one application each, then verify the state.

    Setting `stop` ends the injection early. Changes in progress always finish. Results are added to `outcome` as they
    occur.
    """
    random = Random(outcome.seed)
    components = environment.application.components
    source = application(environment.node.directory / "source", *components.items())
    results = (outcome.changes, outcome.problems)
    users = [
        SimulatedUser(environment.node, source.url, list(components), f"app{n}", Random(random.random()), *results)
        for n in range(apps)
    ]
    idle = []
    if environment.application.has_idle_copy:
        idle.append(SimulatedUser(environment.node, source.url, list(components), "idle", random, *results))
        idle[0].deploy_once()
    for user in users:
        user.start()
    try:
        _inject_faults(environment, outcome, random, stop or Event())
    except AssertionError as error:
        outcome.problems.append(str(error))
    finally:
        for user in users:
            user.stop_requested.set()
        for user in users:
            user.join()
    if environment.node.is_responding:
        _wait_for_convergence(environment, [*users, *idle], outcome)
    else:
        outcome.problems.append("the node is not responding at the end of the run")


def _inject_faults(environment: ChaosEnvironment, outcome: ChaosResult, random: Random, stop: Event) -> None:
    for _ in range(outcome.requested_faults):
        if stop.wait(random.uniform(*environment.pause_s)):
            return
        [fault] = random.choices(environment.faults, [each.weight for each in environment.faults])
        outcome.recoveries.append(Recovery(fault.name, fault.inject(random)))


def _wait_for_convergence(
    environment: ChaosEnvironment, users: Sequence[SimulatedUser], outcome: ChaosResult
) -> None:
    started = time.monotonic()
    while True:
        _check_state(environment, users, outcome)
        outcome.converged_after_s = took_s = time.monotonic() - started
        if not (outcome.duplicates or outcome.orphans or outcome.wrong_states) or took_s > _CONVERGENCE_TIMEOUT_S:
            return
        time.sleep(0.2)


def _check_state(environment: ChaosEnvironment, users: Sequence[SimulatedUser], outcome: ChaosResult) -> None:
    instances = environment.list_instances()
    expected_states = {user.app: user.expected for user in users}
    running = {app for app, expected in expected_states.items() if expected.is_running}
    existing = {app for app, expected in expected_states.items() if expected.exists}
    outcome.duplicates = _duplicates((each.app, each.component, each.replica) for each in instances)
    outcome.orphans = [
        *(each.name for each in instances if each.app not in running),
        *(name for app, name in environment.list_other_resources() if app not in running),
        *_orphaned_rows(environment, running, existing, {each.name for each in instances}),
    ]
    outcome.wrong_states = []
    for app, expected in expected_states.items():
        actual = Counter((each.component, each.marker) for each in instances if each.app == app and each.running)
        if actual != expected.instances():
            outcome.wrong_states.append(f"{app} has {dict(actual)} instead of {dict(expected.instances())}")
        response = environment.node.api("GET", f"/api/v1/apps/{app}")
        status = response.json()["status"] if response.is_success else "deleted"
        if status != expected.status:
            outcome.wrong_states.append(f"{app} is {status} instead of {expected.status}")
        is_serving = environment.application.is_serving
        if expected.is_running and is_serving and not is_serving(app):
            outcome.wrong_states.append(f"{app} does not answer correctly")


def _duplicates(names: Iterable[object]) -> list[str]:
    return [str(name) for name, count in Counter(names).items() if count > 1]


def _orphaned_rows(
    environment: ChaosEnvironment, running: set[str], existing: set[str], instances: set[str]
) -> list[str]:
    """Return the store rows of applications that are not running and of instances that don't exist."""
    orphans = []
    for table, (column, of_instance) in _TABLES.items():
        for app, name in environment.query_store(f"SELECT app, {column} FROM {table}"):
            allowed = existing if table == "ports" else running
            if app not in allowed or (of_instance and name not in instances):
                orphans.append(f"{table}: {name} of {app}")
    return orphans
