"""Several components of an app with the same port, each at an address of its own."""

import json
import socket
from collections import Counter
from collections.abc import Iterator
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path

import docker
import httpx
import pytest

from tests.support.node.busybox import application, component, render_manifest, worker
from tests.support.node.engine import find_container, list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE, exec_output, prune_networks, sweeping_client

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
    running.ok("apps", "rm", "strange", "--yes")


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
        assert "Connection refused" in call_from(engine, "iarnet-stranger-ask-r1-0", listens[name])

    running.ok("apps", "rm", "clash", "--yes")
    assert list_engine_objects(running.docker_url, "clash") == []


def test_component_keeps_its_address_when_others_come_and_go(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """`ask` is never replaced, so it knows only the addresses of the first deployment."""
    red, blue, ask = tcp_server("red", "one", 5432), tcp_server("blue", "two", 5432), worker("ask")
    green, client_name = tcp_server("green", "three", 5432), "iarnet-moves-ask-r1-0"
    source = application(repositories / "moves", red, blue, ask)
    running.ok("deploy", source.url, "--name", "moves")
    for components in ((red, ask), (red, green, ask), (red, green, blue, ask)):
        source.write("iarnet.yaml", render_manifest(*components)).commit()
        running.ok("deploy", "moves")
    for name, word in (("red", "one"), ("blue", "two"), ("green", "three")):
        assert call_from(engine, client_name, f"{name}:5432") == word
    running.ok("apps", "rm", "moves", "--yes")
    assert list_engine_objects(running.docker_url, "moves") == []


def test_reverse_proxy_reaches_many_components_on_one_port(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """nginx sends the name of the `upstream` block or the visitor's `Host` header, not the component's name."""
    names = [f"site{number}" for number in range(18)]
    serve = "mkdir /www && echo {} > /www/index.html && exec httpd -f -p 8080 -h /www"
    services: dict[str, object] = {
        name: {"image": IMAGE, "command": ["sh", "-c", serve.format(name)], "expose": [8080], "mem_limit": "16m"}
        for name in names
    }
    mount = "./proxy.conf:/etc/nginx/conf.d/default.conf:ro"
    services["proxy"] = {"image": "nginx:stable", "volumes": [mount], "ports": ["80"], "depends_on": names}
    locations = (f"location /{n}/ {{ proxy_set_header Host $host; proxy_pass http://{n}:8080/; }}" for n in names)
    config = (
        "upstream sites { server site1:8080; server site17:8080; }\n"
        f"server {{ listen 80; location / {{ proxy_pass http://sites; }} {' '.join(locations)} }}\n"
    )
    compose = json.dumps({"services": services})
    source = repository(repositories / "proxied", compose_DOT_yaml=compose, proxy_DOT_conf=config)
    assert "reached directly" not in running.ok("deploy", source.url, "--name", "proxied").out
    with httpx.Client(base_url=running.api("GET", "/api/v1/apps/proxied").json()["addresses"]["proxy"]) as http:
        assert [http.get(f"/{name}/").text.strip() for name in names] == names
        assert {http.get("/").text.strip() for _ in range(20)} == {"site1", "site17"}
    assert len(engine.networks(filters={"label": "iarnet.app=proxied"})) == 1
    running.ok("apps", "rm", "proxied", "--yes")


def test_addresses_survive_a_pruned_network(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """The recreated network has a new bridge, to which the route and the listeners must move."""
    source = application(repositories / "rebridged", tcp_server("red", "one", 5432), tcp_server("blue", "two", 5432))
    running.ok("deploy", source.url, "--name", "rebridged")
    (before,) = engine.networks(filters={"label": "iarnet.app=rebridged"})
    running.kill()
    for container in engine.containers(filters={"label": "iarnet.app=rebridged"}):
        engine.remove_container(container, force=True)
    prune_networks(engine, "rebridged")
    running.up()
    until(lambda: len(engine.containers(filters={"label": "iarnet.app=rebridged"})) == 2, "both are recreated")
    (after,) = engine.networks(filters={"label": "iarnet.app=rebridged"})
    assert after["Id"] != before["Id"]
    for name, word in (("red", "one"), ("blue", "two")):
        until(partial(responds_with, engine, "iarnet-rebridged-red-r1-0", f"{name}:5432", word), f"{name} answers")
    until(lambda: running.cli("apps", "rm", "rebridged", "--yes").code == 0, "it is deleted")


FORGE = """
import socket, struct, sys
source, target, text = socket.inet_aton(sys.argv[1]), sys.argv[2], sys.argv[3].encode()
header = struct.pack("!BBHIBBH4s4s", 0x45, 0, 0, 0, 64, socket.IPPROTO_UDP, 0, source, socket.inet_aton(target))
datagram = struct.pack("!4H", 40000, 5140, 8 + len(text), 0) + text
socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW).sendto(header + datagram, (target, 0))
"""
SINK = """
import socket
sink = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sink.bind(("", 5140))
while True:
    print(sink.recv(100).decode(), flush=True)
"""


def test_forged_source_address_from_another_bridge_is_ignored(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    image, names = "python:3.12-slim", ("first", "second")
    sink = {"image": image, "command": ["python", "-c", SINK], "expose": ["5140/udp"]}
    compose = json.dumps({"services": dict.fromkeys(names, sink)})
    source = repository(repositories / "sinks", compose_DOT_yaml=compose)
    running.ok("deploy", source.url, "--name", "sinks")
    (network,) = engine.networks(filters={"label": "iarnet.app=sinks"})
    insider = str(IPv4Network(network["IPAM"]["Config"][0]["Subnet"])[40])

    def has_received(name: str, address: str) -> bool:
        for mode, text in (("bridge", "outside"), (network["Name"], "inside")):
            command, options = ["python", "-c", FORGE, insider, address, text], {"NetworkMode": mode}
            sender = engine.create_container(image, command, host_config=options)
            engine.start(sender)
            code = engine.wait(sender)["StatusCode"]
            engine.remove_container(sender)
            assert code == 0
        return "inside" in count_log_lines(engine, f"iarnet-sinks-{name}-r1-0")

    for route in running.api("GET", "/api/v1/communication/routes?app=sinks").json()["routes"]:
        until(partial(has_received, route["component"], route["listens"].partition(":")[0]), "a datagram arrives")
    assert [set(count_log_lines(engine, f"iarnet-sinks-{name}-r1-0")) for name in names] == [{"inside"}] * 2
    running.ok("apps", "rm", "sinks", "--yes")


def test_undeclared_ports_are_reachable(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    """One port is open before the instance is ready, one only its image exposes, and one is in use on the host."""
    with socket.create_server(("0.0.0.0", 0)) as taken:
        dockerfile = f"FROM {IMAGE}\nEXPOSE {taken.getsockname()[1]} 7002\n"
        early = "nc -ll -p 7001 -e echo early & until nc localhost 7001 < /dev/null; do :; done"
        server = {"build": ".", "command": ["sh", "-c", f"{early}; exec httpd -f -p 8080"], "ports": ["8080"]}
        client = {"image": IMAGE, "command": "sleep 1000000", "stop_grace_period": "1s"}
        compose = json.dumps({"services": {"mail": server, "ask": client}})
        source = repository(repositories / "undeclared", compose_DOT_yaml=compose, Dockerfile=dockerfile)
        running.ok("deploy", source.url, "--name", "undeclared")
    assert call_from(engine, "iarnet-undeclared-ask-r1-0", "mail:7001") == "early"
    late = engine.exec_create(find_container(engine, "iarnet-undeclared-mail-r1-0"), "nc -ll -p 7002 -e echo late")
    engine.exec_start(late, detach=True)
    until(partial(responds_with, engine, "iarnet-undeclared-ask-r1-0", "mail:7002", "late"), "it answers")
    running.ok("status", "undeclared")
    running.ok("apps", "rm", "undeclared", "--yes")
