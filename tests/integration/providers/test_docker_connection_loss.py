"""Retries when the connection to an engine is lost briefly."""

from typing import Any

import pytest
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput

from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from tests.support.node.socket_proxy import proxy_docker_socket
from tests.support.providers.docker_engine import engine_url
from tests.unit.activities.test_errors import interceptor, is_final

pytestmark = pytest.mark.needs("docker")


class PingActivity(ActivityInboundInterceptor):
    """An activity that pings the engine."""

    def __init__(self, engine: DockerEngineClient) -> None:
        self._engine = engine

    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        return await self._engine.query(lambda c: c.ping())


async def test_brief_outages_do_not_accumulate() -> None:
    """A long step may see many brief outages. A sustained outage still fails it."""
    with proxy_docker_socket(engine_url()) as proxy:
        engine = DockerEngineClient(DockerEngineConnection(proxy.url))
        retry_interceptor = interceptor(PingActivity(engine))

        async def fails_permanently(attempt: int) -> bool:
            proxy.cut()
            try:
                return await is_final(retry_interceptor, attempt)
            finally:
                proxy.restore()
                await engine.query(lambda c: c.ping())

        assert not any([await fails_permanently(n) for n in range(1, 20)])
        proxy.cut()
        assert [await is_final(retry_interceptor, n) for n in range(20, 28)] == [False] * 7 + [True]
        await engine.aclose()
