"""SQL storage of saved files. Each chunk has its own transaction, so a large archive delays no other write."""

from collections.abc import AsyncGenerator, AsyncIterable
from functools import partial

from sqlalchemy import Connection, select, update

from iarnet.errors import NotFound
from iarnet.models.written_files import SavedFiles
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows
from iarnet.store.tables import saved_file_chunks, saved_files

_RECORDS = select(saved_files.c.record)
_CHUNKS = select(saved_file_chunks.c.data)


class SqlSavedFileRepository:
    """SQL implementation of `SavedFileRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def put(self, saved: SavedFiles, archive: AsyncIterable[bytes] | None = None) -> None:
        """Replace the row, insert the chunks and an empty one that marks their end, and complete the row."""

        def begin(connection: Connection) -> None:
            record = saved.model_copy(update={"storage": "incomplete"}) if archive else saved
            delete_rows(connection, saved_files, id=saved.id)
            connection.execute(saved_files.insert(), {"id": saved.id, "app": saved.app, "record": record})

        await self._database.write_serializable(begin)
        if archive:
            position = 0
            async for chunk in archive:
                if chunk:
                    await self._insert_chunk(saved.id, position, chunk)
                    position += 1
            await self._insert_chunk(saved.id, position, b"")
            await self.update(saved)

    async def update(self, saved: SavedFiles) -> None:
        """Update the row."""
        statement = update(saved_files).where(saved_files.c.id == saved.id).values(record=saved)
        await self._database.write(lambda connection: connection.execute(statement))

    async def read_archive(self, id: str) -> AsyncGenerator[bytes, None]:
        """Read the chunks, one at a time."""
        position = 0
        while chunk := await self._database.read(partial(_read_chunk, id=id, position=position)):
            yield chunk
            position += 1

    async def delete(self, id: str) -> None:
        """Delete the row, which its chunks follow."""
        await self._database.write(lambda connection: delete_rows(connection, saved_files, id=id))

    async def list(self, app: str | None = None) -> list[SavedFiles]:
        """Read the records."""
        found = await self._database.read(lambda c: select_rows(c, _RECORDS, app=app).scalars().all())
        return sorted(found, key=lambda each: (each.saved_at, each.id), reverse=True)

    async def _insert_chunk(self, id: str, position: int, data: bytes) -> None:
        row = {"saved_files_id": id, "position": position, "data": data}
        await self._database.write(lambda connection: insert_if_absent(connection, saved_file_chunks, row))


def _read_chunk(connection: Connection, id: str, position: int) -> bytes:
    chunk: bytes | None = select_rows(connection, _CHUNKS, saved_files_id=id, position=position).scalar()
    if chunk is None:
        raise NotFound(f"The saved files {id} no longer exist.", where=id, hint="See `iarnet volumes files ls`.")
    return chunk
