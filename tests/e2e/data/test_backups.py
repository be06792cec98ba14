"""Backups and restores on a node, with restic, Docker, PostgreSQL and an S3 server.

`tests/workflows/test_backup_failures.py` has the failures of targets, which need no real container.
"""

import json
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.data.backups import require_restic
from tests.support.data.s3_server import ACCESS_KEY, SECRET_KEY, run_s3_server
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.repository import repository
from tests.support.providers.kubernetes_cluster import KubernetesCluster

# The program refuses to start on a volume with the file `poison`.
NOTES = """
components:
  files:
    kind: {kind}
    image: busybox:stable
    command: sh -c 'test ! -e /data/poison && exec httpd -f -p 6000 -h /data'
    ports: [6000/tcp]
    volumes: {{data: /data{more}}}
"""


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    require_restic()
    faults = tmp_path_factory.mktemp("faults")
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_FAULTS=str(faults)) as node:
        yield node


def deploy_notes(node: NodeProcess, directory: Path, name: str, kind: str = "worker", more: str = "") -> None:
    declaration = NOTES.format(kind=kind, more=more)
    node.ok("deploy", repository(directory / name, iarnet_DOT_yaml=declaration).url, "--name", name)


def run_script(node: NodeProcess, app: str, script: str, component: str = "files") -> str:
    return node.ok("exec", "-a", app, component, "--", "sh", "-ec", script).out.strip()


def query(node: NodeProcess, resource: str, sql: str) -> str:
    """Run SQL over the network, which needs the resource's current password."""
    script = 'PGPASSWORD="$POSTGRES_PASSWORD" psql -h "$HOSTNAME" -U app --no-align --tuples-only --command "$0"'
    return node.ok("exec", "-a", resource, "server", "--", "sh", "-c", script, sql).out.strip()


def back_up(node: NodeProcess, name: str, *options: str) -> str:
    return str(node.ok("--json", "backups", "create", name, *options).json["id"])


def list_backups(node: NodeProcess, name: str) -> list[dict[str, Any]]:
    return list(node.api("GET", f"/api/v1/backups?app={name}").json()["backups"])


def start_and_crash(node: NodeProcess, path: str, body: dict[str, Any], point: str) -> dict[str, Any]:
    """Start a backup or a restore, and return the response once the node has died at a fault point."""
    Path(node.extra["IARNET_FAULTS"], point).touch()
    started = node.api("POST", f"/api/v1/{path}", body).raise_for_status().json()
    until(lambda: node.is_dead, f"the node has reached {point}", 200)
    return dict(started)


def run_schedule(node: NodeProcess, app: str) -> int:
    """Start a scheduled run, as Temporal does when one is due. Return the exit code."""
    command = ("--type", "ScheduledBackup", "--task-queue", "iarnet", "-w", f"backup-schedule.{app}.run")
    return node.temporal("workflow", "execute", *command, "--input", json.dumps({"app": app}), timeout_s=200).code


def list_leftovers(node: NodeProcess, app: str) -> list[str]:
    """Return the helpers, scratch instances and scratch volumes on the engine."""
    with docker.APIClient(base_url=node.docker_url, version="auto", timeout=60) as engine:
        filters = {"label": [f"iarnet.owner={node.owner}", f"iarnet.app={app}"]}
        names = [each["Names"][0] for each in engine.containers(all=True, filters=filters)]
        names += [each["Name"] for each in engine.volumes(filters)["Volumes"] or ()]
    return [name for name in names if "helper" in name or "restore-" in name or "backup-" in name]


def test_postgres_is_restored_in_place_under_a_new_name_and_after_its_deletion(running: NodeProcess) -> None:
    running.ok("resources", "create", "postgres", "ledger", "--set", "version=15")
    query(running, "ledger", "CREATE TABLE rows AS SELECT generate_series(1, 50000) AS n")
    backup = back_up(running, "ledger")
    query(running, "ledger", "DELETE FROM rows WHERE n > 7; CREATE TABLE later ()")
    assert running.cli("backups", "restore", backup).code != 0, "replacing data needs a confirmation"

    restore = running.ok("--json", "backups", "restore", backup, "--yes").json
    assert restore["checks"] == [{"component": "server", "level": "health"}]
    assert query(running, "ledger", "SELECT count(*), to_regclass('later') FROM rows") == "50000|"
    assert not list_leftovers(running, "ledger")
    until(lambda: running.api("GET", "/api/v1/backup-schedules?app=ledger").json()["schedules"], "it has a schedule")

    running.ok("backups", "restore", restore["previous_backup_id"], "--as", "ledger-before")
    assert query(running, "ledger-before", "SELECT count(*) FROM rows") == "7"

    running.ok("resources", "rm", "ledger", "--delete-data", "--yes")
    assert running.ok("--json", "backups", "verify", backup).json["checks"][0]["level"] == "checksum"
    running.ok("backups", "restore", backup)
    assert query(running, "ledger", "SELECT count(*) FROM rows") == "50000"
    assert len([each for each in list_backups(running, "ledger") if each["status"] != "deleting"]) == 2


