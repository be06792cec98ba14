"""Traffic to and between applications that share one namespace of a real cluster."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import httpx
import pytest

from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.load import generate_load
from tests.support.node.repository import Repository, repository
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import KubernetesCluster

# No request may fail under load, which other tests on the same cores would disturb.
pytestmark = pytest.mark.alone

TRAFFIC_KINDS = "services,ingresses,networkpolicies,poddisruptionbudgets,secrets"


@dataclass(frozen=True)
class Site:
    """A node that deploys to one namespace."""

    node: NodeProcess
    kube: KubernetesCluster
    namespace: str
    image: str

    def describe_server(self, word: str, **more: object) -> dict[str, object]:
        """Return a Compose service that answers with `word`."""
        script = f"mkdir -p /tmp/p && echo {word} > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p"
        return {"image": self.image, "command": ["sh", "-c", script], "expose": ["8080"], "mem_limit": "64m", **more}

    def run(self, app: str, component: str, *command: str) -> str:
        return self.node.ok("exec", "-a", app, component, "--", *command).out.strip()

    def list_objects(self, app: str) -> list[str]:
        found = self.kube.get(TRAFFIC_KINDS, "-n", self.namespace, "-l", f"iarnet.app={app},iarnet.traffic")["items"]
        return sorted(each["kind"] for each in found)


@pytest.fixture(scope="module")
def site(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, kubernetes_cluster: KubernetesCluster
) -> Iterator[Site]:
    with kubernetes_cluster.scope() as kube:
        namespace, image = kube.create_namespace(), kube.push_image(IMAGE)
        settings = {"IARNET_KUBERNETES__KUBECONFIG": str(kube.kubeconfig), "IARNET_KUBERNETES__NAMESPACE": namespace}
        settings |= {
            "IARNET_BUILDS__ALLOWED_HOSTS": kube.registry,
            "IARNET_DOCKER__HOST": "none",
            "IARNET_MODE": "k8s",
        }
        with run_node(tmp_path_factory.mktemp("node"), docker_url, kind=NodeProcess, **settings) as node:
            yield Site(node, kube, namespace, image)


def commit_services(source: Repository, **services: object) -> Repository:
    source.write("compose.yaml", json.dumps({"services": services})).commit()
    return source


def fetch(url: str) -> str:
    try:
        return httpx.get(url).text.strip()
    except httpx.TransportError:
        return ""


def test_applications_with_the_same_component_names_stay_apart(site: Site, tmp_path: Path) -> None:
    node = site.node
    web = site.describe_server("web", ports=["8080"], environment={"APP_URL": "http://localhost:8080"})
    # The API server accepts `api` as a host alias, but not `my_api`.
    apis = {"north": "api", "south": "my_api"}
    for app, name in apis.items():
        api = site.describe_server(app, networks={"default": {"aliases": ["backend.internal"]}})
        source = commit_services(repository(tmp_path / app), web=web, **{name: api})
        printed = node.ok("deploy", source.url, "--name", app).out
        assert node.address(app) in printed
    for app, name in apis.items():
        address = node.address(app)
        until(lambda: fetch(address) == "web", f"{address} answers")  # noqa: B023
        for host in (name, "backend.internal"):
            assert site.run(app, "web", "wget", "-qO-", f"http://{host}:8080") == app
        environment = site.run(app, "web", "env").splitlines()
        assert f"APP_URL={address}" in environment
        assert not [line for line in environment if "_SERVICE_HOST" in line and not line.startswith("KUBERNETES")]

    address = node.address("north")
    node.ok("apps", "stop", "north")
    assert site.list_objects("north") == []
    node.ok("apps", "start", "north")
    assert node.address("north") == address
    until(lambda: fetch(address) == "web", "the address answers again")

    node.ok("domains", "create", "-a", "north", "north.localhost", "web", "--detach")
    until(lambda: "Ingress" in site.list_objects("north"), "the certificate is issued")
    assert {"Ingress", "Secret"} <= {*site.list_objects("north")}
    domain = node.api("GET", "/api/v1/communication/domains").json()["domains"][0]
    assert (domain["state"], domain["url"]) == ("pending", "https://north.localhost")
    refusal = node.cli("domains", "routes", "create", "-a", "north", "web", "--to", "api")
    assert "cannot run a gateway pod" in refusal.err
    assert "no traffic statistics" in node.ok("domains", "routes", "ls", "north").err

    for app in apis:
        node.ok("apps", "rm", app, "--yes")
        assert site.list_objects(app) == []


def test_updates_and_rollbacks_lose_no_request(site: Site, tmp_path: Path) -> None:
    node, published = site.node, {"ports": ["8080"], "deploy": {"replicas": 2}}
    source = commit_services(repository(tmp_path / "steady"), web=site.describe_server("one", **published))
    node.ok("deploy", source.url, "--name", "steady")
    address = node.address("steady")
    until(lambda: fetch(address) == "one", "the first revision answers")
    assert "PodDisruptionBudget" in site.list_objects("steady")
    url = urlsplit(address)
    with generate_load(url.port or 0, per_s=20, host=url.hostname or "") as load:
        commit_services(source, web=site.describe_server("two", **published))
        node.ok("deploy", "steady")
        assert fetch(address) == "two"
        commit_services(source, web=site.describe_server("no", **published, command=["sh", "-c", "sleep 2; exit 3"]))
        assert node.cli("deploy", "steady", "--on-failure", "rollback").code == 1
        node.ok("rollback", "steady", "--revision", "1")
        assert fetch(address) == "one"
    assert load.failures == []
    assert load.answers.keys() == {"one", "two"}
    node.ok("scale", "-a", "steady", "web=1")
    assert "PodDisruptionBudget" not in site.list_objects("steady")
    node.ok("apps", "rm", "steady", "--yes")
    assert site.list_objects("steady") == []
