"""No sequence of changes loses data, in any kind of mount or under writes.

Each state machine runs one fixed sequence with all of its actions. The release tier repeats them in generated orders,
which are the same in every run, and a failure prints its steps. `HYPOTHESIS_PROFILE=deep` runs more and random ones;
repeat such a run with the `@reproduce_failure` decorator that it prints.
"""

import json
import os
import secrets
import shutil
import string
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from io import BytesIO
from pathlib import Path
from typing import Any, NamedTuple

import docker
import pytest
from hypothesis import HealthCheck, Phase, note, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule, run_state_machine_as_test

from tests.conftest import skip_missing
from tests.support.data.backups import require_restic
from tests.support.data.record_service import FILES, RecordWriter
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE, sweeping_client
from tools.chaos.engine_faults import PrivateDockerd

LOCAL, SECOND = "local-docker", "second"
SECOND_MEMORY_MIB = 256
MARKERS = {
    "store": ("/named/m", "/anonymous/m", "/image/m", "/empty/m", "/srv/data/m", "/srv/shop.db"),
    "web": ("/image/m", "/srv/site/m", "/srv/notes.json"),
}
"""The marker files of each role. `store` stops before its successor starts; `web` can have several replicas."""
ACTIONS = (
    "edit",
    "deploy",
    "stop",
    "start",
    "restart",
    "scale",
    "rollback",
    "rename key",
    "rename store",
    "rename web",
)
CHANGE_SEQUENCE = (
    # A deployment finds the data although no instance shows where it is.
    "stop",
    "edit",
    # The data follows a rename, and also the rollback of one.
    "rename store",
    "restart",
    "rename key",
    "rollback",
    # Scaling starts a stopped application.
    "stop",
    "scale",
    "rename web",
    "deploy",
    "stop",
    "start",
)
"""Every one of `ACTIONS`, in an order that combines those which affect each other."""
OPERATIONS = ("canary", "backup", "abort", "variable", "restore", "promote", "prune", "rollback", "rotate", "stop")


@dataclass(frozen=True)
class Project:
    """The state of the repository. Names end in a digit, so that a second rename restores the first name."""

    release: int = 0
    store: int = 0
    web: int = 0
    key: int = 0
    store_memory_mib: int = 32

    def render(self, image: str) -> dict[str, str]:
        compose = f"""\
services:
  store{self.store}:
    image: {image}
    command: [sleep, "1000001"]
    mem_limit: {self.store_memory_mib}m
    volumes: ["key{self.key}:/named", /anonymous, "./empty:/empty", "./data:/srv/data", "./shop.db:/srv/shop.db"]
  web{self.web}:
    image: {image}
    command: [sleep, "1000002"]
    mem_limit: 32m
    volumes: ["./site:/srv/site", "./notes.json:/srv/notes.json"]
volumes:
  key{self.key}:
"""
        committed = dict.fromkeys(("data/release", "site/release", "shop.db", "notes.json"), f"{self.release}\n")
        return {"compose.yaml": compose, "empty/.gitkeep": "", **committed}


@dataclass(frozen=True)
class Cluster:
    node: NodeProcess
    engines: dict[str, docker.DockerClient]
    image: str
    directory: Path


