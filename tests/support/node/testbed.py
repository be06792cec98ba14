"""A node with an engine of its own, to which a test adds a remote engine, a peer or a Kubernetes cluster."""

import json
import ssl
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import httpx

from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.cluster import Cluster, ClusterNode, create_cluster, start_nodes
from tests.support.node.harness import until
from tests.support.node.mixed_network import forward_loopback_port
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.providers.ingress_controller import run_ingress_controller
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_links import link_hosts
from tests.support.providers.remote_engine import CertificateAuthority
from tools.cluster.engines import create_engine, ensure_template

IMAGES = (IMAGE, DEFAULT_BASE_IMAGE, HELPER_IMAGE, "postgres:15")
"""The images that every engine has, because the hosts reach no public registry."""


@dataclass(frozen=True)
class Place:
    """A provider as a test sees it.

    Attributes:
        id: The provider's ID.
        ingress: The IP address for the DNS records of its applications' domains.
        mount: A text in `/proc/self/mountinfo` of its containers, and of no others. It shows where a command ran.
    """

    id: str
    ingress: str
    mount: str


@dataclass
class Testbed:
    """The node, and the means to give it more providers. Each of them is on a host of its own."""

    __test__ = False

    node: ClusterNode
    cluster: Cluster
    stack: ExitStack

    @property
    def local(self) -> Place:
        return Place("local-docker", self.node.host.ip, str(self.node.engine.directory))

    def add_remote_engine(self, *options: str) -> Place:
        """Register an engine that listens with mutual TLS as the provider `remote`."""
        host, authority = self.cluster.internet.add_host(), CertificateAuthority()
        engine = self.stack.enter_context(create_engine(host, ensure_template(engine_url(), IMAGES)))
        client_cert, client_key = authority.issue("node")
        files = zip(
            ("tlscacert", "tlscert", "tlskey"), (authority.pem, *authority.issue("engine", host.ip)), strict=True
        )
        for option, text in files:
            (engine.directory / option).write_text(text)
            engine.options.append(f"--{option}={engine.directory / option}")
        url = f"tcp://{host.ip}:2376"
        engine.options += ["--tlsverify", f"--host={url}"]
        engine.start()
        engine.wait_until_up()
        self.node.api("PUT", "/api/v1/secrets/keys/remote", {"value": client_key}).raise_for_status()
        config = (f"--config-value=ca_cert={authority.pem}", f"--config-value=client_cert={client_cert}")
        self.node.ok("providers", "create", "remote", url, *config, "--secret=client_key=keys/remote", *options)
        return Place("remote", host.ip, str(engine.directory))

    def add_peer(self, **settings: str) -> Place:
        """Create a network, and let a trusted node named `peer` join it."""
        peer = self.cluster.add_node_with_engine(None, IMAGES, IARNET_SHARING__IMAGES=json.dumps(IMAGES), **settings)
        peer.name = "peer"
        start_nodes(peer)
        self.node.ok("network", "create")
        peer.ok("network", "join", self.node.create_token(), "--timeout", "60s")
        until(lambda: self.node.api("GET", "/api/v1/providers/peer").is_success, "the peer's provider is listed")
        self.node.ok("network", "trust", "add", peer.name)
        self.stack.callback(lambda: print(f"The peer's log:\n{peer.tail(60)}"))
        return Place("peer", peer.host.ip, str(peer.engine.directory))

    def add_kubernetes(self, kube: KubernetesCluster, namespace: str, *options: str) -> Place:
        """Register a namespace as the provider `kubernetes`, with a registry and an ingress controller."""
        kube.push_image(IMAGE)  # for the files of tasks; the node pushes the other images from its engine
        self.stack.enter_context(link_hosts(kube, *(node.host for node in self.cluster.nodes)))
        self.stack.enter_context(forward_loopback_port(self.node.host, int(kube.registry.rpartition(":")[2])))
        ingress = self.stack.enter_context(run_ingress_controller(kube))
        config = {
            "registry": kube.registry,
            "storage_class": kube.create_volumes(12),
            "ingress_class": ingress.ingress_class,
        }
        options += tuple(f"--config-value={key}={value}" for key, value in config.items())
        access = (f"--kubeconfig={kube.kubeconfig}", f"--namespace={namespace}")
        self.node.ok("providers", "create", "kubernetes", *access, *options)
        self.stack.callback(lambda: print(kube.kubectl("get", "pods,pvc,ingresses,events", f"-n={namespace}")))
        return Place("kubernetes", ingress.address, "/dev/termination-log")


@contextmanager
def create_testbed(directory: Path) -> Iterator[Testbed]:
    """Yield a testbed whose node has not started yet, so that a test can change its settings."""
    with create_cluster(directory) as cluster, ExitStack() as stack:
        node = cluster.add_node_with_engine(None, IMAGES)
        stack.callback(lambda: print(f"The node's log:\n{node.tail(60)}"))
        yield Testbed(node, cluster, stack)


@dataclass
class Browser:
    """Requests a domain over HTTPS from the node's host, as if DNS led it to `address`."""

    node: ClusterNode
    domain: str
    address: str

    def __post_init__(self) -> None:
        context = ssl.create_default_context(cadata=self.node.ok("domains", "ca").out)
        limits = httpx.Limits(max_keepalive_connections=0)
        self._client = httpx.Client(verify=context, trust_env=False, timeout=10, limits=limits)

    def get(self, path: str = "/") -> tuple[int, str]:
        """Return the status and the body, or 0 and the error."""
        url, extensions = f"https://{self.address}{path}", {"sni_hostname": self.domain}
        try:
            with self.node.host.enter():
                response = self._client.get(url, headers={"Host": self.domain}, extensions=extensions)
        except httpx.TransportError as error:
            return 0, repr(error)
        return response.status_code, response.text.strip()

    def wait_for(self, text: str) -> None:
        """Wait until the start page has this text."""
        try:
            until(lambda: self.get() == (200, text), f"{self.domain} responds with {text!r} at {self.address}")
        except AssertionError as error:
            error.add_note(f"{self.get()}\n{self.node.cli('domains', 'ls').out}")
            raise
