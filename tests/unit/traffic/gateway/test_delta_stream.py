"""The server side of the delta xDS protocol, without Envoy."""

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.endpoint.v3.endpoint_pb2 import ClusterLoadAssignment
from envoy.config.listener.v3.listener_pb2 import Listener
from envoy.config.route.v3.route_pb2 import RouteConfiguration
from envoy.extensions.transport_sockets.tls.v3.secret_pb2 import Secret
from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryRequest, DeltaDiscoveryResponse

from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    ENDPOINTS_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    SECRET_TYPE,
)
from iarnet.traffic.gateway.envoy.xds.delta_stream import (
    DeltaXdsStream,
    SerializedResources,
    XdsRequestResult,
    XdsResourceBatch,
    serialize_xds_resources,
)

CLUSTER_NAME, LISTENER_NAME = "shop/api", "shop/listener"


def desired(change: str = "", *, kind: str = "", check: int = 0) -> SerializedResources:
    """Return a cluster and a listener, with `change` applied to the resource of type `kind`.

    `check` is the health check interval in seconds; 0 means no check.
    """

    def text(resource_type: str) -> str:
        return change if resource_type == kind else ""

    return serialize_xds_resources(
        {
            CLUSTER_TYPE: {
                CLUSTER_NAME: Cluster(
                    name=CLUSTER_NAME, alt_stat_name=text(CLUSTER_TYPE), health_checks=_checks(check)
                )
            },
            ENDPOINTS_TYPE: {CLUSTER_NAME: ClusterLoadAssignment(cluster_name=CLUSTER_NAME + text(ENDPOINTS_TYPE))},
            LISTENER_TYPE: {LISTENER_NAME: Listener(name=LISTENER_NAME, stat_prefix=text(LISTENER_TYPE))},
            ROUTES_TYPE: {LISTENER_NAME: RouteConfiguration(name=LISTENER_NAME + text(ROUTES_TYPE))},
        }
    )


def _checks(interval_s: int) -> list[dict[str, object]]:
    return [{"interval": {"seconds": interval_s}, "tcp_health_check": {}}] if interval_s else []


class FakeEnvoy:
    """Acknowledges responses like Envoy, and subscribes to the resources that clusters and listeners refer to."""

    def __init__(self, stream: DeltaXdsStream, versions: dict[str, dict[str, str]] | None = None) -> None:
        self.stream = stream
        for kind in (CLUSTER_TYPE, LISTENER_TYPE):
            self.subscribe(kind, versions=(versions or {}).get(kind))
        for kind in (ENDPOINTS_TYPE, ROUTES_TYPE):
            if versions:
                self.subscribe(kind, *versions[kind], versions=versions[kind])

    def subscribe(self, kind: str, *names: str, versions: dict[str, str] | None = None) -> None:
        self.stream.handle_request(
            DeltaDiscoveryRequest(
                type_url=kind, resource_names_subscribe=names, initial_resource_versions=versions or {}
            )
        )

    def reject(self, response: DeltaDiscoveryResponse) -> XdsRequestResult:
        request = DeltaDiscoveryRequest(type_url=response.type_url, response_nonce=response.nonce)
        request.error_detail.message = "no"
        return self.stream.handle_request(request)

    def accept(self, response: DeltaDiscoveryResponse) -> None:
        self.stream.handle_request(DeltaDiscoveryRequest(type_url=response.type_url, response_nonce=response.nonce))

    def sync(self, target: SerializedResources) -> list[tuple[str, list[str], list[str]]]:
        """Accept responses until none is left. Return the type, names and removed names of each."""
        received = []
        while response := self.stream.next_response("shop", target):
            names = [r.name for r in response.resources]
            received.append((response.type_url, names, list(response.removed_resources)))
            dependent_type = {CLUSTER_TYPE: ENDPOINTS_TYPE, LISTENER_TYPE: ROUTES_TYPE}.get(response.type_url)
            if names and dependent_type and not self.is_subscribed(dependent_type, names):
                self.subscribe(dependent_type, *names)
            self.accept(response)
        return received

    def is_subscribed(self, kind: str, names: list[str]) -> bool:
        return self.stream._subscriptions[kind].issuperset(names)


def versions_of(state: SerializedResources) -> dict[str, dict[str, str]]:
    return {kind: {name: item.version for name, item in by_name.items()} for kind, by_name in state.items()}


