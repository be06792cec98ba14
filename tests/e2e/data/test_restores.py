"""Backups and restores of applications that are stopped, crashed, damaged or deleted."""

from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import docker
import pytest

from tests.e2e.data.test_backups import (
    back_up,
    deploy_notes,
    list_backups,
    list_leftovers,
    query,
    run_schedule,
    run_script,
)
from tests.support.data.backups import damage_largest_pack, mount_small_disk, require_restic
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository

pytestmark = [pytest.mark.e2e, pytest.mark.docker, pytest.mark.slow]

# `files` records what it finds at each start. `report` shares a volume, and fails once its own has the file `broken`.
SHARED = """
services:
  files:
    build: .
    command: sh -c 'echo "start:$$(cat /data/note /extra/note)" >> /data/starts; exec httpd -f -p 6000'
    expose: ["6000"]
    volumes: ["data:/data"]
  report:
    image: busybox:stable
    command: sh -c 'test ! -e /own/broken && exec httpd -f -p 6001'
    expose: ["6001"]
    volumes: ["data:/data:ro", "own:/own"]
volumes: {data: {}, own: {}}
"""


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    require_restic()
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as node:
        yield node


def read_status(node: NodeProcess, app: str) -> str:
    return str(node.api("GET", f"/api/v1/apps/{app}").json()["status"])


def deploy_shared(node: NodeProcess, directory: Path, name: str) -> None:
    source = repository(directory / name, compose_DOT_yaml=SHARED, Dockerfile="FROM busybox:stable\nVOLUME /extra\n")
    node.ok("deploy", source.url, "--name", name)


def change_volume(node: NodeProcess, app: str, script: str) -> None:
    """Run a script in the only volume of an application, as someone with access to its engine can."""
    with closing(docker.DockerClient(base_url=node.docker_url, version="auto")) as engine:
        (volume,) = engine.volumes.list(filters={"label": [f"iarnet.owner={node.owner}", f"iarnet.app={app}"]})
        command, mounts = ["sh", "-ec", script], [f"{volume.name}:/v"]
        engine.containers.run("busybox:stable", command, volumes=mounts, working_dir="/v", remove=True)


def test_database_that_does_not_start_is_restored(running: NodeProcess) -> None:
    running.ok("resources", "create", "postgres", "main", "--set", "version=15")
    query(running, "main", "CREATE TABLE rows AS SELECT generate_series(1, 100) AS n")
    backup = back_up(running, "main")
    running.ok("stop", "main")
    change_volume(running, "main", "head -c 8192 /dev/urandom > 15/global/pg_control")
    assert running.cli("start", "main").code != 0

    assert "main was not running, and has been started" in running.ok("backups", "restore", backup, "--yes").out
    assert (query(running, "main", "SELECT count(*) FROM rows"), read_status(running, "main")) == ("100", "running")
    damaged = list_backups(running, "main")[0]
    assert (damaged["cause"], [part["volume"] for part in damaged["parts"]]) == ("restore", ["server/data"])
    assert not list_leftovers(running, "main")


def test_lost_volumes_are_filled_before_anything_starts(running: NodeProcess, repositories: Path) -> None:
    deploy_shared(running, repositories, "shop")
    run_script(running, "shop", "printf a > /data/note; printf b > /extra/note; rm /data/starts")
    instances = running.api("GET", "/api/v1/apps/shop/instances").json()["instances"]
    (image,) = (each["image"] for each in instances if each["component"] == "files")
    running.ok("stop", "shop")
    backup = back_up(running, "shop")
    running.ok("volumes", "rm", "shop/files/data", "--force", "--yes")
    with docker.APIClient(base_url=running.docker_url, version="auto", timeout=60) as engine:
        filters = {"label": [f"iarnet.owner={running.owner}", "iarnet.app=shop"]}
        for volume in engine.volumes(filters)["Volumes"]:
            engine.remove_volume(volume["Name"])
        engine.remove_image(image)

    assert running.ok("--json", "backups", "restore", backup, "--yes").json["previous_backup_id"] is None
    assert run_script(running, "shop", "cat /data/starts") == "start:ab"


