"""The service registry on a real node, over the CLI, REST and gRPC."""

import json
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc
import pytest

from tests.support.node.busybox import application, server
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.traffic.http_backend import Backend, run_backend
from tests.support.traffic.service_client import RegistryClient

# The three integration examples of the IsA Cloud document, with free ports in place of its fixed ones.
EXAMPLES = """
services:
  isa_agent:
    type: "ai-agent"
    endpoints: ["http://localhost:{agent}"]
    health_check: "/health"
    resources:
      cpu: "2"
      memory: "4Gi"
      gpu: "1"
  isa_model:
    type: "ai-model"
    endpoints: ["http://localhost:{model}"]
    resources:
      gpu: "2"
      memory: "16Gi"
      storage: "100Gi"
resources:
  databases:
    postgres: "postgresql://localhost:{closed}"
    neo4j: "bolt://localhost:{closed}"
    vector_db: "http://localhost:{vectors}"
  storage:
    object_store: "s3://localhost:{closed}"
    duckdb: "/data/analytics.db"
"""
LISTENERS = {"IARNET_GRPC__ANALYSIS_LISTEN_ADDR": "127.0.0.1:0", "IARNET_SERVICE_GATEWAY__LISTEN_ADDR": "127.0.0.1:0"}


@dataclass(frozen=True)
class Site:
    node: NodeProcess
    rpc: RegistryClient
    backends: dict[str, Backend]


@contextmanager
def connect(node: NodeProcess) -> Iterator[RegistryClient]:
    file = node.data / "grpc_address"
    address = until(lambda: file.exists() and file.read_text(), "the gRPC server listens")
    with grpc.insecure_channel(address) as channel:
        yield RegistryClient(channel, node.token)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("node")
    with ExitStack() as stack:
        backends = {name: stack.enter_context(run_backend()) for name in ("agent", "model", "vectors")}
        (closed := stack.enter_context(socket.socket())).bind(("127.0.0.1", 0))
        ports = {name: each.port for name, each in backends.items()}
        (directory / "config.yaml").write_text(EXAMPLES.format(**ports, closed=closed.getsockname()[1]))
        node = stack.enter_context(
            run_node(directory, docker_url, IARNET_CONFIG=str(directory / "config.yaml"), **LISTENERS)
        )
        yield Site(node, stack.enter_context(connect(node)), backends)


def list_statuses(node: NodeProcess) -> dict[str, str]:
    return {each["name"]: each["status"] for each in node.api("GET", "/api/v1/services").json()["services"]}


def call(node: NodeProcess, service: str, **more: Any) -> Any:
    return node.api("POST", "/api/v1/services/call", {"service": service, **more}).json()


def test_documented_examples_are_listed_and_called(site: Site) -> None:
    node, callable_services = site.node, {"isa_agent": "agent", "isa_model": "model", "vector-db.resource": "vectors"}
    expected = dict.fromkeys(callable_services, "healthy")
    expected |= dict.fromkeys(("postgres.resource", "neo4j.resource", "object-store.resource"), "unhealthy")
    until(lambda: list_statuses(node).items() >= expected.items(), "the examples are checked", 120)
    listed = {each.name: each for each in site.rpc.call("ListServices").services}
    assert {name: listed[name].status for name in expected} == expected
    assert (listed["isa_model"].type, listed["isa_model"].spec.resources.storage) == ("ai-model", "100Gi")
    for service, backend in callable_services.items():
        over_rest = json.loads(call(node, service, method="POST", path="/ask?n=1", body={"q": 1})["body"])
        over_grpc = json.loads(
            site.rpc.call("Call", service=service, method="POST", path="/ask?n=1", body=b'{"q": 1}').body
        )
        for seen in (over_rest, over_grpc):
            assert (seen["port"], seen["path"], seen["body"]) == (site.backends[backend].port, "/ask?n=1", '{"q": 1}')
    assert call(node, "postgres.resource")["code"] == "Conflict"
    assert "configuration file" in node.cli("services", "rm", "isa_agent", "--yes").err


def test_failing_endpoint_leaves_the_rotation_and_returns(site: Site) -> None:
    node, steady = site.node, site.backends["model"]
    with run_backend() as failing:
        options = ("--health-check", "/health", "--health-interval", "1s", "--ttl", "1h", "--depends-on", "isa_model")
        assert "healthy" in node.ok("services", "create", "pair", steady.url, failing.url, *options).out
        watch = site.rpc.call("WatchServices", name="pair")
        for code, status, ports in ((500, "degraded", {steady.port}), (200, "healthy", {steady.port, failing.port})):
            failing.get(f"/set/health/{code}")
            next(each for each in watch if each.services[0].status == status)
            assert {json.loads(call(node, "pair")["body"])["port"] for _ in range(30)} == ports
        watch.cancel()
        node.ok("services", "renew", "pair")
        assert node.cli("services", "call", "pair", "/status/404").code == 1
        node.ok("services", "rm", "pair", "--yes")


def test_own_ports_are_refused_even_for_the_administrator(site: Site) -> None:
    node = site.node
    grpc_url = f"http://{(node.data / 'grpc_address').read_text()}"
    for url in (node.url, grpc_url):
        refused = node.api("POST", "/api/v1/services", {"name": "loop", "endpoints": [url]}).json()
        assert refused.get("code") == "InvalidUrl", url


def test_components_are_called_exposed_and_configured(site: Site, repositories: Path) -> None:
    node = site.node
    source = application(repositories / "catalog", server(), server("api", publish="false", replicas="2"))
    node.ok("deploy", source.url, "--name", "catalog")
    assert "catalog.api" in node.ok("services", "ls").out
    for service in ("catalog.web", "catalog.api"):
        assert node.ok("services", "call", service).out == "ok\n"
    access = node.ok("--json", "services", "expose", "catalog.api").json
    headers = {"X-IARNet-Key": access["key"]}
    assert HTTP.get(access["url"], headers=headers).text == "ok\n"

    (node.directory / "settings.yaml").write_text("size: 2\n")
    path, token = "/api/v1/services/catalog.api/config?follow=true", {"Authorization": f"Bearer {node.token}"}
    with HTTP.stream("GET", node.url + path, headers=token) as stream:
        events = (json.loads(line[5:]) for line in stream.iter_lines() if line.startswith("data:"))
        assert next(events)["version"] == 0
        node.ok("services", "config", "set", "catalog.api", "settings.yaml", "--expect-version", "0")
        assert next(events)["values"] == node.ok("services", "config", "show", "catalog.api").json == {"size": 2}
    assert "local-admin" in node.ok("services", "config", "history", "catalog.api").out

    node.ok("apps", "stop", "catalog")
    assert list_statuses(node)["catalog.api"] == "stopped"
    until(lambda: HTTP.get(access["url"], headers=headers).status_code == 503, "the gateway forgets the address")
    node.ok("services", "unexpose", "catalog.api")
    assert site.rpc.call("GetService", name="catalog.api").direct_url == ""
