"""Process tasks: on a node without Docker, beside containers, and on a peer."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.harness import NodeProcess, until
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    describe_script,
    get_task,
    read_output,
    submit,
    wait_for_end,
    wait_for_output,
)
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import sweeping_client
from tests.support.providers.process_harness import create_public_directory, require_sandbox

StartNode = Callable[..., NodeProcess]

_NO_DOCKER = "unix:///nonexistent/docker.sock"
# It ends by itself, because no teardown would stop it.
_WAIT_FOR_FILE = "echo ready; for i in $(seq 2800); do [ -e go ] && break; sleep 0.1; done; echo done; exit 3"


@pytest.fixture
def work_dir() -> Iterator[Path]:
    require_sandbox()
    with create_public_directory() as directory:
        yield directory


@pytest.fixture
def start_node(tmp_path_factory: pytest.TempPathFactory, work_dir: Path) -> Iterator[StartNode]:
    with ExitStack() as stack:

        def start(docker_url: str = _NO_DOCKER, **extra: str) -> NodeProcess:
            enabled = {"IARNET_TASKS__PROCESS__ENABLED": "true", "IARNET_TASKS__PROCESS__WORK_DIR": str(work_dir)}
            node = NodeProcess(tmp_path_factory.mktemp("node"), docker_url, extra=enabled | extra)
            if docker_url != _NO_DOCKER:
                stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up(180)
            return node

        yield start


def describe_process(script: str, **fields: Any) -> dict[str, Any]:
    return describe_script(script, type="process", image="", **fields)


def list_active_providers(node: NodeProcess) -> dict[str, Any]:
    states = node.api("GET", "/api/v1/providers").json()["providers"]
    return {state["info"]["id"]: state for state in states if state["status"] == "active"}


def wait_for_provider(node: NodeProcess, provider_id: str) -> None:
    until(lambda: provider_id in list_active_providers(node), f"{provider_id} is active", 120)


def release_task(work_dir: Path) -> None:
    (directory,) = work_dir.iterdir()
    (directory / "data/work/go").touch()


@pytest.mark.main_path
def test_node_without_docker_runs_a_process_task(start_node: StartNode, work_dir: Path) -> None:
    node = start_node()
    wait_for_provider(node, "local-process")
    (node.directory / "in.txt").write_text("hello\n")
    script = f'tee "$IARNET_OUTPUT_DIR/copy" < "$IARNET_INPUT_DIR/in.txt"; cat {node.data}/token 2>/dev/null; exit 3'
    done = node.cli("run", "--type", "process", "--input", "in.txt", "--output", "out", "sh", "-c", script)
    assert (done.code, done.out) == (3, "hello\n"), done.err
    assert (node.directory / "out/copy").read_text() == "hello\n"
    assert "bubblewrap" in node.ok("providers", "test", "local-process").out

    many_files = "for i in $(seq 8); do head -c 1000000 /dev/zero > $i; done; sleep 280"
    missing, full = submit(
        node,
        describe_process("") | {"command": ["no-such-program"]},
        describe_process(many_files, resources={"storage_bytes": 2 * MIB}),
    )
    assert "'no-such-program' was not found" in wait_for_end(node, missing)["error"]["message"]
    assert wait_for_end(node, full)["error"]["code"] == "DiskLimitExceeded"
    assert list(work_dir.iterdir()) == []
    assert list_active_providers(node)["local-process"]["reserved"]["memory_bytes"] == 0


def test_process_ends_while_its_node_is_down(start_node: StartNode, work_dir: Path) -> None:
    node = start_node()
    wait_for_provider(node, "local-process")
    (id,) = submit(node, describe_process(_WAIT_FOR_FILE))
    wait_for_output(node, id, "ready")
    node.kill()
    release_task(work_dir)
    until(lambda: list(node.data.glob("processes/*/*/exit.json")), "the process exits", 120)
    node.up(180)
    task = wait_for_end(node, id)
    assert (task["exit_code"], len(task["attempts"]), read_output(node, id)) == (3, 1, ["ready", "done"])

    node.down()
    node.extra["IARNET_TASKS__PROCESS__ENABLED"] = "false"
    node.up(180)
    until(lambda: "local-process" not in node.ok("providers", "ls").out, "the provider is withdrawn", 120)


def test_process_and_container_share_the_machine(start_node: StartNode, work_dir: Path, docker_url: str) -> None:
    node, size = start_node(docker_url, IARNET_RESOURCE_LIMITS__MEMORY="128Mi"), {"memory_bytes": 100 * MIB}
    wait_for_provider(node, "local-process")
    (process,) = submit(node, describe_process(_WAIT_FOR_FILE, resources=size))
    wait_for_output(node, process, "ready")
    (container,) = submit(node, describe_script("true", resources=size))
    assert "local-docker: memory" in until(lambda: get_task(node, container)["message"], "a reason", 120)
    capacity = node.api("GET", "/api/v1/capacity").json()
    assert (capacity["total"]["memory_bytes"], capacity["reserved"]["memory_bytes"]) == (128 * MIB, 100 * MIB)
    release_task(work_dir)
    assert wait_for_end(node, container)["state"] == "succeeded"


def test_peer_runs_processes_only_after_its_owner_turns_that_on(start_node: StartNode, work_dir: Path) -> None:
    def listen() -> dict[str, str]:
        addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
        return {name: find_free_address() for name in addresses} | {"IARNET_GOSSIP__PRESET": "local"}

    borrower = start_node(**listen(), IARNET_TASKS__PROCESS__ENABLED="false")
    owner = start_node(
        **listen(), IARNET_NETWORK__JOIN_TOKEN=borrower.ok("--json", "network", "create").json["token"]
    )
    wait_for_provider(owner, "local-process")
    until(lambda: owner.name in borrower.ok("providers", "ls").out, "the owner's engine is advertised", 120)
    refused = borrower.api("POST", "/api/v1/tasks", {"tasks": [describe_process("true")]})
    assert "none runs workloads of type process" in refused.text

    owner.down()
    owner.extra["IARNET_SHARING__PROCESSES"] = "true"
    owner.up(180)
    wait_for_provider(borrower, f"{owner.name}-local-process")
    (id,) = submit(borrower, describe_process(_WAIT_FOR_FILE))
    wait_for_output(borrower, id, "ready")
    assert list_active_providers(owner)["local-process"]["reserved"]["memory_bytes"] == 32 * MIB
    release_task(work_dir)
    assert (wait_for_end(borrower, id)["exit_code"], read_output(borrower, id)) == (3, ["ready", "done"])
    assert list(work_dir.iterdir()) == []


def test_output_of_a_fast_task_is_complete(start_node: StartNode, docker_url: str) -> None:
    node = start_node(docker_url)
    wait_for_provider(node, "local-process")
    expected = [str(n) for n in range(1, 120_001)]
    assert node.ok("run", IMAGE, "seq", "120000").out.splitlines() == expected
    assert node.ok("run", "--type", "process", "seq", "120000").out.splitlines() == expected
    script = "yes 中 | head -n 30000 | tr -d '\\n'"
    assert "".join(node.ok("run", "--type", "process", "sh", "-c", script).out.splitlines()) == "中" * 30000
