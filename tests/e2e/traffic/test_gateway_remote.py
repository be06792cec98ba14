"""The gateway on a remote engine, reached only through that engine's API."""

from collections.abc import Iterator
from pathlib import Path

import docker
import pytest

from tests.e2e.providers.test_remote_provider import TlsEngine, list_providers, store_key
from tests.e2e.traffic.test_gateway import containers, greeting, published_port
from tests.support.node.busybox import application, render_manifest, server
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, until
from tests.support.node.load import generate_load
from tests.support.node.threaded_relay import run_relay
from tests.support.providers.docker_engine import exec_output, sweeping_client
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls


@pytest.fixture
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@pytest.fixture
def remote_setup(tmp_path: Path, docker_url: str) -> Iterator[tuple[NodeProcess, TlsEngine]]:
    """A node without a local engine, and a remote engine behind TLS."""
    (tmp_path / "served").mkdir()
    authority, made = CertificateAuthority(), NodeProcess(tmp_path / "node", "none")
    with (
        run_relay(docker_url, mutual_tls(authority, tmp_path / "served")) as wire,
        sweeping_client(docker_url, made.name),
    ):
        box = TlsEngine(tmp_path, wire, authority)
        try:
            made.up()
            store_key(made, box)
            assert box.add(made, "far").code == 0
            yield made, box
        finally:
            made.cleanup()


def test_remote_gateway_loses_no_request_on_deploy_or_node_restart(
    remote_setup: tuple[NodeProcess, TlsEngine], repositories: Path, engine: docker.APIClient
) -> None:
    node, box = remote_setup
    assert list_providers(node)["far"]["info"]["capabilities"]["gateway"]
    source = application(repositories / "overseas", server(command=greeting("one")))
    node.ok("deploy", source.url, "--name", "overseas")
    port = published_port(node, "overseas")
    first_gateway = gateway(engine, node)
    with generate_load(port) as users:
        until(lambda: users.count > 20, "requests succeed")
        source.write("iarnet.yaml", render_manifest(server(command=greeting("two", late=2)))).commit()
        node.ok("deploy", "overseas")
        until(lambda: users.answers.get("two", 0) > 20, "the new revision responds")
        node.kill()
        seen = users.count
        until(lambda: users.count > seen + 50, "requests keep succeeding without the node")
        node.up()
        seen = users.count
        until(lambda: users.count > seen + 50, "requests keep succeeding with the next node")
        box.wire.cut()
        seen = users.count
        until(lambda: users.count > seen + 50, "requests keep succeeding while the engine is out of reach")
        box.wire.restore()
        source.write("iarnet.yaml", render_manifest(server(command=greeting("three")))).commit()
        until(lambda: list_providers(node)["far"]["status"] == "active", "it is there again")
        node.ok("deploy", "overseas")
        until(lambda: users.answers.get("three", 0) > 20, "the new node updates the gateway")
    assert users.failures == []
    assert gateway(engine, node) == first_gateway, "it was the same all the time"
    counted = 'iarnet_requests_total{app="overseas",code_class="2xx",component="web"}'
    assert counted in node.api("GET", "/metrics").text
    node.ok("apps", "rm", "overseas", "--yes")
    assert containers(engine, "overseas") == {}
    node.ok("providers", "rm", "far", "--yes")
    assert engine.containers(all=True, filters={"label": f"iarnet.owner={node.owner}"}) == []


def gateway(engine: docker.APIClient, node: NodeProcess) -> str:
    (found,) = engine.containers(filters={"label": [f"iarnet.owner={node.owner}", "iarnet.gateway"]})
    return str(found["Id"])


def test_components_on_a_remote_engine_have_their_own_addresses(
    remote_setup: tuple[NodeProcess, TlsEngine], repositories: Path, engine: docker.APIClient
) -> None:
    node, _ = remote_setup
    names = ("east", "west")
    source = application(repositories / "abroad", *(server(name, greeting(name)) for name in names))
    node.ok("deploy", source.url, "--name", "abroad")
    client = find_container(engine, "iarnet-abroad-east-r1-0")
    for name in names:
        request = ("wget", "-q", "-O", "-", "--header", "Host: other", f"http://{name}:8080/")
        assert exec_output(engine, client, *request).strip() == name
    node.ok("apps", "rm", "abroad", "--yes")
    assert engine.containers(all=True, filters={"name": f"iarnet-route.{node.owner}"}) == []
