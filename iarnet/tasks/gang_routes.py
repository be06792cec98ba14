"""Finds out which machines can reach each other, while a gang is queued (decision 0324).

This node connects to each peer, and asks it to connect back. That sorts the peers into those on its own side of any
NAT, those beyond its own NAT, and those that accept no connections, without a check of every pair.
"""

import asyncio
import socket
import time
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import NamedTuple

from iarnet.errors import IarnetError
from iarnet.models.gang import DIRECT_ZONE, MachineRoute
from iarnet.models.network import Member, Peer
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.network.base import PeerCalls, PeerMethods
from iarnet.runtime.ssrf_guard import describe_forbidden

_METHOD = "gangs.connect_back"
_CONNECTED = b"connected"
_OUTER_ZONE = "outer"
_TIMEOUT_S, _CALL_TIMEOUT_S = 3.0, 10.0
_REFRESH_INTERVAL_S = 20.0
_CONCURRENT_CHECKS = 64
_NAT = "which may be behind NAT or a firewall"


@dataclass(frozen=True)
class GangMachines:
    """The machines of a node's network.

    Attributes:
        get_address: Returns the `host:port` that this node advertises, or "".
        list_peers: Returns the members that gossip knows.
        calls: Calls them.
        detect_host: Returns this machine's IPv4 address, for a node that advertises none.
    """

    get_address: Callable[[], str]
    list_peers: Callable[[], Sequence[Peer]]
    calls: PeerCalls
    detect_host: Callable[[], str]

    def register(self, methods: PeerMethods) -> None:
        """Let members ask whether this node can connect to the address that they advertise."""
        methods.add_call(_METHOD, self._connect_back, needs_remote_access=False)

    async def find_unknown(
        self, addresses: Collection[IPv4Address], own: Iterable[ProviderInfo]
    ) -> IPv4Address | None:
        """Return one of the addresses that is not that of a member, of its providers or of the `own` providers.

        A member can advertise anything, so loopback and metadata addresses are never known.
        """
        nodes = [peer.info for peer in self.list_peers() if peer.verified and peer.status != "revoked"]
        hosts = {_get_host(each) for each in (self.get_address(), *(node.address for node in nodes))}
        hosts |= {each.host for node in nodes for each in node.providers}
        hosts |= {host for each in own for host in (each.host, each.public_host)}
        unknown = {each for each in addresses if str(each) not in hosts}
        if unknown:
            unknown -= {*await asyncio.gather(*map(_resolve, hosts))}
        return min(
            unknown | {each for each in addresses if each.is_loopback or describe_forbidden(each)}, default=None
        )

    async def _connect_back(self, caller: Member, _provider_id: str, _payload: bytes) -> bytes:
        address = next((peer.info.address for peer in self.list_peers() if peer.info.id == caller.id), "")
        return _CONNECTED if await _connect(address) else b""


class _Target(NamedTuple):
    """Everything that a route depends on, besides the network itself.

    `kind` is `own` for this node's machine, `node` for another node's, and `engine` for a remote engine. `address` is
    that node's `host:port`, or the engine's host.
    """

    provider_id: str
    kind: str
    node_id: str
    address: str
    own_address: str


