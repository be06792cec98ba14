"""SQL storage of the location of each volume."""

from collections.abc import Collection, Iterable, Sequence

from sqlalchemy import Connection, select, update

from iarnet.models.backup import VolumeLocation
from iarnet.models.task_volumes import VolumeCopy
from iarnet.models.volume import VolumeRecord
from iarnet.store.backups import clear_incomplete
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, on_conflict_excluded_columns, select_rows, upsert_row
from iarnet.store.tables import volume_copies, volumes

_ALL = select(volumes).order_by(volumes.c.app, volumes.c["key"], volumes.c.provider_id)
_COPIES = select(volume_copies.c.record).order_by(volume_copies.c["key"])
_KEY = {"app", "key", "provider_id"}
_NEWER = volumes.c.epoch < on_conflict_excluded_columns(volumes).epoch


class SqlVolumeRepository:
    """SQL implementation of `VolumeRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def record(self, records: Collection[VolumeRecord]) -> None:
        """Upsert the records in one transaction."""
        await self._database.write(lambda connection: record_volumes(connection, records))

    async def confirm(self, records: Collection[VolumeRecord], *, exclusive: bool = False) -> None:
        """Clear the flag of the records, which are inserted if necessary, in one transaction."""

        def work(connection: Connection) -> None:
            for record in records:
                if exclusive:
                    delete_rows(connection, volumes, app=record.app, key=record.key)
                record_volumes(connection, [record])
                row = (volumes.c[name] == value for name, value in record.model_dump(include=_KEY).items())
                connection.execute(update(volumes).where(*row).values(is_unconfirmed=False))

        await self._database.write(work)

    async def delete(self, app: str, provider_id: str, keys: Collection[str]) -> None:
        """Delete the rows, and the marks of restores on them, in one transaction."""

        def work(connection: Connection) -> None:
            for key in keys:
                delete_rows(connection, volumes, app=app, provider_id=provider_id, key=key)
            clear_incomplete(connection, app, [VolumeLocation(provider_id=provider_id, key=key) for key in keys])

        await self._database.write_serializable(work)

    async def save_copy(self, copy: VolumeCopy) -> None:
        """Upsert the row."""
        await self._database.write(lambda c: upsert_row(c, volume_copies, {"key": copy.key}, {"record": copy}))

    async def mark_copy_outdated(self, key: str) -> None:
        """Read and write the row in one transaction."""

        def work(connection: Connection) -> None:
            if copy := select_rows(connection, _COPIES, key=key).scalar():
                outdated = copy.model_copy(update={"is_current": False})
                upsert_row(connection, volume_copies, {"key": key}, {"record": outdated})

        await self._database.write_serializable(work)

    async def delete_copy(self, key: str) -> None:
        """Delete the row."""
        await self._database.write(lambda connection: delete_rows(connection, volume_copies, key=key))

    async def list_copies(self) -> Sequence[VolumeCopy]:
        """Read the rows, ordered by key."""
        return await self._database.read(lambda connection: connection.execute(_COPIES).scalars().all())

    async def list(self, app: str | None = None) -> list[VolumeRecord]:
        """Read the records, ordered by app, key and provider."""
        return await self._database.read(
            lambda connection: [VolumeRecord(**row) for row in select_rows(connection, _ALL, app=app).mappings()]
        )


def record_volumes(connection: Connection, records: Iterable[VolumeRecord]) -> None:
    """Insert the records, or raise the epochs of existing ones."""
    for record in records:
        upsert_row(
            connection, volumes, record.model_dump(include=_KEY), record.model_dump(exclude=_KEY), where=_NEWER
        )
