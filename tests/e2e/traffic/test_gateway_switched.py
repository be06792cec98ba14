"""Enable and disable the gateway while an application runs."""

from collections.abc import Iterator
from pathlib import Path

import docker
import httpx
import pytest

from tests.e2e.traffic.test_gateway import greeting, published_port
from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.providers.docker_engine import exec_output, sweeping_client

SWITCH = "IARNET_GATEWAY__ENABLED"


@pytest.fixture
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@pytest.fixture
def switched(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    """A node without a gateway."""
    with run_node(tmp_path / "node", docker_url, **{SWITCH: "false"}) as made:
        yield made


def switch(node: NodeProcess, *, on: bool) -> None:
    node.kill()
    node.extra[SWITCH] = str(on).lower()
    node.up()
    until(lambda: has_gateway(node) == on, f"the gateway is {'on' if on else 'off'}")


def has_gateway(node: NodeProcess) -> bool:
    (local,) = node.api("GET", "/api/v1/providers").json()["providers"]
    return bool(local["status"] == "active" and local["info"]["capabilities"]["gateway"])


class ClientServerApp:
    """An application with a server and a client."""

    def __init__(self, node: NodeProcess, engine: docker.APIClient, repositories: Path) -> None:
        self._node = node
        self._engine = engine
        self._source = application(repositories / "turned", *self._components(greeting("one")))
        node.ok("deploy", self._source.url, "--name", "turned")
        self.port = published_port(node, "turned")

    def deploy(self, word: str) -> str:
        """Deploy a new revision and return its plan."""
        self._write(greeting(word))
        said = self._node.ok("plan", "turned").out
        self._node.ok("deploy", "turned")
        return said

    def fail(self) -> None:
        """Deploy a failing revision and check that nothing was replaced."""
        before = self._node.containers("turned")
        self._write("sh -c 'exit 3'")
        assert self._node.cli("deploy", "turned", "--on-failure", "rollback").code != 0
        assert self._node.containers("turned") == before

    @property
    def public_response(self) -> str:
        """The response at the published port."""
        return httpx.get(f"http://127.0.0.1:{self.port}/", timeout=10).text.strip()

    @property
    def internal_response(self) -> str:
        """The response that the other component gets."""
        (instance,) = (name for name in self._node.instances("turned") if "-ask-" in name)
        ask = ("wget", "-q", "-O", "-", "http://web:8080/")
        return exec_output(self._engine, find_container(self._engine, instance), *ask).strip()

    @property
    def is_published_by_itself(self) -> bool:
        return bool(self._engine.containers(filters={"publish": f"{self.port}/tcp"}))

    def _write(self, command: str) -> None:
        self._source.write("iarnet.yaml", render_manifest(*self._components(command))).commit()

    def _components(self, command: str) -> tuple[tuple[str, str], ...]:
        return server(command=command), worker("ask", needs="[web]")


def test_gateway_can_be_enabled_and_disabled_while_running(
    switched: NodeProcess, engine: docker.APIClient, repositories: Path
) -> None:
    app = ClientServerApp(switched, engine, repositories)
    assert (app.public_response, app.internal_response, app.is_published_by_itself) == ("one", "one", True)

    switch(switched, on=True)
    switched.ok("deploy", "turned")
    assert (app.public_response, app.internal_response, app.is_published_by_itself) == ("one", "one", False), (
        "same revision, now through the gateway"
    )

    switch(switched, on=False)
    assert app.public_response == "one", "the gateway serves until the next deployment"
    app.fail()
    assert (app.public_response, app.internal_response, app.is_published_by_itself) == ("one", "one", False)
    assert f"host port {app.port} moves from the gateway to web" in app.deploy("two")
    assert (app.public_response, app.internal_response, app.is_published_by_itself) == ("two", "two", True)
