"""Gossip in simulated networks of 1,000 and 10,000 nodes: the time to spread an update, and the steady traffic."""

import asyncio
import statistics
from pathlib import Path

from iarnet.models.network import AdvertisedProvider, NodeLoad
from iarnet.models.resources import GIB, Resources
from iarnet.network.gossip.messages import Ack, Hello, Message, Ping
from iarnet.network.gossip.table import Record, Table
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from tools.chaos.gossip.world import Host, World

LINK_DELAY_S = 0.05
STEADY_S = 120.0
"""The audit period at 10,000 nodes, which is the longest period of the steady state."""

# What gRPC, TLS and TCP/IP add. These are assumptions, because the simulation has none of them. On loopback, a
# probe measures about 150 bytes per message and a handshake 8,100.
MESSAGE_OVERHEAD_BYTES = 330
HANDSHAKE_BYTES = 8000
CERTIFICATE_RENEWAL_S = 15 * 86_400
GOALS_S = {1000: 0.6, 10_000: 0.8}


class SharedTable(Table):
    """A table that copies records from a common one when they are used. 10,000 full tables would not fit in memory.

    The set of live nodes is shared too, so nodes must not join or die.
    """

    _common: Table | None = None

    def attach(self, common: Table) -> None:
        self._common, self.root, self.hashes = common, common.root, dict(common.hashes)
        self.live, self.buckets = common.live, common.buckets

    def get(self, node_id: str) -> Record | None:
        record = self.records.get(node_id)
        if record is None and self._common:
            record = self.records[node_id] = Record(self._common.records[node_id].entry, "alive", 0.0, 0.0)
        return record


async def run(_: LoadGenerator, __: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(measure, options)


def measure(options: Options) -> list[BenchmarkResult]:
    results = []
    for full_size, goal_s in GOALS_S.items():
        size = max(30, options.scaled(full_size))
        world = create_converged_world(size)
        steady_bytes = measure_steady_traffic(world) if full_size == max(GOALS_S) else None
        updates = [measure_update(world) for _ in range(min(5, options.rounds + 2))]
        times_s, update_bytes = [time_s for time_s, _ in updates], statistics.mean(sent for _, sent in updates)
        results.append(
            BenchmarkResult(
                f"update reaches all of {size:,} simulated nodes, 50 ms links",
                f"median {statistics.median(times_s):.2f} s, max {max(times_s):.2f} s; "
                f"{update_bytes / 1000:.1f} KB sent per node",
                f"≤ {goal_s} s",
                met=max(times_s) <= goal_s,
            )
        )
        if steady_bytes:
            payload, wire = steady_bytes
            # Every node signs a new entry from time to time, which is too rare to simulate.
            renewals = update_bytes * size / min(CERTIFICATE_RENEWAL_S, world.preset.entry_lifetime_s / 2)
            results.append(
                BenchmarkResult(
                    f"steady traffic sent per node at {size:,} nodes",
                    f"{wire + renewals:.0f} B/s ({payload:.0f} payload, {wire - payload:.0f} assumed transport "
                    f"overhead, {renewals:.0f} entry renewals)",
                    "≤ 1 KB/s",
                    met=wire + renewals <= 1000,
                )
            )
    return results


def create_converged_world(size: int) -> World:
    """Start nodes with random links and equal tables, without simulating the joins."""
    world = World(seed=1, delay_s=(LINK_DELAY_S, LINK_DELAY_S))
    preset, tables = world.preset, [SharedTable() for _ in range(size)]
    resources = Resources(cpu_millis=16_000, memory_bytes=64 * GIB, storage_bytes=500 * GIB)
    provider = AdvertisedProvider(
        id="docker", type="docker", architecture="amd64", total=resources, available=resources
    )
    for table in tables:
        host = world.add_host()
        host.rewrite = _withhold_entries
        world.publish(host, resources=resources, providers=(provider,), version="0.1.0")
        world.start(host, table)
        world.run(preset.probe_interval_s / size)
    inbound = dict.fromkeys(world.hosts, 0)
    for host in world.hosts:
        candidates = (
            other
            for other in world.rng.sample(world.hosts, 30)
            if other is not host
            and other.id not in host.core.overlay.by_peer
            and inbound[other] < preset.max_links - preset.outbound_links
        )
        for _, other in zip(range(preset.outbound_links), candidates, strict=False):
            inbound[other] += 1
            world.connect(host, other)
    world.run(2 * preset.probe_interval_s)
    common = Table()
    for host, table in zip(world.hosts, tables, strict=True):
        common.put(table.records[host.id].entry, world.now)
    for host, table in zip(world.hosts, tables, strict=True):
        table.attach(common)
        host.rewrite = None
    return world


def measure_steady_traffic(world: World) -> tuple[float, float]:
    """Return the bytes per second that a node sends on average, without and with the transport's overhead."""
    before = _count_bytes(world)
    world.run(STEADY_S)
    after = _count_bytes(world)
    if len(world.hosts[0].core.table.live) != len(world.hosts):
        raise RuntimeError("a node was declared dead in a quiet network")
    return (after[0] - before[0]) / STEADY_S, (after[1] - before[1]) / STEADY_S


def measure_update(world: World) -> tuple[float, float]:
    """Return the time until the last node has an update, and the bytes that a node sends meanwhile."""
    origin, waiting, started_at = world.rng.choice(world.hosts), set(world.hosts), world.now
    load = NodeLoad(active_allocations=origin.info.load.active_allocations + 1)
    finished_at = started_at

    def note_arrival(host: Host, changed: dict[str, None]) -> None:
        nonlocal finished_at
        if (
            host in waiting
            and origin.id in changed
            and host.core.table.records[origin.id].entry.claim.info.load == load
        ):
            waiting.remove(host)
            finished_at = world.now

    world.on_change = note_arrival
    _, before = _count_bytes(world)
    world.publish(origin, load=load)
    world.run_until(lambda: f"{len(waiting)} nodes lack the update" if waiting else "", 60, LINK_DELAY_S)
    world.run(3 * LINK_DELAY_S)
    return finished_at - started_at, _count_bytes(world)[1] - before


def _withhold_entries(message: Message) -> Message | None:
    return message if isinstance(message, Hello | Ping | Ack) else None


def _count_bytes(world: World) -> tuple[float, float]:
    payload = statistics.fmean(host.sent_bytes for host in world.hosts)
    overhead = statistics.fmean(
        h.sent_messages * MESSAGE_OVERHEAD_BYTES + h.dials * HANDSHAKE_BYTES for h in world.hosts
    )
    return payload, payload + overhead
