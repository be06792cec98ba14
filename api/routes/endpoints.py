"""Routes that list the gateway's endpoints and manage weights and external endpoints."""

import re
from collections.abc import Sequence
from functools import partial
from typing import Annotated

from fastapi import Query

from api.deps import ContextDep, WriteLockDep
from api.errors import error_responses
from api.permissions import AccessDep, PrincipalDep, require
from api.router import Router
from api.routes.gateway_updates import (
    GATEWAY_WRITE_ERRORS,
    AppFilterQuery,
    ListedAppsDep,
    apply_to_gateway,
    require_gateway,
)
from api.schemas.requests import CreateEndpointBody, EndpointBody
from api.validation.routes import (
    authorize_external_address,
    check_external_address,
    load_components,
)
from api.views.traffic import EXTERNAL_ENDPOINT_PREFIX, EndpointView, build_endpoint_views
from iarnet.errors import (
    AlreadyExists,
    Conflict,
    GatewayError,
    InvalidComponent,
    NotFound,
)
from iarnet.models.base import PlainText, Value
from iarnet.models.project import is_visible
from iarnet.models.traffic import Endpoint, EndpointLoad
from iarnet.planning.desired_state import join_component_name
from iarnet.store.base import Store
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.validation import require_component

router = Router(prefix="/api/v1/communication", tags=["communication"])


class EndpointList(Value):
    """List of endpoints. `problem` explains why load figures are missing."""

    endpoints: list[EndpointView]
    problem: str = ""


@router.get(
    "/endpoints",
    operation_id="listEndpoints",
    summary="List endpoints",
    responses=error_responses(NotFound),
    dependencies=[require("traffic.read", "endpoint")],
)
async def list_endpoints(context: ContextDep, apps: ListedAppsDep, app: AppFilterQuery = None) -> EndpointList:
    """Return the gateway's endpoints with their health and load."""
    traffic = context.store.traffic
    loads, problem = await _fetch_loads(context.gateway)
    services = [each for each in await traffic.list_services(app) if is_visible(each.app, apps)]
    endpoints = [each for each in await traffic.list_endpoints(app) if is_visible(each.app, apps)]
    unmeasured = {each.provider_id for each in endpoints if each.instance not in loads}
    if clusters := sorted(unmeasured & {service.provider_id for service in services if service.is_native}):
        problem = problem or f"The Kubernetes Services on {', '.join(clusters)} do not report load or health."
    found = build_endpoint_views(endpoints, services, loads)
    return EndpointList(endpoints=found, problem=problem)


@router.post(
    "/endpoints",
    operation_id="addEndpoint",
    summary="Add an external endpoint",
    status_code=201,
    responses=error_responses(*GATEWAY_WRITE_ERRORS, AlreadyExists, InvalidComponent),
    dependencies=[require("traffic.write", "endpoint")],
)
async def add_endpoint(
    body: CreateEndpointBody,
    context: ContextDep,
    access: AccessDep,
    principal: PrincipalDep,
    write_lock: WriteLockDep,
) -> EndpointView:
    """Add an external server to a component's load balancing.

    The server must listen on the component's ports. It receives traffic until it is removed or the component is
    stopped.
    """
    await access.authorize("app", body.app)
    traffic = context.store.traffic
    require_component(await load_components(context.store, body.app), body.component, "component")
    services = await traffic.list_services()
    check_external_address(body.address, services, body.app, context.network_pool)
    authorize_external_address(principal, body.address)
    endpoints = await _build_external_endpoints(context.store, body)
    # The application `a` with the component `b-c` gives the same name as `a-b` with `c`.
    if endpoints[0].instance in {e.instance for e in await traffic.list_endpoints()}:
        hint = f"To change its weight, use PUT /api/v1/communication/endpoints/{endpoints[0].instance}."
        raise AlreadyExists(f"Endpoint {body.address} already exists.", where=endpoints[0].instance, hint=hint)
    undo = partial(traffic.delete_endpoint, endpoints[0].instance)
    await apply_to_gateway(context, body.app, partial(_put_all, traffic, endpoints), undo)
    return build_endpoint_views(endpoints, services, {})[0]


