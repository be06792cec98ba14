"""Group records cannot be forged, and members that exchange them agree."""

from datetime import UTC, datetime, timedelta
from itertools import permutations

import pytest

from iarnet.errors import Conflict, Forbidden, Unauthorized
from iarnet.federation.groups import records
from iarnet.models.group import INVITATION_LIFETIME, MAX_COUNTER, GroupRecord, Seat
from iarnet.network.membership.credentials import Credentials
from tests.support.network.network_credentials import InMemoryNetwork

NOW = datetime.now(UTC)
LATER = NOW + timedelta(seconds=1)
NETWORK = InMemoryNetwork()
ANN, BOB, CAT, DAN = map(NETWORK.add_member, ("ann", "bob", "cat", "dan"))


def request_seat(record: GroupRecord, node: Credentials, inviter: Credentials = ANN, at: datetime = NOW) -> Seat:
    invitation = records.sign_invitation(inviter, record.charter.id, node.member.id, at)
    return records.sign_seat(node, record, invitation, at)


def admit(record: GroupRecord, node: Credentials, leader: Credentials = ANN) -> GroupRecord:
    return records.admit_seat(leader, record, request_seat(record, node, leader), NOW)


def leave(record: GroupRecord, node: Credentials) -> GroupRecord:
    return records.add_seats(node, record, [records.sign_departure(node, record.members[node.member.id])])


def add_unchecked(record: GroupRecord, seat: Seat) -> GroupRecord:
    return record.model_copy(update={"seats": (*record.seats, seat)})


def list_names(record: GroupRecord) -> list[str]:
    return [seat.name for seat in record.members.values()]


@pytest.fixture
def pair() -> GroupRecord:
    """A group for three, with `ann` as its leader and `bob`."""
    return admit(records.create_record(ANN, "lab", 3, NOW), BOB)


def test_leader_admits_until_the_group_is_full(pair: GroupRecord) -> None:
    seat = request_seat(pair, CAT, inviter=BOB)
    assert records.admit_seat(BOB, pair, seat, NOW) == pair, "only the leader admits"
    full = records.admit_seat(ANN, pair, seat, NOW)
    assert list_names(full) == ["ann", "bob", "cat"]
    assert records.admit_seat(ANN, full, seat, NOW) == full, "a repeated request succeeds"
    with pytest.raises(Conflict, match="is full"):
        admit(full, DAN)
    assert list_names(admit(leave(full, BOB), DAN)) == ["ann", "cat", "dan"]


def test_invitation_must_be_a_members_unused_and_current_one(pair: GroupRecord) -> None:
    other = records.create_record(ANN, "other", 3, NOW)
    stolen = records.sign_seat(DAN, pair, request_seat(pair, CAT).invitation, NOW)
    for seat in (request_seat(pair, CAT, inviter=CAT), request_seat(other, CAT), stolen):
        with pytest.raises(Unauthorized):
            records.admit_seat(ANN, pair, seat, NOW)
    for seat, reason in (
        (request_seat(pair, CAT, inviter=DAN), "not from a current member"),
        (request_seat(pair, CAT, at=NOW - INVITATION_LIFETIME * 2), "expired"),
        (request_seat(pair, CAT, at=NOW + timedelta(days=1)), "future"),
    ):
        with pytest.raises(Forbidden, match=reason):
            records.admit_seat(ANN, pair, seat, NOW)

    left = leave(pair, BOB)
    with pytest.raises(Forbidden, match="already been used"):
        records.admit_seat(ANN, left, pair.members[BOB.member.id], NOW)
    assert list_names(records.admit_seat(ANN, left, request_seat(left, BOB, at=LATER), NOW)) == ["ann", "bob"]


def test_member_can_forge_neither_a_seat_nor_a_departure_nor_the_limit(pair: GroupRecord) -> None:
    in_cats_name = records.sign_seat(BOB, pair, request_seat(pair, CAT, inviter=BOB).invitation, NOW)
    forgeries = [
        in_cats_name,
        in_cats_name.model_copy(update={"signature": None}),
        request_seat(pair, InMemoryNetwork().add_member("foreigner"), inviter=BOB),
        pair.seats[0].model_copy(update={"has_left": True}),
        records.sign_departure(BOB, pair.seats[0]),
    ]
    enlarged = pair.model_copy(update={"charter": pair.charter.model_copy(update={"max_members": 64})})
    for forged in (*(add_unchecked(pair, seat) for seat in forgeries), enlarged):
        with pytest.raises(Unauthorized):
            records.merge_records(ANN, pair, forged, BOB.member.id)


def test_member_can_neither_omit_others_nor_use_up_the_terms(pair: GroupRecord) -> None:
    hostile = pair.model_copy(update={"seats": pair.seats[1:], "term": MAX_COUNTER})
    merged = records.merge_records(ANN, pair, hostile, BOB.member.id)
    assert (list_names(merged), merged.term) == (["ann", "bob"], 1001)


def test_outsider_changes_nothing(pair: GroupRecord) -> None:
    with pytest.raises(Forbidden):
        records.merge_records(ANN, pair, records.begin_term(pair, CAT.member.id), CAT.member.id)
    # An invited node that was refused tries to take the seat of a member, and a former member the leadership.
    full, empty = admit(pair, CAT), pair.model_copy(update={"seats": ()})
    assert records.merge_records(ANN, full, add_unchecked(full, request_seat(empty, DAN)), DAN.member.id) == full
    left = leave(pair, BOB)
    assert records.merge_records(ANN, left, records.begin_term(pair, BOB.member.id), BOB.member.id) == left


def test_member_that_was_down_accepts_those_who_joined_since(pair: GroupRecord) -> None:
    current = records.begin_term(leave(admit(pair, CAT), ANN), CAT.member.id)
    current = records.begin_term(leave(admit(current, DAN, leader=CAT), CAT), DAN.member.id)
    assert records.merge_records(BOB, pair, current, DAN.member.id) == current


def test_two_leaders_agree_on_one_leader_and_keep_the_limit(pair: GroupRecord) -> None:
    sides = {ANN: admit(pair, CAT), BOB: admit(records.begin_term(pair, BOB.member.id), DAN, leader=BOB)}
    (merged,) = {records.merge_records(a, sides[a], sides[b], b.member.id) for a, b in permutations(sides)}
    assert (merged.term, merged.leader_id) == (2, BOB.member.id)
    assert list_names(merged) in (["ann", "bob", "cat"], ["ann", "bob", "dan"])


def test_most_senior_live_member_succeeds_only_a_failed_leader(pair: GroupRecord) -> None:
    ann, bob, cat = (full := admit(pair, CAT)).members
    assert records.choose_leader(full, {cat, bob, DAN.member.id}) == bob
    assert records.choose_leader(records.begin_term(full, cat), {ann, bob, cat}) == cat


def test_revoked_node_loses_its_seat(pair: GroupRecord) -> None:
    observer = NETWORK.add_member("observer")
    observer.add_revocations(NETWORK.revoke(BOB.member.id))
    assert list_names(records.add_seats(observer, pair)) == ["ann"]
