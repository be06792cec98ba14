"""What an import leaves behind, with the real git."""

from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
from temporalio.testing import ActivityEnvironment

from activities.sources import Sourcing
from iarnet.builds.unavailable import AbsentBuilder
from iarnet.errors import RefNotFound, SourceError
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ImportRequest, ImportResult
from iarnet.secrets.sealed import MemoryRows, SealedSecrets
from iarnet.sources.git import GitSources
from iarnet.store.sql import SqlStore
from tests.e2e.repository import Repository, repository
from tests.stores import new_store


def clock() -> datetime:
    return datetime.now(UTC)


class World:
    def __init__(self, store: SqlStore, directory: Path) -> None:
        self.store = store
        self.source: Repository = repository(directory / "guests", README="hello")
        secrets = SealedSecrets(MemoryRows(), b"k" * 32)
        sources = GitSources(directory / "objects", allow_file=True)
        self._sourcing = Sourcing(store, sources, secrets, AbsentBuilder(), clock)

    async def bring(self, **git: str) -> ImportResult:
        """As somebody who asks for the repository with this ref, folder or credential."""
        return await self.ask(GitSource(url=self.source.url, **git))

    async def ask(self, git: GitSource, attempt: int = 1) -> ImportResult:
        environment = ActivityEnvironment()
        environment.info = replace(environment.info, attempt=attempt)
        request = ImportRequest(app="guests", git=git)
        found: ImportResult = await environment.run(self._sourcing.import_source, request)
        return found


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield World(store, tmp_path)
    await store.aclose()


async def test_a_ref_that_cannot_be_fetched_is_not_remembered(world: World) -> None:
    await world.bring(ref="main")
    with pytest.raises(RefNotFound):
        await world.bring(ref="nope")
    assert (await world.store.apps.get("guests")).git.ref == "main"


async def test_a_ref_that_was_fetched_is(world: World) -> None:
    await world.bring()
    commit = world.source.commit("second")
    assert (await world.bring(ref=commit)).commit == commit
    assert (await world.store.apps.get("guests")).git.ref == commit


async def test_an_app_whose_first_import_fails_is_gone(world: World) -> None:
    with pytest.raises(RefNotFound):
        await world.bring(ref="nope")
    assert await world.store.apps.list() == []
    assert (await world.bring()).changed
    with pytest.raises(RefNotFound):
        await world.bring(ref="nope")
    assert len(await world.store.apps.list()) == 1


async def test_an_app_that_somebody_uses_outlives_its_first_import(world: World) -> None:
    await world.store.apps.create("guests", GitSource(url=world.source.url))
    with pytest.raises(RefNotFound):
        await world.bring(ref="nope")
    assert len(await world.store.apps.list()) == 1, "another import may be under way"


async def test_an_app_stays_while_its_first_import_is_tried_again(world: World) -> None:
    unreachable = GitSource(url="https://nowhere.invalid/guests.git")
    for attempt, apps in ((1, 1), (6, 0)):
        with pytest.raises(SourceError, match="can't be found"):
            await world.ask(unreachable, attempt)
        assert len(await world.store.apps.list()) == apps