@router.put(
    "/endpoints/{instance}",
    operation_id="changeEndpoint",
    summary="Update an endpoint",
    responses=error_responses(*GATEWAY_WRITE_ERRORS),
    dependencies=[require("traffic.write", "endpoint")],
)
async def update_endpoint(
    instance: PlainText, body: EndpointBody, context: ContextDep, write_lock: WriteLockDep
) -> EndpointView:
    """Set an endpoint's load-balancing weight."""
    traffic = context.store.traffic
    before = (await _find_endpoints(traffic, instance))[0]
    write, undo = (partial(traffic.set_endpoint_weight, instance, w) for w in (body.weight, before.weight))
    await apply_to_gateway(context, before.app, write, undo)
    return build_endpoint_views(
        await _find_endpoints(traffic, instance), await traffic.list_services(before.app), {}
    )[0]


@router.delete(
    "/endpoints/{instance}",
    operation_id="removeEndpoint",
    summary="Remove an external endpoint",
    status_code=204,
    responses=error_responses(*GATEWAY_WRITE_ERRORS),
    dependencies=[require("traffic.write", "endpoint")],
)
async def remove_endpoint(
    instance: PlainText,
    context: ContextDep,
    within_s: Annotated[float, Query(ge=0, le=30, description="Drain timeout in seconds.")] = 10,
) -> None:
    """Drain an external endpoint, then delete it."""
    traffic = context.store.traffic
    found = (await _find_endpoints(traffic, instance))[0]
    if not instance.startswith(EXTERNAL_ENDPOINT_PREFIX):
        hint = f"Scale, stop or deploy {found.app!r} instead."
        raise Conflict(
            f"Endpoint {instance!r} is managed by the deployment and can't be removed by hand.",
            where=instance,
            hint=hint,
        )
    write, undo = (partial(traffic.set_endpoint_state, instance, state) for state in ("draining", found.state))
    await apply_to_gateway(context, found.app, write, undo)
    await require_gateway(context).drain_endpoint(instance, within_s)


async def _fetch_loads(gateway: Gateway | None) -> tuple[dict[str, EndpointLoad], str]:
    if gateway is None:
        return {}, "The gateway is disabled on this node."
    try:
        return {load.instance: load for load in await gateway.endpoint_loads()}, ""
    except GatewayError as error:
        return {}, error.message


async def _build_external_endpoints(store: Store, body: CreateEndpointBody) -> list[Endpoint]:
    """Return one endpoint per provider that serves the component, so that every gateway uses the server."""
    services = await store.traffic.list_services(body.app)
    providers = sorted({s.provider_id for s in services if s.component == body.component})
    if not providers:
        hint = "Deploy it first. A component that bypasses the gateway can't have external endpoints."
        raise Conflict(f"Component {body.component!r} is not served by the gateway.", where="component", hint=hint)
    if any(s.backends and body.component in s.served_by for s in services):
        message = f"Component {body.component!r} belongs to a replicated resource, so only its members can serve it."
        raise Conflict(message, where="component", hint="Register the server as an external resource instead.")
    digits = re.sub(r"[^0-9a-f]+", "-", body.address.exploded)
    return [
        Endpoint(
            **body.model_dump(include={"app", "component", "weight"}),
            instance=f"{EXTERNAL_ENDPOINT_PREFIX}{join_component_name(body.app, body.component)}-{digits}",
            provider_id=provider_id,
            address=str(body.address),
        )
        for provider_id in providers
    ]


async def _put_all(traffic: TrafficRepository, endpoints: Sequence[Endpoint]) -> None:
    for endpoint in endpoints:
        await traffic.put_endpoint(endpoint)


async def _find_endpoints(traffic: TrafficRepository, instance: str) -> list[Endpoint]:
    found = [e for e in await traffic.list_endpoints() if e.instance == instance]
    if not found:
        hint = "List endpoints with `iarnet services endpoints`."
        raise NotFound(f"Endpoint {instance!r} not found.", where=instance, hint=hint)
    return found
