"""PostgreSQL backend, for nodes on several hosts."""

import asyncio
import time
from collections.abc import AsyncGenerator, Callable
from contextlib import suppress
from typing import Any, TypeVar, cast

from sqlalchemy import URL, Connection, Engine, NullPool, event
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.exc import DBAPIError, InvalidatePoolError
from sqlalchemy.ext.asyncio import create_async_engine

from iarnet.errors import StoreUnavailable
from iarnet.models.change_notice import MAX_BATCH_SIZE, ChangeBatch, ChangeNotice, SubjectKind
from iarnet.store.database import DIALECT_INSERT_OPTION, format_database_url, get_sqlstate, translate_database_errors

T = TypeVar("T")

MAX_TRANSACTION_ATTEMPTS = 20
_CONFLICT_SQLSTATES = {"40001", "40P01", "23505"}
"""serialization_failure, deadlock_detected, and unique_violation caused by a concurrent insert.

The transaction had no effect and may succeed on retry.
"""


POOL_SIZE = 10
"""Connections per process, without overflow: a temporary connection costs as much as ten transactions."""
_PING_AFTER_IDLE_S = 1.0
_CHANGES_CHANNEL = "iarnet_changes"
_WATCH_PING_INTERVAL_S = 15.0


class PostgresDatabase:
    """`Database` on PostgreSQL. It is bound to the event loop that first uses it.

    `application_name` marks its sessions in `pg_stat_activity`.
    """

    def __init__(self, url: URL, application_name: str = "iarnet") -> None:
        self._url = url
        session = {"server_settings": {"application_name": application_name}}
        pool = {"pool_size": POOL_SIZE, "max_overflow": 0, "connect_args": session}
        self._engine = create_async_engine(url, execution_options={DIALECT_INSERT_OPTION: insert}, **pool)
        _ping_idle_connections(self._engine.sync_engine)
        self._autocommit = self._engine.execution_options(isolation_level="AUTOCOMMIT")
        self._serializable = self._engine.execution_options(isolation_level="SERIALIZABLE")
        # Conflicting transactions are wasted work, so this process runs its serializable ones one at a time.
        self._serializable_lock = asyncio.Lock()
        timeouts = {"timeout": _WATCH_PING_INTERVAL_S, "command_timeout": _WATCH_PING_INTERVAL_S}
        self._unpooled = create_async_engine(
            url, poolclass=NullPool, isolation_level="AUTOCOMMIT", connect_args=session | timeouts
        )

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run `work` in autocommit mode. Each statement sees its own snapshot, as in READ COMMITTED."""
        with translate_database_errors(self._url):
            async with self._autocommit.connect() as connection:
                return await connection.run_sync(work)

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run `work` in a READ COMMITTED transaction."""
        with translate_database_errors(self._url):
            async with self._engine.begin() as connection:
                return await connection.run_sync(work)

    async def write_serializable(self, work: Callable[[Connection], T]) -> T:
        """Run `work` in a SERIALIZABLE transaction, retrying on conflicts with other processes.

        Raises:
            StoreUnavailable: All 20 attempts conflicted.
        """
        with translate_database_errors(self._url):
            async with self._serializable_lock:
                for attempt in range(MAX_TRANSACTION_ATTEMPTS):
                    try:
                        async with self._serializable.begin() as connection:
                            return await connection.run_sync(work)
                    except DBAPIError as error:
                        if get_sqlstate(error) not in _CONFLICT_SQLSTATES:
                            raise
                    await asyncio.sleep(min(0.1, 0.002 * 2**attempt))
        raise StoreUnavailable(
            f"A transaction conflicted with concurrent transactions {MAX_TRANSACTION_ATTEMPTS} times in a row.",
            where=format_database_url(self._url),
            hint="Try again. If the problem persists, check the database for long-running transactions.",
        )

    async def write_durable(self, work: Callable[[Connection], T]) -> T:
        """Run `work` as a serializable write; by default, the server syncs every commit."""
        return await self.write_serializable(work)

    async def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Listen for the triggers' notifications, on a connection outside the pool."""
        pending: set[ChangeNotice] = set()
        woken = asyncio.Event()

        def add_notice(_connection: object, _pid: int, _channel: str, payload: str) -> None:
            kind, _, name = payload.partition(" ")
            if len(pending) <= MAX_BATCH_SIZE:
                pending.add(ChangeNotice(cast("SubjectKind", kind), name))
            woken.set()

        with translate_database_errors(self._url):
            async with self._unpooled.connect() as connection:
                driver: Any = (await connection.get_raw_connection()).driver_connection
                driver.add_termination_listener(lambda _connection: woken.set())
                await driver.add_listener(_CHANGES_CHANNEL, add_notice)
                yield None
                while True:
                    with suppress(TimeoutError):
                        async with asyncio.timeout(_WATCH_PING_INTERVAL_S):
                            await woken.wait()
                    woken.clear()
                    batch = frozenset(pending)
                    pending.clear()
                    if batch:
                        yield batch if len(batch) <= MAX_BATCH_SIZE else None
                    if not batch or driver.is_closed():
                        # A lost connection is otherwise as silent as an idle database.
                        await connection.exec_driver_sql("SELECT 1")

    async def aclose(self) -> None:
        """Dispose of the connection pool."""
        await self._engine.dispose()


def _ping_idle_connections(engine: Engine) -> None:
    """Ping a connection on checkout only if it has been idle.

    SQLAlchemy's `pool_pre_ping` pings before every transaction, which takes longer than most transactions.
    """

    def record_use(_connection: Any, record: Any) -> None:
        record.info["used_at"] = time.monotonic()

    def ping(connection: Any, record: Any, _proxy: Any) -> None:
        if time.monotonic() - record.info.get("used_at", time.monotonic()) < _PING_AFTER_IDLE_S:
            return
        try:
            engine.dialect.do_ping(connection)
        except engine.dialect.loaded_dbapi.Error as error:
            raise InvalidatePoolError from error

    event.listen(engine, "checkin", record_use)
    event.listen(engine, "checkout", ping)
