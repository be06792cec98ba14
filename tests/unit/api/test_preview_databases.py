"""The databases of previews: who gets them, from which backup, and which resources are deleted."""

from datetime import timedelta
from typing import Any

import httpx
import pytest

from activities.change_starter import ChangeStarter
from api.context import ApiContext
from iarnet.apps.environments.preview_controller import PreviewController
from iarnet.apps.environments.preview_databases import bind_database, create_databases
from iarnet.data.resources.creation import build_resource
from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.base import Value
from iarnet.models.environment import PreviewDatabase, PreviewDatabases, PreviewPolicy, PreviewSource
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.source import GitSource
from tests.support.data.backups import build_backup
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import COMMIT

PREVIEW = "shop-br-next"


async def add_resource(context: ApiContext, name: str, app: str = "", **fields: Any) -> None:
    catalog, now = context.resource_catalog, context.clock()
    resource = build_resource(catalog, name, "postgres", {}, project="default", actor="ada", now=now)
    await context.store.resources.create(resource.model_copy(update=fields))
    if app:
        await bind(context, name, app)


async def bind(context: ApiContext, name: str, app: str) -> None:
    await context.store.apps.create(name, GitSource(url=f"resource:{name}", declaration="components: {}"))
    database = PreviewDatabase(app=app, source=name, binding=BindingOptions(resource=name))
    await bind_database(context.store, context.resource_catalog, database)


async def open_preview(context: ApiContext, databases: PreviewDatabases) -> None:
    await context.store.environments.set_policy("shop", PreviewPolicy(databases=databases))
    await context.store.environments.save_preview("shop", PreviewSource(branch="next"), COMMIT)


async def create(context: ApiContext) -> list[PreviewDatabase]:
    return await create_databases(context.store, context.resource_catalog, PREVIEW, actor="ada", now=context.clock())


async def list_deletions(context: ApiContext) -> list[str]:
    started = []

    class RecordingStarter(ChangeStarter):
        async def is_locked(self, app: str) -> bool:
            return False

        async def start(self, kind: str, request: Value, *, app: str, **_: object) -> str:
            started.append(app)
            return ""

    changes = RecordingStarter(context.temporal, context.store, context.providers, context.clock)
    await PreviewController(context.store, context.providers, changes, context.clock).reconcile()
    return started


@pytest.mark.parametrize("is_adopted", [False, True])
async def test_a_database_is_filled_once_and_ends_with_its_preview(shop: ApiContext, is_adopted: bool) -> None:
    await add_resource(shop, "main", "shop")
    await open_preview(shop, "empty")
    (database,) = await create(shop)
    assert await create(shop) == [database]
    name = database.binding.resource
    with pytest.raises(Conflict, match="is deleted with the preview"):
        await bind(shop, name, "shop")
    for _ in range(2):
        await bind(shop, name, PREVIEW)
    assert await create(shop) == []
    assert await list_deletions(shop) == []
    await (shop.store.controls.remove_app(PREVIEW) if is_adopted else shop.store.apps.delete(PREVIEW))
    assert await list_deletions(shop) == ([] if is_adopted else [name])


async def test_a_resource_with_the_same_name_is_neither_adopted_nor_deleted(shop: ApiContext) -> None:
    await add_resource(shop, "main", "shop")
    await open_preview(shop, "empty")
    name = (await create(shop))[0].binding.resource
    await shop.store.resources.delete(name)
    await add_resource(shop, name)
    with pytest.raises(AlreadyExists):
        await create(shop)
    await shop.store.apps.delete(PREVIEW)
    assert await list_deletions(shop) == []


async def test_an_external_resource_needs_a_substitute_which_outlives_the_preview(shop: ApiContext) -> None:
    await add_resource(shop, "main", "shop", kind="external", url="postgresql://app@db.example.org/shop")
    await open_preview(shop, "empty")
    with pytest.raises(Conflict, match="main runs outside IARNet"):
        await create(shop)
    await add_resource(shop, "substitute", PREVIEW)
    assert await create(shop) == []
    await shop.store.apps.delete(PREVIEW)
    assert await list_deletions(shop) == []


async def test_only_a_good_backup_of_this_resource_is_used(shop: ApiContext) -> None:
    await add_resource(shop, "main", "shop")
    await open_preview(shop, "backup")
    now, hour = shop.clock(), timedelta(hours=1)
    await shop.store.backups.add(build_backup(1, app="main", created_at=now - hour))
    await shop.store.backups.add(build_backup(2, app="main", created_at=now + 2 * hour, status="corrupt"))
    await shop.store.backups.add(build_backup(3, app="main", created_at=now + 2 * hour, cause="restore"))
    with pytest.raises(NotFound, match="main has no backup"):
        await create(shop)
    await shop.store.backups.add(build_backup(4, app="main", created_at=now))
    await shop.store.backups.add(build_backup(6, app="main", created_at=now + 2 * hour, fallbacks=["server"]))
    latest = await shop.store.backups.add(build_backup(5, app="main", created_at=now + hour))
    assert [each.backup_id for each in await create(shop)] == [latest.id]


async def test_a_deployer_cannot_request_a_preview_with_the_data_of_a_backup(
    client: httpx.AsyncClient, shop: ApiContext
) -> None:
    headers = bearer(await add_user(shop, "ada", "deployer"))

    async def is_denied(branch: str) -> bool:
        response = await client.post("/api/v1/apps/shop/previews", json={"branch": branch}, headers=headers)
        return response.status_code == 403

    await open_preview(shop, "backup")
    assert await is_denied("other")
    await shop.store.environments.set_policy("shop", PreviewPolicy(databases="empty"))
    assert await is_denied("next")
    assert not await is_denied("other")
