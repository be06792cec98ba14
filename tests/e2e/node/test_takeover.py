"""Two processes on one PostgreSQL and one Temporal are one node, which deploys to Kubernetes whichever is lost."""

import signal
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.models.node_process import LEASE_DURATION_S
from iarnet.providers.kubernetes.names import OWNER_LABEL
from tests.e2e.node.test_crash import SLOW, wait_for_deployment
from tests.support import postgres
from tests.support.node.busybox import application, component, worker
from tests.support.node.harness import until
from tests.support.node.kubernetes_node import CONTROLLERS, get_when_routed, list_objects
from tests.support.node.threaded_relay import ThreadedRelay, run_relay
from tests.support.node.topology import FullProcess, Topology, run_processes, run_topology
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.users import PASSWORD, add_user_over_http, bearer
from tools.chaos.server_faults import SupervisedServer


@dataclass(frozen=True)
class Node:
    topology: Topology
    cluster: KubernetesCluster
    processes: tuple[FullProcess, FullProcess]
    user_token: str
    database_links: dict[str, ThreadedRelay]

    def wait_for_roles(self) -> tuple[FullProcess, FullProcess]:
        """Return the leader and the follower, once the leader's API answers."""
        name = until(self.topology.find_leader, "a process leads")
        leader, follower = sorted(self.processes, key=lambda each: each.name != name)
        self.wait_until_leading(leader)
        return leader, follower

    def wait_until_leading(self, process: FullProcess) -> None:
        """Wait until a process has started as the leader. Its API answers as a follower's before that."""

        def has_started() -> bool:
            return process.log.read_text().rpartition('"leads": ')[2].startswith("true") and process.is_responding

        until(lambda: self.topology.find_leader() == process.name and has_started(), f"{process.name} leads")

    def begin_deployment(self, leader: FullProcess, directory: Path) -> str:
        """Start a deployment that waits for `finish_deployment`, and return the UID of its first pod."""
        slow = component("web", SLOW, kind="web", ports="[8080]", publish="true")
        source = application(directory, slow, worker("second", needs="[web]"))
        leader.ok("deploy", source.url, "--name", directory.name, "--detach")

        def find_pod() -> str:
            pods = list_objects(self.cluster, leader, directory.name, "pods")
            return next((each["metadata"]["uid"] for each in pods if each["status"]["phase"] == "Running"), "")

        return until(find_pod, "the first component runs", 120)

    def finish_deployment(self, survivor: FullProcess, app: str, uid: str) -> None:
        began = time.monotonic()
        [pod] = (each["metadata"] for each in list_objects(self.cluster, survivor, app, "pods"))
        self.cluster.kubectl("exec", "--namespace", pod["namespace"], pod["name"], "--", "touch", "/tmp/go")
        self.wait_until_leading(survivor)
        led_s, deployment = time.monotonic() - began, wait_for_deployment(survivor, app)
        print(
            f"{app}: a leader answered after {led_s:.1f} s, and had finished after {time.monotonic() - began:.1f} s"
        )
        assert deployment["status"] == "succeeded", deployment
        assert get_when_routed(survivor.address(app) + "/go").is_success
        assert len(list_objects(self.cluster, survivor, app, CONTROLLERS)) == 2
        assert uid in {each["metadata"]["uid"] for each in list_objects(self.cluster, survivor, app, "pods")}
        self.assert_access_is_intact(survivor)

    def assert_access_is_intact(self, process: FullProcess) -> None:
        assert process.api("GET", "/api/v1/projects/vision", headers=bearer(self.user_token)).is_success
        assert process.api("POST", "/api/auth/login", {"username": "ada", "password": PASSWORD}).is_success
        assert process.api("POST", "/api/v1/audit/verify", {}).json()["intact"]
        assert process.api("GET", "/api/v1/audit?action=user").json()["records"], "the creation of the user"


@pytest.fixture(scope="module")
def running(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, kubernetes_cluster: KubernetesCluster
) -> Iterator[Node]:
    with kubernetes_cluster.scope() as cluster, run_topology(tmp_path_factory.mktemp("ha"), docker_url) as topology:
        cluster.push_image(IMAGE)
        settings = {
            "IARNET_KUBERNETES__KUBECONFIG": str(cluster.kubeconfig),
            "IARNET_KUBERNETES__NAMESPACE_PER_APP": "true",
            "IARNET_BUILDS__REGISTRY": cluster.registry,
        }
        one, other = topology.full("one", **settings), topology.full("other", **settings)
        database, links = httpx.URL(topology.shared["IARNET_DATABASE_URL"]), {}
        with ExitStack() as stack:
            for process in (one, other):
                links[process.name] = stack.enter_context(run_relay(f"{database.host}:{database.port}"))
                process.extra["IARNET_DATABASE_URL"] = str(database.copy_with(port=links[process.name].port))
            stack.enter_context(run_processes(docker_url, one, other))
            cluster.delete_later("namespace", f"--selector={OWNER_LABEL}={one.owner}")
            other.owner = one.owner
            token = add_user_over_http(one.url, one.token, "ada", "viewer", "vision")
            yield Node(topology, cluster, (one, other), token, links)


