"""Protocols, published ports and domains of components behind NAT and on a remote Docker host."""

import ssl
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import httpx
import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.e2e.federation.test_across_machines import fetch, wait_for_status
from tests.e2e.traffic.test_protocols import SERVERS, Client, components
from tests.e2e.traffic.test_traffic_across_nodes import API
from tests.support.node.busybox import application, render_manifest, server
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tests.support.providers.docker_engine import IMAGE, sweeping_client
from tests.support.traffic.protocols.image import HERE, build_image
from tools.cluster.engines import create_engine, ensure_template

# The tag is fixed, because each set of image names gets an engine template of its own.
PROTOCOLS_IMAGE = "iarnet-tests/protocols:across-nodes"
HTTP_PORT, HTTPS_PORT = 8088, 8443
STOP_AT_ONCE = {"stop_grace_period": "1s"}
HOSTNAME = "sh -c 'mkdir -p /tmp/p && hostname > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p'"


@dataclass(frozen=True)
class Sites:
    """The controller, a peer behind NAT, and the host of the controller's remote engine `box`."""

    hub: ClusterNode
    hidden: ClusterNode
    box: Host


@pytest.fixture(scope="module")
def sites(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Sites]:
    images = (IMAGE, DEFAULT_BASE_IMAGE, PROTOCOLS_IMAGE)
    with (
        sweeping_client(docker_url, "nobody") as client,
        build_image(client, PROTOCOLS_IMAGE),
        create_cluster(tmp_path_factory.mktemp("nodes")) as cluster,
        create_engine(box := cluster.internet.add_host(), ensure_template(docker_url, images)) as engine,
    ):
        engine.options = [f"--host=tcp://{box.ip}:2375", "--tls=false"]
        engine.start()
        ports = {"IARNET_GATEWAY__HTTP_PORT": str(HTTP_PORT), "IARNET_GATEWAY__HTTPS_PORT": str(HTTPS_PORT)}
        hub = cluster.add_node_with_engine(None, images, **ports)
        hidden = cluster.add_node_with_engine(
            cluster.internet.add_host_behind_nat(), images, IARNET_SHARING__IMAGES="*"
        )
        hub.name, hidden.name = "hub", "hidden"
        start_network(hub, hidden)
        engine.wait_until_up()
        hub.ok("providers", "create", "box", f"tcp://{box.ip}:2375", "--config-value", "insecure=true")
        until(lambda: "hidden" in hub.ok("providers").out, "the peer's provider is listed")
        yield Sites(hub, hidden, box)


def test_every_protocol_crosses_nat_and_reaches_a_remote_docker_host(sites: Sites, tmp_path: Path) -> None:
    hub, app = sites.hub, "crossing"

    def place(word: str, servers: str, client: str) -> list[tuple[str, str]]:
        extra = "    placement: {{provider: {}}}\n    stop_grace_period: 1s\n"
        return [
            (name, text + extra.format(servers if name in SERVERS else client))
            for name, text in components(PROTOCOLS_IMAGE, word)
        ]

    source = application(tmp_path / app, *place("one", servers="hidden", client="local-docker"))
    hub.ok("deploy", source.url, "--name", app)
    assert len(sites.hidden.list_containers(app)) == len(SERVERS)
    expect_answers(partial(read_client_log, hub, app), "one")
    with run_client(sites.box, hub, app, tmp_path / "client.log") as read_output:
        expect_answers(read_output, "one")

    hub.ok("apps", "stop", app)
    source.write("iarnet.yaml", render_manifest(*place("two", servers="box", client="hidden"))).commit()
    hub.ok("deploy", app)
    assert hub.list_containers(app) == []
    assert httpx.URL(hub.address(app, "web")).host == sites.box.ip
    expect_answers(partial(read_client_log, sites.hidden, app), "two")
    hub.ok("apps", "rm", app, "--yes")


