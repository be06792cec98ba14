"""Members of a network in one process, with real gossip, gRPC and mTLS on loopback.

async with create_members() as members:
    a, b = await members.add("a"), await members.add("b")
    b.methods.add_call("echo", echo)
    await a.calls.call(b.id, "echo", b"hello")

    await members.partition(a)  # each of them now lists the other as dead, and calls between them fail
    await members.heal()
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import permutations, product
from pathlib import Path

from iarnet.config.settings import Settings
from iarnet.models.network import NodeInfo, Peer, PeerStatus
from iarnet.network.base import PeerMethods
from iarnet.network.calls import NodePeerCalls
from iarnet.network.membership.credentials import Credentials
from iarnet.network.transport.listener import create_server_credentials
from tests.support.network.member_credentials import now
from tests.support.network.network_credentials import InMemoryNetwork
from tests.support.network.partitions import Firewall
from workers.adapters.network_modes import MemberMode
from workers.process.grpc_server import run_in_background

DEADLINE_S = 60


class RunningMember:
    """A member. `calls` and `methods` stay the same across `stop` and `start`, as on a node.

    Attributes:
        address: The address of its peer port; empty if it only dials out, like a node behind NAT.
        allow_remote_access: The remote-access switch.
        firewall: Blocks its links and calls to other members during a partition.
    """

    def __init__(self, credentials: Credentials, address: str, seeds: Sequence[str]) -> None:
        self.credentials = credentials
        self.id, self.name = credentials.member.id, credentials.member.name
        self.address = address
        self.allow_remote_access = True
        self.calls, self.methods = NodePeerCalls(), PeerMethods()
        self.firewall = Firewall()
        self._seeds = seeds
        self._stack = AsyncExitStack()

    async def start(self) -> None:
        settings = Settings.model_validate({"data_dir": Path("unused"), "gossip": {"preset": "local"}})
        info = NodeInfo(id=self.id, name=self.name)
        self.mode = MemberMode(
            settings, info, self, now, self.credentials, self.methods, lambda: self.allow_remote_access
        )
        self.firewall.filter_links(self.mode.engine)
        if self.address:
            server = self.mode.create_server()
            port = server.add_secure_port(self.address, create_server_credentials(self.credentials))
            self.address = f"{self.address.rpartition(':')[0]}:{port}"
            await server.start()
            self._stack.push_async_callback(server.stop, None)
        self.mode.publish(info.model_copy(update={"address": self.address}))
        self.mode.add_addresses(self._seeds)
        await self._stack.enter_async_context(run_in_background(self.mode.run(), "gossip"))
        self.calls.set_client(self.firewall.filter_calls(self.mode.calls))

    async def stop(self) -> None:
        """Stop without leaving, which looks like a crash to the others."""
        self.calls.set_client(None)
        await self._stack.aclose()

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        """Discard changes of the peer table."""

    def knows_route_to(self, other: "RunningMember") -> bool:
        location = self.mode.engine.locate_member(other.id)
        return location is not None and bool(location.addresses or location.relays)

    def lists_as(self, other: "RunningMember", status: PeerStatus) -> bool:
        """Return whether this member's gossip lists another member with a status."""
        return any(peer.info.id == other.id and peer.status == status for peer in self.mode.list_peers())


class Members:
    """Starts members, and stops them at the end. The first one must listen."""

    def __init__(self, stack: AsyncExitStack) -> None:
        self.network = InMemoryNetwork()
        self._stack = stack
        self._members: list[RunningMember] = []

    async def add(self, name: str, *, admin: bool = False, listens: bool = True) -> RunningMember:
        """Start a member, and wait until it and the earlier ones can call each other."""
        others = list(self._members)
        seeds = [other.address for other in others if other.address]
        credentials = self.network.add_member(name, admin=admin)
        member = RunningMember(credentials, "127.0.0.1:0" if listens else "", seeds)
        self._members.append(member)
        self._stack.push_async_callback(member.stop)
        await member.start()
        await wait_until(lambda: all(member.knows_route_to(o) and o.knows_route_to(member) for o in others))
        return member

    async def partition(self, *side: RunningMember) -> None:
        """Cut some members off from all others, and wait until each side lists the other one as dead.

        All members must be running.
        """
        other_side = [member for member in self._members if member not in side]
        pairs = [*product(side, other_side), *product(other_side, side)]

        # Gossip notices the loss of a link at once, but takes long to miss a member to which it had none.
        await asyncio.gather(*(member.mode.ping(other.id) for member, other in pairs))
        for member, other in pairs:
            member.firewall.block(other.id, other.address)
        await wait_until(lambda: all(member.lists_as(other, "dead") for member, other in pairs))

    async def heal(self) -> None:
        """End all partitions, and wait until all members list each other as alive."""
        for member in self._members:
            member.firewall.unblock_all()
        pairs = list(permutations(self._members, 2))

        # This dials now, instead of in the next round of gossip.
        for member, other in pairs:
            member.mode.add_addresses([other.address])
        await wait_until(lambda: all(member.lists_as(other, "alive") for member, other in pairs))


@asynccontextmanager
async def create_members() -> AsyncIterator[Members]:
    """Yield a network without members."""
    async with AsyncExitStack() as stack:
        yield Members(stack)


async def wait_until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(DEADLINE_S):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.01)
