"""Files that a program writes outside its volumes are reported and saved, and one command keeps them."""

import re
import shlex
import sqlite3
import tarfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository

SCANS = """\
from pathlib import Path

from flask import Flask, request

SCAN_DIR = Path(__file__).parent / "uploads"
app = Flask(__name__)


@app.route("/", methods=["GET", "POST"])
def scans():
    for scan in request.files.values():
        scan.save(SCAN_DIR / scan.filename)
    return sorted(path.name for path in SCAN_DIR.glob("[!.]*"))
"""
WRITE_ON_EXIT = "sh -c 'trap \"mkdir -p /srv/out; hostname > /srv/out/$(hostname); exit\" TERM; sleep 1000000 & wait'"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_RETENTION__SAVED_FILES_SIZE="1Mi") as made:
        yield made


def run_printed(node: NodeProcess, output: str, verb: str = "volumes create") -> str:
    found = re.search(rf"`iarnet ({verb} [^`]+)`", output)
    assert found, output
    return node.ok(*shlex.split(found[1])).out


def list_saved(node: NodeProcess, app: str) -> Any:
    return [each for each in node.ok("--json", "volumes", "files", "ls").json["saved_files"] if each["app"] == app]


def run_script(node: NodeProcess, app: str, script: str) -> str:
    return node.ok("exec", "-a", app, "main", "--", "sh", "-c", script).out.strip()


def change_store(node: NodeProcess, statement: str) -> None:
    with closing(sqlite3.connect(node.data / "iarnet.db", timeout=30)) as store, store:
        store.execute(statement)


def test_uploads_survive_a_deployment(node: NodeProcess, repositories: Path) -> None:
    app = f"scans-{node.name}"
    files = {"app.py": SCANS, "requirements.txt": "flask\ngunicorn\n", "uploads__committed": "x"}
    source = repository(repositories / "scans", **files)

    def upload(name: str) -> Any:
        return httpx.post(node.address(app), files={"scan": (name, b"scan")}, trust_env=False, timeout=30).json()

    node.ok("deploy", source.url, "--name", app, "--set", "api.auto_volumes=false")
    assert "outside its volumes" not in node.ok("apps", "restart", app).out
    upload("first")
    source.write("README", "x").commit()
    assert "outside its volumes, in /app/uploads (" in node.ok("plan", app).out
    result = node.ok("deploy", app).out
    assert upload("second.log") == ["committed", "second.log"]
    assert "outside its volumes" not in run_printed(node, result)
    assert upload("third") == ["committed", "first", "second.log", "third"]
    source.write("uploads/later", "x").commit()
    assert "outside its volumes" not in node.ok("deploy", app).out
    assert upload("first") == ["committed", "first", "later", "second.log", "third"]
    node.ok("rollback", app, "--revision", "r1")
    assert upload("first") == ["committed", "first", "second.log", "third"]
    node.ok("apps", "rm", app, "--yes", "--delete-data")
    assert list_saved(node, app) == []


def test_backup_names_the_data_that_it_leaves_out(node: NodeProcess, repositories: Path) -> None:
    require_restic()
    app, source = f"gaps-{node.name}", application(repositories / "gaps", worker("main", volumes="{data: /data}"))
    node.ok("deploy", source.url, "--name", app, "--set", "main.volumes.old=/old")
    node.ok("deploy", app, "--set", "main.volumes.old=", "--orphan-volumes")
    run_script(node, app, "mkdir -p /home; echo note > /home/note")
    run_printed(node, node.ok("backups", "create", app).err)
    notes = node.ok("--json", "backups", "create", app).json["notes"]
    assert notes == ["The backup lacks the volume main/old, which no component mounts."]


def test_last_writes_of_all_replicas_are_saved(node: NodeProcess, repositories: Path) -> None:
    app = f"late-{node.name}"
    source = application(repositories / "late", worker("main", WRITE_ON_EXIT, replicas="3"))
    node.ok("deploy", source.url, "--name", app)
    hosts = sorted(id[:12] for id in node.instances(app).values())
    run_printed(node, node.ok("scale", "-a", app, "main=2").out)
    assert run_script(node, app, "cat /srv/out/*").split() == hosts
    node.ok("scale", "-a", app, "main=1")
    run_script(node, app, "mkdir -p /home; echo note > /home/note")
    run_printed(node, node.ok("apps", "rm", app, "--yes").out, "volumes files download")
    with tarfile.open(next(node.directory.glob(f"{app}-*.tar"))) as archive:
        assert archive.getnames() == ["home", "home/note"]


