"""Signing, checking and merging of group records. No I/O."""

from base64 import b64decode, b64encode
from collections.abc import Collection
from datetime import datetime
from typing import TypeVar

from iarnet.errors import CertificateRetired, Conflict, Forbidden, Unauthorized
from iarnet.models.group import (
    INVITATION_LIFETIME,
    MAX_COUNTER,
    MAX_DEPARTED_SEATS,
    GroupCharter,
    GroupRecord,
    Invitation,
    Seat,
    Signature,
)
from iarnet.models.network import Member
from iarnet.network.base import NodeCredentials
from iarnet.store.base import MAX_CLOCK_SKEW

_Statement = TypeVar("_Statement", Invitation, Seat)

# Without a limit, one message could use up all terms. A node that is further behind catches up in several steps.
_MAX_TERM_STEP = 1000
_HINT = "Check the node that sent it."


def create_record(credentials: NodeCredentials, name: str, max_members: int, now: datetime) -> GroupRecord:
    """Return the record of a new group, whose only member and leader is this node."""
    id = credentials.member.id
    charter = GroupCharter(name=name, max_members=max_members, founder_id=id, created_at=now)
    empty = GroupRecord(charter=charter, seats=(), term=1, leader_id=id)
    seat = sign_seat(credentials, empty, sign_invitation(credentials, charter.id, id, now), now)
    return empty.model_copy(update={"seats": (seat,)})


def sign_invitation(credentials: NodeCredentials, group_id: str, node_id: str, now: datetime) -> Invitation:
    """Return this node's invitation for another."""
    inviter_id = credentials.member.id
    return _sign(credentials, Invitation(group_id=group_id, node_id=node_id, inviter_id=inviter_id, issued_at=now))


def sign_seat(credentials: NodeCredentials, record: GroupRecord, invitation: Invitation, now: datetime) -> Seat:
    """Return this node's request to join, which ranks it after the members in `record`."""
    rank = min(_get_last_rank(record) + 1, MAX_COUNTER)
    return _sign(credentials, Seat(invitation=invitation, name=credentials.member.name, rank=rank, joined_at=now))


def sign_departure(credentials: NodeCredentials, seat: Seat) -> Seat:
    """Return the statement that this node has given up its seat."""
    return _sign(credentials, seat.model_copy(update={"name": credentials.member.name, "has_left": True}))


def verify_seat(credentials: NodeCredentials, seat: Seat, charter: GroupCharter) -> None:
    """Raise `Unauthorized` unless the seat's node signed it, and its inviter signed an invitation to this group."""
    signer = _verify(credentials, seat)
    if (signer.id, signer.name) != (seat.node_id, seat.name):
        raise Unauthorized(f"Node {seat.name} did not sign its membership.", where=charter.name, hint=_HINT)
    _verify_invitation(credentials, seat.invitation, charter)


def require_valid_invitation(
    credentials: NodeCredentials, record: GroupRecord, invitation: Invitation, now: datetime
) -> None:
    """Check that an invitation lets its node join now.

    Raises:
        Unauthorized: It is forged, or meant for another group.
        Forbidden: It has expired or was used, or its inviter is not a member.
    """
    _verify_invitation(credentials, invitation, record.charter)
    name, hint = record.charter.name, "Ask a member for a new invitation."
    if invitation.inviter_id not in record.members:
        raise Forbidden(f"The invitation is not from a current member of group {name}.", where=name, hint=hint)
    if invitation.issued_at - now > MAX_CLOCK_SKEW:
        message = f"The invitation to group {name} is dated in the future."
        raise Forbidden(message, where=name, hint="Synchronize the clocks of the nodes.")
    if now - invitation.issued_at > INVITATION_LIFETIME:
        raise Forbidden(f"The invitation to group {name} has expired.", where=name, hint=hint)
    if any(s.node_id == invitation.node_id and s.invitation.issued_at >= invitation.issued_at for s in record.seats):
        raise Forbidden(f"The invitation to group {name} has already been used.", where=name, hint=hint)


def require_free_seat(record: GroupRecord) -> None:
    """Raise `Conflict` if the group has as many members as its limit."""
    name, limit = record.charter.name, record.charter.max_members
    if len(record.members) >= limit:
        hint = f"A member must run `iarnet network groups leave {name}` first, or be revoked from the network."
        raise Conflict(f"Group {name} is full: its member limit is {limit}.", where=name, hint=hint)


def admit_seat(credentials: NodeCredentials, record: GroupRecord, seat: Seat, now: datetime) -> GroupRecord:
    """Return the record with a new member.

    It is returned unchanged if the node has already joined, if this node is not the leader, or if the seat would rank
    before a member. The caller then has the current record for another attempt.

    Raises:
        Unauthorized: The seat or its invitation is forged.
        Forbidden: The invitation is not valid.
        Conflict: The group is full.
    """
    verify_seat(credentials, seat, record.charter)
    if (held := record.members.get(seat.node_id)) and held.invitation == seat.invitation:
        return record
    require_valid_invitation(credentials, record, seat.invitation, now)
    if record.leader_id != credentials.member.id or seat.rank < _get_last_rank(record):
        return record
    require_free_seat(record)
    return add_seats(credentials, record, [seat])


