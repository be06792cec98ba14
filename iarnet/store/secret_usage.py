"""SQL queries for whose output a secret can appear in (decision 0267)."""

from collections.abc import Sequence
from datetime import datetime
from functools import cache, partial
from typing import Any

from sqlalchemy import ColumnElement, Connection, LargeBinary, Row, func, select, true

from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.variables import format_secret_reference, is_variable_secret
from iarnet.scheduling.queue.task_lifecycle import list_task_secrets
from iarnet.secrets.base import (
    HEADER_BYTES,
    NO_OWNER,
    NODE_OWNER,
    RETIRED_SECRET_PREFIX,
    SecretRow,
    app_secret_prefix,
    find_secret_app,
    is_node_secret,
    split_secret_name,
)
from iarnet.store import tables
from iarnet.store.app_names import filter_by_app_project, find_app_project
from iarnet.store.database import Database
from iarnet.store.secrets import has_secret_prefix
from iarnet.store.statements import select_rows

_secret, _instance, _deployment = tables.secrets.c, tables.instances.c, tables.deployments.c
_ROWS = select(_secret.name, func.substr(_secret.sealed, 1, HEADER_BYTES, type_=LargeBinary), _secret.written_at)
_SPECS = select(_instance.spec, _instance.intended_at)
_DOMAIN_APPS = select(tables.domains.c.app)
_REGISTRATIONS = select(tables.registrations.c.registration)
_OPEN_TASKS = select(tables.tasks.c.task).where(tables.tasks.c.finished_at.is_(None))
_OLDEST_DEPLOYMENT = select(func.min(_deployment.started_at)).where(_deployment.status == "running")


class SqlSecretUsage:
    """SQL implementation of `SecretUsage`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def find_owner(self, name: str) -> str:
        """Derive the owner from the name, and from what that refers to."""
        return await self._database.read(lambda connection: _find_owner(connection, name))

    async def list_rows(self) -> list[SecretRow]:
        """Read the headers of all rows."""
        return await self._database.read(lambda connection: _list_rows(connection, true()))

    async def list_app_rows(self, app: str, instance: str = "") -> tuple[str | None, list[SecretRow]]:
        """Read the project, and the rows below the application or named by the specs of its instances."""

        def work(connection: Connection) -> tuple[str | None, list[SecretRow]]:
            specs = select_rows(connection, _SPECS, app=app, **({"name": instance} if instance else {})).scalars()
            versions = {each for spec in specs for each in spec.secret_versions.items()}
            rows = _list_rows(connection, _secret.name.in_([f"{name}/" for name, _ in versions])) if versions else []
            outdated = {name for name, _ in versions - {(row.name, row.version) for row in rows}}
            own = app_secret_prefix(app)
            for parent in (own, *(f"{RETIRED_SECRET_PREFIX}/{name}" for name in (own, *outdated))):
                rows += _list_rows(connection, _is_below(connection, parent))
            return find_app_project(connection, app), rows

        return await self._database.read(work)

    async def list_unused_rows(self, retired_before: datetime) -> list[SecretRow]:
        """Compare the retired rows with instances, unfinished tasks and running deployments."""

        def work(connection: Connection) -> list[SecretRow]:
            is_due = has_secret_prefix(f"{RETIRED_SECRET_PREFIX}/") & (_secret.written_at < retired_before)
            if not (rows := _list_rows(connection, is_due)):
                return []
            instances = connection.execute(_SPECS).all()
            find_users = cache(partial(_select_users, instances))
            find_oldest_run = cache(partial(_find_oldest_run, connection))
            return [
                row
                for row in rows
                if not any(_may_have_received(each, row) for each in find_users(row.name))
                and not ((started := find_oldest_run(row.name)) and started <= row.written_at)
            ]

        return await self._database.read(work)


def _list_rows(connection: Connection, condition: ColumnElement[bool]) -> list[SecretRow]:
    return [SecretRow(*row) for row in connection.execute(_ROWS.where(condition))]


def _is_below(connection: Connection, parent: str) -> ColumnElement[bool]:
    """Match through the index where names are sorted by their bytes. On PostgreSQL, that depends on the locale."""
    if connection.dialect.name == "sqlite":
        return (_secret.name >= f"{parent}/") & (_secret.name < f"{parent}0")
    return has_secret_prefix(f"{parent}/")


def _find_owner(connection: Connection, name: str) -> str:
    """Count whatever a project can write as that project's, even if only the node can read it."""
    kind, key, *_ = (*name.split("/"), "")
    if kind == "tls":
        domain = select_rows(connection, _DOMAIN_APPS, host=key).first()
        if domain and not domain.app:
            return NODE_OWNER
        kind, key = "apps", domain.app if domain else ""
    if kind in ("apps", "@webhooks"):
        return find_app_project(connection, key) or NO_OWNER
    if kind in ("@alerts", "@backups"):
        return NODE_OWNER if key.startswith("@") else key
    if kind == "leases":
        return NO_OWNER
    if (project := split_secret_name(name)[0]) == DEFAULT_PROJECT and is_node_secret(name):
        return NODE_OWNER
    is_providers = any(name in each.secrets.values() for each in connection.scalars(_REGISTRATIONS))
    return NODE_OWNER if is_providers else project


def _select_users(instances: Sequence[Row[Any, Any]], name: str) -> list[Row[Any, Any]]:
    app = find_secret_app(name)
    return [each for each in instances if each.spec.app == app or name in each.spec.secret_versions]


def _may_have_received(instance: Row[Any, Any], row: SecretRow) -> bool:
    """Check the spec too, because a deployment that adopts an instance records its intent again."""
    if instance.intended_at <= row.written_at or instance.spec.secret_versions.get(row.name) == row.version:
        return True
    reference = format_secret_reference(row.name.rpartition("/")[2])
    return is_variable_secret(row.name) and reference in instance.spec.model_dump_json()


def _find_oldest_run(connection: Connection, name: str) -> datetime | None:
    """Return the start of the oldest unfinished task, job or deployment that may use a secret."""
    project = _find_owner(connection, name)
    tasks = select_rows(connection, _OPEN_TASKS, project=project).scalars()
    times = [task.created_at for task in tasks if task.job or name in list_task_secrets(task).values()]
    times.append(connection.scalar(filter_by_app_project(_OLDEST_DEPLOYMENT, _deployment.app, frozenset({project}))))
    return min(filter(None, times), default=None)
