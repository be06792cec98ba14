"""Kill the node once at every fault point.

One application goes from creation to deletion. In each stage all of that stage's points are armed; the node dies at
each in turn and is restarted. Every request must still succeed.
"""

import json
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import docker
import httpx
import psutil
import pytest

from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.support.node.busybox import render_manifest, worker
from tests.support.node.engine import find_container, list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.node.leftovers import find_leaks, read_column
from tests.support.node.repository import Repository, repository
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE, sweeping_client

pytestmark = pytest.mark.timeout(600)

APP, HOST = "mortal", "mortal.localhost"
DATA = f"iarnet-{APP}-db-data"
"""The volume."""
STEP_S = 60.0
"""Time limit for reaching the next point or the end."""
DOCKERFILE = f"FROM {IMAGE}\nRUN mkdir /pages && echo one > /pages/index.html\nCMD exec httpd -f -p 8080 -h /pages\n"
WEB = """  web:
    build: web
    dockerfile: Dockerfile
    kind: web
    ports: [8080]
    publish: true
    needs: [db]
    health: {type: tcp, interval: 1s, retries: 2}
    resources: {memory: 16Mi}
"""


@dataclass
class Scenario:
    """One application under test. `causes` lists the causes of the requested changes."""

    node: NodeProcess
    source: Repository
    engine: docker.APIClient
    faults: Path
    causes: list[str] = field(default_factory=list)

    def request(self, method: str, path: str, body: Any = None) -> None:
        """Send a request and repeat it if no response arrives; a conflict then means that it was accepted."""
        unanswered = False
        while True:
            try:
                answer = self.node.api(method, path, body)
            except httpx.TransportError:
                unanswered = True
                self.restart_node()
                continue
            if answer.status_code == 409 and not unanswered:
                until(lambda: "running" not in dict(self.deployments).values(), "the change that heals is over")
                continue
            assert answer.is_success or answer.status_code == 409, answer.text
            return

    def change(self, verb: str, body: Any = None) -> None:
        method, path = ("DELETE", "?keep_data=false") if verb == "delete" else ("POST", f"/{verb}")
        self.request(method, f"/api/v1/apps/{APP}{path}", body)
        self.causes.append(verb)

    def restart_node(self) -> None:
        """Restart the node, repeatedly if it dies during startup."""
        until(lambda: self.node.is_dead, "the node dies", 10)
        while self.node.is_dead:
            self.node.start()
            until(lambda: self.node.is_dead or self.node.is_responding, f"it is up: {self.node.tail()}")

    @property
    def armed(self) -> set[str]:
        return {file.name for file in self.faults.iterdir()}

    @property
    def deployments(self) -> list[tuple[str, str]]:
        """Cause and result of each change, oldest first."""
        found = self.node.api("GET", f"/api/v1/apps/{APP}/deployments").json()["deployments"]
        return [(d["cause"], (d["failure"] or {}).get("message") or d["status"]) for d in reversed(found)]

    @property
    def status(self) -> str:
        return str(self.node.api("GET", f"/api/v1/apps/{APP}").json()["status"])

    def instance(self, component: str) -> str:
        return next(name for name in self.node.instances(APP) if f"-{component}-" in name)


@dataclass(frozen=True)
class Stage:
    """One stage. `ends` tells whether it is over, and `check` asserts the state afterwards."""

    begin: Callable[[Scenario], None]
    ends: Callable[[Scenario], bool]
    check: Callable[[Scenario], None]
    points: tuple[str, ...]


def run_stage(scenario: Scenario, stage: Stage) -> Exception | None:
    """Run a stage and return the exception, if any."""
    for point in stage.points:
        (scenario.faults / point).touch()
    try:
        stage.begin(scenario)
        wait_for_stage(scenario, stage)
        stage.check(scenario)
    except Exception as error:
        return error
    finally:
        for file in scenario.faults.iterdir():
            file.unlink()
        if scenario.node.is_dead:
            scenario.restart_node()
    return None


def wait_for_stage(scenario: Scenario, stage: Stage) -> None:
    """Wait for the stage to end, restarting the node whenever it dies."""
    while True:
        ahead = sorted(scenario.armed) or "the end"
        until(lambda: scenario.node.is_dead or is_over(scenario, stage), f"it gets to {ahead}", STEP_S)
        if not scenario.node.is_dead:
            return
        scenario.restart_node()


def is_over(scenario: Scenario, stage: Stage) -> bool:
    try:
        return not scenario.armed and scenario.node.is_responding and stage.ends(scenario)
    except httpx.TransportError:  # it is about to die
        return False


def create_app(scenario: Scenario) -> None:
    """The request is not repeated: the stored row must be enough."""
    with pytest.raises(httpx.TransportError):
        scenario.node.api("POST", "/api/v1/apps", {"url": scenario.source.url, "name": APP})