@pytest.fixture
def node(running: Node) -> Iterator[Node]:
    """Start the process that an earlier test has killed. A failure shows both logs."""
    for process in running.processes:
        if process.is_dead:
            process.up()
    yield running
    for process in running.processes:
        print(f"--- {process.name}\n{process.tail(60)}")


@pytest.mark.parametrize("victim", ["leader", "follower"])
def test_deployment_survives_the_loss_of_either_process(node: Node, repositories: Path, victim: str) -> None:
    leader, follower = node.wait_for_roles()
    killed, survivor = (leader, follower) if victim == "leader" else (follower, leader)
    app = f"lost-{victim}"
    uid = node.begin_deployment(leader, repositories / app)
    killed.kill()
    node.finish_deployment(survivor, app, uid)
    # This needs the commit that the former leader had fetched.
    assert "second" in survivor.ok("--json", "plan", app, "--no-fetch").out


def test_paused_leader_is_fenced(node: Node, repositories: Path) -> None:
    leader, follower = node.wait_for_roles()
    uid = node.begin_deployment(leader, repositories / "paused")
    assert leader.process
    with ThreadPoolExecutor(1) as threads:
        try:
            with lock_table(node.topology, "projects"):
                request = threads.submit(leader.api, "POST", "/api/v1/projects", {"name": "ghost"})
                waiting = (
                    "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE 'INSERT INTO proj%'"
                )
                until(lambda: node.topology.query(waiting), "the leader is in the middle of a transaction")
                leader.process.send_signal(signal.SIGSTOP)
            node.finish_deployment(follower, "paused", uid)
            before = list_versions(node, follower, "paused")
        finally:
            leader.process.send_signal(signal.SIGCONT)
        with suppress(httpx.HTTPError):
            assert not request.result().is_success
    until(lambda: '"leads": false' in leader.log.read_text().partition("leadership lost")[2], "it follows")
    assert node.topology.find_leader() == follower.name
    assert follower.api("GET", "/api/v1/projects/ghost").status_code == 404
    assert follower.api("GET", "/api/v1/apps/paused").json()["status"] == "running"
    assert list_versions(node, follower, "paused") == before

    assert follower.down() == 0
    node.wait_until_leading(leader)
    leader.ok("apps", "stop", "paused")
    node.assert_access_is_intact(leader)


def test_leader_without_the_database_yields_to_its_successor(node: Node, repositories: Path) -> None:
    """It still reaches Temporal and the cluster."""
    leader, follower = node.wait_for_roles()
    uid = node.begin_deployment(leader, repositories / "cut-off")
    followed = leader.log.read_text().count('"leads": false')
    node.database_links[leader.name].cut()
    try:
        node.finish_deployment(follower, "cut-off", uid)
        until(lambda: leader.log.read_text().count('"leads": false') > followed, "it follows")
    finally:
        node.database_links[leader.name].restore()
    until(lambda: leader.is_responding, "it forwards requests")
    assert node.topology.find_leader() == follower.name


def test_restart_of_postgresql_ends_no_controller(node: Node, repositories: Path) -> None:
    leader, follower = node.wait_for_roles()
    uid = node.begin_deployment(leader, repositories / "outage")
    lease, controllers = node.topology.query("SELECT holder, epoch FROM leader_lease"), list_controllers(leader)
    port = httpx.URL(node.topology.shared["IARNET_DATABASE_URL"]).port or 0
    server = SupervisedServer(port)
    for link in node.database_links.values():  # a relay keeps a connection open if its server refuses it
        link.cut()
    server.kill()
    time.sleep(LEASE_DURATION_S + 2)  # the length of the outage
    server.start()
    until(
        lambda: not subprocess.call([postgres.BIN / "pg_isready", "-qh", "127.0.0.1", f"-p{port}"]),
        "PostgreSQL accepts connections",
    )
    for link in node.database_links.values():
        link.restore()
    try:
        until(lambda: leader.is_responding, "the leader answers", 120)
        node.finish_deployment(leader, "outage", uid)
        until(lambda: leader.api("GET", "/api/health").json()["status"] == "ok", "no controller fails")
        assert node.topology.query("SELECT holder, epoch FROM leader_lease") == lease
        assert list_controllers(leader) == controllers != set()
        # The follower's election has survived too.
        leader.kill()
        node.wait_until_leading(follower)
        assert follower.down() == 0
    finally:
        server.kill()


@contextmanager
def lock_table(topology: Topology, table: str) -> Iterator[None]:
    """Block the writers of a table during the block."""
    argv = [postgres.BIN / "psql", "-qXAt", topology.shared["IARNET_DATABASE_URL"]]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin
        assert psql.stdout
        print(f"BEGIN; LOCK TABLE {table} IN SHARE MODE; SELECT 'locked';", file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "locked\n"
        yield


def list_versions(node: Node, process: FullProcess, app: str) -> list[Any]:
    found = list_objects(node.cluster, process, app, CONTROLLERS)
    return [(each["metadata"]["uid"], each["metadata"]["generation"]) for each in found]


def list_controllers(process: FullProcess) -> set[str]:
    lines = process.api("GET", "/metrics").text.splitlines()
    return {line.rpartition(" ")[0] for line in lines if line.startswith("iarnet_controller")}
