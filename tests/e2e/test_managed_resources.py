"""The life of managed resources on a real node: templates, a user's type, a plugin and a major upgrade."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.harness import InstalledNode, NodeProcess, run_node, until

pytestmark = [pytest.mark.e2e, pytest.mark.slow, pytest.mark.docker]

PLUGIN_GUIDE = Path(__file__).parents[2] / "docs" / "how-to" / "write-a-resource-plugin.md"
# It keeps a file per version, and its version 3 rejects every dump.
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
backup:
  dump: [sh, -c, "cat $FILE"]
  restore: [sh, -c, "test $FILE != /data/3 && cat > $FILE"]
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    extensions = tmp_path_factory.mktemp("extensions")
    (extensions / "notebook.yaml").write_text(NOTEBOOK)
    (extensions / "directories.py").write_text(re.findall(r"```python\n(.*?)```", PLUGIN_GUIDE.read_text(), re.S)[0])
    settings = {
        "PYTHONPATH": str(extensions),
        "IARNET_RESOURCES__TYPE_DIR": str(extensions),
        "IARNET_RESOURCES__PLUGINS": "directories:Directories",
        "IARNET_RESOURCES__CHECK_INTERVAL": "1s",
    }
    # A forked node would not read PYTHONPATH.
    with run_node(
        tmp_path_factory.mktemp("resources") / "node", docker_url, kind=InstalledNode, **settings
    ) as running:
        yield running


def get(node: NodeProcess, name: str) -> Any:
    return node.api("GET", f"/api/v1/resources/{name}").json()


def list_backups(node: NodeProcess, name: str) -> list[tuple[str, str]]:
    backups = node.api("GET", f"/api/v1/backups?app={name}").json()["backups"]
    return sorted((each["cause"], each["status"]) for each in backups)


def test_data_survives_changes_until_its_deletion_is_requested(node: NodeProcess) -> None:
    def read() -> str:
        return node.ok("exec", "logbook", "server", "sh", "-c", "echo $MOOD; cat $FILE").out

    assert "logbook: notebook, ready" in node.ok("resources", "create", "notebook", "logbook").out
    node.ok("exec", "logbook", "server", "sh", "-c", "echo dear > $FILE")
    node.ok("resources", "update", "logbook", "--set", "mood=glad")
    assert node.cli("resources", "update", "logbook", "--set", "mood=broken").code == 1
    assert (get(node, "logbook")["config"]["mood"], read().split()) == ("glad", ["glad", "dear"])
    assert "iarnet resources" in node.cli("delete", "logbook", "--yes").err

    node.ok("resources", "rm", "logbook", "--yes")
    assert node.containers("logbook") == {}
    assert "--reuse-data" in node.cli("resources", "create", "notebook", "logbook").err
    node.ok("resources", "create", "notebook", "logbook", "--reuse-data")
    assert read().split() == ["calm", "dear"]
    node.ok("resources", "rm", "logbook", "--yes", "--delete-data")
    assert get(node, "logbook")["code"] == "NotFound"
    assert node.api("GET", "/api/v1/volumes?app=logbook").json()["volumes"] == []


def test_postgresql_keeps_its_rows_in_a_new_major_version(node: NodeProcess) -> None:
    def query(sql: str) -> list[str]:
        return node.ok("exec", "orders", "server", "psql", "-U", "app", "-Atqc", sql).out.split()

    node.ok("resources", "create", "postgres", "orders")
    query("CREATE TABLE orders AS SELECT generate_series(1, 1000)")
    node.ok("resources", "update", "orders", "--set", "version=16")
    assert query("SELECT count(*) FROM orders") == ["1000"]
    assert query("SHOW data_directory") == ["/var/lib/postgresql/data/16"]
    assert ("upgrade", "succeeded") in list_backups(node, "orders")
    assert get(node, "orders")["config"]["version"] == "16"


def test_failed_upgrade_returns_to_the_earlier_version(node: NodeProcess) -> None:
    node.ok("resources", "create", "notebook", "cashbook")
    node.ok("exec", "cashbook", "server", "sh", "-c", "echo paid > $FILE")
    failed = node.cli("resources", "update", "cashbook", "--set", "version=3")
    assert "rejected the dump" in failed.err
    assert (get(node, "cashbook")["config"]["version"], get(node, "cashbook")["status"]) == ("1", "ready")
    assert node.ok("exec", "cashbook", "server", "sh", "-c", "echo $FILE; cat $FILE").out.split() == [
        "/data/1",
        "paid",
    ]

    # Without a backup, nothing is deployed.
    containers = node.containers("cashbook")
    shutil.rmtree(node.data / "backups")
    (node.data / "backups").touch()
    try:
        assert "was not changed" in node.cli("resources", "update", "cashbook", "--set", "version=2").err
    finally:
        (node.data / "backups").unlink()
    assert node.containers("cashbook") == containers


def test_plugin_deploys_checks_and_deletes(node: NodeProcess, tmp_path: Path) -> None:
    parent = tmp_path / "parent"
    failed = node.cli("resources", "create", "directory", "shelf", "--set", f"parent={parent}")
    assert "FileNotFoundError" in failed.err
    assert get(node, "shelf")["status"] == "failed"
    parent.mkdir()
    node.ok("resources", "update", "shelf")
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
