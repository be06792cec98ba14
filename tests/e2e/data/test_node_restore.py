"""A node that is restored from its backup into an empty directory manages its running applications again."""

import asyncio
import shutil
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import docker
import httpx

from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.store.factory import open_store
from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import create_cluster, start_network, start_nodes
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.tasks import describe_script, get_task, submit, wait_for_end, wait_for_output
from tests.support.providers.docker_engine import IMAGE, sweeping_client

WITHIN_S = 120
QUICK = {"stop_grace_period": "1s"}


def is_serving(url: str) -> bool:
    with suppress(httpx.HTTPError):
        return HTTP.get(url, timeout=5).text == "ok\n"
    return False


def list_running(engine: docker.APIClient, node: NodeProcess, app: str) -> set[str]:
    return {
        c["Id"] for c in engine.containers(filters={"label": [f"iarnet.owner={node.owner}", f"iarnet.app={app}"]})
    }


def get_status(node: NodeProcess, app: str) -> str:
    return str(node.api("GET", f"/api/v1/apps/{app}").json()["status"])


def test_restored_node_manages_its_applications(tmp_path: Path, docker_url: str, repositories: Path) -> None:
    require_restic()
    old = NodeProcess(tmp_path / "old", docker_url)
    new = NodeProcess(tmp_path / "new", docker_url, old.name)
    (tmp_path / "key").write_text("correct horse")
    repository = (str(tmp_path / "repository"), "--key-file", str(tmp_path / "key"))
    with sweeping_client(docker_url, old.name) as engine:
        try:
            old.up()
            old.api("PUT", "/api/v1/secrets/password", {"value": "hunter22"}).raise_for_status()
            source = application(repositories / "revived", server(volumes="{data: /data}", **QUICK))
            old.ok("deploy", source.url, "--name", "revived", "--secret", "web.env.PASSWORD=password")
            old.ok("exec", "-a", "revived", "web", "--", "sh", "-c", "echo kept > /data/file")
            idle = application(repositories / "idle", worker("idle", **QUICK))
            old.ok("deploy", idle.url, "--name", "updated")
            (task,) = submit(old, describe_script("echo started; sleep 1000"))
            wait_for_output(old, task, "started")
            old.ok("node", "backup", "create", *repository, "--init")

            old.ok("deploy", "updated", "--set", "idle.env.VERSION=2")
            old.ok("deploy", idle.url, "--name", "unrecorded")
            url, token, apps = old.address("revived"), old.token, ("revived", "updated", "unrecorded", "iarnet-tasks")
            before = {app: list_running(engine, old, app) for app in apps}
            old.kill()
            # Its Envoy and its Temporal server still run, and nothing records them any more.
            shutil.rmtree(old.data)

            new.directory.mkdir()
            new.ok("node", "backup", "restore", *repository)
            assert is_serving(url)
            new.up()
            assert new.token == token
            until(lambda: get_status(new, "updated") == "degraded", "the later deployment is noticed", WITHIN_S)
            reason = "has changed since the node's backup"
            until(lambda: reason in new.ok("apps", "events", "updated").out, "the reason is recorded", WITHIN_S)
            until(lambda: is_serving(url), "the new gateway serves the same address", WITHIN_S)

            (container,) = before["revived"]
            engine.kill(container)
            until(lambda: list_running(engine, new, "revived"), "the container is restarted", WITHIN_S)
            assert {app: list_running(engine, new, app) for app in apps} == before

            source.write("README", "later").commit()
            new.ok("deploy", "revived", "--set", "web.env.VERSION=2")
            assert list_running(engine, new, "revived") != before["revived"]
            read = new.ok(
                "exec", "-a", "revived", "web", "--", "sh", "-c", 'cat /data/file; [ "$PASSWORD" = hunter22 ]'
            )
            assert (read.out, new.address("revived"), is_serving(url)) == ("kept\n", url, True)

            assert get_task(new, task)["state"] == "running"
            new.ok("tasks", "stop", task)
            assert wait_for_end(new, task)["state"] == "stopped"

            new.ok("deploy", "updated")
            assert (get_status(new, "updated"), len(list_running(engine, new, "updated"))) == ("running", 1)
            assert list_running(engine, new, "unrecorded") == before["unrecorded"]
            new.ok("node", "reconcile")
            assert not list_running(engine, new, "unrecorded")
        finally:
            for node in (new, old):
                node.cleanup()


