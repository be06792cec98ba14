"""Discovery on the local IPv4 subnets by JSON messages over UDP broadcast.

A node broadcasts a `Query` when it starts and an `Announce` at every interval, and answers a `Query` with an
`Announce` to the sender. Anyone on the subnet can send anything, so every quantity is bounded.
"""

import asyncio
import ipaddress
import json
import re
import socket
from collections import Counter
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import accumulate
from typing import Any, Literal

import psutil
from pydantic import BaseModel, Field, ValidationError

from iarnet.config.discovery import BroadcastDiscoverySettings
from iarnet.config.sections import SocketAddress, is_loopback, parse_address
from iarnet.errors import DiscoveryFailed
from iarnet.models.network import NodeInfo, NodeLoad
from iarnet.models.resources import MIB, Resources
from iarnet.network.discovery.base import EXPIRY_INTERVALS, MAX_CANDIDATES, DescribeNode

MAX_DATAGRAM_BYTES = 8192
MAX_READS_PER_S = 2000
MAX_MESSAGES_PER_SENDER_PER_S = 20
MAX_REPLIES_PER_S = 20
MAX_REPLIES_PER_SENDER_PER_S = 2
MAX_ADDRESSES_PER_SENDER = 16

_KEY = "discovery.broadcast"
_MAX_LISTED_GPUS = 16
_MAX_LIST_BYTES = MAX_DATAGRAM_BYTES // 4
# Applications run behind these bridges, and must neither see announcements nor send them.
_DOCKER_BRIDGE = re.compile(r"docker[0-9]+|docker_gwbridge|br-[0-9a-f]{12}")


class _AnnouncedNode(BaseModel):
    id: str = Field(max_length=255)
    address: ipaddress.IPv4Address
    port: int = Field(ge=1, le=65535)
    allow_remote_access: bool = True
    status: str = "Online"


class _Message(BaseModel):
    message_type: Literal["Query", "Announce"]
    node_info: _AnnouncedNode | None = None


@dataclass(frozen=True)
class _Sighting:
    sender: str
    expires_at: float


@dataclass(frozen=True)
class BroadcastSource:
    """Announces this node and listens for the others. `listen` is `peer_listen_addr`, as it is configured."""

    settings: BroadcastDiscoverySettings
    listen: SocketAddress | None
    describe_node: DescribeNode
    interval_s: float
    name: str = _KEY

    async def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        """Yield the addresses of the nodes that allow remote access and were heard in the last intervals."""
        loop = asyncio.get_running_loop()
        try:
            with _open_socket(self.settings.port) as udp:
                endpoint = _Endpoint(udp, self.settings.port, self.listen)
                while True:
                    endpoint.announce(await self.describe_node(), _list_subnets(self.settings.interfaces))
                    deadline = loop.time() + self.interval_s
                    yield endpoint.list_addresses(loop.time())
                    while await endpoint.receive_change(deadline, EXPIRY_INTERVALS * self.interval_s):
                        yield endpoint.list_addresses(loop.time())
        except OSError as error:
            raise DiscoveryFailed(
                f"Cannot broadcast on UDP port {self.settings.port}: {error.strerror or error}.",
                where=_KEY,
                hint="Check discovery.broadcast.port, discovery.broadcast.interfaces and the firewall.",
            ) from error


