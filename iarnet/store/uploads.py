"""SQL storage of uploads. A transaction moves about a megabyte, so a large upload delays no other write."""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Sequence
from datetime import timedelta
from functools import partial
from typing import Any, TypeVar

from sqlalchemy import Connection, Row, func, select, tuple_

from iarnet.errors import InsufficientCapacity
from iarnet.models.quantity import format_size
from iarnet.models.upload import Upload
from iarnet.models.workload import is_task_image_app, name_task_image_app
from iarnet.sources.base import BlobChunk
from iarnet.store.apps import read_app
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows, upsert_row
from iarnet.store.tables import apps, sources, upload_chunks, uploads
from iarnet.store.tasks import read_retained_builds

_Item = TypeVar("_Item")

_BATCH_BYTES, _BATCH_ROWS = 1 << 20, 200
# The time that a client has to send the content and to start an import.
_GRACE_PERIOD = timedelta(hours=1)

_chunk = upload_chunks.c
_UPLOADS = select(uploads.c.upload)
_PROJECTS = select(uploads.c.project).distinct()
_ALL_BLOBS = select(_chunk.blob).distinct()
_COMPLETE_BLOBS = select(_chunk.blob).where(_chunk.is_last)
_CHUNK_SIZES = select(_chunk.blob, _chunk.position, func.length(_chunk.data)).order_by(_chunk.blob, _chunk.position)
_CHUNKS = select(_chunk.blob, _chunk.position, _chunk.is_last, _chunk.data).order_by(_chunk.blob, _chunk.position)
_USED_BYTES = (
    select(func.sum(func.length(_chunk.data))).select_from(upload_chunks),
    select(func.sum(uploads.c.size_bytes)).select_from(uploads),
)


class SqlUploadRepository:
    """SQL implementation of `UploadRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def get_project(self, app: str) -> str:
        """Read the application, or find the project whose tasks are built under this name."""

        def work(connection: Connection) -> str:
            projects = connection.execute(_PROJECTS).scalars().all() if is_task_image_app(app) else ()
            found = next((str(each) for each in projects if name_task_image_app(each) == app), None)
            return found or read_app(connection, app).project

        return await self._database.read(work)

    async def put(self, project: str, commit: str, upload: Upload, max_project_bytes: int) -> None:
        """Insert the row, or renew its grace period."""

        def work(connection: Connection) -> None:
            size, key = len(upload.model_dump_json()), {"project": project, "commit": commit}
            upsert_row(connection, uploads, key, {"size_bytes": size, "created_at": self._clock(), "upload": upload})
            _require_space(connection, project, max_project_bytes)

        await self._database.write_serializable(work)

    async def find(self, project: str, commit: str) -> Upload | None:
        """Read one row, or None."""
        return await self._database.read(lambda c: select_rows(c, _UPLOADS, project=project, commit=commit).scalar())

    async def list_missing(self, project: str, upload: Upload) -> list[str]:
        """Compare with the blobs whose last chunk is stored."""
        stored = await self._database.read(lambda c: {*select_rows(c, _COMPLETE_BLOBS, project=project).scalars()})
        return sorted(upload.blob_sizes.keys() - stored)

    async def put_chunks(self, project: str, chunks: Iterator[BlobChunk], max_project_bytes: int) -> None:
        """Insert the chunks in batches."""

        def work(connection: Connection, batch: Sequence[BlobChunk]) -> None:
            for chunk in batch:
                insert_if_absent(connection, upload_chunks, {"project": project, **chunk._asdict()})
            _require_space(connection, project, max_project_bytes)

        while batch := await asyncio.to_thread(_take_batch, chunks, lambda chunk: len(chunk.data)):
            await self._database.write(partial(work, batch=batch))

    async def read_chunks(self, project: str, blobs: Collection[str]) -> AsyncIterator[BlobChunk]:
        """Read the chunks in batches."""

        def read(connection: Connection, batch: Sequence[Row[Any]]) -> list[BlobChunk]:
            query = _CHUNKS.where(
                _chunk.project == project,
                _chunk.blob.in_({row.blob for row in batch}),  # lets SQLite use the primary key
                tuple_(_chunk.blob, _chunk.position).in_([row[:2] for row in batch]),
            )
            return [BlobChunk(*row) for row in connection.execute(query)]

        rows = await self._database.read(lambda c: select_rows(c, _CHUNK_SIZES, project=project).all())
        wanted = (row for row in rows if row.blob in blobs)
        while batch := _take_batch(wanted, lambda row: row[2]):
            for chunk in await self._database.read(partial(read, batch=batch)):
                yield chunk

    async def delete_unused(self, *, dry_run: bool = False) -> int:
        """Delete the rows and their own blobs in one serializable transaction."""
        old = select(uploads.c.project, uploads.c.commit).where(uploads.c.created_at < self._clock() - _GRACE_PERIOD)

        def work(connection: Connection) -> int:
            candidates = connection.execute(old).all()
            used = _list_used_commits(connection) if candidates else set()
            unused = [row for row in candidates if row.commit not in used]
            for project, commit in () if dry_run else unused:
                delete_rows(connection, uploads, project=project, commit=commit)
            for project in () if dry_run else {row.project for row in unused}:
                _delete_unused_blobs(connection, project)
            return len(unused)

        return await self._database.write_serializable(work)


def _take_batch(items: Iterator[_Item], measure: Callable[[_Item], int]) -> list[_Item]:
    batch, size = [], 0
    for item in items:
        batch.append(item)
        size += measure(item)
        if size >= _BATCH_BYTES or len(batch) == _BATCH_ROWS:
            break
    return batch


def _require_space(connection: Connection, project: str, limit: int) -> None:
    if sum(select_rows(connection, query, project=project).scalar() or 0 for query in _USED_BYTES) > limit:
        raise InsufficientCapacity(
            f"The uploads of the project {project} would exceed {format_size(limit)}.",
            where="git.max_upload_storage",
            hint="Raise git.max_upload_storage, or lower retention.deployments so that old uploads expire.",
        )


def _list_used_commits(connection: Connection) -> set[str]:
    snapshots = connection.execute(select(sources.c.source)).scalars()
    imported = {each.edit.base if each.edit else each.commit for each in snapshots}
    imported |= {task.build.commit for task in read_retained_builds(connection) if task.build}
    return imported | {git.ref for git in connection.execute(select(apps.c.git)).scalars()}


def _delete_unused_blobs(connection: Connection, project: str) -> None:
    unused = {*select_rows(connection, _ALL_BLOBS, project=project).scalars()}
    for upload in select_rows(connection, _UPLOADS, project=project).scalars():
        unused -= upload.blob_sizes.keys()
    for blob in unused:
        delete_rows(connection, upload_chunks, project=project, blob=blob)
