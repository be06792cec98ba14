"""SQL storage of the service registry."""

import json
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import TypeVar

from sqlalchemy import Connection, delete, func, select

from iarnet.errors import Conflict
from iarnet.models.project import ProjectFilter
from iarnet.models.service_registry import (
    KEPT_CONFIG_VERSIONS,
    MAX_EXTERNAL_SERVICES,
    ServiceConfig,
    ServiceConfigUpdate,
    ServiceId,
    ServiceRegistration,
    service_not_found_error,
)
from iarnet.store.app_names import filter_by_project, find_app_project, require_project
from iarnet.store.database import Database
from iarnet.store.managed_resources import find_resource
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import change_log, service_configs, service_keys, service_registrations

T = TypeVar("T")

_config = service_configs.c
_REGISTRATIONS = select(service_registrations.c.registration)
_NAMES = select(service_registrations.c.name)
_CONFIGS = select(_config.config).order_by(_config.version.desc())
_NEWEST_CONFIG = _CONFIGS.limit(1)
_VERSIONS = select(_config.project, _config.name, func.max(_config.version)).group_by(_config.project, _config.name)
_SALTS = select(service_keys.c.project, service_keys.c.name, service_keys.c.salt)


class SqlServiceRepository:
    """SQL implementation of `ServiceRepository`. All of its writes are serializable."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def register(self, registration: ServiceRegistration) -> None:
        """Check the limit and upsert the row."""
        await self._write(registration.project, lambda connection: _register(connection, registration))

    async def renew(self, service: ServiceId, now: datetime) -> None:
        """Move the row's expiry."""

        def work(connection: Connection) -> None:
            if (found := _find_registration(connection, service)) is None:
                raise service_not_found_error(service.name)
            if found.spec.ttl_s is None:
                hint = "It never expires. To give it a TTL, register it again with `--ttl`."
                raise Conflict(f"Service {service.name!r} has no TTL.", where=service.name, hint=hint)
            renewed = found.model_copy(update={"expires_at": now + timedelta(seconds=found.spec.ttl_s)})
            upsert_row(connection, service_registrations, service._asdict(), {"registration": renewed})

        await self._write(service.project, work)

    async def deregister(self, service: ServiceId) -> None:
        """Delete the row, the configuration and the key."""

        def work(connection: Connection) -> None:
            if not delete_rows(connection, service_registrations, **service._asdict()):
                raise service_not_found_error(service.name)
            _delete_config_and_key(connection, service)

        await self._write(service.project, work)

    async def list_registrations(self, projects: ProjectFilter = None) -> list[ServiceRegistration]:
        """Read the registrations."""
        query = filter_by_project(_REGISTRATIONS, service_registrations.c.project, projects)
        return await self._database.read(lambda connection: [*connection.scalars(query)])

    async def find_registration(self, service: ServiceId) -> ServiceRegistration | None:
        """Read one registration."""
        return await self._database.read(lambda connection: _find_registration(connection, service))

    async def append_config(
        self, service: ServiceId, update: ServiceConfigUpdate, *, actor: str, now: datetime
    ) -> ServiceConfig:
        """Compare with the newest version, insert the next one, and delete the oldest."""

        def work(connection: Connection) -> ServiceConfig:
            key = service._asdict()
            newest: ServiceConfig = select_rows(connection, _NEWEST_CONFIG, **key).scalar() or ServiceConfig()
            if update.expected_version not in (None, newest.version):
                raise Conflict(
                    f"The newest version is {newest.version}, not {update.expected_version}.",
                    where="expected_version",
                    hint="Read it again, and apply your change to that version.",
                )
            # Compared as JSON, because 1 equals True in Python.
            if json.dumps(update.values, sort_keys=True) == json.dumps(newest.values, sort_keys=True):
                return newest
            config = ServiceConfig(version=newest.version + 1, values=update.values, actor=actor, created_at=now)
            row = key | _read_owner(connection, service) | {"version": config.version, "config": config}
            connection.execute(service_configs.insert(), row)
            outdated = delete(service_configs).where(_config.version <= config.version - KEPT_CONFIG_VERSIONS)
            connection.execute(outdated.filter_by(**key))
            return config

        return await self._write(service.project, work)

    async def list_configs(
        self, service: ServiceId, *, after: int = 0, limit: int | None = None
    ) -> list[ServiceConfig]:
        """Read the versions."""
        query = _CONFIGS.filter_by(**service._asdict()).where(_config.version > after).limit(limit)
        return await self._database.read(lambda connection: [*connection.scalars(query)])

    async def map_config_versions(self, projects: ProjectFilter = None) -> dict[ServiceId, int]:
        """Read the highest version of each service."""
        query = filter_by_project(_VERSIONS, _config.project, projects)
        return await self._database.read(lambda c: {ServiceId(p, name): v for p, name, v in c.execute(query)})

    async def set_key_salt(self, service: ServiceId, salt: str | None) -> None:
        """Upsert or delete the key's row."""

        def work(connection: Connection) -> None:
            if salt is None:
                delete_rows(connection, service_keys, **service._asdict())
            else:
                values = _read_owner(connection, service) | {"salt": salt}
                upsert_row(connection, service_keys, service._asdict(), values)

        await self._write(service.project, work)

    async def map_key_salts(self) -> dict[ServiceId, str]:
        """Read all salts."""
        return await self._database.read(lambda c: {ServiceId(p, name): salt for p, name, salt in c.execute(_SALTS)})

    async def announce(self, project: str) -> None:
        """Write only the notice."""
        await self._write(project, lambda _: None)

    async def _write(self, project: str, work: Callable[[Connection], T]) -> T:
        def announced(connection: Connection) -> T:
            # Not a trigger, because health and expiry change a service without changing a row.
            if connection.dialect.name == "sqlite":
                connection.execute(change_log.insert(), {"kind": "service", "name": project})
            else:
                connection.execute(select(func.pg_notify("iarnet_changes", f"service {project}")))
            return work(connection)

        return await self._database.write_serializable(announced)


def _register(connection: Connection, registration: ServiceRegistration) -> None:
    service = ServiceId(registration.project, registration.name)
    require_project(connection, service.project)
    if _find_registration(connection, service) is None:
        if len(select_rows(connection, _NAMES, project=service.project).all()) >= MAX_EXTERNAL_SERVICES:
            message = f"Project {service.project} has reached the limit of {MAX_EXTERNAL_SERVICES} external services."
            raise Conflict(message, where=service.name, hint="Remove one with `iarnet services rm`.")
        # A service that was removed from the configuration file may have left them.
        _delete_config_and_key(connection, service)
    upsert_row(connection, service_registrations, service._asdict(), {"registration": registration})


def _find_registration(connection: Connection, service: ServiceId) -> ServiceRegistration | None:
    found: ServiceRegistration | None = select_rows(connection, _REGISTRATIONS, **service._asdict()).scalar()
    return found


def _delete_config_and_key(connection: Connection, service: ServiceId) -> None:
    for table in (service_configs, service_keys):
        delete_rows(connection, table, **service._asdict())


def _read_owner(connection: Connection, service: ServiceId) -> dict[str, str | None]:
    """Return the foreign keys that delete a row with what is behind its service. Raises `NotFound`."""
    require_project(connection, service.project)
    if service.owner and find_app_project(connection, service.owner) != service.project:
        raise service_not_found_error(service.name)
    if service.owner and find_resource(connection, service.owner):
        return {"app": None, "resource": service.owner}
    return {"app": service.owner, "resource": None}
