"""A configuration that Envoy rejects for one app does not affect the others."""

import asyncio
import socket
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from iarnet.errors import GatewayRefused
from iarnet.models.traffic import Route, RouteBackend
from iarnet.traffic.gateway.envoy.config.resources import XdsResources, build_xds_resources
from tests.support.traffic.gateway_harness import (
    GIT,
    PROVIDER,
    WITHIN_S,
    GatewayHarness,
    http_get,
    run_gateway_harness,
)


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


async def test_rejected_app_does_not_block_others(harness: GatewayHarness) -> None:
    await harness.serve()
    replica = await harness.replica()
    with socket.socket() as other:
        other.bind(("127.0.3.6", 0))
        other.listen()
        port = other.getsockname()[1]
        desired = {f"app{n}": app_resources(harness, f"app{n}", f"127.0.3.{n + 1}", port) for n in range(10)}
        for app, resources in desired.items():  # all are queued before any is sent
            harness.ads.put(app, resources)
        results = await asyncio.gather(
            *(harness.ads.wait_until_applied(app, WITHIN_S) for app in desired), return_exceptions=True
        )
    rejected = {app: error for app, error in zip(desired, results, strict=True) if error is not None}
    assert rejected.keys() == {"app5"}
    assert isinstance(rejected["app5"], GatewayRefused)
    assert rejected["app5"].where == f"app5/127.0.3.6:{port}/tcp"
    assert await http_get(harness.url) == replica.name
    harness.ads.put("app5", desired["app5"])
    await harness.ads.wait_until_applied("app5", WITHIN_S)


async def test_refresh_raises_only_for_its_own_app(harness: GatewayHarness) -> None:
    """Another app's port has been taken in the meantime."""
    await harness.serve()
    replica = await harness.replica()
    for app in ("other", "third"):
        await harness.store.apps.create(app, GIT)
    with socket.socket() as blocker:
        blocker.bind(("127.0.3.6", 0))
        blocker.listen()
        port = blocker.getsockname()[1]
        others = {
            app: harness.service(app=app, address=f"127.0.3.{n}", port=port)
            for app, n in (("other", 6), ("third", 7))
        }
        for app, service in others.items():
            await harness.store.traffic.set_services(app, PROVIDER, [service])
        to = (RouteBackend(component="api"),)
        await harness.store.traffic.put_route(Route(id="new", app="shop", component="api", path="/new", to=to))
        await harness.gateway.refresh("shop")
        with pytest.raises(GatewayRefused, match=f"127.0.3.6:{port}"):
            await harness.gateway.refresh("other")
        await harness.gateway.suspend_endpoint("iarnet-shop-nobody-r1-0")
    assert await http_get(f"http://127.0.3.7:{port}") == "503", "applied although another app was rejected"
    assert await http_get(f"{harness.url}/new") == replica.name


def app_resources(harness: GatewayHarness, app: str, address: str, port: int) -> XdsResources:
    return build_xds_resources(
        [harness.service(app=app, address=address, port=port)], (), (), publish_address="127.0.0.1"
    )
