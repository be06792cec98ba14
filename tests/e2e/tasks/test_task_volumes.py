"""Named volumes and host directories in tasks and claims, on a node's own engine and on a peer with a small disk."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.task_volumes import COPY_COMPONENT
from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import NodeProcess, until
from tests.support.node.small_host import create_small_host
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    describe_script,
    get_task,
    read_output,
    submit,
    wait_for_end,
    wait_for_output,
)

_IMAGES = (IMAGE, HELPER_IMAGE, DEFAULT_BASE_IMAGE)
_HERE, _PEER = f"--provider={LOCAL_PROVIDER_ID}", "--provider=far"
_WAIT = 'trap "exit 0" TERM; echo ready; sleep 100000 & wait'


class Site(NamedTuple):
    """`far` lends the directory `lent` of `shared`, and keeps `private` to itself. `hub` offers `own`."""

    hub: ClusterNode
    far: ClusterNode
    shared: Path


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Site]:
    shared = tmp_path_factory.mktemp("datasets")
    for name in ("own", "lent", "private"):
        (shared / name / "part").mkdir(parents=True)
        (shared / name / "part" / "label").write_text(name)
    (shared / "lent" / "escape").symlink_to(shared / "private")
    offers = [{"path": str(shared / "lent"), "peers": True}, {"path": str(shared / "private")}]
    settings = {"IARNET_SYSTEM_RESERVE__STORAGE": "16Mi", "IARNET_VOLUMES__HOST_DIRECTORIES": json.dumps(offers)}
    with (
        create_cluster(tmp_path_factory.mktemp("nodes")) as cluster,
        create_small_host(cluster, 2000 * MIB, _IMAGES, IARNET_SHARING__IMAGES=",".join(_IMAGES), **settings) as far,
    ):
        own = json.dumps([{"path": str(shared / "own")}])
        hub = cluster.add_node_with_engine(None, _IMAGES, IARNET_VOLUMES__HOST_DIRECTORIES=own)
        (hub.directory / "faults").mkdir(parents=True)
        hub.extra["IARNET_FAULTS"], far.name = str(hub.directory / "faults"), "far"
        start_network(hub, far)
        until(lambda: "far" in hub.ok("providers").out, "the peer's provider is listed")
        yield Site(hub, far, shared)


def run(node: NodeProcess, script: str, *options: str) -> str:
    """Run a script to its successful end, and return its output."""
    return node.ok(
        "run", "--cpu=0.5", "--memory=32Mi", *options, IMAGE, "sh", "-c", script, timeout_s=120
    ).out.strip()


def start_waiting(node: NodeProcess, script: str, *options: str) -> str:
    """Start a task that runs a script and then waits, and return its ID."""
    id = run(node, f"{script}; {_WAIT}", "--detach", *options)
    wait_for_output(node, id, "ready", 90)
    return id


def get_last_attempt(node: NodeProcess) -> Any:
    return node.api("GET", "/api/v1/tasks?limit=1").json()["tasks"][0]["attempts"][-1]


def read_file(node: ClusterNode, label: str, path: str) -> list[str]:
    """Return the words of a file in the only running container that has a label."""
    (id,) = node.engine.docker("ps", "-q", f"--filter=label=iarnet.{label}").split()
    return node.engine.docker("exec", id, "cat", path).split()


def list_copies(node: ClusterNode) -> list[str]:
    return node.engine.docker("volume", "ls", "-q", f"--filter=label=iarnet.component={COPY_COMPONENT}").split()


def test_writers_follow_their_volume_and_keep_it_from_being_replaced(site: Site, tmp_path: Path) -> None:
    hub = site.hub
    hub.ok("resources", "create", "files", "results", _HERE)
    run(hub, "head -c 3000000 /dev/zero > /data/big; echo one > /data/a", "-v", "results:/data", "--user=1000")
    # The volume does not count against the disk limit.
    assert run(hub, "cat /data/a; ! touch /data/b 2>/dev/null", "-v", "results:/data:ro", "--storage=1Mi") == "one"
    refused = hub.cli("run", "-v", "results:/data", _PEER, IMAGE)
    assert f"writes to results, which is on {LOCAL_PROVIDER_ID}" in " ".join(refused.err.split())

    writer = start_waiting(hub, "(while :; do date > /data/now; done) & :", "-v", "results:/data", "--cpu=0.1")
    hub.ok("backups", "create", "results")
    (backup,) = hub.api("GET", "/api/v1/backups?app=results").json()["backups"]
    assert [(part["is_consistent"], part["frozen_s"] > 0) for part in backup["parts"]] == [(True, True)]
    move = ("apps", "move", "-a", "results", "server", "--to", "far")
    for words in (move, ("backups", "restore", backup["id"], "--yes"), ("resources", "rm", "results", "--yes")):
        assert f"mounted by {writer}" in " ".join(hub.cli(*words).err.split())
    hub.ok("tasks", "stop", writer)

    hub.ok(*move, "--detach")
    assert run(hub, "echo two >> /data/a; cat /data/a", "-v", "results:/data").split() == ["one", "two"]
    assert get_last_attempt(hub)["provider_id"] == "far"
    claim = hub.ok(
        "claims", "create", "-d", "-v", "results:/work", IMAGE, "sh", "-c", f"cat /work/a; {_WAIT}"
    ).out.strip()
    wait_for_output(hub, claim, "two", 90)
    assert "results:/work" in hub.ok("claims", "show", claim).out
    hub.ok("claims", "rm", claim, "--yes")
    hidden = hub.cli("claims", "create", "-v", "results:/root", IMAGE, "sleep", "1000", timeout_s=60)
    assert "collides with the claim's home directory" in " ".join(hidden.err.split())

    hub.ok("deploy", application(tmp_path / "viewer", worker("web")).url, "--name", "result-viewer")
    hub.ok("resources", "bind", "-a", "result-viewer", "results")
    assert read_file(site.far, "app=result-viewer", "/mnt/results/a") == ["one", "two"]


def test_readers_elsewhere_share_a_copy_that_never_changes_under_them(site: Site) -> None:
    hub, far = site.hub, site.far
    hub.ok("resources", "create", "files", "corpus", _HERE)
    write, read = ("-v", "corpus:/data"), ("-v", "corpus:/data:ro", _PEER)
    run(hub, "head -c 5000000 /dev/urandom > /data/big; echo one > /data/a", *write)
    digest = run(hub, "md5sum /data/big", *write)

    (hub.directory / "faults" / "volume-copy.transferring").touch()
    first = run(hub, f"md5sum /data/big; touch /data/b || echo read-only; {_WAIT}", "--detach", *read)
    until(lambda: hub.is_dead, "the node crashes during the copy", 90)
    start_nodes(hub)
    wait_for_output(hub, first, "ready", 120)
    assert {digest, "read-only"} <= {*read_output(hub, first)}
    assert run(hub, "cat /data/a", *read) == "one"
    assert len(list_copies(far)) == 1

    run(hub, "echo two > /data/a", *write)
    assert run(hub, "cat /data/a", *read) == "two"
    assert read_file(far, f"component={first}", "/data/a") == ["one"]
    hub.ok("tasks", "stop", first)
    run(hub, "echo three > /data/a", *write)
    assert run(hub, "cat /data/a", *read) == "three"
    assert len(list_copies(far)) == 2

    run(hub, "fallocate -l 2000M /data/huge", *write)
    full = hub.cli("run", *read, IMAGE, "true")
    assert "far has no space for a copy of volume corpus" in " ".join(full.err.split())
    assert run(hub, "rm /data/huge; md5sum /data/big", *write) == digest
    assert run(hub, "cat /data/a", *read) == "three"

    hub.ok("resources", "rm", "corpus", "--yes", "--delete-data")
    until(lambda: not list_copies(far), "the copies are deleted with the volume", 90)


def test_host_directories_are_read_only_and_cannot_be_left(site: Site) -> None:
    hub, script = site.hub, "cat /data/label; ! touch /data/new 2>/dev/null"
    for name, provider_id in (("own", LOCAL_PROVIDER_ID), ("lent", "far")):
        assert run(hub, script, "-v", f"{site.shared}/{name}/part:/data") == name
        assert get_last_attempt(hub)["provider_id"] == provider_id
    problems = {
        "private": "which the provider does not offer",
        "lent/../private": "without '..'",
        "lent/escape": "is not a directory within",
    }
    for path, problem in problems.items():
        refused = hub.cli("run", "-v", f"{site.shared}/{path}:/data", IMAGE, "true")
        assert problem in " ".join(refused.err.split())


def test_a_copy_is_read_while_the_host_of_the_volume_is_down(site: Site) -> None:
    hub = site.hub
    hub.ok("resources", "create", "files", "remote", _PEER)
    run(hub, "echo kept > /data/a", "-v", "remote:/data")
    assert run(hub, "cat /data/a", "-v", "remote:/data:ro", _HERE) == "kept"
    site.far.kill()
    mount = {"name": "remote", "path": "/data"}

    def has_noticed() -> bool:
        return any("far" in line and "unreachable" in line for line in hub.ok("providers").out.splitlines())

    until(has_noticed, "the peer is unreachable", 90)
    specs = (describe_script("cat /data/a", volumes=[mount | {"read_only": each}]) for each in (False, True))
    writer, reader = submit(hub, *specs)
    assert wait_for_end(hub, reader)["state"] == "succeeded"
    note, text = read_output(hub, reader)
    assert (note.startswith("iarnet: Using the copy of volume remote from "), text) == (True, "kept")
    assert get_task(hub, writer)["message"] == "Waiting for a volume: remote is on far, which is unreachable."
