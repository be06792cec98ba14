"""Tasks across three hosts with their own engines. Each engine has room for 20 tasks, and `node3` is behind NAT."""

import json
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from itertools import accumulate
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from iarnet.cli.transfers import has_content
from iarnet.models.workload import TASK_APP
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    WRITE_FILES,
    WRITTEN_FILES,
    block_task_files,
    describe_script,
    get_task,
    read_downloads,
    read_output,
    submit,
    upload,
    wait_for_end,
    wait_for_output,
)
from tools.cluster.hosts import ClusterError

_TASK_MIB = 16
_ENGINE_MIB = 20 * _TASK_MIB
# `wait` uses no CPU, and unlike a foreground command, it is interrupted by the signal.
_WAIT_FOR_SIGNAL = 'trap "echo done; exit $CODE" USR1; trap "exit 143" TERM; echo ready; sleep 100000 & wait'


class Event(NamedTuple):
    """The `start` or `die` event of a task's container."""

    action: str
    task_id: str


class Nodes(NamedTuple):
    """All nodes trust `node2` with secrets."""

    node1: ClusterNode
    node2: ClusterNode
    node3: ClusterNode


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        settings = {
            "IARNET_GATEWAY__ENABLED": "false",
            "IARNET_NETWORK__TRUST": "node2",
            "IARNET_RESOURCE_LIMITS__MEMORY": f"{_ENGINE_MIB}Mi",
            "IARNET_TASKS__MAX_CONCURRENT": "100",
        }
        behind_nat = cluster.internet.add_host_behind_nat()
        created = Nodes(
            cluster.add_node_with_engine(None, [IMAGE], **settings),
            cluster.add_node_with_engine(None, [IMAGE], **settings),
            cluster.add_node_with_engine(behind_nat, [IMAGE], **settings, IARNET_NETWORK__ADVERTISE_ADDR="none"),
        )
        for number, node in enumerate(created, 1):
            node.name = f"node{number}"
            (node.directory / "faults").mkdir(parents=True)
            node.extra["IARNET_FAULTS"] = str(node.directory / "faults")
        created.node3.extra["IARNET_TASKS__MAX_FILES"] = "1"
        start_network(*created)
        yield created


@pytest.fixture
def nodes(network: Nodes) -> Iterator[Nodes]:
    """Undo what a failed test left behind, so that it does not fail the next ones."""
    for node in network:
        if node.is_dead:
            node.restart_host()
    wait_for_convergence(*network)
    for node in network:
        until(lambda node=node: _count_active_engines(node) == 3, f"{node.name} sees all engines", 90)
    yield network
    for node in (each for each in network if not each.is_dead):
        for task in (each for each in list_tasks(node) if not each["finished_at"]):
            node.api("POST", f"/api/v1/tasks/{task['id']}/stop")


