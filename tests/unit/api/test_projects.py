"""What the access matrix cannot show: granting, selecting, conflicts, streams and explanations across projects."""

import asyncio
from typing import Any, get_args

import httpx
import pytest
from websockets.asyncio.client import connect

from api.context import ApiContext
from api.routes.events import _follow_events
from api.runs.status import WorkflowRunMonitor
from api.streaming.notice_filter import NoticeFilter
from iarnet.errors import NotFound
from iarnet.models.access import ACTION_RULES, Action
from iarnet.models.change_notice import ChangeNotice
from iarnet.models.devices import Device
from iarnet.models.lease import Lease
from iarnet.models.resources import Capacity, Resources
from iarnet.models.source import GitSource
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN
from tests.unit.api.test_change_notices import CHANGES, add_event, offer, receive, server
from tests.unit.api.two_projects import FOREIGN, OWN, Names, create_project

__all__ = ["server"]

OWN_APP, FOREIGN_APP = f"{OWN}-app", f"{FOREIGN}-app"


@pytest.fixture
async def names(api_context: ApiContext, client: httpx.AsyncClient) -> dict[str, Names]:
    return {project: await create_project(api_context, client, project) for project in (FOREIGN, OWN)}


@pytest.fixture
async def operator(api_context: ApiContext, names: dict[str, Names]) -> dict[str, str]:
    return bearer(await add_user(api_context, "ada", "operator", OWN))


def test_every_action_has_a_rule() -> None:
    assert ACTION_RULES.keys() == set(get_args(Action))


async def test_nobody_grants_more_than_they_hold(api_context: ApiContext, client: httpx.AsyncClient) -> None:
    lead = bearer(await add_user(api_context, "lead", "administrator", OWN))

    async def grant(user: str, *permissions: str, headers: dict[str, str] = lead) -> int:
        path, body = (
            f"/api/v1/projects/{OWN}/role-bindings/user/{user}",
            {"role": "viewer", "permissions": permissions},
        )
        return (await client.put(path, json=body, headers=headers)).status_code

    await add_user(api_context, "bob")
    assert await grant("bob", "app.exec") == 200
    assert await grant("lead", "task.run_process") == await grant("lead", "app.add_capabilities") == 403
    assert await grant("bob", "task.run_process", headers=bearer(TOKEN)) == 200
    assert await grant("bob", "provider.manage", headers=bearer(TOKEN)) == 400
    assert await grant("typo") == 404


async def test_creation_needs_a_selection_among_several_projects(
    api_context: ApiContext, client: httpx.AsyncClient
) -> None:
    await add_user(api_context, "ada", "deployer", "red")
    ada = bearer(await add_user(api_context, "ada", "deployer", "blue"))
    body = {"url": "https://example.com/shop.git"}
    assert (await client.post("/api/v1/apps", json=body, headers=ada)).json()["where"] == "project"
    await client.post("/api/v1/apps", json=body, headers=ada | {"X-IARNet-Project": "red"})
    assert (await client.get("/api/v1/apps/shop?project=blue", headers=ada)).json()["project"] == "red"
    assert (await client.get("/api/v1/apps?project=blue", headers=ada)).json()["total"] == 0
    assert len((await client.get("/api/v1/projects?project=blue", headers=ada)).json()["projects"]) == 2


async def test_misspelled_name_suggests_no_foreign_one(client: httpx.AsyncClient, operator: dict[str, str]) -> None:
    path = f"/api/v1/apps/{FOREIGN_APP}s"
    assert FOREIGN_APP in (await client.get(path)).json()["hint"]
    assert FOREIGN_APP not in (await client.get(path, headers=operator)).json()["hint"]


async def test_conflicts_tell_only_that_something_is_taken(
    client: httpx.AsyncClient, operator: dict[str, str]
) -> None:
    async def refuse(path: str, body: dict[str, Any], status: int) -> str:
        response = await client.post(f"/api/v1/{path}", json=body, headers=operator)
        assert response.status_code == status, response.text
        return str(response.json()["detail"])

    for url in (f"https://example.com/{FOREIGN_APP}.git", "https://example.com/other.git"):
        detail = await refuse("apps", {"name": FOREIGN_APP, "url": url}, 409)
        assert detail == f"The name {FOREIGN_APP} is used in another project."
    target, foreign = {"app": OWN_APP, "component": "web"}, {"app": FOREIGN_APP, "component": "web"}
    wildcard = foreign | {"host": "*.lab.localhost", "certificate": "none"}
    (await client.post("/api/v1/communication/domains", json=wildcard)).raise_for_status()
    (await client.post("/api/v1/communication/domains", json=wildcard | {"host": "lab.localhost"})).raise_for_status()
    for host, status in (("*.lab.localhost", 403), ("www.lab.localhost", 409), ("lab.localhost", 409)):
        assert FOREIGN not in await refuse("communication/domains", target | {"host": host}, status)
    for address in ("10.210.2.2", "::ffff:10.210.2.2"):
        assert FOREIGN not in await refuse("communication/endpoints", target | {"address": address}, 400)


