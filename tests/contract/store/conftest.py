"""Every test here runs on SQLite and on a real PostgreSQL."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock
from tests.support.postgres import execute_sql, reset_database, temporary_cluster
from tests.support.stores import build_migrated_database


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()


@pytest.fixture(scope="session")
def postgres() -> Iterator[str]:
    with temporary_cluster() as server:
        yield server


@pytest.fixture(scope="session")
def migrated_template(postgres: str) -> str:
    """Return the name of a PostgreSQL database with the current schema."""

    async def migrate() -> None:
        await (await open_store(f"{postgres}/migrated", ManualClock())).aclose()

    execute_sql(postgres, "CREATE DATABASE migrated")
    with ThreadPoolExecutor(1) as thread:  # `asyncio.run` would unset this thread's event loop
        thread.submit(asyncio.run, migrate()).result()
    return "migrated"


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.needs("postgresql"))])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """Create an empty database. A test with `store` gets a copy of the schema, because migrations are slow."""
    has_schema = "store" in request.fixturenames
    if request.param == "sqlite":
        if has_schema:
            (tmp_path / "iarnet.db").write_bytes(build_migrated_database())
        return f"sqlite:///{tmp_path}/iarnet.db"
    server: str = request.getfixturevalue("postgres")
    reset_database(server, request.getfixturevalue("migrated_template") if has_schema else "template0")
    return f"{server}/postgres"


@pytest.fixture
async def store(url: str, clock: ManualClock) -> AsyncIterator[SqlStore]:
    store = await open_store(url, clock)
    yield store
    await store.aclose()
