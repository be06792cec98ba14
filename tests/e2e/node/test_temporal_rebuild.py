"""Health fails when workflows cannot start, and `iarnet node temporal rebuild` brings them back."""

import shutil
import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.e2e.node.test_crash import SLOW, containers, is_running, release_instance, wait_for_deployment
from tests.e2e.tasks.test_claims import describe_container
from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, component, server, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import describe_script, get_task, submit, wait_for_end, wait_for_output
from tests.support.ports import find_free_port
from tests.support.providers.devices import configure_gpus

COMMAND = "iarnet node temporal rebuild"


@pytest.fixture
def node(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    ports = {f"IARNET_GATEWAY__{name}_PORT": str(find_free_port()) for name in ("HTTP", "HTTPS")}
    settings = {"IARNET_FAULTS": str(tmp_path), **ports, **configure_gpus(tmp_path / "gpus", 1)}
    with run_node(tmp_path / "node", docker_url, **settings) as running:
        yield running


def assert_unhealthy(node: NodeProcess) -> None:
    until(lambda: node.api("GET", "/api/health").status_code == 503, "the health check fails")
    (check,) = (each for each in node.cli("--json", "doctor").json["checks"] if each["name"] == "workflows")
    assert (check["state"], COMMAND in check["fix"]) == ("fail", True)


def assert_start_refused(node: NodeProcess, reason: str) -> None:
    node.log.write_text("")
    node.start()
    until(lambda: node.is_dead, "the node exits")
    output = " ".join(node.log.read_text().split())
    assert (reason in output, COMMAND in output, "Traceback" in output) == (True, True, False), output


def list_open(node: NodeProcess) -> set[str]:
    runs = node.temporal("workflow", "list", "--query", "ExecutionStatus = 'Running'", "-o", "json").json
    schedules = node.temporal("schedule", "list", "-o", "json").json
    return {run["execution"]["workflowId"] for run in runs} | {each["scheduleId"] for each in schedules}


@pytest.mark.main_path
def test_deprecated_namespace_is_reported_and_rebuilt(node: NodeProcess, repositories: Path) -> None:
    node.ok("deploy", application(repositories / "disabled", worker("one")).url, "--name", "disabled")
    before = node.instances("disabled")
    with httpx.Client(transport=httpx.HTTPTransport(uds=str(node.temporal_sockets.ui))) as ui:
        ui.post(
            "http://localhost/api/v1/namespaces/iarnet/update",
            json={"updateInfo": {"state": "NAMESPACE_STATE_DEPRECATED"}},
            headers={"Cookie": "_csrf=x", "X-CSRF-Token": "x"},
        ).raise_for_status()
    assert_unhealthy(node)
    start = ("workflow", "start", "--type", "Unused", "--task-queue", "unused")
    until(lambda: node.temporal(*start).code, "Temporal's cache has the new state")
    refused = node.api("POST", "/api/v1/apps/disabled/stop", {})
    assert (refused.status_code, "iarnet doctor" in refused.json()["hint"]) == (503, True), refused.text
    assert "iarnet down" in node.cli("node", "temporal", "rebuild").err
    assert node.down() == 0
    assert_start_refused(node, "deprecated")

    assert (Path(node.ok("--json", "node", "temporal", "rebuild").json["old_database"]) / "temporal.db").exists()
    node.up()
    assert node.instances("disabled") == before
    node.ok("apps", "stop", "disabled")


def test_deleted_namespace_fails_the_health_check(node: NodeProcess) -> None:
    assert node.temporal("operator", "namespace", "delete", "--yes").code == 0
    assert_unhealthy(node)
    node.down()
    node.ok("node", "temporal", "rebuild")
    node.up()


def test_health_check_writes_rarely_and_notices_an_unwritable_database(node: NodeProcess) -> None:
    with closing(sqlite3.connect(node.data / "temporal" / "temporal.db")) as database:
        query = "SELECT count(*) FROM executions WHERE workflow_id LIKE 'health.%'"
        began, before = time.monotonic(), database.execute(query).fetchone()[0]
        assert before
        assert all(node.api("GET", "/api/health").is_success for _ in range(200))
        assert database.execute(query).fetchone()[0] - before <= 1 + (time.monotonic() - began) / 30
        database.execute("BEGIN IMMEDIATE")
        assert_unhealthy(node)
    until(lambda: node.is_responding, "the node is healthy again")


def test_damaged_database_is_reported_and_kept(node: NodeProcess) -> None:
    node.down()
    file = node.data / "temporal" / "temporal.db"
    with closing(sqlite3.connect(file)) as database:
        database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    intact = file.read_bytes()
    half = len(intact) // 2
    for content in (b"", b"x" * 9000, intact[:half], intact[:half] + b"x" * half):
        file.write_bytes(content)
        assert_start_refused(node, "database is damaged.")
    aside = Path(node.ok("--json", "node", "temporal", "rebuild").json["old_database"])
    assert (aside / "temporal.db").read_bytes() == content
    node.up()


def test_work_resumes_after_the_database_is_lost(node: NodeProcess, repositories: Path, docker_url: str) -> None:
    def get(path: str) -> Any:
        return node.api("GET", f"/api/v1/{path}").raise_for_status().json()

    engine = docker.APIClient(docker_url)
    untouched = server(schedules='{tick: {cron: "0 0 1 1 *", command: "true"}}')
    for app, each in (
        ("untouched", untouched),
        ("staged", server()),
        ("halfway", component("web", "httpd -f -p 8080", ports="[8080]")),
    ):
        node.ok("deploy", application(repositories / app, each).url, "--name", app)
    node.ok("domains", "create", "-a", "untouched", "untouched.localhost", "web")
    node.ok(
        "deploy",
        "staged",
        "--set",
        "web.env.A=2",
        "--set",
        "*.rollout.strategy=blue-green",
        "--set",
        "*.rollout.keep=1s",
    )
    (task,) = submit(node, describe_script("echo ready; while ! test -e /tmp/go; do sleep 0.2; done"))
    wait_for_output(node, task, "ready")
    spec = {"container": describe_container("sleep 86400", 1, "")}
    claim = node.api("POST", "/api/v1/claims", {"spec": spec}).raise_for_status().json()["id"]
    until(lambda: get(f"claims/{claim}")["status"]["phase"] == "Running", "the claim runs")
    until(lambda: any(id.endswith("untouched.tick") for id in list_open(node)), "the schedule exists")
    expected = {id for id in list_open(node) if not id.startswith(("change.", "reconcile"))}
    assert {id.split(".")[0] for id in expected} >= {"watch", "certificate", "rollout", "task", "provider"}
    (claim_workflow,) = (id for id in expected if id.endswith(claim))
    node.ok("deploy", "halfway", "--detach", "--set", f"web.command={SLOW}")
    until(lambda: is_running(engine, "iarnet-halfway-web-r2-0"), "the deployment is under way")
    before = {app: containers(engine, app) for app in ("untouched", "staged")}

    shutil.rmtree(node.data / "temporal")
    assert_unhealthy(node)
    node.kill()
    assert_start_refused(node, "database is missing")
    node.ok("node", "temporal", "rebuild")
    node.up()

    until(lambda: list_open(node) >= expected, f"these are open again: {expected}", 120)
    assert {app: containers(engine, app) for app in before} == before
    engine.kill(find_container(engine, "iarnet-untouched-web-r1-0"))
    until(lambda: containers(engine, "untouched") != before["untouched"], "the instance is healed")

    wait_for_deployment(node, "halfway")
    assert [each["status"] for each in get("apps/halfway/deployments")["deployments"]] == [
        "succeeded",
        "failed",
        "succeeded",
    ]
    assert list(containers(engine, "halfway")) == ["iarnet-halfway-web-r1-0"]
    node.ok("retry", "halfway", "--detach")
    (retried,) = until(lambda: node.instances("halfway").keys() - {"iarnet-halfway-web-r1-0"}, "the retry starts")
    until(lambda: is_running(engine, retried), "its instance runs")
    release_instance(engine, retried)
    assert wait_for_deployment(node, "halfway")["status"] == "succeeded"

    node.ok("deployments", "rollouts", "promote", "-a", "staged")
    until(lambda: list(node.instances("staged")) == ["iarnet-staged-web-r2-0"], "the rollout is complete", 120)
    release_instance(engine, get_task(node, task)["attempts"][0]["instance"])
    finished = wait_for_end(node, task)
    assert (finished["state"], len(finished["attempts"])) == ("succeeded", 1)
    node.api("POST", f"/api/v1/claims/{claim}/stop").raise_for_status()
    until(lambda: claim_workflow not in list_open(node), "the claim has stopped")


@pytest.mark.timeout(600)
def test_interrupted_backup_and_rotation_leave_nothing_broken(node: NodeProcess, repositories: Path) -> None:
    def lose_temporal_at(point: str, path: str, body: dict[str, Any]) -> None:
        Path(node.extra["IARNET_FAULTS"], point).touch()
        node.api("POST", f"/api/v1/{path}", body).raise_for_status()
        until(lambda: node.is_dead, f"the node has reached {point}", 200)
        node.ok("node", "temporal", "rebuild")
        node.up()

    def run_script(script: str) -> str:
        return node.cli("exec", "-a", "diary", "client", "--", "sh", "-c", script).out

    require_restic()
    client = worker("client", volumes="{data: /data}", stop_grace_period="0s")
    node.ok("deploy", application(repositories / "diary", client).url)
    run_script("echo entry > /data/page; (while sleep 1; do touch /data/page; done) > /dev/null 2>&1 &")
    lose_temporal_at("backup.frozen", "backups", {"app": "diary"})
    until(lambda: "entry" in run_script("cat /data/page"), "the frozen instance runs again", 120)

    wait_for_deployment(node, "diary")
    node.ok("resources", "create", "redis", "pages")
    node.ok("resources", "bind", "-a", "diary", "pages")
    before = run_script("echo $REDIS_PASSWORD")
    lose_temporal_at("instance.intended", "resources/pages/rotate", {})
    sign_in = r'(printf "AUTH $REDIS_PASSWORD\r\n"; sleep 1) | nc $REDIS_HOST $REDIS_PORT'
    until(lambda: "+OK" in run_script(sign_in), "the application can sign in", 180)
    assert run_script("echo $REDIS_PASSWORD") != before
