"""SQL storage of control records, and the transactions that move an application into and out of this store."""

from datetime import datetime

from sqlalchemy import Connection, select

from iarnet.errors import AlreadyExists
from iarnet.models.control import AppState, ControlEntry
from iarnet.models.deployment import Deployment
from iarnet.models.lease import Lease
from iarnet.models.plan import Plan
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.store import tables
from iarnet.store.app_names import claim_app_name
from iarnet.store.apps import delete_app, find_app, insert_app
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.ledger import import_lease
from iarnet.store.managed_resources import detach_preview_resources, find_resource
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows, upsert_row
from iarnet.store.traffic import increment_traffic_version
from iarnet.store.volumes import record_volumes

_ENTRIES = select(tables.app_controls.c.entry).order_by(tables.app_controls.c.app, tables.app_controls.c.origin_id)
_LEASE_HOLDER = select(tables.leases.c.app)


class SqlControlRepository:
    """SQL implementation of `ControlRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def save(self, entry: ControlEntry) -> None:
        """Upsert an entry by application and origin. Other nodes rely on it, so it must outlast a power loss."""
        await self._database.write_durable(lambda connection: _save(connection, entry))

    async def delete(self, origin_id: str, app: str) -> None:
        """Delete an entry's row."""
        await self._database.write(lambda c: delete_rows(c, tables.app_controls, app=app, origin_id=origin_id))

    async def list(self, app: str | None = None) -> list[ControlEntry]:
        """Read the entries, ordered by application and origin."""
        return await self._database.read(lambda connection: [*select_rows(connection, _ENTRIES, app=app).scalars()])

    async def import_app(
        self, entry: ControlEntry, state: AppState, deployment: Deployment, project: str = DEFAULT_PROJECT
    ) -> None:
        """Insert all rows in one serializable transaction."""
        now = self._clock()

        def work(connection: Connection) -> None:
            increment_traffic_version(connection)
            claim_app_name(connection, state.app.name, project, now)
            _insert_resource(connection, state, project)
            _insert_app(connection, state, deployment)
            _insert_instances(connection, state, now)
            _insert_traffic(connection, state)
            _save(connection, entry)

        await self._database.write_serializable(work)

    async def remove_app(self, app: str) -> None:
        """Delete the application's rows, and those of its volumes and its resource, in one transaction."""

        def work(connection: Connection) -> None:
            detach_preview_resources(connection, app)  # an adopted preview has not ended
            delete_app(connection, app, self._clock())
            delete_rows(connection, tables.volumes, app=app)
            delete_rows(connection, tables.resource_bindings, resource=app)
            delete_rows(connection, tables.managed_resources, name=app)

        await self._database.write(work)


def _save(connection: Connection, entry: ControlEntry) -> None:
    key = {"app": entry.claim.app, "origin_id": entry.claim.origin_id}
    upsert_row(connection, tables.app_controls, key, {"entry": entry})


def _insert_resource(connection: Connection, state: AppState, project: str) -> None:
    name = state.app.name
    if find_resource(connection, name):
        raise _conflict_error(name, f"a resource named {name}")
    if state.resource:
        resource = state.resource.model_copy(update={"project": project})
        connection.execute(
            tables.managed_resources.insert(), {"name": name, "project": project, "resource": resource}
        )


def _insert_app(connection: Connection, state: AppState, deployment: Deployment) -> None:
    app, revision = state.app, state.revision
    if find_app(connection, app.name):
        raise _conflict_error(app.name, f"an application named {app.name}")
    insert_app(connection, app, deployment.started_at)
    plan = Plan(app=app.name, revision=app.revision, cause=deployment.cause, entry_providers=state.entry_providers)
    connection.execute(tables.deployments.insert(), {**dict(deployment), "plan": plan})
    connection.execute(tables.revisions.insert(), {"app": app.name, "number": revision.number, "revision": revision})
    for source in state.sources:
        values = {"app": app.name, "commit": source.commit, "source": source, "fetched_at": source.fetched_at}
        insert_if_absent(connection, tables.sources, values | {"is_edit": source.edit is not None})
    for each in (provider.state for provider in state.providers):
        values = {"state": each, "seen_at": each.seen_at}
        upsert_row(connection, tables.provider_states, {"id": each.info.id}, values)


def _insert_instances(connection: Connection, state: AppState, now: datetime) -> None:
    app = state.app.name
    for spec, instance in ((each.spec, each.instance) for each in state.instances):
        if select_rows(connection, _LEASE_HOLDER, id=spec.name).scalar() not in (None, app):
            raise _conflict_error(app, f"an instance named {spec.name}")
        where = {"app": app, "provider_id": instance.provider_id, "epoch": spec.epoch}
        values = {"name": spec.name, "spec": spec, "instance": instance, "intended_at": now}
        connection.execute(tables.instances.insert(), where | values)
        lease = {"component": spec.component, "instance": spec.name, "state": "active", "resources": spec.resources}
        lease["bandwidth_bps"] = spec.container.bandwidth_bps
        lease["cpu_limit_millis"] = spec.container.cpu_limit_millis
        import_lease(connection, Lease.model_validate({"id": spec.name} | where | lease), now)
    for port in state.ports:
        insert_if_absent(connection, tables.ports, {"app": app, **dict(port)})
    record_volumes(connection, state.volumes)


def _insert_traffic(connection: Connection, state: AppState) -> None:
    app = state.app.name
    for service in state.services:
        values = {"provider_id": service.provider_id, "name": service.name, "app": app, "service": service}
        connection.execute(tables.services.insert(), values)
    for endpoint in state.endpoints:
        where = {"instance": endpoint.instance, "provider_id": endpoint.provider_id, "app": app}
        connection.execute(tables.endpoints.insert(), where | {"component": endpoint.component, "endpoint": endpoint})
    if state.mesh:
        connection.execute(tables.app_meshes.insert(), {"app": app, "mesh": state.mesh})


def _conflict_error(app: str, what: str) -> AlreadyExists:
    hint = f"Delete it first, or adopt {app} on another admin node."
    return AlreadyExists(f"This node already has {what}.", where=app, hint=hint)