def test_directory_is_built_here_and_runs_on_a_peer(nodes: Nodes, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\n")
    (tmp_path / "data.txt").write_text("from the directory\n")
    options = ("-m", f"{_TASK_MIB}Mi", "--provider", "node3", "--output", f"{tmp_path}/results")
    words = ("run", *options, str(tmp_path), "sh", "-c", f"cat data.txt; {WRITE_FILES}")
    first, second = nodes.node1.ok(*words), nodes.node1.ok(*words)
    assert (first.out, second.out) == ("from the directory\n",) * 2
    assert ("Using the Dockerfile" in first.err, "Using the Dockerfile" in second.err) == (True, False)
    assert read_downloads(tmp_path / "results") == WRITTEN_FILES


def test_task_behind_nat_runs_once_although_both_nodes_are_killed(nodes: Nodes, tmp_path: Path) -> None:
    submitter, owner = nodes.node1, nodes.node3
    with record_events(nodes, tmp_path) as read_events:
        (submitter.directory / "faults" / "task.started").touch()
        (id,) = submit(submitter, describe_waiting_task(on="node3", code=7))
        until(lambda: submitter.is_dead, "the submitter crashes before it has recorded the start", 120)
        start_nodes(submitter)
        wait_for_output(submitter, id, "ready")
        assert TASK_APP in owner.ok("network", "leases", "ls").out

        owner.kill()
        until(lambda: "does not respond" in get_task(submitter, id)["message"], "the outage is reported", 90)
        start_nodes(owner)
        until(lambda: not get_task(submitter, id)["message"], "the submitter follows the task again", 120)

        submitter.kill()
        release_tasks(owner)
        until(lambda: not get_reserved_mib(owner), "the owner frees the capacity by itself", 120)
        start_nodes(submitter)
        task = wait_for_end(submitter, id)
        wait_until_clean(nodes)

    assert (task["state"], task["exit_code"], len(task["attempts"])) == ("failed", 7, 1)
    assert read_output(submitter, id) == ["ready", "done"]
    assert read_events() == [[], [], [Event("start", id), Event("die", id)]]


def test_files_and_the_disk_limit_reach_a_peer_within_its_limits(nodes: Nodes) -> None:
    submitter, content = nodes.node1, bytes(range(256)) * 3000
    with submitter.host.enter():
        data = {"name": "data", "upload": upload(submitter, content).json()["id"]}
    there = {"placement": describe_waiting_task(on="node3")["placement"]}
    ids = submit(
        submitter,
        describe_script("cp $IARNET_INPUT_DIR/data $IARNET_OUTPUT_DIR", inputs=[data], outputs=True, **there),
        describe_script("true", inputs=[data, data | {"name": "again"}], **there),
        describe_script("head -c 3000000 /dev/zero > /file", resources={"storage_bytes": MIB}, **there),
    )
    codes = [(wait_for_end(submitter, id)["error"] or {}).get("code") for id in ids]
    assert codes == [None, "PayloadTooLarge", "DiskLimitExceeded"]
    assert submitter.api("GET", f"/api/v1/tasks/{ids[0]}/download?path=data").content == content
    wait_until_clean(nodes)


def test_collection_resumes_after_a_kill_without_sending_everything_again(nodes: Nodes, tmp_path: Path) -> None:
    def count_received_bytes() -> int:
        links = json.loads(submitter.host.run("ip", "-json", "-statistics", "link"))
        return sum(link["stats64"]["rx"]["bytes"] for link in links if link["ifname"] != "lo")

    submitter, size = nodes.node1, 64 * MIB
    (submitter.directory / "faults" / "task.collecting").touch()
    script = f"cd $IARNET_OUTPUT_DIR; head -c {size} /dev/urandom > model; sha256sum model"
    (id,) = submit(submitter, describe_script(script, outputs=True, timeout_s=0, **_place("node2", 2 * _TASK_MIB)))
    until(lambda: submitter.is_dead, "the submitter crashes with half of the outputs", 120)
    before = count_received_bytes()
    start_nodes(submitter)
    assert wait_for_end(submitter, id)["state"] == "succeeded"
    assert 0.4 * size < count_received_bytes() - before < 0.7 * size
    submitter.ok("tasks", "download", id, "--output", str(tmp_path))
    assert has_content(tmp_path / "model", size, read_output(submitter, id)[0].split()[0])
    wait_until_clean(nodes)


def test_outputs_that_cannot_be_collected_stay_on_the_peer_until_a_download(nodes: Nodes, tmp_path: Path) -> None:
    submitter, script = nodes.node2, "echo 0.93 > $IARNET_OUTPUT_DIR/accuracy.txt"
    with block_task_files(submitter):
        (id,) = submit(submitter, describe_script(script, outputs=True, **_place("node3", _TASK_MIB)))
        assert wait_for_end(submitter, id)["error"]["code"] == "OutputsUnavailable"
    until(lambda: not get_reserved_mib(nodes.node3), "the owner frees the capacity", 120)
    assert len(nodes.node3.list_containers(stopped=True)) == 1
    submitter.ok("tasks", "download", id, "--output", str(tmp_path))
    assert (tmp_path / "accuracy.txt").read_text() == "0.93\n"
    wait_until_clean(nodes)


@pytest.mark.timeout(900)  # a hundred containers start and stop, possibly beside other tests
def test_hundred_tasks_from_three_nodes_share_capacity_for_sixty(nodes: Nodes, tmp_path: Path) -> None:
    ready: set[str] = set()

    def count_running() -> list[int]:
        return [count_concurrent(engine)[-1] for engine in read_events()]

    def count_states() -> Counter[str]:
        tasks = (task for node in nodes for task in list_tasks(node) if task["id"] in submitters)
        return Counter(task["state"] for task in tasks if task["state"] != "queued" or _says_why(task))

    def wait_for_signal_handlers() -> None:
        for id in list_started(read_events()):
            if id not in ready:
                wait_for_output(submitters[id], id, "ready")
                ready.add(id)

    with record_events(nodes, tmp_path) as read_events:
        # `node3` leaves half of its engine to the others, who compete for it.
        shares = zip(nodes, (50, 40, 10), strict=True)
        submitters = {id: node for node, count in shares for id in submit(node, describe_waiting_task(count=count))}
        until(lambda: count_running() == [20, 20, 20], "all engines are full", 300)
        wait_for_signal_handlers()
        until(lambda: count_states() == {"running": 60, "queued": 40}, "60 tasks run and 40 say why they wait", 120)
        assert len(ready) == len(list_started(read_events())) == 60

        release_tasks(*nodes)
        until(lambda: len(list_started(read_events())) >= 100, "the other 40 start", 300)
        wait_for_signal_handlers()
        until(lambda: count_states() == {"succeeded": 60, "running": 40}, "the first 60 have succeeded", 120)
        release_tasks(*nodes)
        until(lambda: count_running() == [0, 0, 0], "all containers have exited", 120)
        until(lambda: count_states() == {"succeeded": 100}, "all tasks have succeeded", 120)
        wait_until_clean(nodes)

    assert sorted(list_started(read_events())) == sorted(submitters)
    assert [max(count_concurrent(engine)) for engine in read_events()] == [20, 20, 20]


def test_owner_starts_its_large_task_before_the_small_ones_of_a_borrower(nodes: Nodes) -> None:
    borrower, owner = nodes.node1, nodes.node2
    (first,) = submit(borrower, describe_waiting_task(on="node2", mib=_ENGINE_MIB // 2, cleanup=False))
    wait_for_output(borrower, first, "ready")
    (large,) = submit(owner, describe_waiting_task(on="local-docker", mib=_ENGINE_MIB))
    until(lambda: _says_why(get_task(owner, large)), "the owner's task waits")
    (small,) = submit(borrower, describe_waiting_task(on="node2"))
    until(lambda: "its own waiting tasks first" in get_task(borrower, small)["message"], "the small task waits")

    release_tasks(owner)
    wait_for_output(owner, large, "ready")
    assert len(owner.list_containers(TASK_APP, stopped=True)) == 2, "the first task's container is retained"
    assert get_task(borrower, small)["attempts"] == []

    # The borrower's share is zero now, but only the owner's limit decides what can never fit.
    until(lambda: not get_provider(borrower, "node2")["capacity"]["total"]["memory_bytes"], "a measurement", 90)
    (whole,) = submit(borrower, describe_script("true", **_place("node2", _ENGINE_MIB)))
    too_large = describe_script("true", **_place("node2", _ENGINE_MIB + 1))
    assert f"at most {_ENGINE_MIB}Mi" in borrower.api("POST", "/api/v1/tasks", {"tasks": [too_large]}).text

    release_tasks(owner)
    wait_for_output(borrower, small, "ready")
    release_tasks(owner)
    assert [wait_for_end(borrower, id)["state"] for id in (first, small, whole)] == ["succeeded"] * 3
    borrower.api("DELETE", f"/api/v1/tasks/{first}").raise_for_status()
    wait_until_clean(nodes)


def test_secrets_go_only_to_a_trusted_peer(nodes: Nodes) -> None:
    submitter = nodes.node1
    submitter.api("PUT", "/api/v1/secrets/peer-key", {"value": "sesame-sesame"}).raise_for_status()
    spec = describe_script('echo "$KEY ${#KEY}"', secrets={"KEY": "peer-key"})
    assert "not trusted" in submitter.api("POST", "/api/v1/tasks", {"tasks": [spec | _place("node3")]}).text
    (id,) = submit(submitter, spec | _place("node2"))
    assert wait_for_end(submitter, id)["state"] == "succeeded"
    assert read_output(submitter, id) == ["*** 13"]


def test_task_on_a_dead_host_is_lost_and_its_container_is_removed_later(nodes: Nodes) -> None:
    submitter, owner = nodes.node1, nodes.node2
    (id,) = submit(submitter, describe_waiting_task(on="node2") | {"timeout_s": 20})
    wait_for_output(submitter, id, "ready")
    owner.kill_host()
    # Gossip has not noticed yet, but without the owner's answer, the task is not assigned to it.
    (later,) = submit(submitter, describe_script("echo later", **_place("node2")))

    assert wait_for_end(submitter, id)["state"] == "lost"
    assert (get_task(submitter, later)["state"], get_task(submitter, later)["attempts"]) == ("queued", [])

    owner.restart_host()
    assert wait_for_end(submitter, later)["state"] == "succeeded"
    wait_until_clean(nodes)


def test_owner_locks_a_borrower_out_and_evicts_its_tasks(nodes: Nodes) -> None:
    borrower, owner = nodes.node3, nodes.node1
    (id,) = submit(borrower, describe_waiting_task(on="node1"))
    wait_for_output(borrower, id, "ready")
    owner.ok("network", "remote-access", "off")
    try:
        until(lambda: "does not respond" in get_task(borrower, id)["message"], "the task waits for its provider", 90)
    finally:
        owner.ok("network", "remote-access", "on")
    until(lambda: not get_task(borrower, id)["message"], "the borrower follows the task again", 90)
    assert get_task(borrower, id)["state"] == "running"

    (lease,) = list_leases(owner)
    owner.ok("network", "leases", "evict", lease["id"], "--yes")
    assert wait_for_end(borrower, id)["state"] in ("failed", "lost")  # depending on whether it saw the exit
    (later,) = submit(borrower, describe_script("true", **_place("node1")))
    until(lambda: "evicted" in get_task(borrower, later)["message"], "the next task waits", 90)
    owner.ok("network", "leases", "readmit", lease["id"])
    assert wait_for_end(borrower, later)["state"] == "succeeded"
    wait_until_clean(nodes)


def describe_waiting_task(*, on: str = "", mib: int = _TASK_MIB, code: int = 0, **fields: Any) -> dict[str, Any]:
    """Return the spec of a task that prints `ready`, and exits with `code` after `release_tasks`."""
    return describe_script(_WAIT_FOR_SIGNAL, env={"CODE": str(code)}, timeout_s=0, **_place(on, mib), **fields)


def release_tasks(*nodes: ClusterNode) -> None:
    """Signal the tasks that run on the nodes' engines now, but not those that take their place."""
    running = [(node, node.engine.docker("ps", "-q", f"--filter=label=iarnet.app={TASK_APP}")) for node in nodes]
    for node, ids in running:
        if ids.split():
            node.engine.docker("kill", "--signal=USR1", *ids.split())


def list_tasks(node: ClusterNode) -> list[Any]:
    return list(node.api("GET", "/api/v1/tasks?limit=500").raise_for_status().json()["tasks"])


def list_leases(node: ClusterNode) -> list[Any]:
    return list(node.api("GET", "/api/v1/leases").raise_for_status().json()["leases"])


def get_provider(node: ClusterNode, provider_id: str) -> Any:
    return node.api("GET", f"/api/v1/providers/{provider_id}").raise_for_status().json()


def get_reserved_mib(node: ClusterNode) -> int:
    return int(get_provider(node, "local-docker")["reserved"]["memory_bytes"]) // MIB


def is_miscounted(node: ClusterNode, network: str) -> bool:
    """Return whether the node has given up on a network. If so, check that no client could remove it.

    Engines before 28.1 can miscount endpoints when a container starts while another exits (moby/moby#49736).
    """
    lines = node.log.read_text(errors="replace").splitlines()
    if not any("stale endpoints" in line and f'"{network}"' in line for line in lines):
        return False
    version = node.engine.docker("version", "--format={{.Server.Version}}")
    assert tuple(map(int, version.split(".")[:2])) < (28, 1)
    if node.engine.docker("ps", "--all", "--quiet", f"--filter=network={network}"):
        return False
    with pytest.raises(ClusterError, match="active endpoints"):
        node.engine.docker("network", "rm", network)
    return True


def wait_until_clean(nodes: Nodes) -> None:
    """Wait until no node has a container, network, lease or reservation."""

    def list_leftovers(node: ClusterNode) -> list[Any]:
        listing = node.engine.docker("network", "ls", "--format={{.Name}}", f"--filter=label=iarnet.app={TASK_APP}")
        networks = [name for name in listing.split() if not is_miscounted(node, name)]
        return [*node.list_containers(stopped=True), *networks, *list_leases(node)]

    for node in nodes:
        try:
            until(lambda node=node: not list_leftovers(node) and not get_reserved_mib(node), "a cleanup", 150)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{node.name}: {list_leftovers(node)}\n{node.tail()}") from None


@contextmanager
def record_events(nodes: Sequence[ClusterNode], directory: Path) -> Iterator[Callable[[], list[list[Event]]]]:
    """Follow the engines' own event streams during the block. Yield a function that returns each one's events."""
    filters = [f"--filter={each}" for each in (f"label=iarnet.app={TASK_APP}", "event=start", "event=die")]
    template = '--format={{.TimeNano}} {{.Action}} {{index .Actor.Attributes "iarnet.component"}}'
    files = [directory / f"{node.name}.events" for node in nodes]

    def read_events() -> list[list[Event]]:
        complete_lines = (sorted(file.read_text().split("\n")[:-1]) for file in files)
        return [[Event(*line.split()[1:]) for line in lines] for lines in complete_lines]

    with ExitStack() as stack:
        for node, file in zip(nodes, files, strict=True):
            since = node.engine.docker("info", "--format={{.SystemTime}}").strip()
            argv = ["docker", "--host", node.engine.url, "events", f"--since={since}", template, *filters]
            stream = stack.enter_context(subprocess.Popen(argv, stdout=stack.enter_context(file.open("w"))))
            stack.callback(stream.kill)
        yield read_events


def list_started(engines: Sequence[Sequence[Event]]) -> list[str]:
    """Return the ID of the task for each start on any engine."""
    return [event.task_id for events in engines for event in events if event.action == "start"]


def count_concurrent(events: Sequence[Event]) -> list[int]:
    """Return how many containers ran on an engine at first and after each event."""
    return list(accumulate((1 if event.action == "start" else -1 for event in events), initial=0))


def _place(provider_id: str, mib: int = _TASK_MIB) -> dict[str, Any]:
    resources = {"cpu_millis": 100, "memory_bytes": mib * MIB}
    return {"resources": resources, "placement": {"providers": [provider_id] if provider_id else []}}


def _says_why(task: Any) -> bool:
    return str(task["message"]).startswith("Waiting for capacity")


def _count_active_engines(node: ClusterNode) -> int:
    listing = node.api("GET", "/api/v1/providers").json()
    states = {state["info"]["id"]: state["status"] for state in listing["providers"]}
    return sum(states.get(id) == "active" for id in ("local-docker", "node1", "node2", "node3"))