def test_sends_clusters_and_endpoints_before_listeners_and_routes() -> None:
    stream = DeltaXdsStream()
    received = FakeEnvoy(stream).sync(desired())
    assert received == [
        (CLUSTER_TYPE, [CLUSTER_NAME], []),
        (ENDPOINTS_TYPE, [CLUSTER_NAME], []),
        (LISTENER_TYPE, [LISTENER_NAME], []),
        (ROUTES_TYPE, [LISTENER_NAME], []),
    ]
    assert stream.is_in_sync("shop", desired())
    assert not stream.is_in_sync("shop", desired("x", kind=ROUTES_TYPE))


def test_endpoints_do_not_wait_for_their_cluster_to_be_accepted() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    first = stream.next_response("shop", desired())
    assert first is not None
    assert stream.next_response("shop", desired()) is None
    envoy.subscribe(ENDPOINTS_TYPE, CLUSTER_NAME)
    second = stream.next_response("shop", desired())
    assert second is not None
    assert second.type_url == ENDPOINTS_TYPE
    envoy.accept(second)
    assert stream.next_response("shop", desired()) is None
    envoy.accept(first)
    third = stream.next_response("shop", desired())
    assert third is not None
    assert third.type_url == LISTENER_TYPE


def test_sends_only_changed_resources() -> None:
    envoy = FakeEnvoy(DeltaXdsStream())
    envoy.sync(desired())
    assert envoy.sync(desired()) == []
    for kind, name in ((ENDPOINTS_TYPE, CLUSTER_NAME), (LISTENER_TYPE, LISTENER_NAME), (ROUTES_TYPE, LISTENER_NAME)):
        assert envoy.sync(desired("x", kind=kind))[-1:] == [(kind, [name], [])]
        envoy.sync(desired())


def test_a_changed_cluster_gets_its_endpoints_again() -> None:
    envoy = FakeEnvoy(DeltaXdsStream())
    envoy.sync(desired())
    assert envoy.sync(desired("x", kind=CLUSTER_TYPE)) == [
        (CLUSTER_TYPE, [CLUSTER_NAME], []),
        (ENDPOINTS_TYPE, [CLUSTER_NAME], []),
    ]


def test_removes_listeners_before_clusters() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    envoy.sync(desired())
    assert envoy.sync({}) == [(LISTENER_TYPE, [], [LISTENER_NAME]), (CLUSTER_TYPE, [], [CLUSTER_NAME])]
    assert stream.is_in_sync("shop", {})


def test_an_envoy_that_has_everything_gets_nothing() -> None:
    stream = DeltaXdsStream()
    assert FakeEnvoy(stream, versions_of(desired())).sync(desired()) == []
    assert stream.is_in_sync("shop", desired())


def test_reconnecting_envoy_gets_only_the_difference() -> None:
    known = versions_of(desired("old", kind=ROUTES_TYPE))
    known[LISTENER_TYPE]["shop/gone"] = "x"
    received = FakeEnvoy(DeltaXdsStream(), known).sync(desired())
    assert received == [(ROUTES_TYPE, [LISTENER_NAME], []), (LISTENER_TYPE, [], ["shop/gone"])]


def test_waits_for_initial_resource_versions() -> None:
    stream = DeltaXdsStream()
    stream.handle_request(DeltaDiscoveryRequest(type_url=CLUSTER_TYPE))
    assert stream.next_response("shop", desired()) is None
    assert not stream.is_in_sync("shop", {})


def test_sends_subscribed_endpoints_before_initial_versions() -> None:
    """Envoy does not request its clusters again until it has these endpoints."""
    stream = DeltaXdsStream()
    stream.handle_request(DeltaDiscoveryRequest(type_url=ENDPOINTS_TYPE, resource_names_subscribe=[CLUSTER_NAME]))
    response = stream.next_response("shop", desired())
    assert response is not None
    assert (response.type_url, [r.name for r in response.resources]) == (ENDPOINTS_TYPE, [CLUSTER_NAME])


