"""Requests that an admin node forwards to a controller, over real member calls."""

from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from pathlib import Path

import httpx
import pytest
from fastapi.routing import APIRoute

from api.app import ROUTERS, create_app
from api.context import ApiContext
from api.in_process import create_scope
from api.middleware.forwarded_requests import match_app_route
from iarnet.errors import Forbidden
from iarnet.federation.forwarded_requests import ApiForwarding, read_response
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.models.audit import AuditFilter
from iarnet.models.control import ControlEntry
from iarnet.models.forwarded_requests import ForwardedPrincipal, ForwardedRequest, ResponseStart
from iarnet.models.network import Peer
from iarnet.network.base import PeerStream, SealingCredentials
from tests.support.network.control_records import build_claim, build_record, build_state
from tests.support.network.members import Members, RunningMember, create_members
from tests.support.stores import create_audit_log, new_store
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import BASE, GIT, TOKEN

SHOP = "/api/v1/apps/shop"
FORWARDED_CHANGES = """
abortRollout addFirewallRule analyzeApp cancelChange cancelMove confirmVolumes createVolumes deleteApp
deleteAutoscaler deletePreview deployApp disablePush discardApp enablePush exportDraft importApp parseEnvFile
patchApp patchPreview patchSettings patchVariables pauseJob planApp previewDraft promoteEnvironment promoteRollout
removeFirewallRule restartApp resumeJob retryApp rollbackApp scaleApp setAutoscaler startApp stopApp triggerJob
"""


class Node:
    """A member with an API. It is its own `ForwardingHost`."""

    def __init__(self, member: RunningMember, context: ApiContext) -> None:
        self.member, self.trusted = member, set[str]()
        self.table = ControlTable(context.store.controls, member.name)
        self.forwarding = ApiForwarding(self.table, member.calls, self, member.name)
        self.forwarding.register(member.methods)
        self.context = replace(context, forwarding=self.forwarding)
        transport = httpx.ASGITransport(create_app(self.context))
        self.client = httpx.AsyncClient(transport=transport, base_url=BASE, headers=bearer(TOKEN))

    def get_credentials(self) -> SealingCredentials:
        return self.member.credentials

    def list_peers(self) -> Sequence[Peer]:
        return self.member.mode.list_peers()

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        return name in self.trusted

    async def call(self, controller: "Node", path: str, **fields: str) -> int:
        """Call the controller without this node's API and its checks, and return the status."""
        request = ForwardedRequest.model_validate({"user": "eve", "path": path, **fields})
        async with self.forwarding.send(build_claim(controller.member.credentials), request) as (start, chunks):
            await read_response(chunks, "")
        return start.status

    async def list_apps(self, token: str = TOKEN, **query: str) -> list[tuple[str, str, str]]:
        found = (await self.client.get("/api/v1/apps", headers=bearer(token), params=query)).json()
        assert found["total"] == len(found["apps"])
        return [(app["name"], app["controller"], app["status"]) for app in found["apps"]]


@dataclass(frozen=True)
class Network:
    """`owner` controls the shop. `admin` is behind NAT. Both it and `member` have the shop's record."""

    members: Members
    owner: Node
    admin: Node
    member: Node


@pytest.fixture
async def network(shop: ApiContext, tmp_path: Path) -> AsyncIterator[Network]:
    async with AsyncExitStack() as stack:
        members = await stack.enter_async_context(create_members())
        nodes = [Node(await members.add("owner"), shop)]
        for name in ("admin", "member"):
            store = await new_store(tmp_path / name / "iarnet.db", shop.clock)
            stack.push_async_callback(store.aclose)
            member = await members.add(name, admin=name == "admin", listens=name != "admin")
            nodes.append(Node(member, replace(shop, store=store, audit=create_audit_log(store))))
            await nodes[-1].table.save(ControlEntry(record=build_record(nodes[0].member.credentials, build_state())))
        for node in nodes:
            stack.push_async_callback(node.client.aclose)
        yield Network(members, *nodes)


async def test_admin_node_reads_without_a_setting(network: Network) -> None:
    admin, owner = network.admin, network.owner
    await admin.context.store.apps.create("wiki", GIT, "")
    assert await admin.list_apps() == [("shop", "owner", "degraded"), ("wiki", "", "idle")]
    assert await admin.list_apps(status="idle") == await admin.list_apps(search="wiki") == [("wiki", "", "idle")]
    assert (await admin.client.get(SHOP)).json()["controller"] == "owner"
    for path in (f"{SHOP}/events", "/api/v1/deployments/shop.1", "/api/v1/communication/domains?app=shop"):
        assert (await admin.client.get(path)).raise_for_status().json() == (await owner.client.get(path)).json()

    owner.member.allow_remote_access = False
    assert "`iarnet network remote-access on` on owner" in (await admin.client.get(SHOP)).json()["hint"]
    assert ("shop", "owner", "unknown") in await admin.list_apps()