class ActionMachine(RuleBasedStateMachine):
    """One application, and the actions that take turns on it."""

    def __init__(self, node: NodeProcess, directory: Path) -> None:
        super().__init__()
        self.node = node
        self.app = f"a{secrets.token_hex(2)}-{self.node.name}"
        self.source = repository(directory / self.app)
        self.actions: list[str] = []
        self.is_running = False

    @rule(skip=st.integers(0, len(ACTIONS) - 1))
    def apply_next_action(self, skip: int) -> None:
        """Prefer the actions that ran least recently, so that a few steps cover all of them."""
        action = self.actions.pop(skip // 3)
        self.actions.append(action)
        note(f"# {action}")
        self.apply(action)

    def apply(self, action: str) -> None:
        raise NotImplementedError


class DataRetentionMachine(ActionMachine):
    """One application whose markers must outlast every step."""

    def __init__(self, cluster: Cluster, provider: str) -> None:
        super().__init__(cluster.node, cluster.directory)
        self.cluster, self.provider = cluster, provider
        self.committed = Project()
        self.revisions: dict[int, Project] = {}
        self.revision = 0

    @initialize(actions=st.permutations(ACTIONS))
    def deploy_and_write_markers(self, actions: list[str]) -> None:
        """Start on the chosen provider. Placement usually prefers the second engine if the application fits."""
        self.actions = actions
        self.commit(store_memory_mib=2 * SECOND_MEMORY_MIB if self.provider == LOCAL else 32)
        # The scores depend on how much of this machine's memory is in use.
        other = LOCAL if self.provider == SECOND else SECOND
        self.node.ok("providers", "cordon", other)
        try:
            self.node.ok("deploy", self.source.url, "--name", self.app)
        finally:
            self.node.ok("providers", "uncordon", other)
        self.record_revision()
        assert {instance["provider_id"] for instance in self.list_instances()} == {self.provider}
        for role, paths in MARKERS.items():
            self.execute(role, "sh", "-c", 'for path; do echo "$path" > "$path"; done', "sh", *paths)
        self.commit(store_memory_mib=32)

    def apply(self, action: str) -> None:
        if action == "edit":
            self.commit(release=self.committed.release + 1)
        elif action.startswith("rename"):
            field = action.split()[1]
            self.commit(**{field: 1 - getattr(self.committed, field)})
        if action in ("edit", "deploy") or action.startswith("rename"):
            # An override that names a component which no longer exists must be removed.
            self.node.ok("deploy", self.app, "--set", f"web{1 - self.committed.web}.replicas=")
            self.record_revision()
        elif action == "stop":
            self.node.ok("apps", "stop", self.app)
            self.is_running = False
        elif action == "restart" and self.is_running:
            self.restart()
        elif action in ("start", "restart"):
            self.node.ok("apps", "start", self.app)
            self.is_running = True
        elif action == "scale":
            running = self.revisions[self.revision]
            replicas = 1 if len(self.list_instances()) > len(MARKERS) else 2
            self.node.ok("scale", "-a", self.app, f"web{running.web}={replicas}")
            self.record_revision(running)
        else:
            target = max((number for number in self.revisions if number < self.revision), default=self.revision)
            self.node.ok("rollback", self.app, "--revision", str(target))
            self.record_revision(self.revisions[target])

    @invariant()
    def finds_every_marker_and_the_deployed_release(self) -> None:
        if not self.is_running:
            return
        release = str(self.revisions[self.revision].release)
        for role, committed in (("store", "/srv/data/release"), ("web", "/srv/site/release")):
            assert self.execute(role, "cat", *MARKERS[role], committed).split() == [*MARKERS[role], release]

    def teardown(self) -> None:
        try:
            if self.revisions and not self.is_running:
                self.apply("start")
                self.finds_every_marker_and_the_deployed_release()
        finally:
            self.node.cli("apps", "rm", self.app, "--yes", "--delete-data")

    def commit(self, **changes: int) -> None:
        self.committed = replace(self.committed, **changes)
        for name, text in self.committed.render(self.cluster.image).items():
            self.source.write(name, text)
        self.source.commit()

    def record_revision(self, project: Project | None = None) -> None:
        self.revision = self.node.api("GET", f"/api/v1/apps/{self.app}").json()["revision"]
        self.revisions[self.revision] = project or self.committed
        self.is_running = True

    def restart(self) -> None:
        def list_starts() -> set[str]:
            return {each["started_at"] for each in self.list_instances() if each["state"] == "running"}

        before = list_starts()
        self.node.ok("apps", "restart", self.app)
        until(lambda: len(list_starts() - before) == len(before), "every instance has restarted", 120)

    def list_instances(self) -> list[dict[str, Any]]:
        return list(self.node.api("GET", f"/api/v1/apps/{self.app}/instances").json()["instances"])

    def execute(self, role: str, *command: str) -> str:
        """Run a command in the first replica, directly on its engine."""
        [instance] = (i for i in self.list_instances() if i["component"].startswith(role) and i["replica"] == 0)
        result = self.cluster.engines[instance["provider_id"]].containers.get(instance["id"]).exec_run(list(command))
        assert result.exit_code == 0, result.output
        return str(result.output.decode())


class Version(NamedTuple):
    release: int
    flags: str = ""


@dataclass(frozen=True)
class Snapshot:
    """A backup, which must have the records `included`, and none that was sent after `latest`."""

    id: str
    included: frozenset[int]
    latest: int


class OperationsMachine(ActionMachine):
    """An application with a migration, SQLite and a bound PostgreSQL, which clients write to during every step."""

    def __init__(self, node: NodeProcess, directory: Path) -> None:
        super().__init__(node, directory)
        self.database = f"db-{self.app}"
        self.owners = {"notes": self.app, "web": self.database}
        self.commits: list[str] = []
        self.flags = ""
        self.stable = Version(0)
        self.candidate: Version | None = None
        self.served: dict[int, Version] = {}
        self.writers: dict[str, RecordWriter] = {}
        self.snapshots: dict[str, Snapshot] = {}
        self.discarded: dict[str, set[int]] = {component: set() for component in self.owners}

    @initialize(actions=st.permutations(OPERATIONS))
    def deploy_and_start_writing(self, actions: list[str]) -> None:
        self.actions = actions
        for name, text in FILES.items():
            self.source.write(name, text)
        self.commit()
        self.node.ok("resources", "create", "postgres", self.database, "--set", "version=15")
        self.node.ok("deploy", self.source.url, "--name", self.app)
        self.node.ok("resources", "bind", "-a", self.app, self.database, "--replace", "postgres", "--no-copy-data")
        self.is_running = True
        for component in self.owners:
            self.writers[component] = RecordWriter(self.node.address(self.app, component))
            self.writers[component].start()

    def apply(self, action: str) -> None:
        if not self.is_running and action not in ("backup", "restore", "prune", "rotate"):
            self.perform("start")
        if self.is_running and not self.candidate and action in ("abort", "promote", "rotate", "stop"):
            self.perform("canary")
        if action == "restore" and not self.snapshots:
            self.perform("backup")
        getattr(self, action)()

    def perform(self, action: str) -> None:
        getattr(self, action)()
        self.serves_the_named_revision_with_every_record()

    def canary(self) -> None:
        """Deploy a commit. A deployment applies every stored variable, also that of an aborted revision."""
        self.candidate = Version(self.commit(), self.flags)
        self.node.ok("deploy", self.app)

    def variable(self) -> None:
        base, flag = self.candidate or self.stable, string.ascii_uppercase[len(self.flags)]
        self.flags += flag
        self.candidate = Version(base.release, base.flags + flag)
        self.node.ok("env", "set", "-a", self.app, f"FLAG_{flag}=on")

    def abort(self) -> None:
        self.node.ok("deployments", "rollouts", "abort", "-a", self.app)
        self.candidate = None

    def promote(self) -> None:
        self.node.ok("deployments", "rollouts", "promote", "-a", self.app, "--force")
        self.stable, self.candidate = self.candidate or self.stable, None

    def rollback(self) -> None:
        """Return to the oldest revision, whose image may be pruned and whose password may be outdated."""
        self.node.ok("rollback", self.app, "--revision", str(min(self.served)))
        self.stable, self.candidate = self.served[min(self.served)], None

    def rotate(self) -> None:
        self.node.ok("resources", "rotate", self.database, "--yes")
        self.candidate = None

    def prune(self) -> None:
        self.node.ok("node", "prune")

    def stop(self) -> None:
        self.node.ok("apps", "stop", self.app)
        self.is_running, self.candidate = False, None

    def start(self) -> None:
        self.node.ok("apps", "start", self.app)
        self.is_running = True

    def backup(self) -> None:
        for component, owner in self.owners.items():
            included = self.list_required(component)
            id = self.node.ok("--json", "backups", "create", owner).json["id"]
            self.snapshots[component] = Snapshot(id, included, self.writers[component].latest)

    def restore(self) -> None:
        for component, snapshot in self.snapshots.items():
            writer = self.writers[component]
            later = {number for number in writer.acknowledged if number > snapshot.latest}
            self.node.ok("backups", "restore", snapshot.id, "--yes")
            self.discarded[component] = {*range(writer.latest + 1)} - snapshot.included
            self.is_running = self.is_running or self.get_status()["status"] != "stopped"
            if self.is_running:
                assert not later & self.read_records(component), "the restore has replaced the data"

    @invariant()
    def serves_the_named_revision_with_every_record(self) -> None:
        until(self.has_no_open_change, "every change has ended", 180)
        status, newest = self.get_status(), self.candidate or self.stable
        assert status["status"] == ("running" if self.is_running else "stopped")
        assert status["commit"] == self.commits[newest.release]
        if not self.is_running:
            return
        for component, versions in (("web", {self.stable, newest}), ("notes", {newest})):
            required = self.list_required(component)
            assert not required - self.read_records(component), f"{component} has lost records"
            url = f"{status['addresses'][component]}/version"
            assert {Version(*HTTP.get(url).json()) for _ in range(30)} == versions
        if not self.candidate:
            self.served[status["revision"]] = self.stable

    def has_no_open_change(self) -> bool:
        """Allow only the rollout that the model expects. The change that ends a rollout may outlast it."""
        rollouts = self.node.api("GET", f"/api/v1/rollouts?app={self.app}").json()["rollouts"]
        if sum(each["is_open"] for each in rollouts) != bool(self.candidate):
            return False
        return all(
            "closeTime" in json.loads(described.out)["workflowExecutionInfo"]
            for owner in self.owners.values()
            for described in [self.node.temporal("workflow", "describe", "-w", f"change.{owner}", "-o", "json")]
        )

    def teardown(self) -> None:
        try:
            if self.writers and not self.is_running:
                self.perform("start")
        finally:
            for writer in self.writers.values():
                writer.close()
            self.node.cli("apps", "rm", self.app, "--yes", "--delete-data")
            self.node.cli("resources", "rm", self.database, "--yes", "--delete-data")

    def commit(self) -> int:
        self.commits.append(self.source.write("RELEASE", str(len(self.commits))).commit())
        return len(self.commits) - 1

    def get_status(self) -> dict[str, Any]:
        return dict(self.node.ok("--json", "status", self.app).json)

    def list_required(self, component: str) -> frozenset[int]:
        return frozenset(self.writers[component].acknowledged) - self.discarded[component]

    def read_records(self, component: str) -> set[int]:
        writer = self.writers[component]
        writer.url, count = self.node.address(self.app, component), len(writer.acknowledged)
        until(lambda: len(writer.acknowledged) > count + 1, f"{component} accepts writes")
        return {*HTTP.get(writer.url).raise_for_status().json()}


@contextmanager
def run_second_engine() -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix="ice-") as directory:
        daemon = PrivateDockerd(Path(directory))
        try:
            daemon.start()
            yield daemon.url
        finally:
            daemon.stop()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Cluster]:
    tmp_path = tmp_path_factory.mktemp("retention")
    if os.geteuid() != 0 or not shutil.which("dockerd"):
        skip_missing("dockerd with root privileges, for a second engine,")
    with ExitStack() as stack:
        urls = {LOCAL: docker_url, SECOND: stack.enter_context(run_second_engine())}
        engines = {id: docker.DockerClient(base_url=url, version="auto") for id, url in urls.items()}
        for engine in engines.values():
            stack.callback(engine.close)
        # The engines share this machine's routing table, so stay away from the subnets of other tests.
        # Unlike the default policy, bin packing ignores CPU usage and latency, which other tests affect.
        variables = {"IARNET_DOCKER__NETWORK_POOL": "10.197.0.0/16", "IARNET_SCHEDULER__POLICY": "bin-pack"}
        node = stack.enter_context(run_node(tmp_path / "node", docker_url, **variables))
        stack.enter_context(sweeping_client(urls[SECOND], node.name))
        image = f"with-volume:{node.name}"
        engines[LOCAL].images.build(fileobj=BytesIO(f"FROM {IMAGE}\nVOLUME /image\n".encode()), tag=image, rm=True)
        stack.callback(engines[LOCAL].images.remove, image, force=True)
        limits = {"memory_bytes": SECOND_MEMORY_MIB << 20}
        registration = {"id": SECOND, "name": SECOND, "type": "docker", "url": urls[SECOND], "limits": limits}
        added = node.api("POST", "/api/v1/providers", registration)
        assert added.is_success, added.text
        yield Cluster(node, engines, image, tmp_path)


