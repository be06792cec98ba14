"""The ADS server, without Envoy or with a minimal gRPC client in its place."""

import asyncio
from pathlib import Path
from typing import Any

import grpc
import pytest
from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryRequest, DeltaDiscoveryResponse

from iarnet.errors import GatewayUnavailable, PrerequisiteMissing
from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, LISTENER_TYPE, XdsResources
from iarnet.traffic.gateway.envoy.xds.server import AdsServer


def resources(name: str) -> XdsResources:
    return {CLUSTER_TYPE: {name: Cluster(name=name)}}


async def test_wait_fails_without_connected_envoy() -> None:
    ads = AdsServer()
    ads.put("shop", resources("shop/api"))
    with pytest.raises(GatewayUnavailable, match="Envoy is not connected") as raised:
        await ads.wait_until_applied("shop", 0.01)
    assert raised.value.retryable


async def test_rejects_resources_of_another_app() -> None:
    with pytest.raises(ValueError, match="other/api"):
        AdsServer().put("shop", resources("other/api"))


async def test_start_fails_on_unusable_socket_path(tmp_path: Path) -> None:
    with pytest.raises(PrerequisiteMissing, match="nothing"):
        await AdsServer().start(tmp_path / "nothing" / "ads.sock")


async def test_upgrades_clusters_only_after_all_apps_are_in_sync(tmp_path: Path) -> None:
    """Adding a health check to a cluster can block Envoy from accepting other clusters for a while."""
    ads = AdsServer()
    await ads.start(tmp_path / "ads.sock")
    method = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
    async with grpc.aio.insecure_channel(f"unix:{tmp_path}/ads.sock") as channel, asyncio.timeout(10):
        stream = channel.stream_stream(
            method,
            request_serializer=DeltaDiscoveryRequest.SerializeToString,
            response_deserializer=DeltaDiscoveryResponse.FromString,
        )()

        async def receive() -> tuple[str, dict[str, int]]:
            """Return the next response's nonce and the number of health checks per cluster."""
            response = await stream.read()
            return response.nonce, {r.name: len(_cluster(r).health_checks) for r in response.resources}

        async def accept(nonce: str) -> None:
            await stream.write(DeltaDiscoveryRequest(type_url=CLUSTER_TYPE, response_nonce=nonce))

        for type_url in (CLUSTER_TYPE, LISTENER_TYPE):
            await stream.write(DeltaDiscoveryRequest(type_url=type_url))
            assert (await receive())[1] == {}
        nonces = {}
        for app in ("one", "two", "three"):
            name = f"{app}/api"
            ads.put(app, {CLUSTER_TYPE: {name: Cluster(name=name, health_checks=[{"tcp_health_check": {}}])}})
            nonces[app], check_counts = await receive()
            assert check_counts == {name: 0}
            if app == "two":
                await accept(nonces["one"])
                await ads.wait_until_applied("one", 1.0)
        for app in ("two", "three"):
            await accept(nonces[app])
        checked: dict[str, int] = {}
        while len(checked) < 3:
            checked |= (await receive())[1]
        assert checked == {"one/api": 1, "two/api": 1, "three/api": 1}
    await ads.stop()


def _cluster(resource: Any) -> Any:
    cluster = Cluster()
    assert resource.resource.Unpack(cluster)
    return cluster
