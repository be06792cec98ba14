"""Discovery by UDP broadcast, between network namespaces that have no link to the machine's network."""

import asyncio
import json
import random
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.devices import Device
from iarnet.models.network import AdvertisedProvider, NodeLoad
from iarnet.models.resources import GIB, Resources
from iarnet.network.discovery import broadcast
from tests.integration.network.discovery.harness import WITHIN_S, Logs, eventually, isolated, list_events, run_node
from tests.support.node.hosts import Host, Internet

pytestmark = pytest.mark.needs("root")

PORT = 50051
NODE = ("10.130.0.1", PORT)
EVERYONE = ("10.130.0.255", PORT)
QUERY = b'{"message_type": "Query"}'
OTHER_NODE = """
import asyncio, sys, structlog
from iarnet.config.settings import Settings
from iarnet.models.network import NodeInfo
from iarnet.network.discovery import run_discovery

async def describe():
    return NodeInfo(id="other", name="other", address="router.test:9999")

structlog.configure(logger_factory=structlog.PrintLoggerFactory(sys.stderr))
settings = Settings(data_dir="/unused", peer_listen_addr=":2", discovery={"method": "broadcast", "interval_s": 3600})
asyncio.run(asyncio.wait_for(run_discovery(settings, describe, lambda found: print("found", *found, flush=True)), 60))
"""


def run_ip(*words: str) -> None:
    subprocess.run(["ip", *words], check=True, timeout=30)


def add_neighbor(internet: Internet) -> Host:
    """Add a host with the addresses 10.130.0.2 to 10.130.0.4, which is also the router to 10.88.0.2."""
    neighbor = internet.add_host()
    for address in ("10.130.0.3/24", "10.130.0.4/24", "10.88.0.2/32"):
        neighbor.run("ip", "address", "add", address, "dev", "eth0")
    run_ip("route", "add", "10.88.0.0/24", "via", neighbor.ip)
    return neighbor


def rename_interface(old: str, new: str) -> None:
    run_ip("link", "set", old, "down")
    run_ip("link", "set", old, "name", new, "up")


def open_socket(neighbor: Host, host: str = "0.0.0.0", port: int = 0) -> socket.socket:
    with neighbor.enter():
        udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    udp.setblocking(False)
    udp.bind((host, port))
    return udp


def announce(address: str, port: int, **fields: Any) -> bytes:
    info = {
        "id": f"{address}-{port}",
        "address": address,
        "port": port,
        "mode": "Master",
        "resources": {},
        "allow_remote_access": True,
        "last_seen": "2024-01-01T00:00:00Z",
        "status": "Online",
    }
    return json.dumps({"message_type": "Announce", "node_info": info | fields}).encode()


async def receive(udp: socket.socket) -> Any:
    async with asyncio.timeout(WITHIN_S):
        return json.loads(await asyncio.get_running_loop().sock_recv(udp, 65535))


def drain(udp: socket.socket) -> list[bytes]:
    datagrams = []
    with suppress(BlockingIOError):
        while True:
            datagrams.append(udp.recv(65535))
    return datagrams


@isolated
async def test_nodes_on_two_hosts_find_each_other_without_waiting_for_an_interval(internet: Internet) -> None:
    neighbor = add_neighbor(internet)
    with open_socket(neighbor, port=PORT) as listener:
        async with run_node("a", "10.130.0.1:1", method="broadcast", interval_s=3600) as a:
            await receive(listener)
            listener.close()
            other = await asyncio.create_subprocess_exec(
                *("nsenter", f"--net={neighbor.netns}", sys.executable, "-c", OTHER_NODE),
                stdout=asyncio.subprocess.PIPE,
                cwd=Path(__file__).parents[4],
            )
            try:
                await a.wait_for("10.130.0.2:2")
                assert other.stdout
                assert await other.stdout.readline() == b"found 10.130.0.1:1\n"
            finally:
                other.kill()
                await other.wait()


@isolated
async def test_messages_have_the_documented_format(internet: Internet) -> None:
    neighbor = add_neighbor(internet)
    with open_socket(neighbor, port=PORT) as udp, open_socket(neighbor) as asker:
        async with run_node("a", "10.130.0.1:1", method="broadcast") as a:
            resources = Resources(cpu_millis=8000, memory_bytes=16 * GIB, gpu_millis=1000)
            gpu = Device(id="gpu0", model="A100", memory_bytes=40 * GIB)
            a.update(
                mode="Master",
                resources=resources,
                load=NodeLoad(cpu=0.25, available_memory_bytes=8 * GIB),
                providers=(AdvertisedProvider(id="local-docker", type="docker", devices=(gpu,)),),
                supported_models=("x" * 100,) * 64,
            )
            assert [(await receive(udp))["message_type"] for _ in range(3)] == ["Query", "Announce", "Announce"]
            asker.sendto(QUERY, EVERYONE)
            reply = await receive(asker)
    assert datetime.fromisoformat(reply["node_info"].pop("last_seen")).tzinfo
    assert reply == {
        "message_type": "Announce",
        "node_info": {
            "id": "id-a",
            "address": "10.130.0.1",
            "port": 1,
            "mode": "Master",
            "resources": {
                "cpu_cores": 8,
                "total_memory_mb": 16384,
                "available_memory_mb": 8192,
                "gpus": [{"index": 0, "name": "A100", "memory_mb": 40960}],
                "supported_models": ["x" * 100] * 19,  # as many as fit
                "current_load": 0.25,
            },
            "allow_remote_access": True,
            "status": "Online",
        },
    }


