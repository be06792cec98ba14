"""The state that an import leaves in the store, tested with real Git."""

from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
from temporalio.testing import ActivityEnvironment

from activities.sources import SourceActivities
from iarnet.errors import RefNotFound, SourceError
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ImportAppResult, ImportRequest
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from tests.support.node.repository import Repository, repository
from tests.support.stores import new_store


def clock() -> datetime:
    return datetime.now(UTC)


class ImportHarness:
    def __init__(self, store: SqlStore, directory: Path) -> None:
        self.store = store
        self.source: Repository = repository(directory / "guests", README="hello")
        secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        sources = GitSourceStore(directory / "objects", allow_file=True)
        self._activities = SourceActivities(store, sources, secrets, UnavailableImageBuilder(), clock)

    async def import_repository(self, **git: str) -> ImportAppResult:
        """Import the test repository with the given ref, directory or credential."""
        return await self.import_from(GitSource(url=self.source.url, **git))

    async def import_from(self, git: GitSource, attempt: int = 1) -> ImportAppResult:
        environment = ActivityEnvironment()
        environment.info = replace(environment.info, attempt=attempt)
        request = ImportRequest(app="guests", git=git)
        found: ImportAppResult = await environment.run(self._activities.import_source, request)
        return found


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[ImportHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield ImportHarness(store, tmp_path)
    await store.aclose()


async def test_unfetchable_ref_is_not_saved(harness: ImportHarness) -> None:
    await harness.import_repository(ref="main")
    with pytest.raises(RefNotFound):
        await harness.import_repository(ref="nope")
    assert (await harness.store.apps.get("guests")).git.ref == "main"


async def test_fetched_ref_is_saved(harness: ImportHarness) -> None:
    await harness.import_repository()
    commit = harness.source.commit("second")
    assert (await harness.import_repository(ref=commit)).commit == commit
    assert (await harness.store.apps.get("guests")).git.ref == commit


async def test_failed_first_import_deletes_app(harness: ImportHarness) -> None:
    with pytest.raises(RefNotFound):
        await harness.import_repository(ref="nope")
    assert await harness.store.apps.list() == []
    assert (await harness.import_repository()).changed
    with pytest.raises(RefNotFound):
        await harness.import_repository(ref="nope")
    assert len(await harness.store.apps.list()) == 1


async def test_existing_app_survives_failed_import(harness: ImportHarness) -> None:
    await harness.store.apps.create("guests", GitSource(url=harness.source.url))
    with pytest.raises(RefNotFound):
        await harness.import_repository(ref="nope")
    assert len(await harness.store.apps.list()) == 1, "another import may be in progress"


async def test_app_is_kept_while_first_import_is_retried(harness: ImportHarness) -> None:
    unreachable = GitSource(url="https://nowhere.invalid/guests.git")
    for attempt, apps in ((1, 1), (6, 0)):
        with pytest.raises(SourceError, match="Cannot resolve host"):
            await harness.import_from(unreachable, attempt)
        assert len(await harness.store.apps.list()) == apps