def test_failed_restore_puts_the_earlier_data_back(running: NodeProcess, repositories: Path) -> None:
    deploy_notes(running, repositories, "diary")
    run_script(running, "diary", "touch /data/poison")
    poisoned = back_up(running, "diary")
    run_script(running, "diary", "rm /data/poison; echo current > /data/note")

    failed = running.cli("backups", "restore", poisoned, "--yes")

    assert failed.code != 0
    assert "The earlier data is back" in failed.err, failed.err
    assert run_script(running, "diary", "ls /data; cat /data/note") == "note\ncurrent"
    assert not list_leftovers(running, "diary")


def test_terminated_restore_keeps_the_application_stopped(running: NodeProcess, repositories: Path) -> None:
    def find_failure() -> Any:
        return running.api("GET", f"/api/v1/restores?backup={backup}").json()["restores"][0]["failure"]

    def has_tried_healing() -> bool:
        history = running.temporal("workflow", "show", "-w", "watch.index", "-o", "json").out
        return '"restart_instance"' in history and history.count('"start_change"') > 1

    def read_status() -> str:
        return str(running.api("GET", "/api/v1/apps/index").json()["status"])

    deploy_notes(running, repositories, "index", more=", extra: /extra")
    run_script(running, "index", "echo old | tee /data/note /extra/note")
    backup = back_up(running, "index")
    run_script(running, "index", "echo new | tee /data/note /extra/note")

    # One of the two volumes has been replaced at this point.
    started = start_and_crash(running, f"backups/{backup}/restore", {"replace": True}, "backup.replaced")
    assert running.temporal("workflow", "terminate", "-w", "change.index").code == 0
    running.up(200)
    previous = started["id"]
    assert f"iarnet backups restore {previous}" in until(find_failure, "the restore has failed", 120)["hint"]
    assert read_status() == "degraded"
    for command in (("apps", "start", "index"), ("backups", "create", "index")):
        refused = running.cli(*command)
        assert f"iarnet backups restore {previous}" in " ".join(refused.err.split()), refused
    assert "in use" in running.cli("backups", "rm", previous, "--yes").err
    until(has_tried_healing, "the health watch has tried a restart and a deployment", 120)
    assert running.cli("exec", "-a", "index", "files", "--", "true").code != 0

    running.ok("backups", "restore", previous, "--yes")
    assert run_script(running, "index", "cat /data/note /extra/note") == "new\nnew"
    until(lambda: read_status() == "running", "it is running")
    until(lambda: not list_leftovers(running, "index"), "the scratch volumes are gone")


def test_backup_and_restore_continue_after_crashes(running: NodeProcess, repositories: Path) -> None:
    def crash_during(path: str, body: dict[str, Any], *points: str) -> str:
        for point in points:
            Path(running.extra["IARNET_FAULTS"], point).touch()
        started = running.api("POST", f"/api/v1/{path}", body).raise_for_status().json()
        for point in points:
            until(lambda: running.is_dead, f"the node has reached {point}", 200)
            assert running.process
            assert running.process.poll() == -signal.SIGKILL
            running.start()
        until(lambda: running.is_responding, "the node is back", 200)
        run = started["run"]
        result = running.temporal("workflow", "result", "-w", run["workflow_id"], "-r", run["run_id"], timeout_s=200)
        assert result.code == 0, result.out
        return str(started["id"])

    deploy_notes(running, repositories, "journal", "database")
    run_script(running, "journal", "echo first > /data/note")
    backup = crash_during("backups", {"app": "journal"}, "helper.started", "backup.written")
    run_script(running, "journal", "echo second > /data/note; touch /data/later")
    crash_during(
        f"backups/{backup}/restore", {"replace": True}, "backup.scratch-started", "backup.paused", "backup.replaced"
    )
    assert run_script(running, "journal", "ls /data; cat /data/note") == "note\nfirst"
    assert not list_leftovers(running, "journal")


