"""The storage of the service registry."""

import asyncio
from contextlib import aclosing

import pytest

from iarnet.errors import Conflict, NotFound
from iarnet.models.change_notice import ChangeNotice
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.service_registry import (
    ServiceConfig,
    ServiceConfigUpdate,
    ServiceId,
    ServiceRegistration,
    ServiceSpec,
)
from iarnet.models.source import GitSource
from iarnet.store import services
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock

BILLING = ServiceId("default", "billing")


async def register(store: SqlStore, service: ServiceId = BILLING) -> None:
    spec = ServiceSpec(endpoints=("https://billing.example.com",))
    await store.services.register(ServiceRegistration(**service._asdict(), spec=spec))


async def configure(store: SqlStore, service: ServiceId, size: int, expected: int | None = None) -> ServiceConfig:
    update = ServiceConfigUpdate(values={"size": size, "text": "\0"}, expected_version=expected)
    return await store.services.append_config(service, update, actor="ada", now=ManualClock()())


async def test_registrations_are_limited_announced_and_hold_their_project(
    store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(services, "MAX_EXTERNAL_SERVICES", 1)
    other = BILLING._replace(project="vision")
    with pytest.raises(NotFound):
        await register(store, other)
    await store.projects.create("vision")
    async with asyncio.timeout(60), aclosing(store.watch_changes()) as batches:
        await anext(batches)
        await register(store, other)
        assert await anext(batches) == {ChangeNotice("service", "vision")}
    for _ in range(2):
        await register(store)
    with pytest.raises(Conflict, match="limit"):
        await register(store, BILLING._replace(name="second"))
    with pytest.raises(Conflict, match="the service billing"):
        await store.projects.delete("vision")
    await store.services.deregister(other)
    await store.projects.delete("vision")
    assert [each.project for each in await store.services.list_registrations()] == ["default"]


async def test_only_one_of_concurrent_writers_gets_a_version(
    store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(services, "KEPT_CONFIG_VERSIONS", 3)
    await configure(store, BILLING._replace(name="other"), 0)
    results = await asyncio.gather(*(configure(store, BILLING, size, 0) for size in range(4)), return_exceptions=True)
    assert sorted(type(each).__name__ for each in results) == ["Conflict"] * 3 + ["ServiceConfig"]
    await asyncio.gather(*(configure(store, BILLING, size) for size in range(10, 14)))
    assert [each.version for each in await store.services.list_configs(BILLING)] == [5, 4, 3]
    assert await store.services.map_config_versions() == {BILLING: 5, ("default", "other"): 1}


async def test_configuration_and_key_end_with_their_service(store: SqlStore, clock: ManualClock) -> None:
    await register(store)
    await store.apps.create("shop", GitSource(url="https://example.com/shop.git"))
    await store.resources.create(ManagedResource(name="main", type="postgres", created_at=clock()))
    for name in ("billing", "shop.web", "main.resource", "configured"):
        await configure(store, ServiceId("default", name), 1)
        await store.services.set_key_salt(ServiceId("default", name), "salt")
    await register(store)
    assert len(await store.services.map_key_salts()) == len(await store.services.map_config_versions()) == 4
    await store.services.deregister(BILLING)
    await store.apps.delete("shop")
    await store.resources.delete("main")
    await register(store, ServiceId("default", "configured"))
    assert await store.services.map_key_salts() == await store.services.map_config_versions() == {}
