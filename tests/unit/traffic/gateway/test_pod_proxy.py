"""When an application in a cluster needs gateway pods, and the order in which they load a change of routes."""

from itertools import pairwise
from typing import Any

import pytest

from iarnet.models.gateway_pod import (
    ADMIN_SOCKET,
    PodTraffic,
    needs_gateway_pod,
    select_forwarded_ports,
    select_proxied_components,
)
from iarnet.models.traffic import Endpoint, Route, RouteBackend, Service
from iarnet.traffic.gateway.envoy.config.gateway_pod import POD_PATHS, PodConfig, build_pod_updates
from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, ENDPOINTS_TYPE, ROUTES_TYPE
from iarnet.traffic.gateway.tunnels.identity import generate_identity_pem, parse_identity

WEB = Service(app="shop", component="web", port=80, provider_id="k8s", address="10.0.0.1", subnet="10.0.0.1/32")
DB = WEB.model_copy(update={"component": "db", "protocol": "tcp"})
OLD = Endpoint(app="shop", component="web", instance="old", provider_id="k8s", revision=1, address="10.1.0.1")
NEW = OLD.model_copy(update={"instance": "new", "revision": 2, "address": "10.1.0.2"})
PLAIN = PodTraffic(services=(DB, WEB), endpoints=(OLD,))
IDENTITY = parse_identity(generate_identity_pem())


def route_to(*revisions: int) -> tuple[Route, ...]:
    backends = tuple(RouteBackend(component="web", revision=revision) for revision in revisions)
    return (Route(id="rollout", app="shop", component="web", to=backends),)


def list_updates(before: PodTraffic, after: PodTraffic) -> list[PodConfig]:
    """Return the pod's configuration, followed by its updates."""
    [loaded] = build_pod_updates(IDENTITY, before, {})
    return [loaded, *build_pod_updates(IDENTITY, after, {}, before=loaded)]


def list_targets(config: PodConfig) -> set[str]:
    """Return the clusters to which the first route sends requests."""
    configuration: Any = next(iter(config.resources[ROUTES_TYPE].values()))
    action = configuration.virtual_hosts[0].routes[0].route
    return {each.name for each in action.weighted_clusters.clusters} or {action.cluster}


def list_serving_clusters(config: PodConfig) -> set[str]:
    assignments: dict[str, Any] = config.resources[ENDPOINTS_TYPE]
    return {
        name
        for name in config.resources[CLUSTER_TYPE]
        for group in assignments[name].endpoints
        for host in group.lb_endpoints
        if host.health_status == 1  # HEALTHY
    }


def test_a_plain_application_needs_no_pod() -> None:
    assert not select_proxied_components(PLAIN, counted=["removed"])
    assert not needs_gateway_pod(PLAIN)


@pytest.mark.parametrize(
    ("changes", "options"),
    [
        ({"routes": route_to(1)}, {}),
        ({"endpoints": (OLD.model_copy(update={"weight": 5}),)}, {}),
        ({"endpoints": (OLD.model_copy(update={"revision": None}),)}, {}),
        ({"services": (DB, WEB.model_copy(update={"session_affinity": "cookie"}))}, {}),
        ({}, {"counted": ["web"]}),
        ({}, {"is_traced": True}),
    ],
)
def test_a_feature_proxies_only_its_component(changes: dict[str, Any], options: dict[str, Any]) -> None:
    assert select_proxied_components(PLAIN.model_copy(update=changes), **options) == {"web"}


def test_services_lead_to_the_pod_only_once_it_is_ready() -> None:
    traffic = PLAIN.model_copy(update={"proxied": frozenset({"web"})})
    assert select_forwarded_ports(traffic, ()) == {}
    assert select_forwarded_ports(traffic, {"web", "db"}).keys() == {WEB.name}


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({}, {"routes": route_to(1)}),
        ({"routes": route_to(1, 2)}, {"endpoints": (NEW, OLD)}),
        (
            {"routes": route_to(1, 2), "endpoints": (NEW, OLD)},
            {"endpoints": (NEW.model_copy(update={"state": "draining"}), OLD)},
        ),
        ({"routes": route_to(1), "endpoints": (NEW, OLD)}, {"routes": route_to(2)}),
        ({"routes": route_to(1)}, {"routes": ()}),
    ],
)
def test_routes_find_their_clusters_whichever_file_is_read_first(
    before: dict[str, Any], after: dict[str, Any]
) -> None:
    updates = list_updates(PLAIN.model_copy(update=before), PLAIN.model_copy(update=before | after))
    for old, new in pairwise(updates):
        assert list_targets(old) | list_targets(new) <= list_serving_clusters(old) & list_serving_clusters(new)
    assert updates[-1] == build_pod_updates(IDENTITY, PLAIN.model_copy(update=before | after), {})[0]


def test_a_change_without_new_clusters_is_one_update() -> None:
    both = PLAIN.model_copy(update={"endpoints": (NEW, OLD), "routes": route_to(1, 2)})
    assert len(list_updates(both, both.model_copy(update={"routes": route_to(2, 1)}))) == 2
    assert len(list_updates(PLAIN, PLAIN.model_copy(update={"endpoints": (NEW, OLD)}))) == 2


def test_the_drain_hook_uses_the_admin_socket() -> None:
    assert str(POD_PATHS.admin) == ADMIN_SOCKET
