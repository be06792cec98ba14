"""Deployments resume after `kill -9` without repeating completed work."""

import json
import re
import signal
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import docker
import httpx
import psutil
import pytest

from tests.support.node.busybox import application, component, render_manifest, server, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.resume_time import measure_resume_s
from tests.support.providers.docker_engine import IMAGE, sweeping_client

SLOW = "sh -c 'while ! test -e /tmp/go; do sleep 0.1; done; exec httpd -f -p 8080 -h /tmp'"
"""Becomes ready only when `/tmp/go` exists."""


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


def containers(engine: docker.APIClient, app: str) -> dict[str, tuple[str, str]]:
    """Name -> (the engine's ID, when it was started), of everything that carries the app's label."""
    found = engine.containers(all=True, filters={"label": f"iarnet.app={app}"})
    seen = (engine.inspect_container(each["Id"]) for each in found)
    return {each["Config"]["Labels"]["iarnet.name"]: (each["Id"], each["State"]["StartedAt"]) for each in seen}


def is_running(engine: docker.APIClient, name: str) -> bool:
    try:
        id = find_container(engine, name)
        return bool(id and engine.inspect_container(id)["State"]["Running"])
    except docker.errors.NotFound:
        return False


def release_instance(engine: docker.APIClient, name: str) -> None:
    engine.exec_start(engine.exec_create(find_container(engine, name), ["touch", "/tmp/go"])["Id"])


def wait_for_deployment(node: NodeProcess, app: str) -> Any:
    def look() -> Any:
        deployment = node.api("GET", f"/api/v1/apps/{app}").json()["deployment"]
        return deployment if deployment and deployment["status"] != "running" else None

    return until(look, f"the change of {app} ends")


def restart_node(node: NodeProcess, app: str, what: str) -> None:
    """Start the node again, and print how long the API and the change took to resume."""
    began = datetime.now(UTC)
    answered_s = node.up()
    resumed_s = measure_resume_s(node, app, began)
    print(f"{what}: the API answered after {answered_s:.2f} s, the change went on after {resumed_s:.2f} s")


