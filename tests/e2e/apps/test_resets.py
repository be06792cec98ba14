"""Resets on a whole node: they retry a failed deployment, and destroy nothing."""

import asyncio
from pathlib import Path

import pytest
from temporalio.client import WorkflowFailureError

from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.repository import repository
from tests.support.node.temporal_cli import Workstation
from tests.support.node.temporal_client import connect_client
from tests.support.resets import Run, get_latest_run, list_reset_points, reset_run

GREETER = """
services:
  web:
    image: busybox:stable
    init: true
    ports: ["8080"]
    command: [sh, -c, '[ -n "$$GREETING" ] || { echo "fatal: GREETING is not set" >&2; exit 1; }; httpd -f -p 8080']
"""
RESET = ("workflow", "reset", "--type", "FirstWorkflowTask", "--reason", "retry")


@pytest.fixture
def laptop(running: NodeProcess, tmp_path: Path) -> Workstation:
    workstation = Workstation(tmp_path)
    workstation.set_up(running.url, running.token)
    return workstation


@pytest.mark.main_path
def test_cli_shows_the_failure_and_retries_the_same_commit(
    running: NodeProcess, laptop: Workstation, repositories: Path
) -> None:
    source = repository(repositories / "hi", compose_DOT_yaml=GREETER)
    assert running.cli("deploy", source.url).code != 0
    failure = running.api("GET", "/api/v1/deployments/hi.1").json()["failure"]
    shown = laptop.run("temporal", "workflow", "result", "-w", "change.hi").out
    assert "Message: InstanceExited: web" in shown
    assert (failure["hint"] in shown, "fatal: GREETING is not set" in shown, ".py" in shown) == (True, True, False)

    source.replace("compose.yaml", "fatal", "unreleased").commit()
    running.ok("plan", "hi")
    laptop.temporal(*RESET, "-w", "change.hi")
    assert "fatal: GREETING is not set" in laptop.run("temporal", "workflow", "result", "-w", "change.hi").out
    retry = running.api("GET", "/api/v1/deployments/hi.2").json()
    assert (retry["cause"], retry["actor"]) == ("retry", "temporal-client")


@pytest.mark.main_path
def test_reset_retries_a_first_import(running: NodeProcess, laptop: Workstation, repositories: Path) -> None:
    request = f'{{"app": "unborn", "git": {{"url": "{(repositories / "unborn").as_uri()}"}}}}'
    start = ("--type", "DeployApp", "-t", "iarnet", "-w", "change.unborn", "--input", request)
    assert "RepositoryNotFound: " in laptop.run("temporal", "workflow", "execute", *start).out
    application(repositories / "unborn", server())
    laptop.temporal(*RESET, "-w", "change.unborn")
    laptop.temporal("workflow", "result", "-w", "change.unborn")
    assert HTTP.get(running.address("unborn")).text == "ok\n"


@pytest.mark.main_path
def test_reset_does_not_terminate_a_running_change(
    running: NodeProcess, laptop: Workstation, repositories: Path
) -> None:
    source = application(repositories / "busy", server(command="sh -c 'exit 1'"))
    assert running.cli("deploy", source.url).code != 0
    failed = running.api("GET", "/api/v1/deployments/busy.1").json()["run_id"]
    source.replace("iarnet.yaml", "exit 1", "until test -e /tmp/go; do sleep 0.1; done; httpd -f -p 8080").commit()
    later = running.api("POST", "/api/v1/apps/busy/deploy", {})

    assert "would terminate" in laptop.read_refusal(*RESET, "-w", "change.busy", "-r", failed)
    assert "one at a time" in laptop.read_refusal(*RESET, "--query", "IarnetApp = 'busy'", "--yes")
    until(lambda: running.cli("exec", "-a", "busy", "web", "touch", "/tmp/go").code == 0, "the new instance runs")
    assert running.wait_for_run(later)["status"] == "succeeded"


@pytest.mark.timeout(900)
async def test_no_reset_repeats_a_deletion_or_a_restore(running: NodeProcess, repositories: Path) -> None:
    async def run(workflow_id: str, *command: str) -> None:
        running.ok(*command)
        finished.append(await get_latest_run(client, workflow_id))

    require_restic()
    client, finished = await connect_client(running), list[Run]()
    url = application(repositories / "ledger", worker("db", volumes="{data: /data}", stop_grace_period="0s")).url
    await run("change.ledger", "deploy", url, "--set", "db.env.MODE=old")
    await run("change.ledger", "apps", "rm", "ledger", "--yes", "--delete-data")
    await run("change.cache", "resources", "create", "redis", "cache")
    await run("change.cache", "resources", "rm", "cache", "--yes", "--delete-data")
    running.ok("deploy", url)
    running.ok("resources", "create", "redis", "cache")
    await run("bind.ledger", "resources", "bind", "-a", "ledger", "cache")
    await run("rotate.cache", "resources", "rotate", "cache", "--yes")
    await run("change.ledger", "backups", "create", "ledger")
    (backup,) = running.api("GET", "/api/v1/backups?app=ledger").json()["backups"]
    await run("change.ledger", "backups", "restore", backup["id"], "--yes")
    running.ok("exec", "-a", "ledger", "db", "touch", "/data/entry")
    paths = ("apps/ledger/deployments", "apps/cache/deployments", "backups")
    before = [running.api("GET", f"/api/v1/{path}").json() for path in paths], running.instances("cache")

    for each in finished:
        for event_id in await list_reset_points(each):
            with pytest.raises(WorkflowFailureError) as raised:
                await asyncio.wait_for((await reset_run(client, each, event_id)).result(), 60)
            assert "ResetRefused" in str(raised.value.cause), (each.id, event_id)

    assert ([running.api("GET", f"/api/v1/{path}").json() for path in paths], running.instances("cache")) == before
    script = 'ls /data; echo "${MODE:-new}"'
    assert running.ok("exec", "-a", "ledger", "db", "--", "sh", "-c", script).out.split() == ["entry", "new"]
