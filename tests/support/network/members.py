"""Members of a network in one process, with real gossip, gRPC and mTLS on loopback.

async with create_members() as members:
    a, b = await members.add("a"), await members.add("b")
    b.methods.add_call("echo", echo)
    await a.calls.call(b.id, "echo", b"hello")
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from iarnet.config.settings import Settings
from iarnet.models.network import NodeInfo, Peer
from iarnet.network.base import PeerMethods
from iarnet.network.calls import NodePeerCalls
from iarnet.network.membership.credentials import Credentials
from iarnet.network.transport.listener import create_server_credentials
from tests.support.network.member_credentials import now
from tests.support.network.network_credentials import InMemoryNetwork
from workers.adapters.network_modes import MemberMode
from workers.process.grpc_server import run_in_background

DEADLINE_S = 60


class RunningMember:
    """A member. `calls` and `methods` stay the same across `stop` and `start`, as on a node.

    Attributes:
        address: The address of its peer port; empty if it only dials out, like a node behind NAT.
        allow_remote_access: The remote-access switch.
    """

    def __init__(self, credentials: Credentials, address: str, seeds: Sequence[str]) -> None:
        self.credentials = credentials
        self.id, self.name = credentials.member.id, credentials.member.name
        self.address = address
        self.allow_remote_access = True
        self.calls, self.methods = NodePeerCalls(), PeerMethods()
        self._seeds = seeds
        self._stack = AsyncExitStack()

    async def start(self) -> None:
        settings = Settings.model_validate({"data_dir": Path("unused"), "gossip": {"preset": "local"}})
        info = NodeInfo(id=self.id, name=self.name)
        self.mode = MemberMode(
            settings, info, self, now, self.credentials, self.methods, lambda: self.allow_remote_access
        )
        if self.address:
            server = self.mode.create_server()
            port = server.add_secure_port(self.address, create_server_credentials(self.credentials))
            self.address = f"{self.address.rpartition(':')[0]}:{port}"
            await server.start()
            self._stack.push_async_callback(server.stop, None)
        self.mode.publish(info.model_copy(update={"address": self.address}))
        self.mode.add_addresses(self._seeds)
        await self._stack.enter_async_context(run_in_background(self.mode.run(), "gossip"))
        self.calls.set_client(self.mode.calls)

    async def stop(self) -> None:
        """Stop without leaving, which looks like a crash to the others."""
        self.calls.set_client(None)
        await self._stack.aclose()

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        """Discard changes of the peer table."""

    def knows_route_to(self, other: "RunningMember") -> bool:
        location = self.mode.engine.locate_member(other.id)
        return location is not None and bool(location.addresses or location.relays)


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


@asynccontextmanager
async def create_members() -> AsyncIterator[Members]:
    """Yield a network without members."""
    async with AsyncExitStack() as stack:
        yield Members(stack)


async def wait_until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(DEADLINE_S):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.01)
