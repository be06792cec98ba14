"""A move that lacks its helper image or space says so, and leaves the application as it was."""

from pathlib import Path
from typing import Any

from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE

APP = "hoarder"
CUSTOM_IMAGE = "volume-tools:1"


def describe(node: ClusterNode) -> tuple[Any, ...]:
    app = node.api("GET", f"/api/v1/apps/{APP}").json()
    checksum = node.ok("exec", "-a", APP, "store", "--", "md5sum", "/data/file").out
    return app["status"], app["revision"], checksum


def test_move_succeeds_once_the_image_and_the_space_exist(tmp_path: Path) -> None:
    images = (IMAGE, HELPER_IMAGE, DEFAULT_BASE_IMAGE)
    with create_cluster(tmp_path / "nodes") as cluster:
        node = cluster.add_node_with_engine(images=images, IARNET_VOLUMES__HELPER_IMAGE=CUSTOM_IMAGE)
        peer = cluster.add_node_with_engine(images=images)
        start_network(node, peer)
        until(lambda: peer.name in node.ok("providers").out, "the peer's provider is listed")
        store = worker("store", volumes="{data: /data}", placement="{provider: local-docker}", stop_grace_period="1s")
        node.ok("deploy", application(tmp_path / APP, store).url, "--name", APP)
        node.ok("exec", "-a", APP, "store", "--", "dd", "if=/dev/urandom", "of=/data/file", "bs=1M", "count=8")
        before, containers = describe(node), node.containers(APP)
        move = ("apps", "move", "-a", APP, "store", "--to", peer.name)

        def require_refusal(*phrases: str) -> None:
            done = node.cli(*move)
            assert done.code == 1, done.out + done.err
            assert all(phrase in " ".join(done.err.split()) for phrase in phrases), done.err
            assert (describe(node), node.containers(APP)) == (before, containers)
            assert (peer.list_containers(stopped=True), peer.engine.docker("volume", "ls", "-q").split()) == ([], [])

        # The hosts reach no registry.
        require_refusal("ImageUnavailable", CUSTOM_IMAGE, "volumes.helper_image")
        # Only here: the peer gets it from this node.
        node.engine.docker("tag", HELPER_IMAGE, CUSTOM_IMAGE)
        with peer.engine.limit_volume_space("4m"):
            require_refusal("InsufficientCapacity", f"{peer.name} has space for")

        node.ok(*move)
        assert (node.list_containers(APP), describe(node)[-1]) == ([], before[-1])
