"""Several components of an app with the same port, each at an address of its own."""

import socket
from collections import Counter
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import docker
import pytest

from tests.contract.docker_engine import exec_output, prune_networks, sweeping_client
from tests.e2e.busybox import application, component, render_manifest, worker
from tests.e2e.engine import find_container, list_engine_objects
from tests.e2e.harness import NodeProcess, until

pytestmark = [pytest.mark.slow, pytest.mark.e2e, pytest.mark.docker]

CLIENT_LOOP = (
    "sh -c 'while true; do for at in {places}; do"
    " echo ${{at%:*}} says $(nc -w 30 ${{at%:*}} ${{at#*:}} < /dev/null); done; sleep 0.02; done'"
)
"""Connects to each target in turn, forever, and prints the responses."""


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


def tcp_client(*places: str) -> tuple[str, str]:
    return worker("ask", CLIENT_LOOP.format(places=" ".join(places)), needs="[red, blue]")


def tcp_server(name: str, word: str, *ports: int, late: float = 0) -> tuple[str, str]:
    """Return a TCP server that sends one word to each client."""
    *others, last = [f"nc -ll -p {port} -e echo {word}" for port in ports]
    command = " ".join([f"sleep {late};", *(f"{each} &" for each in others), f"exec {last}"])
    listed = ", ".join(f"{{port: {port}, protocol: tcp}}" for port in ports)
    return component(name, f"sh -c '{command}'", kind="database", ports=f"[{listed}]")


def count_log_lines(engine: docker.APIClient, name: str) -> Counter[str]:
    return Counter(engine.logs(find_container(engine, name)).decode().splitlines())


def call_from(engine: docker.APIClient, name: str, address: str) -> str:
    """Return the response that an instance gets from an address."""
    host, _, port = address.rpartition(":")
    return exec_output(engine, find_container(engine, name), "sh", "-c", f"nc -w 5 {host} {port} < /dev/null").strip()


def responds_with(engine: docker.APIClient, name: str, address: str, word: str) -> bool:
    return call_from(engine, name, address) == word


def test_port_used_on_the_host_is_reached_directly(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """For example, a database on the host that listens on all addresses."""
    with socket.create_server(("0.0.0.0", 0)) as taken:
        port = taken.getsockname()[1]
        asks = worker("ask", f"sh -c 'nc -w 30 red {port} < /dev/null; sleep 1000000'", needs="[red]")
        source = application(repositories / "strange", tcp_server("red", "hello", port), asks)
        done = running.ok("deploy", source.url, "--name", "strange")
        assert "red is reached directly" in done.out + done.err
        until(lambda: count_log_lines(engine, "iarnet-strange-ask-r1-0")["hello"], "it is reached")
    running.ok("delete", "strange", "--yes")


def test_components_with_same_port_get_separate_addresses(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    ask = tcp_client("red:5432", "blue:5432")
    source = application(repositories / "clash", tcp_server("red", "one", 5432), tcp_server("blue", "two", 5432), ask)
    running.ok("deploy", source.url, "--name", "clash")
    client_name = "iarnet-clash-ask-r1-0"
    until(lambda: count_log_lines(engine, client_name)["blue says two"] > 10, "both answer")

    newer = tcp_server("blue", "three", 5432, late=2)
    source.write("iarnet.yaml", render_manifest(tcp_server("red", "one", 5432), newer, ask)).commit()
    running.ok("deploy", "clash")
    until(lambda: count_log_lines(engine, client_name)["blue says three"] > 10, "the new one answers")
    assert set(count_log_lines(engine, client_name)) == {"red says one", "blue says two", "blue says three"}
    assert "iarnet-clash-red-r1-0" in running.instances("clash"), "only what changed is replaced"

    routes = running.api("GET", "/api/v1/communication/routes?app=clash").json()["routes"]
    listens = {route["component"]: route["listens"] for route in routes}
    assert len(set(listens.values())) == 2
    stranger = application(repositories / "stranger", worker("ask"))
    running.ok("deploy", stranger.url, "--name", "stranger")
    for name, word in (("red", "one"), ("blue", "three")):
        assert call_from(engine, client_name, listens[name]) == word
        assert call_from(engine, "iarnet-stranger-ask-r1-0", listens[name]) == "", "it is for its own app alone"

    prune_networks(engine, "clash")
    (network,) = engine.networks(filters={"label": "iarnet.app=clash"})
    assert network["Name"].count(".") == 1, "what nobody uses is cleaned up"
    for name, word in (("red", "one"), ("blue", "three")):
        until(partial(responds_with, engine, client_name, listens[name], word), f"{name} answers again")

    running.ok("delete", "clash", "--yes")
    assert list_engine_objects(running.docker_url, "clash") == []


def test_dependents_follow_a_changed_address(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """`blue` adds a port that `red` already has at their shared address."""
    red, ask = tcp_server("red", "one", 5432), tcp_client("red:5432", "blue:6379")
    source = application(repositories / "moves", red, tcp_server("blue", "two", 6379), ask)
    running.ok("deploy", source.url, "--name", "moves")
    source.write("iarnet.yaml", render_manifest(red, tcp_server("blue", "three", 6379, 5432), ask)).commit()
    assert "a dependency's address changed" in running.ok("plan", "moves").out
    running.ok("deploy", "moves")
    client_name = "iarnet-moves-ask-r2-0"
    until(lambda: count_log_lines(engine, client_name)["blue says three"] > 10, "the new one finds it")
    assert set(count_log_lines(engine, client_name)) <= {"red says one", "blue says two", "blue says three"}
    running.ok("delete", "moves", "--yes")
    assert list_engine_objects(running.docker_url, "moves") == []
