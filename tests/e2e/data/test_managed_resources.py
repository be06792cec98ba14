"""The life of managed resources on a real node: templates, a user's type, a plugin and major upgrades."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.providers.docker.container_spec import OWNER_LABEL
from tests.support.node.busybox import application, worker
from tests.support.node.harness import InstalledNode, NodeProcess, run_node, until
from tests.support.providers.devices import configure_gpus

PLUGIN_GUIDE = Path(__file__).parents[3] / "docs" / "how-to" / "write-a-resource-plugin.md"
# It keeps a file per version. Version 3 rejects every dump, and version 4 never finishes loading one.
NOTEBOOK = """
name: notebook
upgrade: restore
settings:
  version: {default: "1"}
  mood: {default: calm}
component:
  image: busybox:stable
  command: [sh, -c, 'test $MOOD != broken && touch $FILE && trap exit TERM && { sleep 1000000 & wait; }']
  env: {FILE: "/data/{{version}}", MOOD: "{{mood}}"}
  health: {command: [sh, -c, "sleep 1; test -e $FILE"], interval: 1s}
  volumes: {data: /data}
binding: {mount: {volume: data, path: /notes}, env: {NOTES: "{{path}}"}}
backup:
  dump: [sh, -c, "cat $FILE; touch /tmp/dumped; while test -e /data/gate; do sleep 0.2; done"]
  restore: [sh, -c, "test $FILE != /data/4 || sleep 1000000; test $FILE != /data/3 && cat > $FILE"]
"""
# Version 2 destroys the data while it converts it, after which no version starts.
SLATE = """
name: slate
settings:
  version: {default: "1"}
component:
  image: busybox:stable
  command:
    - sh
    - -c
    - test $VERSION = 1 || echo > /data/text > /data/converted; test ! -e /data/converted || exit 1;
      touch /tmp/up; trap exit TERM; sleep 1000000 & wait
  env: {VERSION: "{{version}}"}
  health: {command: [test, -e, /tmp/up], interval: 1s}
  volumes: {data: /data}
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    extensions = tmp_path_factory.mktemp("extensions")
    (extensions / "notebook.yaml").write_text(NOTEBOOK)
    (extensions / "slate.yaml").write_text(SLATE)
    (extensions / "directories.py").write_text(re.findall(r"```python\n(.*?)```", PLUGIN_GUIDE.read_text(), re.S)[0])
    settings = {
        "PYTHONPATH": str(extensions),
        "IARNET_RESOURCES__TYPE_DIR": str(extensions),
        "IARNET_RESOURCES__PLUGINS": "directories:Directories",
        "IARNET_RESOURCES__CHECK_INTERVAL": "1s",
        **configure_gpus(tmp_path_factory.mktemp("devices"), 1),
    }
    # A forked node would not read PYTHONPATH.
    with run_node(
        tmp_path_factory.mktemp("resources") / "node", docker_url, kind=InstalledNode, **settings
    ) as running:
        yield running


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with docker.APIClient(base_url=docker_url, version="auto") as client:
        yield client


def is_running(node: NodeProcess, run: dict[str, str]) -> bool:
    return bool(node.api("GET", run["follow"]).json()["status"] == "running")


def read_notes(node: NodeProcess, name: str) -> list[str]:
    return node.ok("exec", "-a", name, "server", "sh", "-c", "echo $FILE; cat $FILE").out.split()


def get(node: NodeProcess, name: str) -> Any:
    return node.api("GET", f"/api/v1/resources/{name}").json()


def list_backups(node: NodeProcess, name: str) -> list[tuple[str, str]]:
    backups = node.api("GET", f"/api/v1/backups?app={name}").json()["backups"]
    return sorted((each["cause"], each["status"]) for each in backups)


