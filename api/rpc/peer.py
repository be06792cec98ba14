"""The unary methods of `PeerService`, for the plaintext port of a lone node and for the mTLS port of a member."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Protocol

import grpc
from google.protobuf.message import Message

from api.errors import to_iarnet_error
from api.rpc.listener import read_source_address
from api.rpc.peer_calls import CallDispatcher
from iarnet.errors import Unauthorized
from iarnet.models.network import NodeInfo
from iarnet.network.base import NodeCredentials
from iarnet.network.transport.channels import COMPRESSION_THRESHOLD_BYTES, USER_AGENT
from iarnet.network.transport.exchange_client import describe_anonymous_node
from iarnet.network.transport.listener import admit_caller
from iarnet.network.transport.messages import decode_node, encode_node
from iarnet.network.transport.status import abort_with_error, encode_error
from iarnet.rpc.peer_pb2 import (
    ExchangeRequest,
    ExchangeResponse,
    ProviderCallRequest,
    ProviderCallResponse,
    ProviderExchangeRequest,
    ProviderExchangeResponse,
)

UNARY_METHODS = ("ExchangePeers", "ExchangeProviders", "CallProvider")


class ExchangeResponder(Protocol):
    """Answers the two exchanges. `host` is the caller's IP address."""

    def answer_peers(self, known_peers: Sequence[str], host: str) -> Sequence[str]:
        """Learn the caller's addresses, which are not validated, and return this node's."""

    def answer_providers(self, caller: NodeInfo, host: str) -> NodeInfo:
        """Note the caller's description, and return this node's."""


class PeerServicer:
    """With `credentials`, callers must be admitted members. Without `dispatcher`, `CallProvider` is refused."""

    def __init__(
        self,
        responder: ExchangeResponder,
        credentials: NodeCredentials | None = None,
        dispatcher: CallDispatcher | None = None,
    ) -> None:
        self._responder = responder
        self._credentials = credentials
        self._dispatcher = dispatcher

    def create_handlers(self) -> dict[str, grpc.RpcMethodHandler]:
        """Return the handlers by method name."""
        handlers = (
            self._create_handler(self._exchange_peers, ExchangeRequest),
            self._create_handler(self._exchange_providers, ProviderExchangeRequest),
            self._create_handler(self._call_provider, ProviderCallRequest),
        )
        return dict(zip(UNARY_METHODS, handlers, strict=True))

    def _create_handler(
        self, method: Callable[[Any, grpc.aio.ServicerContext], Awaitable[Message]], request_type: type[Message]
    ) -> grpc.RpcMethodHandler:
        async def handle(request: Message, context: grpc.aio.ServicerContext) -> bytes:
            try:
                if self._credentials:
                    admit_caller(context, self._credentials)
                response = (await method(request, context)).SerializeToString()
            except Exception as error:
                await abort_with_error(context, to_iarnet_error(error))
            if len(response) >= COMPRESSION_THRESHOLD_BYTES and _accepts_gzip(context):
                context.set_compression(grpc.Compression.Gzip)
                # The algorithm is announced in the initial metadata.
                await context.send_initial_metadata(())
            return response

        return grpc.unary_unary_rpc_method_handler(handle, request_type.FromString)

    async def _exchange_peers(self, request: ExchangeRequest, context: grpc.aio.ServicerContext) -> ExchangeResponse:
        return ExchangeResponse(
            known_peers=self._responder.answer_peers(request.known_peers, read_source_address(context))
        )

    async def _exchange_providers(
        self, request: ProviderExchangeRequest, context: grpc.aio.ServicerContext
    ) -> ProviderExchangeResponse:
        host = read_source_address(context)
        caller = decode_node(request, describe_anonymous_node(host))
        return encode_node(self._responder.answer_providers(caller, host), ProviderExchangeResponse)

    async def _call_provider(
        self, request: ProviderCallRequest, context: grpc.aio.ServicerContext
    ) -> ProviderCallResponse:
        try:
            response = await self._dispatch(request, context)
        except Exception as failure:
            error = encode_error(to_iarnet_error(failure))
            text = f"{error.code}: {error.message} {error.hint}"
            return ProviderCallResponse(success=False, error=text, error_details=error)
        return ProviderCallResponse(success=True, response=response)

    async def _dispatch(self, request: ProviderCallRequest, context: grpc.aio.ServicerContext) -> bytes:
        if self._dispatcher is None:
            hint = "Run `iarnet network create` on this node, join the caller to that network, and call over mTLS."
            raise Unauthorized(
                "Only members of this node's network may call its providers.", where="caller", hint=hint
            )
        return await self._dispatcher.run_call(request, context)


def _accepts_gzip(context: grpc.aio.ServicerContext) -> bool:
    """Return whether the caller is a node. gRPC hides `grpc-accept-encoding`, and Go clients lack gzip by default."""
    return str(dict(context.invocation_metadata()).get("user-agent", "")).startswith(USER_AGENT)
