"""Fixtures for the tests of sessions and tokens: an API with a clock that the test can advance."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest
import uvicorn
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.store.factory import open_store
from tests.support.users import bearer
from tests.unit.api.conftest import BASE, TOKEN

ADMIN = bearer(TOKEN)


class Clock:
    """The real time plus an offset."""

    def __init__(self) -> None:
        self._offset = timedelta()

    def __call__(self) -> datetime:
        return datetime.now(UTC) + self._offset

    def advance(self, **duration: float) -> None:
        self._offset += timedelta(**duration)


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
async def context(app: FastAPI, api_context: ApiContext, clock: Clock, tmp_path: Path) -> AsyncIterator[ApiContext]:
    """Serve the API with `clock`. It shares only the database with `api_context`, which is like another process."""
    store = await open_store(f"sqlite:///{tmp_path / 'store.db'}", clock)
    app.state.context = served = replace(api_context, store=store, clock=clock)
    yield served
    await store.aclose()


@pytest.fixture
async def api(app: FastAPI, context: ApiContext) -> AsyncIterator[httpx.AsyncClient]:
    """Return a client without a token."""
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=BASE) as client:
        yield client


@pytest.fixture
async def api_url(app: FastAPI, context: ApiContext) -> AsyncIterator[str]:
    """Serve the API on a loopback port."""
    config = uvicorn.Config(app, port=0, log_config=None, access_log=False, lifespan="off", ws="websockets-sansio")
    server = uvicorn.Server(config)
    serving = asyncio.create_task(server.serve())
    async with asyncio.timeout(60):
        while not server.started:
            assert not serving.done()
            await asyncio.sleep(0.01)
    yield f"http://127.0.0.1:{server.servers[0].sockets[0].getsockname()[1]}"
    server.should_exit = True
    await serving


async def is_accepted(api: httpx.AsyncClient, token: str) -> bool:
    response = await api.get("/api/auth/me", headers=bearer(token))
    assert response.status_code in (200, 401), response.text
    return response.status_code == 200
