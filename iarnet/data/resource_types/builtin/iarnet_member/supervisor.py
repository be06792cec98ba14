"""The main process of a member. It founds or joins a cluster, runs etcd and Patroni, and fences the server."""

import json
import logging
import os
import secrets
import signal
import subprocess
import threading
import time
from contextlib import suppress
from dataclasses import replace
from typing import Any

from . import etcd, patroni, postgres
from .api import serve_routes
from .certificates import create_certificates
from .container import STOP_SIGNALS, prepare_container
from .maintenance import Durations, Maintenance, is_settled
from .membership import check_replacement, choose_founder, explain_lost_membership
from .relay import EtcdRelay
from .report import Report
from .settings import MemberError, Settings
from .status import Survey
from .transport import call_supervisor, fetch_reports
from .volume import Identity, Volume

logger = logging.getLogger(__name__)

_SETTLED_INTERVAL_S, _UNSETTLED_INTERVAL_S, _JOIN_INTERVAL_S = 5.0, 2.0, 0.5
# A member that is not stopped after stepping down or leaving resumes its work.
_STAND_BY_S, _STAY_OUT_S = 120, 600
_COLD_START_S = 15
_LEARNER_TIMEOUT_S = 60
_HUNG_AFTER_S = 60
_MAX_ETCD_FAILURES = 5
# The lock is confirmed again when this much of it is left, and the server is ended shortly before it expires.
_FENCE_CHECK_S, _FENCE_MARGIN_S = 12, 1
_PATRONI_STOP_S, _ETCD_STOP_S = 45, 8


def run_member(settings: Settings) -> None:
    """Run a member until SIGINT or SIGTERM. Raises `MemberError` if its server cannot be set up."""
    volume = Volume(settings.data_directory)
    prepare_container(volume)
    postgres.check_parameters(settings)
    volume.prepare()
    create_certificates(settings)
    Supervisor(settings, volume).run()


