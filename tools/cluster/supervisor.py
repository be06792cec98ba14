"""The background process of `make cluster`. It owns the hosts, so everything ends when it does.

The hosts have no link to the machine's network. The supervisor forwards ports of the machine's loopback interface
to the same ports on the hosts, so the addresses that a node prints for itself also work on the machine.
"""

import asyncio
import fcntl
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

from pydantic import BaseModel

from tools.cluster.engines import create_engine
from tools.cluster.hosts import Host, Internet

IARNET_EXECUTABLE = Path(sys.executable).parent / "iarnet"
NODE_NAMES = ("node1", "node2", "node3")
LOCK_FILE, TOPOLOGY_FILE = "supervisor.lock", "topology.json"
_LOOPBACK = "127.0.0.1"
_CONNECT_TIMEOUT_S = 5


class Node(BaseModel):
    """A node of the cluster. Its ports are on the machine's loopback interface."""

    name: str
    ip: str
    public_ip: str
    docker_url: str
    api_port: int
    temporal_port: int
    ui_port: int


class Topology(BaseModel):
    """The running cluster. `shop_port` leads to the first host that listens on that port."""

    nodes: list[Node]
    shop_port: int
    template: Path


def main(directory: Path, template: Path) -> None:
    """Start the hosts, engines and nodes, write the topology, and forward connections until SIGTERM."""
    with ExitStack() as stack:
        lock = stack.enter_context((directory / LOCK_FILE).open("w"))
        fcntl.flock(lock, fcntl.LOCK_EX)
        print(os.getpid(), file=lock, flush=True)
        internet = Internet(stack)
        hosts = [internet.add_host(), internet.add_host(), internet.add_host_behind_nat()]
        engines = [stack.enter_context(create_engine(host, template)) for host in hosts]
        routes: dict[socket.socket, Sequence[Host]] = {}

        def forward_port(*targets: Host) -> int:
            listener = stack.enter_context(socket.create_server((_LOOPBACK, 0)))
            routes[listener] = targets
            return int(listener.getsockname()[1])

        for engine in engines:
            engine.start()
        nodes = []
        for name, host, engine in zip(NODE_NAMES, hosts, engines, strict=True):
            node = Node(
                name=name,
                ip=host.ip,
                public_ip=host.public_ip,
                docker_url=engine.url,
                api_port=forward_port(host),
                temporal_port=forward_port(host),
                ui_port=forward_port(host),
            )
            engine.wait_until_up()
            _start_node(node, host, directory)
            nodes.append(node)
        topology = Topology(nodes=nodes, shop_port=forward_port(*hosts), template=template)
        (directory / "topology.tmp").write_text(topology.model_dump_json(indent=2))
        (directory / "topology.tmp").rename(directory / TOPOLOGY_FILE)
        asyncio.run(_forward_until_terminated(routes))


def remove_node_settings(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the environment without settings meant for another node. Those for builds and the cache stay."""
    kept = ("IARNET_BUILDS__", "IARNET_CACHE")
    return {key: value for key, value in environment.items() if key.startswith(kept) or not key.startswith("IARNET_")}


def _start_node(node: Node, host: Host, directory: Path) -> None:
    settings = {
        "IARNET_NODE_NAME": node.name,
        "IARNET_DATA_DIR": str(directory / node.name),
        "IARNET_LISTEN_ADDR": f"{_LOOPBACK}:{node.api_port}",
        "IARNET_TEMPORAL__PORT": str(node.temporal_port),
        "IARNET_TEMPORAL__UI_PORT": str(node.ui_port),
        "IARNET_DOCKER__HOST": node.docker_url,
        "IARNET_GIT__ALLOW_FILE": "true",
        # The engine has only the shop's images, and no registry to pull them from.
        "IARNET_SHARING__IMAGES": "*,iarnet/*",
    }
    if node.ip != node.public_ip:
        settings["IARNET_NETWORK__ADVERTISE_ADDR"] = "none"
    with host.enter(), (directory / f"{node.name}.log").open("ab") as log:
        subprocess.Popen(
            [IARNET_EXECUTABLE, "up"],
            env=remove_node_settings(os.environ) | settings,
            cwd=directory,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )


async def _forward_until_terminated(routes: Mapping[socket.socket, Sequence[Host]]) -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    with ExitStack() as stack:
        for listener, hosts in routes.items():
            forward = partial(_forward, hosts, listener.getsockname()[1])
            stack.enter_context(closing(await asyncio.start_server(forward, sock=listener)))
        await terminated.wait()


async def _forward(
    hosts: Sequence[Host], port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    with closing(writer), suppress(OSError):
        upstream_reader, upstream_writer = await asyncio.open_connection(sock=await _connect(hosts, port))
        with closing(upstream_writer):
            await asyncio.gather(_copy(reader, upstream_writer), _copy(upstream_reader, writer))


async def _connect(hosts: Sequence[Host], port: int) -> socket.socket:
    for host in hosts:
        with host.enter():
            upstream = socket.socket()
        upstream.setblocking(False)
        with suppress(OSError):
            async with asyncio.timeout(_CONNECT_TIMEOUT_S):
                await asyncio.get_running_loop().sock_connect(upstream, (_LOOPBACK, port))
            return upstream
        upstream.close()
    raise ConnectionRefusedError(f"no host listens on port {port}")


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while chunk := await reader.read(65536):
        writer.write(chunk)
        await writer.drain()
    writer.write_eof()


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
