"""Merging of queued xDS responses across apps."""

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryRequest, DeltaDiscoveryResponse

from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, LISTENER_TYPE
from iarnet.traffic.gateway.envoy.xds.delta_stream import (
    DeltaXdsStream,
    SerializedResources,
    XdsRequestResult,
    serialize_xds_resources,
)
from iarnet.traffic.gateway.envoy.xds.response_queue import XdsResponseQueue

APPS = ("blog", "shop")


def desired(app: str) -> SerializedResources:
    return serialize_xds_resources({CLUSTER_TYPE: {f"{app}/api": Cluster(name=f"{app}/api")}})


def initialized_stream() -> DeltaXdsStream:
    stream = DeltaXdsStream()
    for kind in (CLUSTER_TYPE, LISTENER_TYPE):
        stream.handle_request(DeltaDiscoveryRequest(type_url=kind))
    return stream


def next_response(stream: DeltaXdsStream, app: str) -> DeltaDiscoveryResponse:
    response = stream.next_response(app, desired(app))
    assert response is not None
    return response


def fail_if_called(app: str) -> None:
    raise AssertionError(app)


async def sent(stream: DeltaXdsStream, *apps: str) -> list[DeltaDiscoveryResponse | None]:
    """Return the responses that are sent when all these apps have updates at the same time."""
    outbox = XdsResponseQueue(stream, fail_if_called)
    for app in apps:
        outbox.put(next_response(stream, app))
    outbox.put(None)
    responses = [await outbox.get()]
    while responses[-1] is not None:
        responses.append(await outbox.get())
    return responses[:-1]


def acknowledge(
    stream: DeltaXdsStream, response: DeltaDiscoveryResponse | None, *, error: str = ""
) -> XdsRequestResult:
    assert response is not None
    request = DeltaDiscoveryRequest(type_url=response.type_url, response_nonce=response.nonce)
    if error:
        request.error_detail.message = error
    return stream.handle_request(request)


async def test_merges_queued_responses() -> None:
    stream = initialized_stream()
    (response,) = await sent(stream, *APPS)
    assert response is not None
    assert [r.name for r in response.resources] == ["blog/api", "shop/api"]
    assert acknowledge(stream, response) == XdsRequestResult(set(APPS))
    for app in APPS:
        assert stream.next_response(app, desired(app)) is None


async def test_resends_rejected_merged_response_per_app() -> None:
    stream = initialized_stream()
    (response,) = await sent(stream, *APPS)
    assert acknowledge(stream, response, error="no") == XdsRequestResult(set(APPS))
    blog, shop = await sent(stream, *APPS)
    result = acknowledge(stream, shop, error="not that one")
    assert result.rejected is not None
    assert (result.rejected.app, result.reason) == ("shop", "not that one")
    assert acknowledge(stream, blog).rejected is None


async def test_merges_again_after_isolating_rejection() -> None:
    stream = initialized_stream()
    (response,) = await sent(stream, *APPS)
    acknowledge(stream, response, error="no")
    for single in await sent(stream, *APPS):
        acknowledge(stream, single, error="still no")
    assert len(await sent(stream, *APPS)) == 1


async def test_does_not_merge_different_types() -> None:
    stream = initialized_stream()
    outbox = XdsResponseQueue(stream, fail_if_called)
    outbox.put(stream.empty_response(LISTENER_TYPE))
    outbox.put(next_response(stream, "shop"))
    assert [(await outbox.get()).type_url for _ in range(2)] == [LISTENER_TYPE, CLUSTER_TYPE]  # type: ignore[union-attr]


async def test_sends_first_response_before_preparing_all_apps() -> None:
    stream, visited = initialized_stream(), []

    def enqueue_updates(app: str) -> None:
        visited.append(app)
        outbox.put(next_response(stream, app))

    outbox = XdsResponseQueue(stream, enqueue_updates)
    apps = [f"app{number}" for number in range(100)]
    outbox.mark_dirty(apps)
    first = await outbox.get()
    assert first is not None
    assert 1 < len(first.resources) < len(visited) < len(apps)
    rest = [r.name for _ in range(6) if (response := await outbox.get()) for r in response.resources]
    assert [*(r.name for r in first.resources), *rest] == [f"{app}/api" for app in apps]
