"""Backups and restores of applications that are stopped, crashed, damaged or deleted."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.data.test_backups import back_up, deploy_notes, list_backups, list_leftovers, run_schedule, run_script
from tests.support.data.backups import require_restic
from tests.support.node.harness import NodeProcess, run_node

pytestmark = [pytest.mark.e2e, pytest.mark.docker, pytest.mark.slow]


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    require_restic()
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as node:
        yield node


def read_status(node: NodeProcess, app: str) -> str:
    return str(node.api("GET", f"/api/v1/apps/{app}").json()["status"])


def test_stopped_and_deleted_applications_are_backed_up(running: NodeProcess, repositories: Path) -> None:
    deploy_notes(running, repositories, "memo", "database")
    run_script(running, "memo", "echo kept > /data/note")
    running.ok("backups", "schedule", "memo", "--every", "744")
    running.ok("stop", "memo")
    assert run_schedule(running, "memo") == 0
    (scheduled,) = list_backups(running, "memo")
    assert (scheduled["status"], read_status(running, "memo")) == ("succeeded", "stopped")

    running.ok("delete", "memo", "--yes")
    kept = back_up(running, "memo")
    running.ok("backups", "verify", kept)
    assert not list_leftovers(running, "memo")
    deploy_notes(running, repositories, "memo-copy", "database")
    running.ok("backups", "restore", kept, "--as", "memo-copy", "--yes")
    assert run_script(running, "memo-copy", "cat /data/note") == "kept"
