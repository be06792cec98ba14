"""`DiscoveryService` and `GatewayService`: the service registry over gRPC."""

import json
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing
from typing import Any, TypeVar

from google.protobuf.empty_pb2 import Empty
from google.protobuf.json_format import MessageToDict, ParseDict
from pydantic import TypeAdapter, ValidationError

from api.rpc.project_calls import RpcCaller
from iarnet.errors import InvalidInput
from iarnet.models.access import Action, Resource
from iarnet.models.service_registry import (
    ServiceConfig,
    ServiceConfigUpdate,
    ServiceEntry,
    ServiceId,
    ServiceName,
    ServiceSpec,
)
from iarnet.rpc import services_pb2 as pb
from iarnet.traffic.service_registry.targets import ServiceRequest

T = TypeVar("T")

DISCOVERY_SERVICE = pb.DESCRIPTOR.services_by_name["DiscoveryService"]
GATEWAY_SERVICE = pb.DESCRIPTOR.services_by_name["GatewayService"]
_ACTIONS: dict[str, Action] = {
    "DiscoveryService/ListServices": "service.read",
    "DiscoveryService/GetService": "service.read",
    "DiscoveryService/WatchServices": "service.read",
    "DiscoveryService/RegisterService": "service.register",
    "DiscoveryService/RenewService": "service.renew",
    "DiscoveryService/DeregisterService": "service.register",
    "DiscoveryService/GetConfig": "service_config.read",
    "DiscoveryService/WatchConfig": "service_config.read",
    "DiscoveryService/SetConfig": "service_config.write",
    "GatewayService/Call": "service.call",
}
SERVICE_PERMISSIONS = {
    f"/{pb.DESCRIPTOR.package}.{method}": (action, Resource(kind="service")) for method, action in _ACTIONS.items()
}

_NAME: TypeAdapter[str] = TypeAdapter(ServiceName)
_SPEC = TypeAdapter(ServiceSpec)
_UPDATE = TypeAdapter(ServiceConfigUpdate)


class DiscoveryServicer:
    """The methods of `DiscoveryService`."""

    async def ListServices(self, request: pb.ListServicesRequest, caller: RpcCaller) -> pb.ListServicesResponse:
        """Return the services of the selected project, or of all that the caller may read."""
        projects = await caller.list_projects(request.project)
        return _encode_list(await caller.context.services.list_services(projects), request.name)

    async def GetService(self, request: pb.ServiceReference, caller: RpcCaller) -> pb.Service:
        """Return one service."""
        service = await _enter_service(caller, request.project, request.name)
        return _encode_service(await caller.context.services.get_service(service))

    async def WatchServices(
        self, request: pb.ListServicesRequest, caller: RpcCaller
    ) -> AsyncIterator[pb.ListServicesResponse]:
        """Yield the list, and yield it again after every change of a selected service."""
        projects = await caller.list_projects(request.project)
        async with aclosing(caller.context.services.watch_services(projects, request.name)) as lists:
            async for services in lists:
                yield _encode_list(services, request.name)

    async def RegisterService(self, request: pb.RegisterServiceRequest, caller: RpcCaller) -> pb.Service:
        """Create or replace an external service."""
        service = await _enter_service(caller, request.project, request.name)
        try:
            fields = MessageToDict(request.spec, preserving_proto_field_name=True)
        except ValueError:
            raise InvalidInput("`spec` has a number that is not finite.", where="spec", hint="Correct it.") from None
        allows_private = caller.principal.is_allowed("service.register_private")
        spec = _validate(_SPEC, fields, "spec")
        return _encode_service(await caller.context.services.register(service, spec, allows_private=allows_private))

    async def RenewService(self, request: pb.ServiceReference, caller: RpcCaller) -> pb.Service:
        """Start an external service's TTL again."""
        service = await _enter_service(caller, request.project, request.name)
        return _encode_service(await caller.context.services.renew(service))

    async def DeregisterService(self, request: pb.ServiceReference, caller: RpcCaller) -> Empty:
        """Delete an external service."""
        await caller.context.services.deregister(await _enter_service(caller, request.project, request.name))
        return Empty()

    async def GetConfig(self, request: pb.ServiceConfigRequest, caller: RpcCaller) -> pb.ServiceConfig:
        """Return one version of a service's configuration."""
        service = await _enter_service(caller, request.project, request.name)
        version = request.version if request.HasField("version") else None
        return _encode_config(await caller.context.services.get_config(service, version))

    async def WatchConfig(
        self, request: pb.ServiceConfigRequest, caller: RpcCaller
    ) -> AsyncIterator[pb.ServiceConfig]:
        """Yield the versions of a service's configuration as they are stored."""
        service = await _enter_service(caller, request.project, request.name)
        known = request.version if request.HasField("version") else None
        async with aclosing(caller.context.services.watch_config(service, known)) as configs:
            async for config in configs:
                yield _encode_config(config)

    async def SetConfig(self, request: pb.SetServiceConfigRequest, caller: RpcCaller) -> pb.ServiceConfig:
        """Store a new version of a service's configuration."""
        service = await _enter_service(caller, request.project, request.name)
        try:
            values = json.loads(request.values_json)
        except (ValueError, RecursionError):
            raise InvalidInput(
                "`values_json` is not JSON.", where="values_json", hint="Send a JSON object."
            ) from None
        expected = request.expected_version if request.HasField("expected_version") else None
        update = _validate(_UPDATE, {"values": values, "expected_version": expected}, "")
        return _encode_config(await caller.context.services.set_config(service, update, caller.principal.name))


class GatewayServicer:
    """The methods of `GatewayService`."""

    async def Call(self, request: pb.CallServiceRequest, caller: RpcCaller) -> pb.CallServiceResponse:
        """Send an HTTP request to a service, and return its response."""
        service = await _enter_service(caller, request.project, request.service)
        outgoing = ServiceRequest(request.method or "GET", request.path or "/", dict(request.headers), request.body)
        return pb.CallServiceResponse(**(await caller.context.services.call(service, outgoing))._asdict())


async def _enter_service(caller: RpcCaller, project: str, name: str) -> ServiceId:
    return ServiceId(await caller.enter_project(project, name), _validate(_NAME, name, "name"))


def _validate(adapter: TypeAdapter[T], value: Any, field: str) -> T:
    try:
        return adapter.validate_python(value)
    except ValidationError as error:
        problem = error.errors()[0]
        where = ".".join(str(part) for part in (field, *problem["loc"][:3]) if part != "")
        hint = "See the comments in `proto/services.proto`."
        raise InvalidInput(f"{where}: {problem['msg']}", where=where, hint=hint) from None


def _encode_list(services: Sequence[ServiceEntry], name: str) -> pb.ListServicesResponse:
    return pb.ListServicesResponse(services=[_encode_service(each) for each in services if name in ("", each.name)])


def _encode_service(entry: ServiceEntry) -> pb.Service:
    return ParseDict(entry.model_dump(mode="json", exclude_none=True), pb.Service())


def _encode_config(config: ServiceConfig) -> pb.ServiceConfig:
    fields = config.model_dump(mode="json", exclude={"values"}, exclude_none=True)
    return ParseDict(fields | {"values_json": json.dumps(config.values)}, pb.ServiceConfig())
