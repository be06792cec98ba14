"""Traffic to a component on a node behind NAT, which a reachable member relays."""

from pathlib import Path

from tests.e2e.traffic.test_traffic_across_nodes import API, PROXY
from tests.support.node.busybox import application, server
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE


def has_relay(node: ClusterNode) -> bool:
    return (node.data / "relay" / "process.json").exists()


def test_a_relay_is_found_outlives_the_nodes_and_stops_when_unused(tmp_path: Path) -> None:
    with create_cluster(tmp_path / "nodes") as cluster:
        hub = cluster.add_node_with_engine()
        hidden = cluster.add_node_with_engine(cluster.internet.add_host_behind_nat(), IARNET_SHARING__IMAGES=IMAGE)
        start_network(hub, hidden)
        until(lambda: hidden.name in hub.ok("providers").out, "the peer's provider is listed")
        assert (has_relay(hub), has_relay(hidden)) == (False, False)

        api = server("api", API, publish="false", env="{VERSION: afar}", placement=f"{{provider: {hidden.name}}}")
        web = server("web", PROXY, needs="[api]", placement="{provider: local-docker}")
        hub.ok("deploy", application(tmp_path / "hidden", api, web).url, "--name", "hidden")
        url = hub.address("hidden", "web")
        assert hub.get(url).text == "afar\n"
        assert (has_relay(hub), has_relay(hidden)) == (True, True)

        for node in (hub, hidden):
            node.kill()
        assert hub.get(url).text == "afar\n"

        for node in (hub, hidden):
            node.start()
        for node in (hub, hidden):
            node.wait_until_up()
        until(lambda: hub.cli("exec", "-a", "hidden", "api", "--", "true").code == 0, "the nodes are connected")
        assert hub.get(url).text == "afar\n"

        until(lambda: hub.cli("apps", "rm", "hidden", "--yes").code == 0, "it is deleted")
        until(lambda: not (has_relay(hub) or has_relay(hidden)), "both relay processes have stopped")
