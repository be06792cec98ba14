"""Contract of the traffic repository: services, endpoints and routes."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.app_traffic import AppTraffic, BorrowedTraffic
from iarnet.models.traffic import Endpoint, Route, RouteBackend, Service
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.contract.store.builders import GIT


def service(component: str = "web", **values: Any) -> Service:
    defaults = {"app": "shop", "provider_id": "box", "port": 80, "address": "10.210.8.1", "subnet": "10.210.8.0/24"}
    return Service(**{"component": component} | defaults | values)


def endpoint(component: str = "web", **values: Any) -> Endpoint:
    defaults = {"app": "shop", "provider_id": "box", "revision": 1, "address": "10.210.8.2"}
    return Endpoint(**{"component": component, "instance": f"iarnet-shop-{component}-r1-0"} | defaults | values)


def route(id: str = "canary", **values: Any) -> Route:
    defaults = {"app": "shop", "component": "web", "to": (RouteBackend(component="web", revision=2, weight=10),)}
    return Route(**{"id": id} | defaults | values)


async def test_set_services_replaces_previous_ones(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    web, api = service("web", host_port=8080), service("api", protocol="grpc")
    dns = (service("dns", port=53, protocol="tcp"), service("dns", port=53, protocol="udp"))
    await store.traffic.set_services("shop", "box", [web, *dns, api])
    assert await store.traffic.list_services() == [api, *dns, web]
    await store.traffic.set_services("shop", "box", [web])
    await store.traffic.set_services("shop", "box", [web])
    assert await store.traffic.list_services() == [web]
    await store.traffic.set_services("shop", "box", [])
    assert await store.traffic.list_services() == []


async def test_each_provider_and_each_app_has_its_own_services(store: SqlStore) -> None:
    for app in ("shop", "shop-x"):
        await store.apps.create(app, GIT)
    on_box, on_cloud, other = service(), service(provider_id="cloud"), service(app="shop-x")
    for one in (other, on_cloud, on_box):
        await store.traffic.set_services(one.app, one.provider_id, [one])
    assert await store.traffic.list_services() == sorted(
        [on_box, on_cloud, other], key=lambda s: (s.name, s.provider_id)
    )
    assert await store.traffic.list_services("shop") == [on_box, on_cloud]
    assert await store.traffic.list_services(provider_id="cloud") == [on_cloud]
    assert await store.traffic.list_services("shop-x", "cloud") == []
    await store.traffic.set_services("shop", "box", [])
    assert await store.traffic.list_services("shop") == [on_cloud]
    assert await store.traffic.list_services("shop-x") == [other]


async def test_endpoints_are_deleted_with_last_service_of_component(store: SqlStore) -> None:
    for app in ("shop", "other"):
        await store.apps.create(app, GIT)
    web, api, on_cloud = endpoint("web"), endpoint("api"), endpoint("api", provider_id="cloud")
    foreign = endpoint("api", app="other", instance="iarnet-other-api-r1-0")
    for one in (web, api, on_cloud, foreign):
        await store.traffic.put_endpoint(one)
    await store.traffic.set_services("shop", "box", [service("web"), service("api")])
    await store.traffic.set_services("shop", "box", [service("web", port=81)])
    assert await store.traffic.list_endpoints() == [foreign, on_cloud, web]
    await store.traffic.set_services("shop", "box", [])
    assert await store.traffic.list_endpoints("shop") == [on_cloud]


async def test_an_endpoint_is_one_per_instance_and_provider(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    first, moved = endpoint(), endpoint(provider_id="cloud", address="10.210.9.2")
    await store.traffic.put_endpoint(moved)
    await store.traffic.put_endpoint(first)
    replaced = endpoint(address="10.210.8.3", revision=2, weight=7, state="draining")
    await store.traffic.put_endpoint(replaced)
    assert await store.traffic.list_endpoints() == [replaced, moved]
    assert await store.traffic.list_endpoints("shop", "box") == [replaced]
    assert await store.traffic.list_endpoints("other") == []
    await store.traffic.set_endpoint_state(first.instance, "suspended")
    await store.traffic.set_endpoint_state("nobody", "held")
    await store.traffic.set_endpoint_weight(first.instance, 9)
    await store.traffic.set_endpoint_weight("nobody", 9)
    suspended = [one.model_copy(update={"state": "suspended", "weight": 9}) for one in (replaced, moved)]
    assert await store.traffic.list_endpoints() == suspended
    await store.traffic.delete_endpoint(first.instance)
    await store.traffic.delete_endpoint(first.instance)
    assert await store.traffic.list_endpoints() == []


async def test_a_route_is_replaced_by_its_id_and_belongs_to_one_app(store: SqlStore) -> None:
    for app in ("shop", "other"):
        await store.apps.create(app, GIT)
    everything = route(
        port=80,
        hosts=("*.example.org",),
        path="/api",
        headers={"x-user": "ü\x00"},
        cookies={"beta": "1"},
        mirror="shadow",
        timeout_s=1.5,
        retries=0,
    )
    await store.traffic.put_route(route())
    await store.traffic.put_route(everything)
    foreign = route("a", app="other")
    await store.traffic.put_route(foreign)
    assert await store.traffic.list_routes() == [foreign, everything]
    assert await store.traffic.list_routes("shop") == [everything]
    with pytest.raises(AlreadyExists, match="canary is already used by shop") as raised:
        await store.traffic.put_route(route(app="other"))
    assert raised.value.hint
    assert await store.traffic.list_routes() == [foreign, everything]
    await store.traffic.delete_route("canary")
    with pytest.raises(NotFound, match="Route canary not found") as missing:
        await store.traffic.delete_route("canary")
    assert missing.value.hint
    await store.traffic.put_route(route(app="other"))


async def test_get_app_traffic_returns_services_endpoints_and_routes(store: SqlStore) -> None:
    for app in ("other", "shop"):
        await store.apps.create(app, GIT)
    await store.traffic.set_services("shop", "box", [service()])
    await store.traffic.put_endpoint(endpoint())
    await store.traffic.put_route(route())
    await store.traffic.put_route(route("a", app="other"))
    assert await store.traffic.get_app_traffic("shop", "box") == AppTraffic(
        services=(service(),), endpoints=(endpoint(),), routes=(route(),)
    )
    assert await store.traffic.get_app_traffic("shop", "elsewhere") == AppTraffic(routes=(route(),))


async def test_app_deletion_removes_traffic_and_rejects_later_writes(store: SqlStore) -> None:
    async def write() -> None:
        await store.traffic.set_services("shop", "box", [service()])
        await store.traffic.put_endpoint(endpoint())
        await store.traffic.put_route(route())

    await store.apps.create("shop", GIT)
    await write()
    await store.apps.delete("shop")
    version = await store.traffic.get_version()
    assert (
        await store.traffic.list_services()
        == await store.traffic.list_endpoints()
        == await store.traffic.list_routes()
        == []
    )
    for call in (
        store.traffic.set_services("shop", "box", [service()]),
        store.traffic.put_endpoint(endpoint()),
        store.traffic.put_route(route()),
    ):
        with pytest.raises(NotFound) as raised:
            await call
        assert raised.value.hint
    assert await store.traffic.get_version() == version, "rejected writes leave the version unchanged"
    await store.traffic.set_services("shop", "box", [])
    await store.apps.create("shop", GIT)
    assert await store.traffic.list_services() == []
    await write()


async def test_only_writes_increment_version(store: SqlStore) -> None:
    assert await store.traffic.get_version() == 0
    await store.apps.create("shop", GIT)
    writes: list[Callable[[], Awaitable[None]]] = [
        lambda: store.traffic.set_services("shop", "box", [service()]),
        lambda: store.traffic.put_endpoint(endpoint()),
        lambda: store.traffic.set_endpoint_state(endpoint().instance, "held"),
        lambda: store.traffic.set_endpoint_weight(endpoint().instance, 7),
        lambda: store.traffic.delete_endpoint(endpoint().instance),
        lambda: store.traffic.put_route(route()),
        lambda: store.traffic.delete_route("canary"),
        lambda: store.apps.delete("shop"),
    ]
    for write in writes:
        before = await store.traffic.get_version()
        await write()
        assert await store.traffic.get_version() > before
    before = await store.traffic.get_version()
    assert (
        await store.traffic.list_services()
        == await store.traffic.list_endpoints()
        == await store.traffic.list_routes()
        == []
    )
    assert await store.traffic.get_version() == before


async def test_version_counts_all_concurrent_writes(store: SqlStore) -> None:
    apps = [f"app{number}" for number in range(4)]

    async def deploy(app: str) -> None:
        await store.apps.create(app, GIT)
        await store.traffic.set_services(app, "box", [service(app=app), service("api", app=app)])
        await asyncio.gather(
            *(store.traffic.put_endpoint(endpoint(app=app, instance=f"{app}-{replica}")) for replica in range(4)),
            store.traffic.set_services(app, "box", [service(app=app)]),
        )

    await asyncio.gather(*(deploy(app) for app in apps))
    assert await store.traffic.get_version() == len(apps) * 6
    assert len(await store.traffic.list_endpoints()) == len(apps) * 4
    assert [one.name for one in await store.traffic.list_services()] == [f"{app}/web/80/tcp" for app in apps]
    await asyncio.gather(*(store.apps.delete(app) for app in apps))
    assert await store.traffic.get_version() == len(apps) * 7
    assert await store.traffic.list_endpoints() == []


async def test_concurrent_endpoint_updates_are_not_lost(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    names = [f"iarnet-shop-web-r1-{replica}" for replica in range(40)]
    for name in names:
        await store.traffic.put_endpoint(endpoint(instance=name))
    moved = (store.traffic.put_endpoint(endpoint(instance=name, address="10.210.8.9")) for name in names)
    ending = (store.traffic.set_endpoint_state(name, "draining") for name in names)
    await asyncio.gather(*(call for both in zip(moved, ending, strict=True) for call in both))
    assert {one.address for one in await store.traffic.list_endpoints()} == {"10.210.8.9"}
    shared = (store.traffic.set_endpoint_weight(name, 7) for name in names)
    ending = (store.traffic.set_endpoint_state(name, "suspended") for name in names)
    await asyncio.gather(*(call for both in zip(shared, ending, strict=True) for call in both))
    assert {(one.state, one.weight) for one in await store.traffic.list_endpoints()} == {("suspended", 7)}


async def test_endpoint_changes_can_be_limited_to_one_provider(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    here, there = endpoint(), endpoint().model_copy(update={"provider_id": "elsewhere"})
    for each in (here, there):
        await store.traffic.put_endpoint(each)
    await store.traffic.set_endpoint_state(here.instance, "draining", here.provider_id)
    await NoopGateway(store.traffic, here.provider_id).drain_endpoint(here.instance, 0)
    assert await store.traffic.list_endpoints() == [there]


async def test_endpoint_addresses_are_those_of_own_and_borrowed_instances_on_one_provider(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    for each in (endpoint(state="held"), endpoint("api", provider_id="cloud", address="10.210.8.3")):
        await store.traffic.put_endpoint(each)
    traffic = AppTraffic(endpoints=(endpoint(address="10.210.9.2"),), imported=(endpoint(address="10.210.9.3"),))
    borrowed = BorrowedTraffic(name="lease-a", provider_id="box", epoch=1, version=1, traffic=traffic)
    await store.traffic.put_borrowed(borrowed)
    assert await store.traffic.list_endpoint_addresses("box") == {"10.210.8.2", "10.210.9.2"}
