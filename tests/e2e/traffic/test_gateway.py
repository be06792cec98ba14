"""No request is lost while instances are replaced, killed and restarted."""

import json
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import httpx
import psutil
import pytest

from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from tests.support.node.busybox import application, render_manifest, server
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.load import generate_load
from tests.support.providers.docker_engine import sweeping_client

GREET = (
    "sh -c 'mkdir -p /tmp/p && echo {word} > /tmp/p/index.html && sleep {late} && exec httpd -f -p {port} -h /tmp/p'"
)
FRONT = "sh -c 'while true; do wget -q -O /dev/null http://back:8080/ || echo failed; sleep 0.02; done'"
"""Calls `back` forever and prints `failed` for each failure."""


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


def greeting(word: str, late: float = 0, port: int = 8080) -> str:
    return GREET.format(word=word, late=late, port=port)


def published_port(node: NodeProcess, app: str, component: str = "web") -> int:
    state = node.api("GET", f"/api/v1/apps/{app}").json()
    addresses = next(c["addresses"] for c in state["components"] if c["name"] == component)
    return int(addresses[0].rpartition(":")[2])


def containers(engine: docker.APIClient, app: str) -> dict[str, str]:
    found = engine.containers(filters={"label": f"iarnet.app={app}"})
    return {each["Labels"]["iarnet.name"]: each["Id"] for each in found}


@dataclass
class Rotation:
    """When the gateway last tried an instance, and when the instance left the rotation."""

    tried: float = 0.0
    left: float = 0.0


@contextmanager
def rotation(node: NodeProcess, instance: str) -> Iterator[Rotation]:
    seen = Rotation()
    done = threading.Event()
    admin = httpx.HTTPTransport(uds=str(prepare_envoy_paths(node.data / "gateway").admin))

    def look() -> None:
        before = 0
        with httpx.Client(transport=admin, base_url="http://envoy") as http:
            while not done.wait(0.005):
                found = http.get("/clusters", params={"format": "json"}).json()["cluster_statuses"]
                hosts = [host for cluster in found for host in cluster.get("host_statuses", [])]
                (host,) = (host for host in hosts if host.get("hostname") == instance)
                if host["health_status"] != {"eds_health_status": "HEALTHY"}:
                    seen.left = time.monotonic()
                    return
                stats = (stat for stat in host["stats"] if stat["name"] in ("rq_total", "cx_total"))
                if (now := sum(int(stat.get("value", 0)) for stat in stats)) > before:
                    seen.tried = time.monotonic()
                before = now

    thread = threading.Thread(target=look)
    thread.start()
    try:
        yield seen
    finally:
        done.set()
        thread.join()


def envoy(node: NodeProcess) -> psutil.Process:
    record: dict[str, Any] = json.loads((node.data / "gateway" / "process.json").read_text())
    return psutil.Process(record["pid"])


def test_idle_envoy_stops_with_a_node_that_has_crashed_before(tmp_path: Path, docker_url: str) -> None:
    with run_node(tmp_path / "node", docker_url) as node:
        node.ok("deploy", application(tmp_path / "idle", server()).url, "--name", "idle-envoy")
        node.ok("apps", "rm", "idle-envoy", "--yes")
        process = envoy(node)
        node.kill()
        node.up()
        node.down()
        until(lambda: not process.is_running() or process.status() == psutil.STATUS_ZOMBIE, "Envoy has stopped")


@pytest.mark.main_path
def test_a_new_revision_loses_no_request(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "roll", server(command=greeting("one")))
    running.ok("deploy", source.url, "--name", "roll")
    with generate_load(published_port(running, "roll")) as users:
        until(lambda: users.count > 20, "requests succeed")
        source.write("iarnet.yaml", render_manifest(server(command=greeting("two", late=2)))).commit()
        running.ok("deploy", "roll")
        until(lambda: users.answers.get("two", 0) > 50, "the new revision responds")
    assert users.failures == []
    assert set(users.answers) == {"one", "two"}


