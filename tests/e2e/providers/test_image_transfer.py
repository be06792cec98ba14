"""Images between two nodes with separate engines. What was sent is measured at the owner's network interface."""

import json
import secrets
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from iarnet.models.resources import MIB
from iarnet.providers.docker_engine.image_ownership import BORROWED_IMAGE_PREFIX
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

LAYER_BYTES = 4 * MIB
ON_OWNER = {"placement": "{provider: owner}", "stop_grace_period": "0s"}


@dataclass(frozen=True)
class Pair:
    """The owner's engine starts without images, and shares those named `shared/*`."""

    controller: ClusterNode
    owner: ClusterNode
    directory: Path

    def build(self, image: str, layers: int, base: str = IMAGE) -> list[str]:
        """Build an image on the controller's engine, and return the content of each layer's file `/layerN`."""
        context = self.directory / secrets.token_hex(4)
        context.mkdir()
        contents = [secrets.token_hex(LAYER_BYTES // 2) for _ in range(layers)]
        for number, content in enumerate(contents):
            (context / f"layer{number}").write_text(content)
        steps = [f"FROM {base}", *(f"COPY layer{number} /" for number in range(layers))]
        (context / "Dockerfile").write_text("\n".join(steps))
        self.controller.engine.docker("build", "--tag", image, str(context))
        return contents

    def prepare_deployment(self, app: str, image: str) -> tuple[str, ...]:
        """Return the command that runs an image on the owner."""
        return "deploy", application(self.directory / app, worker("one", image=image, **ON_OWNER)).url, "--name", app

    def read_file(self, app: str, path: str) -> str:
        return self.controller.ok("exec", "-a", app, "one", "--", "tail", "-c", "64", path).out

    def count_received_layers(self) -> float:
        """Return the bytes that the owner's host has received, in units of `LAYER_BYTES`."""
        (link,) = json.loads(self.owner.host.run("ip", "-json", "-statistics", "link", "show", "eth0"))
        return int(link["stats64"]["rx"]["bytes"]) / LAYER_BYTES

    def list_borrowed_tags(self) -> list[str]:
        tags = self.owner.engine.docker("images", "--format={{.Repository}}:{{.Tag}}").split()
        return [tag for tag in tags if tag.startswith(BORROWED_IMAGE_PREFIX)]

    def count_complete_layers(self) -> int:
        """Return how many layers of an incomplete image the owner has."""
        return max((int(tag.rpartition("-")[2]) for tag in self.list_borrowed_tags() if "-" in tag), default=0)

    def delete(self, app: str) -> None:
        until(lambda: self.controller.cli("apps", "rm", app, "--yes").code == 0, f"{app} is deleted")
        until(lambda: not self.list_borrowed_tags(), "the owner has removed the images")


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Pair]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        controller = cluster.add_node_with_engine()
        owner = cluster.add_node_with_engine(
            images=(), IARNET_SHARING__IMAGES="shared/*", IARNET_SHARING__IMAGE_STORAGE="32Mi"
        )
        owner.name = "owner"
        start_network(controller, owner)
        until(lambda: "owner" in controller.ok("providers").out, "the controller sees the owner's provider")
        yield Pair(controller, owner, tmp_path_factory.mktemp("sources"))


def test_missing_image_is_sent_and_removed_with_the_lease(pair: Pair) -> None:
    contents = pair.build("private/whole:1", 2)
    assert pair.owner.engine.docker("images", "--all", "--quiet").split() == []
    pair.controller.ok(*pair.prepare_deployment("sent-whole", "private/whole:1"))
    assert pair.owner.list_containers("sent-whole") == ["iarnet-sent-whole-one-r1-0"]
    assert pair.read_file("sent-whole", "/layer1") == contents[1][-64:]
    pair.delete("sent-whole")
    assert pair.owner.engine.docker("images", "--all", "--quiet").split() == []


def test_layers_of_a_shared_base_are_not_sent(pair: Pair) -> None:
    base, archive = pair.build("shared/base:1", 3), str(pair.directory / "base.tar")
    pair.controller.engine.docker("save", "--output", archive, "shared/base:1")
    pair.owner.engine.docker("load", "--input", archive)
    top = pair.build("private/top:1", 1, "shared/base:1")
    before = pair.count_received_layers()
    pair.controller.ok(*pair.prepare_deployment("sent-top", "private/top:1"))
    assert 1 < pair.count_received_layers() - before < 1.5
    assert [pair.read_file("sent-top", path) for path in ("/layer0", "/layer2")] == [top[0][-64:], base[2][-64:]]
    pair.delete("sent-top")
    pair.owner.engine.docker("rmi", "shared/base:1")


def test_image_built_by_the_controller_runs_on_the_peer(pair: Pair) -> None:
    manifest = (
        "components:\n  one:\n    kind: worker\n    build: .\n    health: none\n    resources: {memory: 16Mi}\n"
    )
    manifest += "".join(f"    {key}: {value}\n" for key, value in ON_OWNER.items())
    dockerfile = f'FROM {IMAGE}\nCOPY note /note\nCMD ["sleep", "1000000"]\n'
    source = repository(
        pair.directory / "built", **{"iarnet.yaml": manifest, "Dockerfile": dockerfile, "note": "one"}
    )
    pair.controller.ok("deploy", source.url, "--name", "sent-built")
    assert (pair.controller.list_containers("sent-built"), pair.read_file("sent-built", "/note")) == ([], "one")

    source.write("note", "two").commit()
    before = pair.count_received_layers()
    pair.controller.ok("deploy", source.url, "--name", "sent-built")
    assert pair.count_received_layers() - before < 0.25, "the owner has the base layer from the first revision"
    assert pair.read_file("sent-built", "/note") == "two"
    pair.delete("sent-built")


@pytest.mark.parametrize("fault", ["reset", "partition"])
def test_interrupted_transfer_resumes_after_the_last_complete_layer(pair: Pair, fault: str) -> None:
    controller, owner, app = pair.controller, pair.owner, f"sent-{fault}"
    contents = pair.build(f"private/{fault}:1", 5)
    deploy = pair.prepare_deployment(app, f"private/{fault}:1")
    total = int(controller.engine.docker("inspect", "--format={{len .RootFS.Layers}}", f"private/{fault}:1"))
    shaper = ("dev", "eth0", "root", "tbf", "rate", "16mbit", "burst", "128kb", "latency", "100ms")
    controller.host.run("tc", "qdisc", "add", *shaper)
    with ThreadPoolExecutor(1) as pool:
        first = pool.submit(controller.cli, *deploy)
        try:
            until(lambda: pair.count_complete_layers() >= total - 3, "two of the five large layers have arrived")
            if fault == "reset":
                rule = ("INPUT", "-s", controller.host.ip, "-p", "tcp", "-j", "REJECT", "--reject-with", "tcp-reset")
                open_before = controller.list_peer_connections()
                owner.host.run("iptables", "--wait", "-A", *rule)
                until(lambda: not open_before & controller.list_peer_connections(), "the connections are reset")
            else:
                owner.host.drop_packets_from(controller.host)
                controller.host.drop_packets_from(owner.host)
                until(lambda: controller.list_statuses()["owner"] == "dead", "the owner counts as dead")
            missing, before = total - pair.count_complete_layers(), pair.count_received_layers()
            assert 0 < missing < 4
        finally:
            controller.host.run("tc", "qdisc", "delete", *shaper)
            controller.host.accept_all_packets()
            owner.host.accept_all_packets()
        first.result()
    # A long outage fails the first deployment.
    until(lambda: controller.cli(*deploy).code == 0, "the application is deployed")
    assert missing - 1 < pair.count_received_layers() - before < missing + 0.9
    assert pair.read_file(app, "/layer4") == contents[4][-64:]
    pair.delete(app)


def test_corrupt_and_oversized_images_fail_alone(pair: Pair) -> None:
    controller = pair.controller
    controller.ok(*pair.prepare_deployment("sent-intact", IMAGE))
    running = controller.instances("sent-intact")

    pair.build("private/corrupt:1", 1)
    layer = controller.engine.docker("inspect", "--format={{.GraphDriver.Data.UpperDir}}", "private/corrupt:1")
    with (Path(layer.strip()) / "layer0").open("r+b") as file:
        file.write(b"damaged")
    corrupt = controller.cli(*pair.prepare_deployment("sent-corrupt", "private/corrupt:1"))
    assert corrupt.code != 0
    assert "private/corrupt:1 is corrupt" in " ".join((corrupt.out + corrupt.err).split())

    pair.build("private/large:1", 8)
    large = controller.cli(*pair.prepare_deployment("sent-large", "private/large:1"))
    assert large.code != 0
    assert "sharing.image_storage" in large.out + large.err

    assert len(pair.list_borrowed_tags()) == 1
    assert controller.instances("sent-intact") == running
    assert pair.owner.list_containers() == ["iarnet-sent-intact-one-r1-0"]
