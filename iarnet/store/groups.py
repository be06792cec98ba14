"""SQL storage of groups."""

from sqlalchemy import Connection, select

from iarnet.errors import NotFound
from iarnet.models.group import GroupEntry
from iarnet.models.provider import ProviderState
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, upsert_row
from iarnet.store.tables import swarm_groups

_ALL = select(swarm_groups.c.entry).order_by(swarm_groups.c.id)


class SqlGroupRepository:
    """SQL implementation of `GroupRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def save(self, entry: GroupEntry) -> None:
        """Upsert the entry's row."""
        await self._database.write(lambda c: upsert_row(c, swarm_groups, {"id": entry.id}, {"entry": entry}))

    async def delete(self, group_id: str) -> None:
        """Delete the entry's row."""
        await self._database.write(lambda connection: delete_rows(connection, swarm_groups, id=group_id))

    async def list_entries(self) -> list[GroupEntry]:
        """Read all entries."""
        return await self._database.read(lambda connection: [*connection.execute(_ALL).scalars()])

    async def require_membership(self, name: str) -> None:
        """Look for a joined group with this name."""
        if name not in (await self._database.read(_read_groups_by_node)).get("", ()):
            hint = (
                "List groups with `iarnet network groups ls`, "
                "and accept an invitation with `iarnet network groups join`."
            )
            message = f"This node is not a member of a group named {name}."
            raise NotFound(message, where="placement.group", hint=hint)


def add_groups(connection: Connection, states: list[ProviderState]) -> list[ProviderState]:
    """Return the states with `groups` set, replacing what was stored with a state."""
    groups = _read_groups_by_node(connection)
    names = (groups.get(state.info.node_id, ()) for state in states)
    return [s if s.groups == n else s.model_copy(update={"groups": n}) for s, n in zip(states, names, strict=True)]


def _read_groups_by_node(connection: Connection) -> dict[str, tuple[str, ...]]:
    """Return the names of the joined groups that each node is in, by `ProviderInfo.node_id`: "" is this node."""
    groups: dict[str, tuple[str, ...]] = {}
    for entry in (each for each in connection.execute(_ALL).scalars() if each.state == "member"):
        for node_id in ("", *entry.record.members):
            groups[node_id] = (*groups.get(node_id, ()), entry.name)
    return groups
