"""Temporal's gRPC API for administrators. It checks their keys, and forwards calls through the node's client."""

from collections.abc import Awaitable, Callable
from datetime import timedelta
from functools import partial
from typing import Any

import grpc
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from pydantic.alias_generators import to_snake
from temporalio.api.operatorservice.v1 import service_pb2 as operator_service
from temporalio.api.workflowservice.v1 import service_pb2 as workflow_service
from temporalio.service import RPCError

from api.context import ApiContext
from api.errors import to_iarnet_error
from api.rpc.listener import mark_call_authenticated, read_source_address
from api.temporal.calls import TemporalCall, admit_call, audit_call, authenticate_caller
from iarnet.errors import Forbidden, ResetRefused, Unauthorized
from iarnet.network.transport.server_limits import create_connection_limits
from iarnet.network.transport.status import abort_with_error

_KEY_HINT = "Run `iarnet node temporal setup`."
# Temporal ends a long poll before the deadline, and refuses one that has none.
_MAX_TIMEOUT_S = 70.0
_OPTIONS = (("grpc.so_reuseport", 0), ("grpc.max_concurrent_streams", 100), ("grpc.max_connection_idle_ms", 300_000))


def create_grpc_proxy(context: ApiContext) -> grpc.aio.Server:
    """Create the server. The caller binds a port and starts it."""
    server = grpc.aio.server(options=(*_OPTIONS, *create_connection_limits()))
    for module, client in (
        (workflow_service, context.temporal.workflow_service),
        (operator_service, context.temporal.operator_service),
    ):
        (service,) = module.DESCRIPTOR.services_by_name.values()
        # A streaming handler checks the key before it reads the request.
        handlers = {
            method.name: grpc.stream_unary_rpc_method_handler(partial(_forward_call, context, method, send))
            for method in service.methods
            if (send := getattr(client, to_snake(method.name), None))
        }
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service.full_name, handlers)])
    return server


async def _forward_call(
    context: ApiContext,
    method: MethodDescriptor,
    send: Callable[..., Awaitable[Message]],
    _requests: object,
    call: grpc.aio.ServicerContext,
) -> bytes | None:
    key = dict(call.invocation_metadata()).get("authorization", "").removeprefix("Bearer ")
    try:
        async with audit_call(context, read_source_address(call)) as audit:
            await authenticate_caller(context, audit, key, hint=_KEY_HINT)
            mark_call_authenticated(call)
            request = GetMessageClass(method.input_type).FromString(await call.read())
            await admit_call(context, audit, _identify_call(method.name, request))
            timeout = timedelta(seconds=min(call.time_remaining() or _MAX_TIMEOUT_S, _MAX_TIMEOUT_S))
            try:
                return (await send(request, timeout=timeout)).SerializeToString()
            except RPCError as error:
                audit.error, failure = error.status.name, error
    except (Unauthorized, Forbidden, ResetRefused) as error:
        # Temporal's tools print only the message, and replace it if the status is UNAUTHENTICATED.
        await call.abort(grpc.StatusCode.PERMISSION_DENIED, f"{error.message} {error.hint}")
    except Exception as error:
        await abort_with_error(call, to_iarnet_error(error))
    details = (("grpc-status-details-bin", failure.raw_grpc_status),) if failure.raw_grpc_status else ()
    await call.abort(grpc.StatusCode[failure.status.name], failure.message, details)
    return None


def _identify_call(method: str, request: Any) -> TemporalCall:
    is_batch_reset = method == "StartBatchOperation" and request.HasField("reset_operation")
    return TemporalCall(method, getattr(request, "namespace", ""), _find_target(request), is_batch_reset)


def _find_target(request: Any) -> str:
    if operations := getattr(request, "operations", None):
        request = operations[0].start_workflow
    named = getattr(request, "workflow_execution", request)
    return next((getattr(named, key) for key in ("workflow_id", "schedule_id", "job_id") if hasattr(named, key)), "")
