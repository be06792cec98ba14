"""A release that fails at its first, middle or last component loses no request."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.support.node.busybox import application, component, render_manifest, server, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.load import generate_load
from tests.support.providers.docker_engine import sweeping_client

GREET = "sh -c 'mkdir -p /tmp/p && echo {word} > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p'"
BREAK = "sh -c 'sleep {late}; exit 3'"
PER_S = 100


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@pytest.fixture(scope="module")
def points(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("points")


@pytest.fixture(scope="module")
def releasing(tmp_path_factory: pytest.TempPathFactory, docker_url: str, points: Path) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_FAULTS=str(points)) as made:
        yield made


def shop(word: str, broken: str = "") -> tuple[tuple[str, str], ...]:
    """Return a chain of four components and one more; `word` changes all of them."""
    commands = {
        "data": f"sh -c 'echo {word}; exec sleep 1000000'",
        "migrate": f"sh -c 'echo {word}'",
        "mail": f"sh -c 'echo {word}; exec sleep 1000000'",
    }
    commands |= {name: GREET.format(word=word) for name in ("api", "web")}
    if broken:
        commands[broken] = BREAK.format(late=3 if broken == "web" else 0)
    return (
        worker("data", commands["data"], volumes="[data:/data]"),
        component("migrate", commands["migrate"], kind="job", health="none", needs="[data]"),
        server("api", commands["api"], replicas="2", needs="[migrate]"),
        server("web", commands["web"], replicas="2", needs="[api]"),
        worker("mail", commands["mail"], needs="[data]"),
    )


def newest(running: NodeProcess, app: str) -> Any:
    return running.api("GET", f"/api/v1/apps/{app}").json()["deployment"]


def test_failed_release_loses_no_request(
    releasing: NodeProcess, points: Path, tmp_path: Path, engine: docker.APIClient
) -> None:
    running = releasing
    source = application(tmp_path / "whole", *shop("one"))
    running.ok("deploy", source.url, "--name", "whole")
    before = running.instances("whole")
    addresses = {name: running.address("whole", name) for name in ("api", "web")}
    with ExitStack() as stack:
        ports = [int(address.rpartition(":")[2]) for address in addresses.values()]
        loads = [stack.enter_context(generate_load(port, per_s=PER_S)) for port in ports]
        for number, broken in enumerate(("data", "api", "web"), 2):
            source.write("iarnet.yaml", render_manifest(*shop(f"no{number}", broken))).commit()
            if broken == "data":
                planned = running.ok("plan", "whole").out
                assert "a rollback would leave any side effects of job migrate" in planned
            if broken == "web":
                running.ok("deploy", "whole", "--detach")
                kill_during_rollback(running, points, engine, f"iarnet-whole-web-r{number}-0")
                running.up()
                until(lambda: newest(running, "whole")["status"] != "running", "the change has ended")
            else:
                assert "not rolled back: any writes by data" in running.cli("deploy", "whole").err
            assert_rolled_back(running, before, broken)
        counts = [users.count for users in loads]
        until(
            lambda: all(u.count > n + PER_S for u, n in zip(loads, counts, strict=True)), "requests keep succeeding"
        )
    for users in loads:
        print(f"\n{users.count} requests: {users.answers}, failed: {len(users.failures)}")
        assert users.failures == []
    assert {name: httpx.get(address).text for name, address in addresses.items()} == dict.fromkeys(addresses, "one\n")
    status = running.ok("status", "whole").out
    assert "not rolled back: any side effects of job migrate" in status


def kill_during_rollback(running: NodeProcess, points: Path, engine: docker.APIClient, breaking: str) -> None:
    """Kill the node during the rollback. No other container is removed at that time."""
    until(lambda: find_container(engine, breaking), f"{breaking} is there")
    (points / "container.removed").touch()
    assert running.process
    assert running.process.wait(60) == -9


def assert_rolled_back(running: NodeProcess, before: dict[str, str], broken: str) -> None:
    last = newest(running, "whole")
    assert (last["status"], last["failure"]["component"]) == ("rolled-back", broken)
    after = running.instances("whole")
    made_again = {name for name, id in after.items() if before.get(name) != id}
    assert after.keys() == before.keys()
    assert made_again <= {"iarnet-whole-data-r1-0"}, "which has one writer, and stops first"
    left = {"any writes by data to volume data"}
    left |= {"any side effects of job migrate"} if broken != "data" else set()
    assert set(last["progress"]["rollback_leftovers"]) == set(last["failure"]["rollback_leftovers"]) == left