@pytest.fixture
def node(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    """Run a node that prunes only on request, and then keeps two images."""
    require_restic()
    retention = {"IARNET_RETENTION__IMAGES": "2", "IARNET_RETENTION__AUTOMATIC": "false"}
    with run_node(tmp_path / "node", docker_url, **retention) as node:
        yield node


def run_machine(create: Callable[[], ActionMachine]) -> None:
    bounds = settings(
        max_examples=2 if settings().derandomize else 20,
        stateful_step_count=len(ACTIONS) + 2,
        phases=[Phase.generate],  # shrinking would take hours
        suppress_health_check=list(HealthCheck),
        print_blob=True,
    )
    run_state_machine_as_test(create, settings=bounds)  # type: ignore[no-untyped-call]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("provider", [LOCAL, SECOND])
def test_markers_survive_each_change(cluster: Cluster, provider: str) -> None:
    assert set(CHANGE_SEQUENCE) == set(ACTIONS)
    machine = DataRetentionMachine(cluster, provider)
    try:
        machine.deploy_and_write_markers(list(ACTIONS))
        machine.finds_every_marker_and_the_deployed_release()

        for action in CHANGE_SEQUENCE:
            print(f"# {action}")
            machine.apply(action)
            machine.finds_every_marker_and_the_deployed_release()
    finally:
        machine.teardown()


@pytest.mark.timeout(900)
def test_acknowledged_writes_survive_each_operation(node: NodeProcess, tmp_path: Path) -> None:
    machine = OperationsMachine(node, tmp_path)
    try:
        machine.deploy_and_start_writing(list(OPERATIONS))
        machine.serves_the_named_revision_with_every_record()

        for operation in OPERATIONS:
            print(f"# {operation}")
            machine.apply(operation)
            machine.serves_the_named_revision_with_every_record()
    finally:
        machine.teardown()


@pytest.mark.release
@pytest.mark.timeout(1200)  # about 25 changes
@pytest.mark.parametrize("provider", [LOCAL, SECOND])
def test_markers_survive_any_sequence_of_changes(cluster: Cluster, provider: str) -> None:
    run_machine(lambda: DataRetentionMachine(cluster, provider))


@pytest.mark.release
@pytest.mark.timeout(1800)  # about 40 changes
def test_acknowledged_writes_survive_any_sequence_of_operations(node: NodeProcess, tmp_path: Path) -> None:
    run_machine(lambda: OperationsMachine(node, tmp_path))
