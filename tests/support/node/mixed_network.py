"""A controller with a Docker engine and a Kubernetes cluster, and a second node with an engine of its own."""

import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.providers.kubernetes.permissions import RULES
from tests.e2e.traffic.test_traffic_across_nodes import HTTP_PORT
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import KubernetesCluster, Manifest
from tests.support.providers.kubernetes_links import link_hosts
from tools.cluster.hosts import Host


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

    def join_peer(self) -> None:
        """Start the second node, let it join, and wait until the controller lists its provider."""
        start_nodes(self.peer)
        self.peer.ok("network", "join", self.controller.create_token(), "--timeout", "60s")
        until(lambda: self.peer.name in self.controller.ok("providers").out, "the peer's provider is listed")

    def kubectl(self, *words: str) -> list[str]:
        return self.kube.kubectl(f"--namespace={self.namespace}", *words).split()

    def list_objects(self, app: str, *labels: str) -> list[str]:
        selector = ",".join((f"iarnet.app={app}", *labels))
        return self.kubectl("get", "deployments,pods,services,secrets,networkpolicies", "-l", selector, "-o=name")

    def get(self, url: str, **headers: str) -> str:
        with self.controller.host.enter(), suppress(httpx.TransportError):
            return httpx.get(url, headers=headers, timeout=10, trust_env=False).text.strip()
        return ""


@contextmanager
def create_mixed_network(
    kubernetes_cluster: KubernetesCluster, directory: Path, **settings: str
) -> Iterator[Network]:
    """Yield a running controller that has a new namespace of the cluster as its provider `k8s`."""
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
        cluster = stack.enter_context(create_cluster(directory))
        controller = cluster.add_node_with_engine(
            images=(IMAGE, DEFAULT_BASE_IMAGE),
            IARNET_BUILDS__REGISTRY=kube.registry,
            IARNET_GATEWAY__HTTP_PORT=HTTP_PORT,
            **settings,
        )
        peer = cluster.add_node_with_engine(IARNET_SHARING__IMAGES=IMAGE)
        stack.enter_context(link_hosts(kube, controller.host, peer.host))
        stack.enter_context(forward_loopback_port(controller.host, int(kube.registry.rpartition(":")[2])))
        start_network(controller)
        storage = f"--config-value=storage_class={kube.create_volumes()}"
        controller.ok("providers", "create", "k8s", "--kubeconfig", str(account.kubeconfig), storage)
        yield Network(controller, peer, kube, namespace)