def test_resends_endpoints_of_cluster_sent_before_disconnect() -> None:
    broken = DeltaXdsStream()
    FakeEnvoy(broken).sync(desired())
    assert broken.next_response("shop", desired("x", kind=CLUSTER_TYPE)) is not None
    stream = DeltaXdsStream(broken)
    known = versions_of(desired())[ENDPOINTS_TYPE]
    stream.handle_request(
        DeltaDiscoveryRequest(
            type_url=ENDPOINTS_TYPE, resource_names_subscribe=[CLUSTER_NAME], initial_resource_versions=known
        )
    )
    response = stream.next_response("shop", desired("x", kind=CLUSTER_TYPE))
    assert response is not None
    assert response.type_url == ENDPOINTS_TYPE


def test_reports_rejection_and_resends_previous_version() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    envoy.sync(desired())
    response = stream.next_response("shop", desired("x", kind=LISTENER_TYPE))
    assert response is not None
    request = DeltaDiscoveryRequest(type_url=LISTENER_TYPE, response_nonce=response.nonce)
    request.error_detail.message = "no"
    result = stream.handle_request(request)
    assert result.rejected is not None
    assert (result.reason, result.rejected.app, list(result.rejected.versions)) == ("no", "shop", [LISTENER_NAME])
    assert envoy.sync(desired()) == [(LISTENER_TYPE, [LISTENER_NAME], [])]


def test_skipped_resource_is_resent_only_after_retry() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    envoy.sync(desired())
    response = stream.next_response("shop", desired("x", kind=LISTENER_TYPE))
    assert response is not None
    request = DeltaDiscoveryRequest(type_url=LISTENER_TYPE, response_nonce=response.nonce)
    request.error_detail.message = "no"
    rejected = stream.handle_request(request).rejected
    assert rejected is not None
    stream.skip_rejected_batch(rejected)
    assert stream.is_in_sync("shop", desired("x", kind=LISTENER_TYPE))
    stream.retry_skipped("shop")
    assert envoy.sync(desired("x", kind=LISTENER_TYPE)) == [(LISTENER_TYPE, [LISTENER_NAME], [])]


def test_resends_jointly_rejected_resources_one_by_one() -> None:
    """Only a resource that is rejected on its own is skipped."""
    names = [f"shop/{n}" for n in range(3)]
    target = serialize_xds_resources({LISTENER_TYPE: {name: Listener(name=name) for name in names}})
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    received = []
    while response := stream.next_response("shop", target):
        received.append([r.name for r in response.resources])
        if names[1] not in received[-1]:
            envoy.accept(response)
        elif rejected := envoy.reject(response).rejected:
            stream.skip_rejected_batch(rejected)
    assert received == [names, *([name] for name in names)]
    assert stream.skipped_resources("shop") >= {(LISTENER_TYPE, names[1])}
    assert stream.is_in_sync("shop", target)


def test_resubscription_resends_resource() -> None:
    envoy = FakeEnvoy(DeltaXdsStream())
    envoy.sync(desired())
    envoy.stream.handle_request(
        DeltaDiscoveryRequest(type_url=ENDPOINTS_TYPE, resource_names_unsubscribe=[CLUSTER_NAME])
    )
    envoy.subscribe(ENDPOINTS_TYPE, CLUSTER_NAME)
    assert envoy.sync(desired()) == [(ENDPOINTS_TYPE, [CLUSTER_NAME], [])]


def test_request_without_subscriptions_affects_no_app() -> None:
    stream = DeltaXdsStream()
    secrets = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret"
    assert stream.handle_request(DeltaDiscoveryRequest(type_url=secrets)).apps == set()


def check_intervals(response: DeltaDiscoveryResponse | None) -> list[int]:
    """Return the health check intervals of the response's cluster, in seconds."""
    assert response is not None
    (resource,) = response.resources
    cluster = Cluster()
    assert resource.resource.Unpack(cluster)
    return [check.interval.seconds for check in cluster.health_checks]


def apply_initial_form(envoy: FakeEnvoy, target: SerializedResources) -> DeltaDiscoveryResponse:
    """Apply a new cluster in its initial form, and return the unacknowledged response that upgrades it."""
    first = envoy.stream.next_response("shop", target)
    assert check_intervals(first) == []
    assert first is not None
    envoy.accept(first)
    envoy.subscribe(ENDPOINTS_TYPE, CLUSTER_NAME)
    for _ in range(3):
        response = envoy.stream.next_response("shop", target)
        assert response is not None
        if response.type_url == LISTENER_TYPE:
            envoy.subscribe(ROUTES_TYPE, LISTENER_NAME)
        envoy.accept(response)
    assert envoy.stream.next_response("shop", target) is None
    assert envoy.stream.is_in_sync("shop", target)
    upgrade = envoy.stream.upgrade_clusters("shop", target)
    assert upgrade is not None
    return upgrade


