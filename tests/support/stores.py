"""Create stores from a pre-migrated file; running the migrations would be a third of a small test's time."""

import tempfile
from datetime import UTC, datetime
from functools import cache, partial
from pathlib import Path

from sqlalchemy import create_engine

from iarnet.access.audit.log import AuditLog
from iarnet.store.alembic_runner import run_migrations
from iarnet.store.base import Clock, Store
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore


async def new_store(file: Path, clock: Clock) -> SqlStore:
    """Open a new SQLite store in `file`."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(build_migrated_database())
    return await open_store(f"sqlite:///{file}", clock)


@cache
def build_migrated_database() -> bytes:
    """Return an SQLite file with the current schema."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "iarnet.db"
        engine = create_engine(f"sqlite:///{file}")
        with engine.begin() as connection:
            run_migrations(connection)
        engine.dispose()
        return file.read_bytes()


def create_audit_log(store: Store, clock: Clock = partial(datetime.now, UTC), token: str = "") -> AuditLog:
    """Return the audit log of a store, with a fixed key."""
    return AuditLog(store.audit, clock, secrets_key=b"k" * 32, token=token)
