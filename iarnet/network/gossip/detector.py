"""Failure detection: SWIM (Das et al., DSN 2002) with the Lifeguard extensions (arXiv:1707.00788)."""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from iarnet.models.gossip import Preset
from iarnet.models.network import LIVE_STATUSES
from iarnet.network.gossip.context import Context
from iarnet.network.gossip.messages import Ack, Ping, PingReply, PingRequest, ProbeResult
from iarnet.network.gossip.overlay import MAX_DIALS, Neighbor, Overlay
from iarnet.network.gossip.table import Record, Table

_MAX_PROBES = 256
_SWEEP_PROBES = 16
_VOLUNTEERS = 32
"""About this many members take on a check that would overload its target if all of them did."""

Purpose = Literal["routine", "audit", "verdict", "request", "relay"]
"""Why a probe runs.

routine: A neighbor's turn has come, or its link closed. A failure raises a suspicion.
audit: The same for a node without a link, whose neighbors may all be gone or hostile.
verdict: The node is suspected. A failure allows this node to declare it dead.
request: The caller asked.
relay: Another member asked.
"""


def suspicion_timeout_s(members: int, confirmations: int, preset: Preset) -> float:
    """Return how long a suspected peer has to refute, in seconds.

    The timeout grows with the logarithm of `members`, the number of live nodes, and shrinks logarithmically as
    further accusers confirm the suspicion (Lifeguard, section IV-B).
    """
    shortest = preset.suspicion_s * max(1.0, math.log10(max(1, members)))
    expected = min(preset.confirmations, members - 2)
    if confirmations >= expected:
        return shortest
    longest = shortest * preset.suspicion_max_factor
    return longest - (longest - shortest) * math.log(confirmations + 1) / math.log(expected + 1)


@dataclass(slots=True, eq=False)
class _Probe:
    """A running probe. `paths` maps the target and the helpers that may still answer to when they were asked."""

    nonce: int
    record: Record
    version: int
    purpose: Purpose
    indirect_at: float | None
    deadline: float
    requester: Neighbor | None = None
    challenge: int = 0
    is_rerouted: bool = False
    paths: dict[str, float | None] = field(default_factory=dict)


@dataclass(slots=True)
class _Case:
    """A suspected peer. `probe_at` is None while its verdict probe runs and after that has failed."""

    opened_at: float
    probe_at: float | None
    has_failed: bool = False


