"""Browsing and editing the commits of a Git source store."""

import asyncio
from collections.abc import Callable
from typing import TypeVar

from iarnet.models.code import CommitDiff, EditCommit, FileContent, FileListing
from iarnet.models.source import SourceSnapshot
from iarnet.sources import code_edits, code_reader
from iarnet.sources.base import CommitRequest
from iarnet.sources.git import GitSourceStore
from iarnet.sources.git_objects import GitObjectReader

_Result = TypeVar("_Result")
# Deployments need the same thread pool.
_MAX_CONCURRENT_CALLS = 3


class GitCodeRepository:
    """A `CodeRepository` that reads Git objects. A commit that is not on disk is restored first."""

    def __init__(self, sources: GitSourceStore) -> None:
        self._sources = sources
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_CALLS)

    async def list_files(self, source: SourceSnapshot, *, query: str, limit: int) -> FileListing:
        """List the files of a commit."""
        return await self._call(lambda objects: code_reader.list_files(objects, source, query, limit), source)

    async def read_file(self, source: SourceSnapshot, path: str) -> FileContent:
        """Read one file of a commit."""
        return await self._call(lambda objects: code_reader.read_file(objects, source, path), source)

    async def compare(self, old: SourceSnapshot, new: SourceSnapshot, *, unified: bool) -> CommitDiff:
        """Compare two commits."""
        return await self._call(lambda objects: code_reader.compare_commits(objects, old, new, unified), old, new)

    async def create_commit(self, parent: SourceSnapshot, request: CommitRequest) -> SourceSnapshot:
        """Create a commit on top of `parent`."""
        return await self._call(lambda objects: code_edits.create_commit(objects, parent, request), parent)

    async def list_edits(self, head: SourceSnapshot) -> list[EditCommit]:
        """List the edits up to `head`."""
        return await self._call(lambda objects: code_edits.list_edit_commits(objects, head), head)

    async def format_patch(self, head: SourceSnapshot) -> bytes:
        """Export the edits up to `head`."""
        return await self._call(lambda objects: code_edits.format_patch(objects, head), head)

    async def _call(self, work: Callable[[GitObjectReader], _Result], *sources: SourceSnapshot) -> _Result:
        for source in sources:
            await self._sources.restore(source)

        def run() -> _Result:
            objects = self._sources.open_objects(sources[0].app)
            try:
                return work(objects)
            finally:
                objects.close()

        async with self._slots:
            return await asyncio.to_thread(run)
