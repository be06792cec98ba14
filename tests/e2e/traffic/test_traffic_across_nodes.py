"""Traffic of an application whose components run on two engines: a peer's, or a remote Docker host."""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.busybox import application, server
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE, engine_url
from tools.cluster.engines import create_engine, ensure_template

# No request may fail under load, which other tests on the same cores would disturb.
pytestmark = pytest.mark.alone

API = "sh -c 'mkdir -p /tmp/p && echo $VERSION > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p'"
PROXY = (
    "sh -c 'mkdir -p /tmp/p/cgi-bin && cd /tmp/p/cgi-bin && "
    'printf "#!/bin/sh\\necho\\nexec wget -qO- http://api:8080/ 2>&1" > index.cgi && '
    "chmod +x index.cgi && exec httpd -f -p 8080 -h /tmp/p'"
)
"""Responds with what `api` responds, or with the error."""

HTTP_PORT = "8088"

Pair = tuple[ClusterNode, ClusterNode]


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        controller = cluster.add_node_with_engine(IARNET_GATEWAY__HTTP_PORT=HTTP_PORT)
        owner = cluster.add_node_with_engine(IARNET_SHARING__IMAGES=IMAGE)
        start_network(controller, owner)
        until(lambda: owner.name in controller.ok("providers").out, "the peer's provider is listed")
        yield controller, owner


@contextmanager
def send_requests(node: ClusterNode, url: str) -> Iterator[Counter[str]]:
    """Request the URL from the node's host until the block ends, and count the outcomes."""
    outcomes: Counter[str] = Counter()
    stop = threading.Event()

    def run() -> None:
        with node.host.enter(), httpx.Client(timeout=30, trust_env=False) as client:
            while not stop.wait(0.02):
                try:
                    response = client.get(url)
                    outcomes[
                        response.text.strip() if response.is_success else f"{response.status_code} {response.text}"
                    ] += 1
                except httpx.TransportError as error:
                    outcomes[repr(error)] += 1

    thread = threading.Thread(target=run)
    thread.start()
    try:
        until(lambda: outcomes.total() > 0, "the first request has ended")
        assert all(map(str.isalpha, outcomes.copy())), outcomes
        yield outcomes
    finally:
        stop.set()
        thread.join()


def test_update_and_migration_across_nodes_fail_no_request(pair: Pair, tmp_path: Path) -> None:
    controller, owner = pair
    api = server("api", API, publish="false", env="{VERSION: one}", placement=f"{{provider: {owner.name}}}")
    web = server("web", PROXY, needs="[api]", placement="{provider: local-docker}")
    controller.ok("deploy", application(tmp_path / "divided", api, web).url, "--name", "divided")
    assert controller.list_containers("divided") == ["iarnet-divided-web-r1-0"]
    assert owner.list_containers("divided") == ["iarnet-divided-api-r1-0"]

    with send_requests(controller, controller.address("divided", "web")) as outcomes:
        controller.ok("deploy", "divided", "--set", "api.env.VERSION=two")
        until(lambda: outcomes["two"] > 5, "the update on the peer answers")
        controller.ok(
            "deploy", "divided", "--set", "api.env.VERSION=three", "--set", "api.placement.provider=local-docker"
        )
        assert owner.list_containers("divided") == []
        controller.ok(
            "deploy", "divided", "--set", "api.env.VERSION=four", "--set", f"api.placement.provider={owner.name}"
        )
        until(lambda: outcomes["four"] > 5, "the peer answers again")
    assert outcomes.keys() == {"one", "two", "three", "four"}

    url = controller.address("divided", "web")
    for node in pair:
        node.kill()
    assert controller.get(url).text == "four\n", "no node process is on the data path"
    with send_requests(controller, url) as outcomes:
        for node in pair:
            node.start()
        for node in pair:
            node.wait_until_up()
        until(
            lambda: controller.cli("exec", "-a", "divided", "api", "--", "true").code == 0, "the nodes are connected"
        )
    assert outcomes.keys() == {"four"}
    until(lambda: controller.cli("apps", "rm", "divided", "--yes").code == 0, "it is deleted")
    until(lambda: "envoy" not in owner.host.run("ss", "--listening", "--tcp", "--processes"), "all listeners close")


def test_component_on_a_peer_has_its_real_address_and_a_domain(pair: Pair, tmp_path: Path) -> None:
    controller, owner = pair
    env = "{VERSION: afar, APP_URL: 'http://localhost:8080'}"
    source = application(tmp_path / "afield", server("web", API, env=env, placement=f"{{provider: {owner.name}}}"))
    printed = controller.ok("deploy", source.url, "--name", "afield").out
    url = controller.address("afield")
    assert (httpx.URL(url).host, url in printed, "cannot reach" in printed) == (owner.host.ip, True, False)
    assert controller.get(url).text == "afar\n"
    assert controller.ok("exec", "-a", "afield", "web", "--", "sh", "-c", "echo $APP_URL").out == f"{url}\n"

    controller.ok("domains", "create", "-a", "afield", "afield.example.org", "web", "--http-only")

    def get_by_domain(node: ClusterNode) -> str:
        with controller.host.enter():
            headers = {"host": "afield.example.org"}
            return httpx.get(f"http://{node.host.ip}:{HTTP_PORT}", headers=headers, trust_env=False).text

    until(lambda: get_by_domain(controller) == "afar\n", "the controller's gateway serves the domain")
    controller.ok("apps", "rm", "afield", "--yes")


def test_components_on_a_remote_docker_host_and_the_local_engine_reach_each_other(tmp_path: Path) -> None:
    with create_cluster(tmp_path) as cluster:
        node, host = cluster.add_node_with_engine(), cluster.internet.add_host()
        with create_engine(host, ensure_template(engine_url(), (IMAGE, DEFAULT_BASE_IMAGE))) as engine:
            engine.options = [f"--host=tcp://{host.ip}:2375", "--tls=false"]
            engine.start()
            start_nodes(node)
            engine.wait_until_up()
            node.ok("providers", "create", "box", f"tcp://{host.ip}:2375", "--config-value", "insecure=true")
            api = server("api", API, publish="false", env="{VERSION: one}", placement="{provider: local-docker}")
            web = server("web", PROXY, needs="[api]", placement="{provider: box}")
            printed = node.ok("deploy", application(tmp_path / "divided", api, web).url, "--name", "divided").out
            url = node.address("divided", "web")
            assert (httpx.URL(url).host, url in printed) == (host.ip, True)
            assert node.list_containers("divided") == ["iarnet-divided-api-r1-0"]

            with send_requests(node, url) as outcomes:
                node.ok("deploy", "divided", "--set", "api.env.VERSION=two")
                until(lambda: outcomes["two"] > 5, "the update answers")
                node.ok("deploy", "divided", "--set", "api.env.VERSION=three", "--set", "api.placement.provider=box")
                until(lambda: outcomes["three"] > 5, "the remote host answers")
            assert outcomes.keys() == {"one", "two", "three"}
            assert node.list_containers("divided") == []
            node.ok("apps", "rm", "divided", "--yes")
