"""Contract of the repository of managed resources."""

from datetime import UTC, datetime

import pytest

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.managed_resource import ManagedResource
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT

MAIN = ManagedResource(name="main", project="otter", type="redis", created_at=datetime(2026, 1, 1, tzinfo=UTC))


async def test_resource_holds_its_name_and_project(store: SqlStore) -> None:
    await store.projects.create("otter")
    await store.resources.create(MAIN)
    assert await store.resources.list_resources(frozenset({"otter"})) == [MAIN]
    assert await store.resources.list_resources(frozenset({"default"})) == []
    with pytest.raises(AlreadyExists, match="already exists"):
        await store.resources.create(MAIN)
    with pytest.raises(AlreadyExists, match="another project"):
        await store.resources.create(MAIN.model_copy(update={"project": "default"}), take_from=None)
    with pytest.raises(AlreadyExists, match="by a resource"):
        await store.apps.create("main", GIT, project="otter")
    with pytest.raises(Conflict, match="the resource main"):
        await store.projects.delete("otter")

    assert (await store.resources.begin_deletion("main")).is_deleting
    await store.resources.delete("main")
    with pytest.raises(NotFound):
        await store.resources.update("main", lambda current: current)
    await store.projects.delete("otter")
