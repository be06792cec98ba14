"""The steps of `iarnet node migrate` that use the databases and Temporal; see decision 0345."""

from contextlib import aclosing
from functools import partial
from pathlib import Path

from sqlalchemy import URL, make_url
from sqlalchemy.exc import ArgumentError, DBAPIError

from iarnet.config.settings import Settings
from iarnet.errors import Conflict, InvalidConfig, InvalidInput, NotFound, StoreUnavailable
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.store.base import Clock
from iarnet.store.database import format_database_url
from iarnet.store.factory import MIGRATED_SUFFIX, open_database
from iarnet.store.schema_upgrade import HEAD_REVISION, read_schema_revision
from iarnet.store.snapshots import copy_store, find_owner, prepare_copy
from iarnet.store.sql import SqlStore
from workers.temporal.client import connect_temporal


def locate_sqlite_file(settings: Settings) -> Path:
    """Return the file of a node on SQLite."""
    return Path(make_url(settings.database_url).database or "")


def parse_target_url(current: Settings, text: str) -> URL:
    """Parse the URL of the database to move to.

    Raises:
        InvalidInput: It is not that of a PostgreSQL database.
        Conflict: The node already uses another one.
    """
    try:
        url = make_url(text)
    except (ArgumentError, ValueError):
        url = None
    if url is None or url.get_backend_name() not in ("postgresql", "postgres"):
        hint = "Write postgresql://USER@HOST/NAME."
        raise InvalidInput("This is not the URL of a PostgreSQL database.", where="DATABASE_URL", hint=hint)
    used = make_url(current.database_url)
    if current.shares_store and (used.host, used.port, used.database) != (url.host, url.port, url.database):
        hint = "Move it with PostgreSQL's own tools, and then change database_url."
        raise Conflict(f"The store is already in {format_database_url(used)}.", where="DATABASE_URL", hint=hint)
    return url


async def check_targets(current: Settings, target: Settings) -> None:
    """Check that the node can move to the servers that are new in `target`, and create the schema and namespace.

    Raises:
        NotFound: No node has used the store.
        InvalidConfig: The node has not run with this version yet.
        Conflict: The database or the namespace is in use.
        StoreUnavailable: The database does not respond, or refuses the schema.
        PrerequisiteMissing: Temporal does not respond.
    """
    owner = await _find_current_owner(current)
    if not current.shares_store:
        async with aclosing(open_database(target.database_url)) as database:
            try:
                await database.write(partial(prepare_copy, owner=owner))
            except DBAPIError as error:
                raise _build_refusal(target, error) from None
    if target.temporal == current.temporal:
        return
    async with connect_temporal(target, target.node_name) as temporal:
        async for run in temporal.client.list_workflows("ExecutionStatus = 'Running'", limit=1):
            raise Conflict(
                f"Temporal's namespace {target.temporal.namespace} is in use: the workflow {run.id} is running.",
                where="temporal.namespace",
                hint="Choose a new one with `-o temporal.namespace=NAME`.",
            )


async def list_changing_apps(settings: Settings, clock: Clock) -> list[str]:
    """Return the applications with a deployment, move, backup or restore that a new Temporal would interrupt."""
    async with aclosing(SqlStore(open_database(settings.database_url), clock)) as store:
        apps = {app.name for app in await store.apps.list() if app.status in (*CHANGING_STATUSES, "importing")}
        apps |= {each.app for each in await store.deployments.list_running()}
        apps |= {each.app for each in await store.moves.list_moves(only_open=True)}
        apps |= {each.app for each in await store.backups.list_backups(status="running")}
        apps |= {each.app for each in await store.backups.list_restores(is_open=True)}
    return sorted(apps)


async def copy_to_postgresql(current: Settings, target: Settings) -> int:
    """Copy and verify the store of a stopped node in one transaction. See `copy_store`."""
    async with aclosing(open_database(target.database_url)) as database:
        try:
            return await database.write(partial(copy_store, file=locate_sqlite_file(current)))
        except DBAPIError as error:
            raise _build_refusal(target, error) from None


def retire_sqlite_file(file: Path) -> Path:
    """Rename the former store, so that no node starts with it by accident, and return its new path."""
    retired = file.with_name(file.name + MIGRATED_SUFFIX)
    for suffix in ("-wal", "-shm", ""):
        if (path := Path(f"{file}{suffix}")).exists():
            path.replace(f"{retired}{suffix}")
    return retired


async def _find_current_owner(settings: Settings) -> str:
    where, owner = format_database_url(make_url(settings.database_url)), None
    if settings.shares_store or locate_sqlite_file(settings).exists():
        async with aclosing(open_database(settings.database_url)) as database:
            owner, revision = await database.read(find_owner), await database.read(read_schema_revision)
        if owner and revision != HEAD_REVISION:
            hint = "Restart the node with this version of IARNet first."
            raise InvalidConfig("The store was written by another version.", where=where, hint=hint)
    if owner is None:
        raise NotFound("No node has used this store.", where=where, hint="Select one with --data-dir or --config.")
    return owner


def _build_refusal(target: Settings, error: DBAPIError) -> StoreUnavailable:
    # The error's own text has the statement's parameters.
    return StoreUnavailable(
        f"PostgreSQL refused the copy: {str(error.orig).splitlines()[0]}",
        where=format_database_url(make_url(target.database_url)),
        hint="Use a database with the encoding UTF8 that belongs to the URL's user. The node's store is unchanged.",
    )
