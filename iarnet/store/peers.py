"""SQL storage of each node's peers, the feed of their changes, and their providers."""

import asyncio
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any

from sqlalchemy import Connection, Row, bindparam, delete, func, select, update

from iarnet.models.network import LIVE_STATUSES, AdvertisedProvider, Peer
from iarnet.models.peer_feed import (
    DiscoveredProvider,
    PeerChange,
    PeerChangeBatch,
    PeerChangeKind,
    PeerTableSize,
    describe_discovered_provider,
)
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.events import insert_events
from iarnet.store.peer_changes import classify_change, create_event, resolve_status
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows, upsert_row
from iarnet.store.tables import discovered_providers, peer_addresses, peer_changes, peer_feeds, peers

FEED_LENGTH = 1000
"""How many changes the feed keeps. A reader that is further behind reads the whole table instead."""

_UNCONFIRMED_RETENTION = timedelta(days=3)

_PEERS = select(peers.c.peer, peers.c.confirmed)
_LIVE_PEERS = _PEERS.where(peers.c.status.in_(LIVE_STATUSES))
_HEAD = select(peer_feeds.c.head)
_CHANGES_AFTER = (
    select(peer_changes.c.change)
    .where(peer_changes.c.number > bindparam("after"))
    .order_by(peer_changes.c.number)
    .limit(bindparam("limit"))
)
_ADDRESSES = select(peer_addresses.c.address, peer_addresses.c.peer_id)
_PROVIDERS = select(discovered_providers.c.peer_id, discovered_providers.c.provider)


class SqlPeerRepository:
    """SQL implementation of `PeerRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock
        self._appended = asyncio.Event()

    async def record(self, node: str, changed: Sequence[Peer], removed: Sequence[str] = ()) -> None:
        """Write the peers, the feed and the events in one transaction."""
        await self._write_feed(lambda c, now: _record(c, node, now, changed, removed))

    async def list_peers(self, node: str) -> list[Peer]:
        """Read a node's peers, sorted by name and ID."""
        found = await self._database.read(lambda c: [*map(_row_to_peer, select_rows(c, _PEERS, node=node))])
        return sorted(found, key=lambda peer: (peer.info.name, peer.info.id))

    async def mark_unconfirmed(self, node: str) -> None:
        """Clear the flag that `record` sets. The stored status stays, so that an unchanged peer causes no event."""
        statement = update(peers).where(peers.c.node == node).values(confirmed=False)
        await self._database.write(lambda connection: connection.execute(statement))

    async def expire_unconfirmed(self, node: str) -> None:
        """Record the unconfirmed live peers as dead, and delete those that were last seen three days ago."""

        def work(connection: Connection, now: datetime) -> bool:
            _lock_feed(connection, node)
            found: list[Peer] = [*select_rows(connection, _PEERS, node=node, confirmed=False).scalars()]
            silent = {"status": "dead", "is_connected": False, "rtt_s": None}
            dead = [peer.model_copy(update=silent) for peer in found if peer.status in LIVE_STATUSES]
            old = [
                peer.info.id
                for peer in found
                if peer.status not in LIVE_STATUSES and now - peer.last_seen > _UNCONFIRMED_RETENTION
            ]
            return _record(connection, node, now, dead, old)

        await self._write_feed(work)

    async def read_changes(self, node: str, after: int, *, limit: int = 200, wait_s: float = 0) -> PeerChangeBatch:
        """Read the feed. A write by this process ends the wait at once; one by another process is read after it."""
        appended = self._appended
        batch = await self._database.read(lambda c: _read_changes(c, node, after, limit))
        if batch.changes or batch.resynchronize or not wait_s:
            return batch
        with suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                await appended.wait()
            return await self.read_changes(node, after, limit=limit)
        return batch

    async def sync_providers(self, node: str, peer_ids: Collection[str] | None = None) -> PeerTableSize:
        """Replace the provider rows of the peers with what the peer table says now."""

        def work(connection: Connection) -> PeerTableSize:
            _lock_feed(connection, node)
            selection: Collection[str | None] = [None] if peer_ids is None else peer_ids
            for peer_id in selection:
                delete_rows(connection, discovered_providers, node=node, peer_id=peer_id)
                rows = [
                    {"node": node, "peer_id": peer.info.id, "position": position, "provider": provider}
                    for peer in select_rows(connection, _LIVE_PEERS, node=node, id=peer_id).scalars()
                    for position, provider in enumerate(peer.info.providers)
                ]
                if rows:
                    connection.execute(discovered_providers.insert(), rows)
            live = select(func.count()).where(peers.c.node == node, peers.c.status.in_(LIVE_STATUSES))
            providers = select(func.count()).where(discovered_providers.c.node == node)
            return PeerTableSize(peers=connection.scalars(live).one(), providers=connection.scalars(providers).one())

        return await self._database.write(work)

    async def list_providers(self, node: str) -> list[DiscoveredProvider]:
        """Read the discovered providers, sorted by node name and ID, with their nodes' latest measurements."""

        def work(connection: Connection) -> list[DiscoveredProvider]:
            owners = {peer.info.id: peer for peer in map(_row_to_peer, select_rows(connection, _PEERS, node=node))}
            rows = select_rows(connection, _PROVIDERS, node=node)
            return [_describe_provider(owners[row.peer_id], row.provider) for row in rows if row.peer_id in owners]

        return sorted(await self._database.read(work), key=lambda p: (p.node_name, p.node_id, p.provider.id))

    async def add_address(self, node: str, address: str, peer_id: str = "") -> None:
        """Upsert an address with the peer that answered there."""
        key = {"node": node, "address": address}
        await self._database.write(lambda c: upsert_row(c, peer_addresses, key, {"peer_id": peer_id}))

    async def list_addresses(self, node: str) -> dict[str, str]:
        """Read the peer IDs by address, sorted by address."""
        rows = await self._database.read(lambda c: select_rows(c, _ADDRESSES, node=node).all())
        return dict(sorted((row.address, row.peer_id) for row in rows))

    async def delete_address(self, node: str, address: str) -> None:
        """Delete an address if it is stored."""
        await self._database.write(lambda c: delete_rows(c, peer_addresses, node=node, address=address))

    async def _write_feed(self, work: Callable[[Connection, datetime], bool]) -> None:
        """Run a transaction, and wake the readers if it returns that it appended to the feed."""
        now = self._clock()
        if await self._database.write(lambda connection: work(connection, now)):
            appended, self._appended = self._appended, asyncio.Event()
            appended.set()


