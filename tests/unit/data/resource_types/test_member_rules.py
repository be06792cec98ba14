"""The decisions of `iarnet-member` that protect data, for states that are hard to produce with real servers."""

from typing import Any, cast

import pytest

from iarnet.data.resource_types.builtin.iarnet_member.membership import (
    check_replacement,
    choose_founder,
    find_removable_voter,
    has_no_eligible_member,
    list_abandoned_members,
)
from iarnet.data.resource_types.builtin.iarnet_member.report import Report
from iarnet.data.resource_types.builtin.iarnet_member.settings import MemberError, Settings
from iarnet.data.resource_types.builtin.iarnet_member.status import Survey, build_status, explain_needed_member
from iarnet.models.replication import ReplicationStatus

NAMES = ("a", "b", "c")
VOTERS = [{"name": name, "id": name, "node": f"{name}-1", "is_learner": False} for name in NAMES]
REPLICA = {"is_primary": False, "timeline": 1, "position": 90}


def survey(**changes: dict[str, Any] | None) -> Survey:
    """Return the reports of three members without a cluster or data. None stands for one that does not answer."""
    blank = dict.fromkeys(("cluster", "id", "state", "server")) | {"data": "none", "checkpoint": []}
    blank |= {"members": list(NAMES), "process": "new", "waiting_for": "", "is_cloning": False}
    fields = {name: changes.get(name, {}) for name in NAMES}
    reports = {name: cast(Report, blank | {"name": name} | own) for name, own in fields.items() if own is not None}
    return Survey(NAMES, reports)


def voter(name: str, server: dict[str, Any] | None = REPLICA, **changes: Any) -> dict[str, Any]:
    state = {"members": VOTERS, "leader": "a-1", "live_nodes": [], "eligible_nodes": ["a-1", "b-1"]}
    state |= {"is_synchronous": True, "is_strict": True} | changes
    return {"cluster": "x", "id": name, "data": "copy", "state": state, "server": server}


def primary(*streaming: str) -> dict[str, Any]:
    standbys = [
        {"node": f"{each}-1", "is_streaming": True, "is_synchronous": each == "b", "lag": 0} for each in streaming
    ]
    return {"is_primary": True, "timeline": 1, "position": 100, "standby_names": '"b-1"', "standbys": standbys}


def test_founder_is_the_member_with_the_best_data() -> None:
    older, newer = ({"data": "copy", "checkpoint": checkpoint} for checkpoint in ([1, 900], [2, 500]))

    assert choose_founder(survey()) == "a"
    assert choose_founder(survey(b=older, c=newer)) == "c"
    assert choose_founder(survey(b={"data": "standalone"}, c=newer)) == "b"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"c": None}, "Waiting for c to answer"),
        ({"c": {"cluster": "x"}}, "cluster of c to have a quorum"),
        ({"a": {"data": "standalone"}, "c": {"cluster": "x"}}, "a has a database of its own"),
        ({"a": {"data": "standalone"}, "b": {"data": "standalone"}}, "a and b each have a database"),
    ],
)
def test_no_cluster_is_founded_while_data_may_be_elsewhere(changes: dict[str, Any], message: str) -> None:
    with pytest.raises(MemberError, match=message):
        choose_founder(survey(**changes))


def test_member_with_the_only_current_copy_is_not_replaced() -> None:
    def replace_first(*, server: dict[str, Any] | None = REPLICA, **state: Any) -> None:
        found = survey(b=voter("b", leader=None, **state), c=voter("c", server, leader=None, **state))
        check_replacement(found, found.voters["a"], process="new", has_data=False)

    replace_first()
    for changes in ({"server": None}, {"is_strict": False}):
        with pytest.raises(MemberError, match="only current copy"):
            replace_first(**changes)


def test_returning_member_does_not_displace_its_successor() -> None:
    found = survey(a=voter("a", primary("b"), live_nodes=["c-1"]), b=voter("b"))

    with pytest.raises(MemberError, match="Another instance"):
        check_replacement(found, found.voters["c"], process="new", has_data=True)


def test_election_is_opened_only_if_no_better_copy_can_return() -> None:
    orphaned = {"leader": None, "eligible_nodes": ["a-0"]}
    others = {"a": voter("a", None, **orphaned) | {"is_cloning": True}, "b": voter("b", **orphaned)}

    assert has_no_eligible_member(survey(**others, c=voter("c", **orphaned)))
    assert not has_no_eligible_member(survey(**others, c=None))
    assert not has_no_eligible_member(survey(**others, c=voter("c", None) | {"waiting_for": "Waiting for a quorum."}))
    assert not has_no_eligible_member(survey(**{name: voter(name, leader=None) for name in NAMES}))


def test_member_that_another_still_lists_is_not_abandoned() -> None:
    extra = {"name": "d", "id": "d", "node": "d-1", "is_learner": False}
    first = voter("a", members=[*VOTERS, extra])

    assert list_abandoned_members(survey(a=first)) == [extra]
    assert list_abandoned_members(survey(a=first, b={"members": [*NAMES, "d"]})) == []
    assert list_abandoned_members(survey(a=first, b=None)) == []


@pytest.mark.parametrize(
    ("streaming", "name", "reason"),
    [
        ("bc", "a", ""),
        ("b", "c", ""),
        ("b", "b", "Without b, a would have no synchronous replica, and could not commit."),
        ("", "a", "The primary, a, is waiting for a synchronous replica."),
    ],
)
def test_member_stops_only_if_the_others_can_commit(streaming: str, name: str, reason: str) -> None:
    found = survey(a=voter("a", primary(*streaming)), b=voter("b"), c=voter("c"))

    assert explain_needed_member(found, name, is_leaving=False) == reason


def test_lost_voter_is_removed_only_if_three_are_current() -> None:
    lost = {"name": "d", "id": "d", "node": "d-1", "is_learner": False}

    def find(streaming: str, live: list[str]) -> object:
        first = voter("a", primary(*streaming), members=[*VOTERS, lost], live_nodes=live)
        return find_removable_voter(survey(a=first, b=voter("b"), c=voter("c")))

    assert (find("bc", []), find("b", []), find("bc", ["d-1"])) == (lost, None, None)


def test_status_shows_the_lag_of_a_replica_that_does_not_stream() -> None:
    found = survey(a=voter("a", primary("b")), b=voter("b"), c=voter("c"))

    status = ReplicationStatus.model_validate(build_status(found))

    assert [(each.role, each.lag_bytes, each.is_synchronous, each.is_current) for each in status.members] == [
        ("primary", 0, False, True),
        ("replica", 0, True, True),
        ("replica", 10, False, False),
    ]


def test_status_without_a_quorum_names_the_silent_members() -> None:
    status = ReplicationStatus.model_validate(build_status(survey(c=None)))

    assert not status.has_quorum
    assert not status.accepts_writes
    assert "Unreachable: c." in status.reason


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ("wal_level=minimal", "conflicts with replication"),
        ("work_mem=7MB synchronous_standby_names=", "conflicts with replication"),
        ("max_wal_senders=9", "at least 10"),
        ("max_connections=many", "must be a number"),
    ],
)
def test_parameter_that_would_break_replication_is_refused(parameters: str, message: str) -> None:
    environment = {
        "IARNET_MEMBER": "a",
        "IARNET_MEMBERS": ",".join(NAMES),
        "IARNET_CLUSTER_PASSWORD": "ClusterPassword1",
        "PGDATA": "/data",
        "POSTGRES_PARAMETERS": parameters,
    }

    with pytest.raises(MemberError, match=message):
        Settings.from_environment(environment)
