"""The features that a component uses keep a failover and a move off the providers that lack them."""

from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.apps.prepare.placement import RevisionPlacer
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import InsufficientCapacity
from iarnet.models.app import Revision
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.component import Component, Port
from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule
from iarnet.models.instance import Instance
from iarnet.models.placement import Placement
from iarnet.models.provider import ProviderCapabilities, ProviderState
from iarnet.models.traffic import Route, RouteBackend
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.requirements import AppFeatures, list_requirements
from tests.unit.scheduling.placement.test_scheduler import provider

WEB = Component(name="web", kind="web", image="a", ports=(Port(port=80),))
WORKER = Component(name="worker", kind="worker", image="a")
ENGINE = ProviderCapabilities(gateway=True, tunnels=True, firewall=("deny-egress",))
BY_CPU = {"autoscalers": {"web": ScalingPolicy(max_replicas=2, cpu_percent=50)}}
ACME = {"domains": (Domain(host="shop.example.org", app="shop", component="web", certificate="acme"),)}


def change(component: Component, **fields: Any) -> Component:
    return Component.model_validate(dict(component) | fields)


def cluster(**capabilities: Any) -> ProviderState:
    """Return a cluster that the default policy prefers to `spare`."""
    features = ProviderCapabilities(native_services=True, **({"usage": False} | capabilities))
    return provider("cluster", type="kubernetes", capabilities=features)


def place(
    running: list[tuple[Component, str]], *states: ProviderState, pins: dict[str, str] | None = None, **features: Any
) -> Placement:
    """Place an application whose components run on the given providers, unless they have no replicas."""
    images = {each.name: "a" for each, _ in running}
    components = tuple(each for each, _ in running)
    revision = Revision(
        app="shop", number=1, commit="", tree="", components=components, images=images, created_at=datetime.now(UTC)
    )
    common: dict[str, Any] = {"app": "shop", "spec_hash": "", "state": "running"}
    actual = (Instance(name=c.name, component=c.name, provider_id=id, **common) for c, id in running if c.replicas)
    snapshot = AppStateSnapshot({s.info.id: s for s in states}, (*actual,), revision, 1, (), frozenset(), **features)
    return RevisionPlacer(ChangeRequest(app="shop"), revision, snapshot, states, {}).place(None, pins).placement


JOB = change(WORKER, replicas=0, user="clerk", schedules=[{"name": "sum", "cron": "* * * * *"}])
ROUTE = Route(id="beta", app="shop", component="web", to=(RouteBackend(component="web"),))
RULE = FirewallRule(id="f", app="shop", kind="deny-egress", created_at=datetime.now(UTC), created_by="alice")
REDIRECT = Domain(host="www.example.org", app="shop", component="web", redirect_to="example.org")


@pytest.mark.parametrize(
    ("components", "features", "reason"),
    [
        ([WEB], BY_CPU, "web is scaled by CPU, but the provider does not measure usage .install metrics-server"),
        ([WEB], {"autoscalers": {"web": ScalingPolicy(max_replicas=2, requests_per_s=5)}}, "scaled by requests"),
        ([change(WEB, rollout={"strategy": "canary"})], {}, "strategy canary, but the provider has no proxy"),
        ([change(WEB, session_affinity="cookie")], {}, "sets session_affinity"),
        ([WEB], {"routes": (ROUTE,)}, "has the route beta"),
        ([WEB], {"firewall_rules": (RULE,)}, "deny-egress"),
        ([WEB], ACME, "ACME certificate for shop.example.org"),
        ([WEB], {"domains": (REDIRECT,)}, "redirect from www.example.org"),
        ([WEB, JOB], {}, "scheduled job worker, which runs as the user clerk"),
    ],
)
def test_failover_and_move_avoid_a_provider_that_lacks_a_used_feature(
    components: list[Component], features: dict[str, Any], reason: str
) -> None:
    lost, home = (provider("home", capabilities=ENGINE, status=each) for each in ("unreachable", "active"))
    spare, running = provider("spare", origin="discovered", capabilities=ENGINE), [(c, "home") for c in components]
    assert place([(WEB, "home")], lost, cluster(), spare).get_provider_id("web") == "cluster"
    assert place(running, lost, cluster(), spare, **features).get_provider_id("web") == "spare"
    with pytest.raises(InsufficientCapacity, match=reason):
        place(running, lost, cluster(), **features)
    with pytest.raises(InsufficientCapacity, match=reason):
        place(running, home, cluster(), spare, pins={"web": "cluster"}, **features)


def test_capable_cluster_is_chosen() -> None:
    lost, capable = provider("home", status="unreachable"), cluster(usage=True, cert_manager=True, tunnels=True)
    placement = place([(WEB, "home")], lost, capable, routes=(ROUTE,), **BY_CPU, **ACME)
    assert placement.provider_ids == ("cluster",)


def test_application_stays_on_a_provider_that_has_lost_a_capability() -> None:
    spare = provider("spare", capabilities=ENGINE)
    assert place([(WEB, "cluster")], cluster(), spare, **BY_CPU, **ACME).provider_ids == ("cluster",)


def test_domain_constrains_only_the_move_after_which_a_cluster_would_serve_it() -> None:
    states = provider("home", capabilities=ENGINE), cluster(tunnels=True)
    split = place([(WEB, "home"), (WORKER, "home")], *states, pins={"web": "cluster", "worker": "home"}, **ACME)
    assert split.provider_ids == ("cluster", "home")
    with pytest.raises(InsufficientCapacity, match="ACME certificate"):
        place([(WEB, "cluster"), (WORKER, "home")], *states, pins={"worker": "cluster"}, **ACME)


def test_preview_needs_no_proxy_for_a_rollout_strategy() -> None:
    assert not list_requirements(change(WEB, rollout={"strategy": "canary"}), AppFeatures(is_preview=True))
