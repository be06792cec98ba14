"""Transactions with the same guarantees on SQLite and PostgreSQL.

A transaction is a synchronous function of a connection, so it cannot await anything but the database. SQLite runs it
on one thread, which is four times faster than a thread switch per statement, and PostgreSQL can retry it.
"""

from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import contextmanager
from typing import Protocol, TypeVar

from sqlalchemy import URL, Connection
from sqlalchemy.exc import DBAPIError, IntegrityError, InterfaceError, OperationalError
from sqlalchemy.exc import TimeoutError as PoolTimeout

from iarnet.errors import NotFound, StoreUnavailable
from iarnet.models.change_notice import ChangeBatch

T = TypeVar("T")

_FOREIGN_KEY_VIOLATION = "23503"
_OUTAGE_SQLSTATE_CLASSES = {"08", "28", "3D", "53", "57", "58"}
"""SQLSTATE classes: connection, authorization, unknown database, resources, shutdown and system error."""
_TRANSIENT_SQLSTATES = {"25006", "40P01", "55P03"}
"""read_only_sql_transaction (as during a failover), deadlock_detected and lock_not_available."""
_SQLITE_CORRUPTION_ERRORS = {"SQLITE_NOTADB", "SQLITE_CORRUPT"}


DIALECT_INSERT_OPTION = "insert"
"""Execution option that holds the dialect's `insert`, which supports ON CONFLICT."""


class Database(Protocol):
    """Runs each call as one transaction, which is rolled back if `work` raises.

    All methods raise `StoreUnavailable` if the database does not respond, and `NotFound` if a row references a
    deleted app.
    """

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction."""

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run a write transaction with at least READ COMMITTED isolation."""

    async def write_serializable(self, work: Callable[[Connection], T]) -> T:
        """Run a serializable write transaction. `work` may be retried from the start."""
        ...

    async def write_durable(self, work: Callable[[Connection], T]) -> T:
        """Like `write_serializable`, but return only once a power loss cannot undo the transaction."""
        ...

    def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Yield None once the watch is established, then the subjects of the writes that any process commits."""
        ...

    async def aclose(self) -> None:
        """Close all connections."""


@contextmanager
def translate_database_errors(url: URL) -> Iterator[None]:
    """Translate driver errors into `NotFound` and `StoreUnavailable`."""
    try:
        yield
    except IntegrityError as error:
        if get_sqlstate(error) != _FOREIGN_KEY_VIOLATION and "FOREIGN KEY" not in str(error.orig):
            raise
        raise NotFound(
            "The app no longer exists.", hint="It was deleted during this operation. Import it again."
        ) from error
    except (OperationalError, InterfaceError, PoolTimeout, OSError) as error:
        raise _unavailable_error(url, error) from error
    except DBAPIError as error:
        if not _is_outage(error):
            raise
        raise _unavailable_error(url, error) from error


def get_sqlstate(error: DBAPIError) -> str | None:
    """Return PostgreSQL's five-character error code, or None."""
    return getattr(error.orig, "sqlstate", None)


def format_database_url(url: URL) -> str:
    """Format a database URL with its password masked."""
    return url.render_as_string(hide_password=True)


def _is_outage(error: DBAPIError) -> bool:
    """Return whether the database itself failed, rather than the statement."""
    code = (get_sqlstate(error) or "")[:2]
    return (
        error.connection_invalidated
        or get_sqlstate(error) in _TRANSIENT_SQLSTATES
        or code in _OUTAGE_SQLSTATE_CLASSES
        or getattr(error.orig, "sqlite_errorname", "") in _SQLITE_CORRUPTION_ERRORS
    )


def _unavailable_error(url: URL, error: Exception) -> StoreUnavailable:
    cause = error.orig if isinstance(error, DBAPIError) else error
    return StoreUnavailable(
        f"The database is unavailable: {cause}",
        where=format_database_url(url),
        hint="Check that it accepts writes, that its disk is not full, and that no other process holds a lock.",
    )
