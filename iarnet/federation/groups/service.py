"""Operations on groups: creating, inviting, joining and leaving."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Literal

from iarnet.errors import AlreadyExists, Conflict, Forbidden, NodeUnreachable, NotFound
from iarnet.federation.groups import records
from iarnet.federation.groups.base import GroupHost, GroupTiming
from iarnet.federation.groups.exchange import CALL_TIMEOUT_S, GroupExchange, parse_message, require_credentials
from iarnet.federation.groups.release import stop_group_work, vacate_former_members
from iarnet.federation.groups.table import GroupTable
from iarnet.models.group import (
    INVITATION_LIFETIME,
    INVITE_TO_GROUP,
    JOIN_GROUP,
    UPDATE_GROUP,
    Group,
    GroupEntry,
    GroupMember,
    GroupMembership,
    GroupOffer,
    GroupRecord,
    Seat,
)
from iarnet.models.network import LIVE_STATUSES, Member, NodeInfo, PeerStatus
from iarnet.network.base import NodeCredentials, PeerCalls, PeerMethods
from iarnet.network.compatibility import (
    encode_request,
)
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Clock, Store
from iarnet.tasks.dispatcher import TaskDispatcher

MAX_INVITATIONS = 64
MAX_INVITATIONS_PER_NODE = 8
_JOIN_TIMEOUT_S = 25.0


class GroupService:
    """A node's groups. A group is named by its ID, or by its name if that is unambiguous.

    Methods that take a group raise `NotFound` unless this node is a member or invited, and `Conflict` if several
    invitations have the name. Those that change it raise `Forbidden` outside a network.

    `notify` signals the `SwarmGroup` workflow of the group with an ID, which then calls `reconcile`.
    """

    def __init__(
        self,
        store: Store,
        dispatcher: TaskDispatcher,
        calls: PeerCalls,
        host: GroupHost,
        notify: Callable[[str], Awaitable[None]],
        *,
        clock: Clock,
        timing: GroupTiming = GroupTiming(),
    ) -> None:
        self.table = GroupTable(store.groups, dispatcher.turns.changed)  # either change wakes the exchange
        self._exchange = GroupExchange(self.table, dispatcher.turns, calls, host, timing)
        self._notify = notify
        self._store = store
        self._dispatcher = dispatcher
        self._calls = calls
        self._host = host
        self._clock = clock
        self._timing = timing

    def register(self, methods: PeerMethods) -> None:
        """Offer the methods to other nodes. A member that lends no providers can still take part."""
        methods.add_call(INVITE_TO_GROUP, self._answer_invitation, needs_remote_access=False)
        methods.add_call(JOIN_GROUP, self._answer_join, needs_remote_access=False)
        methods.add_call(UPDATE_GROUP, self._exchange.answer_update, needs_remote_access=False)

    @property
    def controllers(self) -> tuple[Controller, ...]:
        """The controllers that take part in the groups and inform their workflows. Load `table` first."""
        return (
            self._exchange.controller,
            Controller("group-notices", self._announce_changes, interval_s=self._timing.tick_s),
        )

    def list_groups(self) -> list[Group]:
        """Return the joined groups and the open invitations, ordered by name."""
        entries = sorted(self._list_entries(), key=lambda entry: (entry.name, entry.id))
        statuses = self._list_statuses() if entries else {}
        return [self._describe(entry, statuses) for entry in entries]

    def get(self, group: str) -> Group:
        """Return a group with its members and its queue."""
        return self._describe(self._find(group), self._list_statuses())

    async def create(self, name: str, max_members: int) -> Group:
        """Create a group with this node as its leader. Raises `AlreadyExists` if it is in one with that name."""
        record = records.create_record(require_credentials(self._host), name, max_members, self._clock())
        entry = GroupEntry(state="member", invitation=record.seats[0].invitation, record=record)
        async with self.table.lock:
            self.table.require_unused_name(name)
            await self.table.save(entry)
        self._exchange.begin_membership(entry)
        return self.get(entry.id)

    async def invite(self, group: str, node: NodeInfo) -> None:
        """Send an invitation that lasts seven days. It reserves no seat.

        Raises:
            AlreadyExists: The node is a member.
            Conflict: This node is not a member, the group is full, or the node has too many invitations.
            NodeUnreachable: The node does not answer.
        """
        credentials, entry = require_credentials(self._host), self._find(group)
        if entry.state != "member":
            hint = f"Run `iarnet network groups join {entry.name}` first."
            raise Conflict(f"Only a member of group {entry.name} can invite others.", where=group, hint=hint)
        if node.id in entry.record.members:
            message = f"Node {node.name} is already a member of group {entry.name}."
            raise AlreadyExists(message, where=node.name, hint=f"See `iarnet network groups show {entry.name}`.")
        records.require_free_seat(entry.record)
        invitation = records.sign_invitation(credentials, entry.id, node.id, self._clock())
        payload = encode_request(GroupOffer(invitation=invitation, record=entry.record))
        await self._calls.call(node.id, INVITE_TO_GROUP, payload, timeout_s=CALL_TIMEOUT_S)

    async def join(self, group: str) -> Group:
        """Accept an invitation. Nothing changes for a member. A name stands for an invitation, if there is one.

        Raises:
            Conflict: The group is full.
            AlreadyExists: This node is in another group with that name.
            Forbidden: The invitation is no longer valid.
            NodeUnreachable: No leader answers.
        """
        credentials, entry = require_credentials(self._host), self._find(group, preferred="invited")
        if entry.state == "invited":
            self.table.require_unused_name(entry.name)
            try:
                async with asyncio.timeout(_JOIN_TIMEOUT_S):
                    await self._request_seat(credentials, entry)
            except TimeoutError:
                raise _build_leaderless_error(entry.name) from None
            self._exchange.begin_membership(entry)
        return self.get(entry.id)

    async def leave(self, group: str) -> None:
        """Leave a group and stop this node's work for it, or decline an invitation. No other node has to answer."""
        entry, credentials = self._find(group), self._host.get_credentials()

        def depart(record: GroupRecord) -> GroupRecord:
            seat = record.members.get(entry.invitation.node_id)
            if credentials is None or seat is None:
                return record.model_copy(update={"seats": ()})
            return records.add_seats(credentials, record, [records.sign_departure(credentials, seat)])

        async with self.table.lock:
            if (current := self.table.entries.get(entry.id)) is None or current.state == "invited":
                await self.table.delete(entry.id)
                return
        entry = await self.table.update_record(entry.id, depart)
        await self.reconcile(entry.id)
        await self._exchange.announce_departure(entry)

    async def reconcile(self, group_id: str) -> GroupMembership | None:
        """Release the work that the members no longer allow. Return the membership, or None if it has ended."""
        # Held throughout, so that the work of a new group with the same name is not stopped.
        async with self.table.lock:
            if (entry := self.table.entries.get(group_id)) is None or entry.state == "invited":
                return None
            if entry.state == "left":
                await stop_group_work(self._store, entry.name, self._clock())
                await self.table.delete(group_id)
            else:
                await vacate_former_members(self._store, entry.name)
        self._dispatcher.wake()
        if entry.state == "left":
            return None
        record = entry.record
        names = {id: seat.name for id, seat in record.members.items()}
        leader = names.get(record.leader_id, "")
        return GroupMembership(name=entry.name, members=(*names.values(),), leader=leader, term=record.term)

    async def _request_seat(self, credentials: NodeCredentials, entry: GroupEntry) -> None:
        """Ask the leader. If it does not answer, ask the other members, whose records name its successor."""
        skipped = {credentials.member.id}
        while entry.state == "invited":
            record, statuses = entry.record, self._list_statuses()
            live = [id for id in record.members if id not in skipped and statuses.get(id) in LIVE_STATUSES]
            if not (target := records.choose_leader(record, live)):
                raise _build_leaderless_error(entry.name)
            payload = encode_request(records.sign_seat(credentials, record, entry.invitation, self._clock()))
            try:
                reply = await self._calls.call(target, JOIN_GROUP, payload, timeout_s=CALL_TIMEOUT_S)
            except (NodeUnreachable, NotFound):
                skipped.add(target)
                continue
            entry = await self._exchange.merge(entry.id, parse_message(GroupRecord, reply, is_reply=True), target)
            if entry.record == record:
                skipped.add(target)

    async def _answer_join(self, member: Member, _: str, payload: bytes) -> bytes:
        seat, credentials = parse_message(Seat, payload), require_credentials(self._host)
        if seat.node_id != member.id or seat.has_left:
            raise Forbidden("A node can only ask for its own seat.", where=member.name, hint="Check the caller.")
        if (entry := self.table.entries.get(id := seat.invitation.group_id)) is None or entry.state != "member":
            raise NotFound(f"The node is not a member of the group {id}.", where=id, hint="Ask another member.")
        now = self._clock()
        entry = await self.table.update_record(id, lambda record: records.admit_seat(credentials, record, seat, now))
        return entry.record.model_dump_json().encode()

    async def _answer_invitation(self, member: Member, _: str, payload: bytes) -> bytes:
        offer, credentials = parse_message(GroupOffer, payload), require_credentials(self._host)
        invitation, own = offer.invitation, credentials.member
        if (invitation.inviter_id, invitation.node_id) != (member.id, own.id):
            message = "The invitation is not from the caller to this node."
            raise Forbidden(message, where=member.name, hint="Check the caller.")
        for seat in offer.record.seats:
            records.verify_seat(credentials, seat, offer.record.charter)
        record = records.add_seats(credentials, offer.record)
        records.require_valid_invitation(credentials, record, invitation, self._clock())
        entry = GroupEntry(state="invited", invitation=invitation, record=record)
        async with self.table.lock:
            for expired in [each.id for each in self.table.entries.values() if self._has_expired(each)]:
                await self.table.delete(expired)
            if (known := self.table.entries.get(entry.id)) and known.state != "invited":
                message = f"Node {own.name} is already a member of group {entry.name}, or is still leaving it."
                raise AlreadyExists(message, where=own.name, hint=f"See `iarnet network groups ls` on {own.name}.")
            others = [e.invitation for e in self.table.entries.values() if e.state == "invited" and e is not known]
            from_caller = sum(each.inviter_id == member.id for each in others)
            if len(others) >= MAX_INVITATIONS or from_caller >= MAX_INVITATIONS_PER_NODE:
                hint = f"Decline some with `iarnet network groups leave` on {own.name}."
                raise Conflict(f"Node {own.name} has too many open invitations.", where=own.name, hint=hint)
            await self.table.save(entry)
        return b""

    async def _announce_changes(self) -> None:
        """Notify the workflows at most once per tick, which also bounds what a hostile member adds to a history."""
        for group_id in sorted(self.table.unannounced):
            self.table.unannounced.discard(group_id)
            try:
                await self._notify(group_id)
            except Exception:
                self.table.unannounced.add(group_id)
                raise

    def _has_expired(self, entry: GroupEntry) -> bool:
        return entry.state == "invited" and self._clock() - entry.invitation.issued_at > INVITATION_LIFETIME

    def _list_entries(self) -> list[GroupEntry]:
        return [each for each in self.table.entries.values() if each.state != "left" and not self._has_expired(each)]

    def _list_statuses(self) -> dict[str, PeerStatus]:
        return {peer.info.id: peer.status for peer in self._host.list_peers() if peer.verified}

    def _find(self, group: str, preferred: Literal["member", "invited"] = "member") -> GroupEntry:
        entries = self._list_entries()
        named = [entry for entry in entries if entry.name == group]
        found = [e for e in entries if e.id == group] or [e for e in named if e.state == preferred] or named
        if not found:
            hint = (
                "List groups with `iarnet network groups ls`. To join one, "
                "ask a member to run `iarnet network groups invite`."
            )
            message = f"This node is not a member of group {group!r}, and has no invitation to it."
            raise NotFound(message, where=group, hint=hint)
        if len(found) > 1:
            hint = f"Use an ID: {', '.join(entry.id for entry in found)}."
            raise Conflict(f"This node is invited to {len(found)} groups named {group}.", where=group, hint=hint)
        return found[0]

    def _describe(self, entry: GroupEntry, statuses: Mapping[str, PeerStatus]) -> Group:
        record, invitation, queue = entry.record, entry.invitation, self._exchange.get_queue(entry)
        members = tuple(
            GroupMember(
                node_id=id,
                name=seat.name,
                status="alive" if id == invitation.node_id else statuses.get(id),
                is_leader=id == record.leader_id,
                is_this_node=id == invitation.node_id,
                joined_at=seat.joined_at,
            )
            for id, seat in record.members.items()
        )
        is_member = entry.state == "member"
        return Group(
            id=entry.id,
            name=entry.name,
            max_members=record.charter.max_members,
            state="member" if is_member else "invited",
            created_at=record.charter.created_at,
            leader=next((member.name for member in members if member.is_leader), ""),
            leader_id=record.leader_id,
            term=record.term,
            is_ordered=queue is not None,
            members=members,
            queue=tuple(each for each in queue or () if each.node_id in record.members),
            invited_by=next((seat.name for seat in record.seats if seat.node_id == invitation.inviter_id), ""),
            invitation_expires_at=None if is_member else invitation.issued_at + INVITATION_LIFETIME,
        )


def _build_leaderless_error(name: str) -> NodeUnreachable:
    hint = "Check the members with `iarnet network peers ls`, and try again once they have elected a leader."
    return NodeUnreachable(f"The leader of group {name} does not answer.", where=name, hint=hint)
