"""Swarm groups: their replicated record, the messages between members, and what the API shows (decision 0156)."""

import hashlib
from datetime import datetime, timedelta
from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import STRICT_NUMBER, ComponentName, Timestamp, Value
from iarnet.models.network import PeerStatus
from iarnet.models.task import TaskId

INVITE_TO_GROUP = "group.invite"
"""Carries a `GroupOffer` from a member to the invited node."""
JOIN_GROUP = "group.join"
"""Carries a `Seat` to a member, which answers with its `GroupRecord`. Only the leader adds the seat."""
UPDATE_GROUP = "group.update"
"""Carries a `GroupUpdate`, which is answered with a `GroupReply`."""

MAX_GROUP_MEMBERS = 64
DEFAULT_GROUP_MEMBERS = 10
MAX_DEPARTED_SEATS = 64
MAX_COUNTER = 2**53
INVITATION_LIFETIME = timedelta(days=7)

GroupId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{16}$"), Field(examples=["5d41402abc4b2a76"])]
GroupName = Annotated[ComponentName, Field(examples=["lab"])]
MemberLimit = Annotated[int, Field(ge=1, le=MAX_GROUP_MEMBERS), STRICT_NUMBER]
QueueRank = tuple[int, datetime]
"""The negated priority and the time of submission. Lower ranks start first."""

_NodeText = Annotated[str, StringConstraints(pattern=r"^[!-~]{1,255}$")]
_Counter = Annotated[int, Field(ge=0, le=MAX_COUNTER)]


class GroupCharter(Value):
    """The properties of a group that never change."""

    name: GroupName
    max_members: MemberLimit
    founder_id: _NodeText
    created_at: Timestamp

    @property
    def id(self) -> str:
        """The group's ID. It is a hash, so no member can change the charter."""
        return hashlib.sha256(self.model_dump_json().encode()).hexdigest()[:16]


class Signature(Value):
    """A node's certificate as DER and its signature, both in Base64."""

    certificate: str = Field(max_length=2048)
    value: str = Field(max_length=256)


class Invitation(Value):
    """A member's permission for a node to join once. The inviter signs it. A founder invites itself."""

    group_id: GroupId
    node_id: _NodeText
    inviter_id: _NodeText
    issued_at: Timestamp
    signature: Signature | None = None


class Seat(Value):
    """A node's statement that it has joined or left. Only that node can sign it. Lower `rank`s joined earlier."""

    invitation: Invitation
    name: _NodeText
    rank: _Counter
    joined_at: Timestamp
    has_left: bool = False
    signature: Signature | None = None

    @property
    def node_id(self) -> str:
        """The ID of the node that holds the seat."""
        return self.invitation.node_id


class GroupRecord(Value):
    """The state that all members replicate. `seats` has at most one seat per node, the members first by seniority."""

    charter: GroupCharter
    seats: tuple[Seat, ...] = Field(max_length=MAX_GROUP_MEMBERS + MAX_DEPARTED_SEATS)
    term: _Counter
    leader_id: _NodeText

    @property
    def members(self) -> dict[str, Seat]:
        """The seats of the nodes that have not left, by node ID, the most senior first."""
        return {seat.node_id: seat for seat in self.seats if not seat.has_left}

    @property
    def digest(self) -> str:
        """A hash that is equal for equal records."""
        return hashlib.sha256(self.model_dump_json().encode()).hexdigest()


class GroupEntry(Value):
    """A group as this node stores it. One that this node has `left` is kept until its work has been released."""

    state: Literal["invited", "member", "left"]
    invitation: Invitation
    record: GroupRecord

    @property
    def id(self) -> str:
        """The group's ID."""
        return self.invitation.group_id

    @property
    def name(self) -> str:
        """The group's name."""
        return self.record.charter.name


class QueueHead(Value):
    """The workload that a member starts next, and how many of its workloads wait in the group, including that one."""

    task_id: TaskId
    priority: int = Field(ge=-1000, le=1000)
    submitted_at: Timestamp
    waiting: _Counter

    @property
    def rank(self) -> QueueRank:
        """Its place in the order of the group."""
        return -self.priority, self.submitted_at


class GroupQueueEntry(QueueHead):
    """A member's next workload in the leader's queue."""

    node_id: _NodeText


class GroupOffer(Value):
    """An invitation, with the record from which the invited node learns whom to ask."""

    invitation: Invitation
    record: GroupRecord


class GroupUpdate(Value):
    """A message from a member to the leader, or from the leader to a member.

    Attributes:
        digest: That of the sender's record.
        record: Omitted if the receiver is known to have it.
        head: The sender's next workload.
        queue: The leader's order; the first entry has the turn. Null until a new leader has heard from the members.
    """

    group_id: GroupId
    digest: str = Field(max_length=64)
    record: GroupRecord | None = None
    head: QueueHead | None = None
    queue: tuple[GroupQueueEntry, ...] | None = Field(default=None, max_length=MAX_GROUP_MEMBERS)


class GroupReply(Value):
    """The digest of the receiver's record, and the record if it differs from the sender's."""

    digest: str = Field(default="", max_length=64)
    record: GroupRecord | None = None


class GroupMember(Value):
    """A member of a group. `status` comes from gossip, and is null for a node that gossip does not list."""

    node_id: str
    name: str
    status: PeerStatus | None
    is_leader: bool
    is_this_node: bool
    joined_at: Timestamp


class Group(Value):
    """A group as this node sees it.

    Attributes:
        state: Whether this node is a member, or only invited. An invited node sees the group as of its invitation.
        leader: The leader's name; empty if it has left and no other has been elected yet.
        term: Grows with each election.
        is_ordered: Whether a leader orders this node's work. Otherwise that work waits for up to 30 seconds, and
            then starts in this node's own order.
        queue: The next workload of each member that has any, in the leader's order. The first has the turn.
        invited_by: The name of the node that invited this one.
        invitation_expires_at: Null for a member.
    """

    id: GroupId
    name: GroupName
    max_members: int
    state: Literal["invited", "member"]
    created_at: Timestamp
    leader: str
    leader_id: str
    term: int
    is_ordered: bool
    members: tuple[GroupMember, ...]
    queue: tuple[GroupQueueEntry, ...]
    invited_by: str
    invitation_expires_at: Timestamp | None


class GroupMembership(Value):
    """The state of `SwarmGroup`: the names of the group, its members and its leader."""

    name: str
    members: tuple[str, ...]
    leader: str
    term: int


class SwarmGroupInput(Value):
    """Input of `SwarmGroup`. `node` is the name of the member."""

    group_id: GroupId
    node: str
