"""One application with components on the local Docker engine, in a Kubernetes cluster and on a peer."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.traffic.test_traffic_across_nodes import API, HTTP_PORT, send_requests
from tests.support.node.busybox import application, server
from tests.support.node.cluster import start_nodes
from tests.support.node.harness import until
from tests.support.node.mixed_network import Network, create_mixed_network, proxy_to
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.release_phase import check_release_phase

# No request may fail under load, which other tests on the same cores would disturb.
pytestmark = pytest.mark.alone

WITHIN_S = 120


@pytest.fixture(scope="module")
def network(kubernetes_cluster: KubernetesCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    with create_mixed_network(kubernetes_cluster, tmp_path_factory.mktemp("nodes")) as network:
        yield network


def test_application_on_docker_kubernetes_and_a_peer_outlives_its_pods_and_nodes(
    network: Network, tmp_path: Path
) -> None:
    app, controller, peer = "threefold", network.controller, network.peer
    network.join_peer()
    # All use port 8080, so only their names tell them apart.
    web = server("web", proxy_to("api"), env="{VERSION: Web}", needs="[api]", placement="{provider: local-docker}")
    api = server(
        "api", proxy_to("db"), env="{VERSION: Api}", needs="[db]", placement="{provider: k8s}", publish="false"
    )
    db = server("db", API, env="{VERSION: Db}", placement=f"{{provider: {peer.name}}}", publish="false")
    controller.ok("deploy", application(tmp_path / app, web, api, db).url, "--name", "threefold")
    assert controller.list_containers(app) == [f"iarnet-{app}-web-r1-0"]
    assert peer.list_containers(app) == [f"iarnet-{app}-db-r1-0"]
    assert len(network.kubectl("get", "pods", f"-l=iarnet.app={app},iarnet.component=api", "-o=name")) == 1
    url = controller.address(app, "web")
    assert network.get(url) == "WebApiDb"

    controller.ok("domains", "create", "-a", app, "threefold.example.org", "api", "--http-only")
    ingress = f"http://{controller.host.ip}:{HTTP_PORT}"
    until(lambda: network.get(ingress, host="threefold.example.org") == "ApiDb", "the controller serves the domain")

    for node in (controller, peer):
        node.kill()
    before = network.kubectl("get", "pods", "-o=name")
    network.kubectl("delete", "pods", "--all")
    until(lambda: network.get(url) == "WebApiDb", "the new pods answer without any node process", WITHIN_S)
    assert not {*before} & {*network.kubectl("get", "pods", "-o=name")}
    start_nodes(controller, peer)
    until(
        lambda: controller.cli("exec", "-a", app, "db", "--", "true").code == 0, "the nodes are connected", WITHIN_S
    )
    assert network.get(url) == "WebApiDb"

    controller.ok("apps", "rm", app, "--yes")
    until(lambda: not network.list_objects(app), "nothing is left in the cluster", WITHIN_S)


def test_updates_and_migrations_across_the_cluster_fail_no_request(network: Network, tmp_path: Path) -> None:
    app, controller = "wandering", network.controller
    web = server("web", proxy_to("api"), env="{VERSION: Web}", needs="[api]", placement="{provider: k8s}")
    api = server("api", API, env="{VERSION: One}", placement="{provider: k8s}", publish="false")
    controller.ok("deploy", application(tmp_path / app, web, api).url, "--name", "wandering")
    assert network.list_objects(app, "iarnet.gateway") == []
    url = controller.address(app, "web")
    until(lambda: network.get(url) == "WebOne", "the node port answers")

    def change(version: str, provider: str) -> None:
        controller.ok(
            "deploy", app, "--set", f"api.env.VERSION={version}", "--set", f"api.placement.provider={provider}"
        )
        until(lambda: outcomes[f"Web{version}"] > 5, f"{version} answers from {provider}")

    with send_requests(controller, url) as outcomes:
        change("Two", "local-docker")
        assert network.list_objects(app, "iarnet.gateway")
        change("Three", "local-docker")
        change("Four", "k8s")
        until(lambda: not network.list_objects(app, "iarnet.gateway"), "the gateway pod is gone", WITHIN_S)
    assert outcomes.keys() == {"WebOne", "WebTwo", "WebThree", "WebFour"}
    assert controller.list_containers(app) == []
    controller.ok("apps", "rm", app, "--yes")


def test_update_in_the_cluster_fails_no_request_from_outside(network: Network, tmp_path: Path) -> None:
    app, controller = "inbound", network.controller
    web = server("web", proxy_to("api"), env="{VERSION: Web}", needs="[api]", placement="{provider: local-docker}")
    api = server("api", API, env="{VERSION: One}", placement="{provider: k8s}", publish="false")
    controller.ok("deploy", application(tmp_path / app, web, api).url, "--name", "inbound")
    with send_requests(controller, controller.address(app, "web")) as outcomes:
        controller.ok("deploy", app, "--set", "api.env.VERSION=Two")
        until(lambda: outcomes["WebTwo"] > 5, "the update answers")
    assert outcomes.keys() == {"WebOne", "WebTwo"}
    controller.ok("apps", "rm", app, "--yes")


@pytest.mark.parametrize("provider", ["k8s", "peer"])
def test_release_phase_runs_in_the_cluster_and_on_a_peer(network: Network, tmp_path: Path, provider: str) -> None:
    if provider == "peer" and network.peer.name not in network.controller.ok("providers").out:
        network.join_peer()
    placement = f"{{provider: {network.peer.name if provider == 'peer' else provider}}}"
    check_release_phase(network.controller.cli, tmp_path / f"released-{provider}", placement=placement)
