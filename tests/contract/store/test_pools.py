"""Pools, and their names in the states of providers."""

import pytest

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.pool import Pool, PoolNode
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.store.sql import SqlStore
from tests.unit.scheduling.queue.test_task_queue import NOW, build_peer, build_spec, build_tasks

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