@pytest.mark.usefixtures("names")
async def test_stored_run_is_found_only_under_its_own_workflow(api_context: ApiContext) -> None:
    runs = WorkflowRunMonitor(client=api_context.temporal, store=api_context.store)
    assert (await runs._load_stored(f"change.{FOREIGN_APP}", f"run-{FOREIGN_APP}")).app == FOREIGN_APP
    with pytest.raises(NotFound):
        await runs._load_stored(f"change.{OWN_APP}", f"run-{FOREIGN_APP}")


async def test_explanation_and_simulation_leave_out_foreign_work(
    client: httpx.AsyncClient, names: dict[str, Names], operator: dict[str, str]
) -> None:
    for method, path in (("GET", f"placements/{names[OWN].task_id}"), ("POST", "simulations")):
        body = {"lose": ["memory"]} if method == "POST" else None
        complete = await client.request(method, f"/api/v1/{path}", json=body)
        limited = await client.request(method, f"/api/v1/{path}", json=body, headers=operator)
        assert FOREIGN in complete.text
        assert names[OWN].task_id in limited.text
        assert not [each for each in names[FOREIGN].markers if each in limited.text]


@pytest.mark.usefixtures("names")
async def test_devices_name_only_own_holders(
    api_context: ApiContext, client: httpx.AsyncClient, operator: dict[str, str]
) -> None:
    (state,), gpus = await api_context.store.providers.list_states(), Resources(gpu_millis=1000)
    capacity = Capacity(total=gpus, used=Resources(), available=gpus, devices=(Device(id="gpu0"),))
    await api_context.store.providers.save_state(state.model_copy(update={"capacity": capacity}))
    shared: dict[str, Any] = {"provider_id": "memory", "component": "web", "resources": Resources(gpu_millis=500)}
    leases = [Lease(id=app, app=app, instance=app, state="active", **shared) for app in (OWN_APP, FOREIGN_APP)]
    await api_context.store.ledger.reserve(leases, {"memory": gpus})
    for headers, holders in ((bearer(TOKEN), [OWN_APP, FOREIGN_APP]), (operator, [OWN_APP])):
        (device,) = (await client.get("/api/v1/gpus", headers=headers)).json()["devices"]
        assert ([each["id"] for each in device["holders"]], device["granted_millis"]) == (holders, 1000)


async def test_notices_name_only_readable_subjects(api_context: ApiContext, names: dict[str, Names]) -> None:
    await add_user(api_context, "ada", "viewer", OWN)
    ada = await api_context.store.role_bindings.load_principal("ada")
    own = {ChangeNotice("app", OWN_APP), ChangeNotice("task", names[OWN].task_id), ChangeNotice("provider", "memory")}
    foreign = {
        *(ChangeNotice("app", FOREIGN_APP), ChangeNotice("task", names[FOREIGN].task_id)),
        *(ChangeNotice("project", FOREIGN), ChangeNotice("peer", "node2"), ChangeNotice("user", "bob")),
    }
    unknown = {ChangeNotice("task", "deleted"), ChangeNotice("task_template", "train")}
    notices = NoticeFilter(api_context.store.projects, ada, frozenset({OWN}))
    unnamed = {ChangeNotice("task", ""), ChangeNotice("task_template", "")}
    assert await notices.apply(frozenset(own | foreign | unknown)) == own | unnamed


@pytest.mark.usefixtures("names")
@pytest.mark.parametrize("followed", [None, frozenset({OWN, FOREIGN})], ids=["all", "both"])
async def test_following_a_foreign_project_reveals_none_of_its_names(
    api_context: ApiContext, followed: frozenset[str] | None
) -> None:
    await add_user(api_context, "ada", "viewer", OWN)
    ada = await api_context.store.role_bindings.load_principal("ada")
    own = ChangeNotice("app", OWN_APP)
    foreign = ChangeNotice("app", FOREIGN_APP)

    notices = NoticeFilter(api_context.store.projects, ada, followed)

    assert await notices.apply(frozenset({own, foreign})) == {own}


