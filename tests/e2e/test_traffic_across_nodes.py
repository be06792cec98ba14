"""Traffic of an application whose components run on the engines of two nodes."""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from tests.contract.docker_engine import IMAGE
from tests.e2e.busybox import application, server
from tests.e2e.cluster import ClusterNode, create_cluster, start_network
from tests.e2e.harness import until

pytestmark = [pytest.mark.e2e, pytest.mark.slow]

API = "sh -c 'mkdir -p /tmp/p && echo $VERSION > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p'"
PROXY = "sh -c 'echo P:/:http://api:8080/ > /tmp/conf && exec httpd -f -p 8080 -c /tmp/conf'"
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
        yield outcomes
    finally:
        stop.set()
        thread.join()


def test_update_and_migration_across_nodes_fail_no_request(pair: Pair, tmp_path: Path) -> None:
    controller, owner = pair
    api = server("api", API, publish="false", env="{VERSION: one}", placement=f"{{provider: {owner.name}}}")
    web = server("web", PROXY, needs="[api]", placement="{provider: local-docker}")
    controller.ok("deploy", application(tmp_path / "shop", api, web).url, "--name", "shop")
    assert controller.list_containers("shop") == ["iarnet-shop-web-r1-0"]
    assert owner.list_containers("shop") == ["iarnet-shop-api-r1-0"]

    with send_requests(controller, controller.address("shop", "web")) as outcomes:
        controller.ok("deploy", "shop", "--set", "api.env.VERSION=two")
        until(lambda: outcomes["two"] > 5, "the update on the peer answers")
        controller.ok(
            "deploy", "shop", "--set", "api.env.VERSION=three", "--set", "api.placement.provider=local-docker"
        )
        assert owner.list_containers("shop") == []
        controller.ok(
            "deploy", "shop", "--set", "api.env.VERSION=four", "--set", f"api.placement.provider={owner.name}"
        )
        until(lambda: outcomes["four"] > 5, "the peer answers again")
    assert outcomes.keys() == {"one", "two", "three", "four"}

    url = controller.address("shop", "web")
    for node in pair:
        node.kill()
    assert controller.get(url).text == "four\n", "no node process is on the data path"
    with send_requests(controller, url) as outcomes:
        for node in pair:
            node.start()
        for node in pair:
            node.wait_until_up()
        until(lambda: controller.cli("exec", "shop", "api", "--", "true").code == 0, "the nodes are connected")
    assert outcomes.keys() == {"four"}
    until(lambda: controller.cli("delete", "shop", "--yes").code == 0, "it is deleted")
    until(lambda: "envoy" not in owner.host.run("ss", "--listening", "--tcp", "--processes"), "all listeners close")


def test_component_on_a_peer_has_its_real_address_and_a_domain(pair: Pair, tmp_path: Path) -> None:
    controller, owner = pair
    env = "{VERSION: afar, APP_URL: 'http://localhost:8080'}"
    source = application(tmp_path / "site", server("web", API, env=env, placement=f"{{provider: {owner.name}}}"))
    printed = controller.ok("deploy", source.url, "--name", "site").out
    url = controller.address("site")
    assert (httpx.URL(url).host, url in printed, "cannot reach" in printed) == (owner.host.ip, True, False)
    assert controller.get(url).text == "afar\n"
    assert controller.ok("exec", "site", "web", "--", "sh", "-c", "echo $APP_URL").out == f"{url}\n"

    controller.ok("domains", "add", "site.example.org", "site", "web", "--http-only")

    def get_by_domain(node: ClusterNode) -> str:
        with controller.host.enter():
            headers = {"host": "site.example.org"}
            return httpx.get(f"http://{node.host.ip}:{HTTP_PORT}", headers=headers, trust_env=False).text

    until(lambda: get_by_domain(controller) == "afar\n", "the controller's gateway serves the domain")
    controller.ok("delete", "site", "--yes")
