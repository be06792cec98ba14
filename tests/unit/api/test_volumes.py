"""The routes for volumes."""

from datetime import UTC, datetime

import httpx
import pytest

from api.context import ApiContext
from iarnet.federation.adoption.records import sign_record
from iarnet.models.component import Volume
from iarnet.models.control import ControlEntry
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.quota import Quota
from iarnet.models.volume import VolumeRecord
from tests.support.network.control_records import build_claim
from tests.support.network.network_credentials import InMemoryNetwork
from tests.unit.api.test_moves import add_provider

DATABASE = InstanceSpec(
    name="iarnet-shop-db-r1-0",
    app="shop",
    component="db",
    kind="database",
    owner="unset",
    revision=1,
    replica=0,
    epoch=1,
    image="any",
    volumes=(Volume(name="data", path="/data"),),
)


async def test_volume_of_an_application_that_another_node_has_adopted_is_not_offered_for_deletion(
    client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    provider, store = api_context.providers.get("memory"), api_context.store
    await store.providers.save_state(
        ProviderState(
            info=provider.info,
            status="active",
            capacity=await provider.capacity(),
            health=ProviderHealth(reachable=True),
            seen_at=datetime.now(UTC),
        )
    )
    await provider.deploy(DATABASE.model_copy(update={"owner": api_context.owner}))
    network = InMemoryNetwork()
    origin, admin = network.add_member("origin"), network.add_member("admin", admin=True)

    async def list_names(*, is_deleted: bool) -> list[str]:
        record = sign_record(admin, build_claim(origin, admin, is_deleted=is_deleted), None)
        await store.controls.save(ControlEntry(record=record, role="yielded", is_origin=True))
        return [volume["name"] for volume in (await client.get("/api/v1/volumes")).json()["volumes"]]

    assert await list_names(is_deleted=False) == []
    assert (await client.delete("/api/v1/volumes/shop/db/data")).status_code == 404
    assert await list_names(is_deleted=True) == ["shop/db/data"]


async def test_only_a_copy_that_exists_and_has_no_rival_is_confirmed(
    client: httpx.AsyncClient, shop: ApiContext
) -> None:
    async def confirm(provider: str = "") -> httpx.Response:
        return await client.post("/api/v1/volumes/shop/confirm", json={"component": "db", "provider": provider})

    await add_provider(shop, "old", "active")
    restored = VolumeRecord(app="shop", key="db/data", provider_id="old", epoch=1, is_unconfirmed=True)
    await shop.store.volumes.record([restored])
    assert "'typo' not found" in (await confirm("typo")).text
    assert "has no volume" in (await confirm("memory")).text
    await shop.providers.get("memory").deploy(DATABASE.model_copy(update={"owner": shop.owner, "epoch": 9}))
    assert "uses the copy on memory" in (await confirm()).text
    assert await shop.store.volumes.list("shop") == [restored]

    assert (await confirm("memory")).status_code == 200
    assert [(r.provider_id, r.is_unconfirmed) for r in await shop.store.volumes.list("shop")] == [("memory", False)]
    assert (await confirm("old")).status_code == 404, "it cannot redirect a volume whose location is known"


@pytest.mark.parametrize(("size", "text"), [("0", "volumes create corpus --storage"), ("2Gi", "would exceed")])
async def test_named_volume_that_a_quota_refuses_leaves_nothing(
    client: httpx.AsyncClient, api_context: ApiContext, size: str, text: str
) -> None:
    await api_context.store.quotas.save("default", Quota(storage_bytes=1 << 30))
    body = {"id": "corpus", "type": "files", "config": {"storage": size}}
    refused = await client.post("/api/v1/resources", json=body)
    assert (refused.json()["code"], text in refused.text) == ("QuotaExceeded", True), refused.text
    assert await api_context.store.resources.find("corpus") is None
