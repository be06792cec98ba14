"""SQL storage of services, endpoints and routes."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from sqlalchemy import Connection, bindparam, delete, select, update

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.app_traffic import AppMesh, AppTraffic, BorrowedTraffic, restrict_services, select_traffic
from iarnet.models.firewall import AppLink, FirewallRule
from iarnet.models.model_binding import MODELS_APP
from iarnet.models.traffic import Endpoint, EndpointState, Route, Service
from iarnet.planning.rollout_routes import add_rollout_routes
from iarnet.store import tables
from iarnet.store.app_names import describe_holder
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row

_AppScoped = TypeVar("_AppScoped", Service, Endpoint, Route, FirewallRule)

# Results are sorted in Python, because the database's text order depends on its locale.
_SERVICES = select(tables.services.c.service)
_ENDPOINTS = select(tables.endpoints.c.endpoint)
_ROUTES = select(tables.routes.c.route)
_OPEN_ROLLOUTS = select(tables.rollouts.c.rollout).where(tables.rollouts.c.is_open)
_MESHES = select(tables.app_meshes)
_FIREWALL_RULES = select(tables.firewall_rules.c.rule)
_FIREWALL_STATES = select(tables.firewall_states.c.state)
_BORROWED = select(tables.borrowed_traffic.c.traffic)
_ROUTE_HOLDER = select(tables.routes.c.app)
_VERSION = select(tables.traffic_version.c.version)
_INCREMENT_VERSION = update(tables.traffic_version).values(version=tables.traffic_version.c.version + 1)

_endpoint = tables.endpoints.c
_DELETE_ORPHANED_ENDPOINTS = delete(tables.endpoints).where(
    _endpoint.app == bindparam("app"),
    _endpoint.provider_id == bindparam("provider_id"),
    _endpoint.component.not_in(bindparam("served")),
)


class SqlTrafficRepository:
    """SQL implementation of `TrafficRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def set_services(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Replace the services and delete orphaned endpoints in one transaction."""
        await self._write(lambda connection: _set_services(connection, app, provider_id, services))

    async def list_services(self, app: str | None = None, provider_id: str | None = None) -> list[Service]:
        """Read the services, sorted by name and provider."""
        return await self._database.read(lambda connection: _list_services(connection, app, provider_id))

    async def put_endpoint(self, endpoint: Endpoint) -> None:
        """Upsert an endpoint by instance and provider."""
        await self._write(lambda connection: _put_endpoint(connection, endpoint))

    async def set_endpoint_state(self, instance: str, state: EndpointState, provider_id: str | None = None) -> None:
        """Update the state of the instance's endpoints."""
        await self._update_endpoint(instance, {"state": state}, provider_id)

    async def set_endpoint_weight(self, instance: str, weight: int) -> None:
        """Update the weight of the instance's endpoints on all providers."""
        await self._update_endpoint(instance, {"weight": weight})

    async def list_endpoints(self, app: str | None = None, provider_id: str | None = None) -> list[Endpoint]:
        """Read the endpoints, sorted by instance and provider."""
        return await self._database.read(lambda connection: _list_endpoints(connection, app, provider_id))

    async def list_endpoint_addresses(self, provider_id: str) -> set[str]:
        """Read the addresses of own and borrowed endpoints on one connection."""

        def work(connection: Connection) -> set[str]:
            own = select_rows(connection, _ENDPOINTS, provider_id=provider_id).scalars().all()
            borrowed = select_rows(connection, _BORROWED, provider_id=provider_id).scalars().all()
            endpoints = (*own, *(endpoint for each in borrowed for endpoint in each.traffic.endpoints))
            return {each.address for each in endpoints if each.revision is not None}

        return await self._database.read(work)

    async def delete_endpoint(self, instance: str, provider_id: str | None = None) -> None:
        """Delete the instance's endpoints."""
        await self._write(lambda c: delete_rows(c, tables.endpoints, instance=instance, provider_id=provider_id))

    async def put_route(self, route: Route) -> None:
        """Upsert a route, unless another app owns its ID."""
        await self._write(lambda connection: _put_route(connection, route))

    async def list_routes(self, app: str | None = None) -> list[Route]:
        """Read the routes, sorted by ID."""
        return await self._database.read(lambda connection: _list_routes(connection, app))

    async def delete_route(self, id: str) -> None:
        """Delete a route, or raise `NotFound`."""

        def work(connection: Connection) -> None:
            if not delete_rows(connection, tables.routes, id=id):
                raise NotFound(f"Route {id} not found.", where=id, hint="List the routes to see their IDs.")

        await self._write(work)

    async def get_app_traffic(self, app: str, provider_id: str) -> AppTraffic:
        """Read an app's configuration on one connection."""
        return await self._database.read(lambda c: _list_app_traffic(c, provider_id, app).get(app) or AppTraffic())

    async def list_app_traffic(self, provider_id: str) -> dict[str, AppTraffic]:
        """Read the configurations of all apps on one connection."""
        return await self._database.read(lambda connection: _list_app_traffic(connection, provider_id))

    async def is_gateway_used(self, provider_id: str) -> bool:
        """Look for own services, borrowed services and tunnels."""

        def work(connection: Connection) -> bool:
            borrowed = select_rows(connection, _BORROWED, provider_id=provider_id).scalars().all()
            return (
                any(each.traffic.services for each in borrowed)
                or any(mesh.tunnels.find(provider_id) for mesh in _list_meshes(connection, None).values())
                or bool(_list_services(connection, None, provider_id))
            )

        return await self._database.read(work)

    async def set_mesh(self, app: str, mesh: AppMesh | None) -> None:
        """Upsert or delete an app's mesh."""
        if mesh is None:
            await self._write(lambda connection: delete_rows(connection, tables.app_meshes, app=app))
        else:
            await self._write(
                lambda connection: upsert_row(connection, tables.app_meshes, {"app": app}, {"mesh": mesh})
            )

    async def list_meshes(self, app: str | None = None) -> dict[str, AppMesh]:
        """Read the meshes."""
        return await self._database.read(lambda connection: _list_meshes(connection, app))

    async def put_borrowed(self, borrowed: BorrowedTraffic) -> None:
        """Upsert a borrowed configuration by name."""
        values = {"provider_id": borrowed.provider_id, "traffic": borrowed}
        await self._write(lambda c: upsert_row(c, tables.borrowed_traffic, {"name": borrowed.name}, values))

    async def get_borrowed(self, name: str) -> BorrowedTraffic | None:
        """Read a borrowed configuration."""
        return await self._database.read(lambda connection: select_rows(connection, _BORROWED, name=name).scalar())

    async def list_borrowed(self, provider_id: str) -> list[BorrowedTraffic]:
        """Read a provider's borrowed configurations."""
        return await self._database.read(lambda c: [*select_rows(c, _BORROWED, provider_id=provider_id).scalars()])

    async def delete_borrowed(self, name: str) -> None:
        """Delete a borrowed configuration."""
        await self._write(lambda connection: delete_rows(connection, tables.borrowed_traffic, name=name))

    async def delete_previous_model_links(
        self, provider_id: str, links: Sequence[AppLink], *, borrower_id: str = ""
    ) -> list[str]:
        """Read and rewrite the configurations in one transaction."""
        sources = {(link.origin_id, link.source) for link in links if link.origin_id}

        def work(connection: Connection) -> list[str]:
            increment_traffic_version(connection)
            changed = []
            for each in select_rows(connection, _BORROWED, provider_id=provider_id).scalars().all():
                kept = tuple(
                    x for x in each.traffic.links if (x.origin_id or each.origin_id, x.source) not in sources
                )
                if each.app == MODELS_APP and each.origin_id != borrower_id and kept != each.traffic.links:
                    borrowed = each.model_copy(update={"traffic": each.traffic.model_copy(update={"links": kept})})
                    values = {"provider_id": provider_id, "traffic": borrowed}
                    upsert_row(connection, tables.borrowed_traffic, {"name": each.name}, values)
                    changed.append(each.name)
            return changed

        return await self._database.write(work) if sources else []

    async def get_version(self) -> int:
        """Read the traffic version counter."""
        return await self._database.read(lambda connection: connection.execute(_VERSION).scalar_one())

    async def _write(self, work: Callable[[Connection], Any]) -> None:
        def versioned(connection: Connection) -> None:
            increment_traffic_version(connection)
            work(connection)

        await self._database.write(versioned)

    async def _update_endpoint(
        self, instance: str, values: Mapping[str, Any], provider_id: str | None = None
    ) -> None:
        def work(connection: Connection) -> None:
            for endpoint in (
                select_rows(connection, _ENDPOINTS, instance=instance, provider_id=provider_id).scalars().all()
            ):
                _put_endpoint(connection, endpoint.model_copy(update=values))

        await self._write(work)


def increment_traffic_version(connection: Connection) -> None:
    """Increment the traffic version. Call it first in a transaction: its row lock serializes all traffic writes."""
    connection.execute(_INCREMENT_VERSION)


def _set_services(connection: Connection, app: str, provider_id: str, services: Sequence[Service]) -> None:
    scope = {"app": app, "provider_id": provider_id}
    delete_rows(connection, tables.services, **scope)
    for service in restrict_services(services, ()):
        key = {"provider_id": provider_id, "name": service.name}
        upsert_row(connection, tables.services, key, {"app": app, "service": service})
    connection.execute(_DELETE_ORPHANED_ENDPOINTS, {"served": {service.component for service in services}, **scope})


def _put_endpoint(connection: Connection, endpoint: Endpoint) -> None:
    key = {"instance": endpoint.instance, "provider_id": endpoint.provider_id}
    values = {"app": endpoint.app, "component": endpoint.component, "endpoint": endpoint}
    upsert_row(connection, tables.endpoints, key, values)


def _put_route(connection: Connection, route: Route) -> None:
    holder = select_rows(connection, _ROUTE_HOLDER, id=route.id).scalar()
    if holder and holder != route.app:
        holder = describe_holder(connection, holder, route.app)
        raise AlreadyExists(
            f"The route ID {route.id} is already used by {holder}.", where=route.id, hint="Choose another ID."
        )
    upsert_row(connection, tables.routes, {"id": route.id}, {"app": route.app, "route": route})


def _list_services(connection: Connection, app: str | None, provider_id: str | None) -> list[Service]:
    found: list[Service] = [*select_rows(connection, _SERVICES, app=app, provider_id=provider_id).scalars()]
    return sorted(found, key=lambda service: (service.name, service.provider_id))


def _list_endpoints(connection: Connection, app: str | None, provider_id: str | None) -> list[Endpoint]:
    found: list[Endpoint] = [*select_rows(connection, _ENDPOINTS, app=app, provider_id=provider_id).scalars()]
    return sorted(found, key=lambda endpoint: (endpoint.instance, endpoint.provider_id))


def _list_routes(connection: Connection, app: str | None) -> list[Route]:
    found: list[Route] = [*select_rows(connection, _ROUTES, app=app).scalars()]
    return sorted(found, key=lambda route: route.id)


def _list_meshes(connection: Connection, app: str | None) -> dict[str, AppMesh]:
    return {row.app: row.mesh for row in select_rows(connection, _MESHES, app=app)}


def _list_app_traffic(connection: Connection, provider_id: str, app: str | None = None) -> dict[str, AppTraffic]:
    services = _group_by_app(_list_services(connection, app, None))
    endpoints = _group_by_app(_list_endpoints(connection, app, None))
    routes, meshes = _group_by_app(_list_routes(connection, app)), _list_meshes(connection, app)
    rules = _group_by_app(select_rows(connection, _FIREWALL_RULES, app=app).scalars())
    rollouts = {each.app: each for each in select_rows(connection, _OPEN_ROLLOUTS, app=app).scalars()}
    found = {
        name: select_traffic(
            provider_id,
            restrict_services(services[name], rules[name]),
            endpoints[name],
            add_rollout_routes(routes[name], rollouts.get(name)),
            meshes.get(name),
        )
        for name in services.keys() | endpoints.keys() | routes.keys()
    }
    if any(rules.values()) or MODELS_APP in found:
        for state in select_rows(connection, _FIREWALL_STATES, app=app, provider_id=provider_id).scalars():
            # A link ends with its rule, even if the controller has not updated the state yet.
            current = state.applied if state.app == MODELS_APP else rules[state.app]
            links = tuple(link for link in state.links if any(rule.id == link.rule_id for rule in current))
            if links and state.app in found and not found[state.app].is_ingress_only:
                found[state.app] = found[state.app].model_copy(update={"links": links})
    if app not in found:
        borrowed = select_rows(connection, _BORROWED, name=app, provider_id=provider_id).scalars()
        found = {each.name: each.traffic for each in borrowed} | found
    return {
        name: traffic for name, traffic in found.items() if traffic.services or traffic.endpoints or traffic.routes
    }


def _group_by_app(items: Iterable[_AppScoped]) -> dict[str, list[_AppScoped]]:
    grouped: dict[str, list[_AppScoped]] = defaultdict(list)
    for item in items:
        grouped[item.app].append(item)
    return grouped