def test_schedule_backs_up_to_s3_and_applies_its_retention(
    running: NodeProcess, repositories: Path, tmp_path: Path
) -> None:
    def list_good() -> list[str]:
        return [each["id"] for each in list_backups(running, "memo") if each["status"] == "succeeded"]

    deploy_notes(running, repositories, "memo")
    run_script(running, "memo", "echo kept > /data/note")
    for name, value in (("s3/access", ACCESS_KEY), ("s3/secret", SECRET_KEY), ("s3/wrong", "not-the-secret-key")):
        running.api("PUT", f"/api/v1/secrets/{name}", {"value": value}).raise_for_status()
    with run_s3_server(tmp_path / "s3") as url:
        add = ("backups", "targets", "create", "offsite", f"{url}/backups/memo", "--access-key", "s3/access")
        assert "denies access" in running.cli(*add, "--secret-key", "s3/wrong").err
        running.ok(*add, "--secret-key", "s3/secret")
        assert "is a credential" in running.cli("run", "--secret", "S=s3/secret", "busybox:stable", "env").err
        keep = ("--keep-last", "1", "--keep-daily", "0", "--keep-weekly", "0")
        schedule = running.ok(
            "--json", "backups", "schedules", "set", "memo", "--every", "744", "--target", "offsite", *keep
        )
        trigger = ("schedule", "trigger", "--schedule-id", "backup-schedule.memo")
        until(lambda: running.temporal(*trigger).code == 0, "the Temporal Schedule exists")
        (first,) = until(list_good, "the first backup has succeeded", 200)
        assert schedule.json["at"] == "02:00"
        assert run_schedule(running, "memo") == 0
        until(lambda: first not in [each["id"] for each in list_backups(running, "memo")], "it has expired", 200)
        (second,) = list_good()
        assert running.ok("--json", "backups", "verify", second).json["checks"][0]["level"] == "files"

        # The documented way to read a backup without a node.
        key = running.ok("backups", "targets", "key", "offsite").out.strip()
        environment = {"RESTIC_PASSWORD": key, "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
        restic = ["restic", "--no-cache", "--repo", f"s3:{url}/backups/memo", "snapshots", "--json"]
        listed = subprocess.run(
            restic, env=running.environment | environment, capture_output=True, text=True, timeout=120, check=True
        )
        assert (f"backup={first}" in listed.stdout, f"backup={second}" in listed.stdout) == (False, True)
    assert "BackupTargetUnavailable" in running.cli("backups", "create", "memo").err
    assert "BackupTargetUnavailable" in running.cli("backups", "restore", second, "--yes").err
    assert (list_good(), run_script(running, "memo", "cat /data/note")) == ([second], "kept")


@pytest.mark.timeout(900)  # includes starting the shared cluster
def test_postgres_is_restored_on_kubernetes(kube: KubernetesCluster, tmp_path: Path) -> None:
    require_restic()
    for image in ("postgres:15", HELPER_IMAGE):
        kube.push_image(image)
    with run_cluster_node(tmp_path / "node", kube) as node:
        settings = ("--set", "parameters=max_connections=50", "--set", "shared_memory=96Mi")
        node.ok("resources", "create", "postgres", "register", "--set", "version=15", *settings)
        query(node, "register", "CREATE TABLE rows AS SELECT generate_series(1, 1000) AS n")
        backup = back_up(node, "register")
        query(node, "register", "DROP TABLE rows")
        node.ok("backups", "restore", backup, "--yes")
        assert query(node, "register", "SELECT count(*) FROM rows") == "1000"
        until(lambda: len(list_objects(kube, node, "register", "pvc")) == 1, "the scratch volume is gone", 120)

        node.ok("apps", "stop", "register")
        stopped = back_up(node, "register")
        node.ok("volumes", "rm", "register/server/data", "--force", "--yes")
        node.ok("backups", "restore", stopped, "--yes")
        assert query(node, "register", "SELECT count(*), current_setting('max_connections') FROM rows") == "1000|50"
        assert str(96 << 10) in run_script(node, "register", "df -k /dev/shm", "server").split()
