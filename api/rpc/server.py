"""The gRPC server for callers without a member's certificate: authorization, health checking and reflection."""

import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any

import grpc
from google.protobuf.descriptor import ServiceDescriptor
from grpc_health.v1 import health, health_pb2_grpc
from grpc_health.v1.health_pb2 import HealthCheckResponse
from grpc_reflection.v1alpha import reflection

from api.access import Authenticator, authorize, create_undeclared_error
from api.errors import to_iarnet_error
from api.revocation import RevocationWatch
from api.rpc.audit import RpcAuditor, RpcCall
from api.rpc.peer import UNARY_METHODS
from api.rpc.project_calls import ADMISSION, Admission, ContextSource, add_project_service
from api.rpc.resources import RESOURCE_PERMISSIONS, RESOURCE_SERVICE, ResourceServicer
from api.rpc.services import (
    DISCOVERY_SERVICE,
    GATEWAY_SERVICE,
    SERVICE_PERMISSIONS,
    DiscoveryServicer,
    GatewayServicer,
)
from iarnet.access.identity.verifier import UserPrincipal
from iarnet.errors import IarnetError, Unauthorized
from iarnet.models.access import ANONYMOUS, Action, Principal, Resource
from iarnet.network.transport.channels import CONNECTION_OPTIONS, PEER_SERVICE, PEER_SERVICE_NAMES
from iarnet.network.transport.listener import add_peer_methods
from iarnet.network.transport.server_limits import RequestReader, create_connection_limits
from iarnet.network.transport.status import abort_with_error
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceServicer, add_CodeAnalysisServiceServicer_to_server

ANALYSIS_SERVICE = "CodeAnalysisService"
_NODE = Resource(kind="node")
PUBLIC_METHODS = frozenset(
    {
        # Like `/api/health`, the health check needs no token, because load balancers have none.
        f"/{health.SERVICE_NAME}/Check",
        # Peers have no token either. On this server the peer service trusts no caller, and refuses `CallProvider`.
        *(f"/{service}/{method}" for service in PEER_SERVICE_NAMES for method in UNARY_METHODS),
    }
)
REQUIRED_PERMISSIONS: dict[str, tuple[Action, Resource]] = {
    f"/{ANALYSIS_SERVICE}/AnalyzeCode": ("analysis.run", _NODE),
    f"/{health.SERVICE_NAME}/List": ("node.read", _NODE),
    f"/{health.SERVICE_NAME}/Watch": ("node.read", _NODE),
    f"/{reflection.SERVICE_NAME}/ServerReflectionInfo": ("docs.read", _NODE),
    **SERVICE_PERMISSIONS,
    **RESOURCE_PERMISSIONS,
}
"""The action and resource that each method requires. A method that is neither listed nor public is denied.

For any resource but the node, the action is needed in some project, and the method checks the one that it acts in.
"""
_PROJECT_SERVICES: tuple[tuple[ServiceDescriptor, object], ...] = (
    (RESOURCE_SERVICE, ResourceServicer()),
    (DISCOVERY_SERVICE, DiscoveryServicer()),
    (GATEWAY_SERVICE, GatewayServicer()),
)
"""The services whose methods act in a project, with their servicers; see `add_project_service`."""
# With SO_REUSEPORT, two nodes could bind the same port and each receive some of the calls.
_OPTIONS = (
    *CONNECTION_OPTIONS,
    ("grpc.so_reuseport", 0),
    ("grpc.max_concurrent_streams", 16),
    ("grpc.max_connection_idle_ms", 300_000),
)

_Continuation = Callable[[grpc.HandlerCallDetails], Awaitable[grpc.RpcMethodHandler | None]]


async def create_grpc_server(
    authenticate: Authenticator,
    analysis: CodeAnalysisServiceServicer | None,
    peer_methods: Mapping[str, grpc.RpcMethodHandler] | None = None,
    *,
    auditor: RpcAuditor | None = None,
    get_context: ContextSource | None = None,
) -> grpc.aio.Server:
    """Create a server with the given services. The caller binds a port and starts it.

    Without `auditor`, calls are neither limited nor recorded. Without `get_context`, no service acts in projects.
    """
    server = grpc.aio.server(
        interceptors=[_AuthInterceptor(authenticate, auditor)], options=(*_OPTIONS, *create_connection_limits())
    )
    services = []
    if analysis:
        add_CodeAnalysisServiceServicer_to_server(analysis, server)  # type: ignore[no-untyped-call]
        services.append(ANALYSIS_SERVICE)
    if get_context:
        for descriptor, servicer in _PROJECT_SERVICES:
            add_project_service(server, descriptor, servicer, get_context)
            services.append(descriptor.full_name)
    if peer_methods:
        add_peer_methods(server, peer_methods)
        services.append(PEER_SERVICE)
    health_servicer = health.aio.HealthServicer()
    health_pb2_grpc.add_HealthServicer_to_server(health_servicer, server)
    for service in services:
        await health_servicer.set(service, HealthCheckResponse.SERVING)
    reflection.enable_server_reflection([*services, health.SERVICE_NAME, reflection.SERVICE_NAME], server)
    return server


