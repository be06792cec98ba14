"""The modules that a command imports, which account for most of its CPU time (decision 0206)."""

import subprocess
import sys

import pytest

from tests.unit.cli.conftest import RunningNode

PROGRAM = """
import atexit, sys
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
from iarnet.__main__ import main
main()
"""
SLOW_MODULES = {"asyncio", "click", "pygments", "yaml", "temporalio", "iarnet.config.settings", "iarnet.models.base"}


@pytest.mark.parametrize(
    ("command", "limit", "uses_parser"),
    [("status", 420, False), ("status shop", 420, False), ("status shop --json", 500, True)],
)
def test_status_imports_few_modules(node: RunningNode, command: str, limit: int, uses_parser: bool) -> None:
    argv = [sys.executable, "-c", PROGRAM, *command.split()]
    environ = {"HOME": str(node.home), "IARNET_DATA_DIR": str(node.data_dir)}
    done = subprocess.run(argv, env=environ, cwd=node.home, capture_output=True, text=True, check=True)
    assert "shop" in done.stdout
    assert uses_parser or done.stdout == node.call(*command.split()).stdout
    modules = set(done.stderr.split())
    assert {name.rpartition(".")[2] for name in modules if name.startswith("iarnet.cli.commands.")} == {
        "apps",
        "usage",
    }
    assert modules & SLOW_MODULES == set()
    assert uses_parser or "pydantic" not in modules
    assert len(modules) <= limit


def test_run_defers_the_task_models_and_the_client() -> None:
    program = "import sys, iarnet.cli.commands.run, iarnet.cli.directory_upload; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert set(done.stdout.split()) & {"iarnet.models.task", "httpx"} == set()


@pytest.mark.parametrize(("command", "limit"), [("--help", 760), ("deploy --help", 400)])
def test_help_imports_no_part_of_a_node(command: str, limit: int) -> None:
    argv = [sys.executable, "-c", PROGRAM, *command.split()]
    modules = set(subprocess.run(argv, capture_output=True, text=True, check=True).stderr.split())
    assert modules & {"api", "cryptography", "docker", "fastapi", "sqlalchemy", "temporalio", "workers"} == set()
    assert len(modules) <= limit