def test_previews_that_were_extended_after_the_backup_survive(
    tmp_path: Path, docker_url: str, repositories: Path
) -> None:
    def list_previews() -> dict[str, datetime]:
        found = node.api("GET", "/api/v1/apps/bazaar/environments").json()["environments"]
        return {each["app"]: datetime.fromisoformat(each["expires_at"]) for each in found if each["expires_at"]}

    async def set_expiries(ttl: timedelta) -> None:
        store = await open_store(f"sqlite:///{node.data / 'iarnet.db'}", partial(datetime.now, UTC))
        for preview in previews:
            await store.environments.set_expiry("bazaar", preview, datetime.now(UTC) + ttl)
        await store.aclose()

    def read_data(preview: str) -> bytes:
        (container,) = list_running(engine, node, preview)
        return bytes(engine.exec_start(engine.exec_create(container, ["cat", "/data/file"])))

    require_restic()
    (tmp_path / "key").write_text("correct horse")
    repository = (str(tmp_path / "repository"), "--key-file", str(tmp_path / "key"))
    previews = extended, restarted = "bazaar-br-extended", "bazaar-br-restarted"
    source = application(repositories / "bazaar", worker("db", volumes="{data: /data}", stop_grace_period="0s"))
    with run_node(tmp_path / "node", docker_url) as node, docker.APIClient(docker_url, "auto", timeout=60) as engine:
        node.ok("apps", "import", source.url, "--name", "bazaar")
        for branch in ("extended", "restarted"):
            source.create_branch(branch)
            node.ok("environments", "previews", "create", "-a", "bazaar", branch)
            node.ok("exec", "-a", f"bazaar-br-{branch}", "db", "--", "sh", "-c", "echo kept > /data/file")
        # With the node down, the backup can have expiries that have passed, and the test need not wait for them.
        node.kill()
        asyncio.run(set_expiries(timedelta()))
        node.ok("node", "backup", "create", *repository, "--init")
        asyncio.run(set_expiries(timedelta(days=7)))
        node.up()
        node.ok("apps", "restart", restarted)
        promised = list_previews()

        node.kill()
        shutil.rmtree(node.data)
        node.ok("node", "backup", "restore", *repository)
        node.up()
        until(
            lambda: "is left as it is" in node.ok("apps", "events", restarted).out, "the restart is noticed", WITHIN_S
        )
        assert [list_previews()[each] >= promised[each] for each in previews] == [True, True]
        assert [read_data(each) for each in previews] == [b"kept\n"] * 2

        for preview in (restarted, extended):
            node.ok("environments", "previews", "renew", preview, "--ttl", "1s")
        until(lambda: extended not in list_previews(), "the preview that has not changed expires", WITHIN_S)
        assert (get_status(node, restarted), read_data(restarted)) == ("degraded", b"kept\n")
        node.ok("environments", "previews", "rm", restarted, "--yes")
        until(lambda: not list_previews(), "a user can delete the newer preview", WITHIN_S)
        assert not list_running(engine, node, restarted)


def test_component_that_moved_after_the_backup_never_starts_on_its_old_volume(
    tmp_path: Path, repositories: Path
) -> None:
    require_restic()
    (tmp_path / "key").write_text("correct horse")
    repository = (str(tmp_path / "repository"), "--key-file", str(tmp_path / "key"))
    images = (IMAGE, HELPER_IMAGE, DEFAULT_BASE_IMAGE)
    with create_cluster(tmp_path / "nodes") as cluster:
        node = cluster.add_node_with_engine(images=images)
        peer = cluster.add_node_with_engine(images=images, IARNET_SHARING__IMAGES="*")
        start_network(node, peer)
        until(lambda: peer.name in node.ok("providers").out, "the peer's provider is listed")
        source = application(repositories / "emigrant", worker("db", volumes="{data: /data}", **QUICK))
        node.ok("deploy", source.url, "--name", "emigrant")
        node.ok("exec", "-a", "emigrant", "db", "--", "sh", "-c", "echo old > /data/file")
        node.ok("node", "backup", "create", *repository, "--init")
        node.ok("apps", "move", "-a", "emigrant", "db", "--to", peer.name)
        node.ok("exec", "-a", "emigrant", "db", "--", "sh", "-c", "echo new > /data/file")

        node.cleanup()
        shutil.rmtree(node.data)
        node.ok("node", "backup", "restore", *repository)
        start_nodes(node)
        hint = "iarnet volumes confirm -a emigrant db"
        until(lambda: hint in node.ok("apps", "events", "emigrant").out, "healing refuses the old volume", WITHIN_S)
        assert hint in " ".join(node.cli("deploy", "emigrant").err.split())
        assert (node.list_containers("emigrant", stopped=True), len(peer.list_containers("emigrant"))) == ([], 1)
        node.ok("backups", "schedules", "set", "emigrant", "--every", "744")
        trigger = ("schedule", "trigger", "--schedule-id", "backup-schedule.emigrant")
        until(lambda: node.temporal(*trigger).code == 0, "the Temporal Schedule exists")
        until(
            lambda: "backup was missed" in node.ok("apps", "events", "emigrant").out,
            "the old volume is not backed up",
        )
        assert hint in node.ok("apps", "events", "emigrant").out.partition("backup was missed")[2]

        until(lambda: node.list_statuses() == {peer.name: "alive"}, "the peer is found again", WITHIN_S)
        node.ok("volumes", "confirm", "-a", "emigrant", "db", "--provider", peer.name)
        node.ok("apps", "start", "emigrant")
        assert node.ok("exec", "-a", "emigrant", "db", "--", "cat", "/data/file").out == "new\n"
        assert (node.list_containers("emigrant", stopped=True), len(peer.list_containers("emigrant"))) == ([], 1)