def test_program_that_crashes_on_any_data_does_not_prevent_a_restore(
    running: NodeProcess, repositories: Path
) -> None:
    deploy_shared(running, repositories, "blog")
    run_script(running, "blog", "echo good > /data/note")
    backup = back_up(running, "blog", "--component", "files")
    run_script(running, "blog", "echo bad > /data/note")
    run_script(running, "blog", "touch /own/broken", "report")
    assert "`iarnet stop blog`" in " ".join(running.cli("backups", "restore", backup, "--yes").err.split())

    until(lambda: running.cli("stop", "blog").code == 0, "it is stopped", 120)
    failed = running.cli("backups", "restore", backup, "--yes")
    assert (failed.code != 0, "The data was restored, but blog did not start" in failed.err) == (True, True), (
        failed.err
    )
    assert run_script(running, "blog", "cat /data/note") == "good"


def test_crashed_application_is_restored(running: NodeProcess, repositories: Path) -> None:
    deploy_notes(running, repositories, "wiki", "database")
    run_script(running, "wiki", "echo good > /data/note")
    backup = back_up(running, "wiki")
    running.cli("exec", "wiki", "files", "--", "sh", "-c", "touch /data/poison; kill -9 $(pidof httpd)")
    until(lambda: "restart-failed" in running.ok("--json", "events", "wiki").out, "a restart has failed", 120)
    running.ok("backups", "restore", backup, "--yes")
    assert (run_script(running, "wiki", "ls /data"), read_status(running, "wiki")) == ("note", "running")


def test_safety_backup_avoids_a_full_target(running: NodeProcess, repositories: Path, tmp_path: Path) -> None:
    deploy_notes(running, repositories, "album")
    run_script(running, "album", "echo first > /data/note")
    restore = ("--json", "backups", "restore", back_up(running, "album"), "--yes")
    run_script(running, "album", "echo second > /data/note")
    with mount_small_disk(tmp_path / "disk") as disk:
        running.ok("backups", "targets", "add", "nas", str(disk / "album"))
        running.ok("backups", "schedule", "album", "--every", "744", "--target", "nas")
        with suppress(OSError):
            (disk / "filler").write_bytes(bytes(5 << 20))
        failed = running.cli(*restore[1:], "--safety-backup", "nas")
        assert ("BackupTargetFull" in failed.err, ".go:" in failed.err) == (True, False), failed.err
        assert run_script(running, "album", "cat /data/note") == "second"

        restored = running.ok(*restore).json
        assert restored["notes"] == ["The backup target nas has no space left. The safety backup goes to local."]
        assert run_script(running, "album", "cat /data/note") == "first"

        before = len(list_backups(running, "album"))
        running.ok("backups", "restore", restored["previous_backup_id"], "--yes", "--safety-backup", "none")
        assert run_script(running, "album", "cat /data/note") == "second"
        assert len(list_backups(running, "album")) == before


def test_damaged_backup_leaves_a_stopped_application_as_it_is(
    running: NodeProcess, repositories: Path, tmp_path: Path
) -> None:
    deploy_notes(running, repositories, "diary")
    running.ok("backups", "targets", "add", "fragile", str(tmp_path / "fragile"))
    run_script(running, "diary", "head -c 2000000 /dev/urandom > /data/noise")
    backup = back_up(running, "diary", "--target", "fragile")
    run_script(running, "diary", "mv /data/noise /data/current")
    running.ok("stop", "diary")
    damage_largest_pack(tmp_path / "fragile")
    failed = running.cli("backups", "restore", backup, "--yes")
    assert ("BackupCorrupt" in failed.err, ".go:" in failed.err) == (True, False), failed.err
    assert (read_status(running, "diary"), list_leftovers(running, "diary")) == ("stopped", [])
    change_volume(running, "diary", 'test "$(ls)" = current')


def test_stopped_and_deleted_applications_are_backed_up(running: NodeProcess, repositories: Path) -> None:
    deploy_notes(running, repositories, "memo", "database")
    run_script(running, "memo", "echo kept > /data/note")
    running.ok("backups", "schedule", "memo", "--every", "744")
    running.ok("stop", "memo")
    assert run_schedule(running, "memo") == 0
    (scheduled,) = list_backups(running, "memo")
    assert (scheduled["status"], read_status(running, "memo")) == ("succeeded", "stopped")
    assert running.ok("--json", "backups", "verify", scheduled["id"]).json["checks"][0]["level"] == "health"
    assert (read_status(running, "memo"), running.instances("memo")) == ("stopped", {})

    running.ok("delete", "memo", "--yes")
    kept = back_up(running, "memo")
    running.ok("backups", "verify", kept)
    assert not list_leftovers(running, "memo")
    deploy_notes(running, repositories, "memo-copy", "database")
    running.ok("backups", "restore", kept, "--as", "memo-copy", "--yes")
    assert run_script(running, "memo-copy", "cat /data/note") == "kept"
