"""The cloud settings of a pool are checked with the vendor, which is Moto's EC2 server."""

from collections.abc import Iterator
from typing import Any

import httpx
import pytest

from api.context import ApiContext
from iarnet.models.provider import MACHINE_POOL_LABEL, ProviderRegistration
from iarnet.models.volume import VolumeRecord
from tests.support.providers.cloud import CREDENTIAL, KEY_ID, SECRET_KEY, Ec2, run_ec2
from tests.support.users import add_user, bearer


@pytest.fixture(scope="module")
def ec2() -> Iterator[Ec2]:
    with run_ec2("127.77.0.0/24") as server:
        yield server


@pytest.fixture(autouse=True)
async def credentials(api_context: ApiContext) -> None:
    for name, value in {CREDENTIAL: f"{KEY_ID}:{SECRET_KEY}", "wrong": "AKIAOTHER:key", "half": SECRET_KEY}.items():
        await api_context.secrets.put(name, value)


@pytest.mark.parametrize(
    ("change", "code", "text"),
    [
        ({"max_machines": None}, "InvalidInput", "max_machines"),
        ({"vendor": "gce"}, "InvalidInput", "ec2"),
        ({"credential": "wrong"}, "ProviderRefused", "rejected the credential"),
        ({"credential": "half"}, "InvalidInput", "malformed"),
        ({"credential": "absent"}, "NotFound", "secrets set absent"),
        ({"region": "moon-1"}, "NotFound", "eu-central-1"),
        ({"size": "huge"}, "NotFound", "cloud.size"),
        ({"image": "ami-0"}, "NotFound", "cloud.image"),
        ({"subnet": "subnet-0"}, "NotFound", "cloud.subnet"),
        ({"endpoint": "https://0.0.0.0:1"}, "InvalidUrl", "unspecified address"),
        ({"endpoint": "http://localhost:1"}, "InvalidUrl", "lacks TLS"),
        ({"endpoint": "http://127.0.0.1:1"}, "ProviderUnavailable", "did not answer"),
    ],
)
async def test_unusable_settings_store_nothing(
    client: httpx.AsyncClient, api_context: ApiContext, ec2: Ec2, change: dict[str, Any], code: str, text: str
) -> None:
    cloud = {k: v for k, v in (ec2.settings | {"max_machines": 1} | change).items() if v is not None}
    answer = await client.post("/api/v1/pools", json={"name": "burst", "cloud": cloud})
    assert (answer.json()["code"], text in answer.text, SECRET_KEY in answer.text) == (code, True, False), answer.text
    assert not await api_context.store.pools.list_pools()
    assert not await api_context.secrets.get_scope(cloud["credential"])


async def test_only_an_administrator_changes_the_cloud_settings(
    client: httpx.AsyncClient, api_context: ApiContext, ec2: Ec2
) -> None:
    operator = bearer(await add_user(api_context, "ada", "viewer", None, permissions=["provider.manage"]))
    body: dict[str, Any] = {"providers": [], "cloud": ec2.settings | {"max_machines": 1}}
    assert (await client.post("/api/v1/pools", json=body | {"name": "burst"}, headers=operator)).status_code == 403
    created = (await client.post("/api/v1/pools", json=body | {"name": "burst"})).raise_for_status().json()
    assert created["machine_type"]["resources"]["memory_bytes"] == 2 * 1024**3
    assert await api_context.secrets.get_scope(CREDENTIAL)
    assert "pool burst" in (await client.delete(f"/api/v1/secrets/{CREDENTIAL}")).text

    async def edit(**changes: Any) -> int:
        return (await client.put("/api/v1/pools/burst", json=body | changes, headers=operator)).status_code

    assert await edit(description="Overflow") == 200
    assert await edit(cloud=body["cloud"] | {"max_machines": 9}) == 403


async def test_provider_of_a_machine_with_a_volume_is_not_removed(
    client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    machine = ProviderRegistration(id="burst-1", name="burst-1", type="vm", labels={MACHINE_POOL_LABEL: "burst"})
    await api_context.store.providers.register(machine)
    await api_context.store.volumes.record([VolumeRecord(app="shop", key="db/data", provider_id=machine.id)])

    response = await client.delete(f"/api/v1/providers/{machine.id}")

    assert response.status_code == 409
    assert "holds the volume shop/db/data" in response.text
