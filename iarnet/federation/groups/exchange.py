"""The protocol between the members of a group: replication, the election, and the leader's queue (decision 0156).

Each member sends its next workload to the leader, and the leader sends the resulting order to each member, when they
change and periodically. Records are compared on every such call. Only requests carry the queue, and one request at a
time is open to a node, so its versions arrive in order.
"""

import asyncio
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple, TypeVar

import structlog
from pydantic import BaseModel, ValidationError

from iarnet.errors import Forbidden, IarnetError, PayloadTooLarge
from iarnet.federation.groups import records
from iarnet.federation.groups.base import GroupHost, GroupTiming
from iarnet.federation.groups.table import GroupTable
from iarnet.models.group import (
    UPDATE_GROUP,
    GroupEntry,
    GroupQueueEntry,
    GroupRecord,
    GroupReply,
    GroupUpdate,
    QueueHead,
)
from iarnet.models.network import LIVE_STATUSES, Member, PeerStatus
from iarnet.network.base import NodeCredentials, PeerCalls
from iarnet.network.compatibility import (
    VERSION_HINT,
    encode_request,
    parse_request,
)
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.local_health import loop_time
from iarnet.scheduling.queue.group_queue import order_heads
from iarnet.tasks.group_turns import GroupTurns

_Message = TypeVar("_Message", bound=BaseModel)

CALL_TIMEOUT_S = 10.0
_MAX_MESSAGE_BYTES = 512 * 1024

log = structlog.get_logger()


class _Report(NamedTuple):
    head: QueueHead | None
    received_at: float


@dataclass
class _Link:
    """The last update that a member has answered, and the digest of its record then."""

    sent: GroupUpdate | None = None
    sent_at: float = 0.0
    digest: str = ""
    call: asyncio.Task[None] | None = None


@dataclass
class _Term:
    """The soft state of a group under one leader. `reports` is used only on the leader."""

    key: tuple[int, str]
    started_at: float = field(default_factory=time.monotonic)
    leader_missing_since: float | None = None
    reports: dict[str, _Report] = field(default_factory=dict)
    queue: tuple[GroupQueueEntry, ...] | None = None
    queue_at: float = 0.0


