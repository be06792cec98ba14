"""Adds the gateway's traffic statistics to application views."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from api.context import ApiContext
from api.views.apps import AppTraffic, AppView, ComponentView, load_app_view
from iarnet.errors import GatewayError
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.traffic import RecentTraffic
from iarnet.runtime.local_health import get_slowdown
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.published_ports import load_published_ports

_OVERLOADED_WAIT_S = 10.0

TrafficByComponent = Mapping[tuple[str, str], RecentTraffic]


async def fetch_component_traffic(gateway: Gateway | None, app: str = "") -> TrafficByComponent:
    """Return recent traffic by application and component; empty if the gateway is unavailable."""
    try:
        found = await gateway.traffic_stats(app) if gateway else []
    except GatewayError:
        return {}
    return {(t.app, t.component): t.recent for t in found if t.recent and not t.route}


async def fetch_route_traffic(gateway: Gateway | None, app: str = "") -> Mapping[str, RecentTraffic]:
    """Return the recent traffic of user-defined routes by ID; empty if the gateway is unavailable."""
    try:
        return (
            {t.route: t.recent for t in await gateway.traffic_stats(app) if t.recent and t.route} if gateway else {}
        )
    except GatewayError:
        return {}


async def load_app_view_with_traffic(context: ApiContext, app: str) -> AppView:
    """Load an application's view with its traffic and gateway warnings. Raises `NotFound`."""
    found = await load_app_view(context, app)
    if rollout := await context.store.rollouts.get_open(app):
        message = (
            f"r{rollout.stable_revision} runs beside r{rollout.revision} in rollout {rollout.id} ({rollout.status}). "
            f"See `iarnet deployments rollouts show -a {app}`."
        )
        warning = AnalysisWarning(code="rollout", message=message)
        found = found.model_copy(update={"warnings": (warning, *found.warnings)})
    # An overloaded node must say so before the client gives up, even if that leaves out what the gateways report.
    with suppress(TimeoutError):
        async with asyncio.timeout(_OVERLOADED_WAIT_S / get_slowdown() if found.is_node_overloaded else None):
            found = add_traffic_stats(found, await fetch_component_traffic(context.gateway, app))
            found = await _check_addresses(context, found)
            warnings = await _gateway_warnings(context.gateway, app)
            found = found.model_copy(update={"warnings": (*found.warnings, *warnings)})
    return found


async def _check_addresses(context: ApiContext, app: AppView) -> AppView:
    """Warn about the addresses that don't work from this node, and list the others first."""
    if not app.addresses:
        return app
    ports = await load_published_ports(context.store, app.name)
    problems = await context.port_checker.explain_unreachable(app.name, ports, context.gateway)
    failing = tuple(f"://{port.address}" for port in problems)
    components = tuple(
        c.model_copy(update={"addresses": tuple(sorted(c.addresses, key=lambda url: url.endswith(failing)))})
        for c in app.components
    )
    warnings = (*app.warnings, *(AnalysisWarning(code="address", message=text) for text in problems.values()))
    addresses = {c.name: c.addresses[0] for c in components if c.addresses}
    return app.model_copy(update={"components": components, "addresses": addresses, "warnings": warnings})


async def _gateway_warnings(gateway: Gateway | None, app: str) -> list[AnalysisWarning]:
    """Return warnings about gateway problems that make a running application unreachable."""
    try:
        bind_errors = await gateway.service_bind_errors(app) if gateway else {}
    except GatewayError as error:
        return [AnalysisWarning(code="gateway", message=f"Traffic is not being routed: {error.message}")]
    return [
        AnalysisWarning(code="gateway", message=f"{service}: {reason}") for service, reason in bind_errors.items()
    ]


def add_traffic_stats(app: AppView, traffic: TrafficByComponent) -> AppView:
    """Return an application's view with traffic statistics added."""
    components = tuple(c.model_copy(update={"traffic": traffic.get((app.name, c.name))}) for c in app.components)
    return app.model_copy(update={"components": components, "traffic": _aggregate_public_traffic(components)})


def _aggregate_public_traffic(components: tuple[ComponentView, ...]) -> AppTraffic | None:
    """Aggregate published components only; internal calls would count each user request several times."""
    entries = [c.traffic for c in components if c.traffic and c.addresses]
    if not entries:
        return None
    per_s = sum(t.requests_per_s for t in entries)
    return AppTraffic(
        requests_per_s=per_s,
        mean_s=_weighted_mean([(t.requests_per_s, t.mean_s) for t in entries]),
        error_share=_weighted_mean([(t.requests_per_s, t.error_share) for t in entries]),
    )


def _weighted_mean(values: list[tuple[float, float | None]]) -> float | None:
    known = [(weight, value) for weight, value in values if value is not None]
    total = sum(weight for weight, _ in known)
    return sum(weight * value for weight, value in known) / total if total else None
