"""`iarnet node migrate` moves a running node to PostgreSQL and a shared Temporal while its application serves."""

import shutil
import stat
import subprocess
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from tests.e2e.node.test_crash import SLOW, wait_for_deployment
from tests.e2e.node.test_takeover import lock_table
from tests.support.node.busybox import application, server
from tests.support.node.harness import HTTP, PROGRAMS, InstalledNode, NodeProcess, run_node, until
from tests.support.node.topology import FullProcess, Topology, run_topology
from tests.support.ports import find_free_port
from tests.support.users import PASSWORD, add_user_over_http, bearer

pytestmark = pytest.mark.timeout(900)

HOST = "moved.example.org"
DATABASE_PASSWORD = "Tr0ub4dor@/:1"


@pytest.fixture
def topology(tmp_path: Path, docker_url: str) -> Iterator[Topology]:
    with run_topology(tmp_path, docker_url) as running:
        yield running


@pytest.fixture
def node(topology: Topology) -> Iterator[NodeProcess]:
    ports = {f"IARNET_GATEWAY__{name}_PORT": str(find_free_port()) for name in ("HTTP", "HTTPS")}
    network = {"IARNET_PEER_LISTEN_ADDR": "127.0.0.1:0", "IARNET_NETWORK__JOIN_LISTEN_ADDR": "127.0.0.1:0"}
    (data := topology.directory / "first" / "data").mkdir(parents=True)
    (data / "config.yaml").write_text("agent: {region: north}  # kept\n")
    with run_node(data.parent, topology.docker_url, kind=InstalledNode, **ports, **network) as running:
        yield running
        print(*[line[:400] for line in running.tail(10_000).splitlines() if "api.access" not in line][-50:], sep="\n")


def fetch(node: NodeProcess) -> str:
    try:
        return HTTP.get(f"http://127.0.0.1:{node.extra['IARNET_GATEWAY__HTTP_PORT']}/", headers={"Host": HOST}).text
    except httpx.HTTPError as error:
        return repr(error)


@contextmanager
def record_answers(node: NodeProcess) -> Iterator[Counter[str]]:
    answers, done = Counter[str](), threading.Event()

    def request() -> None:
        while not done.wait(0.05):
            answers[fetch(node)] += 1

    (thread := threading.Thread(target=request)).start()
    try:
        yield answers
    finally:
        done.set()
        thread.join()


def test_node_moves_while_it_serves_and_a_second_process_takes_over(
    topology: Topology, node: NodeProcess, tmp_path: Path
) -> None:
    url, prefix = topology.shared["IARNET_DATABASE_URL"], "IARNET_TEMPORAL__"
    shared = {key.removeprefix("IARNET_"): value for key, value in topology.shared.items() if key.startswith(prefix)}
    options = [f"--option={key.lower().replace('__', '.')}={value}" for key, value in shared.items()]
    command = [str(PROGRAMS / "iarnet"), "node", "migrate", url, *options]
    node.api("PUT", "/api/v1/secrets/kept", {"value": "kept-value"}).raise_for_status()
    node.ok("deploy", application(tmp_path / "moved", server()).url, "--secret=web.env.TOKEN=kept")
    node.ok("domains", "create", "-a", "moved", HOST, "web", "--http-only")
    node.ok("network", "create")
    user_token = add_user_over_http(node.url, node.token, "ada", "viewer", "vision")
    member, config = node.api("GET", "/api/v1/network").json(), node.data / "config.yaml"
    audited = node.api("GET", "/api/v1/audit?action=user").json()["records"]
    until(lambda: fetch(node) == "ok\n", "the domain answers")

    def assert_intact(process: NodeProcess) -> None:
        assert process.api("GET", "/api/v1/projects/vision", headers=bearer(user_token)).is_success
        assert process.api("POST", "/api/auth/login", {"username": "ada", "password": PASSWORD}).is_success
        assert process.api("POST", "/api/v1/audit/verify", {}).json()["intact"]
        assert process.api("GET", "/api/v1/audit?action=user").json()["records"] == audited != []
        shown, kept = process.api("GET", "/api/v1/network").json(), ("node_id", "name", "network_id", "role")
        assert [shown[key] for key in kept] == [member[key] for key in kept]

    with record_answers(node) as answers:
        pid, servers = node.pid, url.rpartition("/")[0]
        assert "unavailable" in node.cli("node", "migrate", f"{servers}/missing").err
        assert "not empty" in node.cli("node", "migrate", f"{servers}/temporal").err
        node.ok("deploy", application(tmp_path / "open", server("web", SLOW)).url, "--detach")
        until(lambda: node.instances("open"), "a deployment is in progress")
        assert "change of open is in progress" in node.cli("node", "migrate", url, "--timeout=1s").err
        until(lambda: node.cli("exec", "-a", "open", "web", "--", "touch", "/tmp/go").code == 0, "it is released")
        assert (wait_for_deployment(node, "open")["status"], node.pid) == ("succeeded", pid)

        with lock_table(topology, "projects"), subprocess.Popen(command, env=node.environment) as killed:
            try:
                blocked = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
                until(lambda: killed.poll() is not None or topology.query(blocked), "the copy has begun", 120)
                assert (killed.poll(), node.is_responding) == (None, False)
            finally:
                killed.kill()
        until(lambda: node.is_responding, "the node starts again by itself", 120)
        assert "postgresql" not in config.read_text()

        done = subprocess.run(
            [*command, "--password-stdin"],
            input=DATABASE_PASSWORD,
            env=node.environment,
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        assert ("Copied and verified" in done.stdout, str(node.data / "secrets.key") in done.stdout) == (True, True)
        assert "Tr0ub4dor" not in done.stdout + done.stderr + node.log.read_text()
        assert (stat.S_IMODE(config.stat().st_mode), "# kept" in config.read_text()) == (0o600, True)
        assert [each.name for each in node.data.glob("iarnet.db*")] == ["iarnet.db.migrated"]
        assert (node.is_dead, topology.find_leader()) == (False, node.name)
        assert_intact(node)
        assert "already uses" in node.ok(*command[1:]).out
        until(lambda: "watch.moved" in topology.cli("workflow", "list"), "the watch runs on the shared server")
    assert answers.keys() == {"ok\n"}, answers

    keys = {"IARNET_SECRETS__KEY_FILE": str(node.data / "secrets.key"), "IARNET_TOKEN_FILE": str(node.data / "token")}
    second = FullProcess(tmp_path / "second", topology.docker_url, extra=node.extra | keys)
    second.data.mkdir(parents=True)
    shutil.copy(config, second.data)
    try:
        second.up()
        node.kill()
        until(lambda: topology.find_leader() == second.name, "the second process leads")
        until(lambda: second.api("GET", "/api/v1/network").is_success, "it answers")
        assert_intact(second)
        second.ok("deploy", "moved", "--set=web.env.RELEASE=2")
        assert second.ok("exec", "-a", "moved", "web", "--", "sh", "-c", "echo $TOKEN").out == "kept-value\n"
        until(lambda: fetch(second) == "ok\n", "the domain answers")
    finally:
        print(second.tail())
        second.cleanup()
