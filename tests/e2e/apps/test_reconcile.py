"""Reconciliation removes orphans, recreates missing objects and leaves foreign ones alone."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.support.node.busybox import application, server, worker
from tests.support.node.engine import find_container, list_engine_objects
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.socket_proxy import SocketProxy, proxy_docker_socket
from tests.support.providers.docker_engine import IMAGE, sweeping_client


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "a stranger") as client:
        yield client


@pytest.fixture(scope="module")
def proxy(docker_url: str) -> Iterator[SocketProxy]:
    with proxy_docker_socket(docker_url) as made:
        yield made


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, proxy: SocketProxy) -> Iterator[NodeProcess]:
    """A node whose engine can be disconnected."""
    with run_node(tmp_path_factory.mktemp("node"), proxy.url) as made:
        yield made
        proxy.cut()  # also where a test has left it cut
        proxy.restore()


class EngineObjects:
    """Creates objects on the engine directly. Foreign containers are removed after the test."""

    def __init__(self, engine: docker.APIClient, owner: str) -> None:
        self.engine, self.owner = engine, owner
        self.foreign: list[str] = []

    def instance(self, app: str, component: str, *, called: str = "") -> str:
        name = f"iarnet-{app}-{component}-r1-0"
        labels = {"owner": self.owner, "app": app, "name": name, "component": component, "spec": "0" * 16}
        numbers = {"revision": "1", "replica": "0", "epoch": "1", "ports": ""}
        return self._run(called or f"{name}.{self.owner}", {f"iarnet.{k}": v for k, v in (labels | numbers).items()})

    def foreign_container(self, called: str, network: str = "none", **labels: str) -> str:
        made = self._run(called, {f"iarnet.{key}": value for key, value in labels.items()}, network)
        self.foreign.append(made)
        return made

    def network(self, app: str) -> str:
        made = self.engine.create_network(f"iarnet-{app}.{self.owner}", "bridge", labels=self._owner_labels(app))
        return str(made["Id"])

    def volume(self, app: str, component: str) -> str:
        name = f"iarnet-{app}-{component}-data.{self.owner}"
        labels = self._owner_labels(app) | {"iarnet.component": component}
        return str(self.engine.create_volume(name, labels=labels)["Name"])

    def list_owned(self) -> list[str]:
        """Return the IDs of all objects with this node's owner label."""
        label = {"label": f"iarnet.owner={self.owner}"}
        found = [
            *self.engine.containers(all=True, filters=label),
            *self.engine.networks(filters=label),
            *(self.engine.volumes(filters=label)["Volumes"] or ()),
        ]
        return sorted(each["Id"] if "Id" in each else each["Name"] for each in found)

    def runs(self, id: str) -> bool:
        return bool(self.engine.inspect_container(id)["State"]["Running"])

    def _owner_labels(self, app: str) -> dict[str, str]:
        return {"iarnet.owner": self.owner, "iarnet.app": app}

    def _run(self, name: str, labels: dict[str, str], network: str = "none") -> str:
        given = self.engine.create_host_config(network_mode=network, init=True)
        made = self.engine.create_container(IMAGE, ["sleep", "10000"], name=name, labels=labels, host_config=given)
        self.engine.start(made["Id"])
        return str(made["Id"])


@pytest.fixture
def objects(running: NodeProcess, engine: docker.APIClient) -> Iterator[EngineObjects]:
    made = EngineObjects(engine, running.owner)
    yield made
    for id in made.foreign:
        engine.remove_container(id, force=True)


def reconcile(node: NodeProcess, *words: str, code: int = 0) -> list[dict[str, Any]]:
    """Run `iarnet node reconcile` and return the findings."""
    done = node.cli("--json", "node", "reconcile", *words)
    assert done.code == code, done.out + done.err
    [report] = done.json["providers"]
    found: list[dict[str, Any]] = report["findings"]
    return found


def is_reconciling(node: NodeProcess) -> bool:
    """Tell whether the node's automatic reconciliation is running."""
    told = node.temporal("workflow", "describe", "-w", "reconcile.local-docker", "-o", "json").json
    return bool(told["workflowExecutionInfo"]["status"] == "WORKFLOW_EXECUTION_STATUS_RUNNING")


def removals(node: NodeProcess, app: str) -> list[str]:
    events = node.api("GET", f"/api/v1/apps/{app}/events").json()["events"]
    return [event["message"] for event in events if event["kind"] == "reconcile.remove"]


