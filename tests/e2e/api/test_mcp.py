"""The MCP SDK's client diagnoses and repairs a deployment through an `iarnet node mcp` process."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import httpx
import pytest
from mcp import Client, StdioServerParameters

from tests.support.mcp_client import call_failing_tool, call_tool
from tests.support.node.busybox import SERVE, application, render_manifest, server
from tests.support.node.harness import NodeProcess
from tests.support.users import add_user_over_http

APP = "assisted"
BROKEN = "sh -c 'echo the ledger is missing >&2; exit 3'"


def start_server(node: NodeProcess, *options: str) -> Client:
    arguments = ["-m", "iarnet", "node", "mcp", *options]
    return Client(
        StdioServerParameters(command=sys.executable, args=arguments, env=node.environment, cwd=node.directory)
    )


def read_page(node: NodeProcess, app: str) -> str:
    return httpx.get(node.address(app), trust_env=False, timeout=30).text


def read_state(node: NodeProcess) -> list[Any]:
    paths = ("settings", "revisions", "deployments", "analysis")
    return [node.api("GET", f"/api/v1/apps/{APP}/{path}").raise_for_status().json() for path in paths]


async def test_deploys_and_rolls_back(running: NodeProcess, repositories: Path) -> None:
    app, source = "assisted-shop", application(repositories / "shop", server())
    async with start_server(running, "--allow-writes") as assistant:
        missing = await call_failing_tool(assistant, "create_app", app="assisted-typo", url=f"{source.url}-typo")
        assert missing["code"] == "RepositoryNotFound"
        created = await call_tool(assistant, "create_app", app=app, url=source.url, wait_s=120)
        first = await call_tool(assistant, "deploy_app", app=app, wait_s=120)
        assert (first["status"], first["revision"], first["commit"]) == ("succeeded", 1, created["commit"])

        source.write("iarnet.yaml", render_manifest(server(command=BROKEN))).commit()
        error = await call_failing_tool(assistant, "deploy_app", app=app, on_failure="rollback", wait_s=120)
        assert (error["code"], error["component"]) == ("InstanceExited", "web")
        assert "the ledger is missing" in "\n".join(error["untrusted_log"])

        fix = source.write("iarnet.yaml", render_manifest(server(command=SERVE.replace("ok", "fixed")))).commit()
        assert (await call_tool(assistant, "import_app", app=app, wait_s=120))["commit"] == fix
        assert (await call_tool(assistant, "plan_deployment", app=app, commit=fix))["commit"] == fix
        source.write("iarnet.yaml", render_manifest(server(command=BROKEN))).commit("after the plan")
        started = await call_tool(assistant, "deploy_app", app=app, commit=fix, wait_s=0)
        run = {key: started[key] for key in ("workflow_id", "run_id")}
        assert (await call_tool(assistant, "wait_for_run", **run, wait_s=120))["status"] == "succeeded"
        assert read_page(running, app) == "fixed\n"
        explanation = await call_tool(assistant, "explain_failure", app=app)
        assert (explanation["deployment"]["number"], explanation["deployment"]["status"]) == (2, "rolled-back")
        assert f"The latest deployment is {app}.3" in explanation["summary"]

        assert (await call_tool(assistant, "roll_back_app", app=app, wait_s=120))["status"] == "succeeded"
        assert read_page(running, app) == "ok\n"

    viewer = add_user_over_http(running.url, running.token, "assisted-viewer", "viewer")
    async with start_server(running, "--allow-writes", "--token", viewer) as assistant:
        assert (await call_tool(assistant, "get_app", app=app))["status"] == "running"
        assert (await call_failing_tool(assistant, "deploy_app", app=app))["code"] == "Forbidden"


@pytest.mark.main_path
async def test_diagnoses_a_failed_deployment(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / APP, server(command=BROKEN))
    assert running.cli("deploy", source.url, "--name", APP, "--on-failure", "hold").code != 0
    later, before = source.write("iarnet.yaml", render_manifest(server())).commit(), read_state(running)
    async with start_server(running) as assistant:
        failed = (await call_tool(assistant, "list_apps", status="failed"))["apps"]
        assert [each["name"] for each in failed] == [APP]
        explanation = await call_tool(assistant, "explain_failure", app=APP)
        failure = explanation["deployment"]["failure"]
        assert (failure["code"], failure["component"]) == ("InstanceExited", "web")
        assert failure["hint"]
        assert "the ledger is missing" in "\n".join(failure["untrusted_log"])
        assert [(each["component"], each["phase"]) for each in explanation["components"]] == [("web", "failed")]
        assert "change.failed" in [each["kind"] for each in explanation["events"]]
        logs = await call_tool(assistant, "read_logs", app=APP, component="web", search="ledger")
        assert {each["text"] for each in logs["untrusted_log"]} == {"the ledger is missing"}

        plan = await call_tool(assistant, "plan_deployment", app=APP, settings={"web.env.LEDGER": "/data/ledger"})
        assert "deploy" in [each["kind"] for each in plan["operations"]]
        assert "/data/ledger" not in json.dumps(plan)
        assert plan["commit"] != later
        assert (await call_failing_tool(assistant, "deploy_app", app=APP))["code"] == "Forbidden"
    assert read_state(running) == before


def test_writes_only_the_protocol_to_stdout(tmp_path: Path) -> None:
    """The SDK's client skips lines that it cannot parse, so this test reads them itself. No node is running."""
    hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
    argv = [sys.executable, "-m", "iarnet", "node", "mcp", "--data-dir", str(tmp_path)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={}) as process:
        assert process.stdin
        assert process.stdout

        def send(**message: Any) -> None:
            print(json.dumps({"jsonrpc": "2.0", **message}), file=process.stdin, flush=True)

        send(id=1, method="initialize", params=hello)
        assert json.loads(process.stdout.readline())["result"]["serverInfo"]["name"] == "iarnet"
        send(method="notifications/initialized")
        send(id=2, method="tools/call", params={"name": "list_apps"})
        (content,) = json.loads(process.stdout.readline())["result"]["content"]
        assert json.loads(content["text"])["code"] == "NodeUnreachable"
        process.stdin.close()
        assert process.stdout.read() == ""
    assert process.returncode == 0
