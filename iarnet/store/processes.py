"""SQL storage of a node's processes and of the lease of its leader."""

from datetime import datetime

from sqlalchemy import Connection, func, select, text, update

from iarnet.models.node_process import LeaderLease, NodeProcess, NodeRecord, ProcessTable
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, insert_if_absent, upsert_row
from iarnet.store.tables import leader_lease, node_processes

_FREE_LEASE = {"only": 1, "holder": "", "epoch": 0, "node": NodeRecord()}
_LEASE = select(leader_lease)
_PROCESSES = select(node_processes.c.process)
# A process that is paused while it holds the lease's lock would block the heartbeats through which it is found lost.
_LIMIT_PAUSE = text("SET LOCAL idle_in_transaction_session_timeout = '3s'")
_DISCONNECT = text(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
    "WHERE application_name = :name AND datname = current_database() AND usename = current_user"
)


def format_session_name(process_id: str) -> str:
    """Return the `application_name` of a process's PostgreSQL sessions."""
    return f"iarnet {process_id}".strip()


class SqlProcessRepository:
    """SQL implementation of `ProcessRepository`.

    A heartbeat shares the lock of the lease's row and a takeover needs it exclusively, so they never overlap.
    """

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def read(self) -> ProcessTable:
        """Read both tables."""
        return await self._database.read(lambda connection: _read_table(connection, self._now(connection)))

    async def heartbeat(self, process: NodeProcess) -> ProcessTable:
        """Upsert the process's row."""

        def work(connection: Connection) -> ProcessTable:
            _limit_pause(connection)
            connection.execute(_LEASE.with_for_update(read=True))
            now = self._now(connection)
            stored = process.model_copy(update={"heartbeat_at": now, "is_leader": False})
            upsert_row(connection, node_processes, {"id": process.id}, {"process": stored})
            return _read_table(connection, now)

        return await self._database.write(work)

    async def acquire(self, process_id: str, seen: ProcessTable) -> LeaderLease | None:
        """Compare the lease and its holder's heartbeat with `seen`, and update the lease."""

        def work(connection: Connection) -> LeaderLease | None:
            _lock_lease(connection)
            table = _read_table(connection, seen.read_at)
            if table.lease != seen.lease or (table.lease.holder != process_id and table.leader != seen.leader):
                return None
            lease = LeaderLease(holder=process_id, epoch=table.lease.epoch + 1)
            connection.execute(update(leader_lease).values(holder=lease.holder, epoch=lease.epoch))
            return lease

        return await self._database.write(work)

    async def release(self, epoch: int) -> None:
        """Clear the holder."""

        def work(connection: Connection) -> None:
            _limit_pause(connection)
            connection.execute(update(leader_lease).where(leader_lease.c.epoch == epoch).values(holder=""))

        await self._database.write(work)

    async def disconnect(self, process_id: str) -> None:
        """Terminate the process's backends. SQLite has none."""

        def work(connection: Connection) -> None:
            if connection.dialect.name == "postgresql":
                connection.execute(_DISCONNECT, {"name": format_session_name(process_id)})

        await self._database.read(work)

    async def forget_engine(self) -> None:
        """Clear the engine's ID in the lease's row."""

        def work(connection: Connection) -> None:
            _lock_lease(connection)
            node = connection.execute(_LEASE).one().node.model_copy(update={"engine_id": ""})
            connection.execute(update(leader_lease).values(node=node))

        await self._database.write(work)

    async def remove(self, process_id: str) -> None:
        """Delete the process's row."""
        await self._database.write(lambda connection: delete_rows(connection, node_processes, id=process_id))

    async def initialize_node(self, node: NodeRecord, *, replace: bool = False) -> NodeRecord:
        """Merge `node` into the lease's row. The row is locked only if that changes it."""

        def merge(stored: NodeRecord) -> NodeRecord:
            first, second = (node, stored) if replace else (stored, node)
            return NodeRecord(**{name: value or getattr(second, name) for name, value in first})

        def work(connection: Connection) -> NodeRecord:
            _lock_lease(connection)
            merged = merge(connection.execute(_LEASE).one().node)
            connection.execute(update(leader_lease).values(node=merged))
            return merged

        stored = (await self.read()).node
        return stored if merge(stored) == stored else await self._database.write(work)

    def _now(self, connection: Connection) -> datetime:
        # The processes of a node may be on machines whose clocks differ.
        if connection.dialect.name == "sqlite":
            return self._clock()
        now: datetime = connection.execute(select(func.clock_timestamp())).scalar_one()
        return now


def _limit_pause(connection: Connection) -> None:
    if connection.dialect.name == "postgresql":
        connection.execute(_LIMIT_PAUSE)


def _lock_lease(connection: Connection) -> None:
    _limit_pause(connection)
    insert_if_absent(connection, leader_lease, _FREE_LEASE)
    connection.execute(_LEASE.with_for_update())


def _read_table(connection: Connection, now: datetime) -> ProcessTable:
    row = connection.execute(_LEASE).first()
    lease = LeaderLease(holder=row.holder, epoch=row.epoch) if row else LeaderLease()
    found = sorted(connection.scalars(_PROCESSES), key=lambda process: (process.name, process.id))
    processes = tuple(each.model_copy(update={"is_leader": each.id == lease.holder}) for each in found)
    return ProcessTable(node=row.node if row else NodeRecord(), lease=lease, processes=processes, read_at=now)
