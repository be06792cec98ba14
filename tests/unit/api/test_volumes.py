"""The routes for volumes."""

from datetime import UTC, datetime

import httpx

from api.context import ApiContext
from iarnet.control.records import sign_record
from iarnet.models.component import Volume
from iarnet.models.control import ControlEntry
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderHealth, ProviderState
from tests.control_records import build_claim
from tests.network_credentials import InMemoryNetwork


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
    await provider.deploy(
        InstanceSpec(
            name="iarnet-shop-db-r1-0",
            app="shop",
            component="db",
            kind="database",
            owner=api_context.owner,
            revision=1,
            replica=0,
            epoch=1,
            image="any",
            volumes=(Volume(name="data", path="/data"),),
        )
    )
    network = InMemoryNetwork()
    origin, admin = network.add_member("origin"), network.add_member("admin", admin=True)

    async def list_names(*, is_deleted: bool) -> list[str]:
        record = sign_record(admin, build_claim(origin, admin, is_deleted=is_deleted), None)
        await store.controls.save(ControlEntry(record=record, role="yielded", is_origin=True))
        return [volume["name"] for volume in (await client.get("/api/v1/volumes")).json()["volumes"]]

    assert await list_names(is_deleted=False) == []
    assert (await client.delete("/api/v1/volumes/shop/db/data")).status_code == 404
    assert await list_names(is_deleted=True) == ["shop/db/data"]
