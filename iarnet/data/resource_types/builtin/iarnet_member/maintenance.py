"""The periodic work of a running member that Patroni leaves to an operator."""

import logging
import os
import signal
import time
from collections.abc import Hashable
from contextlib import suppress

from . import etcd, postgres
from .membership import has_no_eligible_member, list_abandoned_members
from .patroni import apply_membership, call_patroni
from .report import Report
from .settings import Settings
from .status import Survey, agree_on_limits

logger = logging.getLogger(__name__)

_ABANDONED_AFTER_S = 60
_MISSING_WAL_AFTER_S = 8
_STALLED_AFTER_S = 300
_RESTART_INTERVAL_S = 20


class Durations:
    """Measures for how long conditions have held."""

    def __init__(self) -> None:
        self._since: dict[str, tuple[Hashable, float]] = {}

    def measure(self, name: str, value: Hashable) -> float:
        """Return for how many seconds a condition has had this value, or 0 if the value is false."""
        if not value or self._since.get(name, (None, 0))[0] != value:
            self._since[name] = (value, time.monotonic())
            return 0
        return time.monotonic() - self._since[name][1]


def is_settled(settings: Settings, own: Report) -> bool:
    """Return whether a member's own report shows nothing that would require asking the others."""
    state, server = own["state"], own["server"]
    return bool(
        state
        and server
        and state["leader"]
        and (server["is_primary"] or server["is_streaming"])
        and server["limits"] == state["limits"]
        and state["is_strict"] == state["is_synchronous"]
        and sorted(settings.members) == [each["name"] for each in state["members"]]
        and all(each["node"] in state["live_nodes"] for each in state["members"])
    )


class Maintenance:
    """The maintenance of one member. Each step may raise `MemberError`, and is tried again with the next survey."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._durations = Durations()
        self._restarted_at = float("-inf")
        self._waiting: set[tuple[int, bytes]] = set()

    def run(self, survey: Survey) -> None:
        """Do what a survey calls for. It has at least this member's report, with a quorum."""
        if has_no_eligible_member(survey):
            logger.warning("all members with every commit were replaced; electing the most advanced of the others")
            etcd.clear_eligible_nodes()
        self._clone_if_stuck(survey)
        self._apply_limits(survey)
        if survey.leader == self._settings.name:
            self._free_connections(survey)
            if survey.primary:
                self._maintain_cluster(survey)

    def _free_connections(self, survey: Survey) -> None:
        """End the commits that have waited since the last survey, once they hold half of the connections.

        A waiting session does not notice that its client has given up. Retries would soon take every connection, and
        a standby needs one to rewind. The clients get an error, so these commits are not acknowledged.
        """
        assert survey.state
        before, self._waiting = self._waiting, postgres.list_waiting_commits()
        limit = survey.state["limits"].get("max_connections", 100)
        if len(self._waiting) >= limit / 2 and (stuck := before & self._waiting):
            logger.warning("ending %d sessions that wait for a synchronous replica", len(stuck))
            for pid, _ in stuck:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGTERM)

    def _maintain_cluster(self, survey: Survey) -> None:
        assert survey.state
        assert survey.primary
        config, revision = etcd.read_config()
        if (wanted := apply_membership(config, survey.state)) != config:
            etcd.write_config(wanted, revision)
        for slot in survey.primary["lost_slots"]:
            postgres.reset_slot(slot)
        abandoned = list_abandoned_members(survey)
        if self._durations.measure("abandoned", tuple(each["id"] for each in abandoned)) > _ABANDONED_AFTER_S:
            for member in abandoned:
                logger.info("removing %s, which is no longer a member", member["name"])
                etcd.remove_member(member["id"])
        # A new leader of etcd renews every lease, so losing both roles at once would delay the failover.
        streaming = (name for name in survey.voters if (each := survey.get_standby(name)) and each["is_streaming"])
        if (successor := next(streaming, None)) and len(survey.voters) > 2 and etcd.is_etcd_leader():
            etcd.transfer_leadership(survey.voters[successor]["id"])

    def _clone_if_stuck(self, survey: Survey) -> None:
        """Clone the primary again if it no longer has the WAL that this replica needs, or nothing else helps."""
        own, primary = survey.reports[self._settings.name], survey.primary
        server = own["server"]
        is_detached = bool(primary and own["name"] != survey.leader and not survey.is_current(own["name"]))
        is_outdated = bool(primary and server and server["position"] < primary["oldest_position"])
        lacks_wal = is_detached and is_outdated and not (server and server["is_streaming"])
        has_spare = any(survey.is_current(name) for name in survey.voters if name != survey.leader)
        is_stalled = is_detached and (has_spare or own["is_cloning"])
        # Both durations restart with any progress.
        if (
            self._durations.measure("lacks WAL", lacks_wal and server and server["position"]) > _MISSING_WAL_AFTER_S
            or self._durations.measure("stalled", is_stalled and own["progress"]) > _STALLED_AFTER_S
        ):
            logger.warning("this replica cannot catch up; cloning %s again", survey.leader)
            self._durations = Durations()
            call_patroni(self._settings, "/reinitialize", {"force": True}, timeout_s=30)

    def _apply_limits(self, survey: Survey) -> None:
        """Restart the server if its limits can now change: a standby's must never be lower than the primary's."""
        server, primary, state = survey.get_server(self._settings.name), survey.primary, survey.state
        if not (server and primary and state) or server["limits"] == state["limits"] or not agree_on_limits(survey):
            return
        wanted = state["limits"]
        if server["is_primary"]:
            replicas = [survey.get_server(name) for name in survey.names if name != survey.leader]
            is_due = all(each and all(each["limits"][key] >= wanted[key] for key in wanted) for each in replicas)
        else:
            is_due = server["limits"] != {key: max(value, primary["limits"][key]) for key, value in wanted.items()}
        if is_due and time.monotonic() - self._restarted_at > _RESTART_INTERVAL_S:
            logger.info("restarting PostgreSQL to apply its parameters")
            self._restarted_at = time.monotonic()
            call_patroni(self._settings, "/restart", {}, timeout_s=30)
