"""Domains on a real cluster, through Traefik. cert-manager cannot run here, so the test writes its Secret."""

import asyncio
import json
from base64 import b64decode, b64encode
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from iarnet.models.domains import AcmeChallenge
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.certificates.internal_ca import InternalCA
from tests.support.node.harness import NodeProcess, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.ingress_controller import generate_ingress_class, run_ingress_controller
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from workers.node import utc_now

APP = "ingressed"
SERVE = "mkdir -p /tmp/p && echo hello > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p"


@dataclass(frozen=True)
class Site:
    """A node with one application. No controller serves its `ingress_class` until a test starts one."""

    node: NodeProcess
    kube: KubernetesCluster
    ingress_class: str

    def describe(self, host: str) -> Any:
        listed = self.node.api("GET", "/api/v1/communication/domains").json()["domains"]
        return next(domain for domain in listed if domain["host"] == host)

    def wait_for(self, host: str, state: str, text: str = "") -> Any:
        """Return a domain once it has a state, and a text among its details."""
        seen: list[Any] = []

        def has_arrived() -> bool:
            seen.append(self.describe(host))
            return seen[-1]["state"] == state and text in json.dumps(seen[-1])

        try:
            until(has_arrived, f"{host} is {state} with {text!r}")
        except AssertionError as error:
            error.add_note(f"{seen[-1]}\n{self.node.log.read_text()[-3000:]}")
            raise
        return seen[-1]

    def find_tls_objects(self, host: str) -> tuple[Any, Any]:
        """Return a domain's Ingress and the Secret that it names."""
        ingresses = list_objects(self.kube, self.node, APP, "ingresses")
        [ingress] = [each for each in ingresses if each["spec"]["rules"][0]["host"] == host]
        name, namespace = ingress["spec"]["tls"][0]["secretName"], ingress["metadata"]["namespace"]
        return ingress, self.kube.get("secret", name, f"--namespace={namespace}")

    def write_secret(self, host: str, chain: str, key: str) -> None:
        """Fill a domain's Secret by server-side apply, as cert-manager does."""
        metadata = self.find_tls_objects(host)[1]["metadata"]
        manifest = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": metadata["name"], "namespace": metadata["namespace"]},
            "data": {"tls.crt": b64encode(chain.encode()).decode(), "tls.key": b64encode(key.encode()).decode()},
        }
        options = ("--server-side", "--force-conflicts", "--field-manager=cert-manager-certificates-issuing")
        self.kube.kubectl("apply", *options, "-f-", stdin=json.dumps(manifest))


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, kubernetes_cluster: KubernetesCluster) -> Iterator[Site]:
    directory, ingress_class = tmp_path_factory.mktemp("ingress"), generate_ingress_class()
    settings = {
        "IARNET_KUBERNETES__INGRESS_CLASS": ingress_class,
        "IARNET_KUBERNETES__CERT_MANAGER_ISSUER": "ClusterIssuer/letsencrypt",
    }
    web = {"image": IMAGE, "command": ["sh", "-c", SERVE], "expose": ["8080"], "stop_grace_period": "1s"}
    source = repository(directory / APP)
    source.write("compose.yaml", json.dumps({"services": {"web": web}})).commit()
    with kubernetes_cluster.scope() as kube, run_cluster_node(directory / "node", kube, **settings) as node:
        node.ok("deploy", source.url, "--name", APP)
        yield Site(node, kube, ingress_class)


def issue_certificate(host: str, issuer: str) -> tuple[str, str, str]:
    """Return the chain, the key and the CA certificate that an issuer would deliver, in PEM."""

    async def skip_challenge(challenge: AcmeChallenge) -> None: ...

    async def issue() -> tuple[str, str, str]:
        authority = InternalCA(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)), issuer, utc_now, [host])
        issued = await authority.issue(host, skip_challenge)
        return issued.certificate.chain, issued.key, await authority.certificate()

    return asyncio.run(issue())


def test_a_domain_is_pending_until_a_controller_accepts_it_and_then_answers(site: Site) -> None:
    node, plain, secure = site.node, "plain.example.org", "secure.localhost"
    created = node.cli("domains", "create", "-a", APP, plain, "web", "--http-only")
    assert (created.code, created.out.split()[-1]) == (1, "pending"), created
    assert "has no IngressClass" in created.err
    assert site.describe(plain)["dns_records"] == []
    node.ok("apps", "restart", APP)
    assert "has no IngressClass" in " ".join(node.cli("status", APP).out.split())

    with run_ingress_controller(site.kube, publishes_status=False) as other:
        assert "`ingress_class` to one of" in site.describe(plain)["problem"]
        assert other.ingress_class in site.describe(plain)["problem"]
    with run_ingress_controller(site.kube, site.ingress_class, publishes_status=False) as ingress:
        ingress.get_when_served(f"http://{plain}/")
        assert site.wait_for(plain, "pending", "publishes the status")["problem"] == ""

    with run_ingress_controller(site.kube, site.ingress_class) as ingress:
        site.wait_for(plain, "ready")
        assert f"{plain}. IN A {ingress.address}" in node.ok("domains", "ls").out
        assert ingress.get_when_served(f"http://{plain}/").text == "hello\n"

        assert (
            f"https://{secure} -> {APP}/web:8080: ready" in node.ok("domains", "create", "-a", APP, secure, "web").out
        )
        ca = node.ok("domains", "ca").out
        assert ingress.get_when_served(f"https://{secure}/", ca=ca).text == "hello\n"
        assert ingress.get(f"http://{secure}/").status_code == 404
        for host in (plain, secure):
            node.ok("domains", "rm", host, "--yes")


def test_cert_manager_delivers_and_renews_the_certificate_of_an_acme_domain(site: Site) -> None:
    node, host = site.node, "managed.example.org"
    with run_ingress_controller(site.kube, site.ingress_class) as ingress:
        node.ok("domains", "create", "-a", APP, host, "web", "--acme", "--detach")
        pending = site.wait_for(host, "pending", "cert-manager has not issued")
        found, secret = site.find_tls_objects(host)
        assert found["metadata"]["annotations"]["cert-manager.io/cluster-issuer"] == "letsencrypt"
        assert f"kubectl describe certificate {secret['metadata']['name']}" in pending["warning"]
        assert [record["value"] for record in pending["dns_records"]] == [ingress.address]

        site.write_secret(host, *issue_certificate("other.example.org", "wrong")[:2])
        site.wait_for(host, "failed", f"not valid for {host}")
        for issuer in ("first", "renewed"):
            chain, key, ca = issue_certificate(host, issuer)
            site.write_secret(host, chain, key)
            site.wait_for(host, "ready", f"authority of {issuer}")
            assert ingress.get_when_served(f"https://{host}/", ca=ca).text == "hello\n"

        node.ok("apps", "stop", APP)
        assert list_objects(site.kube, node, APP, "ingresses,secrets") == []
        site.wait_for(host, "pending", "is not running")
        node.ok("apps", "start", APP)
        site.wait_for(host, "ready")
        assert b64decode(site.find_tls_objects(host)[1]["data"]["tls.crt"]).decode() == chain
        assert ingress.get_when_served(f"https://{host}/", ca=ca).text == "hello\n"

    assert f"{host}:" not in node.ok("apps", "events", APP).out, "the node has tried to obtain the certificate itself"
    node.ok("apps", "rm", APP, "--yes")
    until(lambda: not list_objects(site.kube, node, APP), "the namespace is gone")
