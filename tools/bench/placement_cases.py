"""Synthetic providers and queues for the placement benchmarks."""

from collections.abc import Sequence
from datetime import UTC, datetime
from random import Random

from iarnet.models.devices import Device
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import GIB, Capacity, ProviderLimits, Resources
from iarnet.models.scheduler import PlacementContext, PolicyName, ProviderAttributes
from iarnet.models.task import Task, TaskResources, TaskSpec
from iarnet.models.task_queue import QueueSnapshot

_NOW = datetime(2026, 1, 1, tzinfo=UTC)


def build_peer(number: int, total: Resources, rng: Random) -> ProviderState:
    """Return an idle provider of a peer with random attributes. Its CPU is limited, so it cannot be overcommitted."""
    attributes = ProviderAttributes(
        weight=rng.randint(1, 4),
        performance=rng.uniform(0.5, 2),
        core_watts=rng.uniform(3, 15),
        gpu_watts=rng.uniform(150, 400),
        core_price=rng.uniform(0.01, 0.05),
        memory_price=rng.uniform(0.001, 0.008),
        gpu_price=rng.uniform(0.5, 3),
    )
    id = f"peer-{number}"
    info = ProviderInfo(
        id=id,
        name=id,
        type="peer",
        origin="discovered",
        node_id=id,
        region=f"region-{number % 5}",
        peer_limit=total,
        attributes=attributes,
    )
    gpus = tuple(Device(id=f"gpu{n}", memory_bytes=40 * GIB) for n in range(total.gpu_millis // 1000))
    return ProviderState(
        info=info,
        status="active",
        capacity=Capacity(total=total, used=Resources(), available=total, devices=gpus),
        limits=ProviderLimits(cpu_millis=total.cpu_millis),
        health=ProviderHealth(reachable=True),
        seen_at=_NOW,
    )


def build_queue(sizes: Sequence[Resources]) -> tuple[Task, ...]:
    """Return a queued task of each size. As when they are read from the store, they share no spec."""
    specs = (TaskSpec(image="busybox", resources=TaskResources(**dict(size))) for size in sizes)
    return tuple(Task(id=f"t{n}", spec=s, actor="", state="queued", created_at=_NOW) for n, s in enumerate(specs))


def build_snapshot(queued: Sequence[Task], providers: Sequence[ProviderState], policy: PolicyName) -> QueueSnapshot:
    """Return a snapshot with a slot for every task."""
    context = PlacementContext(policy=policy)
    return QueueSnapshot(
        queued=tuple(queued), providers=tuple(providers), max_concurrent=len(queued), context=context
    )
