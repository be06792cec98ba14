"""Real clients and servers for every protocol, from outside and inside, while the servers are replaced."""

import secrets
import subprocess
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import docker
import pytest

from activities.instances import _DRAIN_TIMEOUT_S
from tests.support.node.busybox import application, component, render_manifest, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import sweeping_client
from tests.support.traffic.protocols.image import HERE, build_image
from tests.support.traffic.protocols.server import TICK_S

SERVERS = {
    "web": ("web", 8080, "http"),
    "sockets": ("web", 8080, "websocket"),
    "calls": ("calls", 8080, "grpc"),
    "lines": ("lines", 9000, "tcp"),
    "packets": ("packets", 9000, "udp"),
}
"""Component -> what the server speaks there, the port, and what it is called in `iarnet.yaml`."""

STREAMS = {
    **{"web/http1": " over 1.1", "web/http2": " over 2", "web/websocket": "", "sockets/websocket": ""},
    **{"calls/calls": "", "lines/lines": ""},
}
"""Client call -> suffix of the expected response."""

DATAGRAMS = "packets/packets"

MIN_DRAINED_MESSAGES = 0.5 * _DRAIN_TIMEOUT_S / TICK_S
"""Minimum number of messages of a draining stream; half the ideal, to allow for a busy machine."""

CONNECTS = "{type: tcp, interval: 1s}"
HEALTH = {
    "packets": "{command: [test, -f, /tmp/ready], interval: 1s}",
    "calls": "{type: grpc, interval: 1s}",
}


@dataclass(frozen=True)
class Client:
    """The output of `client.py` so far."""

    printed: Callable[[], str]

    def results(self) -> dict[str, list[tuple[str, str]]]:
        """Return, for each client call, the kinds of call and their results in order."""
        found = defaultdict(list)
        for line in self.printed().splitlines(keepends=True):
            if line.endswith("\n"):  # else it is still being printed
                name, length, message = line.rstrip().split(" ", 2)
                found[name].append((length, message))
        return found

    def has_received(self, word: str) -> bool:
        received = self.results()
        streams = [
            (name, length, word + more) for name, more in STREAMS.items() for length in ("once", "stream", "long")
        ]
        datagrams = [(DATAGRAMS, length, word) for length in ("once", "long")]
        return all((length, message) in received[name] for name, length, message in (*streams, *datagrams))


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@pytest.fixture(scope="module")
def protocol_image(engine: docker.APIClient) -> Iterator[str]:
    with build_image(engine, f"iarnet-tests/protocols:{secrets.token_hex(4)}") as tag:
        yield tag


@contextmanager
def outside(node: NodeProcess, directory: Path) -> Iterator[Client]:
    """Run the client on the host, against the published ports."""
    addresses = (f"{name}=127.0.0.1:{node.address('protocols', name).rpartition(':')[2]}" for name in SERVERS)
    output = directory / "client.log"
    with output.open("wb") as log:
        client = subprocess.Popen([sys.executable, HERE / "client.py", *addresses], stdout=log)
    try:
        yield Client(output.read_text)
    finally:
        client.kill()
        client.wait()


def components(image: str, word: str) -> list[tuple[str, str]]:
    """Return one server per protocol and a client component that calls them by name."""

    def server(name: str) -> tuple[str, str]:
        program, port, protocol = SERVERS[name]
        return component(
            name,
            f"python3 /server.py {program} {port} {word}",
            image=image,
            health=HEALTH.get(name, CONNECTS),
            kind="api",
            ports=f"[{{port: {port}, protocol: {protocol}}}]",
            publish="true",
            resources="{memory: 128Mi}",
        )

    places = " ".join(f"{name}={name}:{port}" for name, (_, port, _) in SERVERS.items())
    needs = f"[{', '.join(SERVERS)}]"
    asks = worker("asks", f"python3 /client.py {places}", image=image, needs=needs, resources="{memory: 128Mi}")
    return [*map(server, SERVERS), asks]


def test_no_protocol_loses_a_request_when_its_server_is_replaced(
    protocol_image: str, running: NodeProcess, repositories: Path, engine: docker.APIClient, tmp_path: Path
) -> None:
    source = application(repositories / "protocols", *components(protocol_image, "one"))
    running.ok("deploy", source.url, "--name", "protocols")
    (client_name,) = (name for name in running.instances("protocols") if "-asks-" in name)
    with outside(running, tmp_path) as user:
        clients = (Client(lambda: engine.logs(find_container(engine, client_name)).decode()), user)
        for client in clients:
            until(partial(client.has_received, "one"), "every protocol reaches revision 1")
        source.write("iarnet.yaml", render_manifest(*components(protocol_image, "two"))).commit()
        running.ok("deploy", "protocols")
        for client in clients:
            until(partial(client.has_received, "two"), "every protocol reaches revision 2")
    assert client_name in running.instances("protocols"), "only what changed is replaced"
    for client in clients:
        received = client.results()
        assert [
            (name, message) for name, results in received.items() for _, message in results if "FAILED" in message
        ] == []
        assert {message for _, message in received[DATAGRAMS]} == {"one", "two"}, "also those of one socket"
        for name, more in STREAMS.items():
            drained = while_draining(received[name], f"two{more}")
            assert set(drained) == {f"one{more}"}, f"{name} stays with who has begun it"
            assert len(drained) > MIN_DRAINED_MESSAGES, f"{name} ends no sooner than it must"
    running.ok("apps", "rm", "protocols", "--yes")


def while_draining(results: list[tuple[str, str]], newer: str) -> list[str]:
    """Return the messages of a long stream between the switch to the new instance and the stream's end."""
    replaced = results.index(("once", newer))
    ended = next(n for n, (_, message) in enumerate(results) if message.startswith("ENDED"))
    return [message for length, message in results[replaced:ended] if length == "long"]
