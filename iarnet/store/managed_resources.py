"""SQL storage of managed resources."""

from collections.abc import Callable

from sqlalchemy import Connection, select

from iarnet.errors import AlreadyExists, Conflict, InvalidInput
from iarnet.models.managed_resource import ManagedResource, resource_not_found_error
from iarnet.models.model_binding import is_reserved_for_models
from iarnet.models.project import ProjectFilter
from iarnet.models.workload import is_task_app, is_task_image_app
from iarnet.store.app_names import claim_app_name, filter_by_project
from iarnet.store.apps import explain_other_controller, find_app, require_not_adopted
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import managed_resources, resource_bindings

_BOUND_APPS = select(resource_bindings.c.app)
_RESOURCES = select(managed_resources.c.resource).order_by(managed_resources.c.name)


class SqlManagedResourceRepository:
    """SQL implementation of `ManagedResourceRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def create(self, resource: ManagedResource, take_from: ProjectFilter = frozenset()) -> None:
        """Claim the name and insert the row in one serializable transaction."""
        await self._database.write_serializable(lambda connection: _create(connection, resource, take_from))

    async def get(self, name: str) -> ManagedResource:
        """Read one resource, or raise `NotFound`."""
        return await self._database.read(lambda connection: read_resource(connection, name))

    async def find(self, name: str) -> ManagedResource | None:
        """Read one resource."""
        return await self._database.read(lambda connection: find_resource(connection, name))

    async def list_resources(self, projects: ProjectFilter = None) -> list[ManagedResource]:
        """Read the resources of the projects."""
        query = filter_by_project(_RESOURCES, managed_resources.c.project, projects)
        return await self._database.read(lambda connection: [*connection.scalars(query)])

    async def update(self, name: str, change: Callable[[ManagedResource], ManagedResource]) -> ManagedResource:
        """Read and write the row in one serializable transaction. An unchanged row is not written."""

        def work(connection: Connection) -> ManagedResource:
            current = read_resource(connection, name)
            return current if (changed := change(current)) == current else _write(connection, changed)

        return await self._database.write_serializable(work)

    async def begin_deletion(self, name: str) -> ManagedResource:
        """Check and mark the row in one serializable transaction."""

        def work(connection: Connection) -> ManagedResource:
            resource = read_resource(connection, name)
            if apps := sorted(select_rows(connection, _BOUND_APPS, resource=name).scalars()):
                hint = f"Unbind it first: `iarnet resources unbind -a {apps[0]} {name}`."
                raise Conflict(f"Resource {name} is bound to {', '.join(apps)}.", where=name, hint=hint)
            return _write(connection, resource.model_copy(update={"is_deleting": True}))

        return await self._database.write_serializable(work)

    async def delete(self, name: str) -> None:
        """Delete the row."""
        await self._database.write(lambda connection: delete_rows(connection, managed_resources, name=name))


def find_resource(connection: Connection, name: str) -> ManagedResource | None:
    """Return a resource, or None."""
    found: ManagedResource | None = select_rows(connection, _RESOURCES, name=name).scalar()
    return found


def read_resource(connection: Connection, name: str) -> ManagedResource:
    """Return a resource, or raise `NotFound`."""
    if resource := find_resource(connection, name):
        return resource
    raise explain_other_controller(connection, name) or resource_not_found_error(name)


def detach_preview_resources(connection: Connection, app: str) -> None:
    """Turn the resources of a preview into ordinary ones, which outlive its row."""
    for resource in connection.scalars(_RESOURCES).all():
        if resource.preview and resource.preview.app == app:
            _write(connection, resource.model_copy(update={"preview": None}))


def _create(connection: Connection, resource: ManagedResource, take_from: ProjectFilter) -> None:
    name, hint = resource.name, "Choose another name."
    if is_task_app(name) or is_task_image_app(name):
        raise InvalidInput(f"The name {name} is reserved for tasks.", where="name", hint=hint)
    if is_reserved_for_models(name):
        raise InvalidInput(f"The name {name} is reserved for models.", where="name", hint=hint)
    # First, so that a name of another project gets the same error whatever it names.
    claim_app_name(connection, name, resource.project, resource.created_at, take_from)
    if find_resource(connection, name):
        raise AlreadyExists(f"Resource {name!r} already exists.", where=name, hint=hint)
    if find_app(connection, name):
        raise AlreadyExists(f"The name {name} is already used by an application.", where=name, hint=hint)
    require_not_adopted(connection, name)
    _write(connection, resource)


def _write(connection: Connection, resource: ManagedResource) -> ManagedResource:
    values = {"project": resource.project, "resource": resource}
    upsert_row(connection, managed_resources, {"name": resource.name}, values)
    return resource
