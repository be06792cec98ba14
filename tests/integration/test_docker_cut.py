"""An engine to which the connection is lost for moments."""

from typing import Any

import pytest
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput

from iarnet.providers.docker.client import Engine
from iarnet.providers.docker.connection import Connection
from tests.contract.docker_engine import engine_url
from tests.e2e.cut_engine import way_to
from tests.unit.activities.test_patience import interceptor, is_final

pytestmark = pytest.mark.docker


class Asking(ActivityInboundInterceptor):
    """An activity that needs an engine."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine

    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        return await self._engine.ask(lambda c: c.ping())


async def test_short_losses_of_a_connection_do_not_add_up() -> None:
    """Over a long step there may be many. One that lasts is the end of it all the same."""
    with way_to(engine_url()) as way:
        engine = Engine(Connection(way.url))
        under = interceptor(Asking(engine))

        async def lost(attempt: int) -> bool:
            way.cut()
            try:
                return await is_final(under, attempt)
            finally:
                way.restore()
                await engine.ask(lambda c: c.ping())

        assert not any([await lost(n) for n in range(1, 20)])
        way.cut()
        assert [await is_final(under, n) for n in range(20, 28)] == [False] * 7 + [True]
        await engine.aclose()
