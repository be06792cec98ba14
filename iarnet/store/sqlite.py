"""SQLite backend, for any number of processes on one host."""

import asyncio
import sqlite3
import time
from collections.abc import AsyncGenerator, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar

from sqlalchemy import URL, Connection, bindparam, create_engine, event, func, select
from sqlalchemy.dialects.sqlite import insert

from iarnet.models.change_notice import MAX_BATCH_SIZE, ChangeBatch, ChangeNotice
from iarnet.store.database import DIALECT_INSERT_OPTION, translate_database_errors
from iarnet.store.tables import change_log

T = TypeVar("T")

_READER_THREADS = 4
_BATCH_INTERVAL_S = 0.05
_POLL_INTERVAL_S = 5.0
_CHANGES_AFTER = select(change_log).where(change_log.c.id > bindparam("after")).order_by(change_log.c.id)


class SqliteDatabase:
    """`Database` on a SQLite file in WAL mode, in which readers do not wait for writers.

    This process's writes queue in order for a single thread, because SQLite's own busy handler polls with growing
    sleeps.
    """

    def __init__(self, url: URL, busy_timeout_s: float = 5.0) -> None:
        """Open the database. `busy_timeout_s` is how long a write waits for another process's write."""
        self._url = url
        self._busy_timeout_s = busy_timeout_s
        options = {"timeout": busy_timeout_s, "isolation_level": None, "check_same_thread": False}
        pool = {"pool_size": _READER_THREADS + 1, "max_overflow": 0}
        self._engine = create_engine(
            url, connect_args=options, execution_options={DIALECT_INSERT_OPTION: insert}, **pool
        )
        event.listen(self._engine, "connect", self._prepare)
        self._writer = ThreadPoolExecutor(1, thread_name_prefix="store-writer")
        self._readers = ThreadPoolExecutor(_READER_THREADS, thread_name_prefix="store-reader")
        self._watchers: set[Callable[[], object]] = set()

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run `work` on a reader thread, against a single snapshot."""

        def transaction() -> T:
            with translate_database_errors(self._url), self._engine.connect() as connection:
                connection.exec_driver_sql("BEGIN")
                return work(connection)

        return await asyncio.get_running_loop().run_in_executor(self._readers, transaction)

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run `work` on the writer thread. Once started, it completes even if the caller is cancelled."""
        return await self._write(work, "NORMAL")

    async def write_serializable(self, work: Callable[[Connection], T]) -> T:
        """Run `work` as an ordinary write; SQLite allows only one writer at a time."""
        return await self.write(work)

    async def write_durable(self, work: Callable[[Connection], T]) -> T:
        """Run `work` as a write that syncs the log, which otherwise only a checkpoint does."""
        return await self._write(work, "FULL")

    async def _write(self, work: Callable[[Connection], T], synchronous: str) -> T:
        def transaction() -> T:
            with translate_database_errors(self._url), self._engine.begin() as connection:
                if connection.info.get("synchronous", "NORMAL") != synchronous:
                    connection.exec_driver_sql(f"PRAGMA synchronous = {synchronous}")
                    connection.info["synchronous"] = synchronous
                # A deferred transaction fails if it meets another writer on its first write; an immediate one waits.
                connection.exec_driver_sql("BEGIN IMMEDIATE")
                result = work(connection)
            for wake in tuple(self._watchers):
                with suppress(RuntimeError):  # its event loop is closed
                    wake()
            return result

        return await asyncio.get_running_loop().run_in_executor(self._writer, transaction)

    async def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Read `change_log` after this process's writes, and poll it for the rare writes of others."""
        written = asyncio.Event()
        self._watchers.add(wake := partial(asyncio.get_running_loop().call_soon_threadsafe, written.set))
        try:
            after = await self.read(lambda connection: connection.scalar(select(func.max(change_log.c.id)))) or 0
            yield None
            while True:
                with suppress(TimeoutError):
                    async with asyncio.timeout(_POLL_INTERVAL_S):
                        await written.wait()
                await asyncio.sleep(_BATCH_INTERVAL_S)
                written.clear()
                after, batch = await self.read(partial(_read_changes, after=after))
                if batch != frozenset():
                    yield batch
        finally:
            self._watchers.remove(wake)

    async def aclose(self) -> None:
        """Wait for pending transactions and close the connections."""
        for threads in (self._writer, self._readers):
            await asyncio.to_thread(threads.shutdown)
        self._engine.dispose()

    def _prepare(self, connection: Any, _record: object) -> None:
        _switch_to_wal(connection, time.monotonic() + self._busy_timeout_s)
        for pragma in ("synchronous = NORMAL", "foreign_keys = ON"):
            connection.execute(f"PRAGMA {pragma}").close()


def _read_changes(connection: Connection, after: int) -> tuple[int, ChangeBatch]:
    """Return the newest ID in the log, and the changes after the ID `after`; None if some were pruned."""
    rows = connection.execute(_CHANGES_AFTER, {"after": after}).all()
    if not rows:
        return after, frozenset()
    batch = frozenset(ChangeNotice(row.kind, row.name) for row in rows)
    return rows[-1].id, batch if rows[0].id == after + 1 and len(batch) <= MAX_BATCH_SIZE else None


def _switch_to_wal(connection: Any, deadline: float) -> None:
    """Enable WAL mode, retrying while the file is busy: the busy timeout does not apply to this pragma."""
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL").close()
            return
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY or time.monotonic() > deadline:
                raise
        time.sleep(0.01)
