"""Conclusions from the reports of the members."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .report import ClusterState, EtcdMember, Report, ServerState, Standby

_CURRENT_LAG_BYTES = 16 * 2**20


@dataclass(frozen=True)
class Survey:
    """The members that should exist, and the reports of those that answered. The reporting member's is first."""

    names: Sequence[str]
    reports: Mapping[str, Report]

    @property
    def state(self) -> ClusterState | None:
        """The state of the cluster according to the first member with a quorum."""
        return next((report["state"] for report in self.reports.values() if report["state"]), None)

    @property
    def voters(self) -> dict[str, EtcdMember]:
        """The voting members of etcd, by name."""
        members = self.state["members"] if self.state else []
        return {member["name"]: member for member in members if not member["is_learner"]}

    @property
    def leader(self) -> str | None:
        """The name of the member that holds the leader lock."""
        node = self.state["leader"] if self.state else None
        return next((name for name, voter in self.voters.items() if voter["node"] == node), None)

    @property
    def primary(self) -> ServerState | None:
        """The leader's server, once it has been promoted."""
        server = self.get_server(self.leader or "")
        return server if server and server["is_primary"] else None

    def get_voter_report(self, name: str) -> Report | None:
        """Return a member's report, unless it has no vote or comes from a predecessor with the same name."""
        report, voter = self.reports.get(name), self.voters.get(name)
        return report if report and voter and report["id"] == voter["id"] else None

    def get_server(self, name: str) -> ServerState | None:
        """Return the server of a voting member."""
        report = self.get_voter_report(name)
        return report["server"] if report else None

    def get_standby(self, name: str) -> Standby | None:
        """Return the primary's view of a member that is connected to it."""
        node = self.voters[name]["node"] if name in self.voters else None
        return (
            next((each for each in self.primary["standbys"] if each["node"] == node), None) if self.primary else None
        )

    def is_current(self, name: str) -> bool:
        """Return whether a member is the primary, or answers and streams from it with little lag."""
        if name == self.leader:
            return self.primary is not None
        standby = self.get_standby(name)
        if not (standby and standby["is_streaming"] and self.get_server(name)):
            return False
        return standby["lag"] is not None and standby["lag"] <= _CURRENT_LAG_BYTES

    def is_synchronous(self, name: str) -> bool:
        """Return whether commits wait for a member, and etcd records that it may be promoted."""
        standby, state = self.get_standby(name), self.state
        return bool(standby and state and standby["is_synchronous"] and standby["node"] in state["eligible_nodes"])


def build_status(survey: Survey) -> dict[str, Any]:
    """Return a `ReplicationStatus` (see `iarnet/models/replication.py`) as plain data."""
    reason = explain_refused_writes(survey)
    return {
        "members": [_describe_member(survey, name) for name in survey.names],
        "has_quorum": survey.state is not None,
        "accepts_writes": not reason,
        "reason": reason,
    }


def explain_refused_writes(survey: Survey) -> str:
    """Return why the database accepts no writes, or an empty string if it does."""
    if (state := survey.state) is None:
        return _explain_missing_quorum(survey)
    if survey.leader is None:
        eligible = [name for name, voter in survey.voters.items() if voter["node"] in state["eligible_nodes"]]
        if eligible and not any(survey.get_server(name) for name in eligible):
            return f"There is no primary. Only {' or '.join(eligible)} has every commit, and is not running."
        return "There is no primary yet. The members are electing one."
    if survey.primary is None:
        problem = "is not ready yet" if survey.leader in survey.reports else "does not answer"
        return f"The primary, {survey.leader}, {problem}."
    names = survey.primary["standby_names"]
    required = int(count[1]) if (count := re.match(r"(\d+) \(", names)) else int(bool(names))
    if sum(each["is_synchronous"] for each in survey.primary["standbys"]) < required:
        return f"The primary, {survey.leader}, is waiting for a synchronous replica."
    return ""