def test_component_behind_nat_has_a_working_address_and_domain(sites: Sites, tmp_path: Path) -> None:
    hub, app = sites.hub, "sheltered"
    env = "{VERSION: afar, APP_URL: 'http://localhost:8080'}"
    web = server("web", API, env=env, placement="{provider: hidden}", **STOP_AT_ONCE)
    printed = hub.ok("deploy", application(tmp_path / app, web).url, "--name", app).out
    url = hub.address(app)
    for output in (printed, hub.ok("status", app).out):
        assert url in output
        assert [text for text in ("cannot reach", "does not answer", sites.hidden.host.ip) if text in output] == []
    assert (hub.list_containers(app), hub.get(url).text) == ([], "afar\n")
    assert hub.ok("exec", "-a", app, "web", "--", "sh", "-c", "echo $APP_URL").out == f"{url}\n"
    hub.ok("node", "reconcile")
    assert hub.get(url).text == "afar\n"

    hub.ok("domains", "create", "-a", app, "plain.example.org", "web", "--http-only")
    hub.ok("domains", "create", "-a", app, "secure.localhost", "web")
    trusted = ssl.create_default_context(cadata=hub.ok("domains", "ca").out)
    with sites.box.enter(), httpx.Client(verify=trusted, trust_env=False, timeout=30) as browser:
        for scheme, name, port in (
            ("http", "plain.example.org", HTTP_PORT),
            ("https", "secure.localhost", HTTPS_PORT),
        ):
            address, headers = f"{scheme}://{hub.host.ip}:{port}", {"host": name}
            assert browser.get(address, headers=headers, extensions={"sni_hostname": name}).text == "afar\n"

    hub.ok("deploy", app, "--set=web.placement.provider=box")
    assert httpx.URL(hub.address(app)).host == sites.box.ip
    until(lambda: fetch(hub, url) is None, "the controller has closed the port")
    hub.ok("apps", "rm", app, "--yes")


def test_address_survives_a_forced_failover_and_the_old_instance_gets_no_traffic(
    sites: Sites, tmp_path: Path
) -> None:
    hub, hidden, app = sites.hub, sites.hidden, "usurped"
    web = server("web", HOSTNAME, singleton="true", placement="{provider: hidden}", **STOP_AT_ONCE)
    hub.ok("deploy", application(tmp_path / app, web).url, "--name", app)
    url = hub.address(app)
    old = hub.get(url).text

    hidden.host.drop_packets_from(hub.host)
    try:
        wait_for_status(hub, app, "degraded")
        until(lambda: hub.cli("deploy", app, "--force", "--set=web.placement.provider=box").code == 0, "it is forced")
        new = hub.get(url).text
        assert (hub.address(app), new != old) == (url, True)
        endpoints = hub.api("GET", f"/api/v1/communication/endpoints?app={app}").json()["endpoints"]
        assert [endpoint["provider_id"] for endpoint in endpoints] == ["box"]
    finally:
        hidden.host.accept_all_packets()

    answers = set()

    def is_old_instance_removed() -> bool:
        answers.update(hub.get(url).text for _ in range(5))
        return hidden.list_containers(app, stopped=True) == []

    until(is_old_instance_removed, "the old instance is removed", 120)
    wait_for_status(hub, app, "running")
    assert (hub.address(app), answers | {hub.get(url).text}) == (url, {new})
    until(lambda: hub.cli("apps", "rm", app, "--yes").code == 0, "it is deleted")


def test_blocked_tunnel_to_a_published_component_is_a_warning(sites: Sites, tmp_path: Path) -> None:
    hub, app = sites.hub, "walled"
    rule = ("OUTPUT", "-p", "tcp", "-d", hub.host.ip, "--dport", "7443:7474", "-j", "DROP")
    source = application(tmp_path / app, server(placement="{provider: hidden}", **STOP_AT_ONCE))
    sites.hidden.host.run("iptables", "--insert", *rule)
    try:
        printed = hub.ok("deploy", source.url, "--name", app)
        for output in (printed, hub.ok("status", app)):
            assert "does not answer" in " ".join((output.out + output.err).split())
    finally:
        sites.hidden.host.run("iptables", "--delete", *rule)

    until(lambda: fetch(hub, hub.address(app)) == "ok\n", "the tunnel works")
    assert "does not answer" not in hub.ok("status", app).out
    hub.ok("apps", "rm", app, "--yes")


def read_client_log(node: ClusterNode, app: str) -> str:
    filters = (f"--filter=label=iarnet.app={app}", "--filter=label=iarnet.component=asks")
    return node.engine.docker("logs", node.engine.docker("ps", "--quiet", *filters).strip())


@contextmanager
def run_client(host: Host, controller: ClusterNode, app: str, output: Path) -> Iterator[Callable[[], str]]:
    """Call the ports that the controller's gateway publishes from another host. Yields a reader of the output."""
    ports = {name: controller.address(app, name).rpartition(":")[2] for name in SERVERS}
    targets = (f"{name}={controller.host.ip}:{port}" for name, port in ports.items())
    with host.enter(), output.open("wb") as log:
        client = subprocess.Popen([sys.executable, HERE / "client.py", *targets], stdout=log, env={})
    try:
        yield output.read_text
    finally:
        client.kill()
        client.wait()


def expect_answers(read_output: Callable[[], str], word: str) -> None:
    """Wait until single calls and streams have succeeded in every protocol, and check that none has failed."""
    try:
        until(partial(Client(read_output).has_received, word), "every protocol is answered")
    finally:
        assert [line for line in read_output().splitlines() if "FAILED" in line or "ENDED" in line] == []
