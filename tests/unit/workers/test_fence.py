"""A leader's activities and provider calls need a lease that it knows to be current."""

import asyncio
from typing import Any
from unittest.mock import AsyncMock

import pytest
from temporalio.exceptions import ApplicationError
from temporalio.testing import ActivityEnvironment

from iarnet.errors import ProviderRefused, StoreUnavailable
from iarnet.providers.docker_engine.client import connect_docker_engine
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.runtime.fence import Fence, confirm_leadership, read_uptime
from workers.recovery.takeover import ActivityFenceInterceptor


async def test_effect_waits_for_a_renewal_of_the_lease() -> None:
    fence = Fence(1, valid_until=read_uptime())
    with fence.apply():
        effect = asyncio.create_task(confirm_leadership())
    await asyncio.sleep(0)
    assert not effect.done()
    fence.extend(read_uptime() + 60)
    await effect


async def test_former_leader_sends_no_change_to_a_provider() -> None:
    (fence := Fence(1)).close()
    cluster = KubernetesClient("cluster", AsyncMock(side_effect=AssertionError("it connects")))
    with fence.apply():
        with pytest.raises(StoreUnavailable, match="no longer leads"):
            await cluster.request("DELETE", "/api/v1/namespaces/shop", action="delete it")
        async with connect_docker_engine("unix:///nonexistent") as engine:
            with pytest.raises(StoreUnavailable, match="no longer leads"):
                await engine.call(lambda client: client.remove_container("web"))


async def test_failure_of_a_former_leader_is_retried_and_no_other_activity_starts() -> None:
    async def fail(_: Any) -> None:
        fence.close()
        raise ProviderRefused("A final error.")

    fence, inner = Fence(1), AsyncMock()
    inner.execute_activity.side_effect = fail
    fenced = ActivityFenceInterceptor(fence).intercept_activity(inner)
    for _ in range(2):
        with pytest.raises(ApplicationError) as raised:
            await ActivityEnvironment().run(fenced.execute_activity, inner)
        assert not raised.value.non_retryable
    assert inner.execute_activity.await_count == 1
