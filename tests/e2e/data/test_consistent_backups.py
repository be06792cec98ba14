"""Backups of data that is being written. What they hold is read with restic and checked outside the node."""

import json
import shlex
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.names import DockerNames
from tests.e2e.data.test_backups import (
    deploy_notes,
    list_backups,
    list_leftovers,
    run_schedule,
    run_script,
    start_and_crash,
)
from tests.support.data.backups import require_restic
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.repository import repository
from tests.support.providers.kubernetes_cluster import KubernetesCluster

# Each transaction changes pages all over its file. It commits in `delete` first, and then in `wal`.
WRITER = """
import os, random, signal, sqlite3, time
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
def connect(mode):
    db = sqlite3.connect(f"/{mode}/store", isolation_level=None, timeout=60)
    db.executescript(f'''
        PRAGMA journal_mode = {mode}; PRAGMA synchronous = OFF; BEGIN IMMEDIATE;
        CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, k UNIQUE, n, v);
        WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < 4999)
        INSERT OR IGNORE INTO t SELECT i, random(), 0, zeroblob(1000) FROM s; COMMIT''')
    return db
while True:
    try:
        databases = [connect("delete"), connect("wal")]
        break
    except sqlite3.OperationalError:
        time.sleep(0.1)
while not time.sleep(0.03):
    for db in databases:
        ids = tuple(random.sample(range(5000), 20))
        db.execute(f"UPDATE t SET k = random(), n = n + 1 WHERE id IN {ids}")
    open("/tmp/up", "w").close()
"""
DATABASES = """
services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: example}
    volumes: ["db:/var/lib/postgresql/data", "exports:/exports"]
  cache:
    image: redis:7
    command: redis-server --appendonly yes --requirepass example
    volumes: ["cache:/data"]
  sessions:
    image: redis:7
    command: sh -c 'exec docker-entrypoint.sh --requirepass example'
    volumes: ["sessions:/data"]
volumes: {db: {}, cache: {}, sessions: {}, exports: {}}
"""
# `first` is never behind `second`, and at most one line ahead.
APPENDER = "while :; do echo >> {0}/first; echo >> {0}/second; usleep 5000; done"


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    require_restic()
    faults = tmp_path_factory.mktemp("faults")
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_FAULTS=str(faults)) as node:
        assert node.owner, "it is cached now, for the times when the node is down"
        yield node