class Supervisor:
    """Owns the processes and the identity of a member. Other threads answer requests and fence the server."""

    def __init__(self, settings: Settings, volume: Volume) -> None:
        self._settings = settings
        self._volume = volume
        self._process = secrets.token_hex(8)
        self._is_stopping = False
        stored, is_standalone = volume.read_identity(), volume.data_kind == "standalone"
        self._identity = None if is_standalone else stored
        self._supersedes = stored.cluster if stored and is_standalone else None
        self._etcd: subprocess.Popen[bytes] | None = None
        self._etcd_failures = 0
        self._patroni: subprocess.Popen[bytes] | None = None
        self._node = self._waiting_for = ""
        self._leader: str | None = None
        self._stand_by_until = self._stay_out_until = 0.0
        self._patroni_lock, self._admission_lock = threading.RLock(), threading.Lock()
        self._lock_expires_at: float | None = None
        self._relay = EtcdRelay(lambda: not self._may_have_lost_lock())
        self._durations = Durations()
        self._maintenance = Maintenance(settings)

    def run(self) -> None:
        """Run until a stop signal arrives."""
        for number in STOP_SIGNALS:
            signal.signal(number, self._request_stop)
        routes = {
            "/report": lambda _: self._build_report(),
            "/join": self._admit_learner,
            "/vote": lambda request: etcd.promote_learner(request["id"]),
            "/remove": lambda request: etcd.remove_member(request["id"]),
            "/stand-by": lambda request: self._stand_by(request["is_standing_by"]),
            "/stay-out": self._stay_out,
        }
        serve_routes(self._settings, routes)
        self._relay.start()
        fence = threading.Thread(target=self._fence_server, daemon=True)
        fence.start()
        while not self._is_stopping and fence.is_alive():
            interval_s = self._supervise(self._identity) if self._identity else self._enter_cluster()
            deadline = time.monotonic() + interval_s
            while not self._is_stopping and time.monotonic() < deadline:
                time.sleep(0.25)
        self._shut_down()

    def _request_stop(self, *_: object) -> None:
        self._is_stopping = True

    def _enter_cluster(self) -> float:
        """Join the cluster or found one, and return the seconds until the next step."""
        settings = self._settings
        if time.monotonic() < self._stay_out_until:
            self._wait_for("It has left the cluster.")
            return _UNSETTLED_INTERVAL_S
        survey = self._survey(self._build_report())
        running = [report for report in survey.reports.values() if report["state"]]
        try:
            if running and self._volume.data_kind != "standalone":
                if not (sponsors := [report for report in running if settings.name in report["members"]]):
                    raise MemberError("No running member lists it.")
                self._join(secrets.choice(sponsors))
                return 0
            if (founder := choose_founder(survey)) != settings.name:
                raise MemberError(f"Waiting for {founder} to found the cluster.")
        except MemberError as error:
            self._wait_for(str(error))
            is_slow = self._durations.measure("outside", str(error)) > 30
            return _UNSETTLED_INTERVAL_S if is_slow else _JOIN_INTERVAL_S
        self._wait_for("It is founding the cluster.")
        postgres.prepare_founder(settings, self._volume, lambda: self._is_stopping)
        self._volume.discard_identity()
        self._store_identity(Identity(cluster=secrets.token_hex(8), peers=[settings.name]))
        self._supersedes = None
        return 0

    def _join(self, sponsor: Report) -> None:
        has_data = self._volume.data_kind != "none"
        request = {"name": self._settings.name, "process": self._process, "has_data": has_data}
        admission = call_supervisor(self._settings, sponsor["name"], "/join", request, timeout_s=30)
        self._volume.discard_identity()
        self._store_identity(Identity(**admission, has_stale_data=has_data))
        logger.info("joined through %s", sponsor["name"])

    def _admit_learner(self, request: dict[str, Any]) -> dict[str, Any]:
        """Add a member to etcd as a learner, in place of its predecessor. A learner does not count for the quorum."""
        name = request["name"]
        with self._admission_lock:
            own = self._build_report()
            if (state := own["state"]) is None:
                raise MemberError("The cluster has no quorum.")
            for member in state["members"]:
                if member["name"] == name:
                    check_replacement(
                        self._survey(own), member, process=request["process"], has_data=request["has_data"]
                    )
                    logger.info("replacing %s", member["node"])
                    etcd.remove_member(member["id"])
                elif member["is_learner"]:  # etcd allows only one
                    if self._durations.measure("learner", member["id"]) < _LEARNER_TIMEOUT_S:
                        raise MemberError(f"Waiting for {member['name']} to join first.")
                    etcd.remove_member(member["id"])
            members = etcd.add_learner(name)
        member_id = next(member["id"] for member in members if member["name"] == name)
        return {"cluster": own["cluster"], "peers": [member["name"] for member in members], "id": member_id}

    def _supervise(self, identity: Identity) -> float:
        """Keep etcd and Patroni running, and return the seconds until the next step."""
        self._keep_etcd_running(identity)
        own = self._build_report()
        settled = is_settled(self._settings, own)
        survey = Survey(self._settings.members, {own["name"]: own}) if settled else self._survey(own)
        reason = explain_lost_membership(survey, own)
        if not reason and self._etcd_failures >= _MAX_ETCD_FAILURES and survey.primary:
            reason = "its etcd keeps failing"
        if reason:
            self._give_up_identity(reason)
            return 0
        if survey.leader != self._leader:
            self._leader = survey.leader
            logger.info("the primary is %s", survey.leader or "unknown")
        try:
            if self._stand_by_until and time.monotonic() > self._stand_by_until:
                self._stand_by(False)
            self._check_patroni(own)
            if self._patroni is None:
                self._start_patroni(identity, survey)
            elif own["state"]:
                self._maintenance.run(survey)
        except MemberError as error:
            if self._patroni:
                logger.warning("maintenance failed: %s", error)
            else:
                self._wait_for(str(error))
                is_slow = self._durations.measure("starting", str(error)) > 30
                return _UNSETTLED_INTERVAL_S if is_slow else _JOIN_INTERVAL_S
        return _SETTLED_INTERVAL_S if settled else _UNSETTLED_INTERVAL_S

    def _keep_etcd_running(self, identity: Identity) -> None:
        if self._etcd and self._etcd.poll() is not None:
            logger.warning("etcd exited with status %s", self._etcd.returncode)
            self._etcd = None
            self._etcd_failures += 1
        if self._etcd is None:
            self._etcd = etcd.start_etcd(self._settings, self._volume, identity)
        if self._durations.measure("etcd", self._etcd.pid) > 60:
            self._etcd_failures = 0

    def _start_patroni(self, identity: Identity, survey: Survey) -> None:
        """Start Patroni, or raise `MemberError` with what is missing."""
        settings, volume = self._settings, self._volume
        if survey.reports[settings.name]["state"] is None:
            self._request_vote(identity, survey)
            raise MemberError("Waiting for a quorum.")
        assert survey.state
        voter = survey.voters.get(settings.name)
        if voter is None or identity.id not in (None, voter["id"]):
            raise MemberError("Waiting for a vote in etcd.")
        # A member that is still starting may have data that supersedes this cluster.
        silent = [name for name in settings.members if name not in survey.reports]
        is_cold = bool(silent and not any(report["server"] for report in survey.reports.values()))
        if self._durations.measure("cold start", is_cold) < _COLD_START_S and is_cold:
            raise MemberError(f"Waiting for {', '.join(silent)} to answer.")
        if survey.reports[settings.name]["is_cloning"] and not survey.primary:
            raise MemberError("Waiting for a primary to clone.")
        if identity.has_stale_data:
            logger.info("discarding the data from before this member joined")
            volume.discard_data()
        volume.discard_partial_clone()
        # Only a change is stored, so that a member that restarts during an update does not revert it.
        requested = json.dumps([settings.is_synchronous, settings.limits], sort_keys=True)
        config, revision = etcd.read_config()
        if requested != identity.applied or not config:
            base = config or {"inherited_parameters": patroni.read_inherited_parameters(volume)}
            if (wanted := patroni.apply_settings(base, settings)) != config:
                etcd.write_config(wanted, revision)
        self._store_identity(replace(identity, id=voter["id"], has_stale_data=False, applied=requested))
        with self._patroni_lock:
            self._node, self._waiting_for, self._stand_by_until = voter["node"], "", 0
            patroni.write_local_config(settings, volume, self._node)
            self._patroni = patroni.start_patroni(settings)

    def _request_vote(self, identity: Identity, survey: Survey) -> None:
        for name, report in survey.reports.items():
            members = report["state"]["members"] if report["state"] else []
            if any(member["id"] == identity.id and member["is_learner"] for member in members):
                try:
                    call_supervisor(self._settings, name, "/vote", {"id": identity.id})
                except MemberError:
                    raise MemberError("Waiting for etcd to catch up.") from None
                return

    def _check_patroni(self, own: Report) -> None:
        """End a Patroni that hangs while its server is a standby. `_fence_server` is quicker with a primary."""
        is_unresponsive = False
        if self._patroni and own["state"] and not is_settled(self._settings, own):
            try:
                patroni.call_patroni(self._settings, "/liveness", timeout_s=2)
            except MemberError:
                is_unresponsive = True
        if self._durations.measure("hung", is_unresponsive) > _HUNG_AFTER_S:
            self._kill_patroni("Patroni does not respond")

    def _fence_server(self) -> None:
        """End the server if Patroni has exited, or if it is a primary whose lock may be about to expire."""
        while True:
            time.sleep(0.5)
            process = self._patroni
            if process and process.poll() is not None and not self._is_stopping:
                self._kill_patroni(f"Patroni exited with status {process.returncode}", process)
            if process is None or process is not self._patroni:
                self._lock_expires_at = None
                continue
            is_primary = postgres.is_writable(self._volume)
            if self._may_have_lost_lock():
                self._relay.disconnect()
            # After a pause, a primary must not confirm a lock that it may have lost and taken again.
            if not (is_primary and self._may_have_lost_lock()):
                self._confirm_lock(is_primary=is_primary)
            if self._may_have_lost_lock() and postgres.is_writable(self._volume):
                self._kill_patroni("the primary's lock was not renewed", process)
                self._lock_expires_at = None

    def _confirm_lock(self, *, is_primary: bool) -> None:
        """Read when a primary's lock expires. A former primary's deadline stands until its etcd is current again."""
        now = time.monotonic()
        if is_primary and self._lock_expires_at is None:
            self._lock_expires_at = now + _FENCE_CHECK_S  # a server is promoted only just after its lock was renewed
        if self._lock_expires_at is not None and (remaining_s := self._lock_expires_at - now) <= _FENCE_CHECK_S:
            with suppress(MemberError):
                timeout_s = min(2.5, max(0.5, (remaining_s - _FENCE_MARGIN_S) / 2))
                lifetime_s = etcd.read_lock_lifetime(self._node, timeout_s)
                self._lock_expires_at = now + lifetime_s if is_primary else None

    def _may_have_lost_lock(self) -> bool:
        expires_at = self._lock_expires_at
        return expires_at is not None and time.monotonic() > expires_at - _FENCE_MARGIN_S

    def _kill_patroni(self, reason: str, expected: subprocess.Popen[bytes] | None = None) -> None:
        """End Patroni and the server at once. The main loop starts them again if this member still has a vote."""
        with self._patroni_lock:
            if (process := self._patroni) is None or expected not in (None, process):
                return
            logger.warning("stopping PostgreSQL, because %s", reason)
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            postgres.kill_server(self._volume)
            self._patroni = None

    def _give_up_identity(self, reason: str) -> None:
        self._kill_patroni(reason)
        logger.warning("leaving the cluster, because %s", reason)
        if self._etcd:
            self._etcd.kill()
            self._etcd.wait()
        self._volume.discard_identity()
        self._identity, self._etcd, self._etcd_failures = None, None, 0

    def _shut_down(self) -> None:
        # Patroni needs etcd to release its lock.
        if process := self._patroni:
            self._stop_patroni(process)
        if self._etcd:
            self._etcd.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._etcd.wait(_ETCD_STOP_S)

    def _stop_patroni(self, process: subprocess.Popen[bytes]) -> None:
        """Stop Patroni and the server cleanly. Without a quorum, Patroni would retry each call to etcd in vain."""
        deadline = time.monotonic() + _PATRONI_STOP_S
        process.terminate()
        while process.poll() is None and time.monotonic() < deadline:
            if etcd.read_cluster_state() is None:
                with self._patroni_lock, suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
                postgres.stop_server(self._volume, deadline - time.monotonic())
                return
            with suppress(subprocess.TimeoutExpired):
                process.wait(0.5)

    def _stand_by(self, is_standing_by: bool) -> None:
        with self._patroni_lock:
            was_standing_by = bool(self._stand_by_until)
            self._stand_by_until = time.monotonic() + _STAND_BY_S if is_standing_by else 0
            if self._patroni and is_standing_by != was_standing_by:
                patroni.write_local_config(self._settings, self._volume, self._node, is_standing_by=is_standing_by)
                self._patroni.send_signal(signal.SIGHUP)

    def _stay_out(self, _: object) -> dict[str, bool]:
        self._stay_out_until = time.monotonic() + _STAY_OUT_S
        return {"has_identity": self._identity is not None}

    def _store_identity(self, identity: Identity) -> None:
        self._volume.write_identity(identity)
        self._identity = identity

    def _wait_for(self, reason: str) -> None:
        if reason != self._waiting_for:
            logger.info("%s", reason)
        self._waiting_for = reason

    def _survey(self, own: Report) -> Survey:
        voters = [member["name"] for member in own["state"]["members"]] if own["state"] else []
        others = [name for name in dict.fromkeys((*self._settings.members, *voters)) if name != own["name"]]
        return Survey(self._settings.members, {own["name"]: own} | fetch_reports(self._settings, others))

    def _build_report(self) -> Report:
        identity, data, has_patroni = self._identity, self._volume.data_kind, self._patroni is not None
        state = etcd.read_cluster_state() if identity else None
        server = postgres.read_server_state() if has_patroni and data != "none" else None
        progress = ""
        if has_patroni and not (server and server["is_primary"]):
            progress = str(server["position"]) if server else self._volume.measure_progress()
        return Report(
            name=self._settings.name,
            process=self._process,
            members=list(self._settings.members),
            requested_limits=self._settings.limits,
            data=data,
            checkpoint=postgres.read_checkpoint(self._volume) if data == "copy" and not identity else [],
            cluster=identity.cluster if identity else None,
            supersedes=self._supersedes,
            id=identity.id if identity else None,
            waiting_for=self._waiting_for,
            progress=progress,
            is_cloning=bool(identity and (data == "none" or identity.has_stale_data)),
            state=state,
            server=server,
        )
