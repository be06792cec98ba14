"""The features for which an application in a cluster gets gateway pods: rollouts, routes, statistics and traces."""

import asyncio
import secrets
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, aclosing, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE, build_gateway_image
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.kubernetes.names import GATEWAY_LABEL
from iarnet.traffic.gateway.envoy.process.local import find_envoy_binary
from tests.e2e.apps.test_rollouts import WITHIN_S, Shop, create_shop
from tests.support.monitoring.otlp_receiver import read_attributes, run_collector
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.load import LoadResult, generate_load
from tests.support.providers.docker_engine import engine_url
from tests.support.providers.ingress_controller import generate_ingress_class, run_ingress_controller
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_links import find_node

# No request may fail under load, which other tests on the same cores would disturb.
pytestmark = pytest.mark.alone


@dataclass(frozen=True)
class Site:
    """A node whose own provider is the cluster."""

    node: NodeProcess
    kube: KubernetesCluster
    defaults: dict[str, str]

    def restart_node(self, **settings: str) -> None:
        self.node.down()
        self.node.extra = self.defaults | settings
        self.node.up(WITHIN_S)

    def create_shop(self, directory: Path, name: str, **rollout: Any) -> Shop:
        return replace(create_shop(self.node, directory, name, **rollout), host=self.kube.node_address)

    def list_gateway_objects(self, shop: Shop) -> list[Any]:
        found = list_objects(self.kube, self.node, shop.name)
        return [each for each in found if GATEWAY_LABEL in each["metadata"]["labels"]]

    def list_gateway_pods(self, shop: Shop) -> list[Any]:
        pods = (each for each in self.list_gateway_objects(shop) if each["kind"] == "Pod")
        return [pod for pod in pods if any(each["ready"] for each in pod["status"].get("containerStatuses", ()))]

    def wait_until_unproxied(self, shop: Shop) -> None:
        until(lambda: not self.list_gateway_objects(shop), "the gateway pods and their objects are gone", WITHIN_S)