async def test_change_needs_trust_and_is_audited_on_both_nodes(network: Network) -> None:
    admin, owner = network.admin, network.owner
    for response in (await admin.client.patch(SHOP, json={"title": "New"}), await admin.client.get(f"{SHOP}/env")):
        assert response.status_code == 403
        assert response.json()["hint"] == "Run the command on owner, or run `iarnet network trust add admin` there."
    owner.trusted.add("admin")
    (await admin.client.patch(SHOP, json={"title": "New"})).raise_for_status()
    assert (await owner.context.store.apps.get("shop")).title == "New"

    for node, actor in ((owner, "local-admin via admin"), (admin, "local-admin")):
        records = await node.context.audit.list_records(AuditFilter(actor=actor), limit=10)
        expected = [("app.configure", "shop", outcome) for outcome in ("succeeded", "denied", "denied")]
        assert [(each.action, each.target, each.outcome) for each in records] == expected
    assert records[0].details["controller"] == "owner"


async def test_trusted_node_gets_only_applications(network: Network) -> None:
    admin, owner = network.admin, network.owner
    owner.trusted.add("admin")
    assert await admin.call(owner, f"{SHOP}/env") == 200
    paths = ("secrets", "node", "users", "tasks", "backups", "runs/task.a/b", "apps/iarnet-tasks", "apps/shop/files")
    for path in paths:
        assert await admin.call(owner, f"/api/v1/{path}") == 403, path
    assert await admin.call(owner, "/api/v1/tasks", query="app=shop") == 403
    assert await admin.call(owner, f"{SHOP}/components/web/exec", method="POST", body="{}") == 403
    assert await admin.call(owner, f"{SHOP}/push", method="PUT", body="{}") == 403
    response = await admin.client.delete(SHOP, params={"keep_data": "false"})
    assert (response.status_code, response.json()["hint"]) == (403, "Run the command on owner.")
    assert "controlled by owner" in (await admin.client.get(f"{SHOP}/files")).json()["hint"]


async def test_secrets_and_tokens_do_not_leave_the_node_and_pages_do_not_enter(network: Network) -> None:
    received: list[ForwardedRequest] = []

    async def respond_with_page(_: ForwardedPrincipal, request: ForwardedRequest, stream: PeerStream) -> None:
        received.append(request)
        await stream.send(ResponseStart(status=200, headers={"content-type": "text/html"}).model_dump_json().encode())

    network.owner.forwarding.handler, client = respond_with_page, network.admin.client
    for method, path, body in (
        ("POST", "deploy", {"secret_env": {"KEY": "hunter2"}}),
        ("POST", "retry", {"component_secret_env": {"web": {"KEY": "hunter2"}}}),
        ("PATCH", "env", {"components": {"web": {"secret_env": {"KEY": "hunter2"}}}}),
        ("POST", "env/parse", {"text": "KEY=hunter2"}),
    ):
        response = await client.request(method, f"{SHOP}/{path}", json=body)
        assert (response.status_code, response.json()["hint"]) == (403, "Run the command on owner.")
    assert received == []
    assert (await client.get(f"{SHOP}/logs", params={"token": TOKEN})).status_code == 502
    assert [TOKEN in each.model_dump_json() for each in received] == [False]


async def test_members_and_other_users_get_nothing(network: Network) -> None:
    network.owner.trusted |= {"admin", "member"}
    with pytest.raises(Forbidden, match="only from admin nodes"):
        await network.member.call(network.owner, SHOP)
    assert await network.member.list_apps() == []
    response = await network.member.client.get(SHOP)
    assert (response.status_code, "controlled by owner" in response.json()["hint"]) == (404, True)

    admin = network.admin
    operator = await add_user(admin.context, "olga", "operator", None)
    for token in (operator, await add_user(admin.context, "ada", "administrator", "default")):
        assert await admin.list_apps(token) == []
        assert (await admin.client.get(SHOP, headers=bearer(token))).status_code == 404
    assert len(await admin.list_apps(await add_user(admin.context, "root", "administrator", None))) == 1


async def test_lost_controller_and_equal_names(network: Network) -> None:
    admin, lost = network.admin, network.members.network.add_member("lost")
    for app in ("blog", "shop"):
        await admin.table.save(ControlEntry(record=build_record(lost, build_state(app))))
    blog = (await admin.client.get("/api/v1/apps/blog")).json()
    assert (blog["status"], blog["controller"], blog["git"]["url"]) == ("unknown", "lost", "https://example.com/shop")
    assert "`iarnet apps adopt blog`" in blog["problems"][0]["remedy"]
    assert (await admin.client.get("/api/v1/apps/blog/logs")).json()["code"] == "NodeUnreachable"

    assert sorted(await admin.list_apps())[1:] == [("shop", "lost", "unknown"), ("shop", "owner", "degraded")]
    response = await admin.client.post(f"{SHOP}/stop")
    assert (response.status_code, response.json()["detail"].endswith("lost, owner.")) == (409, True)
    await admin.context.store.apps.create("shop", GIT, "")
    assert (await admin.list_apps())[1:] == [("shop", "", "idle")]
    assert (await admin.client.get(SHOP)).json()["controller"] == ""


def test_changes_that_can_be_forwarded_are_reviewed() -> None:
    """A new one must neither take nor return a secret value, or the middleware must refuse it."""
    routes = [route for router in ROUTERS for route in router.routes if isinstance(route, APIRoute)]
    found = {
        route.operation_id
        for route in routes
        for method in route.methods or ()
        if method != "GET" and match_app_route([route], create_scope(method, route.path, "", {}))
    }
    assert sorted(map(str, found)) == FORWARDED_CHANGES.split()