def merge_records(
    credentials: NodeCredentials, known: GroupRecord, received: GroupRecord, sender_id: str
) -> GroupRecord:
    """Return the newest seat of each node, and the leader with the highest term. The higher ID breaks a tie.

    A sender that is not a member in `known` may have joined while this node was down. Its record counts only if it
    gives the sender a seat and displaces nobody.

    Raises:
        Unauthorized: A seat is forged, or the record is that of another group.
        Forbidden: No chain of invitations leads from a node in `known` to the sender.
    """
    name = known.charter.name
    if received.charter != known.charter:
        raise Unauthorized(f"The record is not that of group {name}.", where=name, hint=_HINT)
    # First the cheap check, so that a stranger cannot make this node verify signatures.
    if sender_id not in _list_invited_nodes(known, received):
        raise Forbidden(f"The caller is not a member of group {name}.", where=name, hint="Ask for an invitation.")
    news = set(received.seats) - set(known.seats)
    for seat in list(news):
        try:
            verify_seat(credentials, seat, known.charter)
        except CertificateRetired:
            # The node gets no seat, but the chain of invitations to the sender may lead through it.
            _verify_invitation(credentials, seat.invitation, known.charter)
            news.remove(seat)
    theirs = (min(received.term, known.term + _MAX_TERM_STEP), received.leader_id)
    term, leader_id = max((known.term, known.leader_id), theirs)
    merged = add_seats(credentials, known, news).model_copy(update={"term": term, "leader_id": leader_id})
    keeps_members = known.members.keys() <= {seat.node_id for seat in merged.seats}
    return merged if sender_id in known.members or (sender_id in merged.members and keeps_members) else known


def add_seats(credentials: NodeCredentials, record: GroupRecord, seats: Collection[Seat] = ()) -> GroupRecord:
    """Return the record with verified seats added, and without the seats of revoked nodes.

    If two leaders have admitted more members than the limit, those who joined last lose their seats.
    """
    newest = {seat.node_id: seat for seat in sorted((*record.seats, *seats), key=_get_version)}
    kept = [seat for id, seat in newest.items() if not credentials.is_revoked(id)]
    members = sorted((seat for seat in kept if not seat.has_left), key=lambda seat: (seat.rank, seat.node_id))
    departed = [seat for seat in kept if seat.has_left]
    departed.sort(key=lambda seat: (seat.invitation.issued_at, seat.node_id))
    return record.model_copy(
        update={"seats": (*members[: record.charter.max_members], *departed[-MAX_DEPARTED_SEATS:])}
    )


def choose_leader(record: GroupRecord, live: Collection[str]) -> str:
    """Return the ID of the leader if it is a live member, or else of the most senior live member, or ""."""
    candidates = [id for id in record.members if id in live]
    return record.leader_id if record.leader_id in candidates else next(iter(candidates), "")


def begin_term(record: GroupRecord, leader_id: str) -> GroupRecord:
    """Return the record with a new leader in the next term."""
    return record.model_copy(update={"term": min(record.term + 1, MAX_COUNTER), "leader_id": leader_id})


def _get_last_rank(record: GroupRecord) -> int:
    return max((seat.rank for seat in record.members.values()), default=0)


def _get_version(seat: Seat) -> tuple[datetime, bool, int, str]:
    """Order the seats of one node. The last two parts only make all members choose the same one."""
    return seat.invitation.issued_at, seat.has_left, seat.rank, seat.signature.value if seat.signature else ""


def _list_invited_nodes(known: GroupRecord, received: GroupRecord) -> set[str]:
    """Return the known nodes and those that they have invited, directly or not, while this node was not told."""
    nodes = {seat.node_id for seat in known.seats}
    while found := {seat.node_id for seat in received.seats if seat.invitation.inviter_id in nodes} - nodes:
        nodes |= found
    return nodes


def _verify_invitation(credentials: NodeCredentials, invitation: Invitation, charter: GroupCharter) -> None:
    if invitation.group_id != charter.id or _verify(credentials, invitation).id != invitation.inviter_id:
        raise Unauthorized("The invitation is forged, or meant for another group.", where=charter.name, hint=_HINT)
    is_founding = (invitation.node_id, invitation.issued_at) == (charter.founder_id, charter.created_at)
    if invitation.inviter_id == invitation.node_id and not is_founding:
        raise Unauthorized("A node cannot invite itself.", where=charter.name, hint=_HINT)


def _sign(credentials: NodeCredentials, statement: _Statement) -> _Statement:
    certificate, value = b64encode(credentials.certificate), b64encode(credentials.sign(_encode(statement)))
    signature = Signature(certificate=certificate.decode(), value=value.decode())
    return statement.model_copy(update={"signature": signature})


def _verify(credentials: NodeCredentials, statement: Invitation | Seat) -> Member:
    signature = statement.signature or Signature(certificate="", value="")
    # A seat stays valid when a rotation of the CA excludes its inviter.
    allow_retired = isinstance(statement, Invitation)
    try:
        return credentials.verify(
            b64decode(signature.certificate),
            _encode(statement),
            b64decode(signature.value),
            allow_retired=allow_retired,
        )
    except ValueError:
        raise Unauthorized("A signature in the group's record is malformed.", where="signature", hint=_HINT) from None


def _encode(statement: Invitation | Seat) -> bytes:
    purpose = b"iarnet group seat\n" if isinstance(statement, Seat) else b"iarnet group invitation\n"
    return purpose + statement.model_dump_json(exclude={"signature"}, exclude_defaults=True).encode()
