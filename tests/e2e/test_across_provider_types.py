"""One application with components on the local Docker engine, in a Kubernetes cluster and on a peer."""

import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx
import pytest

from cluster.hosts import Host
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.providers.kubernetes.permissions import RULES
from tests.contract.docker_engine import IMAGE
from tests.e2e.busybox import application, server
from tests.e2e.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.e2e.harness import until
from tests.e2e.test_traffic_across_nodes import API, HTTP_PORT, send_requests
from tests.kubernetes_cluster import KubernetesCluster, Manifest
from tests.kubernetes_links import link_hosts

pytestmark = [pytest.mark.e2e, pytest.mark.slow]

WITHIN_S = 120


def proxy_to(component: str) -> str:
    """Return the command of a server that responds with its `VERSION`, followed by another component's response."""
    return (
        "sh -c 'mkdir -p /tmp/p/cgi-bin && cd /tmp/p/cgi-bin && "
        f'printf "#!/bin/sh\\necho\\nprintf $VERSION\\nexec wget -qO- http://{component}:8080/ 2>&1" > index.cgi && '
        "chmod +x index.cgi && exec httpd -f -p 8080 -h /tmp/p'"
    )


@contextmanager
def forward_loopback_port(host: Host, port: int) -> Iterator[None]:
    """Forward a loopback port of a host to the same port of the machine."""

    def copy(source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(1 << 16):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection(("127.0.0.1", port)) as upstream:
                threading.Thread(target=copy, args=(self.request, upstream), daemon=True).start()
                copy(upstream, self.request)

    with host.enter():
        listener = socketserver.ThreadingTCPServer(("127.0.0.1", port), Handler)
    listener.daemon_threads = True
    with listener:
        threading.Thread(target=listener.serve_forever).start()
        try:
            yield
        finally:
            listener.shutdown()


@dataclass
class Network:
    """A controller whose provider `k8s` has only the documented permissions, and a node that has not joined yet."""

    controller: ClusterNode
    peer: ClusterNode
    kube: KubernetesCluster
    namespace: str

    def kubectl(self, *words: str) -> list[str]:
        return self.kube.kubectl(f"--namespace={self.namespace}", *words).split()

    def list_objects(self, app: str, *labels: str) -> list[str]:
        selector = ",".join((f"iarnet.app={app}", *labels))
        return self.kubectl("get", "deployments,pods,services,secrets,networkpolicies", "-l", selector, "-o=name")

    def get(self, url: str, **headers: str) -> str:
        with self.controller.host.enter(), suppress(httpx.TransportError):
            return httpx.get(url, headers=headers, timeout=10, trust_env=False).text.strip()
        return ""


@pytest.fixture(scope="module")
def network(kubernetes_cluster: KubernetesCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    rules: dict[bool, list[Manifest]] = {False: [], True: []}
    for rule in RULES:
        rules[rule.is_cluster_wide].append(
            {"apiGroups": [rule.group], "resources": [rule.resource], "verbs": rule.verbs}
        )
    with ExitStack() as stack:
        kube = stack.enter_context(kubernetes_cluster.scope())
        namespace = kube.create_namespace()
        account = kube.create_service_account(namespace, rules=rules[False], cluster_rules=rules[True])
        kube.push_image(IMAGE)
        cluster = stack.enter_context(create_cluster(tmp_path_factory.mktemp("nodes")))
        controller = cluster.add_node_with_engine(
            images=(IMAGE, DEFAULT_BASE_IMAGE),
            IARNET_BUILDS__REGISTRY=kube.registry,
            IARNET_GATEWAY__HTTP_PORT=HTTP_PORT,
        )
        peer = cluster.add_node_with_engine(IARNET_SHARING__IMAGES=IMAGE)
        stack.enter_context(link_hosts(kube, controller.host, peer.host))
        stack.enter_context(forward_loopback_port(controller.host, int(kube.registry.rpartition(":")[2])))
        start_network(controller)
        controller.ok("providers", "add", "k8s", "--kubeconfig", str(account.kubeconfig))
        yield Network(controller, peer, kube, namespace)


def test_application_on_docker_kubernetes_and_a_peer_outlives_its_pods_and_nodes(
    network: Network, tmp_path: Path
) -> None:
    app, controller, peer = "threefold", network.controller, network.peer
    start_nodes(peer)
    peer.ok("network", "join", controller.create_token(), "--timeout", "60s")
    until(lambda: peer.name in controller.ok("providers").out, "the peer's provider is listed")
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

    controller.ok("domains", "add", "threefold.example.org", app, "api", "--http-only")
    ingress = f"http://{controller.host.ip}:{HTTP_PORT}"
    until(lambda: network.get(ingress, host="threefold.example.org") == "ApiDb", "the controller serves the domain")

    for node in (controller, peer):
        node.kill()
    before = network.kubectl("get", "pods", "-o=name")
    network.kubectl("delete", "pods", "--all")
    until(lambda: network.get(url) == "WebApiDb", "the new pods answer without any node process", WITHIN_S)
    assert not {*before} & {*network.kubectl("get", "pods", "-o=name")}
    start_nodes(controller, peer)
    until(lambda: controller.cli("exec", app, "db", "--", "true").code == 0, "the nodes are connected", WITHIN_S)
    assert network.get(url) == "WebApiDb"

    controller.ok("delete", app, "--yes")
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
    controller.ok("delete", app, "--yes")


def test_update_in_the_cluster_fails_no_request_from_outside(network: Network, tmp_path: Path) -> None:
    app, controller = "inbound", network.controller
    web = server("web", proxy_to("api"), env="{VERSION: Web}", needs="[api]", placement="{provider: local-docker}")
    api = server("api", API, env="{VERSION: One}", placement="{provider: k8s}", publish="false")
    controller.ok("deploy", application(tmp_path / app, web, api).url, "--name", "inbound")
    with send_requests(controller, controller.address(app, "web")) as outcomes:
        controller.ok("deploy", app, "--set", "api.env.VERSION=Two")
        until(lambda: outcomes["WebTwo"] > 5, "the update answers")
    assert outcomes.keys() == {"WebOne", "WebTwo"}
    controller.ok("delete", app, "--yes")
