"""Pools, and their names in the states of providers."""

import pytest

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.pool import Pool, PoolNode
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.store.sql import SqlStore
from tests.unit.scheduling.queue.test_scale_out import build_pool
from tests.unit.scheduling.queue.test_task_queue import NOW, build_peer, build_provider, build_spec, build_tasks

POOL = Pool(name="fast", nodes=(PoolNode(id="a", name="b"),), actor="me", updated_at=NOW)


async def test_states_name_their_pools_and_a_peer_is_matched_by_its_id(store: SqlStore) -> None:
    async def list_memberships() -> list[tuple[str, ...]]:
        return [state.pools for state in await store.providers.list_states()]

    for id in "ab":
        await store.providers.save_state(build_peer(id, limit_mib=10, share_mib=10))
    await store.pools.create(POOL)
    with pytest.raises(AlreadyExists):
        await store.pools.create(POOL)
    assert await list_memberships() == [("fast",), ()]

    await store.providers.save_state((await store.providers.list_states())[0])
    await store.pools.replace(POOL.model_copy(update={"nodes": (), "providers": ("b",)}))
    assert await list_memberships() == [(), ("fast",)]


async def test_unfinished_work_and_its_pool_exist_together(store: SqlStore) -> None:
    tasks = build_tasks(build_spec(placement={"pool": "fast"}))
    with pytest.raises(NotFound, match="Pool 'fast'"):
        await store.tasks.submit(tasks)
    await store.pools.create(POOL)
    await store.tasks.submit(tasks)
    with pytest.raises(Conflict, match=f"task {tasks[0].id}"):
        await store.pools.delete("fast")

    await store.tasks.update(tasks[0].id, lambda task: request_stop(task, NOW))
    await store.pools.delete("fast")
    with pytest.raises(NotFound):
        await store.pools.replace(POOL)


async def test_machines_outlive_an_edit_and_keep_their_pool(store: SqlStore) -> None:
    pool = build_pool(limit=2)
    await store.pools.create(pool)
    await store.providers.save_state(build_provider("a", 10))
    await store.pools.update("burst", lambda stored: stored.with_new_machines("abc", NOW))
    await store.pools.replace(build_pool(limit=1))
    stored, (state,) = await store.pools.get("burst"), await store.providers.list_states()
    assert [(each.name, stored.is_surplus(each.name)) for each in stored.machines] == [("a", False), ("b", True)]
    assert (state.pools, state.is_cordoned) == (("burst",), True)
    for change in (store.pools.delete("burst"), store.pools.replace(pool.model_copy(update={"cloud": None}))):
        with pytest.raises(Conflict, match="has machines: a, b"):
            await change