def _record(
    connection: Connection, node: str, now: datetime, changed: Sequence[Peer], removed: Sequence[str]
) -> bool:
    head = _lock_feed(connection, node)
    found: list[tuple[PeerChangeKind, Peer]] = []
    for reported in changed:
        previous = select_rows(connection, _PEERS, node=node, id=reported.info.id).scalar()
        peer = resolve_status(previous, reported)
        values = {"status": peer.status, "confirmed": True, "peer": peer}
        upsert_row(connection, peers, {"node": node, "id": peer.info.id}, values)
        if kind := classify_change(previous, peer):
            found.append((kind, peer))
    for peer_id in removed:
        if previous := select_rows(connection, _PEERS, node=node, id=peer_id).scalar():
            delete_rows(connection, peers, node=node, id=peer_id)
            found.append(("removed", previous))
    if found:
        _append_changes(connection, node, now, head, found)
    return bool(found)


def _lock_feed(connection: Connection, node: str) -> int:
    """Return the feed's newest number. The row lock orders the writers, so numbers become visible without gaps."""
    insert_if_absent(connection, peer_feeds, {"node": node, "head": 0})
    head: int = connection.scalars(_HEAD.where(peer_feeds.c.node == node).with_for_update()).one()
    return head


def _append_changes(
    connection: Connection, node: str, now: datetime, head: int, found: Sequence[tuple[PeerChangeKind, Peer]]
) -> None:
    changes = [
        PeerChange(number=number, time=now, kind=kind, peer_id=peer.info.id, name=peer.info.name, status=peer.status)
        for number, (kind, peer) in enumerate(found, head + 1)
    ]
    newest = changes[-1].number
    connection.execute(peer_changes.insert(), [{"node": node, "number": c.number, "change": c} for c in changes])
    connection.execute(
        delete(peer_changes).where(peer_changes.c.node == node, peer_changes.c.number <= newest - FEED_LENGTH)
    )
    upsert_row(connection, peer_feeds, {"node": node}, {"head": newest})
    pairs = zip(changes, found, strict=True)
    if events := [event for change, (_, peer) in pairs if (event := create_event(node, change, peer))]:
        insert_events(connection, events)


def _read_changes(connection: Connection, node: str, after: int, limit: int) -> PeerChangeBatch:
    # On PostgreSQL each statement has its own snapshot. Read in this order, `changes` is at least as new as `head`.
    head = select_rows(connection, _HEAD, node=node).scalar() or 0
    if head == after:
        return PeerChangeBatch(after=after, cursor=after)
    changes = (*select_rows(connection, _CHANGES_AFTER, {"after": after, "limit": limit}, node=node).scalars(),)
    if not changes or changes[0].number != after + 1:
        return PeerChangeBatch(after=after, cursor=head, resynchronize=True)
    return PeerChangeBatch(after=after, cursor=changes[-1].number, changes=changes)


def _row_to_peer(row: Row[Any]) -> Peer:
    peer: Peer = row.peer
    if row.confirmed:
        return peer
    status = "suspect" if peer.status == "alive" else peer.status
    return peer.model_copy(update={"status": status, "is_connected": False, "rtt_s": None})


def _describe_provider(owner: Peer, stored: AdvertisedProvider) -> DiscoveredProvider:
    # Free capacity changes without an entry in the feed, so it comes from the peer table.
    current = next((p for p in owner.info.providers if p.id == stored.id), stored)
    free = {"available": current.available, "devices": current.devices}
    return describe_discovered_provider(owner, stored.model_copy(update=free))
