from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from iarnet.store.sql import SqlStore
from tests.support.stores import new_store


def clock() -> datetime:
    return datetime.now(UTC)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    opened = await new_store(tmp_path / "iarnet.db", clock)
    yield opened
    await opened.aclose()
