"""A start that gets no answer from the embedded Temporal server tries again, and a signal ends it."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.node.harness import NodeProcess, run_node, until
from workers.temporal.embedded_server import find_temporal_processes


@pytest.fixture
def killed(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path / "node", docker_url) as node:
        node.kill()
        yield node


@contextmanager
def stall_start(node: NodeProcess) -> Iterator[None]:
    """Start the node, and leave its first connection to Temporal unanswered. Later ones reach the server."""
    path = node.temporal_sockets.grpc
    real = path.rename(path.with_name("real.sock"))
    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        listener.settimeout(60)
        node.start()
        with listener.accept()[0]:
            real.replace(path)
            yield


def test_tries_again_and_keeps_the_server(killed: NodeProcess) -> None:
    before = find_temporal_processes(killed.data)

    with stall_start(killed):
        until(lambda: killed.is_responding, "the node is up")

    assert find_temporal_processes(killed.data) == before != []


def test_sigterm_ends_the_start_and_the_server(killed: NodeProcess) -> None:
    offset = len(killed.log.read_text())

    with stall_start(killed):
        assert killed.down() == 0

    output = killed.log.read_text()[offset:]
    assert "stopping before the start has finished" in output
    assert "IARNet is up" not in output
    assert "Traceback" not in output
    assert find_temporal_processes(killed.data) == []
    killed.up()