@pytest.mark.main_path
def test_resumes_after_kill_while_component_starts(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    slow = component("web", SLOW, kind="web", ports="[8080]", publish="true", needs="[first]")
    source = application(repositories / "starting", worker("first"), slow)
    running.ok("deploy", source.url, "--name", "starting", "--detach")
    until(lambda: is_running(engine, "iarnet-starting-web-r1-0"), "the slow one starts")
    assert re.search(r"web +web +starting ", running.ok("status", "starting").out)
    before = containers(engine, "starting")
    running.kill()
    restart_node(running, "starting", "killed while a component started")
    release_instance(engine, "iarnet-starting-web-r1-0")
    assert wait_for_deployment(running, "starting")["status"] == "succeeded"
    assert containers(engine, "starting") == before, "no second container, none restarted"
    assert httpx.get(running.address("starting") + "/go").is_success


def test_killed_node_restarts_itself(
    tmp_path: Path, repositories: Path, docker_url: str, engine: docker.APIClient
) -> None:
    source = application(repositories / "itself", component("web", SLOW, kind="web", ports="[8080]"))
    with run_node(tmp_path, docker_url, IARNET_RESPAWN="true") as running:
        running.ok("deploy", source.url, "--name", "itself", "--detach")
        until(lambda: is_running(engine, "iarnet-itself-web-r1-0"), "it starts")
        before = containers(engine, "itself")
        began = datetime.now(UTC)
        psutil.Process(running.pid).kill()
        print(f"the change went on after {measure_resume_s(running, 'itself', began):.2f} s")
        release_instance(engine, "iarnet-itself-web-r1-0")
        until(lambda: running.is_responding, "its API answers")
        assert wait_for_deployment(running, "itself")["status"] == "succeeded"
        assert containers(engine, "itself") == before
        assert running.down() == 0


def test_resumes_after_kill_between_components(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """The node is killed after one component is done and before the next starts."""
    slow = component("second", SLOW, kind="web", ports="[8080]", needs="[first]")
    third = worker("third", needs="[second]")
    source = application(repositories / "between", worker("first"), slow, third)
    running.ok("deploy", source.url, "--name", "between", "--detach")
    until(lambda: is_running(engine, "iarnet-between-second-r1-0"), "the second one starts")
    before = containers(engine, "between")
    assert "iarnet-between-third-r1-0" not in before
    running.kill()
    release_instance(engine, "iarnet-between-second-r1-0")
    restart_node(running, "between", "killed between two components")
    assert wait_for_deployment(running, "between")["status"] == "succeeded"
    after = containers(engine, "between")
    assert after.keys() == before.keys() | {"iarnet-between-third-r1-0"}
    assert {name: after[name] for name in before} == before


def test_resumes_after_kill_during_build(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    app = f"building-{running.name}"
    dockerfile = f"FROM {IMAGE}\nRUN echo {running.name} && sleep 6\nCMD httpd -f -p 8080 -h /etc\nEXPOSE 8080\n"
    source = application(repositories / "building", worker("other"))
    source.write("web/Dockerfile", dockerfile)
    built = "web", "  web: {build: web, dockerfile: Dockerfile, kind: web, ports: [8080], publish: true}\n"
    source.write("iarnet.yaml", render_manifest(worker("other"), built)).commit()
    begun = json.loads(running.ok("--json", "deploy", source.url, "--name", app, "--detach").out)

    def builds() -> bool:
        progress = running.api("GET", begun["follow"]).json()
        return any(row["phase"] == "building" for row in progress["components"])

    until(builds, "the image is being built")
    until(lambda: is_running(engine, f"iarnet-{app}-other-r1-0"), "the other one runs meanwhile")
    before = containers(engine, app)
    running.kill()
    restart_node(running, app, "killed during a build")
    assert wait_for_deployment(running, app)["status"] == "succeeded"
    after = containers(engine, app)
    assert after.keys() == before.keys() | {f"iarnet-{app}-web-r1-0"}
    assert {name: after[name] for name in before} == before
    assert httpx.get(running.address(app) + "/passwd").is_success


def test_graceful_shutdown_leaves_only_the_gateway_and_resumes(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    source = application(repositories / "stopped", component("web", SLOW, kind="web", ports="[8080]"))
    running.ok("deploy", source.url, "--name", "stopped", "--detach")
    until(lambda: is_running(engine, "iarnet-stopped-web-r1-0"), "it starts")
    before = containers(engine, "stopped")
    assert running.process
    gateway = json.loads((running.data / "gateway" / "process.json").read_text())["pid"]
    children = [p for p in psutil.Process(running.process.pid).children(recursive=True) if p.pid != gateway]
    temporal = psutil.Process(json.loads((running.data / "temporal" / "temporal.json").read_text())["pid"])
    began = time.monotonic()
    assert running.down() == 0
    print(f"a clean stop with a deployment under way took {time.monotonic() - began:.2f} s")
    assert not [p for p in (*children, temporal) if p.is_running() and p.status() != psutil.STATUS_ZOMBIE]
    running.up()
    release_instance(engine, "iarnet-stopped-web-r1-0")
    assert wait_for_deployment(running, "stopped")["status"] == "succeeded"
    assert containers(engine, "stopped") == before


def test_restarts_embedded_temporal(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    source = application(repositories / "temporal", component("web", SLOW, kind="web", ports="[8080]"))
    running.ok("deploy", source.url, "--name", "temporal", "--detach")
    until(lambda: is_running(engine, "iarnet-temporal-web-r1-0"), "it starts")
    before = containers(engine, "temporal")
    record = running.data / "temporal" / "temporal.json"
    first = json.loads(record.read_text())
    psutil.Process(first["pid"]).send_signal(signal.SIGKILL)

    def another() -> dict[str, int]:
        now: dict[str, int] = json.loads(record.read_text() or "{}")
        return now if now.get("pid") != first["pid"] else {}

    until(another, "another server runs")
    release_instance(engine, "iarnet-temporal-web-r1-0")
    until(lambda: running.api("GET", "/api/v1/apps/temporal").status_code == 200, "the API answers")
    assert wait_for_deployment(running, "temporal")["status"] == "succeeded"
    assert containers(engine, "temporal") == before
    running.ok("apps", "stop", "temporal")


def test_resumes_after_killing_node_and_temporal(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    source = application(repositories / "both", component("web", SLOW, kind="web", ports="[8080]"))
    running.ok("deploy", source.url, "--name", "both", "--detach")
    until(lambda: is_running(engine, "iarnet-both-web-r1-0"), "it starts")
    before = containers(engine, "both")
    server_pid = json.loads((running.data / "temporal" / "temporal.json").read_text())["pid"]
    running.kill()
    psutil.Process(server_pid).send_signal(signal.SIGKILL)
    restart_node(running, "both", "killed with its Temporal")
    release_instance(engine, "iarnet-both-web-r1-0")
    assert wait_for_deployment(running, "both")["status"] == "succeeded"
    assert containers(engine, "both") == before


@pytest.mark.main_path
def test_rejects_second_node_on_same_data_directory(running: NodeProcess) -> None:
    assert running.process
    second = running.cli("--json", "up")
    assert second.code == 5
    error = json.loads(second.err)["error"]
    assert error["code"] == "AlreadyExists"
    assert str(running.process.pid) in error["message"]
    assert str(running.data) in error["message"]
    assert "data_dir" in error["hint"]
    assert running.api("GET", "/api/v1/apps").status_code == 200, "the first is not disturbed"


def test_three_kills_create_no_duplicates(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    slow = component("web", SLOW, kind="web", ports="[8080]", needs="[first]")
    source = application(repositories / "thrice", server("first", publish="false"), slow)
    running.ok("deploy", source.url, "--name", "thrice", "--detach")
    for _ in range(3):
        running.kill()
        running.up()
    until(lambda: is_running(engine, "iarnet-thrice-web-r1-0"), "the slow one starts")
    release_instance(engine, "iarnet-thrice-web-r1-0")
    assert wait_for_deployment(running, "thrice")["status"] == "succeeded"
    assert sorted(containers(engine, "thrice")) == ["iarnet-thrice-first-r1-0", "iarnet-thrice-web-r1-0"]
