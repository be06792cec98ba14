"""The version of each app's traffic configuration that a gateway has applied."""

from collections.abc import Mapping
from types import MappingProxyType

import structlog

from iarnet.models.app_traffic import AppTraffic
from iarnet.models.peer_traffic import OfferedDomain
from iarnet.models.traffic import Service
from iarnet.planning.route_resolution import ResolvedRoute, RouteResolver

log = structlog.get_logger()


class AppTrafficConfig(AppTraffic):
    """An app's stored traffic configuration on one provider, and whether this gateway serves domains for it.

    `offered` are the domains for a peer's gateway, without their keys.
    """

    has_domains: bool = False
    offered: tuple[OfferedDomain, ...] = ()

    def resolve_routes(self) -> list[ResolvedRoute[Service]]:
        """Resolve each route against the current services and endpoints."""
        resolver = RouteResolver(self.services, self.all_endpoints)
        return [resolver.resolve(route) for route in self.routes]

    def route_warnings(self) -> set[tuple[str, str]]:
        """Return (route ID, warning) pairs for routes that can't be applied as defined.

        Routes of components that this provider does not serve are ignored.
        """
        return {
            (resolved.route.id, warning)
            for resolved in self.resolve_routes()
            if resolved.service
            for warning in resolved.notes
        }


EMPTY_TRAFFIC_CONFIG = AppTrafficConfig()


class TrafficConfigState:
    """Tracks the app configurations that a gateway has applied."""

    def __init__(self) -> None:
        self._applied: dict[str, AppTrafficConfig] = {}
        self._instances: dict[str, frozenset[str]] = {}

    @property
    def applied(self) -> Mapping[str, AppTrafficConfig]:
        """The applied configurations by app name."""
        return MappingProxyType(self._applied)

    @property
    def apps(self) -> frozenset[str]:
        """The apps that have an applied configuration, or had one before an update that has not finished."""
        return frozenset(self._instances)

    def get_applied(self, app: str) -> AppTrafficConfig:
        """Return an app's applied configuration, which is empty if none has been applied."""
        return self._applied.get(app, EMPTY_TRAFFIC_CONFIG)

    def is_applied(self, app: str, config: AppTrafficConfig) -> bool:
        """Return whether the gateway is known to have exactly this configuration."""
        return (
            config == self._applied[app]
            if app in self._applied
            else (config == EMPTY_TRAFFIC_CONFIG and app not in self._instances)
        )

    def app_of(self, instance: str) -> str | None:
        """Return the app whose last applied configuration has an endpoint for the instance, if any."""
        return next((app for app, instances in self._instances.items() if instance in instances), None)

    def mark_applied(
        self, app: str, config: AppTrafficConfig, before: AppTrafficConfig = EMPTY_TRAFFIC_CONFIG
    ) -> None:
        """Record a configuration as applied, and log the route warnings that are new since `before`."""
        self.pop_applied(app)
        self._instances.pop(app, None)
        if config != EMPTY_TRAFFIC_CONFIG:
            self._applied[app] = config
            self._instances[app] = frozenset(endpoint.instance for endpoint in config.endpoints)
        for route, warning in sorted(config.route_warnings() - before.route_warnings()):
            log.warning("route cannot be applied as defined", app=app, route=route, why=warning)

    def pop_applied(self, app: str) -> AppTrafficConfig:
        """Remove and return an app's applied configuration, before a new one is applied.

        `app_of` still finds its instances. Otherwise a drain that starts during the update would be skipped.
        """
        return self._applied.pop(app, EMPTY_TRAFFIC_CONFIG)
