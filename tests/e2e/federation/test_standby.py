"""A standby replaces a lost controller, and a singleton never runs twice, whatever is killed or cut off.

The rules for majorities and grace periods are tested in `tests/integration/federation/test_control_records.py`.
"""

import os
import random
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.three_hosts import is_controller, start_three_hosts

FAULTS = int(os.environ.get("IARNET_TEST_FAULTS", "8"))
SEED = int(os.environ.get("IARNET_TEST_SEED", "1"))
STOP_AT_ONCE = {"stop_grace_period": "1s"}

Nodes = tuple[ClusterNode, ClusterNode, ClusterNode]


@pytest.fixture
def nodes(tmp_path: Path, docker_url: str) -> Iterator[Nodes]:
    with create_cluster(tmp_path / "nodes") as cluster:
        yield start_three_hosts(cluster)


def test_controller_that_is_cut_off_cannot_make_a_singleton_run_twice(nodes: Nodes, tmp_path: Path) -> None:
    old, standby, owner = nodes
    command = deploy_singleton(old, tmp_path, "n3")
    points = old.api("GET", "/api/v1/apps/solo").json()["single_points_of_failure"]
    assert [each["message"] for each in points] == ["only is a singleton, so it waits for n3 if that is lost."]

    with count_processes(command) as counts:
        # It moves the singleton to its own machine, and is cut off before anyone has the new record.
        move_singleton(old, "local-docker")
        until(lambda: any("only" in name for name in old.list_containers("solo")), "the singleton has moved")
        cut(old, standby, owner)

        until(lambda: is_controller(standby, "solo"), "the standby adopts", 120)
        until(lambda: "only waits for unreachable" in standby.cli("apps", "events", "solo").out, "it waits", 120)
        recover(nodes, command)
    assert max(counts) == 1


@pytest.mark.release
@pytest.mark.timeout(600 + 120 * FAULTS)
def test_random_kills_and_partitions_leave_one_controller_and_one_singleton(nodes: Nodes, tmp_path: Path) -> None:
    chance, command = random.Random(SEED), deploy_singleton(nodes[0], tmp_path, "n3")
    with count_processes(command) as counts:
        for number in range(FAULTS):
            (controller,) = (node for node in nodes if is_controller(node, "solo"))
            standby = nodes[1] if controller is nodes[0] else nodes[0]
            # The origin's name for its own engine keeps its meaning after an adoption.
            target = chance.choice(["local-docker", "n2", "n3"])
            move_singleton(controller, target)
            time.sleep(chance.uniform(0, 4))
            victim = chance.choice([controller, controller, standby, nodes[2]])
            fault = chance.choice(["power", "process", "isolation", "link"])
            # Some faults end before gossip notices them, and some outlast the standby's grace period.
            duration_s = chance.choice([chance.uniform(0, 8), chance.uniform(0, 8), chance.uniform(18, 30)])
            print(time.strftime("%T"), number, controller.name, fault, victim.name, f"{duration_s:.0f} s")
            if fault == "power":
                victim.kill_host()
            elif fault == "process":
                victim.kill()
            elif fault == "isolation":
                cut(victim, *(node for node in nodes if node is not victim))
            else:
                cut(controller, standby)
            time.sleep(duration_s)
            if fault == "power":
                victim.restart_host()
            elif fault == "process":
                start_nodes(victim)
            recover(nodes, command)
            assert max(counts) <= 1, f"fault {number} with seed {SEED}"


def deploy_singleton(controller: ClusterNode, directory: Path, provider: str) -> list[str]:
    """Deploy `solo`, wait for its standby, and return the singleton's command, which no other process has."""
    command = ["sleep", str(10**8 + random.randrange(10**8))]
    only = worker("only", " ".join(command), singleton="true", placement=f"{{provider: {provider}}}", **STOP_AT_ONCE)
    source = application(directory / "solo", server(**STOP_AT_ONCE), only)
    controller.ok("deploy", source.url, "--set=high_availability=true")
    until(lambda: "standby" not in controller.ok("status", "solo").out, "the standby is ready")
    return command


def move_singleton(controller: ClusterNode, provider: str) -> None:
    """Start to deploy the singleton to a provider, unless an automatic change has just begun."""
    controller.cli("deploy", "solo", "--no-fetch", "--detach", f"--set=only.placement.provider={provider}")


def cut(node: ClusterNode, *others: ClusterNode) -> None:
    node.host.drop_packets_from(*(other.host for other in others))
    for other in others:
        other.host.drop_packets_from(node.host)


def recover(nodes: Sequence[ClusterNode], command: list[str]) -> None:
    """End all partitions, and wait until exactly one controller runs the application, without any command."""

    def describe() -> list[object]:
        controllers = [node for node in nodes if is_controller(node, "solo")]
        views = [node.api("GET", "/api/v1/apps/solo").json() for node in controllers]
        statuses = [(view.get("status"), (view.get("deployment") or {}).get("status") == "running") for view in views]
        return [statuses, len(find_processes(command))]

    for node in nodes:
        node.host.accept_all_packets()
    wait_for_convergence(*nodes)
    with suppress(AssertionError):
        until(lambda: describe() == [[("running", False)], 1], "the application has recovered", 240)
        return
    events = [node.cli("apps", "events", "solo").out[-4000:] for node in nodes if is_controller(node, "solo")]
    pytest.fail("\n".join([str(describe()), *events]))


@contextmanager
def count_processes(command: list[str]) -> Iterator[list[int]]:
    """Yield a list that receives the number of processes with a command, on all hosts, five times a second."""
    counts, done = [0], threading.Event()

    def run() -> None:
        while not done.wait(0.2):
            # A listing is not atomic, so only those count that still run after it.
            counts.append(sum(process.is_running() for process in find_processes(command)))

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield counts
    finally:
        done.set()
        thread.join()


def find_processes(command: list[str]) -> list[psutil.Process]:
    return [each for each in psutil.process_iter(["cmdline"]) if each.info["cmdline"] == command]
