"""Rate limits and audit records of the gRPC methods that need a token."""

import inspect
from dataclasses import dataclass
from typing import Any

import grpc

from api.audit import UNRECORDED_ACTIONS, RequestAudit
from api.rate_limits import RateLimiter
from api.rpc.listener import mark_call_authenticated, read_source_address
from api.rpc.project_calls import attach_audit
from iarnet.access.audit.log import AuditLog
from iarnet.errors import IarnetError, TooManyRequests, Unauthorized
from iarnet.models.access import ANONYMOUS, Action, Principal, Resource
from iarnet.network.transport.status import abort_with_error

_HANDLER_TYPES = {
    "unary_unary": grpc.unary_unary_rpc_method_handler,
    "unary_stream": grpc.unary_stream_rpc_method_handler,
    "stream_unary": grpc.stream_unary_rpc_method_handler,
    "stream_stream": grpc.stream_stream_rpc_method_handler,
}


@dataclass(frozen=True)
class RpcCall:
    """A call before its handler runs. `permission` is None for an unknown method, whose name may be anything."""

    method: str
    principal: Principal
    permission: tuple[Action, Resource] | None


@dataclass(frozen=True)
class RpcAuditor:
    """Counts and records calls. It works inside their handlers, because an interceptor has no peer address."""

    log: AuditLog
    limiter: RateLimiter

    async def record_refusal(
        self, call: RpcCall, context: grpc.aio.ServicerContext, error: IarnetError
    ) -> IarnetError:
        """Count and record a refused call. Return `error`, or `TooManyRequests` beyond a limit."""
        audit = self._create_audit(call, context)
        try:
            if isinstance(error, Unauthorized):
                self.limiter.admit_failed_authentication(audit.source)
            else:
                self.limiter.admit_request(call.principal, audit.source)
        except TooManyRequests as exceeded:
            error = exceeded
        audit.error = error.code
        await audit.finish()
        return error

    def wrap_handler(self, call: RpcCall, handler: grpc.RpcMethodHandler) -> grpc.RpcMethodHandler:
        """Return a handler that counts an authorized call, and records it unless it only reads."""
        kind = next(kind for kind in _HANDLER_TYPES if getattr(handler, kind))

        async def respond(request: Any, context: grpc.aio.ServicerContext) -> Any:
            mark_call_authenticated(context)
            audit = self._create_audit(call, context)
            try:
                self.limiter.admit_request(call.principal, audit.source)
                if not (audit.action.endswith(".read") or audit.action in UNRECORDED_ACTIONS):
                    await audit.begin_change()
            except IarnetError as error:
                audit.error = error.code
                await audit.finish()
                await abort_with_error(context, error)
            attach_audit(audit)
            try:
                return await _run_handler(getattr(handler, kind)(request, context), context)
            except BaseException as error:
                audit.error = getattr(context.code(), "name", type(error).__name__)
                raise
            finally:
                await audit.finish()

        return _HANDLER_TYPES[kind](respond, handler.request_deserializer, handler.response_serializer)

    def _create_audit(self, call: RpcCall, context: grpc.aio.ServicerContext) -> RequestAudit:
        audit = RequestAudit(self.log, source=read_source_address(context), actor=call.principal.name)
        audit.details["operation"] = f"gRPC {call.method}" if call.permission else "gRPC"
        if call.permission and call.principal is not ANONYMOUS:
            audit.describe(*call.permission)
        return audit


async def _run_handler(result: Any, context: grpc.aio.ServicerContext) -> Any:
    if inspect.isasyncgen(result):
        async for response in result:
            await context.write(response)
        return None
    return await result if inspect.isawaitable(result) else result
