"""The unary methods of `PeerService`, for the plaintext port of a lone node and for the mTLS port of a member."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Protocol
from urllib.parse import unquote

import grpc
from google.protobuf.message import Message

from api.errors import to_iarnet_error
from iarnet.errors import IarnetError, InvalidInput, Unauthorized
from iarnet.models.network import Member, NodeInfo
from iarnet.network.base import NodeCredentials
from iarnet.network.transport.channels import COMPRESSION_THRESHOLD_BYTES, USER_AGENT
from iarnet.network.transport.exchange_client import describe_anonymous_node
from iarnet.network.transport.listener import admit_caller
from iarnet.network.transport.messages import decode_node, encode_node
from iarnet.network.transport.status import abort_with_error
from iarnet.rpc.peer_pb2 import (
    ExchangeRequest,
    ExchangeResponse,
    ProviderCallRequest,
    ProviderCallResponse,
    ProviderExchangeRequest,
    ProviderExchangeResponse,
)

UNARY_METHODS = ("ExchangePeers", "ExchangeProviders", "CallProvider")

ProviderMethod = Callable[[Member, str, bytes], Awaitable[bytes]]
"""A method of `CallProvider`. It receives the admitted caller, the provider's ID and the untrusted payload."""


class ExchangeResponder(Protocol):
    """Answers the two exchanges. `host` is the caller's IP address."""

    def answer_peers(self, known_peers: Sequence[str], host: str) -> Sequence[str]:
        """Learn the caller's addresses, which are not validated, and return this node's."""

    def answer_providers(self, caller: NodeInfo, host: str) -> NodeInfo:
        """Note the caller's description, and return this node's."""


class PeerServicer:
    """With `credentials`, every caller must be an admitted member. Without them, nobody may call a provider."""

    def __init__(
        self,
        responder: ExchangeResponder,
        credentials: NodeCredentials | None = None,
        provider_methods: Mapping[str, ProviderMethod] | None = None,
    ) -> None:
        self._responder = responder
        self._credentials = credentials
        self._provider_methods = provider_methods or {}

    def create_handlers(self) -> dict[str, grpc.RpcMethodHandler]:
        """Return the handlers by method name."""
        handlers = (
            self._create_handler(self._exchange_peers, ExchangeRequest),
            self._create_handler(self._exchange_providers, ProviderExchangeRequest),
            self._create_handler(self._call_provider, ProviderCallRequest),
        )
        return dict(zip(UNARY_METHODS, handlers, strict=True))

    def _create_handler(
        self, method: Callable[[Any, str, Member | None], Awaitable[Message]], request_type: type[Message]
    ) -> grpc.RpcMethodHandler:
        async def handle(request: Message, context: grpc.aio.ServicerContext) -> bytes:
            try:
                member = admit_caller(context, self._credentials)[0] if self._credentials else None
                response = (await method(request, _get_caller_host(context), member)).SerializeToString()
            except Exception as error:
                await abort_with_error(context, to_iarnet_error(error))
            if len(response) >= COMPRESSION_THRESHOLD_BYTES and _accepts_gzip(context):
                context.set_compression(grpc.Compression.Gzip)
                # The algorithm is announced in the initial metadata.
                await context.send_initial_metadata(())
            return response

        return grpc.unary_unary_rpc_method_handler(handle, request_type.FromString)

    async def _exchange_peers(self, request: ExchangeRequest, host: str, _: Member | None) -> ExchangeResponse:
        return ExchangeResponse(known_peers=self._responder.answer_peers(request.known_peers, host))

    async def _exchange_providers(
        self, request: ProviderExchangeRequest, host: str, _: Member | None
    ) -> ProviderExchangeResponse:
        caller = decode_node(request, describe_anonymous_node(host))
        return encode_node(self._responder.answer_providers(caller, host), ProviderExchangeResponse)

    async def _call_provider(
        self, request: ProviderCallRequest, _: str, member: Member | None
    ) -> ProviderCallResponse:
        try:
            response = await self._dispatch(request, member)
        except IarnetError as error:
            return ProviderCallResponse(success=False, error=f"{error.code}: {error.message} {error.hint}")
        return ProviderCallResponse(success=True, response=response)

    async def _dispatch(self, request: ProviderCallRequest, member: Member | None) -> bytes:
        if member is None:
            hint = "Run `iarnet network init` on this node, join the caller to that network, and call over mTLS."
            raise Unauthorized(
                "Only members of this node's network may call its providers.", where="caller", hint=hint
            )
        if request.method not in self._provider_methods:
            message = f"This release does not support the provider method {request.method[:100]!r} yet."
            raise InvalidInput(message, where="method", hint="Deploy through the API of the provider's own node.")
        return await self._provider_methods[request.method](member, request.provider_id, request.payload)


def _accepts_gzip(context: grpc.aio.ServicerContext) -> bool:
    """Return whether the caller is a node. gRPC hides `grpc-accept-encoding`, and Go clients lack gzip by default."""
    return str(dict(context.invocation_metadata()).get("user-agent", "")).startswith(USER_AGENT)


def _get_caller_host(context: grpc.aio.ServicerContext) -> str:
    """Return the IP address in gRPC's `ipv4:HOST:PORT` or `ipv6:%5BHOST%5D:PORT`."""
    return unquote(context.peer()).partition(":")[2].rpartition(":")[0].strip("[]")
