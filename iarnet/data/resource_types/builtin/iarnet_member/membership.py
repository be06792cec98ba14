"""The rules for founding, joining and losing a cluster. Each function decides from reports, and changes nothing."""

from .report import EtcdMember, Report
from .settings import MemberError
from .status import Survey


def choose_founder(survey: Survey) -> str:
    """Return the member that founds a cluster, which the others then join. All members reach the same result.

    Raises:
        MemberError: No cluster may be founded now.
    """
    if silent := [name for name in survey.names if name not in survey.reports]:
        raise MemberError(f"Waiting for {', '.join(silent)} to answer.")
    reports = [survey.reports[name] for name in survey.names]
    standalone = [report["name"] for report in reports if report["data"] == "standalone"]
    if joined := ", ".join(report["name"] for report in reports if report["cluster"]):
        if standalone:
            raise MemberError(
                f"{standalone[0]} has a database of its own, which is not that of {joined}. "
                "Empty the volumes that hold the wrong one."
            )
        raise MemberError(f"Waiting for the cluster of {joined} to have a quorum.")
    if len(standalone) > 1:
        raise MemberError(f"{' and '.join(standalone)} each have a database. Empty the volumes of all but one.")
    return standalone[0] if standalone else max(reports, key=lambda report: report["checkpoint"])["name"]


def explain_lost_membership(survey: Survey, own: Report) -> str:
    """Return why a member must give up its identity, or an empty string if nothing shows that."""
    others = [report for report in survey.reports.values() if report["name"] != own["name"]]
    for report in others:
        if report["supersedes"] == own["cluster"]:
            return f"a single server has since used the data of {report['name']}"
        members = report["state"]["members"] if report["state"] and report["cluster"] == own["cluster"] else None
        if members and own["id"] and all(member["id"] != own["id"] for member in members):
            return "it was removed from etcd"
    elsewhere = [report for report in others if report["state"] and report["cluster"] != own["cluster"]]
    if own["state"] is None and len(elsewhere) > len(survey.names) // 2:
        return "the others have founded a new cluster"
    return ""


def check_replacement(survey: Survey, former: EtcdMember, *, process: str, has_data: bool) -> None:
    """Raise `MemberError` unless the supervisor `process` may take the place of a member with its name."""
    name, state = former["name"], survey.state
    assert state
    if name not in survey.reports or survey.reports[name]["process"] != process:
        raise MemberError(f"The name {name} does not lead to this instance.")
    if former["is_learner"]:
        return
    # A replaced instance that comes back has data, and may still be reachable from its own machine.
    if has_data and former["node"] in state["live_nodes"]:
        raise MemberError(f"Another instance is running as {name}.")
    if survey.primary:
        return
    has_all_commits = state["is_strict"] or not state["is_synchronous"]
    others_run = all(survey.get_server(each) for each in survey.voters if each != name)
    if survey.leader or not (has_all_commits and others_run):
        raise MemberError(f"Waiting for a primary, because the former {name} may have the only current copy.")


def has_no_eligible_member(survey: Survey) -> bool:
    """Return whether all members that Patroni would promote have been replaced, while all others run.

    No member with more commits than the most advanced of those can then return.
    """
    state = survey.state
    if not state or state["leader"] or not state["eligible_nodes"]:
        return False
    if any(member["node"] in state["eligible_nodes"] for member in state["members"]):
        return False
    reports = [survey.get_voter_report(name) for name in survey.voters]
    return all(report and (report["server"] or report["is_cloning"]) for report in reports)


def find_removable_voter(survey: Survey) -> EtcdMember | None:
    """Return a lost voter whose removal would let the quorum spare a current member. It can join again later."""
    state = survey.state
    if not state or sum(map(survey.is_current, survey.voters)) < 3:
        return None
    silent = (voter for name, voter in survey.voters.items() if not survey.get_voter_report(name))
    return next((voter for voter in silent if voter["node"] not in state["live_nodes"]), None)


def list_abandoned_members(survey: Survey) -> list[EtcdMember]:
    """Return the members of etcd that are not running, and that no member lists any more."""
    if not survey.state or any(name not in survey.reports for name in survey.names):
        return []
    listed = {name for report in survey.reports.values() for name in report["members"]}
    live = survey.state["live_nodes"]
    return [each for each in survey.state["members"] if each["name"] not in listed and each["node"] not in live]
