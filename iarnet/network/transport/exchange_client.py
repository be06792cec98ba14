"""The calling side of the plaintext exchange, with one pooled connection per peer."""

import time
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import grpc
from google.protobuf.message import Message

from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.models.network import NodeInfo
from iarnet.network.transport.channels import choose_compression, create_unreachable_error, open_channel
from iarnet.network.transport.messages import decode_node, encode_node
from iarnet.network.transport.status import decode_refusal
from iarnet.rpc.peer_pb2 import ExchangeRequest, ExchangeResponse, ProviderExchangeRequest, ProviderExchangeResponse

# Servers that were compiled from the specification alone have no versioned name.
_SERVICE_NAMES = ("PeerService", "peer.PeerService")


@dataclass(frozen=True)
class ExchangeResult:
    """A peer's answers. `info.address` is the address that was called, and `known_peers` is not validated."""

    info: NodeInfo
    known_peers: Sequence[str]
    rtt_s: float


class ExchangeClient:
    """Calls `ExchangeProviders` and `ExchangePeers`. A connection is kept until it fails or is closed."""

    def __init__(self, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._channels: dict[str, grpc.aio.Channel] = {}

    async def exchange(
        self, address: str, own: NodeInfo, known_peers: Sequence[str], *, allow_loopback: bool = True
    ) -> ExchangeResult:
        """Swap providers and addresses with the node at `host:port`.

        Raises:
            InvalidInput: The address or the answer is invalid.
            NodeUnreachable: No node answers in plaintext.
        """
        channel = self._channels.get(address)
        if channel is None:
            opened = await open_channel(address, None, allow_loopback=allow_loopback)
            channel = self._channels.setdefault(address, opened)
        for service in _SERVICE_NAMES:
            try:
                return await self._call_service(channel, service, address, own, known_peers)
            except grpc.aio.AioRpcError as failure:
                error = decode_refusal(failure, address) or _explain_failure(failure, address)
                if failure.code() != grpc.StatusCode.UNIMPLEMENTED:
                    break
        self.disconnect(address)
        raise error

    def disconnect(self, address: str) -> None:
        """Drop the connection to an address. It closes when its last call has finished."""
        self._channels.pop(address, None)

    async def aclose(self) -> None:
        """Close all connections."""
        while self._channels:
            await self._channels.popitem()[1].close()

    async def _call_service(
        self, channel: grpc.aio.Channel, service: str, address: str, own: NodeInfo, known_peers: Sequence[str]
    ) -> ExchangeResult:
        request = encode_node(own, ProviderExchangeRequest)
        described = await self._call(channel, f"/{service}/ExchangeProviders", request, ProviderExchangeResponse)
        # The second call is timed, because the first may include connecting.
        started_at = time.monotonic()
        addresses = ExchangeRequest(known_peers=known_peers)
        listed = await self._call(channel, f"/{service}/ExchangePeers", addresses, ExchangeResponse)
        rtt_s = time.monotonic() - started_at
        if described is None or listed is None:
            raise create_unreachable_error(address, "its answer is not a message of the peer service")
        info = decode_node(described, describe_anonymous_node(address))
        return ExchangeResult(info.model_copy(update={"address": address}), listed.known_peers, rtt_s)

    async def _call(self, channel: grpc.aio.Channel, method: str, request: Message, response: type[Message]) -> Any:
        call = channel.unary_unary(method, type(request).SerializeToString, response.FromString)
        return await call(request, timeout=self._timeout_s, compression=choose_compression(request.ByteSize()))


def describe_anonymous_node(location: str) -> NodeInfo:
    """Return a stable description for a node that sends only the core fields, from its address or host."""
    return NodeInfo(id=str(uuid.uuid5(uuid.NAMESPACE_URL, f"grpc://{location}")), name=location)


def _explain_failure(failure: grpc.aio.AioRpcError, address: str) -> IarnetError:
    details = failure.details() or failure.code().name
    if "Socket closed" in details or "reset by peer" in details:
        return NodeUnreachable(
            f"The node at {address} closed the plaintext connection. A member of a network accepts only members, "
            "and a node with `tls` or `grpc.tls` enabled accepts peers only after it has joined a network.",
            where=address,
            hint="Run `iarnet network tokens create` on an admin node of its network, "
            "and `iarnet network join TOKEN` here. "
            "If it has no network, run `iarnet network create` there.",
        )
    return create_unreachable_error(address, details)
