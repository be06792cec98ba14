"""New stores without the migrations that make one: they would be a third of what a small test takes."""

import tempfile
from functools import cache
from pathlib import Path

from sqlalchemy import create_engine

from iarnet.store.alembic_runner import migrate
from iarnet.store.base import Clock
from iarnet.store.open import open_store
from iarnet.store.sql import SqlStore


async def new_store(file: Path, clock: Clock) -> SqlStore:
    """On SQLite, in this file."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(_migrated())
    return await open_store(f"sqlite:///{file}", clock)


@cache
def _migrated() -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "iarnet.db"
        engine = create_engine(f"sqlite:///{file}")
        with engine.begin() as connection:
            migrate(connection)
        engine.dispose()
        return file.read_bytes()
