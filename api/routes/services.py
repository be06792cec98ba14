"""Routes of the service registry: listing, registering, calling, exposing and configuring services."""

import base64
import json
from collections.abc import AsyncIterator
from contextlib import aclosing
from typing import Annotated, Literal

from fastapi import Header, Query, Request
from fastapi.responses import StreamingResponse
from fastapi.sse import ServerSentEvent
from pydantic import Field, JsonValue

from api.audit import get_request_audit
from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.streaming.sse import sse_openapi_responses, sse_response
from iarnet.errors import (
    AlreadyExists,
    Conflict,
    GatewayUnavailable,
    InvalidInput,
    InvalidUrl,
    NotFound,
    PortTaken,
    ServiceError,
    ServiceTimeout,
    ServiceUnavailable,
)
from iarnet.models.base import Value
from iarnet.models.service_registry import (
    ExternalServiceName,
    ServiceConfig,
    ServiceConfigUpdate,
    ServiceEntry,
    ServiceId,
    ServiceKind,
    ServiceName,
    ServiceSpec,
)
from iarnet.traffic.service_registry.targets import ServiceRequest

router = Router(prefix="/api/v1/services", tags=["services"])

_MAX_VERSION = 2**31 - 1
_BodyEncoding = Literal["text", "base64"]


class ServiceList(Value):
    """Services, ordered by project and name."""

    services: list[ServiceEntry]


class RegisterServiceBody(ServiceSpec):
    """An external service and its name."""

    name: ExternalServiceName


class CallServiceBody(Value):
    """An HTTP request to a service. A `body` that is a string is sent as it is, and any other value as JSON."""

    service: ServiceName
    method: Literal["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"] = "GET"
    path: str = Field(default="/", description="The path and the query.", examples=["/v1/models?limit=10"])
    headers: dict[str, str] = {}
    body: JsonValue = None
    encoding: _BodyEncoding = Field(default="text", description="The encoding of a `body` that is a string.")


class ServiceCallResult(Value):
    """A service's HTTP response. A body that is not UTF-8 is encoded as Base64."""

    status: int = Field(examples=[200])
    headers: dict[str, str]
    body: str
    encoding: _BodyEncoding


class ServiceKey(Value):
    """A service's direct URL, and the value of the header `X-IARNet-Key`, which is shown only once."""

    url: str = Field(examples=["http://127.0.0.1:8090/default/billing/"])
    key: str


class ServiceConfigList(Value):
    """The kept versions of a service's configuration, newest first."""

    versions: list[ServiceConfig]


@router.get(
    "",
    operation_id="listServices",
    summary="List services",
    responses=error_responses(NotFound),
    dependencies=[require("service.read", "service")],
)
async def list_services(
    context: ContextDep, projects: VisibleProjectsDep, kind: ServiceKind | None = None
) -> ServiceList:
    """Return components that have a port, resources that have a server, and external services."""
    found = await context.services.list_services(projects)
    return ServiceList(services=[each for each in found if kind in (None, each.kind)])


@router.post(
    "",
    operation_id="registerService",
    summary="Register an external service",
    responses=error_responses(NotFound, InvalidUrl, Conflict, GatewayUnavailable),
    dependencies=[require("service.register", "service")],
)
async def register_service(
    body: RegisterServiceBody, request: Request, context: ContextDep, project: ProjectDep, principal: PrincipalDep
) -> ServiceEntry:
    """Create or replace an external service, and return it after its first health check.

    An endpoint on the node's machine, or in a private network that is not in `service_gateway.allowed_networks`,
    needs the permission `service.register_private`.
    """
    get_request_audit(request).target = body.name
    spec = ServiceSpec(**{name: value for name, value in body if name != "name"})
    allows_private = principal.is_allowed("service.register_private")
    return await context.services.register(ServiceId(project, body.name), spec, allows_private=allows_private)


@router.post(
    "/call",
    operation_id="callService",
    summary="Call a service",
    responses=error_responses(
        NotFound, InvalidUrl, Conflict, ServiceError, ServiceUnavailable, GatewayUnavailable, ServiceTimeout
    ),
    dependencies=[require("service.call", "service")],
)
async def call_service(
    body: CallServiceBody, request: Request, context: ContextDep, project: ProjectDep
) -> ServiceCallResult:
    """Send an HTTP request to a healthy endpoint, and return its response, whatever its status.

    Redirects are not followed. The response may have at most 3 MiB.
    """
    get_request_audit(request).target = body.service
    status, headers, content = await context.services.call(ServiceId(project, body.service), _build_request(body))
    try:
        return ServiceCallResult(status=status, headers=headers, body=content.decode(), encoding="text")
    except UnicodeDecodeError:
        return ServiceCallResult(
            status=status, headers=headers, body=base64.b64encode(content).decode(), encoding="base64"
        )


@router.get(
    "/{service}",
    operation_id="getService",
    summary="Get a service",
    responses=error_responses(NotFound),
    dependencies=[require("service.read", "service")],
)
async def get_service(service: ServiceName, context: ContextDep, project: ProjectDep) -> ServiceEntry:
    """Return a service with the health of its endpoints."""
    return await context.services.get_service(ServiceId(project, service))