def test_data_survives_changes_until_its_deletion_is_requested(node: NodeProcess, engine: docker.APIClient) -> None:
    def read() -> str:
        return node.ok("exec", "-a", "logbook", "server", "sh", "-c", "echo $MOOD; cat $FILE").out

    assert "logbook: notebook, ready" in node.ok("resources", "create", "notebook", "logbook").out
    node.ok("exec", "-a", "logbook", "server", "sh", "-c", "echo dear > $FILE")
    node.ok("resources", "set", "logbook", "--set", "mood=glad")
    failed = node.cli("resources", "set", "logbook", "--set", "mood=broken")
    assert (failed.code, "resources set logbook" in failed.err, "iarnet retry" in failed.err) == (1, True, False)
    assert (get(node, "logbook")["config"]["mood"], read().split()) == ("glad", ["glad", "dear"])
    assert "iarnet resources" in node.cli("apps", "rm", "logbook", "--yes").err

    node.ok("resources", "rm", "logbook", "--yes")
    assert engine.containers(all=True, filters={"label": ["iarnet.app=logbook", f"{OWNER_LABEL}={node.owner}"]}) == []
    assert "--reuse-data" in node.cli("resources", "create", "notebook", "logbook").err
    node.ok("resources", "create", "notebook", "logbook", "--reuse-data")
    assert read().split() == ["calm", "dear"]
    node.ok("resources", "rm", "logbook", "--yes", "--delete-data")
    assert get(node, "logbook")["code"] == "NotFound"
    assert node.api("GET", "/api/v1/volumes?app=logbook").json()["volumes"] == []


def test_postgresql_keeps_its_rows_in_a_new_major_version(node: NodeProcess) -> None:
    def query(sql: str) -> list[str]:
        return node.ok("exec", "-a", "orders", "server", "psql", "-U", "app", "-Atqc", sql).out.split()

    node.ok("resources", "create", "postgres", "orders")
    query("CREATE TABLE orders AS SELECT generate_series(1, 1000)")
    node.ok("resources", "set", "orders", "--set", "version=16")
    assert query("SELECT count(*) FROM orders") == ["1000"]
    assert query("SHOW data_directory") == ["/var/lib/postgresql/data/16"]
    assert ("upgrade", "succeeded") in list_backups(node, "orders")
    assert get(node, "orders")["config"]["version"] == "16"


def test_failed_upgrade_returns_to_the_earlier_version(node: NodeProcess) -> None:
    node.ok("resources", "create", "notebook", "cashbook")
    node.ok("exec", "-a", "cashbook", "server", "sh", "-c", "echo paid > $FILE")
    failed = node.cli("resources", "set", "cashbook", "--set", "version=3")
    assert "rejected the dump" in failed.err
    assert (get(node, "cashbook")["config"]["version"], get(node, "cashbook")["status"]) == ("1", "ready")
    assert read_notes(node, "cashbook") == ["/data/1", "paid"]

    # Without a backup, nothing is deployed.
    containers = node.containers("cashbook")
    shutil.rmtree(node.data / "backups")
    (node.data / "backups").touch()
    try:
        assert "was not changed" in node.cli("resources", "set", "cashbook", "--set", "version=2").err
    finally:
        (node.data / "backups").unlink()
    assert node.containers("cashbook") == containers
    assert read_notes(node, "cashbook") == ["/data/1", "paid"]


def test_nothing_can_write_during_an_upgrade(node: NodeProcess, engine: docker.APIClient, tmp_path: Path) -> None:
    def inspect(script: str) -> bytes:
        output: bytes = engine.exec_start(engine.exec_create(container, ["sh", "-c", script])["Id"])
        return output

    node.ok("resources", "create", "notebook", "daybook")
    node.ok("deploy", application(tmp_path / "clerk", worker("clerk")).url, "--name", "clerk")
    node.ok("resources", "bind", "-a", "clerk", "daybook")
    assert "iarnet apps stop clerk" in node.cli("resources", "set", "daybook", "--set", "version=2").err
    node.ok("apps", "stop", "clerk")
    script = "echo paid > $FILE; touch /data/gate; setsid sleep 4242 > /dev/null 2>&1 &"
    node.ok("exec", "-a", "daybook", "server", "sh", "-c", script)
    (container,) = node.containers("daybook")["server"]
    assert b"4242" in inspect("ps")

    run = node.api("PATCH", "/api/v1/resources/daybook", {"config": {"version": "2"}}).json()["run"]
    until(lambda: list_backups(node, "daybook") or not is_running(node, run), "the backup has begun", 180)
    assert is_running(node, run), node.api("GET", run["follow"]).text
    until(lambda: b"dumped" in inspect("ls /tmp"), "the data has been read", 180)
    assert b"4242" not in inspect("ps")
    assert "is being upgraded" in node.cli("exec", "-a", "daybook", "server", "true").err
    assert "is being upgraded" in node.cli("apps", "start", "clerk").err
    assert "in progress" in node.cli("apps", "restart", "daybook").err
    inspect("rm /data/gate")
    until(lambda: not is_running(node, run), "the upgrade has ended", 300)

    assert read_notes(node, "daybook") == ["/data/2", "paid"]
    assert list_backups(node, "daybook") == [("restore", "succeeded"), ("upgrade", "succeeded")]
    node.ok("apps", "start", "clerk")
    assert node.ok("exec", "-a", "clerk", "clerk", "cat", "/notes/2").out.split() == ["paid"]


