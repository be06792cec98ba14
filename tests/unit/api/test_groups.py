"""The routes under /api/v1/groups on one node. Several nodes are tested in `tests/integration` and end to end."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.federation.groups.service import GroupService
from iarnet.models.network import Peer
from iarnet.network.base import NodeCredentials
from iarnet.network.calls import NodePeerCalls
from tests.support.network.network_credentials import InMemoryNetwork
from tests.support.network.peers import StaticNetwork, build_peer

PREFIX = "/api/v1/groups"


@dataclass
class Host:
    credentials: NodeCredentials | None

    def get_credentials(self) -> NodeCredentials | None:
        return self.credentials

    def list_peers(self) -> Sequence[Peer]:
        return ()


async def skip_notice(group_id: str) -> None:
    """Do nothing: the service does not run."""


@pytest.fixture
def host(app: FastAPI, shop: ApiContext) -> Host:
    assert shop.tasks
    host, calls = Host(InMemoryNetwork().add_member("here")), NodePeerCalls()
    calls.set_client(None)
    groups = GroupService(shop.store, shop.tasks.dispatcher, calls, host, skip_notice, clock=shop.clock)
    app.state.context = replace(shop, groups=groups, network=StaticNetwork(shop.store))
    return host


async def get_problem(client: httpx.AsyncClient, method: str, path: str, body: object = None) -> tuple[int, str]:
    response = await client.request(method, path, json=body)
    assert response.json()["hint"]
    return response.status_code, response.json()["code"]


@pytest.mark.usefixtures("host")
async def test_work_needs_the_group_and_ends_with_the_membership(client: httpx.AsyncClient) -> None:
    submission = {"tasks": [{"image": "work", "placement": {"group": "lab"}}]}
    assert await get_problem(client, "POST", "/api/v1/tasks", submission) == (404, "NotFound")

    created = await client.post(PREFIX, json={"name": "lab"})
    group = (await client.get(created.headers["location"])).json()
    assert (group["state"], group["leader"], group["term"], group["max_members"]) == ("member", "here", 1, 10)
    assert (await client.get(PREFIX)).json() == {"groups": [group]}
    assert (await client.get(f"{PREFIX}/lab/members")).json() == {"members": group["members"]}
    assert (await client.put(f"{PREFIX}/lab/membership")).json() == group
    (task,) = (await client.post("/api/v1/tasks", json=submission)).json()["tasks"]

    assert (await client.delete(f"{PREFIX}/lab/membership")).status_code == 204
    assert (await client.get(PREFIX)).json() == {"groups": []}
    task = (await client.get(f"/api/v1/tasks/{task['id']}")).json()
    assert (task["state"], task["error"]["where"]) == ("stopped", "placement.group")


async def test_bad_requests_say_what_to_do(client: httpx.AsyncClient, host: Host, shop: ApiContext) -> None:
    await shop.store.peers.record("here", [build_peer("rack"), build_peer("stranger", verified=False)])
    for name, limit in (("lab", 2), ("solo", 1)):
        (await client.post(PREFIX, json={"name": name, "max_members": limit})).raise_for_status()
    for method, path, body, expected in (
        ("POST", "", {"name": "lab"}, (409, "AlreadyExists")),
        ("POST", "", {"name": "huge", "max_members": 65}, (400, "InvalidInput")),
        ("GET", "/unknown", None, (404, "NotFound")),
        ("PUT", "/unknown/membership", None, (404, "NotFound")),
        ("POST", "/solo/invitations", {"node": "rack"}, (409, "Conflict")),
        ("POST", "/lab/invitations", {"node": "stranger"}, (404, "NotFound")),
        ("POST", "/lab/invitations", {"node": "rack"}, (503, "NodeUnreachable")),
    ):
        assert await get_problem(client, method, PREFIX + path, body) == expected, (path, body)

    host.credentials = None
    assert await get_problem(client, "POST", PREFIX, {"name": "other"}) == (409, "Conflict")
    assert (await client.delete(f"{PREFIX}/lab/membership")).status_code == 204


@pytest.mark.usefixtures("host")
async def test_name_is_derived_from_a_title(client: httpx.AsyncClient) -> None:
    assert (await client.post(PREFIX, json={"name": "AI Research Group"})).status_code == 201
    assert (await client.get(f"{PREFIX}/ai-research-group")).status_code == 200