class GangRoutes:
    """Checks routes in the background, and remembers them. `on_change` is called when a result is new."""

    def __init__(self, machines: GangMachines, on_change: Callable[[], None]) -> None:
        self._machines = machines
        self._on_change = on_change
        self._results: dict[_Target, tuple[MachineRoute, float]] = {}
        self._checks: dict[_Target, asyncio.Task[None]] = {}
        self._slots = asyncio.Semaphore(_CONCURRENT_CHECKS)

    def list_routes(self, states: Collection[ProviderState]) -> dict[str, MachineRoute] | None:
        """Return the last result for each active engine by ID, or None until all have one. Old ones are renewed."""
        infos = [s.info for s in states if s.info.runs_containers and s.info.capabilities.overlays]
        active = {state.info.id for state in states if state.status == "active" and not state.info.adopted_origin_id}
        peers = [peer for peer in self._machines.list_peers() if peer.verified and peer.status != "revoked"]
        by_id = {peer.info.id: peer for peer in peers}
        targets = [self._describe(info, by_id.get(info.node_id)) for info in infos if info.id in active]
        if len(targets) < 2:
            return {}
        self._results = {each: self._results[each] for each in targets if each in self._results}
        for target in targets:
            is_fresh = target in self._results and time.monotonic() < self._results[target][1]
            if not (is_fresh or target in self._checks):
                self._checks[target] = asyncio.create_task(self._update(target))
        if len(self._results) < len(targets):
            return None
        return {target.provider_id: route for target, (route, _) in self._results.items()}

    async def aclose(self) -> None:
        """Cancel the checks."""
        checks = [*self._checks.values()]
        for each in checks:
            each.cancel()
        await asyncio.gather(*checks, return_exceptions=True)

    def _describe(self, info: ProviderInfo, peer: Peer | None) -> _Target:
        own = self._machines.get_address()
        if not info.machine:
            return _Target(info.id, "engine", info.node_id, info.host, own)
        if not info.node_id:
            return _Target(info.id, "own", "", "", own)
        return _Target(info.id, "node", peer.info.id if peer else "", peer.info.address if peer else "", own)

    async def _update(self, target: _Target) -> None:
        try:
            async with self._slots:
                route = await self._check(target)
        finally:
            del self._checks[target]
        before = self._results.get(target)
        self._results[target] = route, time.monotonic() + _REFRESH_INTERVAL_S
        if before is None or before[0] != route:
            self._on_change()

    async def _check(self, target: _Target) -> MachineRoute:
        id, own = target.provider_id, await _resolve(_get_host(target.own_address))
        own = IPv4Address(self._machines.detect_host()) if own is None or own.is_loopback else own
        if target.kind == "own":
            return MachineRoute(zone=DIRECT_ZONE, address=str(own))
        if target.kind == "node":
            if not (address := await _connect(target.address)):
                return MachineRoute(obstacle=f"this node cannot connect to {id}, {_NAT}")
            # A node with a loopback address is on this machine.
            is_direct = address.is_loopback or await self._is_connected_back(target.node_id)
            address = own if address.is_loopback else address
        elif not (address := await _resolve(target.address)) or address.is_loopback:
            return MachineRoute(obstacle=f"the IPv4 address of {id} is unknown")
        elif target.node_id:
            obstacle = f"{id} is a peer's remote engine, which joins only other ones of that peer"
            return MachineRoute(zone=f"engines of {target.node_id}", address=str(address), obstacle=obstacle)
        else:  # an engine cannot be asked to connect back
            is_direct = own.is_global or not address.is_global
        if is_direct:
            return MachineRoute(zone=DIRECT_ZONE, address=str(address))
        obstacle = f"{id} cannot connect to this node's machine, {_NAT}"
        return MachineRoute(zone=_OUTER_ZONE, address=str(address), obstacle=obstacle)

    async def _is_connected_back(self, node_id: str) -> bool:
        with suppress(IarnetError):
            return await self._machines.calls.call(node_id, _METHOD, timeout_s=_CALL_TIMEOUT_S) == _CONNECTED
        return False


def _get_host(address: str) -> str:
    return address.rpartition(":")[0]


async def _resolve(host: str) -> IPv4Address | None:
    with suppress(ValueError):
        return IPv4Address(host)
    if not host:
        return None
    with suppress(OSError, ValueError):
        async with asyncio.timeout(_TIMEOUT_S):
            found = await asyncio.get_running_loop().getaddrinfo(host, None, family=socket.AF_INET)
        return min(IPv4Address(each[4][0]) for each in found)
    return None


async def _connect(address: str) -> IPv4Address | None:
    """Return the IPv4 address of a `host:port` if it accepts a TCP connection."""
    if (found := await _resolve(_get_host(address))) and not describe_forbidden(found):
        with suppress(OSError, OverflowError, ValueError):
            async with asyncio.timeout(_TIMEOUT_S):
                _, writer = await asyncio.open_connection(str(found), int(address.rpartition(":")[2]))
            writer.transport.abort()
            return found
    return None
