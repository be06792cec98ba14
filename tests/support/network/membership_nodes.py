"""Memberships with real files and join listeners on loopback, without gossip."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, TypeVar

from iarnet.config.network import NetworkSettings
from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.models.network import NodeInfo, Peer
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.service import Membership

T = TypeVar("T")


async def eventually(condition: Callable[[], T]) -> T:
    async with asyncio.timeout(60):
        while not (result := condition()):  # noqa: ASYNC110
            await asyncio.sleep(0.01)
    return result


@dataclass
class Site:
    """The nodes of a test. `elapsed` is added to all their clocks."""

    directory: Path
    nodes: list["Node"] = field(default_factory=list)
    elapsed: timedelta = timedelta()
    has_links: bool = True

    async def start(self, name: str, *, skew: timedelta = timedelta(), **settings: Any) -> "Node":
        node = Node(self, name, self.directory / str(len(self.nodes)), settings, skew)
        self.nodes.append(node)
        await node.start()
        return node

    async def start_founder(self, name: str = "founder", **settings: Any) -> "Node":
        node = await self.start(name, **settings)
        await node.membership.create_network()
        return node

    async def start_member(self, name: str, issuer: "Node", *, admin: bool = False, **settings: Any) -> "Node":
        node = await self.start(name, **settings)
        await node.join(issuer.invite(admin=admin))
        return node


@dataclass(eq=False)
class Node:
    """A membership and its `NetworkHooks`, which list the running nodes of the same network as peers."""

    site: Site
    name: str
    directory: Path
    settings: dict[str, Any]
    skew: timedelta
    task: asyncio.Task[None] | None = None
    changes: int = 0
    has_announced_departure: bool = False
    events: list[str] = field(default_factory=list)
    advertised_address = "127.0.0.1:1"

    def now(self) -> datetime:
        return datetime.now(UTC) + self.site.elapsed + self.skew

    async def start(self, **settings: Any) -> None:
        await self.stop()
        self.settings |= settings
        self.membership = Membership(
            self.directory,
            NetworkSettings(**{"join_listen_addr": ":0"} | self.settings),
            name=self.name,
            listen_host="127.0.0.1",
            clock=self.now,
            on_event=lambda kind, message, actor: self.events.append(kind),
        )
        self.membership.hooks = self
        self.task = asyncio.create_task(self.membership.run())
        # The first check runs up to its first wait, so a configured token was already tried if it is malformed.
        await asyncio.sleep(0)

    async def stop(self) -> None:
        if self.task:
            if address := self.membership.join_address:
                self.settings["join_listen_addr"] = address
            self.task.cancel()
            await asyncio.wait([self.task])
            self.task = None

    @property
    def credentials(self) -> Credentials:
        assert self.membership.credentials
        return self.membership.credentials

    @property
    def problems(self) -> dict[str, str]:
        return {problem.code: problem.message for problem in self.membership.describe().problems}

    def invite(self, *, uses: int = 1, admin: bool = False) -> str:
        return self.membership.create_token(ttl=timedelta(hours=1), uses=uses, admin=admin).token

    async def join(self, token: str) -> None:
        await self.membership.join(token, timeout_s=0.01)

    def list_peers(self) -> Sequence[Peer]:
        others = (node.membership for node in self.site.nodes if node.task and node is not self)
        network_id = self.credentials.authority
        return [
            Peer(
                info=NodeInfo(
                    id=other.node_id,
                    name=other.name,
                    join_address=other.join_address,
                    mode="Master" if other.credentials.member.admin else "Slave",
                ),
                status="alive",
                last_seen=self.now(),
                is_connected=True,
            )
            for other in others
            if self.site.has_links and other.credentials and other.credentials.authority == network_id
        ]

    def list_problems(self) -> Sequence[IarnetError]:
        return ()

    async def apply_membership(self) -> None:
        self.changes += 1

    async def probe_address(self, address: str) -> None:
        raise NodeUnreachable("Connection refused.")

    async def announce_departure(self) -> None:
        self.has_announced_departure = True
