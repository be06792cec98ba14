"""SQL storage of pools."""

from collections.abc import Callable, Iterable

from sqlalchemy import Connection, select

from iarnet.errors import AlreadyExists, Conflict
from iarnet.models.pool import Pool, build_unknown_pool_error
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.metering import meter_machines
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import pools, tasks

_MAX_NAMED_USERS = 5

_ALL = select(pools.c.pool).order_by(pools.c.name)
_UNFINISHED = (
    select(tasks.c.task).where(tasks.c.state.in_((*WAITING_STATES, *ACTIVE_STATES))).order_by(tasks.c.number)
)


class SqlPoolRepository:
    """SQL implementation of `PoolRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def create(self, pool: Pool) -> None:
        """Insert the pool's row."""

        def work(connection: Connection) -> None:
            if select_rows(connection, _ALL, name=pool.name).first():
                hint = f"Choose another name, or change it with `iarnet providers pools set {pool.name}`."
                raise AlreadyExists(f"Pool {pool.name} already exists.", where="name", hint=hint)
            connection.execute(pools.insert(), {"name": pool.name, "pool": pool})

        await self._database.write_serializable(work)

    async def replace(self, pool: Pool) -> None:
        """Update the pool's row."""
        await self.update(pool.name, lambda stored: stored.apply(pool))

    async def update(self, name: str, change: Callable[[Pool], Pool]) -> None:
        """Read, change and write the pool's row, and meter its machines in the same transaction."""
        now = self._clock()

        def work(connection: Connection) -> None:
            before = _require(connection, name)
            if (after := change(before)) != before:
                upsert_row(connection, pools, {"name": name}, {"pool": after})
                meter_machines(connection, before, after, now)

        await self._database.write_serializable(work)

    async def get(self, name: str) -> Pool:
        """Read one pool."""
        return await self._database.read(lambda connection: _require(connection, name))

    async def list_pools(self) -> list[Pool]:
        """Read all pools."""
        return await self._database.read(read_pools)

    async def delete(self, name: str) -> None:
        """Check the queue and delete the pool's row in one transaction."""

        def work(connection: Connection) -> None:
            _require(connection, name).require_no_machines()
            unfinished = connection.execute(_UNFINISHED).scalars()
            if users := [f"{task.kind} {task.id}" for task in unfinished if task.spec.placement.pool == name]:
                if len(users) > _MAX_NAMED_USERS:
                    users[_MAX_NAMED_USERS:] = [f"{len(users) - _MAX_NAMED_USERS} more"]
                hint = "Wait for that work to end, or stop it, and delete the pool again."
                raise Conflict(f"Pool {name} is used by {', '.join(users)}.", where=name, hint=hint)
            delete_rows(connection, pools, name=name)

        await self._database.write_serializable(work)


def read_pools(connection: Connection) -> list[Pool]:
    """Read all pools in the caller's transaction, ordered by name."""
    return [*connection.execute(_ALL).scalars()]


def require_pools(connection: Connection, names: Iterable[str | None]) -> None:
    """Raise `NotFound` unless the pools exist, in the caller's transaction. None stands for no pool."""
    for name in sorted({name for name in names if name}):
        if not select_rows(connection, _ALL, name=name).first():
            raise build_unknown_pool_error(name)


def _require(connection: Connection, name: str) -> Pool:
    found: Pool | None = select_rows(connection, _ALL, name=name).scalar()
    if found is None:
        raise build_unknown_pool_error(name, where=name)
    return found
