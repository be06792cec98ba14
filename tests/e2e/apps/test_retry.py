"""Failed deployments are explained, held or rolled back, and repaired without touching healthy components."""

from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.node.busybox import SERVE, application, server
from tests.support.node.engine import list_engine_objects
from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import Repository, repository

GOOD = "httpd -f -p 8080 -h /etc"
BROKEN = "sh -c 'echo reading the ledger; echo the ledger is torn >&2; exit 1'"
SILENT = "sleep 3600"
# `data` and `web` are healthy whatever `api` does; `api` needs `data`, nobody needs `api`.
APP = """
components:
  data:
    kind: cache
    image: busybox:stable
    command: httpd -f -p 6000 -h /etc
    ports: [6000/tcp]
  api:
    kind: api
    image: busybox:stable
    command: {command}
    ports: [8080]
    health: {{path: /hostname, start_period: 2s, interval: 1s}}
    env: {{MODE: plain}}
    needs: [data]
  web:
    kind: web
    image: busybox:stable
    command: httpd -f -p 8081 -h /etc
    ports: [8081]
    publish: true
"""


def create_source(folder: Path, command: str) -> Repository:
    return repository(folder, iarnet_DOT_yaml=APP.format(command=command))


def recommit(source: Repository, command: str) -> None:
    source.write("iarnet.yaml", APP.format(command=command)).commit()


def latest_deployment(running: NodeProcess, app: str) -> dict[str, Any]:
    return dict(running.api("GET", f"/api/v1/apps/{app}/deployments").json()["deployments"][0])


def describe_change(running: NodeProcess, app: str) -> dict[str, Any]:
    return dict(running.temporal("workflow", "describe", "--workflow-id", f"change.{app}", "-o", "json").json)


def last_failure(running: NodeProcess, app: str) -> dict[str, Any]:
    history = running.temporal("workflow", "show", "--workflow-id", f"change.{app}", "-o", "json").json
    return dict(history["events"][-1]["workflowExecutionFailedEventAttributes"]["failure"])


def other_containers(running: NodeProcess, app: str) -> dict[str, set[str]]:
    return {component: ids for component, ids in running.containers(app).items() if component != "api"}


