"""Every feature works through a process that only serves the API, whichever of two hosts leads the node."""

from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.archives import unpack_files
from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.inference.workloads import ASK, attach_engine
from tests.support.node.busybox import SERVE, application, server
from tests.support.node.harness import NodeProcess, until
from tests.support.node.hosts import HostedNode, create_internet
from tests.support.node.tasks import MIB, describe_script, submit, upload, wait_for_end
from tests.support.node.topology import Api, Worker, run_processes, run_topology
from tests.support.providers.docker_engine import IMAGE
from tools.cluster.engines import create_engine, ensure_template

pytestmark = pytest.mark.timeout(900)

CONTENT = bytes(range(256)) * (8 * MIB // 256)
PROVIDER = "docker-second"


@dataclass
class HostedProcess(HostedNode, Api):
    command: ClassVar[str] = "up"


@dataclass(frozen=True)
class Node:
    first: Worker
    second: HostedProcess
    api: Api


@pytest.fixture
def node(tmp_path: Path, docker_url: str) -> Iterator[Node]:
    """No process has `internal_listen_addr`. They share the directory of tasks, but not that of backups."""
    with create_internet() as internet, run_topology(tmp_path, docker_url, internet.connect_machine()) as topology:
        host, shared = internet.add_host(), {"IARNET_TASKS__DIRECTORY": str(tmp_path / "task-files")}
        with create_engine(host, ensure_template(docker_url, (IMAGE, DEFAULT_BASE_IMAGE))) as engine:
            engine.start()
            engine.wait_until_up()
            second = HostedProcess(
                tmp_path / "second", engine.url, "second", {**topology.shared, **shared}, host=host
            )
            made = Node(topology.worker("first", docker_url, **shared), second, topology.api("api"))
            with run_processes(docker_url, made.first, made.second, made.api):
                yield made
                for process in (made.first, made.second, made.api):  # pytest shows this after a failure
                    lines = [line[:500] for line in process.tail(10_000).splitlines() if "api.access" not in line]
                    print(process.directory.name, *lines[-40:], sep="\n")


def wait_for_leader(api: NodeProcess, leader: NodeProcess) -> Any:
    """Return the node's processes, once `leader` answers through `api` and reaches the second host's engine."""

    def find() -> Any:
        processes = api.api("GET", "/api/v1/node").json().get("processes", {"items": []})
        return (
            any((each["name"], each["status"]) == (leader.name, "leader") for each in processes["items"])
            and processes
        )

    def is_usable() -> bool:
        state = api.api("GET", f"/api/v1/providers/{PROVIDER}").json()
        is_active = state.get("status") == "active" and state["info"]["capabilities"]["gateway"]
        return bool(is_active and api.api("POST", f"/api/v1/providers/{PROVIDER}/test").json().get("reachable"))

    until(find, f"{leader.name} leads", 120)
    until(is_usable, f"{PROVIDER} is active", 120)
    return find()


def describe_server(name: str, provider: str, **more: str) -> tuple[str, str]:
    command = SERVE.replace("'", f"'echo {name} serves; ", 1)
    return server(name, command, placement=f"{{provider: {provider}}}", stop_grace_period="0s", **more)


def read_logs(api: NodeProcess, app: str) -> set[str]:
    logs = api.api("GET", f"/api/v1/apps/{app}/logs").json()
    assert logs["problems"] == []
    return {line["text"] for line in logs["lines"]}


def run_script(api: NodeProcess, app: str, component: str, script: str) -> str:
    return api.ok("exec", "-a", app, component, "--", "sh", "-c", script).out.strip()


def copy_through_task(api: NodeProcess) -> str:
    """Run a task on the second host that copies an upload to its outputs, and return its ID."""
    inputs = [{"name": "data", "upload": upload(api, CONTENT).json()["id"]}]
    script = 'cp "$IARNET_INPUT_DIR/data" "$IARNET_OUTPUT_DIR"'
    [task] = submit(api, describe_script(script, inputs=inputs, outputs=True, placement={"providers": [PROVIDER]}))
    assert wait_for_end(api, task)["state"] == "succeeded"
    assert_output_is_intact(api, task)
    return task


def assert_output_is_intact(api: NodeProcess, task: str) -> None:
    assert unpack_files(api.api("GET", f"/api/v1/tasks/{task}/download").content) == {"data": CONTENT}


def call_model(api: NodeProcess, engine: FakeEngine, model: str) -> None:
    attach_engine(api, engine, model, model)
    answer = api.api("POST", "/v1/completions", {"model": model, "prompt": "hi", "stream": True})
    assert "hello" in answer.text
    assert answer.text.endswith("data: [DONE]\n\n")


def test_features_work_through_a_follower_before_and_after_a_takeover(node: Node, repositories: Path) -> None:
    first, second, api = node.first, node.second, node.api
    before = wait_for_leader(api, first)
    assert before["unshared_directories"] == ["backups.directory"]
    assert api.api("GET", "/api/v1/network").is_success
    assert "the process second" in api.api("DELETE", f"/api/v1/providers/{PROVIDER}").json()["detail"]

    back, front = (
        describe_server("back", PROVIDER, publish="false"),
        describe_server("front", "local-docker", needs="[back]"),
    )
    api.ok("deploy", application(repositories / "two-engines", back, front).url, "--name", "two-engines")
    assert run_script(api, "two-engines", "front", "wget -qO- http://back:8080") == "ok"
    assert run_script(second, "two-engines", "back", "cat /tmp/pages/index.html") == "ok"
    for process in (api, second):
        assert read_logs(process, "two-engines") >= {"front serves", "back serves"}
    task = copy_through_task(api)
    with run_fake_engine(["near"], label="hello") as engine:
        call_model(api, engine, "near")
        assert "hello" in api.ok("run", "--provider", "local-docker", "--model", "near", IMAGE, "sh", "-c", ASK).out

    assert second.down() == 0
    second.up()
    wait_for_leader(api, first)
    assert "back serves" in read_logs(api, "two-engines")

    first.kill()
    assert api.api("POST", "/api/v1/projects", {"name": "leaderless"}).status_code == 201
    after = wait_for_leader(api, second)
    assert after["epoch"] > before["epoch"]
    assert {each["name"]: each["status"] for each in after["items"]}[first.name] == "lost"
    assert second.api("GET", "/api/health").json()["processes"]["role"] == "leader"
    checks = {each["name"]: each["state"] for each in api.cli("--json", "doctor").json["checks"]}
    assert (checks["leader"], checks["process second"], checks[f"process {first.name}"]) == ("ok", "ok", "warn")

    source = application(repositories / "second-engine", describe_server("web", PROVIDER))
    api.ok("deploy", source.url, "--name", "second-engine")
    assert "web serves" in read_logs(api, "second-engine")
    assert run_script(api, "second-engine", "web", "cat /tmp/pages/index.html") == "ok"
    assert_output_is_intact(api, task)
    copy_through_task(api)
    with ExitStack() as stack:
        with second.host.enter():
            engine = stack.enter_context(run_fake_engine(["far"], label="hello"))
        call_model(api, engine, "far")

    first.up()
    wait_for_leader(second, first)
    assert "web serves" in read_logs(second, "second-engine")
