"""SQL storage of resource bindings."""

from sqlalchemy import Connection, Table, select

from iarnet.errors import AlreadyExists
from iarnet.models.component import EnvVar
from iarnet.models.firewall import FirewallRule, FirewallRuleSpec
from iarnet.models.resource_binding import BindingPhase, ResourceBinding, binding_not_found_error
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.store.apps import read_app
from iarnet.store.database import Database
from iarnet.store.firewall import add_rule
from iarnet.store.managed_resources import read_resource
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import firewall_rules, model_bindings, resource_bindings
from iarnet.store.traffic import increment_traffic_version

_BINDINGS = select(resource_bindings.c.binding)
_MODEL_BINDINGS = select(model_bindings.c.binding)
_RULES = select(firewall_rules.c.rule)


class SqlResourceBindingRepository:
    """SQL implementation of `ResourceBindingRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def add(self, binding: ResourceBinding, *, replace: bool = False) -> ResourceBinding:
        """Check the resource and its other bindings, and insert the rows in one serializable transaction."""
        return await self._database.write_serializable(lambda connection: _add(connection, binding, replace))

    async def list_bindings(self, app: str | None = None, resource: str | None = None) -> list[ResourceBinding]:
        """Read the bindings."""
        return await self._database.read(lambda connection: _list(connection, app, resource))

    async def set_phase(self, app: str, resource: str, phase: BindingPhase) -> None:
        """Read and write the row in one serializable transaction."""

        def work(connection: Connection) -> None:
            if not (found := _list(connection, app, resource)):
                raise binding_not_found_error(app, resource)
            _write(connection, found[0].model_copy(update={"phase": phase}))

        await self._database.write_serializable(work)

    async def set_read_address(self, app: str, resource: str, env: tuple[EnvVar, ...], port: int | None) -> None:
        """Read the row, and write it and its rules in one serializable transaction."""

        def work(connection: Connection) -> None:
            for binding in _list(connection, app, resource):
                _write_with_rules(connection, binding.model_copy(update={"env": env, "read_port": port}))

        await self._database.write_serializable(work)

    async def delete_unused_rules(self, resource: str) -> None:
        """Compare the rules with the bindings and delete some in one serializable transaction."""
        await self._database.write_serializable(lambda connection: _delete_unused_rules(connection, resource))

    async def delete(self, app: str, resource: str) -> None:
        """Delete the binding and its rules in one transaction."""

        def work(connection: Connection) -> None:
            increment_traffic_version(connection)
            for binding in _list(connection, app, resource):
                delete_rows(connection, _get_table(binding), app=app, resource=resource)
            _delete_unused_rules(connection, resource, app)

        await self._database.write(work)


def _list(connection: Connection, app: str | None, resource: str | None) -> list[ResourceBinding]:
    found: list[ResourceBinding] = [*select_rows(connection, _BINDINGS, app=app, resource=resource).scalars()]
    found += select_rows(connection, _MODEL_BINDINGS, app=app, resource=resource).scalars()
    return sorted(found, key=lambda binding: (binding.app, binding.resource))


def _add(connection: Connection, binding: ResourceBinding, replace: bool) -> ResourceBinding:
    increment_traffic_version(connection)
    app, name = binding.app, binding.resource
    read_app(connection, app)
    if not binding.model:
        read_resource(connection, name).require_bindable(app)
    others = [each for each in _list(connection, None, name) if not (replace and each.app == app)]
    if existing := next((each for each in others if each.app == app), None):
        if existing.model_copy(update={"access_port": None, "read_access_port": None}) == binding:
            return existing
        hint = f"To change the binding, first run `iarnet resources unbind -a {app} {name}`."
        raise AlreadyExists(f"{binding.title} is already bound to {app}.", where=name, hint=hint)
    for other in others:
        binding.require_compatible(other)
    return _write_with_rules(connection, binding)


def _write_with_rules(connection: Connection, binding: ResourceBinding) -> ResourceBinding:
    def open_port(port: int | None) -> int | None:
        return add_rule(connection, _build_rule(binding, port), replace=True).access_port if port else None

    ports = {"access_port": open_port(binding.port), "read_access_port": open_port(binding.read_port)}
    _write(connection, binding := binding.model_copy(update=ports))
    return binding


def _delete_unused_rules(connection: Connection, resource: str, app: str | None = None) -> None:
    increment_traffic_version(connection)
    used = {(each.app, port) for each in _list(connection, app, resource) for port in (each.port, each.read_port)}
    for rule in select_rows(connection, _RULES, app=resource, source_app=app).scalars().all():
        if rule.is_binding and (rule.source_app, rule.port) not in used:
            delete_rows(connection, firewall_rules, app=resource, id=rule.id)


def _build_rule(binding: ResourceBinding, port: int) -> FirewallRule:
    spec = FirewallRuleSpec(kind="allow-app", source_app=binding.app, component=RESOURCE_COMPONENT, port=port)
    origin = binding.model_dump(include={"created_at", "created_by"})
    return FirewallRule(**dict(spec), **origin, id=spec.derive_id(), app=binding.resource, is_binding=True)


def _write(connection: Connection, binding: ResourceBinding) -> None:
    key = {"app": binding.app, "resource": binding.resource}
    upsert_row(connection, _get_table(binding), key, {"binding": binding})


def _get_table(binding: ResourceBinding) -> Table:
    return model_bindings if binding.model else resource_bindings