@pytest.mark.usefixtures("names")
async def test_change_stream_skips_foreign_and_node_events(api_context: ApiContext, server: str) -> None:
    token = await add_user(api_context, "ada", "viewer", OWN)
    async with connect(f"{server}{CHANGES}?events=true&after=0", subprotocols=offer(token)) as socket:
        messages = [await receive(socket)]
        for app in (FOREIGN_APP, "", OWN_APP):
            await add_event(api_context, app, f"about {app or FOREIGN}")
        while f"about {OWN_APP}" not in str(messages):
            messages.append(await receive(socket))
    assert FOREIGN not in str(messages)


async def test_open_event_stream_does_not_follow_a_name_to_another_project(api_context: ApiContext) -> None:
    store, git = api_context.store, GitSource(url="https://example.com/shop.git")
    stream = _follow_events(api_context, "shop", 0, frozenset({OWN}))
    for project in (OWN, FOREIGN):
        await store.projects.create(project)
    await store.apps.create("shop", git, project=FOREIGN)
    await add_event(api_context, "shop", FOREIGN)
    following = asyncio.ensure_future(anext(stream))
    await asyncio.sleep(0)  # queues the stream's first read before the following writes
    await store.apps.delete("shop")
    await store.apps.create("shop", git, project=OWN, take_from=None)
    await add_event(api_context, "shop", OWN)
    assert (await following).data.message == OWN


async def test_user_gets_nothing_that_is_derived_from_the_token(
    api_context: ApiContext, anonymous_client: httpx.AsyncClient
) -> None:
    token = await add_user(api_context, "ada", "operator", None)
    visits = [await anonymous_client.get("/docs", params={"token": each}) for each in (TOKEN, token)]
    assert visits[0].headers["set-cookie"] != visits[1].headers["set-cookie"]
    assert (await anonymous_client.get("/openapi.json")).status_code == 200
    assert (await anonymous_client.post("/api/v1/temporal/profile", headers=bearer(token))).status_code == 403


async def test_binding_does_not_redirect_an_administrator(api_context: ApiContext, client: httpx.AsyncClient) -> None:
    root = bearer(await add_user(api_context, "root", "administrator", None))
    lead = bearer(await add_user(api_context, "lead", "administrator", OWN))
    binding = f"/api/v1/projects/{OWN}/role-bindings/user/root"
    (await client.put(binding, json={"role": "viewer"}, headers=lead)).raise_for_status()
    (await client.put("/api/v1/secrets/key", json={"value": "sesame"}, headers=root)).raise_for_status()
    assert (await client.get("/api/v1/secrets", headers=lead)).json() == {"names": [], "credentials": {}}
    assert await api_context.secrets.get("key") == "sesame"


@pytest.mark.parametrize("address", ["172.17.0.2", "::ffff:172.18.0.2", "10.42.0.7", "fd00::2"])
async def test_private_endpoint_needs_a_role_in_all_projects(
    api_context: ApiContext, client: httpx.AsyncClient, operator: dict[str, str], address: str
) -> None:
    async def add(address: str, headers: dict[str, str]) -> int:
        body = {"app": OWN_APP, "component": "web", "address": address}
        return (await client.post("/api/v1/communication/endpoints", json=body, headers=headers)).status_code

    assert await add(address, operator) == 403
    assert await add("11.0.0.7", operator) == 201
    assert await add(address, bearer(await add_user(api_context, "olga", "operator", None))) == 201


async def test_storing_a_privileged_capability_needs_its_permission(
    api_context: ApiContext, client: httpx.AsyncClient, operator: dict[str, str]
) -> None:
    async def store(value: str | None, headers: dict[str, str]) -> int:
        body = {"values": {"web.capabilities": value}}
        return (await client.patch(f"/api/v1/apps/{OWN_APP}/settings", json=body, headers=headers)).status_code

    assert await store("chown,cap_sys_admin", operator) == 403
    assert "web.capabilities" not in (await api_context.store.apps.get(OWN_APP)).settings.values
    assert await store("chown", operator) == 200
    assert await store("SYS_ADMIN", bearer(await add_user(api_context, "root", "administrator", None))) == 200
    assert await store(None, operator) == 200
