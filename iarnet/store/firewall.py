"""SQL storage of firewall rules and their states."""

from itertools import chain
from zlib import crc32

from sqlalchemy import Connection, bindparam, exists, or_, select

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.firewall import ACCESS_PORTS, MAX_RULES, FirewallRule, FirewallState
from iarnet.models.model_binding import MODELS_APP, MODELS_PORT
from iarnet.store import tables
from iarnet.store.apps import ensure_models_app, find_app, read_app
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import firewall_rules, firewall_states
from iarnet.store.traffic import increment_traffic_version

_RULES = select(firewall_rules.c.rule)
_STATES = select(firewall_states.c.state)
_REFERENCES = (
    firewall_rules.c.app,
    firewall_rules.c.source_app,
    firewall_states.c.app,
    tables.resource_bindings.c.app,
    tables.model_bindings.c.app,
    tables.environments.c.app,
    tables.managed_resources.c.name,
)
_IS_INVOLVED = select(or_(*(exists().where(column == bindparam("app")) for column in _REFERENCES)))


class SqlFirewallRepository:
    """SQL implementation of `FirewallRepository`. The lock of the traffic version serializes its writes."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def add_rule(self, rule: FirewallRule, *, replace: bool = False) -> FirewallRule:
        """Check the rule against the others and upsert it in one transaction."""
        return await self._database.write(lambda connection: add_rule(connection, rule, replace=replace))

    async def list_rules(self, app: str | None = None, source_app: str | None = None) -> list[FirewallRule]:
        """Read the rules."""
        found: list[FirewallRule] = await self._database.read(
            lambda connection: [*select_rows(connection, _RULES, app=app, source_app=source_app).scalars()]
        )
        return sorted(found, key=lambda rule: (rule.app, rule.id))

    async def is_involved(self, app: str) -> bool:
        """Look for the application in all those tables with one statement."""
        return bool(await self._database.read(lambda connection: connection.scalar(_IS_INVOLVED, {"app": app})))

    async def delete_rule(self, app: str, id: str) -> None:
        """Delete a rule's row."""

        def work(connection: Connection) -> None:
            increment_traffic_version(connection)
            for rule in select_rows(connection, _RULES, app=app, id=id).scalars().all():
                _require_own_rule(rule)
            if not delete_rows(connection, firewall_rules, app=app, id=id):
                hint = f"List the rules with `iarnet services firewall ls {app}`."
                raise NotFound(f"{app} has no firewall rule {id!r}.", where=id, hint=hint)

        await self._database.write(work)

    async def list_states(self, app: str | None = None, provider_id: str | None = None) -> list[FirewallState]:
        """Read the states."""
        found: list[FirewallState] = await self._database.read(
            lambda connection: [*select_rows(connection, _STATES, app=app, provider_id=provider_id).scalars()]
        )
        return sorted(found, key=lambda state: (state.app, state.provider_id))

    async def save_state(self, state: FirewallState) -> None:
        """Upsert or delete a state's row."""
        key = {"app": state.app, "provider_id": state.provider_id}

        def work(connection: Connection) -> None:
            increment_traffic_version(connection)
            if state == FirewallState(app=state.app, provider_id=state.provider_id):
                delete_rows(connection, firewall_states, **key)
            elif state.app == MODELS_APP:
                ensure_models_app(connection, state.applied[0].created_at)
                upsert_row(connection, firewall_states, key, {"state": state})
            elif find_app(connection, state.app):
                upsert_row(connection, firewall_states, key, {"state": state})

        await self._database.write(work)


def add_rule(connection: Connection, rule: FirewallRule, *, replace: bool) -> FirewallRule:
    """Store a rule as `FirewallRepository.add_rule` does."""
    increment_traffic_version(connection)
    read_app(connection, rule.app)
    existing = {each.id: each for each in select_rows(connection, _RULES, app=rule.app).scalars()}
    if rule.id in existing and not rule.is_binding:
        _require_own_rule(existing[rule.id])
    if rule.id in existing and not replace:
        hint = "Pass --replace to change its sources." if rule.sources else "Nothing needs to be done."
        raise AlreadyExists(f"{rule.app} already has the firewall rule {rule.id}.", where=rule.id, hint=hint)
    if rule.id not in existing and len(existing) >= MAX_RULES:
        hint = f"Remove a rule with `iarnet services firewall rm -a {rule.app} RULE`."
        raise Conflict(f"{rule.app} has reached the limit of {MAX_RULES} firewall rules.", where=rule.app, hint=hint)
    if rule.source_app:
        read_app(connection, rule.source_app)
        port = existing[rule.id].access_port if rule.id in existing else _select_access_port(connection, rule)
        rule = rule.model_copy(update={"access_port": port})
    values = {"source_app": rule.source_app, "rule": rule}
    upsert_row(connection, firewall_rules, {"app": rule.app, "id": rule.id}, values)
    return rule


def copy_restrictions(connection: Connection, source: str, target: str) -> None:
    """Give an application the rules that restrict another one, but none that open it to other applications."""
    for rule in select_rows(connection, _RULES, app=source).scalars().all():
        if rule.kind != "allow-app":
            add_rule(connection, rule.model_copy(update={"app": target}), replace=True)


def _require_own_rule(rule: FirewallRule) -> None:
    if rule.is_binding:
        hint = f"To remove it, run `iarnet resources unbind -a {rule.source_app} {rule.app}`."
        raise Conflict(f"The firewall rule {rule.id} belongs to a binding.", where=rule.id, hint=hint)


def _select_access_port(connection: Connection, rule: FirewallRule) -> int:
    """Return a port that the source does not use yet. A rule that is added again usually gets its former port."""
    taken = {each.access_port for each in select_rows(connection, _RULES, source_app=rule.source_app).scalars()}
    first = crc32(f"{rule.app}/{rule.id}".encode()) % len(ACCESS_PORTS)
    for port in chain(ACCESS_PORTS[first:], ACCESS_PORTS[:first]):
        if port not in taken and port != MODELS_PORT:
            return port
    message = f"{rule.source_app} is the source of {len(taken)} rules, which is the limit."
    raise Conflict(message, where="source_app", hint="Remove one of those rules.")
