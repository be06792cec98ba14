"""Simulated time, hosts and links. Each running node is the real core behind the real gate and codec."""

import heapq
import itertools
import math
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Any

from iarnet.models.gossip import LAN, Preset
from iarnet.models.network import NodeInfo
from iarnet.network.base import MAX_MESSAGE_BYTES
from iarnet.network.gossip.core import GossipCore
from iarnet.network.gossip.messages import Close, Dial, Hello, Message, Send
from iarnet.network.gossip.table import Table
from iarnet.network.gossip_codec import encode_message
from iarnet.network.gossip_gate import GossipGate
from tools.chaos.gossip.credentials import Authority, SimulatedCredentials

EPOCH_S = 1_800_000_000.0
_HANDSHAKE_TRIPS = 3


class Violation(AssertionError):
    """The protocol broke one of its promises."""


@dataclass(eq=False)
class Host:
    """A machine with a member's data directory. `gate` is None while the node is not running.

    Attributes:
        is_reachable: False behind NAT, where dials to it time out.
        is_powered: False if it is gone without a trace: its links hang, and dials time out instead of failing.
        rewrite: Lets a hostile node change or drop what it sends.
    """

    credentials: SimulatedCredentials
    address: str
    info: NodeInfo
    seeds: list[str] = field(default_factory=list)
    is_reachable: bool = True
    is_powered: bool = True
    clock_error_s: float = 0.0
    rewrite: Callable[[Message], Message | None] | None = None
    gate: GossipGate | None = None
    ends: dict[int, "LinkEnd"] = field(default_factory=dict)
    timer_at: float = math.inf
    sent_bytes: int = 0
    sent_messages: int = 0
    dials: int = 0

    @property
    def id(self) -> str:
        return self.info.id

    @property
    def core(self) -> GossipCore:
        assert self.gate
        return self.gate.core

    def find_status(self, other: "Host") -> str:
        record = self.core.table.get(other.id)
        return record.status if record else "unknown"


@dataclass(eq=False, slots=True)
class LinkEnd:
    """One end of a link. `arrives_at` is the arrival time of the last ordered message to this end."""

    host: Host
    number: int
    arrives_at: float = 0.0
    other: "LinkEnd" = field(init=False)


