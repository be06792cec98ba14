"""A node's engine is drained to a peer, and its cordon reaches that peer."""

import subprocess
from pathlib import Path

from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import PROGRAMS, until
from tests.support.node.tasks import describe_script, submit, wait_for_end, wait_for_output
from tests.support.providers.docker_engine import IMAGE

IMAGES = (IMAGE, HELPER_IMAGE, DEFAULT_BASE_IMAGE)
DRAIN = "/api/v1/providers/local-docker/drain"
QUICK = {"stop_grace_period": "1s"}


def list_cordons(node: ClusterNode) -> dict[str, bool]:
    return {each["info"]["id"]: each["is_cordoned"] for each in node.ok("--json", "providers").json["providers"]}


def kill_drain_during_its_first_move(node: ClusterNode) -> None:
    with node.host.enter():
        command = [PROGRAMS / "iarnet", "providers", "drain", "local-docker", "--yes"]
        drain = subprocess.Popen(command, env=node.environment, cwd=node.directory, stdin=subprocess.DEVNULL)
    try:
        until(lambda: node.api("GET", "/api/v1/moves").json()["moves"], "the first move starts")
    finally:
        drain.kill()
        drain.wait()


def test_drain_moves_applications_and_names_what_stays(tmp_path: Path, repositories: Path) -> None:
    with create_cluster(tmp_path / "nodes") as cluster:
        node = cluster.add_node_with_engine(images=IMAGES)
        peer = cluster.add_node_with_engine(images=IMAGES, IARNET_SHARING__IMAGES="*")
        start_network(node, peer)
        until(lambda: peer.name in list_cordons(node) and node.name in list_cordons(peer), "providers are listed")
        components = server(**QUICK), worker("store", volumes="{data: /data}", **QUICK)
        node.ok("deploy", application(repositories / "lodger", *components).url, "--name", "lodger")
        node.ok("exec", "-a", "lodger", "store", "--", "sh", "-c", "echo kept > /data/file")
        node.ok("deploy", application(repositories / "visitor", worker("idle", **QUICK)).url, "--name", "visitor")
        (task,) = submit(node, describe_script("echo started; sleep 1000"))
        wait_for_output(node, task, "started")

        plan = node.ok("providers", "drain", "local-docker", "--dry-run").out
        assert all(word in plan for word in ("lodger", peer.name, "store/data", f"task {task} stays"))
        assert "--yes" in node.cli("providers", "drain", "local-docker").err
        assert not list_cordons(node)["local-docker"]

        kill_drain_during_its_first_move(node)
        assert (list_cordons(node)["local-docker"], len(node.list_containers("visitor"))) == (True, 1)
        assert node.api("POST", DRAIN, {"moves": []}).json()["code"] == "ChangeInProgress"
        until(lambda: peer.list_containers("visitor"), "the second move starts without a client", 180)
        drained = node.cli("providers", "drain", "local-docker")
        assert "not being drained" in node.cli("providers", "drain", "local-docker", "--cancel").err
        assert (drained.code, f"still has {task}" in drained.out) == (1, True), drained.out + drained.err
        assert (node.list_containers("lodger"), len(peer.list_containers("lodger"))) == ([], 2)
        assert (node.list_containers("visitor"), len(peer.list_containers("visitor"))) == ([], 1)
        assert node.ok("exec", "-a", "lodger", "store", "--", "cat", "/data/file").out == "kept\n"
        assert "active, cordoned" in node.ok("providers").out
        until(lambda: list_cordons(peer)[node.name], "the peer learns of the cordon")
        assert "its owner has one" in peer.cli("providers", "uncordon", node.name).err

        node.ok("tasks", "stop", task)
        wait_for_end(node, task)
        assert "Drained local-docker" in node.ok("providers", "drain", "local-docker").out
        node.ok("volumes", "moves", "confirm", "-a", "lodger", "--yes")
        node.ok("deploy", application(repositories / "latecomer", worker("idle", **QUICK)).url, "--name", "latecomer")
        assert len(peer.list_containers("latecomer")) == 1
        assert "lease" in peer.ok("providers", "drain", "local-docker", "--dry-run").out

        node.ok("providers", "uncordon", "local-docker")
        until(lambda: not list_cordons(peer)[node.name], "the peer learns that the cordon is gone")