def test_restart_reconciles_engine_and_ignores_foreign_objects(
    running: NodeProcess, repositories: Path, engine: docker.APIClient, objects: EngineObjects
) -> None:
    source = application(repositories / "lasting", server(), worker("db", volumes="{data: /data}"))
    running.ok("deploy", source.url, "--name", "lasting")
    assert reconcile(running) == []
    before = running.instances("lasting")
    as_it_should_be = objects.list_owned()
    lost = "iarnet-lasting-web-r1-0"

    running.kill()
    engine.remove_container(find_container(engine, lost), force=True)
    objects.instance("lasting", "web", called=f"second-{objects.owner}")  # a duplicate of the lost instance
    objects.instance("lasting", "left")
    objects.instance("vanished", "web")
    objects.network("vanished")
    data = objects.volume("vanished", "db")
    strangers = [
        objects.foreign_container(f"iarnet-lasting-api-r1-0.{objects.owner}"),
        objects.foreign_container(
            f"iarnet-vanished-db-r1-0.{objects.owner}", owner="a stranger", name="iarnet-vanished-db-r1-0"
        ),
    ]
    running.up()

    def is_right() -> bool:
        again = running.instances("lasting").get(lost)
        return again != before[lost] and set(objects.list_owned()) == {*as_it_should_be, again, data} - {before[lost]}

    until(is_right, "the lost instance is back and the orphans are gone")
    assert all(objects.runs(id) for id in strangers)
    until(lambda: running.api("GET", "/api/v1/apps/lasting").json()["status"] == "running", "the change has ended")
    until(lambda: httpx.get(running.address("lasting")).text == "ok\n", "it answers")
    until(lambda: len(removals(running, "vanished")) == 2, "both removals are recorded")

    [kept] = reconcile(running, "--dry-run", "--remove-volumes")
    assert (kept["action"], kept["name"], kept["outcome"]) == ("remove", "db/data", "")
    assert [f["action"] for f in reconcile(running)] == ["keep"]
    assert running.cli("--json", "node", "reconcile", "--remove-volumes").code == 3, "confirmation is required"
    assert [f["outcome"] for f in reconcile(running, "--remove-volumes", "--yes")] == ["done"]
    assert reconcile(running) == []
    assert data not in objects.list_owned()


def test_network_in_foreign_use_is_kept_and_reported(running: NodeProcess, objects: EngineObjects) -> None:
    until(lambda: not is_reconciling(running), "automatic reconciliation has ended")
    network = objects.network("squatted")
    stranger = objects.foreign_container(f"squatter-{objects.owner}", network=network)
    [shown] = reconcile(running, "--dry-run")
    assert (shown["kind"], shown["action"], shown["reason"]) == ("network", "remove", "squatted was deleted")
    [left] = reconcile(running, code=1)
    assert left["outcome"] == "failed"
    assert f"squatter-{objects.owner}" in left["problem"]
    assert objects.runs(stranger)
    objects.engine.remove_container(objects.foreign.pop(), force=True)
    assert "removed" not in running.ok("node", "reconcile", "--dry-run").out
    done = running.ok("node", "reconcile")
    assert "squatted was deleted" in done.out
    assert network not in objects.list_owned()
    assert "no drift" in running.ok("node", "reconcile").out
    assert running.cli("node", "reconcile", "--provider", "nowhere").code == 4


def test_app_stopped_while_engine_was_unreachable_is_removed_later(
    running: NodeProcess, repositories: Path, proxy: SocketProxy, docker_url: str
) -> None:
    running.ok("deploy", application(repositories / "halted", worker("one")).url, "--name", "halted")
    proxy.cut()
    until(lambda: status_of(running) == "unreachable", "the engine is unreachable")
    # The watch may already be migrating the application; the stop then has to wait.
    until(lambda: running.cli("apps", "stop", "halted").code == 0, "it is stopped")
    assert list_engine_objects(docker_url, "halted")
    proxy.restore()
    until(lambda: not list_engine_objects(docker_url, "halted"), "nothing of it is left")
    until(lambda: running.api("GET", "/api/v1/apps/halted").json()["status"] == "stopped", "the change has ended")
    assert reconcile(running, "--dry-run") == []


def status_of(running: NodeProcess) -> str:
    [provider] = running.api("GET", "/api/v1/providers").json()["providers"]
    return str(provider["status"])