@router.delete(
    "/{service}",
    operation_id="deregisterService",
    summary="Remove an external service",
    status_code=204,
    responses=error_responses(NotFound, Conflict, GatewayUnavailable),
    dependencies=[require("service.register", "service")],
)
async def deregister_service(service: ServiceName, context: ContextDep, project: ProjectDep) -> None:
    """Delete an external service's registration, configuration and key."""
    await context.services.deregister(ServiceId(project, service))


@router.post(
    "/{service}/renew",
    operation_id="renewService",
    summary="Renew an external service",
    responses=error_responses(NotFound, Conflict, GatewayUnavailable),
    dependencies=[require("service.renew", "service")],
)
async def renew_service(service: ServiceName, context: ContextDep, project: ProjectDep) -> ServiceEntry:
    """Start the service's TTL again, also after it has expired."""
    return await context.services.renew(ServiceId(project, service))


@router.post(
    "/{service}/key",
    operation_id="exposeService",
    summary="Expose a service for direct calls",
    responses=error_responses(NotFound, AlreadyExists, Conflict, PortTaken, GatewayUnavailable),
    dependencies=[require("service.expose", "service")],
)
async def expose_service(
    service: ServiceName,
    context: ContextDep,
    project: ProjectDep,
    rotate: Annotated[bool, Query(description="Replace the key that the service has.")] = False,
) -> ServiceKey:
    """Create a key with which clients call the service at the gateway's own address, without the API."""
    return ServiceKey(**(await context.services.expose(ServiceId(project, service), rotate=rotate))._asdict())


@router.delete(
    "/{service}/key",
    operation_id="unexposeService",
    summary="Stop direct calls to a service",
    status_code=204,
    responses=error_responses(NotFound, GatewayUnavailable),
    dependencies=[require("service.expose", "service")],
)
async def unexpose_service(service: ServiceName, context: ContextDep, project: ProjectDep) -> None:
    """Delete the service's key."""
    await context.services.unexpose(ServiceId(project, service))


@router.get(
    "/{service}/config",
    operation_id="getServiceConfig",
    summary="Get or watch a service's configuration",
    response_model=ServiceConfig,
    responses=error_responses(NotFound) | sse_openapi_responses({"config": ServiceConfig}, json_model=ServiceConfig),
    dependencies=[require("service_config.read", "service")],
)
async def get_service_config(
    service: ServiceName,
    context: ContextDep,
    project: ProjectDep,
    *,
    version: Annotated[int | None, Query(ge=0, le=_MAX_VERSION)] = None,
    follow: bool = False,
    last_event_id: Annotated[str | None, Header(pattern=r"^\d{1,9}$")] = None,
) -> ServiceConfig | StreamingResponse:
    """Return the newest version of the configuration, or the given `version`.

    With `follow`, stream the newest version and every later one. `version` or the `Last-Event-ID` header then names
    the one that the client has, and the stream starts after it.
    """
    id = ServiceId(project, service)
    config = await context.services.get_config(id, None if follow else version)
    return (
        sse_response(_follow_config(context, id, int(last_event_id) if last_event_id else version))
        if follow
        else config
    )


@router.put(
    "/{service}/config",
    operation_id="setServiceConfig",
    summary="Set a service's configuration",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("service_config.write", "service")],
)
async def set_service_config(
    service: ServiceName, body: ServiceConfigUpdate, context: ContextDep, project: ProjectDep, principal: PrincipalDep
) -> ServiceConfig:
    """Store the values as the next version, unless the newest one has them. They are not encrypted."""
    return await context.services.set_config(ServiceId(project, service), body, principal.name)


@router.get(
    "/{service}/config/versions",
    operation_id="listServiceConfigs",
    summary="List the versions of a service's configuration",
    responses=error_responses(NotFound),
    dependencies=[require("service_config.read", "service")],
)
async def list_service_configs(service: ServiceName, context: ContextDep, project: ProjectDep) -> ServiceConfigList:
    """Return the last 100 versions."""
    return ServiceConfigList(versions=await context.services.list_configs(ServiceId(project, service)))


def _build_request(call: CallServiceBody) -> ServiceRequest:
    headers, body = call.headers, call.body
    try:
        if call.encoding == "base64":
            content = base64.b64decode(body, validate=True)  # type: ignore[arg-type]
        elif body is None or isinstance(body, str):
            content = (body or "").encode()
        else:
            content = json.dumps(body, allow_nan=False).encode()
            if "content-type" not in map(str.lower, headers):
                headers = headers | {"content-type": "application/json"}
    except (TypeError, ValueError):
        hint = "Send text, JSON with finite numbers, or a Base64 string with `encoding: base64`."
        raise InvalidInput(
            f"The body is not valid for the encoding {call.encoding}.", where="body", hint=hint
        ) from None
    return ServiceRequest(call.method, call.path, headers, content)


async def _follow_config(
    context: ApiContext, service: ServiceId, known: int | None
) -> AsyncIterator[ServerSentEvent]:
    async with aclosing(context.services.watch_config(service, known)) as configs:
        async for config in configs:
            yield ServerSentEvent(event="config", id=str(config.version), data=config)