def is_imported(scenario: Scenario) -> bool:
    return bool(read_column(scenario.node, "sources", "fetched_at", APP))


def assert_idle(scenario: Scenario) -> None:
    assert scenario.status == "idle"
    assert objects(scenario) == []


def deploy_new_commit(scenario: Scenario) -> None:
    scenario.source.write("web/Dockerfile", DOCKERFILE.replace("one", "two")).commit()
    scenario.change("deploy")


def kill_container(scenario: Scenario) -> None:
    scenario.engine.kill(find_container(scenario.engine, scenario.instance("web")))


def remove_container(scenario: Scenario) -> None:
    scenario.engine.remove_container(find_container(scenario.engine, scenario.instance("web")), force=True)
    scenario.causes.append("heal")


def add_domain(scenario: Scenario) -> None:
    scenario.request("POST", "/api/v1/communication/domains", {"host": HOST, "app": APP, "component": "web"})


def add_provider(scenario: Scenario) -> None:
    body = {"id": "second", "name": "second", "type": "docker", "url": scenario.node.docker_url}
    scenario.request("POST", "/api/v1/providers", body | {"config": {"gateway": "false"}})


def has_ended(scenario: Scenario) -> bool:
    known = scenario.deployments
    return len(known) == len(scenario.causes) and known[-1][1] != "running"


def is_restarted(scenario: Scenario) -> bool:
    found = find_container(scenario.engine, scenario.instance("web"))
    return (
        bool(found) and scenario.engine.inspect_container(found)["State"]["Running"] and scenario.status == "running"
    )


def is_domain_ready(scenario: Scenario) -> bool:
    """Also require that no key of an unused certificate is left."""
    domains = scenario.node.api("GET", "/api/v1/communication/domains").json()["domains"]
    is_ready = [(d["host"], d["state"]) for d in domains] == [(HOST, "ready")]
    return is_ready and len([name for name in secrets(scenario) if name.startswith("tls/")]) == 1


def is_provider_active(scenario: Scenario) -> bool:
    known = scenario.node.api("GET", "/api/v1/providers").json()["providers"]
    return [p["status"] for p in known if p["info"]["id"] == "second"] == ["active"]


def assert_no_duplicate_servers(scenario: Scenario) -> None:
    """Assert one Temporal and at most one Envoy, found by the data directory in their command lines."""
    commands = [" ".join(process.info["cmdline"] or ()) for process in psutil.process_iter(["cmdline"])]
    ours = Counter(Path(command.split()[0]).name for command in commands if str(scenario.node.data) in command)
    assert ours["temporal"] == 1
    assert ours["envoy"] <= 1


def assert_no_run_failed(scenario: Scenario) -> None:
    """A deployment is recorded a moment before its run is closed."""
    query = f"WorkflowId = 'change.{APP}' AND ExecutionStatus != 'Completed'"
    until(
        lambda: json.loads(scenario.node.temporal("workflow", "list", "--query", query, "-o", "json").out) == [],
        query,
    )


def serves(word: str, webs: int = 1) -> Callable[[Scenario], None]:
    def check(scenario: Scenario) -> None:
        assert_no_duplicate_servers(scenario)
        assert_no_run_failed(scenario)
        assert scenario.deployments == [(cause, "succeeded") for cause in scenario.causes], (
            "each change succeeded once"
        )
        found = scenario.engine.containers(all=True, filters={"label": f"iarnet.app={APP}"})
        assert Counter((c["Labels"]["iarnet.component"], c["State"]) for c in found) == {
            ("db", "running"): 1,
            ("web", "running"): webs,
        }
        assert find_leaks(scenario.node, APP) == [DATA]
        assert httpx.get(scenario.node.address(APP)).text == f"{word}\n"

    return check


def assert_stopped(scenario: Scenario) -> None:
    assert scenario.deployments == [(cause, "succeeded") for cause in scenario.causes]
    assert_no_run_failed(scenario)
    assert scenario.status == "stopped"
    assert objects(scenario) == [DATA]


def assert_deleted(scenario: Scenario) -> None:
    assert scenario.node.api("GET", f"/api/v1/apps/{APP}").status_code == 404
    assert list_engine_objects(scenario.node.docker_url, APP) == []
    assert find_leaks(scenario.node, APP) == []
    until(lambda: not [name for name in secrets(scenario) if APP in name], "its certificate's key is gone, too")
    assert_no_run_failed(scenario)


def remove_provider(scenario: Scenario) -> None:
    scenario.request("DELETE", "/api/v1/providers/second")
    assert not is_provider_active(scenario)


