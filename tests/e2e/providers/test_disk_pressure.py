"""Tasks, claims, builds and a peer's workloads that fill a small disk."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.data.test_backups import list_backups, run_schedule
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.node.repository import repository
from tests.support.node.small_host import build_writer, create_small_host, quote_script
from tests.support.node.tasks import MIB, describe_script, submit, wait_for_end
from tests.support.providers.docker_engine import IMAGE

WRITER = build_writer("/junk")
Nodes = tuple[ClusterNode, ClusterNode]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    """Yield the owner of the disk, and a borrower without an engine."""
    settings = {
        "IARNET_GATEWAY__ENABLED": "false",
        "IARNET_SYSTEM_RESERVE__STORAGE": "500Mi",
        "IARNET_VOLUMES__DEFAULT_ALLOWANCE": "8Mi",
        "IARNET_SHARING__BUILDS": "true",
        "IARNET_SHARING__IMAGES": "busybox:stable",
        "IARNET_BUILDS__MEMORY": "100Mi",
    }
    directory = tmp_path_factory.mktemp("nodes")
    with create_cluster(directory) as cluster, create_small_host(cluster, 1100 * MIB, **settings) as owner:
        start_network(owner, borrower := cluster.add_node(IARNET_NETWORK__TRUST=owner.name))
        until(lambda: owner.name in borrower.api("GET", "/api/v1/providers").text, "the provider is offered")
        yield owner, borrower


def test_claim_is_not_restarted_and_keeps_its_container(nodes: Nodes) -> None:
    owner, _ = nodes
    id = owner.api("POST", "/api/v1/claims", {"spec": {"container": describe_script(WRITER)}}).json()["id"]

    def get_error() -> Any:
        return owner.api("GET", f"/api/v1/claims/{id}").json()["status"]["error"]

    error = until(get_error, "the claim fails")
    assert (error["code"], "default allowance is 8Mi" in error["message"]) == ("DiskPressure", True)
    assert (owner.list_containers(), owner.list_containers(stopped=True)) == ([], [error["where"]])
    owner.ok("claims", "rm", id, "--yes")
    assert owner.list_containers(stopped=True) == []


def test_borrowed_task_is_not_retried_and_keeps_its_container(nodes: Nodes) -> None:
    owner, borrower = nodes
    task = wait_for_end(borrower, *submit(borrower, describe_script(WRITER, retries=2)), 60)
    assert (task["error"]["code"], len(task["attempts"])) == ("DiskPressure", 1), task
    assert task["attempts"][0]["instance"] in owner.list_containers(stopped=True)
    borrower.api("DELETE", f"/api/v1/tasks/{task['id']}").raise_for_status()


def test_borrower_learns_why_its_instance_was_stopped(nodes: Nodes, tmp_path: Path) -> None:
    owner, borrower = nodes
    writer = worker("writer", quote_script(WRITER), resources="{memory: 64Mi}")
    borrower.ok("deploy", application(tmp_path / "filler", writer).url)
    until(lambda: "storage-stopped" in borrower.api("GET", "/api/v1/apps/filler/events").text, "healing gives up")
    assert "filling the disk" in borrower.ok("--json", "status", "filler").out
    assert (owner.list_containers("filler"), len(owner.list_containers("filler", stopped=True))) == ([], 1)


@pytest.mark.parametrize(
    ("name", "step", "message"),
    [("memory", "dd if=/dev/zero of=/dev/null bs=1G count=1", "a limit of 100Mi"), ("disk", WRITER, "needs 250 MiB")],
    ids=["memory", "disk"],
)
def test_borrowed_build_is_limited(nodes: Nodes, tmp_path: Path, name: str, step: str, message: str) -> None:
    owner, borrower = nodes
    source = repository(tmp_path / name, Dockerfile=f'FROM busybox:stable\nRUN {step}\nCMD ["sleep", "1000"]\n')
    failed = borrower.cli("deploy", source.url, timeout_s=90)
    assert message in " ".join((failed.out + failed.err).split()), failed
    until(lambda: shutil.disk_usage(owner.data).free > 500 * MIB, "there is space for the next build", 30)


def test_scheduled_backup_saves_a_stopped_instance_without_starting_it(tmp_path: Path, docker_url: str) -> None:
    settings = {"IARNET_GATEWAY__ENABLED": "false", "IARNET_SYSTEM_RESERVE__STORAGE": "500Mi"}
    options = {"resources": "{memory: 64Mi, storage: 8Mi}", "volumes": "{data: /data}"}
    source = application(tmp_path / "filler", worker("writer", quote_script(build_writer("/data/junk")), **options))
    with (
        create_cluster(tmp_path) as cluster,
        create_small_host(cluster, 1600 * MIB, (IMAGE, HELPER_IMAGE), **settings) as node,
    ):
        start_nodes(node)
        node.ok("deploy", source.url)
        node.ok("backups", "schedules", "set", "filler", "--every", "744")
        until(lambda: not node.list_containers("filler"), "the writer is stopped", 120)

        assert run_schedule(node, "filler") == 0

        assert list_backups(node, "filler")[0]["size_bytes"] > 8 * MIB
        assert node.list_containers("filler") == []
        assert "filling the disk" in node.ok("--json", "status", "filler").out