class GroupExchange:
    """Keeps the records of the joined groups up to date, elects their leaders, and passes on the turn."""

    def __init__(
        self, table: GroupTable, turns: GroupTurns, calls: PeerCalls, host: GroupHost, timing: GroupTiming
    ) -> None:
        self._table = table
        self._turns = turns
        self._calls = calls
        self._host = host
        self._timing = timing
        self._terms: dict[str, _Term] = {}
        self._links: dict[tuple[str, str], _Link] = {}
        self._statuses: dict[str, PeerStatus] = {}
        self._statuses_at = float("-inf")

    def get_queue(self, entry: GroupEntry) -> tuple[GroupQueueEntry, ...] | None:
        """Return the current leader's order, or None if it has not sent one recently."""
        term = self._terms.get(entry.id)
        if term is None or term.key != (entry.record.term, entry.record.leader_id):
            return None
        return term.queue if time.monotonic() - term.queue_at <= self._timing.silence_s else None

    def begin_membership(self, entry: GroupEntry) -> None:
        """Make work wait for the leader of a group that this node has just joined."""
        self._turns.set_turn(entry.name, None)

    async def answer_update(self, member: Member, _: str, payload: bytes) -> bytes:
        """Apply a member's `GroupUpdate`, and return a `GroupReply`."""
        update, credentials = parse_message(GroupUpdate, payload), require_credentials(self._host)
        if update.record and update.group_id in self._table.entries:
            await self.merge(update.group_id, update.record, member.id)
        entry = self._table.entries.get(update.group_id)
        if entry is None or entry.state != "member":
            return _build_departure(credentials, update.record).model_dump_json().encode()
        record = entry.record
        if member.id in record.members:
            self._note_update(entry, member.id, update)
        elif not update.record:  # the caller may have joined since; it repeats the update with its record
            return GroupReply().model_dump_json().encode()
        reply = GroupReply(digest=record.digest, record=None if record.digest == update.digest else record)
        return reply.model_dump_json().encode()

    async def merge(self, group_id: str, received: GroupRecord, sender_id: str) -> GroupEntry:
        """Merge another node's record into this node's. Raises as `merge_records`, and `NotFound`."""
        credentials = require_credentials(self._host)
        return await self._table.update_record(
            group_id, lambda known: records.merge_records(credentials, known, received, sender_id)
        )

    async def announce_departure(self, entry: GroupEntry) -> None:
        """Try once to send the record to each member. The leader also asks this node until it has the answer."""
        update = GroupUpdate(group_id=entry.id, digest=entry.record.digest, record=entry.record)

        async def send(node_id: str) -> None:
            with suppress(IarnetError):
                await self._call(node_id, update)

        statuses = self._read_statuses()
        await asyncio.gather(*(send(id) for id in entry.record.members if statuses.get(id) == "alive"))

    @property
    def controller(self) -> Controller:
        """The controller that takes part in the joined groups."""
        return Controller(
            "groups",
            self._advance_groups,
            interval_s=self._timing.tick_s,
            wakeup=self._table.changed,
            starts_at_once=True,
            close=self._cancel_calls,
        )

    async def _cancel_calls(self) -> None:
        for link in self._links.values():
            if link.call:
                link.call.cancel()

    async def _advance_groups(self) -> float | None:
        joined = [id for id, entry in self._table.entries.items() if entry.state == "member"]
        self._terms = {id: term for id, term in self._terms.items() if id in joined}
        for key, link in list(self._links.items()):
            if not link.call and not (key[0] in joined and key[1] in self._table.entries[key[0]].record.members):
                del self._links[key]
        for id in joined:
            await self._advance(id)
        return None if joined else IDLE_S

    async def _advance(self, group_id: str) -> None:
        credentials = self._host.get_credentials()
        if credentials is None or credentials.member.id != self._table.entries[group_id].invitation.node_id:
            # This node has left the network, and with it the group.
            await self._table.update_record(group_id, lambda record: record.model_copy(update={"seats": ()}))
            return
        own_id, statuses = credentials.member.id, self._read_statuses()
        live = {own_id, *(id for id, status in statuses.items() if status in LIVE_STATUSES)}

        def review(record: GroupRecord) -> GroupRecord:
            record = records.add_seats(credentials, record)
            is_elected = self._has_leader_failed(record, live) and records.choose_leader(record, live) == own_id
            return records.begin_term(record, own_id) if is_elected else record

        if (entry := await self._table.update_record(group_id, review)).state != "member":
            return
        record = entry.record
        update = GroupUpdate(group_id=group_id, digest=record.digest, head=self._turns.heads.get(entry.name))
        recipients = {records.choose_leader(record, live)}
        if record.leader_id == own_id:
            recipients = live & record.members.keys()
            self._get_term(record).reports[own_id] = _Report(update.head, time.monotonic())
            if (queue := self._order_reports(self._get_term(record), recipients)) is not None:
                self._apply_queue(entry, queue)
            update = update.model_copy(update={"head": None, "queue": queue})
        for node_id in recipients - {own_id}:
            self._start_call(node_id, update, record)

    def _has_leader_failed(self, record: GroupRecord, live: set[str]) -> bool:
        term, now = self._get_term(record), loop_time()
        if record.leader_id not in record.members:
            return True
        if record.leader_id in live:
            term.leader_missing_since = None
            return False
        if term.leader_missing_since is None:
            term.leader_missing_since = now
        # After a restart, gossip needs a moment to list the other nodes.
        delay_s = self._timing.election_delay_s if record.leader_id in self._statuses else self._timing.silence_s
        return now - term.leader_missing_since >= delay_s

    def _order_reports(self, term: _Term, live: set[str]) -> tuple[GroupQueueEntry, ...] | None:
        """Return the order of the live members' work, or None while a new leader waits for their reports."""
        since = time.monotonic() - self._timing.silence_s
        if term.queue is None and term.started_at > since and not live <= term.reports.keys():
            return None
        fresh = ((id, report.head) for id, report in term.reports.items() if report.received_at > since)
        return order_heads({id: head for id, head in fresh if head and id in live})

    def _note_update(self, entry: GroupEntry, sender_id: str, update: GroupUpdate) -> None:
        leader_id = entry.record.leader_id
        if leader_id == entry.invitation.node_id:
            reports = self._get_term(entry.record).reports
            if sender_id not in reports or reports[sender_id].head != update.head:
                self._table.changed.set()
            reports[sender_id] = _Report(update.head, time.monotonic())
        elif leader_id == sender_id and update.queue is not None:
            self._apply_queue(entry, update.queue)

    def _apply_queue(self, entry: GroupEntry, queue: tuple[GroupQueueEntry, ...]) -> None:
        term = self._get_term(entry.record)
        term.queue, term.queue_at = queue, time.monotonic()
        has_turn = bool(queue) and queue[0].node_id == entry.invitation.node_id
        self._turns.set_turn(entry.name, queue[0].rank if has_turn else None)

    def _get_term(self, record: GroupRecord) -> _Term:
        group_id, key = record.charter.id, (record.term, record.leader_id)
        if group_id not in self._terms or self._terms[group_id].key != key:
            self._terms[group_id] = _Term(key)
        return self._terms[group_id]

    def _read_statuses(self) -> Mapping[str, PeerStatus]:
        # Listing the peers of a large network is slow, and each change of a queue causes a pass.
        if time.monotonic() - self._statuses_at >= self._timing.tick_s:
            self._statuses = {peer.info.id: peer.status for peer in self._host.list_peers() if peer.verified}
            self._statuses_at = time.monotonic()
        return self._statuses

    def _start_call(self, node_id: str, update: GroupUpdate, record: GroupRecord) -> None:
        link = self._links.setdefault((update.group_id, node_id), _Link())
        if link.call is None and (link.sent != update or time.monotonic() - link.sent_at >= self._timing.heartbeat_s):
            link.call = asyncio.create_task(self._send(link, node_id, update, record))

    async def _send(self, link: _Link, node_id: str, update: GroupUpdate, record: GroupRecord) -> None:
        try:
            is_known = link.digest == update.digest
            reply = await self._call(node_id, update if is_known else update.model_copy(update={"record": record}))
            link.digest = reply.digest
            if reply.record:
                await self.merge(update.group_id, reply.record, node_id)
            if reply.digest == update.digest:
                link.sent, link.sent_at = update, time.monotonic()
            elif not is_known:  # bounds the rate of calls to a node whose record keeps differing
                await asyncio.sleep(self._timing.tick_s)
        except IarnetError as error:
            log.debug("updating a group member failed", group=record.charter.name, node=node_id, problem=str(error))
            link.sent = None
            await asyncio.sleep(self._timing.tick_s)
        finally:
            link.call = None
            self._table.changed.set()

    async def _call(self, node_id: str, update: GroupUpdate) -> GroupReply:
        reply = await self._calls.call(node_id, UPDATE_GROUP, encode_request(update), timeout_s=CALL_TIMEOUT_S)
        return parse_message(GroupReply, reply, is_reply=True)


