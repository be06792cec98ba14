"""Remote engines as providers, and nodes without a local engine."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.support.node.busybox import application, component, server, worker
from tests.support.node.command_line import CommandResult
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import PROGRAMS, NodeProcess, until
from tests.support.node.repository import repository
from tests.support.node.tasks import (
    WRITE_FILES,
    WRITTEN_FILES,
    describe_script,
    read_downloads,
    submit,
    wait_for_output,
)
from tests.support.node.threaded_relay import ThreadedRelay, run_relay
from tests.support.providers.docker_engine import sweeping_client
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls

KEY = "keys/box"


class TlsEngine:
    """An engine behind mutual TLS."""

    def __init__(self, directory: Path, wire: ThreadedRelay, authority: CertificateAuthority) -> None:
        self.directory, self.wire = directory, wire
        self.url = f"tcp://127.0.0.1:{wire.port}"
        self.signed("", authority)

    def signed(self, prefix: str, authority: CertificateAuthority) -> tuple[str, str]:
        """Write a client certificate and key from this CA, and return them."""
        certificate, key = authority.issue("node")
        self.write(f"{prefix}ca.pem", authority.pem)
        self.write(f"{prefix}cert.pem", certificate)
        self.write(f"{prefix}key.pem", key)
        return certificate, key

    def write(self, name: str, text: str) -> None:
        (self.directory / name).write_text(text)

    def add(self, running: NodeProcess, name: str, *, prefix: str = "", secret: str = KEY) -> CommandResult:
        files = (f"ca_cert=@{self.directory}/{prefix}ca.pem", f"client_cert=@{self.directory}/{prefix}cert.pem")
        values = [word for file in files for word in ("--config-value", file)]
        return running.cli(
            "--json", "providers", "create", name, self.url, *values, "--secret", f"client_key={secret}"
        )


@pytest.fixture(scope="module")
def box(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[TlsEngine]:
    directory, authority = tmp_path_factory.mktemp("box"), CertificateAuthority()
    served = directory / "served"
    served.mkdir()
    with run_relay(docker_url, mutual_tls(authority, served)) as wire:
        yield TlsEngine(directory, wire, authority)


@pytest.fixture(scope="module")
def engineless(tmp_path_factory: pytest.TempPathFactory, docker_url: str, box: TlsEngine) -> Iterator[NodeProcess]:
    """A node without a local engine, with the key of a remote one."""
    with without_engine(tmp_path_factory.mktemp("node"), docker_url, "none") as running:
        store_key(running, box)
        yield running


@contextmanager
def without_engine(directory: Path, docker_url: str, host: str) -> Iterator[NodeProcess]:
    """Run a node without a local engine; `docker_url` is cleaned up afterwards."""
    made = NodeProcess(directory, host)
    with sweeping_client(docker_url, made.name):
        try:
            made.up()
            yield made
        finally:
            made.cleanup()


def test_a_wrong_certificate_or_key_registers_nothing(engineless: NodeProcess, box: TlsEngine) -> None:
    _, key = box.signed("wrong-", CertificateAuthority())
    store_secret(engineless, "keys/wrong", key)
    stranger = parse_error(box.add(engineless, "stranger", prefix="wrong-", secret="keys/wrong"))
    assert (stranger["code"], stranger["where"]) == ("ProviderUnavailable", "stranger")
    assert "certificate" in stranger["message"].lower()
    assert "certificate" in stranger["hint"]
    mixed = parse_error(box.add(engineless, "mixed", secret="keys/wrong"))
    assert mixed["code"] in ("ProviderUnavailable", "InvalidInput")
    assert parse_error(box.add(engineless, "keyless", secret="keys/none"))["code"] == "NotFound"
    assert parse_error(box.add(engineless, "local-docker"))["code"] == "InvalidInput"
    dark = engineless.cli(
        "--json", "providers", "create", "dark", "tcp://127.0.0.1:1", "--config-value", "insecure=true"
    )
    assert parse_error(dark)["code"] == "ProviderUnavailable"
    names = {"stranger", "mixed", "keyless", "local-docker", "dark"}
    assert not names & list_providers(engineless).keys()
    engineless.ok("env", "secrets", "rm", "keys/wrong", "--yes")


def test_nothing_can_be_placed_before_there_is_a_provider(engineless: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "ashore", worker("one"))
    failed = engineless.cli("--json", "deploy", source.url, "--name", "ashore")
    assert failed.code != 0
    progress = engineless.api("GET", "/api/v1/apps/ashore").json()
    error = progress["deployment"]["failure"]
    assert error["code"] == "InsufficientCapacity"
    assert "providers create" in error["hint"]
    engineless.ok("apps", "rm", "ashore", "--yes")


@pytest.mark.main_path
def test_application_life_cycle_on_remote_engine(
    engineless: NodeProcess, box: TlsEngine, repositories: Path, docker_url: str
) -> None:
    added = box.add(engineless, "box")
    assert added.code == 0, added.err
    assert parse_error(box.add(engineless, "box"))["code"] == "AlreadyExists"
    health = engineless.ok("--json", "providers", "test", "box").json
    assert health["reachable"]
    state = until(
        lambda: list_providers(engineless)["box"]["status"] == "active" and list_providers(engineless)["box"],
        "it is there",
    )
    assert state["info"]["origin"] == "external"
    assert state["capacity"]["total"]["memory_bytes"] > 0

    source = application(repositories / "afar", server())
    engineless.ok("deploy", source.url, "--name", "afar")
    assert engineless.api("GET", "/api/v1/apps/afar/instances").json()["instances"][0]["provider_id"] == "box"
    assert httpx.get(engineless.address("afar")).text == "ok\n"
    assert "box" in engineless.ok("deployments", "why", "afar", "-c", "web").out

    held = parse_error(engineless.cli("--json", "providers", "rm", "box", "--yes"))
    assert (held["code"], held["message"]) == ("Conflict", "Provider box is still running afar.")
    assert list_providers(engineless)["box"]["status"] == "active"

    engineless.ok("apps", "rm", "afar", "--yes")
    assert list_engine_objects(docker_url, "afar") == []
    engineless.ok("providers", "rm", "box", "--yes")
    assert "box" not in list_providers(engineless)
    assert parse_error(engineless.cli("--json", "providers", "rm", "box", "--yes"))["code"] == "NotFound"


def test_a_node_without_an_engine_builds_on_a_provider(
    engineless: NodeProcess, box: TlsEngine, repositories: Path, docker_url: str
) -> None:
    assert box.add(engineless, "builder").code == 0
    dockerfile = 'FROM busybox:stable\nRUN echo afar > /built\nCMD ["sleep", "1000"]\n'
    source = repository(repositories / "built", Dockerfile=dockerfile)
    engineless.ok("deploy", source.url, "--name", "built")
    assert engineless.ok("exec", "-a", "built", "web", "cat", "/built").out.strip() == "afar"
    engineless.ok("apps", "rm", "built", "--yes")
    assert list_engine_objects(docker_url, "built") == []
    code, output = repository(repositories / "exp", Dockerfile="FROM busybox:stable\n"), repositories / "results"
    engineless.ok("run", "--output", str(output), code.url, "sh", "-c", WRITE_FILES)
    assert read_downloads(output) == WRITTEN_FILES
    engineless.ok("providers", "rm", "builder", "--yes")


def test_provider_that_runs_a_task_is_not_removed(engineless: NodeProcess, box: TlsEngine) -> None:
    assert box.add(engineless, "box").code == 0
    until(lambda: list_providers(engineless)["box"]["status"] == "active", "the provider is active")
    (task,) = submit(engineless, describe_script("echo ready; sleep 1000", stop_grace_period_s=0))
    wait_for_output(engineless, task, "ready")
    held = parse_error(engineless.cli("--json", "providers", "rm", "box", "--yes"))
    assert f"iarnet tasks stop {task}" in held["hint"]
    engineless.ok("tasks", "stop", task)
    engineless.ok("providers", "rm", "box", "--yes")


def test_unreachable_provider_can_be_removed(engineless: NodeProcess, repositories: Path, docker_url: str) -> None:
    with run_relay(docker_url) as wire:
        url = f"tcp://127.0.0.1:{wire.port}"
        engineless.ok("providers", "create", "burnt", url, "--config-value", "insecure=true")
        engineless.ok("deploy", application(repositories / "ash", worker("one")).url, "--name", "ash")
        wire.cut()
        engineless.ok("providers", "rm", "burnt", "--yes")
    assert list_providers(engineless) == {}
    assert engineless.instances("ash") == {}
    engineless.ok("apps", "rm", "ash", "--yes")


def test_readded_provider_keeps_its_instances(engineless: NodeProcess, repositories: Path, docker_url: str) -> None:
    """Removed while unreachable and added again: nothing restarts and no job is rerun."""
    job = component("seed", "sh -c 'echo seeded'", kind="job", health="none")
    source = application(repositories / "embers", server(needs="[seed]"), job)
    with run_relay(docker_url) as wire, sweeping_client(docker_url, "nobody") as engine:
        add = ("providers", "create", "phoenix", f"tcp://127.0.0.1:{wire.port}", "--config-value", "insecure=true")
        engineless.ok(*add)
        engineless.ok("deploy", source.url, "--name", "embers")
        before = start_times(engine, "embers")
        wire.cut()
        engineless.ok("providers", "rm", "phoenix", "--yes")
        assert engineless.instances("embers") == {}
        wire.restore()
        engineless.ok(*add)
        until(lambda: engineless.instances("embers").keys() == before.keys(), "all of it is known again")
        until(lambda: engineless.api("GET", "/api/v1/apps/embers").json()["addresses"], "it is published again")
        until(lambda: httpx.get(engineless.address("embers")).text == "ok\n", "it receives traffic again")
        assert start_times(engine, "embers") == before
        # The healing change still holds the application while it verifies the instances.
        until(lambda: engineless.cli("apps", "rm", "embers", "--yes").code == 0, "it is deleted after the healing")
        engineless.ok("providers", "rm", "phoenix", "--yes")


def test_a_provider_whose_secret_is_gone_comes_back_with_it(
    engineless: NodeProcess, repositories: Path, docker_url: str, box: TlsEngine
) -> None:
    """The node starts without the secret, reports it, and reconnects when it is stored again."""
    assert box.add(engineless, "lost").code == 0
    engineless.ok("deploy", application(repositories / "kept", server()).url, "--name", "kept")
    url = engineless.address("kept")
    engineless.ok("env", "secrets", "rm", KEY, "--yes", "--force")
    assert engineless.down() == 0
    engineless.up()
    state = list_providers(engineless)["lost"]
    assert (state["status"], KEY in state["health"]["problem"]) == ("unreachable", True)
    tried = engineless.cli("--json", "providers", "test", "lost")
    assert (tried.code, KEY in tried.json["problem"]) == (1, True)
    assert httpx.get(url).text == "ok\n"
    store_key(engineless, box)
    until(lambda: list_providers(engineless)["lost"]["status"] == "active", "it reconnects")
    engineless.ok("apps", "rm", "kept", "--yes")
    assert list_engine_objects(docker_url, "kept") == []


def test_an_engine_that_comes_up_later_is_found(tmp_path: Path, repositories: Path, docker_url: str) -> None:
    """No restart is needed to place and build on it, and nothing is placed on it once it is disabled."""
    socket_path = tmp_path / "docker.sock"
    with without_engine(tmp_path / "node", docker_url, f"unix://{socket_path}") as running:
        state = list_providers(running)["local-docker"]
        assert (state["status"], str(socket_path) in state["health"]["problem"]) == ("unreachable", True)
        assert state["health"]["hint"]
        doctor = {c["name"]: c for c in running.cli("doctor", "--json").json["checks"]}
        assert doctor["docker"]["state"] == "fail"
        assert "No Docker engine is reachable" in running.log.read_text()
        dockerfile = "FROM busybox:stable\nRUN mkdir /w && echo late > /w/index.html\nEXPOSE 8080\n"
        dockerfile += 'CMD ["httpd", "-f", "-p", "8080", "-h", "/w"]\n'
        source = repository(repositories / "late", Dockerfile=dockerfile)
        assert running.cli("deploy", source.url, "--name", "late").code != 0
        failure = running.api("GET", "/api/v1/apps/late").json()["deployment"]["failure"]
        assert (failure["code"], "local-docker" in failure["message"]) == ("InsufficientCapacity", True)
        assert "Start Docker" in failure["hint"]

        socket_path.symlink_to(docker_url.removeprefix("unix://"))
        until(lambda: list_providers(running)["local-docker"]["status"] == "active", "the engine is found")
        running.ok("retry", "late")
        assert httpx.get(running.address("late")).text == "late\n"
        running.ok("apps", "rm", "late", "--yes")
        assert list_engine_objects(docker_url, "late") == []

        running.down()
        running.extra["IARNET_DOCKER__HOST"] = "none"
        running.up()
        assert running.cli("deploy", source.url, "--name", "unplaced").code != 0
        failure = running.api("GET", "/api/v1/apps/unplaced").json()["deployment"]["failure"]
        assert (failure["code"], "local Docker engine is disabled" in failure["message"]) == (
            "InsufficientCapacity",
            True,
        )


def test_k8s_mode_without_cluster_is_rejected(tmp_path: Path) -> None:
    never = NodeProcess(tmp_path, "none")
    refusal = parse_error(never.cli("--json", "up", "--mode", "k8s"))
    assert (refusal["code"], refusal["where"]) == ("PrerequisiteMissing", "mode")
    assert "does not run in a pod" in refusal["message"]
    assert not never.data.exists()


def start_times(engine: docker.APIClient, app: str) -> dict[str, str]:
    """Return each instance's last start time."""
    found = engine.containers(all=True, filters={"label": f"iarnet.app={app}"})
    each = {container["Labels"]["iarnet.name"]: engine.inspect_container(container["Id"]) for container in found}
    return {name: str(container["State"]["StartedAt"]) for name, container in each.items()}


def store_key(running: NodeProcess, box: TlsEngine) -> None:
    store_secret(running, KEY, (box.directory / "key.pem").read_text())


def store_secret(running: NodeProcess, name: str, value: str) -> None:
    command = [str(PROGRAMS / "iarnet"), "env", "secrets", "set", name]
    subprocess.run(command, env=running.environment, input=value, text=True, timeout=60, check=True)


def list_providers(running: NodeProcess) -> dict[str, Any]:
    return {state["info"]["id"]: state for state in running.api("GET", "/api/v1/providers").json()["providers"]}


def parse_error(done: CommandResult) -> dict[str, Any]:
    assert done.code not in (0, 2), done
    error: dict[str, Any] = json.loads(done.err.splitlines()[-1])["error"]
    assert error["hint"], error
    return error
