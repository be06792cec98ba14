"""Every test here runs on SQLite and on a real PostgreSQL."""

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock
from tests.support.postgres import reset_database, temporary_cluster


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()


@pytest.fixture(scope="session")
def postgres() -> Iterator[str]:
    with temporary_cluster() as server:
        yield server


@pytest.fixture(params=["sqlite", "postgresql"])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """An empty database for each test."""
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path}/iarnet.db"
    server: str = request.getfixturevalue("postgres")
    reset_database(server)
    return f"{server}/postgres"


@pytest.fixture
async def store(url: str, clock: ManualClock) -> AsyncIterator[SqlStore]:
    store = await open_store(url, clock)
    yield store
    await store.aclose()
