"""Without the token, no port of the embedded Temporal server runs an input or reveals a value."""

import base64
import json
import subprocess
from pathlib import Path
from typing import Any
from uuid import uuid4

import httpx
import psutil
import pytest
from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.workflowservice.v1 import ResetWorkflowExecutionRequest
from temporalio.client import Client, WorkflowFailureError, WorkflowHandle
from temporalio.common import RawValue

from tests.e2e.command_line import run_cli
from tests.e2e.harness import HTTP, PROGRAMS, NodeProcess
from tests.e2e.repository import repository
from tests.e2e.temporal_client import connect_client
from tests.replay.histories import history_text

pytestmark = [pytest.mark.e2e, pytest.mark.docker]

APP = """
components:
  web: {kind: web, image: busybox:stable, command: httpd -f -p 8081 -h /etc, ports: [8081]}
"""
STATEFUL_APP = """
components:
  web: {kind: web, image: busybox:stable, command: httpd -f -p 8081 -h /etc, ports: [8081], volumes: {data: /data}}
"""
CANARY = "canary-5d1c9e"
WORKFLOWS = "api/v1/namespaces/iarnet/workflows"
START = {"workflowType": {"name": "DeployApp"}, "taskQueue": {"name": "iarnet"}}


@pytest.fixture(scope="module")
def source_url(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Deploy the application `vault` with a variable, and return its Git URL."""
    url = repository(tmp_path_factory.mktemp("vault") / "vault", iarnet_DOT_yaml=APP).url
    running.ok("deploy", url, "--name", "vault", "--set", f"web.env.PASSWORD={CANARY}")
    return url


@pytest.fixture
async def outsider(running: NodeProcess) -> Client:
    return await Client.connect(running.temporal_address, namespace=running.namespace)


async def assert_rejected(outsider: Client, workflow_id: str, code: str = "Unauthorized") -> None:
    handle = outsider.get_workflow_handle(workflow_id)
    events = [event async for event in handle.fetch_history_events(wait_new_event=True)]
    assert events[-1].workflow_execution_failed_event_attributes.failure.application_failure_info.type == code
    assert not [e for e in events if e.HasField("workflow_task_failed_event_attributes")], "no retry loop"
    assert not [e for e in events if e.HasField("activity_task_scheduled_event_attributes")]


def read_server(running: NodeProcess) -> dict[str, Any]:
    file = running.data / "temporal" / "temporal.json"
    if not file.exists():
        pytest.skip("the node uses an external Temporal server")
    return dict(json.loads(file.read_text()))


def find_http_api(server: dict[str, Any]) -> str:
    ports = {c.laddr.port for c in psutil.Process(server["pid"]).net_connections() if c.status == psutil.CONN_LISTEN}
    for port in ports - {server["ui_port"], server["port"]}:
        try:
            if "namespaces" in HTTP.get(f"http://127.0.0.1:{port}/api/v1/namespaces", timeout=5).json():
                return f"http://127.0.0.1:{port}"
        except (httpx.HTTPError, ValueError):
            continue
    raise AssertionError(f"no HTTP API among {ports}")


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


async def test_no_port_starts_a_deployment(running: NodeProcess, source_url: str, outsider: Client) -> None:
    server, request = read_server(running), {"app": "intruder", "git": {"url": source_url}}
    await outsider.start_workflow("DeployApp", request, id="change.intruder", task_queue="iarnet")
    await assert_rejected(outsider, "change.intruder")
    await outsider.start_workflow("DeployApp", id="change.intruder", task_queue="iarnet")
    await assert_rejected(outsider, "change.intruder", "InvalidInput")

    # A web page can send this without a preflight request.
    HTTP.post(
        f"{find_http_api(server)}/{WORKFLOWS}/change.intruder",
        content=json.dumps(START | {"input": [request]}),
        headers={"Content-Type": "text/plain", "Origin": "http://localhost:20000"},
    ).raise_for_status()
    await assert_rejected(outsider, "change.intruder")

    # After DNS rebinding, a page passes the web UI's CSRF check.
    host = f"rebound.example:{server['ui_port']}"
    payload = {"metadata": {"encoding": encode("json/plain")}, "data": encode(json.dumps(request))}
    HTTP.post(
        f"http://127.0.0.1:{server['ui_port']}/{WORKFLOWS}/change.intruder",
        json=START | {"input": {"payloads": [payload]}},
        headers={
            "Host": host,
            "Origin": f"http://{host}",
            "Sec-Fetch-Site": "same-origin",
            "Cookie": "_csrf=a",
            "X-CSRF-Token": "a",
        },
    ).raise_for_status()
    await assert_rejected(outsider, "change.intruder")
    assert running.api("GET", "/api/v1/apps/intruder").status_code == 404


@pytest.mark.usefixtures("source_url")
async def test_history_reveals_nothing_and_cannot_be_reused(running: NodeProcess, outsider: Client) -> None:
    history = await outsider.get_workflow_handle("change.vault").fetch_history()
    assert CANARY not in history_text(history)
    assert CANARY in running.temporal("workflow", "show", "--workflow-id", "change.vault", "--detailed").out
    assert running.ok("--json", "replay", "change.vault").json["same"] is True

    copied = RawValue(history.events[0].workflow_execution_started_event_attributes.input.payloads[0])
    for kind in ("DeployApp", "DeleteApp"):
        await outsider.start_workflow(kind, copied, id="change.vault", task_queue="iarnet")
        await assert_rejected(outsider, "change.vault")
    assert len(running.api("GET", "/api/v1/apps/vault/deployments").json()["deployments"]) == 1


@pytest.mark.usefixtures("source_url")
async def test_health_watch_ignores_forged_messages(running: NodeProcess, outsider: Client) -> None:
    watch = outsider.get_workflow_handle("watch.vault")
    await watch.signal("end")
    await watch.signal("hold")
    await watch.signal("hold", {"run_id": "forged", "all_instances": True})
    state = await (await connect_client(running)).get_workflow_handle("watch.vault").query("state")
    assert state["holds"] == []
    assert (await watch.describe()).close_time is None


def test_setup_lets_the_temporal_cli_use_plain_json(running: NodeProcess, source_url: str, tmp_path: Path) -> None:
    file = tmp_path / "temporal.toml"
    file.write_text('[profile.cloud]\naddress = "elsewhere.example:7233"\n')
    environment = running.environment | {"TEMPORAL_CONFIG_FILE": str(file)}
    for _ in range(2):
        done = run_cli(["temporal", "setup"], environment, tmp_path, 60)
        assert done.code == 0, done.err
    assert running.token not in done.out
    assert file.stat().st_mode & 0o077 == 0
    refused = run_cli(["temporal", "setup", "--profile", "cloud"], environment, tmp_path, 60)
    assert (refused.code != 0, "--profile" in refused.err) == (True, True)
    assert "elsewhere.example" in file.read_text()

    request = json.dumps({"app": "by-hand", "git": {"url": source_url}})
    start = ["--type", "ImportApp", "--task-queue", "iarnet", "--workflow-id", "import.by-hand.1", "--input", request]
    command = [str(PROGRAMS / "temporal"), "workflow", "execute", *start, "--output", "json"]
    executed = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=True)
    assert json.loads(executed.stdout)["result"]["changed"] is True


def test_codec_server_needs_the_token_or_the_key_of_the_web_ui(running: NodeProcess) -> None:
    read_server(running)
    plain = {"payloads": [{"metadata": {"encoding": encode("json/plain")}, "data": encode('"text"')}]}
    encrypted = running.api("POST", "/api/v1/codec/encode", plain).json()
    assert encrypted != plain
    for body in (encrypted, plain):
        assert running.api("POST", "/api/v1/codec/decode", body).json() == plain
    for operation in ("encode", "decode"):
        assert HTTP.post(f"{running.url}/api/v1/codec/{operation}", json=encrypted).status_code == 401

    settings = running.api("GET", "/api/v1/codec").json()
    endpoint, ui = running.url + settings["ui_codec_path"], {"Origin": settings["ui"]}
    asking = {"Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "content-type,x-namespace"}
    assert HTTP.options(f"{endpoint}/decode", headers=ui | asking).status_code == 200
    decoded = HTTP.post(f"{endpoint}/decode", json=encrypted, headers=ui)
    assert (decoded.json(), decoded.headers["access-control-allow-origin"]) == (plain, settings["ui"])
    assert HTTP.post(f"{endpoint}/encode", json=plain, headers=ui).status_code == 403
    assert HTTP.post(f"{endpoint}0/decode", json=encrypted, headers=ui).status_code == 401
    rebound = {"Origin": settings["ui"].replace("127.0.0.1", "rebound.example")}
    refused = HTTP.post(f"{endpoint}/decode", json=encrypted, headers=rebound)
    assert (refused.status_code, refused.headers.get("access-control-allow-origin")) == (403, None)
    assert settings["ui_codec_path"] not in HTTP.get(f"{settings['ui']}/api/v1/settings").text
    assert settings["ui_codec_path"] not in running.log.read_text()


async def list_reset_points(run: WorkflowHandle[Any, Any]) -> list[int]:
    events = (await run.fetch_history()).events
    return [e.event_id for e in events if e.HasField("workflow_task_completed_event_attributes")]


async def reset_run(client: Client, run: WorkflowHandle[Any, Any], event_id: int) -> WorkflowHandle[Any, Any]:
    response = await client.workflow_service.reset_workflow_execution(
        ResetWorkflowExecutionRequest(
            namespace=client.namespace,
            workflow_execution=WorkflowExecution(workflow_id=run.id, run_id=run.run_id or ""),
            workflow_task_finish_event_id=event_id,
            request_id=uuid4().hex,
        )
    )
    return client.get_workflow_handle(run.id, run_id=response.run_id)


@pytest.mark.slow
async def test_reset_of_a_finished_change_has_no_effect(
    running: NodeProcess, outsider: Client, tmp_path: Path
) -> None:
    url = repository(tmp_path / "ledger", iarnet_DOT_yaml=STATEFUL_APP).url
    finished = []
    for command in (
        ("deploy", url, "--name", "ledger", "--set", "web.env.MODE=old"),
        ("stop", "ledger"),
        ("delete", "ledger", "--yes", "--delete-data"),
    ):
        running.ok(*command)
        run_id = (await outsider.get_workflow_handle("change.ledger").describe()).run_id
        finished.append(outsider.get_workflow_handle("change.ledger", run_id=run_id))
    secrets = tmp_path / "secrets.env"
    secrets.write_text(f"PASSWORD={CANARY}\n")
    running.ok("deploy", url, "--name", "ledger", "--secret-env-file", str(secrets))
    running.ok("exec", "ledger", "web", "touch", "/data/entry")
    deployments = running.api("GET", "/api/v1/apps/ledger/deployments").json()

    for run in reversed(finished):
        for event_id in await list_reset_points(run):
            with pytest.raises(WorkflowFailureError):
                await (await reset_run(outsider, run, event_id)).result()

    assert running.api("GET", "/api/v1/apps/ledger/deployments").json() == deployments
    assert (await outsider.get_workflow_handle("watch.ledger").describe()).close_time is None
    running.ok("deploy", "ledger", "--set", "web.env.REPLACED=yes")
    script = 'ls /data; echo "$PASSWORD ${MODE:-new}"'
    assert running.ok("exec", "ledger", "web", "--", "sh", "-c", script).out.split() == ["entry", CANARY, "new"]
    running.ok("delete", "ledger", "--yes", "--delete-data")
