"""SQL storage of revisions, source snapshots and analyses."""

import sys
from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, bindparam, select

from iarnet.errors import Conflict
from iarnet.models.analysis import Analysis
from iarnet.models.app import Revision
from iarnet.models.source import SourceSnapshot
from iarnet.store.apps import read_app
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows, upsert_row
from iarnet.store.tables import analyses, edit_branches, revisions, sources

# Edits come last, so that one runs only when it is named, or when an adopter knows no other commit.
_SOURCES = select(sources.c.source).order_by(sources.c.is_edit, sources.c.fetched_at.desc())
_EDIT_HEADS = select(edit_branches.c.head)
_NEWEST_SOURCE = _SOURCES.limit(1)
_ANALYSES = select(analyses.c.analysis)
_REVISIONS = select(revisions.c.revision)
_NEWEST_REVISIONS = _REVISIONS.order_by(revisions.c.number.desc()).limit(bindparam("limit"))


class SqlRevisionRepository:
    """SQL implementation of `RevisionRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def save_source(self, source: SourceSnapshot) -> None:
        """Upsert a snapshot by app and commit."""
        await self._database.write(lambda connection: _save_source(connection, source))

    async def get_source(self, app: str, commit: str = "") -> SourceSnapshot | None:
        """Read the snapshot of a commit, or the most recently fetched one."""
        return await self._database.read(
            lambda c: select_rows(c, _NEWEST_SOURCE, app=app, commit=commit or None).scalar()
        )

    async def get_edit_head(self, app: str) -> SourceSnapshot | None:
        """Read the snapshot that the branch of edits points to."""
        head = await self._database.read(lambda c: select_rows(c, _EDIT_HEADS, app=app).scalar())
        return await self.get_source(app, head) if head else None

    async def append_edit(self, source: SourceSnapshot, parent: str) -> None:
        """Create the branch, or move it if it is at `parent`, in one transaction with the snapshot."""

        def work(connection: Connection) -> None:
            read_app(connection, source.app)
            delete_rows(connection, edit_branches, app=source.app, head=parent)
            insert_if_absent(connection, edit_branches, {"app": source.app, "head": source.commit})
            if select_rows(connection, _EDIT_HEADS, app=source.app).scalar() != source.commit:
                raise _branch_moved_error(source.app, parent)
            _save_source(connection, source)

        await self._database.write(work)

    async def discard_edits(self, app: str, head: str) -> None:
        """Delete the branch if it is at `head`."""
        if not await self._database.write(lambda c: delete_rows(c, edit_branches, app=app, head=head)):
            raise _branch_moved_error(app, head)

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

    async def list_analyses(self, app: str) -> Sequence[Analysis]:
        """Read all analyses of an app."""
        return await self._database.read(lambda c: [*select_rows(c, _ANALYSES, app=app).scalars()])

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


def _save_source(connection: Connection, source: SourceSnapshot) -> None:
    values = {"source": source, "fetched_at": source.fetched_at, "is_edit": source.edit is not None}
    upsert_row(connection, sources, {"app": source.app, "commit": source.commit}, values)


def _branch_moved_error(app: str, expected: str) -> Conflict:
    return Conflict(
        f"Commit {expected[:12]} is not the last edit of {app}.",
        where=app,
        hint=f"Review the edits with `iarnet apps code log {app}`, and start from the last one.",
    )


def _content(revision: Revision) -> dict[str, Any]:
    """Exclude the creation time, which differs when an activity is retried."""
    return revision.model_dump(exclude={"created_at"})
