"""A node behind NAT deploys to a node behind another NAT. A third node, without an engine, relays the calls."""

from pathlib import Path
from typing import Any

from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

APP = f"""
components:
  web:
    kind: web
    image: {IMAGE}
    command: sh -c "echo started; exec httpd -f -p 8080 -h /etc"
    ports: [8080]
    health: {{path: /hostname}}
    resources: {{memory: 64Mi}}
"""
INSTANCE = "iarnet-relayed-web-r1-0"


def find_provider(controller: ClusterNode, owner: ClusterNode) -> Any:
    providers = controller.ok("--json", "providers", "ls").json["providers"]
    return next((each for each in providers if each["info"]["id"] == owner.name), {})


def test_deployment_through_a_relay_survives_restarts(tmp_path: Path) -> None:
    with create_cluster(tmp_path) as cluster:
        relay, behind_nat = cluster.add_node(), cluster.internet.add_host_behind_nat
        # Only the controller has the image, and only the owner has the memory.
        controller = cluster.add_node_with_engine(behind_nat(), IARNET_RESOURCE_LIMITS__MEMORY="32Mi")
        owner = cluster.add_node_with_engine(behind_nat(), images=())
        start_network(relay, controller, owner)
        until(lambda: find_provider(controller, owner).get("status") == "active", "the owner's provider is known")

        def run_command() -> str:
            return controller.cli("exec", "-a", "relayed", "web", "echo", "hello").out

        controller.ok("deploy", repository(tmp_path / "relayed", iarnet_DOT_yaml=APP).url)
        assert (owner.list_containers(), controller.list_containers()) == ([INSTANCE], [])
        container = owner.engine.docker("ps", "--quiet", "--filter=label=iarnet.app")
        assert "started" in controller.ok("logs", "relayed").out
        assert run_command() == "hello\n"
        assert controller.cli("exec", "-a", "relayed", "web", "sh", "-c", "exit 7").code == 7

        for node in (relay, owner, controller):
            node.kill()
            node.up()
            until(lambda: run_command() == "hello\n", f"calls work after the restart of {node.name}")
        assert owner.engine.docker("ps", "--quiet", "--filter=label=iarnet.app") == container

        until(lambda: find_provider(controller, owner).get("status") == "active", "the owner's provider is active")
        controller.ok("apps", "rm", "relayed", "--yes")
        assert owner.list_containers(stopped=True) == []
        for node in (relay, owner, controller):
            assert [line for line in node.log.read_text().splitlines() if '"level": "error"' in line] == []
