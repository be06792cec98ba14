"""The commands that workflows and operators run in a member, next to its supervisor."""

import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress

from . import etcd
from .membership import find_removable_voter
from .patroni import call_patroni
from .settings import MemberError, Settings
from .status import Survey, explain_incomplete_cluster, explain_needed_member, explain_refused_writes
from .transport import call_supervisor, fetch_reports


def survey_cluster(settings: Settings) -> Survey:
    """Ask all members for their reports, including voters that this member does not list yet, or any more."""
    reports = fetch_reports(settings, dict.fromkeys((settings.name, *settings.members)))
    unlisted = Survey(settings.members, reports).voters.keys() - settings.members
    return Survey(settings.members, reports | fetch_reports(settings, unlisted))


def wait_until_current(settings: Settings, timeout_s: float, names: Sequence[str] = ()) -> None:
    """Wait until writes are accepted and these or all members are current. A clone or replay extends the timeout."""
    _wait_for(settings, lambda survey: explain_incomplete_cluster(survey, names), timeout_s, follows_progress=True)


def step_down(settings: Settings, timeout_s: float, *, is_leaving: bool = False) -> None:
    """Return once this member is neither the primary nor needed for commits.

    Raises:
        MemberError: The others could not carry on without it.
    """
    name = settings.name

    def explain_obstacle(survey: Survey) -> str:
        if _is_outsider(survey, name):
            return ""
        reason = explain_needed_member(survey, name, is_leaving=is_leaving)
        if reason and (lost := find_removable_voter(survey)):
            with suppress(MemberError):
                call_supervisor(settings, survey.leader or "", "/remove", {"id": lost["id"]})
        return reason

    def hand_over(survey: Survey) -> str:
        if reason := explain_obstacle(survey):
            return reason
        if not survey.state or name not in survey.voters:
            return ""
        if survey.leader == name:
            return _switch_over(settings, survey, survey.voters)
        has_successor = any(survey.is_synchronous(each) for each in survey.voters if each != name)
        is_eligible = survey.voters[name]["node"] in survey.state["eligible_nodes"]
        if survey.state["is_synchronous"] and (is_eligible or not has_successor):
            return f"No other replica has become synchronous in place of {name}."
        return explain_refused_writes(survey)

    if _is_outsider(_wait_for(settings, explain_obstacle, timeout_s), name):
        return
    _stand_by(settings, [name], is_standing_by=True)
    try:
        survey = _wait_for(settings, hand_over, timeout_s)
    except MemberError:
        _stand_by(settings, [name], is_standing_by=False)
        raise
    candidates = sorted((each for each in survey.voters if each != name), key=lambda each: each == survey.leader)
    # If this fails, etcd holds an election.
    with suppress(MemberError, StopIteration):
        if etcd.is_etcd_leader():
            etcd.transfer_leadership(survey.voters[next(filter(survey.is_current, candidates))]["id"])


def leave_cluster(settings: Settings, timeout_s: float) -> None:
    """Step down and leave etcd. The data stays in the volume."""
    name = settings.name

    def remove(survey: Survey) -> str:
        own = survey.reports.get(name)
        if own and own["id"] is None:
            return explain_refused_writes(survey) if had_vote else ""
        if own and survey.leader not in (None, name):
            with suppress(MemberError):
                call_supervisor(settings, survey.leader or "", "/remove", {"id": own["id"]})
        return f"{name} is still a member of etcd."

    step_down(settings, timeout_s, is_leaving=True)
    had_vote = call_supervisor(settings, name, "/stay-out", {})["has_identity"]
    _wait_for(settings, remove, timeout_s)


def promote_member(settings: Settings, timeout_s: float) -> None:
    """Switch over to this member. Raises `MemberError` if it is not current or there is no primary."""
    name = settings.name

    def explain_obstacle(survey: Survey) -> str:
        return explain_refused_writes(survey) or ("" if survey.is_current(name) else f"{name} is not current.")

    def take_over(survey: Survey) -> str:
        if survey.leader == name:
            return explain_refused_writes(survey)
        return _switch_over(settings, survey, [name])

    survey = _wait_for(settings, explain_obstacle, timeout_s)
    _stand_by(settings, [name], is_standing_by=False)
    # Patroni switches over only to a synchronous standby.
    rivals = [each for each in survey.voters if each not in (name, survey.leader)]
    if survey.leader == name or survey.is_synchronous(name) or not (survey.state and survey.state["is_synchronous"]):
        rivals = []
    _stand_by(settings, rivals, is_standing_by=True)
    try:
        _wait_for(settings, take_over, timeout_s)
    finally:
        _stand_by(settings, rivals, is_standing_by=False)


def _is_outsider(survey: Survey, name: str) -> bool:
    """Return whether a member is known to have no vote, so that nothing depends on it."""
    report = survey.reports.get(name)
    return bool(report and (report["cluster"] is None or (survey.state and not survey.get_voter_report(name))))


def _switch_over(settings: Settings, survey: Survey, names: Iterable[str]) -> str:
    """Ask Patroni to promote the best of these members, and return what happened."""
    if not (survey.state and survey.primary):
        return explain_refused_writes(survey)
    candidates = []
    for name in names:
        standby, server = survey.get_standby(name), survey.get_server(name)
        is_allowed = survey.is_synchronous(name) or not survey.state["is_synchronous"]
        if standby and server and is_allowed and survey.is_current(name):
            # A standby with lower limits than the primary has paused its replay.
            is_paused = any(server["limits"][key] < value for key, value in survey.primary["limits"].items())
            candidates.append((is_paused, standby["replay_lag"] or 0, standby["node"]))
    if not candidates:
        return f"No suitable replica can take over from {survey.leader} yet."
    request = {"leader": survey.state["leader"], "candidate": min(candidates)[-1]}
    try:
        call_patroni(settings, "/switchover", request, timeout_s=30)
    except MemberError as error:
        return f"The switchover from {survey.leader} failed: {error}"
    return f"The switchover from {survey.leader} has not finished."


def _stand_by(settings: Settings, names: Iterable[str], *, is_standing_by: bool) -> None:
    for name in names:
        # The caller waits for the effect, and the request expires by itself.
        with suppress(MemberError):
            call_supervisor(settings, name, "/stand-by", {"is_standing_by": is_standing_by}, timeout_s=4)


def _wait_for(
    settings: Settings, explain: Callable[[Survey], str], timeout_s: float, *, follows_progress: bool = False
) -> Survey:
    """Survey the cluster until `explain` returns no reason. Raises `MemberError` with the last one at the timeout."""
    started = time.monotonic()
    deadline, seen = started + timeout_s, set[str]()
    while reason := explain(survey := survey_cluster(settings)):
        progress = {report["progress"] for name, report in survey.reports.items() if not survey.is_current(name)}
        if follows_progress and progress - seen - {""}:
            deadline, seen = time.monotonic() + timeout_s, seen | progress
        if time.monotonic() >= deadline:
            raise MemberError(reason)
        time.sleep(0.5 if time.monotonic() - started < 30 else 2)
    return survey
