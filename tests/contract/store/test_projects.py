"""Projects, the projects of application names, and role bindings."""

import asyncio
from datetime import timedelta

import pytest

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.access import MEMBER_ACTIONS, Resource, RoleBinding
from iarnet.models.app import AppEvent
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.domains import Domain
from iarnet.models.lease import Lease
from iarnet.models.resources import Resources
from iarnet.models.volume import VolumeRecord
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, ManualClock, begin_input

SHOP = Resource(kind="app", name="shop")


@pytest.fixture
async def store(store: SqlStore) -> SqlStore:
    for name in ("red", "blue"):
        await store.projects.create(name)
    return store


async def deploy_and_delete(store: SqlStore, clock: ManualClock) -> None:
    """Leave a deployment and an event of `shop` in the project `red`."""
    await store.apps.create("shop", GIT, project="red")
    await store.events.add(AppEvent(time=clock(), app="shop", kind="deployed", message="Deployed."))
    deployment = await store.deployments.begin(begin_input(cause="delete"))
    await store.deployments.finish(deployment.id, "succeeded", DeploymentProgress(app="shop"), None)


async def test_app_without_a_project_joins_that_of_its_name_or_default(store: SqlStore, clock: ManualClock) -> None:
    await deploy_and_delete(store, clock)
    await store.deployments.begin(begin_input(git=GIT))
    await store.apps.create("blog", GIT)
    assert [(app.name, app.project) for app in await store.apps.list()] == [("blog", "default"), ("shop", "red")]
    assert [app.name for app in await store.apps.list(frozenset({"red"}))] == ["shop"]
    assert await store.apps.list(frozenset()) == []


async def test_racing_creations_of_one_name_have_one_winner(store: SqlStore) -> None:
    creations = (store.apps.create("shop", GIT, project=name, take_from=None) for name in ("red", "blue") * 4)
    results = await asyncio.gather(*creations, return_exceptions=True)
    winner = await store.projects.find_project(SHOP)
    assert [each.project for each in results if not isinstance(each, BaseException)] == [winner] * 4
    assert sum(isinstance(each, AlreadyExists) for each in results) == 4


async def test_name_moves_only_with_permission_and_without_data(store: SqlStore, clock: ManualClock) -> None:
    await deploy_and_delete(store, clock)
    with pytest.raises(AlreadyExists, match="used in another project"):
        await store.apps.create("shop", GIT, project="blue", take_from=frozenset({"blue"}))
    await store.volumes.record([VolumeRecord(app="shop", key="db/data", provider_id="memory", epoch=1)])
    with pytest.raises(AlreadyExists, match="used in another project"):
        await store.apps.create("shop", GIT, project="blue", take_from=None)
    assert await store.projects.find_project(SHOP) == "red"
    assert len(await store.events.list("shop")) == len(await store.deployments.list("shop")) == 1


@pytest.mark.parametrize("delete_project", [False, True])
async def test_reused_name_inherits_only_numbers(store: SqlStore, clock: ManualClock, delete_project: bool) -> None:
    await deploy_and_delete(store, clock)
    await store.secrets.put("apps/shop/db/password", b"sealed")
    if delete_project:
        await store.projects.delete("red")
    await store.apps.create("shop", GIT, project="blue", take_from=frozenset(() if delete_project else {"red"}))
    assert await store.events.list("shop") == await store.deployments.list("shop") == []
    assert await store.secrets.get("apps/shop/db/password") is None
    assert await store.projects.find_claim_time("shop") == clock()
    deployment = await store.deployments.begin(begin_input())
    assert (deployment.number, deployment.epoch) == (2, 2)


async def test_only_an_empty_project_is_deleted(store: SqlStore) -> None:
    await store.role_bindings.save(RoleBinding(subject="ada", role="viewer", project="red"))
    await store.apps.create("shop", GIT, project="red")
    for name in ("red", "default"):
        with pytest.raises(Conflict):
            await store.projects.delete(name)
    await store.apps.delete("shop")
    await store.projects.delete("red")
    with pytest.raises(NotFound):
        await store.apps.create("blog", GIT, project="red")
    await store.projects.create("red")
    assert await store.role_bindings.list_bindings() == []
    assert await store.projects.find_project(SHOP) is None


async def test_lists_are_filtered_before_the_limit(store: SqlStore, clock: ManualClock) -> None:
    for app, project in (("early", "blue"), ("shop", "red"), ("late", "blue")):
        await store.apps.create(app, GIT, project=project)
        await store.deployments.begin(begin_input(app=app))
        await store.events.add(AppEvent(time=clock(), app=app, kind="deployed", message="Deployed."))
        clock.now += timedelta(seconds=1)
    red = frozenset({"red"})
    assert [each.app for each in await store.deployments.list_recent(limit=1, projects=red)] == ["shop"]
    assert [each.app for each in await store.events.list(limit=1, projects=red)] == ["shop"]
    assert await store.events.list(projects=frozenset()) == []


async def test_lease_has_its_app_s_project_and_conflicts_name_no_foreign_app(store: SqlStore) -> None:
    await store.apps.create("shop", GIT, project="red")
    await store.apps.create("blog", GIT, project="blue")
    lease = Lease(
        id="a", provider_id="p", app="shop", component="c", instance="a", resources=Resources(), state="active"
    )
    (written,) = await store.ledger.reserve([lease], {"p": Resources()})
    assert written.project == "red"
    with pytest.raises(Conflict, match="used by an application of another project"):
        await store.ledger.reserve([lease.model_copy(update={"app": "blog"})], {"p": Resources()})
    domain = Domain(host="shop.localhost", app="shop", component="web", port=80)
    await store.domains.put(domain)
    with pytest.raises(Conflict, match="used by an application of another project"):
        await store.domains.put(domain.model_copy(update={"app": "blog"}))


async def test_principal_has_its_own_and_its_groups_bindings(store: SqlStore) -> None:
    bindings = store.role_bindings
    await bindings.save(RoleBinding(subject="ada", role="viewer", project="red", permissions=("app.exec",)))
    await bindings.save(RoleBinding(subject_kind="group", subject="ops", role="administrator", project="blue"))
    await bindings.save(RoleBinding(subject="ops", role="administrator", project=None))
    ada = await bindings.load_principal("ada", ["ops"])
    assert ada.actions == MEMBER_ACTIONS
    assert ada.list_projects("app.exec") == {"red", "blue"}
    assert ada.list_projects("app.deploy") == {"blue"}
    assert ada.list_projects("task.run_process") == frozenset()
    assert (await bindings.load_principal("bob")).actions == frozenset()


async def test_concurrent_removals_leave_one_administrator(store: SqlStore) -> None:
    for name in ("ada", "bob", "eve", "joe"):
        await store.users.create(name, None)
        await store.role_bindings.save(RoleBinding(subject=name, role="administrator", project=None))
    results = await asyncio.gather(
        store.role_bindings.delete("user", "ada", None),
        store.role_bindings.save(RoleBinding(subject="bob", role="operator", project=None)),
        store.users.delete("eve"),
        store.users.update("joe", disabled=True),
        return_exceptions=True,
    )
    (error,) = (each for each in results if isinstance(each, BaseException))
    assert isinstance(error, Conflict)
    assert "is the last administrator" in error.message