class _Endpoint:
    """The state of the protocol on one socket."""

    def __init__(self, udp: socket.socket, port: int, listen: SocketAddress | None) -> None:
        self._udp = udp
        self._listen = listen
        self._port = port
        self._node = NodeInfo(id="", name="")
        self._subnets: list[ipaddress.IPv4Interface] = []
        self._sightings: dict[str, _Sighting] = {}
        self._window_end = 0.0
        self._reads: Counter[str] = Counter()
        self._replies: Counter[str] = Counter()
        self._total_reads = 0

    def announce(self, node: NodeInfo, subnets: list[ipaddress.IPv4Interface]) -> None:
        """Broadcast an announcement on every subnet, and a query on those that are new."""
        known, self._node, self._subnets = self._subnets, node, subnets
        errors = []
        for subnet in subnets:
            target = (str(subnet.network.broadcast_address), self._port)
            info = self._describe_node(subnet)
            try:
                if subnet not in known:
                    self._send("Query", info, target)
                if info:
                    self._send("Announce", info, target)
            except OSError as error:
                errors.append(error)
        if len(errors) == len(subnets):
            raise errors[0]

    def list_addresses(self, now: float) -> list[str]:
        """Forget the expired addresses and return the others."""
        self._sightings = {address: s for address, s in self._sightings.items() if s.expires_at > now}
        return list(self._sightings)

    async def receive_change(self, deadline: float, lifetime_s: float) -> bool:
        """Handle datagrams until the addresses have changed (True) or the event loop's clock reaches the deadline."""
        loop = asyncio.get_running_loop()
        with suppress(TimeoutError):
            async with asyncio.timeout_at(deadline):
                while loop.time() < deadline:
                    await self._wait_for_read_budget()
                    datagram, sender = await loop.sock_recvfrom(self._udp, MAX_DATAGRAM_BYTES + 1)
                    if self._handle_datagram(datagram, sender, loop.time() + lifetime_s):
                        return True
        return False

    async def _wait_for_read_budget(self) -> None:
        # While this waits, the kernel drops the excess at no cost to the event loop. Even a wait of zero is needed,
        # because reading from a socket that has data does not let other tasks run.
        loop = asyncio.get_running_loop()
        await asyncio.sleep(self._window_end - loop.time() if self._total_reads >= MAX_READS_PER_S else 0)

    def _handle_datagram(self, datagram: bytes, sender: tuple[str, int], expires_at: float) -> bool:
        if not self._count_read(sender[0]) or len(datagram) > MAX_DATAGRAM_BYTES:
            return False
        sender_ip = ipaddress.IPv4Address(sender[0])
        subnet = next((subnet for subnet in self._subnets if _is_host_in(sender_ip, subnet)), None)
        if subnet is None:
            return False
        try:
            message = _Message.model_validate_json(datagram)
        except ValidationError:
            return False
        node = message.node_info
        if node and node.id == self._node.id:
            return False
        if message.message_type == "Query":
            self._reply(sender, subnet)
        if node is None or not _is_host_in(node.address, subnet):
            return False
        return self._record_node(node, _Sighting(sender[0], expires_at))

    def _count_read(self, sender: str) -> bool:
        if (now := asyncio.get_running_loop().time()) >= self._window_end:
            self._window_end, self._total_reads = now + 1, 0
            self._reads.clear()
            self._replies.clear()
        self._total_reads += 1
        self._reads[sender] += 1
        return self._reads[sender] <= MAX_MESSAGES_PER_SENDER_PER_S

    def _reply(self, sender: tuple[str, int], subnet: ipaddress.IPv4Interface) -> None:
        if self._replies[sender[0]] >= MAX_REPLIES_PER_SENDER_PER_S or self._replies.total() >= MAX_REPLIES_PER_S:
            return
        if info := self._describe_node(subnet):
            self._replies[sender[0]] += 1
            with suppress(OSError):  # the sender chose the destination, such as port 0
                self._send("Announce", info, sender)

    def _record_node(self, node: _AnnouncedNode, sighting: _Sighting) -> bool:
        address = f"{node.address}:{node.port}"
        known = self._sightings.get(address)
        if not node.allow_remote_access or node.status == "Offline":
            if known and known.sender == sighting.sender:
                del self._sightings[address]
                return True
            return False
        if not known:
            from_sender = sum(s.sender == sighting.sender for s in self._sightings.values())
            if from_sender >= MAX_ADDRESSES_PER_SENDER or len(self._sightings) >= MAX_CANDIDATES:
                return False
        self._sightings[address] = _Sighting(known.sender, sighting.expires_at) if known else sighting
        return not known

    def _describe_node(self, subnet: ipaddress.IPv4Interface) -> dict[str, Any] | None:
        """Return this node's `node_info` for a subnet, or None if its peer port is unreachable from there."""
        if not self._node.address or self._listen is None:
            return None
        advertised = parse_address(self._node.address)
        if is_loopback(advertised.host):
            return None
        with suppress(ValueError):  # a name, or no host
            bound = ipaddress.ip_address(self._listen.host)
            if not bound.is_unspecified and bound != subnet.ip:
                return None
        # The advertised address may be that of a router, but neighbors connect directly.
        return _format_node_info(self._node, SocketAddress(str(subnet.ip), self._listen.port or advertised.port))

    def _send(self, message_type: str, info: dict[str, Any] | None, target: tuple[str, int]) -> None:
        message = {"message_type": message_type, "node_info": info}
        self._udp.sendto(json.dumps(message, separators=(",", ":")).encode(), target)


