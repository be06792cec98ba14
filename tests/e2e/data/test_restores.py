"""Restores of stopped and damaged applications, and of the settings of database servers.

`tests/workflows/test_restores.py` has the variants that need no real container.
"""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.data.resource_types.catalog import load_builtin_types
from iarnet.models.rollout import ACTIVE_STATUSES
from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.data.test_backups import (
    back_up,
    list_backups,
    list_leftovers,
    query,
    run_script,
)
from tests.support.data.backups import require_restic
from tests.support.data.resource_client.image import require_server_image
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import create_cluster, start_network
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

# `files` records what it finds at each start. `report` shares a volume.
SHARED = """
services:
  files:
    build: .
    command: sh -c 'echo "start:$$(cat /data/note /extra/note)" >> /data/starts; exec httpd -f -p 6000'
    expose: ["6000"]
    volumes: ["data:/data"]
  report:
    image: busybox:stable
    command: httpd -f -p 6001
    expose: ["6001"]
    volumes: ["data:/data:ro", "own:/own"]
volumes: {data: {}, own: {}}
"""
# Both revisions of a rollout can write to a directory of the repository.
CANARY = """
services:
  web:
    image: busybox:stable
    command:
      - sh
      - -c
      - cd /uploads; echo start-$$SIDE >> log; trap 'echo stop-$$SIDE >> log' TERM; httpd -f -p 8080 & wait
    environment: {SIDE: old}
    ports: ["8080"]
    volumes: ["./uploads:/uploads"]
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
    running.ok("resources", "create", "postgres", "wrecked", "--set", "version=15")
    query(running, "wrecked", "CREATE TABLE rows AS SELECT generate_series(1, 100) AS n")
    backup = back_up(running, "wrecked")
    running.ok("apps", "stop", "wrecked")
    change_volume(running, "wrecked", "head -c 8192 /dev/urandom > 15/global/pg_control")
    assert running.cli("apps", "start", "wrecked").code != 0

    assert "wrecked was not running, and has been started" in running.ok("backups", "restore", backup, "--yes").out
    assert (query(running, "wrecked", "SELECT count(*) FROM rows"), read_status(running, "wrecked")) == (
        "100",
        "running",
    )
    damaged = list_backups(running, "wrecked")[0]
    assert (damaged["cause"], [part["volume"] for part in damaged["parts"]]) == ("restore", ["server/data"])
    assert not list_leftovers(running, "wrecked")


def test_lost_volumes_are_filled_before_anything_starts(running: NodeProcess, repositories: Path) -> None:
    deploy_shared(running, repositories, "emptied")
    run_script(running, "emptied", "printf a > /data/note; printf b > /extra/note; rm /data/starts")
    instances = running.api("GET", "/api/v1/apps/emptied/instances").json()["instances"]
    (image,) = (each["image"] for each in instances if each["component"] == "files")
    running.ok("apps", "stop", "emptied")
    backup = back_up(running, "emptied")
    running.ok("volumes", "rm", "emptied/files/data", "--force", "--yes")
    with docker.APIClient(base_url=running.docker_url, version="auto", timeout=60) as engine:
        filters = {"label": [f"iarnet.owner={running.owner}", "iarnet.app=emptied"]}
        for volume in engine.volumes(filters)["Volumes"]:
            engine.remove_volume(volume["Name"])
        engine.remove_image(image)

    assert running.ok("--json", "backups", "restore", backup, "--yes").json["previous_backup_id"] is None
    assert run_script(running, "emptied", "cat /data/starts") == "start:ab"


def test_settings_of_postgresql_travel_with_its_backup(running: NodeProcess) -> None:
    def read_settings(name: str) -> list[str]:
        names = ("max_connections", "shared_preload_libraries", "work_mem", "lock_timeout", "jit", "archive_mode")
        columns = ", ".join(f"current_setting('{each}')" for each in names)
        return query(running, name, f"SELECT {columns} FROM pg_hba_file_rules WHERE user_name = '{{guest}}'").split(
            "|"
        )

    expected = ["300", "pg_stat_statements", "9MB", "7s", "off", "off"]
    settings = ("--set", "parameters=lock_timeout=7s jit=off", "--set", "shared_memory=96Mi")
    running.ok("resources", "create", "postgres", "tuned", "--set", "version=15", *settings)
    for setting in ("max_connections=300", "shared_preload_libraries=pg_stat_statements", "archive_mode=on"):
        query(running, "tuned", f"ALTER SYSTEM SET {setting}")
    edit = """cd $PGDATA; mkdir conf.d; echo work_mem=9MB > conf.d/own.conf
        echo "include_dir '$PGDATA/conf.d'" >> postgresql.conf; echo 'host all guest all reject' >> pg_hba.conf"""
    run_script(running, "tuned", edit, "server")
    # A backup of version 12 may have this parameter, which version 13 has removed.
    run_script(running, "tuned", "echo wal_keep_segments=8 >> $PGDATA/postgresql.auto.conf", "server")
    backup = back_up(running, "tuned")
    assert "wal_keep_segments was not restored" in running.ok("backups", "restore", backup, "--yes").err
    assert read_settings("tuned") == expected

    running.ok("backups", "restore", backup, "--as", "tuned-copy")
    assert read_settings("tuned-copy") == expected
    assert str(96 << 10) in run_script(running, "tuned-copy", "df -k /dev/shm", "server").split()

    query(running, "tuned", "ALTER SYSTEM SET archive_mode=on")
    upgraded = running.ok("resources", "set", "tuned", "--set", "version=16")
    assert "archive_mode was not restored" in upgraded.out + upgraded.err
    assert read_settings("tuned") == expected

    # The kept volume of a deleted resource does not say which version it is of.
    running.ok("resources", "rm", "tuned-copy", "--yes")
    refused = running.cli("backups", "restore", back_up(running, "tuned-copy"), "--as", "tuned", "--yes")
    assert "another major version" in " ".join(refused.err.split()), refused.err


def test_settings_with_which_a_server_does_not_start_are_left_out(running: NodeProcess) -> None:
    running.ok("resources", "create", "postgres", "mistuned")
    query(running, "mistuned", "CREATE TABLE rows AS SELECT 1")
    query(running, "mistuned", "ALTER SYSTEM SET shared_preload_libraries = missing_library")
    (note,) = running.ok("--json", "backups", "restore", back_up(running, "mistuned"), "--yes").json["notes"]
    assert ("default settings" in note, "missing_library" in note) == (True, True), note
    assert query(running, "mistuned", "TABLE rows") == "1"


def test_restore_during_a_rollout_stops_both_revisions(running: NodeProcess, repositories: Path) -> None:
    def read_rollout() -> dict[str, Any]:
        return dict(running.ok("--json", "deployments", "rollouts", "show", "-a", "duet").json)

    files = {"compose.yaml": CANARY, "uploads/index.html": "hello"}
    running.ok("deploy", repository(repositories / "duet", **files).url, "--name", "duet")
    run_script(running, "duet", "rm /uploads/log", "web")
    backup = back_up(running, "duet")
    running.ok("deploy", "duet", "--set", "web.env.SIDE=new", "--set", "web.rollout.strategy=blue-green")
    assert (before := read_rollout()["status"]) in ACTIVE_STATUSES

    safety = running.ok("--json", "backups", "restore", backup, "--yes").json["previous_backup_id"]
    assert run_script(running, "duet", "sort /uploads/log", "web").split() == ["start-new", "start-old"]
    running.ok("backups", "restore", safety, "--yes")
    assert run_script(running, "duet", "grep stop /uploads/log | sort", "web").split() == ["stop-new", "stop-old"]
    assert read_rollout()["status"] == before


@pytest.mark.parametrize("kind", ["mariadb", pytest.param("mysql", marks=pytest.mark.release)])
def test_files_of_a_stopped_server_get_the_new_password(running: NodeProcess, kind: str) -> None:
    require_server_image(load_builtin_types()[kind])
    client = "MYSQL_PWD=$MYSQL_PASSWORD $(command -v mariadb || command -v mysql) -h 127.0.0.1 -u app app -Ne"
    name = f"stopped-{kind}"
    running.ok("resources", "create", kind, name)
    run_script(running, name, f"{client} 'CREATE TABLE notes AS SELECT 7 AS n'", "server")
    running.ok("apps", "stop", name)
    running.ok("backups", "restore", back_up(running, name), "--as", f"{name}-copy")
    assert run_script(running, f"{name}-copy", f"{client} 'SELECT n FROM notes'", "server") == "7"


def test_stopped_application_is_restored_on_a_peer(tmp_path: Path, docker_url: str) -> None:
    require_restic()
    with create_cluster(tmp_path / "nodes") as cluster:
        images = (IMAGE, HELPER_IMAGE)
        node = cluster.add_node_with_engine(images=images)
        peer = cluster.add_node_with_engine(images=images, IARNET_SHARING__IMAGES="*")
        peer.name = "owner"
        start_network(node, peer)
        until(lambda: "owner" in node.ok("providers").out, "the peer's provider is listed")
        files = worker("files", volumes="{data: /data}", placement="{provider: owner}", stop_grace_period="0s")
        node.ok("deploy", application(tmp_path / "subtenant", files).url, "--name", "subtenant")
        run_script(node, "subtenant", "echo first > /data/note")
        node.ok("apps", "stop", "subtenant")
        backup = back_up(node, "subtenant")
        node.ok("apps", "start", "subtenant")
        run_script(node, "subtenant", "echo second > /data/note")
        node.ok("apps", "stop", "subtenant")
        assert node.ok("--json", "backups", "restore", backup, "--yes").json["previous_backup_id"]
        assert run_script(node, "subtenant", "cat /data/note") == "first"
