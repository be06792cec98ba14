"""SQL storage of moves and volume helpers."""

from collections.abc import Callable

from sqlalchemy import Connection, select

from iarnet.errors import Conflict
from iarnet.models.move import Move, build_unknown_move_error
from iarnet.models.project import ProjectFilter
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import VolumeHelper
from iarnet.store.app_names import filter_by_app_project
from iarnet.store.apps import read_app, stale_epoch_error
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows, upsert_row
from iarnet.store.tables import instances, moves, volume_helpers, volumes
from iarnet.store.volumes import record_volumes

_HELPERS = select(volume_helpers.c.helper).order_by(volume_helpers.c.name)
_MOVES = select(moves.c.move).order_by(moves.c.started_at.desc(), moves.c.id)
_SPECS = select(instances.c.spec)


class SqlVolumeHelperRepository:
    """SQL implementation of `VolumeHelperRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def record(self, helper: VolumeHelper) -> None:
        """Upsert the helper's row."""
        await self._database.write(lambda c: upsert_row(c, volume_helpers, {"name": helper.name}, {"helper": helper}))

    async def list_helpers(self) -> list[VolumeHelper]:
        """Read all helpers."""
        return await self._database.read(lambda connection: [*connection.execute(_HELPERS).scalars()])

    async def delete(self, name: str) -> None:
        """Delete the helper's row."""
        await self._database.write(lambda connection: delete_rows(connection, volume_helpers, name=name))


class SqlMoveRepository:
    """SQL implementation of `MoveRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def create(self, move: Move) -> Move:
        """Insert the move's row unless it exists."""

        def work(connection: Connection) -> Move:
            read_app(connection, move.app)
            insert_if_absent(connection, moves, {"id": move.id, **_to_columns(move)})
            return _read(connection, move.id)

        return await self._database.write_serializable(work)

    async def get(self, id: str) -> Move:
        """Read one move."""
        return await self._database.read(lambda connection: _read(connection, id))

    async def list_moves(
        self, app: str | None = None, *, projects: ProjectFilter = None, only_open: bool = False, limit: int = 1000
    ) -> list[Move]:
        """Read the newest matching moves."""
        query = filter_by_app_project(_MOVES, moves.c.app, projects).limit(limit)
        query = query if app is None else query.where(moves.c.app == app)
        query = query.where(moves.c.is_open) if only_open else query
        return await self._database.read(lambda connection: [*connection.execute(query).scalars()])

    async def update(self, id: str, change: Callable[[Move], Move]) -> Move:
        """Read, change and write the move in one serializable transaction."""
        return await self._database.write_serializable(lambda c: _write(c, change(_read(c, id))))

    async def switch(self, id: str, epoch: int, *, to_target: bool) -> None:
        """Record the target's volumes with the newest epoch, or delete those records again."""

        def work(connection: Connection) -> None:
            move = _read(connection, id)
            if (app := read_app(connection, move.app)).epoch > epoch:
                raise stale_epoch_error(app, epoch)
            if move.is_switched == to_target:
                return
            target = move.plan.target
            spare = move.plan.source if to_target else target
            _require_no_instances(connection, move, spare)
            for key in move.keys:
                if to_target:
                    record_volumes(connection, [VolumeRecord(app=move.app, key=key, provider_id=target, epoch=epoch)])
                else:
                    delete_rows(connection, volumes, app=move.app, provider_id=target, key=key)
            changes = {"is_switched": to_target, "spare_copy": spare, "keeps_spare_copy": True}
            _write(connection, move.model_copy(update=changes))

        await self._database.write_serializable(work)


def _require_no_instances(connection: Connection, move: Move, provider_id: str) -> None:
    for spec in select_rows(connection, _SPECS, app=move.app, provider_id=provider_id).scalars().all():
        if any(spec.can_mount(key) for key in move.keys):
            hint = f"Check `iarnet status {move.app}`, then start the move again."
            raise Conflict(f"{spec.name} may still use its volumes on {provider_id}.", where=spec.name, hint=hint)


def _read(connection: Connection, id: str) -> Move:
    move: Move | None = select_rows(connection, _MOVES, id=id).scalar()
    if move is None:
        raise build_unknown_move_error(id)
    return move


def _write(connection: Connection, move: Move) -> Move:
    upsert_row(connection, moves, {"id": move.id}, _to_columns(move))
    return move


def _to_columns(move: Move) -> dict[str, object]:
    is_open = move.status == "running" or bool(move.spare_copy)
    return {"app": move.app, "started_at": move.started_at, "is_open": is_open, "move": move}