def test_exited_component_is_explained_and_retry_resumes(
    running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    source = create_source(repositories / "torn", BROKEN)
    failed = running.cli("deploy", source.url, "--name", "torn")
    assert failed.code != 0
    assert "api" in failed.err
    assert "exited with code 1" in failed.err
    assert "the ledger is torn" in failed.err

    assert describe_change(running, "torn")["workflowExecutionInfo"]["status"] == "WORKFLOW_EXECUTION_STATUS_FAILED"
    failure = last_failure(running, "torn")
    assert failure["applicationFailureInfo"]["type"] == "InstanceExited"
    assert failure["applicationFailureInfo"]["nonRetryable"] is True
    assert failure["message"].startswith("InstanceExited: api exited with code 1")
    deployment = latest_deployment(running, "torn")
    assert (deployment["status"], deployment["failure"]["component"]) == ("failed", "api")
    assert {"reading the ledger", "the ledger is torn"} <= set(deployment["failure"]["log"])
    assert "retry" in deployment["failure"]["hint"]
    rows = {row["component"]: row["phase"] for row in deployment["progress"]["components"]}
    assert rows == {"data": "healthy", "api": "failed", "web": "healthy"}
    status = running.ok("status", "torn").out
    assert "failed" in status
    assert "the ledger is torn" in status

    kept = other_containers(running, "torn")
    assert set(kept) == {"data", "web"}
    assert set(running.containers("torn")) == {"data", "web"}, "what failed is not left half-way"
    assert httpx.get(f"{running.address('torn')}/hostname").is_success

    again = running.cli("retry", "torn")
    assert again.code == failed.code
    assert other_containers(running, "torn") == kept, "a retry that fails again leaves the rest alone, too"

    recommit(source, GOOD)
    running.ok("retry", "torn")
    assert set(running.containers("torn")) == {"data", "api", "web"}
    assert other_containers(running, "torn") == kept
    assert latest_deployment(running, "torn")["cause"] == "retry"
    running.ok("apps", "rm", "torn", "--yes", "--delete-data")
    assert list_engine_objects(docker_url, "torn") == []


@pytest.mark.main_path
def test_retry_with_override_changes_only_that_component(running: NodeProcess, repositories: Path) -> None:
    source = create_source(repositories / "silent", SILENT)
    failed = running.cli("deploy", source.url, "--name", "silent")
    assert failed.code != 0
    assert "did not become ready within 2 s" in failed.err
    failure = last_failure(running, "silent")
    assert failure["applicationFailureInfo"]["type"] == "NotReady"
    assert latest_deployment(running, "silent")["failure"]["component"] == "api"
    kept = other_containers(running, "silent")
    assert set(kept) == {"data", "web"}

    running.ok("retry", "silent", "--set", f"api.command={GOOD}")
    assert other_containers(running, "silent") == kept
    first = running.containers("silent")
    running.ok("retry", "silent", "--set", "api.env.MODE=fast")
    assert other_containers(running, "silent") == kept
    assert running.containers("silent")["api"] != first["api"], "the changed input concerns this one"
    assert latest_deployment(running, "silent")["cause"] == "retry"

    wrong = running.cli("retry", "silent", "--set", "api.health.port=9")
    assert wrong.code != 0
    assert latest_deployment(running, "silent")["failure"]["code"] == "NotReady"
    assert other_containers(running, "silent") == kept


@pytest.mark.main_path
def test_a_failed_second_revision_is_rolled_back_to_the_same_address(
    running: NodeProcess, repositories: Path
) -> None:
    source = create_source(repositories / "back", GOOD)
    running.ok("deploy", source.url, "--name", "back")
    before, address = running.containers("back"), running.address("back")

    recommit(source, BROKEN)
    failed = running.cli("deploy", "back")
    assert failed.code != 0
    deployment = latest_deployment(running, "back")
    assert (deployment["status"], deployment["failure"]["code"]) == ("rolled-back", "InstanceExited")
    rows = {row["component"]: row["phase"] for row in deployment["progress"]["components"]}
    assert rows["api"] == "failed"
    assert describe_change(running, "back")["workflowExecutionInfo"]["status"] == "WORKFLOW_EXECUTION_STATUS_FAILED"
    assert running.containers("back") == before, "the old one was never touched"
    app = running.api("GET", "/api/v1/apps/back").json()
    assert (app["status"], app["revision"]) == ("running", 1)
    assert running.address("back") == address
    assert httpx.get(f"{address}/hostname").is_success

    recommit(source, GOOD + " -v")
    running.ok("deploy", "back")
    assert other_containers(running, "back") == {name: ids for name, ids in before.items() if name != "api"}
    running.ok("rollback", "back")
    app = running.api("GET", "/api/v1/apps/back").json()
    assert (app["status"], app["revision"]) == ("running", 1)
    assert running.address("back") == address
    assert running.cli("rollback", "back", "--revision", "99").code == 4
    running.ok("apps", "stop", "back")
    refused = running.cli("retry", "back")
    assert refused.code == 5, "retrying must not start what was stopped"
    assert "stop" in refused.err


def test_a_replaced_component_comes_back_when_a_later_one_fails(running: NodeProcess, repositories: Path) -> None:
    """`web` is replaced before `api` fails, so the rollback must restore it at the same address."""
    source = create_source(repositories / "undo", GOOD)
    running.ok("deploy", source.url, "--name", "undo")
    address = running.address("undo")
    late = APP.replace("/etc\n    ports: [8081]", "/etc -v\n    ports: [8081]").replace(
        "needs: [data]", "needs: [web]"
    )
    source.write("iarnet.yaml", late.format(command=BROKEN)).commit()
    assert running.cli("deploy", "undo").code != 0
    deployment = latest_deployment(running, "undo")
    rows = {row["component"]: row["phase"] for row in deployment["progress"]["components"]}
    assert (deployment["status"], rows["web"], rows["api"]) == ("rolled-back", "rolled-back", "failed")
    assert set(running.containers("undo")) == {"data", "api", "web"}
    assert running.address("undo") == address
    assert httpx.get(f"{address}/hostname").is_success
    assert running.api("GET", "/api/v1/apps/undo").json()["revision"] == 1


def test_a_cancelled_first_deployment_leaves_nothing(
    running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    source = repository(repositories / "slow", iarnet_DOT_yaml=APP.format(command=SILENT).replace("2s", "300s"))
    running.ok("deploy", source.url, "--name", "slow", "--detach")
    _until_starting(running, "slow")
    running.ok("deployments", "cancel", "slow")
    _until_ended(running, "slow", "cancelled")
    assert running.containers("slow") == {}
    assert list_engine_objects(docker_url, "slow") in ([], ["iarnet-slow"]), (
        "at most the network, which goes with the app"
    )
    assert running.api("GET", "/api/v1/apps/slow").json()["status"] == "stopped"
    assert running.cli("deployments", "cancel", "slow").code == 5, "nothing is left to be cancelled"
    until(lambda: _status(running, "watch.slow") != "WORKFLOW_EXECUTION_STATUS_RUNNING", "nothing is watched")
    recommit(source, GOOD)
    running.ok("retry", "slow")
    assert set(running.containers("slow")) == {"data", "api", "web"}


def test_cancelled_second_revision_restores_the_first(running: NodeProcess, repositories: Path) -> None:
    source = create_source(repositories / "second", GOOD)
    running.ok("deploy", source.url, "--name", "second", "--set", "api.env.MODE=first")
    before = running.containers("second")
    source.write("iarnet.yaml", APP.format(command=SILENT).replace("2s", "300s")).commit()
    running.ok("deploy", "second", "--detach", "--set", "api.env.MODE=second", "--set", "api.replicas=2")
    _until_starting(running, "second")
    running.temporal("workflow", "cancel", "--workflow-id", "change.second")
    _until_ended(running, "second", "cancelled")
    assert running.containers("second") == before
    assert running.api("GET", "/api/v1/apps/second").json()["status"] == "running"
    settings = running.api("GET", "/api/v1/apps/second/settings").json()
    assert settings["values"] == {"api.env.MODE": "first"}, "its overrides are reverted too"


def _until_starting(running: NodeProcess, app: str) -> None:
    def starting() -> bool:
        answer = running.temporal(
            "workflow", "query", "--workflow-id", f"change.{app}", "--type", "progress", "-o", "json"
        )
        rows = answer.json["queryResult"][0]["components"] if answer.code == 0 else None
        return any((row["component"], row["phase"]) == ("api", "starting") for row in rows or ())

    until(starting, f"api of {app} starts")


def _until_ended(running: NodeProcess, app: str, status: str) -> None:
    until(lambda: latest_deployment(running, app)["status"] != "running", f"the change of {app} ends")
    assert latest_deployment(running, app)["status"] == status
    expected = {"cancelled": "WORKFLOW_EXECUTION_STATUS_CANCELED"}[status]
    until(lambda: _status(running, f"change.{app}") == expected, f"change.{app} is {expected}")


def _status(running: NodeProcess, workflow_id: str) -> str:
    answer = running.temporal("workflow", "describe", "--workflow-id", workflow_id, "-o", "json").json
    return str(answer["workflowExecutionInfo"]["status"])


def test_following_a_hint_does_not_deploy_other_changes(running: NodeProcess, repositories: Path) -> None:
    def version() -> str:
        return httpx.get(running.address("advice")).text.strip()

    serves = SERVE.replace("echo ok", "test -z $BREAK && echo first")
    source = application(repositories / "advice", server(command=serves, volumes="['data:/data']"))
    running.ok("deploy", source.url, "--name", "advice")
    source.replace("iarnet.yaml", "first", "second").commit()
    assert running.cli("deploy", "advice", "--set", "web.env.BREAK=1").code != 0
    assert running.cli("retry", "advice", "--set", "web.env.BREAK=2").code != 0
    assert version() == "first", "a fork is undone like the deployment that it tries again"

    assert running.cli("retry", "advice", "--set", "web.env.BREAK=3", "--on-failure", "hold").code != 0
    running.ok("rollback", "advice")
    assert version() == "first"

    hint = expect_cli_error(running, "scale", "-a", "advice", "web=2", code="InvalidComponent", status=3)["hint"]
    running.ok(*hint.split("`")[1].split()[1:])
    assert version() == "first", "the commit that was rolled back stays so"