def test_new_cluster_is_sent_without_health_check_first() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    target = desired(check=1)
    upgrade = apply_initial_form(envoy, target)
    assert check_intervals(upgrade) == [1]
    endpoints = stream.next_response("shop", target)
    assert endpoints is not None
    assert endpoints.type_url == ENDPOINTS_TYPE
    envoy.accept(endpoints)
    assert stream.is_in_sync("shop", target), "the upgrade does not block the app"
    assert stream.next_response("shop", target) is stream.upgrade_clusters("shop", target) is None
    envoy.accept(upgrade)
    assert stream.next_response("shop", target) is stream.upgrade_clusters("shop", target) is None


def test_sends_updates_while_upgrade_is_pending() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    upgrade = apply_initial_form(envoy, desired(check=1))
    target = desired("x", kind=LISTENER_TYPE, check=1)
    received = envoy.sync(target)
    assert [kind for kind, _, _ in received] == [ENDPOINTS_TYPE, LISTENER_TYPE]
    envoy.accept(upgrade)
    assert stream.is_in_sync("shop", target)
    assert stream.upgrade_clusters("shop", target) is None


def test_changed_health_check_is_sent_in_one_step() -> None:
    stream = DeltaXdsStream()
    FakeEnvoy(stream, versions_of(desired(check=1)))
    assert check_intervals(stream.next_response("shop", desired(check=2))) == [2]


def test_reconnecting_envoy_gets_only_missing_upgrade() -> None:
    target = desired(check=1)
    lacking = versions_of(target)
    first = target[CLUSTER_TYPE][CLUSTER_NAME].initial
    assert first is not None
    lacking[CLUSTER_TYPE][CLUSTER_NAME] = first.version
    stream = DeltaXdsStream()
    assert FakeEnvoy(stream, lacking).sync(target) == []
    assert check_intervals(stream.upgrade_clusters("shop", target)) == [1]
    stream = DeltaXdsStream()
    assert FakeEnvoy(stream, versions_of(target)).sync(target) == []
    assert stream.upgrade_clusters("shop", target) is None


def test_rejected_upgrade_keeps_initial_cluster() -> None:
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    target = desired(check=1)
    envoy.reject(apply_initial_form(envoy, target))
    assert [kind for kind, _, _ in envoy.sync(target)] == [ENDPOINTS_TYPE]
    assert stream.is_in_sync("shop", target)
    assert stream.upgrade_clusters("shop", target) is None
    changed = desired("x", kind=ENDPOINTS_TYPE, check=1)
    assert [kind for kind, _, _ in envoy.sync(changed)] == [ENDPOINTS_TYPE]


def test_skipping_listener_skips_its_routes_and_secrets() -> None:
    listener = "@https/listener"
    target = serialize_xds_resources(
        {
            LISTENER_TYPE: {listener: Listener(name=listener)},
            ROUTES_TYPE: {f"{listener}#a": RouteConfiguration(name="a")},
            SECRET_TYPE: {f"{listener}#a": Secret(name="a")},
        }
    )
    stream = DeltaXdsStream()
    envoy = FakeEnvoy(stream)
    response = stream.next_response("@https", target)
    assert response
    envoy.reject(response)
    assert not stream.is_in_sync("@https", target)
    stream.skip_rejected_batch(XdsResourceBatch("@https", LISTENER_TYPE, {listener: None}))
    assert stream.is_in_sync("@https", target)
    assert stream.skipped_resources("@https")
    stream.retry_skipped("@https")
    response = stream.next_response("@https", target)
    assert response
    for kind in (ROUTES_TYPE, SECRET_TYPE):
        envoy.subscribe(kind, f"{listener}#a")
    envoy.accept(response)
    for kind in (ROUTES_TYPE, SECRET_TYPE):
        response = stream.next_response("@https", target)
        assert response
        assert (response.type_url, [r.name for r in response.resources]) == (kind, [f"{listener}#a"])
        envoy.accept(response)
    assert stream.is_in_sync("@https", target)
