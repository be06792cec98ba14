"""How many machines each pool must add for the work that waits. Pure; each count is tried with the real scheduler."""

from bisect import bisect_left
from collections.abc import Mapping
from datetime import datetime

from iarnet.models.pool import Pool
from iarnet.models.resources import Resources
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.placement.machines import build_machine_states
from iarnet.scheduling.queue.task_queue import plan_dispatch


def plan_new_machines(snapshot: QueueSnapshot, now: datetime) -> dict[str, int]:
    """Return, by pool, the fewest new machines that start as much work as its maximum would.

    Pools are asked in the order of their prices. Work that waits for a slot or a quota, or that gets room by
    preemption, causes no machine.
    """
    pools = sorted(snapshot.pools, key=lambda pool: pool.cloud.price if pool.cloud else 0)
    counts, added = {pool.name: _count_upcoming(pool, snapshot) for pool in pools}, {}
    for pool in pools:
        room = pool.max_machines - len(pool.machines)
        if room > 0 and not (pool.problem and now < pool.problem.retry_at):
            added[pool.name] = _find_fewest(snapshot, counts, pool.name, min(room, len(snapshot.queued)))
            counts[pool.name] += added[pool.name]
    return {name: count for name, count in added.items() if count}


def _count_upcoming(pool: Pool, snapshot: QueueSnapshot) -> int:
    """Count the machines that are starting or empty. Work that leaves one empty has no use for another."""
    used = {state.info.id for state in snapshot.providers if state.reserved != Resources()}
    usable = (each for each in pool.machines if each.state in ("starting", "ready"))
    return sum(each.name not in used and not each.has_volumes for each in usable)


def _find_fewest(snapshot: QueueSnapshot, counts: Mapping[str, int], pool: str, limit: int) -> int:
    def count_started(extra: int) -> int:
        return _count_started(snapshot, {**counts, pool: counts[pool] + extra})

    most = count_started(limit)
    return 0 if most <= count_started(0) else bisect_left(range(limit), most, lo=1, key=count_started)


def _count_started(snapshot: QueueSnapshot, counts: Mapping[str, int]) -> int:
    region = snapshot.context.location.region
    machines = (state for pool in snapshot.pools for state in build_machine_states(pool, counts[pool.name], region))
    trial = snapshot.model_copy(update={"providers": (*snapshot.providers, *machines), "pools": ()})
    gangs = {task.id: task.gang or (task.id,) for task in snapshot.queued}
    started = (each for each in plan_dispatch(trial) if each.provider_id or each.is_preempting)
    return len({member for each in started for member in gangs[each.task_id]})
