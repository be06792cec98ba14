"""One project cannot unmask, slow or block another through masking, wildcard domains or the gateway's ports."""

from dataclasses import replace
from typing import Any, cast

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from tests.support.users import add_user, bearer
from tests.unit.api.two_projects import FOREIGN, OWN, create_project


@pytest.fixture
async def context(api_context: ApiContext, app: FastAPI, client: httpx.AsyncClient) -> ApiContext:
    store = api_context.store
    context = replace(api_context, secrets=EncryptedSecretStore(store.secrets, bytes(32), store.secret_usage))
    app.state.context = context
    for project in (OWN, FOREIGN):
        await create_project(context, client, project)
    return context


async def put_secret(client: httpx.AsyncClient, project: str, value: str) -> None:
    (await client.put(f"/api/v1/secrets/key?project={project}", json={"value": value})).raise_for_status()


async def test_foreign_secret_has_no_effect_on_a_log(client: httpx.AsyncClient, context: ApiContext) -> None:
    line = "API_KEY=CANARY-stored-value"
    cast(MemoryProvider, context.providers.get("memory")).write_log(f"iarnet-{OWN}-app-web-r1-0", line)
    await context.store.events.save_build_log(f"{OWN}-app", "web", "web:1", (line,))
    await put_secret(client, OWN, "CANARY-stored-value")
    await put_secret(client, FOREIGN, "API_KEY=C")
    (await client.delete(f"/api/v1/secrets/key?project={FOREIGN}")).raise_for_status()
    for path in ("logs", "components/web/build-log"):
        assert '"API_KEY=***"' in (await client.get(f"/api/v1/apps/{OWN}-app/{path}")).text
    assert context.secrets.redact(line) == "***"


async def test_large_secret_is_not_searched_for_in_another_project(
    client: httpx.AsyncClient, context: ApiContext
) -> None:
    redactor = await context.secrets.load_app_redactor(f"{OWN}-app")
    sizes = [index.size for index in redactor.list_indexes()]
    for version in range(3):
        lines = [f"{version}{n:019x}"[::-1] for n in range(12_400)]
        await put_secret(client, FOREIGN, "\n".join(lines))
    assert [index.size for index in redactor.list_indexes()] == sizes
    assert context.secrets.redact(lines[7]) == context.secrets.get_redactor(FOREIGN)(lines[7]) == "***"


async def test_wildcard_needs_an_administrator_and_covers_nothing_foreign(
    client: httpx.AsyncClient, context: ApiContext
) -> None:
    async def add(project: str, host: str, **options: Any) -> int:
        body = {"host": host, "app": f"{project}-app", "component": "web", "certificate": "none"}
        return (await client.post("/api/v1/communication/domains", json=body, **options)).status_code

    lead = bearer(await add_user(context, "lead", "administrator", FOREIGN))
    assert await add(OWN, "shop.example.com") == 201
    for host in ("*.com", "*.localhost", "*.co.uk", "*.github.io", "*.compute.amazonaws.com"):
        assert (await add(FOREIGN, host, headers=lead), await add(FOREIGN, host)) == (403, 400), host
    assert await add(FOREIGN, "*.example.com") == 409
    assert await add(OWN, "www.example.com") == await add(OWN, "*.example.com") == 201
    assert await add(FOREIGN, "*.lab.example.com", headers=lead) == 403
    assert await add(FOREIGN, "*.lab.example.com") == 201
    assert (await add(OWN, "a.lab.example.com"), await add(OWN, "a.b.lab.example.com")) == (409, 201)


async def test_claims_and_machines_cannot_take_a_gateway_port(client: httpx.AsyncClient, context: ApiContext) -> None:
    assert context.tasks
    assert context.tasks.policy.gateway_ports == (80, 443)
    context.tasks.policy = replace(context.tasks.policy, gateway_ports=(18_443,))
    ports, spec = [{"port": 22, "host_port": 18_443}], {"image": "busybox:stable", "command": ["true"]}
    for path, body in (
        ("claims", {"spec": {"container": spec, "ports": ports}}),
        ("tasks", {"tasks": [spec | {"type": "vm", "image": "debian", "ports": ports}]}),
    ):
        assert "reserved for the gateway" in (await client.post(f"/api/v1/{path}", json=body)).text
