"""GPU claims on three hosts with their own engines. `node3` is behind NAT."""

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

import httpx
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.tasks import IMAGE, describe_script, submit, wait_for_end
from tests.support.providers.devices import configure_gpus, create_device

_CLAIMS = "/api/v1/claims"
_IMAGES = (IMAGE, HELPER_IMAGE)
_GPU_COUNTS = {"node1": 1, "node2": 2, "node3": 2}
_SERVE_HOSTNAME = "mkdir /www; hostname > /www/index.html; echo serving; exec httpd -f -p 8888 -h /www"


class Nodes(NamedTuple):
    node1: ClusterNode
    node2: ClusterNode
    node3: ClusterNode


@pytest.fixture(scope="module")
def devices(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the directory that has the device files `NODE/gpuN`."""
    return tmp_path_factory.mktemp("devices")


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory, docker_url: str, devices: Path) -> Iterator[Nodes]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        settings = {"IARNET_GATEWAY__ENABLED": "false", "IARNET_TASKS__FAILOVER_DELAY": "5"}
        behind_nat = cluster.internet.add_host_behind_nat()
        created = Nodes(
            cluster.add_node_with_engine(None, _IMAGES, **settings),
            cluster.add_node_with_engine(None, _IMAGES, **settings),
            cluster.add_node_with_engine(behind_nat, _IMAGES, **settings, IARNET_NETWORK__ADVERTISE_ADDR="none"),
        )
        for node, (name, count) in zip(created, _GPU_COUNTS.items(), strict=True):
            node.name = name
            node.extra |= configure_gpus(devices / name, count)
        start_network(*created)
        yield created


@pytest.fixture
def nodes(network: Nodes) -> Iterator[Nodes]:
    """Begin with all nodes up, and require that stopping the claims leaves no container and no reservation."""
    for node in network:
        if node.is_dead:
            node.restart_host()
    wait_for_convergence(*network)
    for node in network:
        until(lambda node=node: _count_gpu_providers(node) == 3, f"{node.name} sees all GPUs", 90)
    yield network
    alive = [node for node in network if not node.is_dead]
    left = [(node, claim) for node in alive for claim in list_claims(node)]
    for node, claim in left:
        node.api("POST", f"{_CLAIMS}/{claim['id']}/stop")
    for node, claim in left:
        # A helper copies the home directory after the claim's container is gone, and before its workflow ends.
        if claim["spec"]["container"]["checkpoint_target"]:
            node.temporal("workflow", "result", "--workflow-id", f"gpu-claim.{claim['id']}", timeout_s=120)
    for node in alive:
        until(lambda node=node: _is_clean(node), f"{node.name} holds nothing", 120)


def test_claim_behind_nat_is_recreated_and_moves_and_keeps_its_address(nodes: Nodes, devices: Path) -> None:
    submitter, spare, hidden = nodes
    blocker = create_claim(spare, "sleep 86400", gpus=2, provider="local-docker")
    wait_for_phase(spare, blocker, "Running")
    options = ("--gpus", "2", "--cpu", "0.1", "-m", "32Mi", "--stop-grace-period", "0", "-p", "8888")
    copies = ("--checkpoint-target", "local", "--checkpoint-interval", "1h")
    claim = submitter.ok("claims", "create", "--json", *options, *copies, IMAGE, "sh", "-c", _SERVE_HOSTNAME).json
    id, first, (endpoint,) = claim["id"], claim["status"]["container_id"], claim["status"]["endpoints"]
    url = f"http://{endpoint['host_ip']}:{endpoint['host_port']}/"
    documented = submitter.api("GET", f"/api/gpu-claims/{id}").json()["status"]
    assert (documented["phase"], documented["nodeName"], documented["container_id"]) == ("Running", "node3", first)
    assert (endpoint["host_ip"], list_devices(hidden, first, devices)) == ("127.0.0.1", ["node3/gpu0", "node3/gpu1"])
    wait_for_answer(submitter, url, first)

    hidden.engine.docker("kill", first)
    second = wait_for_other_container(submitter, id, first)
    assert (second["node_name"], second["restarts"]) == ("node3", 1)
    wait_for_answer(submitter, url, second["container_id"])

    assert get_claim(submitter, id)["own_volume"]["checkpoints"], "the home was copied between the two containers"
    # The log is read independently of the port, and what has not arrived is lost with the host.
    until(lambda: submitter.ok("claims", "logs", id).out.count("serving") == 2, "both containers are in the log", 60)
    hidden.kill_host()
    waiting = wait_for_status(submitter, id, lambda status: "Waiting for capacity" in status["reason"])
    assert (waiting["phase"], "node3" in waiting["reason"]) == ("Pending", True)
    spare.ok("claims", "rm", blocker, "--yes")
    third = wait_for_other_container(submitter, id, second["container_id"])
    assert list_devices(spare, third["container_id"], devices) == ["node2/gpu0", "node2/gpu1"]
    wait_for_answer(submitter, url, third["container_id"])

    hidden.restart_host()
    until(lambda: _is_clean(hidden), "the old container is removed", 150)
    assert submitter.ok("claims", "logs", id).out.count("serving") == 3
    assert url.removeprefix("http://").rstrip("/") in submitter.ok("claims", "ls").out
    assert submitter.ok("claims", "stop", id).out.strip() == f"{id} Stopped"
    assert "COMPLETED" in submitter.temporal("workflow", "result", "--workflow-id", f"gpu-claim.{id}").out


def test_concurrent_claims_from_three_nodes_never_share_a_device(nodes: Nodes, devices: Path) -> None:
    with ThreadPoolExecutor(9) as pool:
        [*pool.map(lambda node: create_claim(node, "sleep 86400", gpus=1), [*nodes] * 3)]
    by_name = {node.name: node for node in nodes}

    def list_running() -> list[tuple[ClusterNode, Any]]:
        return [(node, c) for node in nodes for c in list_claims(node) if c["status"]["phase"] == "Running"]

    for expected in (5, 4):
        running = until(lambda n=expected: found if len(found := list_running()) >= n else [], "all GPUs run", 150)
        waiting = [c["status"] for node in nodes for c in list_claims(node) if c["status"]["phase"] != "Running"]
        assert len(waiting) == (4 if expected == 5 else 0)
        held = [
            list_devices(node, container, devices)
            for node in nodes
            for container in node.engine.docker("ps", "--quiet", "--filter=label=iarnet.app").split()
        ]
        assert (len(held), len({device for (device,) in held})) == (expected, expected), held
        for node, claim in running:
            status = claim["status"]
            granted = [f"{status['node_name']}/{each['device_id']}" for each in status["devices"]]
            assert list_devices(by_name[status["node_name"]], status["container_id"], devices) == granted
            node.api("POST", f"{_CLAIMS}/{claim['id']}/stop").raise_for_status()
        for node, claim in running:
            wait_for_phase(node, claim["id"], "Stopped")


def test_work_that_waits_for_a_borrowed_claim_does_not_block_the_owner(nodes: Nodes) -> None:
    borrowed, owner = create_claim(nodes.node2, "sleep 86400", gpus=1, provider="node1"), nodes.node1
    wait_for_phase(nodes.node2, borrowed, "Running")
    waiting = create_claim(owner, "sleep 86400", gpus=1, provider="local-docker")
    (task,) = submit(owner, describe_script("true", placement={"providers": ["local-docker"]}))
    assert (wait_for_end(owner, task)["state"], get_claim(owner, waiting)["status"]["phase"]) == (
        "succeeded",
        "Pending",
    )


def test_claim_leaves_a_gpu_that_disappears(nodes: Nodes, devices: Path) -> None:
    id = create_claim(nodes.node1, "sleep 86400", gpus=1, provider="node2")
    before = wait_for_phase(nodes.node1, id, "Running")
    lost = before["devices"][0]["device_id"]
    (devices / "node2" / lost).unlink()
    try:
        after = wait_for_other_container(nodes.node1, id, before["container_id"])
        (other,) = {"node2/gpu0", "node2/gpu1"} - {f"node2/{lost}"}
        assert list_devices(nodes.node2, after["container_id"], devices) == [other]
    finally:
        create_device(devices / "node2", lost)


def test_claims_that_cannot_run_fail_with_the_reason(nodes: Nodes) -> None:
    node = nodes.node2
    crashing = create_claim(node, "exit 3", gpus=1, provider="local-docker")
    too_large = node.api("POST", "/api/gpu-claims", {"image": IMAGE, "gpuCount": 3})
    assert (too_large.status_code, "can never fit" in too_large.text) == (409, True), too_large.text
    missing = node.cli("claims", "create", "--gpus", "1", "--cpu", "0.1", "iarnet.invalid/missing:1")
    assert (missing.code != 0, "ImageUnavailable" in missing.err) == (True, True), missing.err
    brief = node.cli("claims", "create", "--cpu", "0.1", "--provider", "local-docker", IMAGE, "sleep", "0.4")
    assert (brief.code != 0, "5 times in a row" in brief.err) == (True, True), brief.err
    status = wait_for_phase(node, crashing, "Failed")
    assert (status["error"]["code"], status["restarts"], "code 3" in status["reason"]) == ("CrashLoop", 4, True)
    assert list_claims(node) == []


def test_agent_route_starts_a_container_on_its_own_node_or_refuses(nodes: Nodes, devices: Path) -> None:
    node, body = nodes.node1, {"image": IMAGE, "gpuCount": 1, "command": ["httpd", "-f"], "cpu": 0.1, "memory": 32}
    started = node.api("POST", "/api/v1/containers", body).raise_for_status().json()
    assert list_devices(node, started["container_id"], devices) == ["node1/gpu0"]
    refused = node.api("POST", "/api/v1/containers", body)
    assert refused.json()["code"] == "InsufficientCapacity", refused.text
    assert [claim["id"] for claim in list_claims(node)] == [started["claim_id"]]


def test_ttl_idle_time_and_ports_survive_a_restart(nodes: Nodes) -> None:
    node = nodes.node1
    busy = create_claim(node, "while :; do :; done", provider="local-docker", idle_timeout_s=30)
    idle = create_claim(node, "sleep 86400", gpus=1, provider="node3", idle_timeout_s=30)
    served = create_claim(node, _SERVE_HOSTNAME, provider="local-docker", ports=[{"port": 8888}])
    request = {"id": "byhand", "spec": {"container": describe_container("sleep 86400"), "ttl_s": 45}}
    target = ("--type", "GpuClaim", "-t", "iarnet", "--workflow-id", "gpu-claim.byhand")
    assert node.temporal("workflow", "start", *target, "--input", json.dumps(request)).code == 0
    before = wait_for_status(node, served, lambda status: status["container_id"] and status["endpoints"])
    idle_s = wait_for_status(node, idle, lambda status: status["idle_s"])["idle_s"]

    node.kill()
    start_nodes(node)
    assert get_claim(node, idle)["status"]["idle_s"] >= idle_s
    wait_for_answer(node, f"http://127.0.0.1:{before['endpoints'][0]['host_port']}/", before["container_id"])
    assert "idle for" in wait_for_phase(node, idle, "Stopped")["reason"]
    assert "TTL" in wait_for_phase(node, "byhand", "Stopped")["reason"]
    created_at, finished_at = (get_claim(node, "byhand")[key] for key in ("created_at", "finished_at"))
    assert datetime.fromisoformat(finished_at) >= datetime.fromisoformat(created_at) + timedelta(seconds=45)
    assert get_claim(node, busy)["status"]["phase"] == "Running"


def describe_container(script: str, gpus: int = 0, provider: str = "") -> dict[str, Any]:
    resources, placement = (
        {"cpu_millis": 200, "gpu_millis": gpus * 1000},
        {"providers": [provider] if provider else []},
    )
    return describe_script(script, resources=resources, placement=placement, stop_grace_period_s=0)


def create_claim(node: ClusterNode, script: str, *, gpus: int = 0, provider: str = "", **options: Any) -> str:
    answer = node.api("POST", _CLAIMS, {"spec": {"container": describe_container(script, gpus, provider), **options}})
    assert answer.status_code == 202, answer.text
    return str(answer.json()["id"])


def get_claim(node: ClusterNode, claim_id: str) -> Any:
    return node.api("GET", f"{_CLAIMS}/{claim_id}").raise_for_status().json()


def list_claims(node: ClusterNode) -> list[Any]:
    """Return the claims that have not ended."""
    return list(node.api("GET", f"{_CLAIMS}?finished=false").raise_for_status().json()["claims"])


def list_devices(node: ClusterNode, container_id: str, directory: Path) -> list[str]:
    """Return the character devices that a container really has, as `NODE/gpuN`."""
    found = node.engine.docker("exec", container_id, "find", str(directory), "-type", "c")
    return sorted(str(Path(line).relative_to(directory)) for line in found.split())


def wait_for_status(node: ClusterNode, claim_id: str, condition: Callable[[Any], object]) -> Any:
    def read() -> Any:
        status = get_claim(node, claim_id)["status"]
        return condition(status) and status

    try:
        return until(read, f"claim {claim_id} changes", 150)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{get_claim(node, claim_id)}\n{node.tail(15)}") from None


def wait_for_phase(node: ClusterNode, claim_id: str, phase: str) -> Any:
    return wait_for_status(node, claim_id, lambda status: status["phase"] == phase)


def wait_for_other_container(node: ClusterNode, claim_id: str, previous: str) -> Any:
    return wait_for_status(node, claim_id, lambda status: status["container_id"] not in ("", previous))


def wait_for_answer(node: ClusterNode, url: str, container_id: str) -> None:
    """Wait until this container answers at a URL of the node's host. Its host name is the start of its ID."""

    def is_answered() -> bool:
        try:
            return node.get(url).text.strip() == container_id[:12]
        except httpx.TransportError:
            return False

    until(is_answered, f"{container_id[:12]} answers at {url}", 60)


def _count_gpu_providers(node: ClusterNode) -> int:
    states = node.api("GET", "/api/v1/providers").json()["providers"]
    healthy = {
        state["info"]["id"]: sum(device["health"] == "healthy" for device in state["capacity"]["devices"])
        for state in states
        if state["status"] == "active"
    }
    return sum(healthy.get("local-docker" if name == node.name else name) == n for name, n in _GPU_COUNTS.items())


def _is_clean(node: ClusterNode) -> bool:
    reserved = node.api("GET", "/api/v1/providers/local-docker").json()["reserved"]
    return not (node.list_containers(stopped=True) or reserved["gpu_millis"] or reserved["memory_bytes"])
