"""The node's scheduled backup, with the real restic and an S3 server."""

import shutil
import subprocess
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from tests.integration.data.test_node_backups import Machine
from tests.support.data.backups import require_restic
from tests.support.data.s3_server import ACCESS_KEY, SECRET_KEY, run_s3_server
from tests.support.node.harness import NodeProcess, run_node, until

pytestmark = pytest.mark.timeout(600)

WITHIN_S = 120
CREDENTIALS = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}


def set_schedule(node: NodeProcess, target: str, *options: str) -> None:
    at = f"{datetime.now(UTC) + timedelta(hours=3):%H:%M}"  # so that it is not due during the test
    node.ok("backups", "schedules", "set", "--node", "--target", target, "--at", at, *options)


def trigger_schedule(node: NodeProcess, target: str) -> None:
    def read_state() -> Any:
        return node.ok("backups", "schedules", "ls", "--json").json["node_schedules"]

    before, command = read_state(), ("schedule", "trigger", "--schedule-id", f"backup-node.default.{target}")
    until(lambda: node.temporal(*command).code == 0, "the Temporal Schedule exists", WITHIN_S)
    until(lambda: read_state() != before, "its run has ended", WITHIN_S)


def test_a_new_machine_needs_only_the_target_and_its_node_key(tmp_path: Path, docker_url: str) -> None:
    require_restic()
    machine, key = Machine(tmp_path), tmp_path / "key"
    with run_s3_server(tmp_path / "s3") as url:
        location = f"{url}/backups/site"
        with run_node(tmp_path / "old", docker_url) as old:
            for name, value in (("id", ACCESS_KEY), ("secret", SECRET_KEY)):
                old.api("PUT", f"/api/v1/secrets/{name}", {"value": value}).raise_for_status()
            old.ok(
                "backups", "targets", "create", "offsite", location, "--access-key", "id", "--secret-key", "secret"
            )
            set_schedule(old, "offsite")
            old.ok("admin", "projects", "create", "later")
            trigger_schedule(old, "offsite")
            project_key = old.ok("backups", "targets", "key", "offsite").out
            node_key = old.ok("backups", "targets", "key", "offsite", "--node").out
        shutil.rmtree(old.data)

        data = NodeProcess(tmp_path / "new", docker_url).data
        key.write_text(project_key)
        assert "--node" in machine.call(data, "restore", repository=location, **CREDENTIALS).stderr
        key.write_text("wrong")
        assert "WrongBackupKey" in machine.call(data, "restore", repository=location, **CREDENTIALS).stderr
        key.write_text(node_key)
        restored = machine.call(data, "restore", repository=location, **CREDENTIALS)
        assert restored.exit_code == 0, restored.stderr
    with run_node(tmp_path / "new", docker_url) as new:
        assert "later" in new.ok("admin", "projects", "ls").out
        assert new.ok("backups", "targets", "key", "offsite").out == project_key


def test_a_failure_alerts_and_retention_keeps_only_good_backups(tmp_path: Path, docker_url: str) -> None:
    def list_ids() -> list[str]:
        found = node.ok("node", "backup", "ls", str(disk), "--key-file", str(key), "--json").json["backups"]
        return [each["id"] for each in found]

    def is_alerting() -> bool:
        return "backup-failed" in node.ok("alerts", "ls").out

    require_restic()
    disk, key = tmp_path / "disk", tmp_path / "key"
    with run_node(tmp_path / "node", docker_url) as node:
        node.ok("backups", "targets", "create", "nas", str(disk))
        set_schedule(node, "nas", "--keep-last", "2", "--keep-daily", "0", "--keep-weekly", "0")
        key.write_text(node.ok("backups", "targets", "key", "nas", "--node").out)
        (first,) = list_ids()

        unmounted = disk.rename(tmp_path / "unmounted")
        trigger_schedule(node, "nas")
        until(is_alerting, "the alert fires", WITHIN_S)
        assert "failed" in node.ok("backups", "schedules", "ls").out
        assert not disk.exists()
        unmounted.rename(disk)

        # This is what restic stores if the node is killed during an upload.
        tags = (
            f"iarnet-node,node=a,owner=a,version=1,size_bytes=9,sha256=0,created_at={datetime.now(UTC).isoformat()}"
        )
        restic = ["restic", "--no-cache", "-r", str(next(disk.glob("node-*"))), "-p", str(key), "backup", "--stdin"]
        subprocess.run([*restic, "--stdin-filename=node.tar", f"--tag={tags}"], input=b"cut", check=True, timeout=60)
        assert len(list_ids()) == 2
        trigger_schedule(node, "nas")
        second, kept = list_ids()
        assert kept == first
        set_schedule(node, "nas")
        assert list_ids()[1:] == [second]
        until(lambda: not is_alerting(), "the alert is resolved", WITHIN_S)

        assert "schedules rm" in node.cli("backups", "targets", "rm", "nas", "--yes").err
        node.ok("backups", "schedules", "rm", "--node", "--target", "nas")
        node.ok("backups", "targets", "rm", "nas", "--yes")