@pytest.fixture(scope="module")
def lite(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    deploy_writers(running, tmp_path_factory.mktemp("repositories"), "web", "worker")
    return "lite"


def deploy_writers(node: NodeProcess, directory: Path, *components: str) -> None:
    service = {
        "image": HELPER_IMAGE,
        "command": ["python3", "-c", WRITER],
        "volumes": ["delete:/delete", "wal:/wal"],
        "healthcheck": {"test": ["CMD", "test", "-e", "/tmp/up"], "start_period": "120s"},
    }
    compose = {"services": dict.fromkeys(components, service), "volumes": {"delete": {}, "wal": {}}}
    node.ok("deploy", repository(directory / "lite", compose_DOT_yaml=json.dumps(compose)).url, "--name", "lite")


def make_backup(node: NodeProcess, app: str) -> dict[str, Any]:
    id = node.api("POST", "/api/v1/backups", {"app": app}).raise_for_status().json()["id"]
    ended = until(lambda: [b for b in list_backups(node, app) if b["id"] == id and b["finished_at"]], "it ends", 300)
    return dict(ended[0])


def extract(node: NodeProcess, backup: dict[str, Any], directory: Path) -> Path:
    """Extract each volume of a backup into a subdirectory with its name."""
    key = node.api("POST", "/api/v1/backup-targets/local/key").json()["key"]
    for part in backup["parts"]:
        (target := directory / backup["id"] / Path(part["volume"]).name).mkdir(parents=True)
        restic = ["restic", "--no-cache", "--no-lock", f"--repo={node.data / 'backups' / 'default'}", "dump"]
        restic += [part["stream"]["snapshot"], f"/{part['stream']['path']}"]
        archive = subprocess.check_output(restic, env=node.environment | {"RESTIC_PASSWORD": key}, timeout=120)
        subprocess.run(["tar", "-x"], input=archive, cwd=target, timeout=60, check=True)
    return directory / backup["id"]


def count_transactions(node: NodeProcess, backup: dict[str, Any], directory: Path) -> int:
    """Check both databases in a backup of `WRITER`, and return the number of their transactions."""
    assert (backup["status"], backup["notes"]) == ("succeeded", []), backup
    extracted, counts = extract(node, backup, directory), []
    for mode in ("delete", "wal"):
        with closing(sqlite3.connect(extracted / mode / "store")) as db:
            assert db.execute("PRAGMA journal_mode").fetchall() == [(mode,)]
            assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            count, torn = divmod(db.execute("SELECT sum(n) FROM t").fetchone()[0], 20)
        assert not torn
        counts.append(count)
    assert 0 <= counts[0] - counts[1] <= 2, "the volumes are of one instant"
    return int(counts[1])


def list_frozen(node: NodeProcess) -> list[str]:
    with docker.APIClient(base_url=node.docker_url, version="auto", timeout=60) as engine:
        found = engine.containers(filters={"label": f"iarnet.owner={node.owner}", "status": "paused"})
    return sorted(each["Labels"]["iarnet.app"] for each in found)


def list_events(node: NodeProcess, app: str) -> list[str]:
    return [each["kind"] for each in node.api("GET", f"/api/v1/apps/{app}/events").json()["events"]]


def wait_for_alert(node: NodeProcess, rule: str, app: str) -> None:
    def is_firing() -> bool:
        return any(
            (a["rule"], a["target"]["app"]) == (rule, app) for a in node.api("GET", "/api/v1/alerts").json()["alerts"]
        )

    until(is_firing, f"{rule} fires", 120)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("repetitions", [3, pytest.param(20, marks=pytest.mark.release)])
def test_sqlite_is_intact_in_backups_under_writes(
    running: NodeProcess, lite: str, tmp_path: Path, repetitions: int
) -> None:
    counts = [count_transactions(running, make_backup(running, lite), tmp_path) for _ in range(repetitions)]
    assert counts == sorted({*counts}), "it was written to between any two backups"
    assert not {"instance.restarted", "instance.unhealthy"} & {*list_events(running, lite)}
    assert not list_leftovers(running, lite)


def test_writers_thaw_after_a_crash_and_a_termination(running: NodeProcess, lite: str, tmp_path: Path) -> None:
    start_and_crash(running, "backups", {"app": lite}, "backup.frozen")
    assert list_frozen(running) == [lite, lite]
    assert running.temporal("workflow", "terminate", "-w", f"change.{lite}").code == 0
    running.up(200)
    until(lambda: not list_frozen(running), "the writers have thawed")
    until(lambda: not list_leftovers(running, lite), "the scratch volumes are gone", 120)

    start_and_crash(running, "backups", {"app": lite}, "backup.frozen")
    running.up(200)
    until(lambda: list_backups(running, lite)[0]["finished_at"], "the backup has continued", 200)
    assert count_transactions(running, list_backups(running, lite)[0], tmp_path)
    assert not list_frozen(running)


def test_jobs_and_clients_of_a_resource_are_frozen(running: NodeProcess, repositories: Path, tmp_path: Path) -> None:
    running.ok("resources", "create", "files", "shelf")
    deploy_notes(running, repositories, "clerk")
    running.ok("resources", "bind", "-a", "clerk", "shelf", "--path", "/shelf")
    script = f"({APPENDER.format('/shelf')}) & {APPENDER.format('/data')}"
    running.ok("tasks", "jobs", "run", "-a", "clerk", "--detach", "files", "sh", "-c", script)
    run_script(running, "clerk", "until test -e /shelf/second -a -e /data/second; do sleep 1; done")
    for app in ("shelf", "clerk"):
        backup = make_backup(running, app)
        assert (backup["status"], backup["parts"][0]["frozen_s"] > 0) == ("succeeded", True), backup
        (volume,) = extract(running, backup, tmp_path).iterdir()
        assert (volume / "first").stat().st_size - (volume / "second").stat().st_size in (0, 1)
    running.ok("apps", "stop", "clerk")


def test_volume_without_scratch_space_is_uploaded_frozen(running: NodeProcess, lite: str, tmp_path: Path) -> None:
    started = start_and_crash(running, "backups", {"app": lite}, "helper.started")
    with docker.APIClient(base_url=running.docker_url, version="auto", timeout=60) as engine:
        helper, name, _ = list_leftovers(running, lite)
        engine.remove_container(helper.lstrip("/"), force=True)
        labels = engine.inspect_volume(name)["Labels"]
        engine.remove_volume(name)
        engine.create_volume(name, driver_opts={"type": "tmpfs", "device": "tmpfs", "o": "size=1m"}, labels=labels)
    running.up(200)
    until(lambda: list_backups(running, lite)[0]["finished_at"], "the backup has continued", 200)
    backup = running.api("GET", f"/api/v1/backups/{started['id']}").json()
    assert "no space left" in backup["notes"].pop()
    assert count_transactions(running, backup, tmp_path)
    assert not list_leftovers(running, lite)


def test_sqlite_is_verified_by_its_schedule_and_restored(running: NodeProcess, lite: str) -> None:
    keep = ("--keep-last", "1", "--keep-daily", "0", "--keep-weekly", "0")
    running.ok("backups", "schedules", "set", lite, "--every", "744", "--verify-every", "1", *keep)
    assert run_schedule(running, lite) == 0
    good = list_backups(running, lite)[0]
    assert good["verified_at"]

    run_script(running, lite, "head -c 100000 /wal/store > /wal/truncated", "web")
    assert run_schedule(running, lite) != 0
    bad, kept = list_backups(running, lite)[:2]
    assert (bad["status"], bad["verified_at"], kept) == ("corrupt", None, good)
    wait_for_alert(running, "backup-verification-failed", lite)
    assert "--allow-damaged" in running.cli("backups", "restore", bad["id"], "--yes").err
    restore = ("backups", "restore", "--yes", "--safety-backup", "none")
    assert "is damaged" in running.ok(*restore, bad["id"], "--allow-damaged").out

    assert "passed integrity_check" in running.ok(*restore, good["id"]).out
    check = "import sqlite3; print(*sqlite3.connect('/wal/store', timeout=60).execute('PRAGMA integrity_check'))"
    assert run_script(running, lite, f"test ! -e /wal/truncated; python3 -c {shlex.quote(check)}", "web") == "('ok',)"


def test_failed_dump_falls_back_to_a_copy(running: NodeProcess, repositories: Path) -> None:
    def run_sql(sql: str) -> str:
        return run_script(running, "pair", f"psql -U postgres -Atc {shlex.quote(sql)}", "db")

    running.ok("deploy", repository(repositories / "pair", compose_DOT_yaml=DATABASES).url, "--name", "pair")
    redis = "REDISCLI_AUTH=example redis-cli"
    run_sql("CREATE TABLE kept AS SELECT 7")
    run_script(running, "pair", "echo kept > /exports/report", "db")
    for component in ("cache", "sessions"):
        run_script(running, "pair", f"{redis} set note kept", component)
    assert "NOAUTH" in running.ok("backups", "create", "pair").err
    (backup,) = list_backups(running, "pair")
    assert (backup["status"], backup["fallbacks"]) == ("succeeded", ["sessions"])
    assert sorted(part["volume"] for part in backup["parts"]) == ["", "", "db/exports", "sessions/sessions"]

    run_sql("DROP TABLE kept")
    run_script(running, "pair", "rm /exports/report", "db")
    for component in ("cache", "sessions"):
        run_script(running, "pair", f"{redis} flushall", component)
    running.ok("backups", "restore", backup["id"], "--yes", timeout_s=400)
    assert run_sql("TABLE kept") == "7"
    assert run_script(running, "pair", "cat /exports/report", "db") == "kept"
    for component in ("cache", "sessions"):
        assert run_script(running, "pair", f"{redis} get note", component) == "kept"
    assert running.api("GET", f"/api/v1/backups/{backup['id']}").json()["verified_at"]


def test_writer_that_cannot_be_frozen_makes_a_backup_partial(running: NodeProcess, repositories: Path) -> None:
    component = {"image": "busybox:stable", "command": "sleep 3600", "volumes": {"data": "/data"}}
    declaration = json.dumps({"components": dict.fromkeys(("broken", "files"), component)})
    running.ok("deploy", repository(repositories / "mixed", iarnet_DOT_yaml=declaration).url, "--name", "mixed")
    run_script(running, "mixed", "head -c 30000000 /dev/urandom > /data/log", "broken")

    # The node cannot freeze a container that it does not manage.
    volume = DockerNames(running.owner).volume("mixed", "broken", "data")
    with closing(docker.DockerClient(base_url=running.docker_url, version="auto", timeout=60)) as engine:
        command = ["timeout", "300", "sh", "-c", "while usleep 500; do echo >> /data/log; done"]
        stranger = engine.containers.run(
            "busybox:stable", command, volumes=[f"{volume}:/data"], network_mode="none", detach=True
        )
        try:
            backup = make_backup(running, "mixed")
        finally:
            stranger.remove(force=True)

    assert backup["status"] == "partial"
    assert [part["is_consistent"] for part in backup["parts"]] == [False, True]
    wait_for_alert(running, "backup-failed", "mixed")
    assert running.ok("backups", "verify", backup["id"]).out.startswith("The checksums of backup")


@pytest.mark.timeout(900)  # includes starting the shared cluster
def test_writers_are_stopped_on_kubernetes(kube: KubernetesCluster, tmp_path: Path) -> None:
    require_restic()
    kube.push_image(HELPER_IMAGE)
    with run_cluster_node(tmp_path / "node", kube) as node:
        deploy_writers(node, tmp_path, "worker")
        assert count_transactions(node, make_backup(node, "lite"), tmp_path)
        assert "instance.restarted" in list_events(node, "lite")
        run_script(node, "lite", "test -e /tmp/up", "worker")
        until(lambda: len(list_objects(kube, node, "lite", "pvc")) == 2, "the scratch volumes are gone", 120)
