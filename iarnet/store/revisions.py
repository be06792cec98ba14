"""SQL storage of revisions, source snapshots and analyses."""

import sys
from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, bindparam, select

from iarnet.errors import Conflict
from iarnet.models.analysis import Analysis
from iarnet.models.app import Revision
from iarnet.models.source import SourceSnapshot
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import insert_if_absent, select_rows, upsert_row
from iarnet.store.tables import analyses, revisions, sources

_SOURCES = select(sources.c.source).order_by(sources.c.fetched_at.desc())
_NEWEST_SOURCE = _SOURCES.limit(1)
_ANALYSES = select(analyses.c.analysis)
_REVISIONS = select(revisions.c.revision)
_NEWEST_REVISIONS = _REVISIONS.order_by(revisions.c.number.desc()).limit(bindparam("limit"))


class SqlRevisionRepository:
    """SQL implementation of `RevisionRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def save_source(self, source: SourceSnapshot) -> None:
        """Upsert a snapshot by app and commit."""
        key = {"app": source.app, "commit": source.commit}
        values = {"source": source, "fetched_at": source.fetched_at}
        await self._database.write(lambda connection: upsert_row(connection, sources, key, values))

    async def get_source(self, app: str, commit: str = "") -> SourceSnapshot | None:
        """Read the snapshot of a commit, or the most recently fetched one."""
        return await self._database.read(
            lambda c: select_rows(c, _NEWEST_SOURCE, app=app, commit=commit or None).scalar()
        )

    async def find_source_by_tree(self, app: str, tree: str) -> SourceSnapshot | None:
        """Scan an app's snapshots, newest first, for a Git tree."""
        found: Sequence[SourceSnapshot] = await self._database.read(
            lambda c: [*select_rows(c, _SOURCES, app=app).scalars()]
        )
        return next((source for source in found if source.tree == tree), None)

    async def save_analysis(self, app: str, analysis: Analysis) -> None:
        """Upsert an analysis by app, tree and variables."""
        key = {"app": app, "tree": format_analysis_key(analysis.tree, analysis.variables_digest)}
        await self._database.write(lambda connection: upsert_row(connection, analyses, key, {"analysis": analysis}))

    async def get_analysis(self, app: str, tree: str, variables_digest: str = "") -> Analysis | None:
        """Read the analysis of a tree, or None."""
        key = format_analysis_key(tree, variables_digest)
        return await self._database.read(lambda c: select_rows(c, _ANALYSES, app=app, tree=key).scalar())

    async def save(self, revision: Revision) -> None:
        """Insert a revision, or verify that the stored one has the same content."""
        values = {"app": revision.app, "number": revision.number, "revision": revision}

        def work(connection: Connection) -> Any:
            insert_if_absent(connection, revisions, values)
            return select_rows(connection, _REVISIONS, app=revision.app, number=revision.number).scalar()

        saved = await self._database.write(work)
        if _content(saved) != _content(revision):
            raise Conflict(
                f"Revision {revision.number} of {revision.app} already exists with different content.",
                where=f"{revision.app} revision {revision.number}",
                hint="Revisions are immutable. Save the new state under the next number.",
            )

    async def get(self, app: str, number: int) -> Revision | None:
        """Read one revision, or None."""
        return await self._database.read(lambda c: select_rows(c, _REVISIONS, app=app, number=number).scalar())

    async def list(self, app: str, limit: int = sys.maxsize) -> list[Revision]:
        """Read up to `limit` revisions, highest number first."""
        return await self._database.read(
            lambda c: [*select_rows(c, _NEWEST_REVISIONS, {"limit": limit}, app=app).scalars()]
        )


def format_analysis_key(tree: str, variables_digest: str) -> str:
    """Return the stored key of an analysis. The digest is first, because a tree can end in any directory name."""
    return f"{variables_digest}@{tree}" if variables_digest else tree


def _content(revision: Revision) -> dict[str, Any]:
    """Exclude the creation time, which differs when an activity is retried."""
    return revision.model_dump(exclude={"created_at"})
