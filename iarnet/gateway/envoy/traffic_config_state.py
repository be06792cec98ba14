"""Each app's stored traffic configuration on one provider, and the version of it that the gateway has applied."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple, TypeVar

import structlog

from iarnet.gateway.envoy.domains import IngressDomainSync
from iarnet.models.traffic import Endpoint, Route, Service
from iarnet.planning.route_resolution import ResolvedRoute, RouteResolver
from iarnet.store.base import TrafficRepository

log = structlog.get_logger()

_AppScoped = TypeVar("_AppScoped", Service, Endpoint, Route)


class AppTrafficConfig(NamedTuple):
    """An app's stored traffic configuration on one provider."""

    services: tuple[Service, ...]
    endpoints: tuple[Endpoint, ...]
    routes: tuple[Route, ...]
    has_domains: bool = False

    def resolve_routes(self) -> list[ResolvedRoute[Service]]:
        """Resolve each route against the current services and endpoints."""
        resolver = RouteResolver(self.services, self.endpoints)
        return [resolver.resolve(route) for route in self.routes]

    def with_endpoint(self, endpoint: Endpoint) -> "AppTrafficConfig":
        """Return a copy with the endpoint added or replaced, in the order that the store returns."""
        others = (e for e in self.endpoints if e.instance != endpoint.instance)
        return self._replace(endpoints=tuple(sorted([endpoint, *others], key=lambda e: e.instance)))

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


EMPTY_TRAFFIC_CONFIG = AppTrafficConfig((), (), ())


class TrafficConfigState:
    """Reads app configurations from the store and tracks the ones that have been applied to Envoy."""

    def __init__(self, store: TrafficRepository, provider_id: str, domains: IngressDomainSync) -> None:
        self._store = store
        self._provider_id = provider_id
        self._domains = domains
        self._applied: dict[str, AppTrafficConfig] = {}
        self._instances: dict[str, frozenset[str]] = {}

    @property
    def applied(self) -> Mapping[str, AppTrafficConfig]:
        """The applied configurations by app name."""
        return MappingProxyType(self._applied)

    def get_applied(self, app: str) -> AppTrafficConfig:
        """Return an app's applied configuration, which is empty if none has been applied."""
        return self._applied.get(app, EMPTY_TRAFFIC_CONFIG)

    def app_of(self, instance: str) -> str | None:
        """Return the app whose last applied configuration has an endpoint for the instance, if any."""
        return next((app for app, instances in self._instances.items() if instance in instances), None)

    async def read(self, app: str) -> AppTrafficConfig:
        """Read an app's configuration from the store."""
        stored, has_domains = await asyncio.gather(
            self._store.get_app_traffic(app, self._provider_id), self._domains.has_domains(app)
        )
        services, endpoints, routes = stored
        return AppTrafficConfig(tuple(services), tuple(endpoints), tuple(routes), has_domains)

    async def read_all(self) -> dict[str, AppTrafficConfig]:
        """Read the configurations of all apps from the store, by app name."""
        services = _group_by_app(await self._store.list_services(provider_id=self._provider_id))
        endpoints = _group_by_app(await self._store.list_endpoints(provider_id=self._provider_id))
        routes, apps_with_domains = (
            _group_by_app(await self._store.list_routes()),
            await self._domains.apps_with_domains(),
        )
        return {
            app: AppTrafficConfig(
                tuple(services.get(app, ())),
                tuple(endpoints.get(app, ())),
                tuple(routes.get(app, ())),
                app in apps_with_domains,
            )
            for app in services.keys() | endpoints.keys() | routes.keys() | apps_with_domains
        }

    async def read_endpoints(self, app: str, component: str = "") -> Sequence[Endpoint]:
        """Read an app's endpoints from the store, optionally for a single component."""
        stored = await self._store.list_endpoints(app, self._provider_id)
        return [endpoint for endpoint in stored if component in ("", endpoint.component)]

    async def read_endpoint(self, app: str, instance: str) -> Endpoint | None:
        """Read an instance's endpoint from the store, if it has one."""
        return next((e for e in await self.read_endpoints(app) if e.instance == instance), None)

    def mark_applied(
        self, app: str, config: AppTrafficConfig, before: AppTrafficConfig = EMPTY_TRAFFIC_CONFIG
    ) -> None:
        """Record a configuration as applied, and log the route warnings that are new since `before`."""
        self.pop_applied(app)
        self._instances.pop(app, None)
        if any(config):
            self._applied[app] = config
            self._instances[app] = frozenset(endpoint.instance for endpoint in config.endpoints)
        for route, warning in sorted(config.route_warnings() - before.route_warnings()):
            log.warning("route cannot be applied as defined", app=app, route=route, why=warning)

    def pop_applied(self, app: str) -> AppTrafficConfig:
        """Remove and return an app's applied configuration, before a new one is applied.

        `app_of` still finds its instances. Otherwise a drain that starts during the update would be skipped.
        """
        return self._applied.pop(app, EMPTY_TRAFFIC_CONFIG)


def _group_by_app(items: Iterable[_AppScoped]) -> dict[str, list[_AppScoped]]:
    grouped: dict[str, list[_AppScoped]] = defaultdict(list)
    for item in items:
        grouped[item.app].append(item)
    return grouped
