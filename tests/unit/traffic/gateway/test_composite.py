"""The composite gateway, which combines all gateways of a node."""

import asyncio
from collections.abc import Sequence

import pytest

from iarnet.errors import GatewayUnavailable
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.traffic import Endpoint, EndpointLoad, Service
from iarnet.traffic.gateway.composite import CompositeGateway
from iarnet.traffic.gateway.noop import NoopGateway


class StubTrafficRepository:
    """A traffic repository stub with fixed endpoints."""

    def __init__(self, *endpoints: Endpoint) -> None:
        self._endpoints = endpoints

    async def list_services(self, app: str | None = None, provider_id: str | None = None) -> list[Service]:
        known = {"component": "web", "address": "127.0.0.1", "subnet": "127.0.0.0/8", "port": 80}
        found = [Service(app=e.app, provider_id=e.provider_id, **known) for e in self._endpoints]
        return [service for service in found if service.app == app]

    async def list_endpoints(self, app: str | None = None, provider_id: str | None = None) -> list[Endpoint]:
        return list(self._endpoints)


class RecordingGateway(NoopGateway):
    """A gateway stub that records calls and reports one instance, unless it is `unavailable`."""

    def __init__(self, name: str, *, unavailable: bool = False) -> None:
        self.name = name
        self.unavailable = unavailable
        self.calls: list[str] = []

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        self.calls.append(f"drain {instance}")

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        self.calls.append(f"refresh {app}")

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        if self.unavailable:
            raise GatewayUnavailable(f"{self.name} is unavailable")
        return [EndpointLoad(instance=f"{self.name}-1")]


def endpoint(instance: str, provider_id: str, app: str = "shop") -> Endpoint:
    return Endpoint(app=app, component="web", instance=instance, provider_id=provider_id, address="127.0.0.2")


def create_composite(gateways: Sequence[RecordingGateway], *endpoints: Endpoint) -> CompositeGateway:
    return CompositeGateway(
        lambda: {gateway.name: gateway for gateway in gateways}, StubTrafficRepository(*endpoints)
    )  # type: ignore[arg-type]


async def test_forwards_changes_only_to_affected_gateways() -> None:
    local, remote, other = (RecordingGateway(name) for name in (LOCAL_PROVIDER_ID, "there", "far"))
    rows = (
        endpoint("a", LOCAL_PROVIDER_ID),
        endpoint("b", "there"),
        endpoint("outside", LOCAL_PROVIDER_ID),
        endpoint("outside", "there"),
    )
    gateway = create_composite([local, remote, other], *rows)
    await gateway.drain_endpoint("b", 1)
    assert (local.calls, remote.calls, other.calls) == ([], ["drain b"], [])
    await asyncio.gather(gateway.drain_endpoint("outside", 1), gateway.drain_endpoint("gone", 1))
    assert (local.calls, remote.calls, other.calls) == (["drain outside"], ["drain b", "drain outside"], [])
    await gateway.refresh("shop")
    assert (local.calls[-1], remote.calls[-1], other.calls) == ("refresh shop", "refresh shop", [])
    await create_composite([local, remote, other], endpoint("c", "far", "lone")).refresh("lone")
    assert (local.calls[-1], remote.calls[-1], other.calls) == ("refresh lone", "refresh shop", ["refresh lone"])
    await gateway.refresh()
    assert other.calls == ["refresh lone", "refresh "]


async def test_unavailable_gateway_fails_query_only_if_it_is_the_only_one() -> None:
    local, unavailable = RecordingGateway("here"), RecordingGateway("unavailable", unavailable=True)
    assert [load.instance for load in await create_composite([local, unavailable]).endpoint_loads()] == ["here-1"]
    with pytest.raises(GatewayUnavailable, match="unavailable"):
        await create_composite([unavailable]).endpoint_loads()
    assert await create_composite([]).endpoint_loads() == []
