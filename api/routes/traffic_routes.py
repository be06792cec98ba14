"""API for the gateway's traffic routes: matching, weighted backends and mirroring."""

from collections.abc import Sequence
from functools import partial

from api.deps import ContextDep, WriteLockDep
from api.errors import error_responses
from api.permissions import AccessDep, require
from api.router import Router
from api.routes.gateway_updates import (
    GATEWAY_WRITE_ERRORS,
    AppFilterQuery,
    ListedAppsDep,
    apply_to_gateway,
)
from api.schemas.requests import CreateRouteBody, RouteBody
from api.validation.routes import validate_route
from api.views.apps import map_provider_hosts
from api.views.traffic import RouteView, build_route_views
from api.views.traffic_stats import fetch_route_traffic
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.errors import (
    AlreadyExists,
    Conflict,
    GatewayError,
    InvalidComponent,
    InvalidInput,
    NotFound,
)
from iarnet.models.base import PlainText, Value
from iarnet.models.project import is_visible
from iarnet.models.traffic import CircuitBreakerStatus, Route, Service
from iarnet.store.base import Store
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway

router = Router(prefix="/api/v1/communication", tags=["communication"])


class RouteList(Value):
    """List of routes."""

    routes: list[RouteView]


@router.get(
    "/routes",
    operation_id="listRoutes",
    summary="List routes",
    responses=error_responses(NotFound),
    dependencies=[require("traffic.read", "route")],
)
async def list_routes(context: ContextDep, apps: ListedAppsDep, app: AppFilterQuery = None) -> RouteList:
    """Return the routes created by deployments (`derived`) and those added by users."""
    traffic = context.store.traffic
    provider_hosts = map_provider_hosts(await context.store.providers.list_states())
    services, endpoints = await traffic.list_services(app), await traffic.list_endpoints(app)
    breakers, bind_errors = (
        await _fetch_breakers(context.gateway, app or ""),
        await _fetch_bind_errors(context.gateway, services),
    )
    views = build_route_views(
        await traffic.list_routes(app), services, endpoints, provider_hosts, breakers, bind_errors
    )
    recent_traffic = await fetch_route_traffic(context.gateway, app or "")
    listed = (view for view in views if is_visible(view.app, apps))
    return RouteList(routes=[view.model_copy(update={"traffic": recent_traffic.get(view.id)}) for view in listed])


@router.post(
    "/routes",
    operation_id="addRoute",
    summary="Add a route",
    status_code=201,
    responses=error_responses(*GATEWAY_WRITE_ERRORS, AlreadyExists, InvalidComponent),
    dependencies=[require("traffic.write", "route")],
)
async def add_route(
    body: CreateRouteBody, context: ContextDep, access: AccessDep, write_lock: WriteLockDep
) -> RouteView:
    """Add a route that sends a component's matching requests to weighted backends."""
    await access.authorize("app", body.app)
    traffic = context.store.traffic
    taken = {r.id for r in await traffic.list_routes()}
    if body.id in taken:
        hint = f"Choose another ID, or remove the route with `iarnet domains routes rm {body.id}`."
        raise AlreadyExists(f"Route {body.id!r} already exists.", where=body.id, hint=hint)
    id = body.id or make_unique_name(to_component_name(f"{body.app} {body.component} {body.path}"), taken)
    route = await validate_route(context.store, Route(id=id, **body.model_dump(exclude={"id"})))
    write, undo = partial(traffic.put_route, route), partial(traffic.delete_route, id)
    await apply_to_gateway(context, body.app, write, undo, route=id)
    return await _load_route_view(context.store, route)


@router.put(
    "/routes/{route_id:path}",
    operation_id="changeRoute",
    summary="Replace a route",
    responses=error_responses(*GATEWAY_WRITE_ERRORS, InvalidComponent),
    dependencies=[require("traffic.write", "route")],
)
async def replace_route(
    route_id: PlainText, body: RouteBody, context: ContextDep, write_lock: WriteLockDep
) -> RouteView:
    """Replace a user-defined route."""
    traffic = context.store.traffic
    before = await _find_user_route(traffic, route_id)
    if before.app != body.app:
        hint = "Remove this route and add one to the other application."
        raise InvalidInput(f"Route {route_id!r} belongs to application {before.app!r}.", where="app", hint=hint)
    after = await validate_route(context.store, Route(id=route_id, **body.model_dump()))
    write, undo = (partial(traffic.put_route, route) for route in (after, before))
    await apply_to_gateway(context, body.app, write, undo, route=route_id)
    return await _load_route_view(context.store, after)


@router.delete(
    "/routes/{route_id:path}",
    operation_id="removeRoute",
    summary="Remove a route",
    status_code=204,
    responses=error_responses(*GATEWAY_WRITE_ERRORS),
    dependencies=[require("traffic.write", "route")],
)
async def remove_route(route_id: PlainText, context: ContextDep, write_lock: WriteLockDep) -> None:
    """Remove a user-defined route. Its requests go to the component again."""
    traffic = context.store.traffic
    before = await _find_user_route(traffic, route_id)
    await apply_to_gateway(
        context, before.app, partial(traffic.delete_route, route_id), partial(traffic.put_route, before)
    )


async def _fetch_breakers(gateway: Gateway | None, app: str) -> dict[str, CircuitBreakerStatus]:
    """Return circuit breaker states by service; empty if the gateway is unavailable, so listing still works."""
    try:
        return {breaker.service: breaker for breaker in await gateway.circuit_breakers(app)} if gateway else {}
    except GatewayError:
        return {}


async def _fetch_bind_errors(gateway: Gateway | None, services: Sequence[Service]) -> dict[str, str]:
    """Return bind errors by service. If the gateway is unavailable, every service gets that error."""
    try:
        return await gateway.service_bind_errors() if gateway else {}
    except GatewayError as error:
        return {service.name: error.message for service in services}


async def _find_user_route(traffic: TrafficRepository, route_id: str) -> Route:
    found = next((r for r in await traffic.list_routes() if r.id == route_id), None)
    if found:
        return found
    if route_id in {s.name for s in await traffic.list_services()}:
        hint = "Add your own route to send requests elsewhere."
        raise Conflict(
            f"Route {route_id!r} is managed by the deployment and can't be changed by hand.",
            where=route_id,
            hint=hint,
        )
    hint = "List routes with `iarnet domains routes`."
    raise NotFound(f"Route {route_id!r} not found.", where=route_id, hint=hint)


async def _load_route_view(store: Store, route: Route) -> RouteView:
    provider_hosts = map_provider_hosts(await store.providers.list_states())
    traffic = store.traffic
    services, endpoints = await traffic.list_services(route.app), await traffic.list_endpoints(route.app)
    return next(
        view
        for view in build_route_views([route], services, endpoints, provider_hosts, {}, {})
        if view.id == route.id
    )