def explain_incomplete_cluster(survey: Survey, names: Sequence[str] = ()) -> str:
    """Return why the cluster is not yet as its members are configured, or an empty string if it is.

    With `names`, the other members need not be current.
    """
    if reason := explain_refused_writes(survey):
        return reason
    assert survey.state
    assert survey.primary
    for name in names or survey.names:
        if not survey.is_current(name):
            waiting_for = survey.reports[name]["waiting_for"] if name in survey.reports else ""
            state = _describe_state(survey, name).replace("running", "behind the primary")
            return f"{name} is {state}. {waiting_for}".strip()
    is_protected = survey.state["is_strict"] and any(map(survey.is_synchronous, survey.voters))
    if survey.state["is_synchronous"] and len(survey.voters) > 1 and not is_protected:
        return "No replica is synchronous yet."
    if agree_on_limits(survey) and survey.primary["limits"] != survey.state["limits"]:
        return f"The primary, {survey.leader}, has not applied the new parameters yet."
    return ""


def agree_on_limits(survey: Survey) -> bool:
    """Return whether all members answer and request the same limits, as they do when no update is in progress."""
    requested = [report["requested_limits"] for report in survey.reports.values()]
    return all(name in survey.reports for name in survey.names) and all(each == requested[0] for each in requested)


def explain_needed_member(survey: Survey, name: str, *, is_leaving: bool) -> str:
    """Return why the others could not carry on without a member, or an empty string if they could."""
    if survey.state is None:
        return _explain_missing_quorum(survey)
    others = [each for each in survey.voters if each != name]
    voting = [each for each in others if (report := survey.get_voter_report(each)) and report["state"]]
    if len(voting) <= (len(others) if is_leaving else len(survey.voters)) // 2:
        missing = ", ".join(each for each in others if each not in voting)
        detail = f"These members are not available: {missing}." if missing else "There are too few other members."
        return f"Without {name}, there would be no quorum. {detail}"
    current = [each for each in others if survey.is_current(each)]
    if not current:
        return explain_refused_writes(survey) or f"{name} has the only current copy of the data."
    if survey.state["is_strict"] and len(current) < 2:
        return f"Without {name}, {current[0]} would have no synchronous replica, and could not commit."
    return ""


def _explain_missing_quorum(survey: Survey) -> str:
    silent = [name for name in survey.names if name not in survey.reports]
    if silent:
        answering = f"{len(survey.names) - len(silent)} of {len(survey.names)} members answer"
        return f"There is no quorum: {answering}. Unreachable: {', '.join(silent)}."
    outsiders = (report for report in survey.reports.values() if not report["cluster"] and report["waiting_for"])
    detail = next((f"{each['name']}: {each['waiting_for']}" for each in outsiders), "The members are connecting.")
    return f"There is no quorum. {detail}"


def _describe_member(survey: Survey, name: str) -> dict[str, Any]:
    report, standby = survey.reports.get(name), survey.get_standby(name)
    server = report["server"] if report else None
    lag = None
    if survey.primary and standby and standby["lag"] is not None:
        lag = standby["lag"]
    elif survey.primary and server:
        lag = survey.primary["position"] - server["position"]
    is_replica = bool(server and not server["is_primary"])
    return {
        "name": name,
        "role": "primary" if name == survey.leader else "replica" if is_replica else "unknown",
        "state": _describe_state(survey, name),
        "lag_bytes": None if lag is None else max(0, lag),
        "timeline": server["timeline"] if server else None,
        "is_synchronous": survey.is_synchronous(name),
        "is_current": survey.is_current(name),
    }


def _describe_state(survey: Survey, name: str) -> str:
    if (report := survey.reports.get(name)) is None:
        return "unreachable"
    if report["cluster"] is None or (survey.state and not survey.get_voter_report(name)):
        return "joining"
    return "running" if report["server"] else "cloning" if report["is_cloning"] else "starting"