def test_routes_survive_removal_of_their_backends(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    old = server("old", greeting("old"), publish="false")
    source = application(repositories / "ways", server(command=greeting("one")), old)
    running.ok("deploy", source.url, "--name", "ways")
    running.ok(
        "domains", "routes", "create", "-a", "ways", "web", "--id", "ways-split", "--to", "web@1=50", "--to", "old=50"
    )
    with generate_load(published_port(running, "ways")) as users:
        until(lambda: set(users.answers) == {"one", "old"}, "both answer")
        source.write("iarnet.yaml", render_manifest(server(command=greeting("two", late=1)))).commit()
        planned = running.ok("plan", "ways", "--json").json
        running.ok("deploy", "ways")
        until(lambda: users.answers.get("two", 0) > 50, "the new revision responds")
    assert users.failures == []
    expected_note = "no HTTP backend is available for old:8080"
    assert [note for note in planned["notes"] if note.startswith(f"route ways-split: {expected_note}")]
    added = next(
        r for r in running.ok("domains", "routes", "ls", "ways", "--json").json["routes"] if r["id"] == "ways-split"
    )
    assert added["notes"][1].startswith(expected_note)
    before = containers(engine, "ways")
    running.ok("deploy", "ways", "--set", "web.limits.requests=7")
    assert containers(engine, "ways") == before, "no instance knows of limits"
    derived = next(r for r in running.ok("domains", "routes", "ls", "ways", "--json").json["routes"] if r["derived"])
    assert derived["limits"]["requests"] == 7


def test_traffic_between_components_loses_no_request(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    back = server("back", greeting("one"), publish="false")
    front = server("front", FRONT, needs="[back]", publish="false", ports="[]", health="none", kind="worker")
    source = application(repositories / "inside", back, front)
    running.ok("deploy", source.url, "--name", "inside")
    client_container = containers(engine, "inside")["iarnet-inside-front-r1-0"]
    back = server("back", greeting("two", late=2), publish="false")
    source.write("iarnet.yaml", render_manifest(back, front)).commit()
    running.ok("deploy", "inside")
    assert containers(engine, "inside")["iarnet-inside-front-r1-0"] == client_container, (
        "only what changed is replaced"
    )
    assert "failed" not in engine.logs(client_container).decode()


def test_killed_replica_fails_only_requests_in_flight(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    source = application(repositories / "two", server(command=greeting("ok"), replicas="2"))
    running.ok("deploy", source.url, "--name", "two")
    with generate_load(published_port(running, "two"), per_s=100) as users:
        until(lambda: users.count > 50, "requests succeed")
        with rotation(running, "iarnet-two-web-r1-1") as dead:
            killed, seen = time.monotonic(), users.count
            engine.kill(containers(engine, "two")["iarnet-two-web-r1-1"])
            gone = time.monotonic()
            until(lambda: users.count > seen + 200, "requests keep succeeding")
    assert dead.left, "it left the rotation"
    print(f"\nkilled: last tried after {max(0.0, dead.tried - killed) * 1000:.0f} ms, out of rotation after", end=" ")
    print(f"{(dead.left - killed) * 1000:.0f} ms, {len(users.failures)} requests failed")
    assert max(users.failed, default=0.0) < gone, "only requests in flight failed"


def test_traffic_survives_node_kill_and_envoy_is_restarted(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    source = application(repositories / "alone", server(command=greeting("ok")))
    running.ok("deploy", source.url, "--name", "alone")
    before = containers(engine, "alone")
    port = published_port(running, "alone")
    first_envoy = envoy(running)
    with generate_load(port) as users:
        until(lambda: users.count > 20, "requests succeed")
        running.kill()
        seen = users.count
        until(lambda: users.count > seen + 50, "requests keep succeeding without the node")
        running.up()
        seen = users.count
        until(lambda: users.count > seen + 50, "requests keep succeeding with the next node")
    assert users.failures == []
    assert envoy(running) == first_envoy, "it was adopted"
    first_envoy.kill()
    with generate_load(port) as users:
        until(lambda: users.count > 20, "it is back")
    assert envoy(running) != first_envoy
    assert containers(engine, "alone") == before, "no container is touched"
    source.write("iarnet.yaml", render_manifest(server(command=greeting("two")))).commit()
    running.ok("deploy", "alone")
    with generate_load(port) as users:
        until(lambda: users.answers.get("two", 0) > 0, "the new Envoy receives updates")


def test_status_and_metrics_show_traffic(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "seen", server(command=greeting("ok")))
    running.ok("deploy", source.url, "--name", "seen")

    def metrics() -> dict[str, Any]:
        found: dict[str, Any] = running.api("GET", "/application/apps/seen").json()["metrics"]
        return found

    assert metrics()["responseTime"] is None, "no traffic yet"
    with generate_load(published_port(running, "seen")) as users:
        found = until(lambda: metrics()["requestsPerSecond"] and metrics()["responseTime"] and metrics(), "it shows")
        assert "/s " in running.ok("status", "seen").out
    assert found["requestsPerSecond"] > 0
    assert found["responseTime"] > 0
    assert found["errorRate"] == 0
    assert users.failures == []
    counted = 'iarnet_requests_total{app="seen",code_class="2xx",component="web"}'
    assert f"{counted} {users.count}.0" in running.api("GET", "/metrics").text.splitlines()