@isolated
async def test_only_running_nodes_with_remote_access_are_discovered(internet: Internet) -> None:
    neighbor = add_neighbor(internet)
    with open_socket(neighbor, port=PORT) as udp:
        async with (
            run_node("a", "10.130.0.1:1", method="broadcast") as a,
            run_node("b", "10.130.0.1:2", listen="10.130.0.1:2", method="broadcast") as b,
            run_node("loopback", "127.0.0.1:4", method="broadcast") as loopback,
            run_node("other-subnet", "10.99.0.1:5", listen="10.99.0.1:5", method="broadcast"),
        ):
            async with run_node("c", "10.130.0.1:3", method="broadcast") as c:
                await a.wait_for("10.130.0.1:2", "10.130.0.1:3")
                c.update(allow_remote_access=False, resources=Resources(cpu_millis=8000))
                await a.wait_for("10.130.0.1:2")
                await c.wait_for("10.130.0.1:1", "10.130.0.1:2")
                last = json.loads(next(d for d in reversed(drain(udp)) if b"id-c" in d))["node_info"]
                assert (last["allow_remote_access"], last["resources"]["cpu_cores"]) == (False, 0)
                c.update(allow_remote_access=True)
                await b.wait_for("10.130.0.1:1", "10.130.0.1:3")
            await loopback.wait_for("10.130.0.1:1", "10.130.0.1:2")


@isolated
async def test_garbage_and_foreign_subnets_are_ignored(internet: Internet, logs: Logs) -> None:
    neighbor = add_neighbor(internet)
    garbage = [
        *(b"", b"\xff\xfe", b"null", b"[" * 5000, b'{"message_type": "Announce"}', b'{"message_type": "Other"}'),
        *(announce(host, 80) for host in ("169.254.169.254", "127.0.0.1", "unix", "10.88.0.2", "10.130.0.255")),
        *(announce("10.130.0.2", 0), announce("10.130.0.2", 65536), announce("10.130.0.2", 5, status="Offline")),
        announce("10.130.0.2", 6) + b" " * broadcast.MAX_DATAGRAM_BYTES,
    ]
    with (
        open_socket(neighbor, port=PORT) as listener,
        open_socket(neighbor, "10.130.0.3") as local,
        open_socket(neighbor, "10.88.0.2") as foreign,
    ):
        async with run_node("a", "10.130.0.1:1", method="broadcast", interval_s=3600) as a:
            await receive(listener)
            foreign.sendto(QUERY, NODE)
            foreign.sendto(announce("10.130.0.2", 7), NODE)
            for datagram in (*garbage, announce("10.130.0.3", 9), QUERY):
                local.sendto(datagram, NODE)
            await receive(local)
            await eventually(lambda: a.seen)
            assert a.seen == {"10.130.0.3:9"}
            assert drain(foreign) == []
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
            control.sendto(b"{}", foreign.getsockname())
        assert await receive(foreign) == {}, "a reply would have arrived"
    assert list_events(logs, "warning") == []


@isolated
async def test_flood_causes_few_replies_and_few_addresses(internet: Internet, logs: Logs) -> None:
    neighbor = add_neighbor(internet)
    noise = random.Random(1)
    with ExitStack() as stack:
        listener = stack.enter_context(open_socket(neighbor, port=PORT))
        flooder, honest = (stack.enter_context(open_socket(neighbor, f"10.130.0.{n}")) for n in (3, 4))
        async with run_node("a", "10.130.0.1:1", method="broadcast", interval_s=3600) as a:
            await receive(listener)
            began = time.monotonic()
            for port in range(1, 3001):
                for datagram in (QUERY, announce("10.130.0.3", port), noise.randbytes(200)):
                    with suppress(BlockingIOError):
                        flooder.sendto(datagram, NODE)
                await asyncio.sleep(0)

            def is_honest_node_found() -> bool:
                honest.sendto(announce("10.130.0.4", 1), EVERYONE)
                return "10.130.0.4:1" in a.seen

            await eventually(is_honest_node_found)
            windows = int(time.monotonic() - began) + 2
        assert 1 <= len(drain(flooder)) <= broadcast.MAX_REPLIES_PER_SENDER_PER_S * windows
        assert 1 <= len(a.seen) - 1 <= broadcast.MAX_ADDRESSES_PER_SENDER
    assert list_events(logs, "warning") == []


@isolated
async def test_docker_bridge_is_unused_and_a_new_interface_is_noticed(internet: Internet, logs: Logs) -> None:
    neighbor = add_neighbor(internet)
    rename_interface("eth0", "br-0123456789ab")
    with open_socket(neighbor, port=PORT) as udp:
        async with run_node("a", "10.130.0.1:1", method="broadcast"):
            await eventually(lambda: list_events(logs, "debug", "failed"))
            [warning] = list_events(logs, "warning")
            assert "No network interface is up" in warning["problem"]
            assert drain(udp) == []
            rename_interface("br-0123456789ab", "eth0")
            assert (await receive(udp))["node_info"]["id"] == "id-a"


@isolated
async def test_broadcast_is_off_by_default_and_a_taken_port_is_retried(internet: Internet, logs: Logs) -> None:
    neighbor = add_neighbor(internet)
    with open_socket(neighbor, port=PORT) as udp:
        async with run_node("default", "10.130.0.1:2", servers=["10.130.0.9:1"]) as default:
            await default.wait_for("10.130.0.9:1")
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
                taken.bind(("0.0.0.0", PORT))
                async with run_node("a", "10.130.0.1:1", method="broadcast", broadcast={"interfaces": ["eth0"]}):
                    await eventually(lambda: list_events(logs, "warning"))
                    assert "Address already in use" in list_events(logs, "warning")[0]["problem"]
                    assert drain(udp) == []
                    taken.close()
                    assert (await receive(udp))["node_info"]["id"] == "id-a"
