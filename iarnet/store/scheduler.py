"""SQL storage of each node's placement policy, and of when each provider last received work."""

from collections.abc import Iterable
from datetime import datetime

from sqlalchemy import Connection, select

from iarnet.models.scheduler import PolicyName
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import last_placements, scheduler_policies

_POLICIES = select(scheduler_policies.c.policy)
_PLACEMENTS = select(last_placements)


class SqlSchedulerRepository:
    """SQL implementation of `SchedulerRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def read(self, node: str) -> tuple[PolicyName | None, dict[str, datetime]]:
        """Read the node's policy and all times in one transaction."""

        def work(connection: Connection) -> tuple[PolicyName | None, dict[str, datetime]]:
            placed_at = {row.provider_id: row.placed_at for row in connection.execute(_PLACEMENTS)}
            return select_rows(connection, _POLICIES, node=node).scalar(), placed_at

        return await self._database.read(work)

    async def set_policy(self, node: str, policy: PolicyName | None) -> None:
        """Upsert or delete the node's row."""
        if policy is None:
            await self._database.write(lambda connection: delete_rows(connection, scheduler_policies, node=node))
        else:
            await self._database.write(
                lambda c: upsert_row(c, scheduler_policies, {"node": node}, {"policy": policy})
            )


def record_placements(connection: Connection, provider_ids: Iterable[str], now: datetime) -> None:
    """Note in the caller's transaction that providers have received work."""
    for provider_id in sorted(provider_ids):
        upsert_row(connection, last_placements, {"provider_id": provider_id}, {"placed_at": now})