def _open_socket(port: int) -> socket.socket:
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        udp.setblocking(False)
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        # Several nodes on one machine share the port, and each receives every broadcast.
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        udp.bind(("0.0.0.0", port))
    except OSError:
        udp.close()
        raise
    return udp


def _list_subnets(names: tuple[str, ...]) -> list[ipaddress.IPv4Interface]:
    states = psutil.net_if_stats()
    subnets = [
        ipaddress.IPv4Interface(f"{entry.address}/{entry.netmask}")
        for name, entries in psutil.net_if_addrs().items()
        if (name in names if names else not _DOCKER_BRIDGE.fullmatch(name))
        and name in states
        and {"up", "broadcast"} <= set(states[name].flags.split(","))
        for entry in entries
        if entry.family == socket.AF_INET and entry.netmask
    ]
    if usable := [s for s in subnets if s.network.prefixlen <= 30 and not s.ip.is_link_local]:
        return usable
    raise DiscoveryFailed(
        f"No network interface {f'among {names} ' if names else ''}is up and has an IPv4 subnet with broadcast.",
        where=_KEY,
        hint="Check discovery.broadcast.interfaces, or use another discovery method.",
    )


def _is_host_in(ip: ipaddress.IPv4Address, subnet: ipaddress.IPv4Interface) -> bool:
    return subnet.network.network_address < ip < subnet.network.broadcast_address


def _format_node_info(node: NodeInfo, address: SocketAddress) -> dict[str, Any]:
    resources, load = (node.resources, node.load) if node.allow_remote_access else (Resources(), NodeLoad())
    gpus = [{"index": n, "name": gpu.model, "memory_mb": gpu.memory_bytes // MIB} for n, gpu in enumerate(node.gpus)]
    counted = [{"index": index} for index in range(min(resources.gpu_millis // 1000, _MAX_LISTED_GPUS))]
    return {
        "id": node.id,
        "address": address.host,
        "port": address.port,
        "mode": node.mode,
        "resources": {
            "cpu_cores": resources.cpu_millis // 1000,
            "total_memory_mb": resources.memory_bytes // MIB,
            "available_memory_mb": load.available_memory_bytes // MIB,
            "gpus": _take_fitting(gpus or counted),
            "supported_models": _take_fitting(node.supported_models if node.allow_remote_access else ()),
            "current_load": load.cpu,
        },
        "allow_remote_access": node.allow_remote_access,
        "last_seen": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "status": "Online",
    }


def _take_fitting(items: Sequence[object]) -> list[object]:
    """Return as many of the first items as one list in a datagram may hold."""
    sizes = accumulate(len(json.dumps(item)) + len(", ") for item in items)
    return [item for item, size in zip(items, sizes, strict=True) if size <= _MAX_LIST_BYTES]