@pytest.fixture(scope="module")
def site(kubernetes_cluster: KubernetesCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    async def build_image() -> str:
        async with aclosing(DockerEngineClient(DockerEngineConnection(engine_url()))) as engine:
            return await build_gateway_image(
                engine, ImageFetcher(engine), DEFAULT_BASE_IMAGE, Path(find_envoy_binary())
            )

    with kubernetes_cluster.scope() as kube:
        image = kube.push_image(asyncio.run(build_image()))
        settings = {"IARNET_GATEWAY__IMAGE": image, "IARNET_KUBERNETES__INGRESS_CLASS": generate_ingress_class()}
        with run_cluster_node(tmp_path_factory.mktemp("node"), kube, **settings) as node:
            yield Site(node, kube, dict(node.extra))


@pytest.fixture(autouse=True)
def print_diagnostics(site: Site) -> Iterator[None]:
    yield
    print(*[line for line in site.node.tail(2000).splitlines() if "api.access" not in line][-30:], sep="\n")
    print(site.kube.kubectl("get", "pods,services", "--all-namespaces", "-o=wide"))


@contextmanager
def send_load(shop: Shop) -> Iterator[LoadResult]:
    """Send requests on new connections and on a persistent one, which shows whether a pod drains."""
    url, done, failures = f"http://{shop.host}:{shop.port}", threading.Event(), []

    def send_on_one_connection() -> None:
        with httpx.Client(trust_env=False, timeout=40) as client:
            while not done.wait(0.1):
                try:
                    client.get(url)
                except httpx.TransportError as error:
                    failures.append(f"persistent connection: {error!r}")

    thread = threading.Thread(target=send_on_one_connection)
    with generate_load(shop.port, per_s=25, host=shop.host) as load:
        thread.start()
        try:
            yield load
        finally:
            done.set()
            thread.join()
            load.failures += failures
            print(f"{shop.name}: answers {load.answers}, failures {dict(Counter(load.failures))}")


def measure_share(load: LoadResult, version: str, count: int = 300) -> float:
    before, total = load.answers.get(version, 0), load.count
    until(lambda: load.count >= total + count, f"{count} requests are answered", WITHIN_S)
    return (load.answers.get(version, 0) - before) / (load.count - total)


def test_canary_gets_its_share_and_fails_no_request(site: Site, tmp_path: Path) -> None:
    node = site.node
    shop = site.create_shop(tmp_path, "podcanary", strategy="canary", steps=[25], approval=True, min_requests=20)
    assert site.list_gateway_objects(shop) == []
    with send_load(shop) as load:
        shop.deploy("two")
        until(lambda: "two" in load.answers and len(site.list_gateway_pods(shop)) == 2, "two pods serve", WITHIN_S)
        assert {each["spec"]["type"] for each in site.list_gateway_objects(shop) if each["kind"] == "Service"} == {
            "ClusterIP"
        }

        node.kill()
        metadata = site.list_gateway_pods(shop)[0]["metadata"]
        site.kube.kubectl("delete", "pod", metadata["name"], "--namespace", metadata["namespace"], "--wait=false")
        share = measure_share(load, "two")
        node.up(WITHIN_S)
        print(f"the canary answered {share:.0%} of the requests")
        assert 0.13 < share < 0.37  # 25 %, within five standard deviations

        shop.wait_for("awaiting-approval")
        node.ok("deployments", "rollouts", "promote", "-a", shop.name)
        shop.wait_for("promoted")
        shop.require_only(2)
        site.wait_until_unproxied(shop)
        assert shop.get() == {"two"}
    assert load.failures == []

    with send_load(shop) as load:
        shop.deploy("bad", "--set", "web.env.FAIL_EVERY=2")
        assert "error rate" in shop.wait_for("rolled-back")["reason"]
        shop.require_only(2)
        site.wait_until_unproxied(shop)
    assert ({*load.failures}, shop.get()) == ({"500 bad"}, {"two"})
    node.ok("apps", "rm", shop.name, "--yes")


def test_preview_and_header_reach_the_new_revision_before_its_promotion(site: Site, tmp_path: Path) -> None:
    node, shop = site.node, site.create_shop(tmp_path, "podcolors", strategy="blue-green", keep="1s")
    domain, ingress_class = "podcolors.example.org", node.extra["IARNET_KUBERNETES__INGRESS_CLASS"]
    with run_ingress_controller(site.kube, ingress_class) as ingress, send_load(shop) as load:
        node.ok("domains", "create", "-a", shop.name, domain, "web", "--http-only")
        ingress.get_when_served(f"http://{domain}/")
        shop.deploy("ab", "--set", "web.rollout.strategy=ab", "--set", "web.rollout.header=X-Beta=yes")
        shop.wait_for("awaiting-approval")
        assert (shop.get(), shop.get(**{"X-Beta": "yes"})) == ({"one"}, {"ab"})

        shop.deploy("green", "--set", "web.rollout.strategy=blue-green")
        web = shop.wait_for("awaiting-approval")["components"][0]
        assert web["preview_url"] == f"http://{web['preview_host']}:{shop.port}"
        assert (shop.get(Host=web["preview_host"]), shop.get(), {*load.answers}) == ({"green"}, {"one"}, {"one"})
        assert {ingress.get(f"http://{domain}/").text for _ in range(10)} == {"one"}
        node.ok("deployments", "rollouts", "promote", "-a", shop.name)
        assert (shop.get(), ingress.get(f"http://{domain}/").text) == ({"green"}, "green")
        shop.wait_for("promoted")
        shop.require_only(3)
    assert load.failures == []
    node.ok("apps", "rm", shop.name, "--yes")


def test_requests_are_counted_scaled_by_and_weighted(site: Site, tmp_path: Path) -> None:
    node, shop = site.node, site.create_shop(tmp_path, "podscaled", strategy="rolling")

    def list_loads() -> dict[str, int]:
        endpoints = node.api("GET", f"/api/v1/communication/endpoints?app={shop.name}").json()["endpoints"]
        return {each["instance"]: each["load"]["requests_total"] for each in endpoints if each["load"]}

    with send_load(shop) as load:
        node.ok("domains", "routes", "create", "-a", shop.name, "web", "--to", "web", "--path", "/cgi-bin")
        assert site.list_gateway_pods(shop)
        node.ok("apps", "autoscale", "set", "-a", shop.name, "web", "--max", "2", "--requests", "2")
        [route] = (r for r in node.api("GET", "/api/v1/communication/routes").json()["routes"] if not r["derived"])
        assert node.api("DELETE", f"/api/v1/communication/routes/{route['id']}").is_success
        until(lambda: len(loads := list_loads()) == 2 and all(loads.values()), "two replicas get requests", WITHIN_S)
        assert node.api("GET", f"/api/v1/apps/{shop.name}").json()["components"][0]["traffic"]

        first = min(list_loads())
        assert node.api("PUT", f"/api/v1/communication/endpoints/{first}", {"weight": 10_000}).is_success
        before = list_loads()
        measure_share(load, "one", 100)
        heavy, light = (count - before[name] for name, count in sorted(list_loads().items()))
        assert heavy > 5 * light
    assert load.failures == []
    node.ok("apps", "rm", shop.name, "--yes")


def test_request_is_traced(site: Site, tmp_path: Path) -> None:
    node, address, trace = site.node, site.kube.node_address, secrets.token_hex(16)
    with ExitStack() as stack:
        with find_node(address).enter():
            collector = stack.enter_context(run_collector(host=address))
        site.restart_node(IARNET_TELEMETRY__ENDPOINT=collector.url, IARNET_TELEMETRY__REQUEST_SAMPLE_RATE="0.01")
        shop = site.create_shop(tmp_path, "podtraced", strategy="rolling")
        response = HTTP.get(f"http://{address}:{shop.port}", headers={"traceparent": f"00-{trace}-{'1' * 16}-01"})
        assert response.text == "one"
        [span] = until(lambda: collector.trace(trace), "the span arrives")
        assert (span.name, read_attributes(span)["iarnet.instance"]) == (
            "GET podtraced/web",
            *node.instances(shop.name),
        )
        node.ok("apps", "rm", shop.name, "--yes")
        site.wait_until_unproxied(shop)


def test_rollout_fails_without_an_outage_if_the_pod_cannot_start(site: Site, tmp_path: Path) -> None:
    site.restart_node(IARNET_GATEWAY__IMAGE=f"{site.kube.registry}/missing:1")
    node, shop = site.node, site.create_shop(tmp_path, "podless", strategy="canary")
    with send_load(shop) as load:
        failed = node.cli("deploy", shop.name, "--no-fetch", "--set", "web.env.VERSION=two")
        assert failed.code != 0
        assert "missing:1" in failed.err
        shop.wait_for("rolled-back")
        site.wait_until_unproxied(shop)
    assert (load.failures, {*load.answers}, len(node.instances(shop.name))) == ([], {"one"}, 1)
    node.ok("apps", "rm", shop.name, "--yes")
