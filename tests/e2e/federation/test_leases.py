"""A node without an engine deploys to another member, whose operator stays in control."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

APP = f"""
components:
  web:
    kind: web
    image: {IMAGE}
    command: httpd -f -p 8080 -h /etc
    ports: [8080]
    publish: true
    volumes: {{data: /data}}
    health: {{path: /hostname}}
"""
INSTANCE = "iarnet-shop-web-r1-0"


@dataclass(frozen=True)
class Nodes:
    controller: ClusterNode
    owner: ClusterNode
    url: str
    faults: Path

    def list_leases(self) -> list[Any]:
        return list(self.owner.ok("--json", "network", "leases", "ls").json["leases"])

    def wait_for_provider(self) -> None:
        def is_active() -> bool:
            providers = self.controller.ok("--json", "providers", "ls").json["providers"]
            return any(each["status"] == "active" for each in providers)

        until(is_active, "the owner's provider is active")


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Nodes]:
    (faults := tmp_path / "faults").mkdir()
    with create_cluster(tmp_path) as cluster:
        owner = cluster.add_node_with_engine(IARNET_SHARING__IMAGES=IMAGE, IARNET_FAULTS=str(faults))
        controller = cluster.add_node(IARNET_GATEWAY__ENABLED="true")
        start_network(controller, owner)
        found = Nodes(controller, owner, repository(tmp_path / "shop", iarnet_DOT_yaml=APP).url, faults)
        found.wait_for_provider()
        yield found


def test_owner_survives_a_kill_evicts_and_cleans_up_after_a_lost_controller(nodes: Nodes) -> None:
    controller, owner = nodes.controller, nodes.owner

    (nodes.faults / "container.created").touch()
    controller.ok("deploy", nodes.url, "--detach")
    until(lambda: owner.is_dead, "the owner is killed between creating and starting the container")
    owner.up()
    # The first deployment resumes, unless the restart outlasts its retries.
    until(lambda: controller.cli("deploy", "shop").code == 0, "the application runs", 120)
    assert owner.list_containers(stopped=True) == [INSTANCE]
    (lease,) = nodes.list_leases()
    assert (lease["state"], lease["instances"], lease["origin_name"]) == ("active", [INSTANCE], controller.name)

    owner.ok("node", "reconcile")
    assert nodes.list_leases()[0]["instances"] == owner.list_containers() == [INSTANCE]

    assert "volumes are kept" in owner.ok("network", "leases", "evict", lease["id"], "--yes").out
    assert owner.list_containers(stopped=True) == []
    until(
        lambda: "evicted shop" in controller.ok("apps", "events", "shop").out, "the controller reports the eviction"
    )
    assert owner.list_containers(stopped=True) == []

    owner.ok("network", "leases", "readmit", lease["id"])
    until(lambda: controller.cli("deploy", "shop").code == 0, "the application is back")
    url = httpx.URL(controller.address("shop"))
    controller.kill()
    assert controller.get(str(url.join("/hostname"))).status_code == 200
    assert f":{url.port} " in owner.host.run("ss", "--listening", "--tcp", "--numeric")

    owner.down()
    owner.extra["IARNET_SHARING__ABANDON_AFTER_S"] = "1"
    owner.up()
    until(lambda: nodes.list_leases()[0]["is_cleaned_up"], "the lease is abandoned")
    assert (nodes.list_leases()[0]["state"], owner.list_containers(stopped=True)) == ("abandoned", [])
    until(lambda: f":{url.port} " not in owner.host.run("ss", "--listening", "--tcp", "--numeric"), "the port closes")
    assert owner.engine.docker("network", "ls", "--quiet", "--filter=label=iarnet.app").split() == []
    assert "web/data" in owner.ok("network", "leases").out

    owner.ok("network", "leases", "purge", lease["id"], "--yes")
    assert nodes.list_leases() == []
    assert owner.engine.docker("volume", "ls", "--quiet").split() == []
