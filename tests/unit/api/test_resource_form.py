"""The documented `Resource` shape and form, and the routes that edit providers."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from api.views.resources import describe_resource
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderRegistration, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources

NOW = datetime(2026, 12, 24, tzinfo=UTC)
TOTAL, USED = Resources(cpu_millis=4000, memory_bytes=8 * GIB), Resources(cpu_millis=1500, memory_bytes=GIB)
STATE = ProviderState(
    info=ProviderInfo(id="box", name="Box", type="docker", home="here"),
    status="active",
    capacity=Capacity(total=TOTAL, used=USED, available=TOTAL.minus(USED)),
    health=ProviderHealth(reachable=True),
    seen_at=NOW,
)
DOWN = {"status": "unreachable", "health": ProviderHealth(reachable=False, problem="refused")}
UNMEASURED = Capacity(total=Resources(), used=Resources(), available=Resources())


@pytest.fixture
def accepting(app: FastAPI, api_context: ApiContext) -> ApiContext:
    """Return a context that stores every registration, like an API server whose workers are down."""

    async def add(registration: ProviderRegistration) -> ProviderHealth:
        await api_context.store.providers.register(registration)
        return ProviderHealth(reachable=True)

    app.state.context = context = replace(api_context, add_provider=add)
    return context


def test_amounts_are_in_cores_and_gibibytes() -> None:
    resource = describe_resource(STATE, None, NOW).model_dump()
    assert resource["cpu"] == {"total": 4, "used": 1.5, "available": 2.5}
    assert resource["memory"] == {"total": 8, "used": 1, "available": 7}
    assert (resource["gpu"], resource["createdAt"], resource["lastUpdated"]) == (None, NOW, NOW)


def test_used_never_exceeds_the_total() -> None:
    busy = STATE.model_copy(update={"capacity": Capacity(total=USED, used=TOTAL, available=Resources())})
    assert describe_resource(busy, None, NOW).cpu.used == 1.5


@pytest.mark.parametrize(
    ("changes", "status"),
    [
        ({}, "connected"),
        (DOWN, "disconnected"),
        (DOWN | {"capacity": UNMEASURED}, "error"),
        ({"health": ProviderHealth(reachable=True, problem="too old")}, "error"),
        ({"seen_at": NOW - timedelta(days=1), "is_advertised": True}, "connected"),
    ],
)
def test_every_status_but_connected_has_a_reason(changes: dict[str, Any], status: str) -> None:
    resource = describe_resource(STATE.model_copy(update=changes), None, NOW)
    assert (resource.status, bool(resource.problem)) == (status, status != "connected")


@pytest.mark.parametrize(
    ("kind", "url", "key"),
    [
        ("kubernetes", "https://a:6443", "token"),
        ("docker", "ssh://a", "ssh_key"),
        ("docker", "tcp://a", "client_key"),
    ],
)
async def test_token_becomes_a_secret(
    client: httpx.AsyncClient, accepting: ApiContext, kind: str, url: str, key: str
) -> None:
    form = {"name": "Rack 2", "type": kind, "url": url, "token": "s3cret", "description": "Spare"}
    answer = await client.post("/api/resources", json=form)
    assert (answer.status_code, answer.json()["description"], answer.json()["credentials"]) == (201, "Spare", [key])
    assert await accepting.secrets.get(f"credentials/provider-rack-2/{key}") == "s3cret"
    assert "s3cret" not in answer.text + (await client.get("/api/resources")).text


@pytest.mark.parametrize(
    ("form", "where"),
    [
        ({"type": "docker", "url": "unix:///run/docker.sock", "token": "t"}, "token"),
        ({"type": "kubernetes", "token": "t", "config": {"token": "u"}}, "token"),
    ],
)
async def test_unusable_form_is_refused(
    client: httpx.AsyncClient, accepting: ApiContext, form: dict[str, Any], where: str
) -> None:
    problem = (await client.post("/api/resources", json={"name": "box", **form})).json()
    assert (problem["code"], problem["where"]) == ("InvalidInput", where)
    assert await accepting.store.providers.list_registrations() == []


async def test_new_credential_leaves_a_users_secret_alone(client: httpx.AsyncClient, api_context: ApiContext) -> None:
    await api_context.secrets.put("credentials/shared", "old")
    secrets = {"ssh_key": "credentials/shared"}
    await api_context.store.providers.register(
        ProviderRegistration(id="box", name="Box", type="docker", url="ssh://a", secrets=secrets)
    )
    unknown = await client.patch("/api/v1/providers/box", json={"credentials": {"token": "new"}})
    assert unknown.json()["where"] == "credentials.token"
    assert (await client.patch("/api/v1/providers/box", json={"credentials": {"ssh_key": "new"}})).is_success
    stored = {name: await api_context.secrets.get(name) for name in await api_context.secrets.names()}
    assert stored == {"credentials/shared": "old", "credentials/provider-box/ssh_key": "new"}


async def test_only_registered_providers_can_be_edited(client: httpx.AsyncClient, api_context: ApiContext) -> None:
    await api_context.store.providers.save_state(STATE)
    answers = [await client.patch(f"/api/v1/providers/{id}", json={"name": "New"}) for id in ("box", "missing")]
    assert [answer.status_code for answer in answers] == [409, 404]


async def test_creation_time_outlives_later_states(api_context: ApiContext) -> None:
    rows = api_context.store.providers
    await rows.save_state(STATE)
    await rows.save_state(STATE.model_copy(update={"seen_at": NOW + timedelta(seconds=10)}))
    assert await rows.list_creation_times() == {"box": NOW}


@pytest.mark.usefixtures("shop")
async def test_workloads_count_running_instances(client: httpx.AsyncClient) -> None:
    workloads = (await client.get("/api/v1/workloads")).json()["workloads"]
    assert {each["component"]: (each["running"], each["instances"]) for each in workloads} == {
        "web": (1, 1),
        "db": (0, 1),
    }
    assert (await client.get("/api/v1/workloads?provider=other")).json() == {"workloads": [], "tasks": []}


async def test_docker_over_https_names_the_url_and_credentials_to_use(client: httpx.AsyncClient) -> None:
    form = {"name": "box", "type": "docker", "url": "https://docker.example.com:2376", "token": "t"}
    problem = (await client.post("/api/resources", json=form)).json()
    assert problem["where"] == "url"
    assert all(each in problem["hint"] for each in ("tcp://HOST:2376", "config.client_cert", "ssh://"))