@asynccontextmanager
async def abort_rpc_on_error(context: grpc.aio.ServicerContext) -> AsyncIterator[None]:
    """Abort the call with a rich status if the block raises. Unexpected errors are logged as incidents."""
    try:
        yield
    except Exception as error:
        await abort_with_error(context, to_iarnet_error(error))


class _AuthInterceptor(grpc.aio.ServerInterceptor):  # type: ignore[misc]
    def __init__(self, authenticate: Authenticator, auditor: RpcAuditor | None) -> None:
        self._authenticate = authenticate
        self._auditor = auditor
        self._reader = RequestReader()

    async def intercept_service(
        self, continuation: _Continuation, handler_call_details: grpc.HandlerCallDetails
    ) -> grpc.RpcMethodHandler | None:
        method = handler_call_details.method
        handler = await continuation(handler_call_details)
        if method in PUBLIC_METHODS:
            return handler and self._reader.wrap_handler(handler)
        principal, permission = ANONYMOUS, REQUIRED_PERMISSIONS.get(method)
        try:
            principal = await self._identify_principal(handler_call_details.invocation_metadata)
            # Clients rely on UNIMPLEMENTED for unknown methods, for example to choose a reflection version.
            if handler is not None:
                _authorize_method(principal, method)
        except IarnetError as error:
            return _create_rejection(error, RpcCall(method, principal, permission), self._auditor)
        if permission:
            ADMISSION.set(Admission(principal, *permission))
        if handler and handler.response_streaming and isinstance(principal, UserPrincipal):
            handler = _end_on_revocation(handler, principal)
        if handler and self._auditor:
            return self._auditor.wrap_handler(RpcCall(method, principal, permission), handler)
        return handler

    async def _identify_principal(self, metadata: Sequence[tuple[str, str | bytes]]) -> Principal:
        header = next((str(value) for key, value in metadata if key == "authorization"), "")
        scheme, _, token = header.partition(" ")
        if scheme.lower() == "bearer" and (principal := await self._authenticate(token)):
            return principal
        hint = "Send the metadata `authorization: Bearer TOKEN` with the file `token` from the data directory."
        raise Unauthorized("Missing or invalid token.", where="authorization", hint=hint)


def _authorize_method(principal: Principal, method: str) -> None:
    if method not in REQUIRED_PERMISSIONS:
        raise create_undeclared_error(method)
    action, resource = REQUIRED_PERMISSIONS[method]
    if resource == _NODE or not principal.list_projects(action):
        authorize(principal, action, resource)


def _end_on_revocation(handler: grpc.RpcMethodHandler, principal: UserPrincipal) -> grpc.RpcMethodHandler:
    """Wrap the handler of a response stream, so that the call is aborted when its user loses access."""
    respond = handler.stream_stream or handler.unary_stream

    async def respond_while_valid(request: Any, context: grpc.aio.ServicerContext) -> None:
        watch = RevocationWatch(principal)
        try:
            with watch.guard():
                watch.start()
                if inspect.isasyncgen(responses := respond(request, context)):
                    async for response in responses:
                        await context.write(response)
                else:
                    await responses
        except IarnetError as error:
            await abort_with_error(context, error)

    create = grpc.stream_stream_rpc_method_handler if handler.stream_stream else grpc.unary_stream_rpc_method_handler
    return create(respond_while_valid, handler.request_deserializer, handler.response_serializer)


def _create_rejection(error: IarnetError, call: RpcCall, auditor: RpcAuditor | None) -> grpc.RpcMethodHandler:
    async def reject(_: object, context: grpc.aio.ServicerContext) -> None:
        await abort_with_error(context, await auditor.record_refusal(call, context, error) if auditor else error)

    # A streaming handler can reject any kind of method without waiting for a request message.
    return grpc.stream_stream_rpc_method_handler(reject)