def objects(scenario: Scenario) -> list[str]:
    """Return the engine objects except images."""
    return [name for name in list_engine_objects(scenario.node.docker_url, APP) if ":" not in name]


def secrets(scenario: Scenario) -> list[str]:
    found: list[str] = scenario.node.api("GET", "/api/v1/secrets").json()["names"]
    return found


STAGES = (
    Stage(
        begin=lambda scenario: scenario.node.start(),
        ends=lambda scenario: scenario.node.is_responding,
        check=assert_no_duplicate_servers,
        points=("temporal.started",),
    ),
    Stage(create_app, is_imported, assert_idle, ("app.created", "source.fetched", "import_source.done")),
    Stage(
        begin=lambda scenario: scenario.change("deploy"),
        ends=has_ended,
        check=serves("one"),
        points=(
            *("run.started", "deployment.begun", "analyze_source.done", "envoy.started"),
            *("revision.saved", "secret.generated", "port.claimed", "capacity.reserved", "prepare_change.done"),
            *("ensure_watch.done", "image.built", "build_image.done", "network.created", "serve_app.done"),
            *("instance.intended", "volume.created", "container.created", "container.started"),
            *("instance.recorded", "instance.ready", "deploy_instance.done"),
            *("deployment.finished", "revision.running", "finish_change.done"),
        ),
    ),
    Stage(
        begin=deploy_new_commit,
        ends=has_ended,
        check=serves("two"),
        points=(*("instance.drained", "container.stopped", "container.removed", "remove_instance.done"),),
    ),
    Stage(
        kill_container,
        is_restarted,
        serves("two"),
        ("instance.suspended", "instance.restarted", "restart_instance.done"),
    ),
    Stage(remove_container, has_ended, serves("two"), ("start_change.done",)),
    Stage(add_domain, is_domain_ready, serves("two"), ("key.stored", "certificate.recorded")),
    Stage(
        begin=lambda scenario: scenario.change("scale", {"replicas": {"web": MIN_BATCH_SIZE + 1}}),
        ends=has_ended,
        check=serves("two", MIN_BATCH_SIZE + 1),
        points=("execute_batch.done",),
    ),
    Stage(
        begin=lambda scenario: scenario.change("stop"),
        ends=has_ended,
        check=assert_stopped,
        points=("services.closed", "network.removed", "release_provider.done"),
    ),
    Stage(
        begin=lambda scenario: scenario.change("delete"),
        ends=lambda scenario: scenario.node.api("GET", f"/api/v1/apps/{APP}").status_code == 404,
        check=assert_deleted,
        points=(
            *("volume.removed", "sources.deleted", "images.deleted", "delete_source.done"),
            "app.deleted",
        ),
    ),
    Stage(add_provider, is_provider_active, remove_provider, ("provider.registered",)),
)


@pytest.fixture(scope="module")
def scenario(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Scenario]:
    place = tmp_path_factory.mktemp("life")
    faults = place / "faults"
    faults.mkdir()
    db = worker("db", volumes="{data: /data}", secrets="{PASSWORD: db/password}")
    source = repository(place / "source", web__Dockerfile=DOCKERFILE)
    source.write("iarnet.yaml", render_manifest(db) + WEB).commit()
    ports = {"IARNET_GATEWAY__HTTP_PORT": str(find_free_port()), "IARNET_GATEWAY__HTTPS_PORT": str(find_free_port())}
    made = NodeProcess(place / "node", docker_url, extra={"IARNET_FAULTS": str(faults), **ports})
    with sweeping_client(docker_url, made.name) as engine:
        try:
            yield Scenario(made, source, engine, faults)
        finally:
            made.cleanup()


@pytest.fixture(scope="module")
def outcomes() -> dict[int, Exception | None]:
    return {}


@pytest.mark.parametrize("point", [point for stage in STAGES for point in stage.points])
def test_recovers_from_crash_at_fault_point(
    scenario: Scenario, outcomes: dict[int, Exception | None], point: str
) -> None:
    for number, stage in enumerate(STAGES):
        if number not in outcomes:
            outcomes[number] = run_stage(scenario, stage)
        if point in stage.points:
            if wrong := outcomes[number]:
                raise AssertionError(f"killed at {', '.join(stage.points)}") from wrong
            return


@pytest.mark.main_path
def test_every_point_is_visited() -> None:
    """Those of the other features are visited by their own tests."""
    on_docker = [
        point
        for point in FAULT_POINTS
        if not point.startswith(
            (
                "alert.",
                "setting.",
                "kubernetes.",
                "task.",
                "volume-copy.",
                "backup.",
                "helper.",
                "machine.",
                "move.",
                "binding.",
                "push.",
                "preview.",
                "rollout.",
            )
        )
    ]
    assert Counter(on_docker) == Counter(point for stage in STAGES for point in stage.points)
