"""With a base domain, the console and each published application have a name and a certificate."""

from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.busybox import render_manifest, server
from tests.support.node.cluster import ClusterNode, create_cluster, start_nodes
from tests.support.node.harness import PROGRAMS, until
from tests.support.node.mixed_network import create_mixed_network
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tools.cluster.engines import create_engine, ensure_template
from tools.cluster.hosts import ClusterError

pytestmark = pytest.mark.timeout(900)

SETTINGS = {"IARNET_BASE_DOMAIN": "lab.test", "IARNET_TLS__ENABLED": "true"}
IMAGES = (IMAGE, DEFAULT_BASE_IMAGE)
WEB = server(env="{APP_URL: 'http://localhost:8080'}", stop_grace_period="0s")
ADMIN = server("admin", stop_grace_period="0s")


def test_names_follow_the_published_components(tmp_path: Path) -> None:
    with create_cluster(tmp_path) as cluster:
        start_nodes(node := cluster.add_node_with_engine(None, IMAGES, **SETTINGS))
        assert "web  https://shop.lab.test\n" in deploy(node, "shop", WEB)
        assert fetch(node, "https://shop.lab.test") == "ok\n"
        assert "APP_URL=https://shop.lab.test\n" in node.ok("exec", "-a", "shop", "web", "env").out
        assert "lab.test" not in node.ok("apps", "export", "shop").out

        # A new front end does not take the name, and one that is no longer published loses its own.
        deploy(node, "shop", ADMIN, WEB)
        assert list_domains(node, "shop") == {"shop.lab.test": "web", "admin.shop.lab.test": "admin"}
        assert "admin.publish=false" in node.cli("domains", "rm", "admin.shop.lab.test", "--yes").err
        node.ok("deploy", "shop", "--set=admin.publish=false")
        assert fetch(node, "https://admin.shop.lab.test") == ""
        assert node.cli("deploy", "shop", "--set=admin.publish=true", "--set=admin.command=false").code
        assert list_domains(node, "shop") == {"shop.lab.test": "web"}

        # A domain that the user adds stays without a published port.
        node.ok("domains", "create", "-a", "shop", "shop.lab.test", "web")
        node.ok("deploy", "shop", "--set=web.publish=false", "--set=admin.publish=false", "--set=admin.command=")
        assert fetch(node, "https://shop.lab.test") == "ok\n"

        # No application gets the console's name.
        assert "https://console-" in deploy(node, "console", WEB)
        for words in (("create", "-a", "shop", "console.lab.test", "web"), ("rm", "console.lab.test", "--yes")):
            assert "console's domain" in node.cli("domains", *words).err
        assert '"status"' in fetch(node, "http://console.lab.test/api/health")
        assert node.ok("open", "--console").out.startswith(f"https://console.lab.test:{urlsplit(node.url).port}/ui/")
        profile = node.api("POST", "/api/v1/temporal/profile").json()
        for name, trusted in (("console.lab.test", "ca.pem"), ("localhost", "data/self-signed.crt")):
            tls = (f"--tls-server-name={name}", f"--tls-ca-path={node.directory / trusted}")
            target = (f"--address={profile['address']}", f"--api-key={profile['api_key']}", "--namespace=iarnet")
            assert "change.shop" in node.host.run(str(PROGRAMS / "temporal"), "workflow", "list", *target, *tls)

        pinned = (node.data / "self-signed.crt").read_text()
        node.down()
        node.extra["IARNET_BASE_DOMAIN"] = "new.test"
        start_nodes(node)
        node.ok("deploy", "console")
        until(lambda: fetch(node, "https://console.new.test/api/health"), "the console has its new name")
        assert [host for host in list_domains(node) if host.endswith("lab.test")] == ["shop.lab.test"]
        assert (node.data / "self-signed.crt").read_text() == pinned


def test_application_on_a_remote_engine(tmp_path: Path) -> None:
    with create_cluster(tmp_path) as cluster:
        node, host = cluster.add_node_with_engine(None, IMAGES, **SETTINGS), cluster.internet.add_host()
        with create_engine(host, ensure_template(engine_url(), IMAGES)) as engine:
            engine.options = [f"--host=tcp://{host.ip}:2375", "--tls=false"]
            engine.start()
            start_nodes(node)
            engine.wait_until_up()
            node.ok("providers", "create", "box", f"tcp://{host.ip}:2375", "--config-value", "insecure=true")
            assert_served_from(node, "box")


def test_applications_on_kubernetes_and_a_peer(kubernetes_cluster: KubernetesCluster, tmp_path: Path) -> None:
    with create_mixed_network(kubernetes_cluster, tmp_path, **SETTINGS) as network:
        assert_served_from(network.controller, "k8s")
        network.join_peer()
        assert_served_from(network.controller, network.peer.name)


def assert_served_from(node: ClusterNode, provider: str) -> None:
    url = f"https://on-{provider}.lab.test"
    assert f"web  {url}\n" in deploy(node, f"on-{provider}", server(placement=f"{{provider: {provider}}}"))
    assert (fetch(node, url), node.list_containers(f"on-{provider}")) == ("ok\n", [])


def deploy(node: ClusterNode, app: str, *components: tuple[str, str]) -> str:
    (directory := node.directory / "sources" / app).mkdir(parents=True, exist_ok=True)
    (directory / "iarnet.yaml").write_text(render_manifest(*components))
    return node.ok("deploy", str(directory)).out


def fetch(node: ClusterNode, url: str) -> str:
    (ca := node.directory / "ca.pem").write_text(node.ok("domains", "ca").out)
    with suppress(ClusterError):
        return node.host.run("curl", "-fsL", "--connect-to", "::127.0.0.1:", "--cacert", str(ca), url)
    return ""


def list_domains(node: ClusterNode, *app: str) -> dict[str, str]:
    return {each["host"]: each["component"] for each in node.ok("--json", "domains", "ls", *app).json["domains"]}