def parse_message(kind: type[_Message], payload: bytes, *, is_reply: bool = False) -> _Message:
    """Parse another node's request or reply. Raises `PayloadTooLarge` or `InvalidInput`."""
    if len(payload) > _MAX_MESSAGE_BYTES:
        raise PayloadTooLarge("The message about a group is too large.", where="payload", hint=VERSION_HINT)
    if is_reply:
        with suppress(ValidationError):
            return kind.model_validate_json(payload, extra="ignore")
    return parse_request(kind, payload, "The message about a group")


def require_credentials(host: GroupHost) -> NodeCredentials:
    """Return the node's credentials. Raises `Forbidden` outside a network."""
    if (credentials := host.get_credentials()) is None:
        hint = "Run `iarnet network create`, or `iarnet network join TOKEN`."
        raise Forbidden("Groups need a network, and this node is not a member of one.", where="network", hint=hint)
    return credentials


def _build_departure(credentials: NodeCredentials, received: GroupRecord | None) -> GroupReply:
    """Answer a caller that takes this node for a member, so that no departure has to be remembered."""
    if received is None or (seat := received.members.get(credentials.member.id)) is None:
        return GroupReply()
    records.verify_seat(credentials, seat, received.charter)
    return GroupReply(record=received.model_copy(update={"seats": (records.sign_departure(credentials, seat),)}))