def test_large_files_need_confirmation_and_stay_in_the_container(
    node: NodeProcess, repositories: Path, docker_url: str
) -> None:
    app = f"large-{node.name}"
    source = application(repositories / "large", worker("main", volumes="{store: /store}"))
    node.ok("deploy", source.url, "--name", app)
    run_script(node, app, "mkdir '/my scans' && head -c 2097152 /dev/zero >'/my scans/a'")
    before, refused = node.instances(app), node.cli("apps", "stop", app)
    assert "ConfirmationRequired" in refused.err
    assert (node.instances(app), node.api("GET", f"/api/v1/apps/{app}").json()["status"]) == (before, "running")
    assert "stopped container is kept" in run_printed(node, refused.err, "apps stop")
    node.ok("apps", "start", app)
    assert node.instances(app).keys() == before.keys()
    node.ok("node", "reconcile")
    run_script(node, app, "mkdir '/my scans' && head -c 2097152 /dev/zero >'/my scans/b'")
    run_printed(node, run_printed(node, node.cli("env", "set", "-a", app, "MODE=b").err, "retry"))
    assert run_script(node, app, "echo $MODE $(cat '/my scans/'* | wc -c)") == f"b {4 << 20}"
    before_removal = list_saved(node, app)
    node.ok("volumes", "files", "rm", "-a", app, before_removal[0]["id"], "--yes")
    assert sum(saved["id"] in each for saved in before_removal for each in list_engine_objects(docker_url, app)) == 1
    node.ok("apps", "rm", app, "--yes", "--delete-data")
    assert (list_engine_objects(docker_url, app), list_saved(node, app)) == ([], [])


def test_automatic_change_keeps_the_container_until_it_expires(
    node: NodeProcess, repositories: Path, docker_url: str
) -> None:
    app = f"auto-{node.name}"
    node.ok("deploy", application(repositories / "auto", worker("main")).url, "--name", app)
    run_script(node, app, "mkdir -p /home; truncate -s 2M /home/a")
    # As after a stop during which the provider was unreachable.
    change_store(node, f"UPDATE apps SET status = 'stopped' WHERE name = '{app}'")
    node.ok("node", "reconcile")
    until(lambda: not node.instances(app), "the node has stopped the application")
    node.ok("node", "prune")
    assert [each["storage"] for each in list_saved(node, app)] == ["container"]
    times = "'$.saved_at', '2020-01-01T00:00:00Z', '$.expires_at', '2020-01-08T00:00:00Z'"
    change_store(node, f"UPDATE saved_files SET record = json_set(record, {times})")
    assert "saved-files" in node.ok("node", "prune").out
    assert list_saved(node, app) == []
    until(lambda: not list_engine_objects(docker_url, app), "nothing is left")


def test_failure_to_save_keeps_the_container(node: NodeProcess, repositories: Path) -> None:
    app = f"full-{node.name}"
    node.ok("deploy", application(repositories / "full", worker("main")).url, "--name", app)
    run_script(node, app, "mkdir -p /home; echo note > /home/note")
    change_store(node, "ALTER TABLE saved_file_chunks RENAME TO unavailable")
    try:
        result = node.ok("apps", "restart", app).out
    finally:
        change_store(node, "ALTER TABLE unavailable RENAME TO saved_file_chunks")
    assert "Saving them failed" in result
    run_printed(node, result)
    assert run_script(node, app, "cat /home/note") == "note"


def test_reconciliation_saves_the_files_of_an_orphan(node: NodeProcess, repositories: Path, docker_url: str) -> None:
    app = f"orphan-{node.name}"
    node.ok("deploy", application(repositories / "orphan", worker("main")).url, "--name", app)
    with closing(docker.DockerClient(base_url=docker_url, version="auto")) as client:
        original, name = client.containers.get(*node.instances(app).values()), f"iarnet-{app}-main-r9-0"
        labels = original.labels | {"iarnet.name": name, "iarnet.revision": "9"}
        client.containers.run(
            original.attrs["Image"],
            ["sh", "-c", "mkdir -p /home; echo note > /home/note"],
            name=f"{name}.{node.owner}",
            labels=labels,
            network_mode="none",
        )
    node.ok("node", "reconcile")
    assert [(each["instance"], each["directories"]) for each in list_saved(node, app)] == [(name, ["/home"])]


@pytest.mark.parametrize(("size", "storage"), [(5, "archive"), (2 << 20, "container")])
def test_healing_saves_the_files_of_a_container_that_cannot_start(
    node: NodeProcess, repositories: Path, docker_url: str, size: int, storage: str
) -> None:
    app = f"healed-{storage}-{node.name}"
    node.ok("deploy", application(repositories / app, worker("main")).url, "--name", app)
    run_script(node, app, f"mkdir -p /home; head -c {size} /dev/zero > /home/note")
    (id,) = node.instances(app).values()
    node.down()
    with closing(docker.APIClient(docker_url, version="auto")) as client:
        client.stop(id)
        client.remove_network(client.inspect_container(id)["HostConfig"]["NetworkMode"])
    node.up()
    until(lambda: set(node.instances(app).values()) - {id, ""}, "the instance is recreated")
    assert [(each["directories"], each["storage"]) for each in list_saved(node, app)] == [(["/home"], storage)]