class World:
    """A discrete-event simulation. Everything follows from the seed.

    Attributes:
        loss, reordering: The chance that a message is lost, or is not kept in order. Real links do neither.
        blocked: Directed pairs of hosts between which packets are silently dropped. As with TCP, links hang, and
            deliver their backlog if they are still open when the block ends.
        on_change: Called with a host and the IDs of its changed records.
        on_rejection: Called with a host and the neighbor whose message it rejected.
    """

    def __init__(self, seed: int, preset: Preset = LAN, delay_s: tuple[float, float] = (0.001, 0.02)) -> None:
        self.rng = Random(seed)
        self.preset = preset
        self.delay_s = delay_s
        self.now = 0.0
        self.loss = self.reordering = 0.0
        self.authority = Authority()
        self.hosts: list[Host] = []
        self.blocked: set[tuple[Host, Host]] = set()
        self.on_change: Callable[[Host, dict[str, None]], None] = lambda host, changed: None
        self.on_rejection: Callable[[Host, Host], None] = lambda host, sender: None
        self._by_address: dict[str, Host] = {}
        self._events: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self._numbers = itertools.count(1)
        self._held: list[tuple[LinkEnd, bytes | None]] = []

    def add_host(self, *seeds: Host, is_reachable: bool = True, clone_of: Host | None = None) -> Host:
        number = len(self.hosts)
        credentials = clone_of.credentials if clone_of else self.authority.issue(f"node-{number}")
        address = f"10.0.{number // 256}.{number % 256}:50051"
        info = NodeInfo(id=credentials.member.id, name=credentials.member.name, address=address)
        host = self._by_address[address] = Host(credentials, address, info, [s.address for s in seeds], is_reachable)
        self.hosts.append(host)
        return host

    def schedule(self, delay_s: float, action: Callable[..., None], *arguments: Any) -> None:
        heapq.heappush(self._events, (self.now + delay_s, next(self._numbers), action, arguments))

    def run(self, duration_s: float) -> None:
        end, events = self.now + duration_s, self._events
        while events and events[0][0] <= end:
            self.now, _, action, arguments = heapq.heappop(events)
            action(*arguments)
        self.now = end

    def run_until(self, find_problem: Callable[[], str], within_s: float, step_s: float = 0.5) -> float:
        """Run until there is no problem and return how long that took, or raise `Violation`."""
        started_at = self.now
        while problem := find_problem():
            if self.now - started_at >= within_s:
                raise Violation(f"after {within_s:g} s, {problem}")
            self.run(step_s)
        return self.now - started_at

    def start(self, host: Host, table: Table | None = None) -> None:
        """Start a node that remembers nothing but its credentials and seeds."""
        if host.gate:
            return
        host.is_powered = True
        host.gate = GossipGate(
            host.credentials,
            self.preset,
            Random(self.rng.getrandbits(64)),
            now=self.now,
            wall_offset_s=EPOCH_S + host.clock_error_s,
            table=table,
        )
        host.gate.publish(host.info)
        host.core.add_seeds(host.seeds)
        self.apply_effects(host)

    def stop(self, host: Host, *, leaves: bool = False, is_silent: bool = False) -> None:
        if not host.gate:
            return
        if leaves:
            self.enter(host).core.set_left(True)
            self.apply_effects(host)
        for end in () if is_silent else host.ends.values():
            self._transmit(end.other, None)
        host.gate, host.ends, host.timer_at, host.is_powered = None, {}, math.inf, not is_silent

    def publish(self, host: Host, **fields: object) -> None:
        host.info = host.info.model_copy(update=fields)
        if host.gate:
            self.enter(host).publish(host.info)
            self.apply_effects(host)

    def set_blocked(self, pairs: set[tuple[Host, Host]]) -> None:
        self.blocked, held, self._held = pairs, self._held, []
        for end, data in held:
            self._transmit(end, data)

    def connect(self, dialer: Host, listener: Host) -> None:
        """Open a link at once."""
        near, far = LinkEnd(dialer, next(self._numbers)), LinkEnd(listener, next(self._numbers))
        near.other, far.other = far, near
        for end, address in ((far, ""), (near, listener.address)):
            end.host.ends[end.number] = end
            peer = end.other.host.credentials
            self.enter(end.host).open_link(end.number, peer.member.id, peer.certificate, address)
            self.apply_effects(end.host)

    def send(self, end: LinkEnd, data: bytes, *, is_reliable: bool = False) -> None:
        end.host.sent_bytes += len(data)
        end.host.sent_messages += 1
        if is_reliable or not self.loss or self.rng.random() >= self.loss:
            self._transmit(end.other, data)

    def enter(self, host: Host) -> GossipGate:
        """Return a running node's gate, with its time set. Call `apply_effects` afterward."""
        assert host.gate
        host.gate.core.context.now = self.now
        return host.gate

    def apply_effects(self, host: Host) -> None:
        core = host.core
        for effect in core.take_effects():
            if isinstance(effect, Send):
                self._send_message(host, effect)
            elif isinstance(effect, Dial):
                self._dial(host, effect.address)
            elif isinstance(effect, Close) and (end := host.ends.pop(effect.link, None)):
                self._transmit(end.other, None)
        if changed := core.table.changed:
            core.table.changed = {}
            self.on_change(host, changed)
        if (wake_at := core.context.wake_at) < host.timer_at:
            host.timer_at = wake_at
            heapq.heappush(self._events, (max(wake_at, self.now), next(self._numbers), self._tick, (host, wake_at)))

    def _send_message(self, host: Host, effect: Send) -> None:
        message = host.rewrite(effect.message) if host.rewrite else effect.message
        if message is not None and (end := host.ends.get(effect.link)):
            data = encode_message(message)
            if len(data) > MAX_MESSAGE_BYTES:
                raise Violation(f"{host.info.name} sent a message of {len(data)} bytes")
            # The greeting is part of opening a link.
            self.send(end, data, is_reliable=isinstance(message, Hello))

    def _tick(self, host: Host, timer_at: float) -> None:
        if host.timer_at == timer_at:
            host.timer_at = math.inf
            self.enter(host).tick()
            self.apply_effects(host)

    def _transmit(self, end: LinkEnd, data: bytes | None) -> None:
        """Carry a message, or None for the end of the stream, to `end`."""
        if self.blocked and (end.other.host, end.host) in self.blocked:
            self._held.append((end, data))
            return
        arrives_at = self.now + self.rng.uniform(*self.delay_s)
        if self.reordering and self.rng.random() < self.reordering:
            arrives_at += self.rng.random()
        else:
            arrives_at = end.arrives_at = max(arrives_at, end.arrives_at)
        heapq.heappush(self._events, (arrives_at, next(self._numbers), self._deliver, (end, data)))

    def _deliver(self, end: LinkEnd, data: bytes | None) -> None:
        host = end.host
        if end.number not in host.ends:
            if data is not None and host.is_powered and end.other.number in end.other.host.ends:
                self._transmit(end.other, None)  # a TCP reset
            return
        gate = self.enter(host)
        if data is None:
            del host.ends[end.number]
            gate.core.lose_link(end.number)
        elif gate.receive(end.number, data):
            self.on_rejection(host, end.other.host)
        self.apply_effects(host)

    def _dial(self, host: Host, address: str) -> None:
        delay_s = min(self.preset.timeout_s, 2 * _HANDSHAKE_TRIPS * self.rng.uniform(*self.delay_s))
        self.schedule(delay_s, self._finish_dial, host, host.gate, address, self.now + self.preset.timeout_s)

    def _finish_dial(self, host: Host, gate: GossipGate, address: str, deadline: float) -> None:
        if host.gate is not gate:
            return
        target = self._by_address.get(address)
        is_answered = (
            target is not None
            and target.is_reachable
            and target.is_powered
            and not {(host, target), (target, host)} & self.blocked
            and self.rng.random() >= self.loss
        )
        if not is_answered and self.now < deadline:
            self.schedule(deadline - self.now + 1e-9, self._finish_dial, host, gate, address, deadline)
        elif is_answered and target and target.gate and target.id != host.id:
            host.dials += 1
            self.connect(host, target)
        else:
            self.enter(host).core.fail_dial(address)
            self.apply_effects(host)