def test_failed_conversion_is_undone_from_the_backup(node: NodeProcess) -> None:
    node.ok("resources", "create", "slate", "board")
    node.ok("exec", "-a", "board", "server", "sh", "-c", "echo chalk > /data/text")
    assert "The earlier version runs on its data" in node.cli("resources", "set", "board", "--set", "version=2").err
    assert (get(node, "board")["config"]["version"], get(node, "board")["status"]) == ("1", "ready")
    assert node.ok("exec", "-a", "board", "server", "sh", "-c", "echo $VERSION; cat /data/text").out.split() == [
        "1",
        "chalk",
    ]


def test_terminated_upgrade_keeps_clients_out_until_its_backup_is_restored(node: NodeProcess) -> None:
    def is_recovered() -> bool:
        latest = node.api("GET", "/api/v1/apps/diary/deployments").json()["deployments"][0]
        return bool(latest["cause"] == "recover" and latest["status"] != "running")

    node.ok("resources", "create", "notebook", "diary")
    node.ok("exec", "-a", "diary", "server", "sh", "-c", "echo dear > $FILE")
    run = node.api("PATCH", "/api/v1/resources/diary", {"config": {"version": "4"}}).json()["run"]
    until(lambda: get(node, "diary")["status"] == "restoring" or not is_running(node, run), "version 4 runs", 240)
    assert node.temporal("workflow", "terminate", "-w", "change.diary").code == 0
    until(is_recovered, "the health watch has recovered the application", 180)
    assert "is being upgraded" in node.cli("exec", "-a", "diary", "server", "true").err

    node.ok("resources", "set", "diary")
    assert read_notes(node, "diary") == ["/data/1", "dear"]


def test_plugin_deploys_checks_and_deletes(node: NodeProcess, tmp_path: Path) -> None:
    parent = tmp_path / "parent"
    failed = node.cli("resources", "create", "directory", "shelf", "--set", f"parent={parent}")
    assert "FileNotFoundError" in failed.err
    assert get(node, "shelf")["status"] == "failed"
    parent.mkdir()
    node.ok("resources", "set", "shelf")
    until(lambda: get(node, "shelf")["status"] == "ready", "the plugin reports it healthy")
    (parent / "shelf").rename(parent / "away")
    until(lambda: "No such file" in get(node, "shelf")["message"], "the plugin reports it missing")
    (parent / "away").rename(parent / "shelf")
    node.ok("resources", "rm", "shelf", "--yes", "--delete-data")
    assert [*parent.iterdir()] == []


def test_capacity_is_held_for_tasks(node: NodeProcess) -> None:
    node.ok("resources", "create", "cpu", "bench", "--set", "cpu=0.1", "--set", "memory=32Mi")
    until(lambda: get(node, "bench")["status"] == "ready", "the capacity is held")
    allocation = f"/api/v1/allocations/{get(node, 'bench')['allocation_id']}"
    assert node.api("GET", allocation).json()["allocated_resources"]["memory_mb"] == 32
    node.ok("resources", "rm", "bench", "--yes")
    until(lambda: node.api("GET", allocation).json()["status"] == "released", "the capacity is released")


def test_gpu_is_held_for_the_tasks_that_name_its_allocation(node: NodeProcess) -> None:
    small = ("--set", "cpu=0.2", "--set", "memory=64Mi")
    node.ok("resources", "create", "gpu", "trainer", *small)
    until(lambda: get(node, "trainer")["status"] == "ready", "the GPU is held")
    node.ok("resources", "create", "gpu", "rival", *small, "--detach")
    task = ("--gpus", "1", "--cpu", "0.1", "--memory", "32Mi", "busybox:stable", "echo", "trained")
    assert "trained" in node.ok("run", "--allocation", get(node, "trainer")["allocation_id"], *task).out
    assert get(node, "rival")["status"] == "pending"
    node.ok("resources", "rm", "trainer", "--yes")
    until(lambda: get(node, "rival")["status"] == "ready", "the GPU has passed to the waiting resource")
    node.ok("resources", "rm", "rival", "--yes")
