"""Traefik as the ingress controller of the test cluster."""

import os
import secrets
import ssl
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx

from tests.support.node.harness import until
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tools.cluster.hosts import ClusterError, Host

_TIMEOUT_S = 10


@dataclass(frozen=True)
class IngressController:
    """A running controller.

    Attributes:
        ingress_class: The only class that it serves.
        address: The IP address of its ports 80 and 443, which it publishes in the status of each Ingress.
        log: The file with its output.
    """

    ingress_class: str
    address: str
    log: Path

    def get(self, url: str, *, ca: str = "") -> httpx.Response:
        """Request a URL as if DNS led its host to the controller. HTTPS trusts only `ca`, a certificate in PEM."""
        target = httpx.URL(url)
        verify = ssl.create_default_context(cadata=ca) if ca else True
        with httpx.Client(verify=verify, trust_env=False, timeout=_TIMEOUT_S) as client:
            return client.get(
                target.copy_with(host=self.address),
                headers={"Host": target.host},
                extensions={"sni_hostname": target.host},
            )

    def get_when_served(self, url: str, *, ca: str = "") -> httpx.Response:
        """Return the first response that is not an error. The controller follows the cluster after a delay."""
        outcomes: list[object] = []

        def try_request() -> list[httpx.Response]:
            try:
                outcomes.append(response := self.get(url, ca=ca))
            except httpx.TransportError as error:
                outcomes.append(error)
                return []
            return [] if response.is_error else [response]

        try:
            return until(try_request, f"the ingress controller serves {url}")[0]
        except BaseException as error:
            error.add_note(f"Last outcome: {outcomes[-1:]}\n{self.log.read_text()[-3000:]}")
            raise


def generate_ingress_class() -> str:
    """Return a unique name for an IngressClass. Classes belong to the whole cluster, which tests share."""
    return f"traefik-{secrets.token_hex(4)}"


@contextmanager
def run_ingress_controller(
    cluster: KubernetesCluster, ingress_class: str = "", *, publishes_status: bool = True
) -> Iterator[IngressController]:
    """Create an IngressClass, and run Traefik for it in the network of the cluster's first node.

    Each controller has an address of its own, as behind a load balancer. The class is not the cluster's default:

        with run_ingress_controller(kube) as ingress:
            settings = {"IARNET_KUBERNETES__INGRESS_CLASS": ingress.ingress_class}
            with run_cluster_node(tmp_path, kube, **settings) as node:
                ...
                node.ok("domains", "create", "-a", "shop", "shop.example.org", "web")
                ca = node.ok("domains", "ca").out
                assert ingress.get_when_served("https://shop.example.org/", ca=ca).text == "hello"
    """
    ingress_class = ingress_class or generate_ingress_class()
    host = _find_first_node(cluster)
    with ExitStack() as stack:
        stack.callback(cluster.kubectl, "delete", "ingressclass", ingress_class, "--ignore-not-found")
        cluster.apply(
            {
                "apiVersion": "networking.k8s.io/v1",
                "kind": "IngressClass",
                "metadata": {"name": ingress_class},
                "spec": {"controller": "traefik.io/ingress-controller"},
            }
        )
        address = _add_address(host)
        stack.callback(host.run, "ip", "address", "delete", f"{address}/32", "dev", "eth0")
        options = {
            "entrypoints.web.address": f"{address}:80",
            "entrypoints.websecure.address": f"{address}:443",
            "providers.kubernetesingress.ingressclass": ingress_class,
            "providers.providersthrottleduration": "100ms",
            "global.checknewversion": "false",
            "log.level": "INFO",
        } | ({"providers.kubernetesingress.ingressendpoint.ip": address} if publishes_status else {})
        argv = ["setpriv", "--pdeathsig=KILL", str(cluster.programs / "traefik")]
        argv += [f"--{name}={value}" for name, value in options.items()]
        log = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "traefik.log"
        environment = {"PATH": os.environ["PATH"], "KUBECONFIG": str(cluster.kubeconfig)}
        with host.enter(), log.open("wb") as output:
            process = subprocess.Popen(argv, env=environment, cwd=log.parent, stdout=output, stderr=output)
        stack.enter_context(process)
        stack.callback(process.kill)
        controller = IngressController(ingress_class, address, log)

        def is_listening() -> bool:
            assert process.poll() is None, log.read_text()
            with suppress(httpx.TransportError):
                return controller.get("http://unknown.invalid/").status_code == httpx.codes.NOT_FOUND
            return False

        until(is_listening, "Traefik listens")
        yield controller


def _find_first_node(cluster: KubernetesCluster) -> Host:
    """Return the network namespace of the kubelet that has the cluster's node address."""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if f"--node-ip={cluster.node_address}".encode() in (process / "cmdline").read_bytes().split(b"\0"):
                return Host(str(process / "ns" / "net"), cluster.node_address)
    raise ClusterError(f"No kubelet on this machine has the address {cluster.node_address}.")


def _add_address(host: Host) -> str:
    """Give the host another address of its subnet. The kernel refuses one that a concurrent test has taken."""
    for number in range(100, 200):
        address = f"{host.ip.rpartition('.')[0]}.{number}"
        with suppress(ClusterError):
            host.run("ip", "address", "add", f"{address}/32", "dev", "eth0")
            return address
    raise ClusterError(f"No address could be added to {host.ip}.")
