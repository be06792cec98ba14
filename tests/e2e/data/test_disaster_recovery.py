"""Restores of applications and resources that a node lacks: on a new node, after a deletion, and as a copy.

`tests/workflows/test_recreation.py` has the manifests that a node refuses or adapts.
"""

import base64
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.data.test_backups import back_up, list_backups, query, run_schedule, run_script, start_and_crash
from tests.support.data.backups import require_restic
from tests.support.data.restic_repository import create_repository
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.repository import repository
from tests.support.providers.kubernetes_cluster import KubernetesCluster

KEY, SECRET = "the-key-of-the-target", "sk-live-4c1d7e"
STATELESS = """
components:
  files:
    kind: worker
    image: busybox:stable
    command: sleep 100000
    stop_grace_period: 1s
"""
NOTES = STATELESS + "    volumes: {data: /data}\n    schedules: {report: {cron: '@daily', command: date}}\n"
MIGRATION = "  migrate: {{kind: job, image: busybox:stable, command: {command}, volumes: {{schema: /schema}}}}\n"


@pytest.fixture(scope="module")
def target(tmp_path_factory: pytest.TempPathFactory) -> Path:
    require_restic()
    directory = tmp_path_factory.mktemp("target")
    create_repository(directory, KEY)
    return directory


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory, docker_url: str, target: Path) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("old"), docker_url, IARNET_AGENT__REGION="gone") as node:
        add_target(node, "nas", target)
        yield node


@pytest.fixture(scope="module")
def new(tmp_path_factory: pytest.TempPathFactory, old: NodeProcess, target: Path) -> Iterator[NodeProcess]:
    faults = str(tmp_path_factory.mktemp("faults"))
    with run_node(tmp_path_factory.mktemp("new"), old.docker_url, IARNET_FAULTS=faults) as node:
        add_target(node, "found", target)
        yield node


def add_target(node: NodeProcess, name: str, target: Path) -> None:
    node.api("PUT", "/api/v1/secrets/nas/key", {"value": KEY}).raise_for_status()
    node.ok("backups", "targets", "create", name, str(target), "--key", "nas/key")


def read_history(node: NodeProcess, app: str) -> str:
    """Return the history of the latest change, with its payloads decoded."""
    text = node.temporal("workflow", "show", "-w", f"change.{app}", "-o", "json").out
    return text + "".join(str(base64.b64decode(each)) for each in re.findall(r'"data":\s*"([\w+/=]+)"', text))


def test_new_node_restores_a_resource_and_a_copy_gets_its_own(
    old: NodeProcess, new: NodeProcess, tmp_path: Path
) -> None:
    old.ok("resources", "create", "postgres", "main", "--set", "version=15")
    query(old, "main", "CREATE TABLE rows AS SELECT generate_series(1, 100) AS n")
    old.ok("deploy", repository(tmp_path / "api", iarnet_DOT_yaml=STATELESS).url)
    old.ok("resources", "bind", "-a", "api", "main")
    backup = back_up(old, "api", "--target", "nas")
    (of_resource,) = new.ok("--json", "backups", "ls", "main", "--refresh").json["backups"]
    assert of_resource["id"] in old.cli("backups", "restore", backup, "--yes").err, "it has no data of its own"

    assert old.ok("--json", "backups", "verify", backup).json["checks"] == [{"component": "main", "level": "health"}]

    new.ok("backups", "restore", of_resource["id"])
    query(new, "main", "DROP TABLE rows")
    new.ok("resources", "rm", "main", "--yes")
    assert new.cli("backups", "restore", of_resource["id"]).code, "the volume was kept"
    assert new.ok("--json", "backups", "restore", of_resource["id"], "--yes").json["previous_backup_id"]
    assert query(new, "main", "DELETE FROM rows") == "DELETE 100"
    new.ok("backups", "restore", backup)
    assert query(new, "main", "SELECT count(*) FROM rows") == "0", "an existing resource keeps its data"
    new.ok("backups", "restore", backup, "--as", "trial")
    assert query(new, "trial-main", "SELECT count(*) FROM rows") == "100"
    for app, resource in (("api", "main"), ("trial", "trial-main")):
        assert [each["resource"] for each in new.ok("--json", "resources", "bindings", app).json["bindings"]] == [
            resource
        ]

    old.ok("backups", "rm", backup, "--yes")
    until(lambda: not list_backups(old, "main"), "the resource's backup is deleted with the application's")
    assert not new.ok("--json", "backups", "ls", "api", "--refresh").json["backups"]


