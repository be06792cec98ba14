"""Statements on the links of environments, which run in the transactions that change their applications."""

from datetime import datetime, timedelta

from sqlalchemy import Connection, select, update

from iarnet.models.app import AppOverrides
from iarnet.models.environment import MAX_PREVIEW_TTL_S, Environment
from iarnet.planning.inheritance import inherit_overrides
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import apps, environments

_ENVIRONMENTS = select(environments.c.environment)
_OVERRIDES = select(apps.c.settings)


def find_environment(connection: Connection, app: str) -> Environment | None:
    """Return the link of an application, or None."""
    found: Environment | None = select_rows(connection, _ENVIRONMENTS, app=app).scalar()
    return found


def list_environments(
    connection: Connection, base: str | None = None, parent: str | None = None
) -> list[Environment]:
    """Return the links with this base and parent, ordered by application. None matches any."""
    found: list[Environment] = [*select_rows(connection, _ENVIRONMENTS, base=base, parent=parent).scalars()]
    return sorted(found, key=lambda environment: environment.app)


def write_environment(connection: Connection, environment: Environment) -> None:
    """Insert or replace a link. Without a parent it is not listed under its base, whose name may be reused."""
    parent = environment.parent
    values = {"base": parent and environment.base, "parent": parent, "environment": environment}
    upsert_row(connection, environments, {"app": environment.app}, values)


def update_inherited_overrides(connection: Connection, app: str) -> None:
    """Update the inherited overrides of an application, and of all that inherit from it."""
    environment = find_environment(connection, app)
    if environment and environment.parent:
        parent = _read_overrides(connection, environment.parent)
        _write_overrides(connection, app, inherit_overrides(_read_overrides(connection, app), parent, environment))
    for child in list_environments(connection, parent=app):
        update_inherited_overrides(connection, child.app)


def detach_environments(connection: Connection, app: str, now: datetime) -> None:
    """Unlink the environments that depend on an application which is being deleted, and let its previews expire."""
    dependents = [*list_environments(connection, base=app), *list_environments(connection, parent=app)]
    for each in {each.app: each for each in dependents}.values():
        if each.preview:
            expired = each.preview.model_copy(update={"expires_at": now})
            write_environment(connection, each.model_copy(update={"parent": None, "preview": expired}))
        else:
            delete_rows(connection, environments, app=each.app)
            kept = _read_overrides(connection, each.app).model_copy(update={"inherited": ()})
            _write_overrides(connection, each.app, kept)


def renew_restored_previews(connection: Connection, now: datetime) -> None:
    """Give every preview the longest TTL, which outlasts any extension or new preview that the backup lacks."""
    renewal = {"expires_at": now + timedelta(seconds=MAX_PREVIEW_TTL_S), "is_deleting": False}
    for each in list_environments(connection):
        if each.preview:
            write_environment(
                connection, each.model_copy(update={"preview": each.preview.model_copy(update=renewal)})
            )


def _read_overrides(connection: Connection, app: str) -> AppOverrides:
    found: AppOverrides = select_rows(connection, _OVERRIDES, name=app).scalar_one()
    return found


def _write_overrides(connection: Connection, app: str, overrides: AppOverrides) -> None:
    connection.execute(update(apps).where(apps.c.name == app).values(settings=overrides))
