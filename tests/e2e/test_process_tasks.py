"""Process tasks, on nodes without Docker."""

from pathlib import Path
from typing import Any

import pytest

from tests.contract.process_harness import create_public_directory, require_sandbox
from tests.e2e.harness import NodeProcess
from tests.e2e.tasks import describe_script, read_output, submit, wait_for_end

pytestmark = [pytest.mark.e2e]


def describe_process(script: str, **fields: Any) -> dict[str, Any]:
    return describe_script(script, type="process", image="", **fields)


def test_node_without_docker_runs_a_process_task(tmp_path: Path) -> None:
    require_sandbox()
    with create_public_directory() as work_dir:
        node = NodeProcess(tmp_path, "unix:///nonexistent/docker.sock")
        node.extra.update(IARNET_TASKS__PROCESS__ENABLED="true", IARNET_TASKS__PROCESS__WORK_DIR=str(work_dir))
        node.up()
        try:
            (id,) = submit(node, describe_process("echo hello; exit 3"))
            assert (wait_for_end(node, id)["exit_code"], read_output(node, id)) == (3, ["hello"])
        finally:
            node.cleanup()