class FailureDetector:
    """Probes peers, and decides on its own evidence which ones are dead. `accuse` is called after a failed probe."""

    def __init__(self, context: Context, table: Table, overlay: Overlay, accuse: Callable[[Record], None]) -> None:
        self._context = context
        self._table = table
        self._overlay = overlay
        self._accuse = accuse
        self._probes: dict[int, _Probe] = {}
        self._cases: dict[str, _Case] = {}
        self._health_factor = 1
        self._rotation: list[int] = []
        self._audits: list[str] = []
        self._routine_at = context.now
        self._audit_at = context.now + context.preset.interval_s * context.rng.uniform(0.5, 1.5)

    def start_round(self) -> None:
        """Close silent links, and start a routine probe and an audit if due. Call once per probe interval."""
        context, preset, overlay = self._context, self._context.preset, self._overlay
        for neighbor in [n for n in overlay.links.values() if n.unanswered_since is not None]:
            if context.now - (neighbor.unanswered_since or 0.0) >= preset.timeout_s:
                overlay.close(neighbor, f"no answer within {preset.timeout_s:g} s", is_orderly=False)
            else:
                self.ping_link(neighbor)
        if context.now >= self._routine_at:
            self._routine_at = context.now + preset.probe_interval_s * (self._health_factor - 1)
            self._probe_next_neighbor()
        if context.now >= self._audit_at:
            # An audit costs a TLS handshake, so large networks audit less often.
            self._audit_at = context.now + preset.interval_s * max(1.0, math.log10(max(1, len(self._table.live))))
            self._audits = self._audits or self._sample_unlinked(1)
        if self._audits:
            self._probe_once(self._audits.pop(), "audit")

    def tick(self) -> None:
        """Advance the probes and suspicions whose time has come."""
        context = self._context
        for probe in list(self._probes.values()):
            if probe.indirect_at is not None and context.is_due(probe.indirect_at):
                self._ask_helpers(probe)
            if probe.nonce in self._probes and context.is_due(probe.deadline):
                self._fail(probe)
        for node_id, case in list(self._cases.items()):
            self._judge(node_id, case)

    def start(self, record: Record, purpose: Purpose, requester: Neighbor | None = None, challenge: int = 0) -> int:
        """Start a probe and return its nonce."""
        context, preset = self._context, self._context.preset
        limit_s = {
            "routine": preset.probe_interval_s * self._health_factor,
            "relay": preset.timeout_s * 0.8,
        }.get(purpose, preset.timeout_s)
        wait_s = min(preset.probe_timeout_s * self._health_factor, limit_s / 2)
        probe = _Probe(
            nonce=context.rng.getrandbits(63) + 1,
            record=record,
            version=record.entry.claim.version,
            purpose=purpose,
            indirect_at=None if requester else context.now + wait_s,
            deadline=context.now + limit_s,
            requester=requester,
            challenge=challenge,
        )
        self._probes[probe.nonce] = probe
        context.schedule(probe.indirect_at or probe.deadline)
        self._open_path(probe, record)
        self._check_paths(probe)
        return probe.nonce

    def ping_link(self, neighbor: Neighbor, nonce: int = 0, challenge: int = 0) -> None:
        """Send a ping. The link is closed unless some answer arrives within the timeout."""
        if neighbor.unanswered_since is None:
            neighbor.unanswered_since = self._context.now
        self._overlay.send(neighbor, Ping(nonce, challenge))

    def find_target(self, nonce: int) -> Record | None:
        """Return the target of a running probe."""
        probe = self._probes.get(nonce)
        return probe.record if probe else None

    def open_case(self, record: Record) -> None:
        """Start the timeout of a suspicion, or shorten it after a confirmation."""
        context = self._context
        if record.status == "alive" and len(record.suspicions) == 1:
            self._table.set_status(record, "suspect", context.now)
            # Most false suspicions are refuted before the probe starts, which spares the suspect a dial by everyone.
            self._cases[record.node_id] = _Case(context.now, context.now + self._find_timeout_s(math.inf) / 2)
        if case := self._cases.get(record.node_id):
            self._judge(record.node_id, case)

    def handle_return(self, record: Record) -> None:
        """Have a few members check a peer that is no longer dead, because its newer entry may be a replay."""
        if self._is_volunteer(_VOLUNTEERS // 4) and len(self._audits) < 2 * _SWEEP_PROBES:
            self._audits.insert(0, record.node_id)

    def handle_link(self, neighbor: Neighbor) -> None:
        """Continue the probes that waited for a link."""
        for probe in self._probes.values():
            if neighbor.peer_id in probe.paths:
                self._ask(probe, neighbor)

    def handle_failed_dial(self) -> None:
        """Give up the paths for which no dial remains."""
        dialing = self._overlay.dialing
        for probe in list(self._probes.values()):
            for node_id in [node_id for node_id, asked_at in probe.paths.items() if asked_at is None]:
                record = self._table.get(node_id)
                if not record or not {record.dialed_address, record.entry.claim.info.address} & dialing.keys():
                    del probe.paths[node_id]
            self._check_paths(probe)

    def handle_closed_link(self, node_id: str, *, is_orderly: bool) -> None:
        """Reroute the probes that may have used a link, and probe a peer whose last link closed unexpectedly."""
        record = self._table.get(node_id)
        for probe in [probe for probe in self._probes.values() if probe.paths.get(node_id) is not None]:
            del probe.paths[node_id]
            if is_orderly and probe.purpose == "routine" and probe.record is record:
                del self._probes[probe.nonce]
                continue
            # Only once, because a peer that refuses this node accepts each link and then closes it.
            if record and not probe.is_rerouted:
                probe.is_rerouted = True
                self._open_path(probe, record)
            self._check_paths(probe)
        if not is_orderly and node_id not in self._overlay.by_peer:
            self._probe_once(node_id, "routine")

    def handle_ack(self, neighbor: Neighbor, ack: Ack) -> None:
        """Process the answer to a direct probe."""
        neighbor.unanswered_since = None
        probe = self._probes.get(ack.nonce)
        if probe and probe.record.node_id == neighbor.peer_id:
            if ack.time_ms and (asked_at := probe.paths.get(neighbor.peer_id)) is not None:
                self._measure_skew(probe.record, ack.time_ms, self._context.now - asked_at)
            self._succeed(probe, neighbor, ack.signature)

    def handle_request(self, neighbor: Neighbor, request: PingRequest) -> None:
        """Probe a node for a neighbor."""
        record = self._table.get(request.node_id)
        if record and record.status != "revoked" and len(self._probes) < _MAX_PROBES // 2:
            self.start(record, "relay", neighbor, request.nonce)
        else:
            self._overlay.send(neighbor, PingReply(request.nonce))

    def handle_reply(self, neighbor: Neighbor, reply: PingReply) -> None:
        """Process a helper's answer. The caller has verified its signature, if it has one."""
        probe = self._probes.get(reply.nonce)
        if probe is None or probe.requester or neighbor.peer_id not in probe.paths:
            return
        if reply.signature:
            self._succeed(probe, neighbor, reply.signature)
        else:
            del probe.paths[neighbor.peer_id]
            self._check_paths(probe)

    def _measure_skew(self, record: Record, time_ms: int, rtt_s: float) -> None:
        """Estimate the skew as Cristian's algorithm does, and ignore a change that the delay could explain."""
        skew_s = (time_ms - self._context.time_ms) / 1000 + rtt_s / 2
        if record.clock_skew_s is None or abs(skew_s - record.clock_skew_s) > 0.75 + rtt_s / 2:
            record.clock_skew_s = round(skew_s)
            self._table.changed[record.node_id] = None

    def _probe_next_neighbor(self) -> None:
        links = self._overlay.links
        self._rotation = [link for link in self._rotation if link in links]
        if not self._rotation:
            self._rotation = self._context.rng.sample(list(links), len(links))
        if self._rotation:
            neighbor = links[self._rotation.pop()]
            if neighbor is not self._overlay.find(neighbor.peer_id) or not self._probe_once(
                neighbor.peer_id, "routine"
            ):
                self.ping_link(neighbor)

    def _probe_once(self, node_id: str, purpose: Purpose) -> bool:
        record = self._table.get(node_id)
        if record is None or record.status != "alive" or node_id == self._context.node_id:
            return False
        if len(self._probes) >= _MAX_PROBES or any(
            probe.record is record and probe.purpose == purpose for probe in self._probes.values()
        ):
            return False
        self.start(record, purpose)
        return True

    def _sample_unlinked(self, count: int) -> list[str]:
        context, linked = self._context, self._overlay.by_peer
        sample = self._table.live.sample(context.rng, count + len(linked) + 1)
        return [node_id for node_id in sample if node_id not in linked and node_id != context.node_id][:count]

    def _is_volunteer(self, volunteers: int) -> bool:
        return self._context.rng.random() * len(self._table.live) < volunteers

    def _open_path(self, probe: _Probe, via: Record) -> None:
        # Only a probe for another member honors the backoff, so that members cannot make this node dial at will.
        max_backoff_s = self._context.preset.max_backoff_s if probe.requester else 0.0
        if neighbor := self._overlay.find(via.node_id):
            self._ask(probe, neighbor)
        elif self._overlay.dial(via, max_backoff_s=max_backoff_s):
            probe.paths[via.node_id] = None

    def _ask(self, probe: _Probe, neighbor: Neighbor) -> None:
        probe.paths[neighbor.peer_id] = self._context.now
        if neighbor.peer_id == probe.record.node_id:
            self.ping_link(neighbor, probe.nonce, probe.challenge)
        else:
            self._overlay.send(neighbor, PingRequest(probe.nonce, probe.record.node_id))

    def _ask_helpers(self, probe: _Probe) -> None:
        context, target = self._context, probe.record
        probe.indirect_at = None
        may_dial = probe.purpose != "verdict" or self._is_volunteer(_VOLUNTEERS)
        relays = [
            node_id
            for node_id in target.entry.claim.relays
            if node_id not in (context.node_id, target.node_id)
            and (node_id in self._overlay.by_peer or (may_dial and self._table.is_live(node_id)))
        ]
        others = [i for i in self._overlay.by_peer if i not in (*relays, target.node_id)]
        # The relays may be cut off or hostile, so a probe that decides about a death does not rely on them.
        count = context.preset.indirect_probes - (0 if probe.purpose in ("verdict", "request") else len(relays))
        for node_id in relays + context.rng.sample(others, max(0, min(count, len(others)))):
            if helper := self._table.get(node_id):
                self._open_path(probe, helper)
        self._check_paths(probe)

    def _check_paths(self, probe: _Probe) -> None:
        """Do not wait for a timeout once every path has failed, as after a refused connection."""
        if probe.paths:
            return
        if probe.indirect_at is not None:
            self._ask_helpers(probe)
        else:
            self._fail(probe)

    def _succeed(self, probe: _Probe, neighbor: Neighbor, signature: bytes) -> None:
        context, record = self._context, probe.record
        del self._probes[probe.nonce]
        record.seen_at = context.now
        asked_at = probe.paths.get(neighbor.peer_id)
        if asked_at is not None:
            if record.rtt_s is None or probe.purpose == "request":
                self._table.changed[record.node_id] = None
            record.rtt_s = context.now - asked_at
        if probe.requester:
            self._reply(probe, signature)
        elif probe.purpose == "request":
            context.effects.append(ProbeResult(probe.nonce, record.rtt_s or 0.0))
        elif probe.purpose == "routine":
            self._health_factor = max(1, self._health_factor - 1)
        if record.suspicions and record.status != "revoked" and self._table.get(record.node_id) is record:
            # The peer runs, but its refutation has not arrived. Check again until it does.
            self._table.set_status(record, "alive", context.now)
            self._cases[record.node_id] = _Case(context.now, context.now + context.preset.interval_s / 2)

    def _fail(self, probe: _Probe) -> None:
        context, record = self._context, probe.record
        del self._probes[probe.nonce]
        if probe.requester:
            self._reply(probe, b"")
            return
        if probe.purpose == "request":
            context.effects.append(ProbeResult(probe.nonce, None))
            return
        if self._table.get(record.node_id) is not record or record.status not in LIVE_STATUSES:
            return
        if record.entry.claim.version != probe.version:
            # The peer published during the probe. It may have stopped since, and no one else may be watching.
            if probe.purpose != "verdict":
                self._probe_once(record.node_id, probe.purpose)
            return
        helpers = [self._overlay.find(node_id) for node_id in probe.paths if node_id != record.node_id]
        if probe.purpose == "routine" and any(n and n.unanswered_since is not None for n in helpers):
            # Several neighbors are silent at once, so the fault may be here.
            self._health_factor = min(context.preset.max_health_factor, self._health_factor + 1)
        self._accuse(record)
        case = self._cases.get(record.node_id)
        if case and probe.purpose == "verdict" and case.probe_at is None:
            case.has_failed = True
            self._judge(record.node_id, case)

    def _reply(self, probe: _Probe, signature: bytes) -> None:
        if probe.requester and probe.requester.link in self._overlay.links:
            self._overlay.send(probe.requester, PingReply(probe.challenge, signature))

    def _find_timeout_s(self, confirmations: float) -> float:
        preset = self._context.preset
        return suspicion_timeout_s(len(self._table.live), int(min(confirmations, preset.confirmations)), preset)

    def _judge(self, node_id: str, case: _Case) -> None:
        context = self._context
        record = self._table.get(node_id)
        if record is None or not record.suspicions or record.status not in LIVE_STATUSES:
            self._cases.pop(node_id, None)
        elif case.probe_at is not None:
            # A probe that could not dial would prove nothing. A later tick starts it.
            if context.is_due(case.probe_at) and len(self._overlay.dialing) < MAX_DIALS - 8:
                case.probe_at = None
                self.start(record, "verdict")
        elif case.has_failed and context.is_due(case.opened_at + self._find_timeout_s(len(record.suspicions) - 1)):
            del self._cases[node_id]
            self._table.set_status(record, "dead", context.now)
            if self._is_volunteer(_VOLUNTEERS):
                # Nodes often fail together, and then some have lost all the neighbors that would notice.
                self._audits = self._sample_unlinked(_SWEEP_PROBES)
