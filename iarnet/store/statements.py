"""Cached SQL statements, because SQLAlchemy takes longer to build a statement than to execute it.

Queries and conditions are cache keys, so callers must pass constants.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from sqlalchemy import ColumnElement, Connection, Delete, Result, Select, Table, bindparam, delete

from iarnet.store.database import DIALECT_INSERT_OPTION


def select_rows(
    connection: Connection, query: Select[Any], parameters: Mapping[str, Any] | None = None, /, **columns: Any
) -> Result[*tuple[Any, ...]]:
    """Execute `query` with its `parameters`, filtered by equality on `columns`. None matches any value."""
    filters = _without_none(columns)
    return connection.execute(_build_select(query, *filters), {**(parameters or {}), **filters})


def delete_rows(connection: Connection, table: Table, **columns: Any) -> bool:
    """Delete the rows that match `columns`, and return whether there were any. None matches any value."""
    filters = _without_none(columns)
    return connection.execute(_build_delete(table, *filters), filters).rowcount > 0


def upsert_row(
    connection: Connection,
    table: Table,
    key: dict[str, Any],
    values: dict[str, Any],
    where: ColumnElement[bool] | None = None,
) -> bool:
    """Insert a row or update the one with this key, and return whether a row was written.

    `where` restricts the update. It can compare the existing row with `on_conflict_excluded_columns(table)`.
    """
    statement = _build_upsert(_dialect_insert(connection), table, tuple(key), tuple(values), where)
    return connection.execute(statement, key | values).rowcount > 0


def insert_if_absent(connection: Connection, table: Table, values: dict[str, Any]) -> None:
    """Insert a row unless its key already exists."""
    connection.execute(_build_insert_if_absent(_dialect_insert(connection), table), values)


def on_conflict_excluded_columns(table: Table) -> Any:
    """Return the columns of the proposed row in an ON CONFLICT clause."""
    return table.alias("excluded").c


def _without_none(columns: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in columns.items() if value is not None}


@lru_cache
def _build_select(query: Select[Any], *columns: str) -> Select[Any]:
    table = query.get_final_froms()[0]
    return query.where(*(table.c[name] == bindparam(name) for name in columns))


@lru_cache
def _build_delete(table: Table, *columns: str) -> Delete:
    return delete(table).where(*(table.c[name] == bindparam(name) for name in columns))


def _dialect_insert(connection: Connection) -> Any:
    return connection.get_execution_options()[DIALECT_INSERT_OPTION]


@lru_cache
def _build_upsert(
    insert: Any, table: Table, key: tuple[str, ...], values: tuple[str, ...], where: ColumnElement[bool] | None
) -> Any:
    new = on_conflict_excluded_columns(table)
    change = {name: new[name] for name in values}
    return insert(table).on_conflict_do_update(index_elements=key, set_=change, where=where)


@lru_cache
def _build_insert_if_absent(insert: Any, table: Table) -> Any:
    return insert(table).on_conflict_do_nothing()