def test_application_returns_after_its_deletion_and_on_a_new_node(
    old: NodeProcess, new: NodeProcess, tmp_path: Path
) -> None:
    source = repository(tmp_path / "diary", iarnet_DOT_yaml=NOTES.replace("{data:", "{renamed:"))
    old.ok("deploy", source.url, "--set", "files.placement.region=gone")
    # After the rollback, the first migration must never run again: it fails on the newer schema.
    for command in ("test ! -e /schema/2", "touch /schema/2"):
        source.write("iarnet.yaml", NOTES + MIGRATION.format(command=command)).commit()
        old.ok("deploy", "diary")
    old.ok("rollback", "diary")
    old.ok("env", "set", "-a", "diary", "--sensitive", "--component", "files", f"TOKEN={SECRET}")
    old.ok("deployments", "on-push", "set", "diary", "--poll", "600")
    old.ok(
        "backups",
        "schedules",
        "set",
        "diary",
        "--target",
        "nas",
        "--keep-last",
        "1",
        "--keep-daily",
        "0",
        "--keep-weekly",
        "0",
    )
    run_script(old, "diary", "echo saved > /data/note")
    assert run_schedule(old, "diary") == 0
    backup, histories = list_backups(old, "diary")[0]["id"], read_history(old, "diary")
    run_script(old, "diary", "echo later > /data/note")
    shutil.rmtree(source.path)
    check = f'test "$TOKEN" = {SECRET}; cat /data/note'

    old.ok("apps", "rm", "diary", "--yes")
    assert old.cli("backups", "restore", backup).code, "the volume was kept, so replacing it needs a confirmation"
    assert old.ok("--json", "backups", "restore", backup, "--yes").json["previous_backup_id"]
    assert run_script(old, "diary", check) == "saved"

    listed = new.ok("--json", "backups", "ls", "--refresh").out
    started = start_and_crash(new, f"backups/{backup}/restore", {}, "backup.recreated")
    new.up()
    new.temporal("workflow", "result", "-w", "change.diary", "-r", started["run"]["run_id"], timeout_s=200)
    (restore,) = new.ok("--json", "backups", "show", backup).json["restores"]
    assert restore["status"] == "succeeded", restore
    histories += read_history(new, "diary")
    assert backup in histories
    assert SECRET not in f"{histories} {listed} {restore} {old.log.read_text()} {new.log.read_text()}"
    assert run_script(new, "diary", check) == "saved"

    def list_active() -> list[bool]:
        (job,) = new.api("GET", "/api/v1/jobs?app=diary").json()["jobs"]
        (schedule,) = new.api("GET", "/api/v1/backup-schedules?app=diary").json()["schedules"]
        return [
            job["status"] == "active",
            schedule["enabled"],
            new.ok("--json", "deployments", "on-push", "show", "diary").json["enabled"],
        ]

    assert list_active() == [False] * 3
    for command in re.findall(r"Resume it with `iarnet (.*?)`", " ".join(restore["notes"])):
        assert "secret" not in new.ok(*command.split()).out, "the Git host's webhook still works"
    assert list_active() == [True] * 3
    assert run_schedule(new, "diary") == 0
    scheduled = [(b["target"], b["status"]) for b in list_backups(new, "diary") if b["cause"] == "schedule"]
    assert scheduled == [("found", "succeeded")] * 2, "retention spares the other node's backup"


def test_application_returns_on_kubernetes(
    old: NodeProcess, target: Path, kube: KubernetesCluster, tmp_path: Path
) -> None:
    source = repository(tmp_path / "wiki", iarnet_DOT_yaml=STATELESS + "    volumes: {data: /data}\n")
    old.ok("deploy", source.url, "--set", "files.placement.provider=local-docker")
    run_script(old, "wiki", "echo saved > /data/note")
    backup = back_up(old, "wiki", "--target", "nas")
    for image in ("busybox:stable", HELPER_IMAGE):
        kube.push_image(image)
    with run_cluster_node(tmp_path / "node", kube) as node:
        add_target(node, "nas", target)
        node.ok("backups", "restore", backup)
        assert run_script(node, "wiki", "cat /data/note") == "saved"
        assert list_objects(kube, node, "wiki", "pvc")


def test_uploaded_code_is_restored_into_the_store(old: NodeProcess, new: NodeProcess, tmp_path: Path) -> None:
    (tmp_path / "iarnet.yaml").write_text(NOTES)
    old.ok("deploy", str(tmp_path), "-a", "sent")
    run_script(old, "sent", "echo kept > /data/note")
    (tmp_path / "draft").touch()
    old.ok("apps", "import", str(tmp_path))
    backup = back_up(old, "sent", "--target", "nas")
    old.ok("apps", "rm", "sent", "--yes", "--delete-data")

    new.ok("backups", "ls", "--refresh")
    new.ok("backups", "restore", backup, "--yes")
    shutil.rmtree(next(new.data.glob("workspaces/**/sent.git")))
    new.ok("deploy", "sent", "--force-recreate")
    assert run_script(new, "sent", "cat /data/note") == "kept"
