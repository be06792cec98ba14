"""Network faults: the connection to a remote engine is cut or stalls."""

import contextlib
import socket
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random
from threading import Event

from tests.support.node.harness import NodeProcess, until
from tests.support.node.socket_proxy import SocketProxy
from tests.support.providers.docker_engine import engine_url, sweeping_client
from tools.chaos.environments import RECOVERY_TIMEOUT_S, DockerEnvironment, is_provider_reachable
from tools.chaos.process_faults import Fault, kill_node

REMOTE_PROVIDER_ID = "remote"
_CUT_DURATION_S = (0.2, 8.0)
_STALL_DURATION_S = (0.2, 12.0)


class StallingProxy(SocketProxy):
    """A proxy that can stall: while `forwarding` is clear, connections stay open but no data passes either way."""

    def __init__(self, engine: str, path: Path) -> None:
        super().__init__(engine, path)
        self.forwarding = Event()
        self.forwarding.set()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                self.forwarding.wait()
                target.sendall(data)
            self.forwarding.wait()
            target.shutdown(socket.SHUT_WR)


@contextmanager
def remote_engine_environment(directory: Path) -> Iterator[DockerEnvironment]:
    """Yield an environment whose node has no local engine and reaches a registered one through the proxy."""
    url = engine_url()
    process = NodeProcess(directory / "node", "none", extra={"IARNET_GATEWAY__ENABLED": "false"})
    with (
        tempfile.TemporaryDirectory(prefix="proxy-") as short_directory,
        sweeping_client(url, process.name) as engine,
    ):
        proxy = StallingProxy(url.removeprefix("unix://"), Path(short_directory) / "docker.sock")
        proxy.restore()
        try:
            process.up()
            registration = {
                "id": REMOTE_PROVIDER_ID,
                "name": REMOTE_PROVIDER_ID,
                "type": "docker",
                "url": proxy.url,
                "config": {"gateway": "false"},
            }
            response = process.api("POST", "/api/v1/providers", registration)
            assert response.is_success, response.text
            yield DockerEnvironment(process, engine, _faults(process, proxy), name="network", pause_s=(1.0, 8.0))
        finally:
            process.cleanup()
            proxy.forwarding.set()
            proxy.cut()


def _faults(process: NodeProcess, proxy: StallingProxy) -> tuple[Fault, ...]:
    return (
        Fault("connection cut", 2, partial(_cut_connection, process, proxy)),
        Fault("connection stalled", 2, partial(_stall_connection, process, proxy)),
        Fault("node", 1, partial(kill_node, process)),
    )


def _cut_connection(process: NodeProcess, proxy: StallingProxy, random: Random) -> float:
    """Cut the connection for a random time. Return the seconds from restoring it until the engine is reachable."""
    proxy.cut()
    time.sleep(random.uniform(*_CUT_DURATION_S))
    proxy.restore()
    return _wait_for_recovery(process)


def _stall_connection(process: NodeProcess, proxy: StallingProxy, random: Random) -> float:
    proxy.forwarding.clear()
    time.sleep(random.uniform(*_STALL_DURATION_S))
    proxy.forwarding.set()
    return _wait_for_recovery(process)


def _wait_for_recovery(process: NodeProcess) -> float:
    started = time.monotonic()
    until(
        lambda: is_provider_reachable(process, REMOTE_PROVIDER_ID),
        f"the engine is reachable again:\n{process.tail()}",
        RECOVERY_TIMEOUT_S,
    )
    return time.monotonic() - started
