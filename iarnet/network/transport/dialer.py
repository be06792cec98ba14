"""`Dialer` over gRPC with mTLS. Each link has one connection, which carries all messages between its two members."""

import asyncio
import secrets
import traceback
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial

import grpc

from iarnet.errors import Forbidden, IarnetError, ProtocolMismatch, Unauthorized
from iarnet.models.network import Member
from iarnet.network.base import NodeCredentials
from iarnet.network.transport import handshake
from iarnet.network.transport.channels import PEER_SERVICE, create_unreachable_error, open_channel
from iarnet.network.transport.link import StreamLink
from iarnet.network.transport.status import decode_refusal
from iarnet.rpc.peer_pb2 import Frame

_NONCE_BYTES = 32
_JOIN_HINT = "Run `iarnet network tokens create` on an admin node, and `iarnet network join TOKEN` on that node."


class GrpcDialer:
    """Opens links with the node's current certificate. `timeout_s` limits connecting and the handshake together.

    Attributes:
        on_callback: Receives the member and the token when the other end of a link requests a callback.
    """

    def __init__(self, credentials: NodeCredentials, clock: Callable[[], datetime], timeout_s: float = 5.0) -> None:
        self.on_callback: Callable[[Member, bytes], None] = lambda _member, _token: None
        self._credentials = credentials
        self._clock = clock
        self._timeout_s = timeout_s
        self._links: dict[asyncio.Task[None], StreamLink] = {}

    async def dial(self, address: str) -> StreamLink:
        """Open a link to the member that listens on `host:port`.

        Raises:
            InvalidInput: The address is not allowed for a peer.
            NodeUnreachable: Nothing answers at the address.
            Unauthorized: The other node is no member of this network, or a certificate is revoked or not valid now.
            Forbidden: The allow and deny lists of one node exclude the other.
            Conflict: The protocol versions or the clocks differ, or the other end has this node's identity.
        """
        channel = await open_channel(address, self._credentials.tls)
        try:
            link = await self._open_link(channel, address)
        except BaseException as error:
            await channel.close()
            # A channel keeps reconnecting for as long as one of its calls is referenced, also by a traceback.
            error.__context__ = None
            traceback.clear_frames(error.__traceback__)
            raise
        link.on_callback = partial(self.on_callback, link.peer)
        task = asyncio.create_task(_run_link(link, channel))
        self._links[task] = link
        task.add_done_callback(self._links.pop)
        return link

    async def aclose(self) -> None:
        """Close all links, and wait until their queues are sent."""
        for link in self._links.values():
            link.close("the node is stopping")
        if self._links:
            await asyncio.wait(list(self._links))

    async def _open_link(self, channel: grpc.aio.Channel, address: str) -> StreamLink:
        hello = handshake.create_hello(secrets.token_bytes(_NONCE_BYTES), self._clock())
        call = channel.stream_stream(f"/{PEER_SERVICE}/Link", Frame.SerializeToString, Frame.FromString)()
        try:
            async with asyncio.timeout(self._timeout_s):
                # Reading gives the reason for a refusal. A failed write would replace that status with INTERNAL.
                if handshake.ADMITTED_HEADER in tuple(await call.initial_metadata()):
                    with suppress(asyncio.InvalidStateError, grpc.aio.AioRpcError):
                        await call.write(Frame(hello=hello))
                frame = await call.read()
        except TimeoutError:
            raise create_unreachable_error(address, f"no answer within {self._timeout_s:g} s") from None
        except grpc.aio.AioRpcError as failure:
            raise decode_refusal(failure, address) or self._explain_failure(failure, address) from None
        if not isinstance(frame, Frame) or not frame.HasField("welcome"):
            raise create_unreachable_error(address, "the handshake was not answered")
        peer = handshake.verify_welcome(frame.welcome, hello, self._credentials)
        return StreamLink(call, peer, frame.welcome.certificate)

    def _explain_failure(self, failure: grpc.aio.AioRpcError, address: str) -> IarnetError:
        """Return the cause of a failure below the handshake. gRPC reports TLS errors only as BoringSSL's text."""
        details = failure.details() or ""
        if "WRONG_VERSION_NUMBER" in details:
            message = f"The node at {address} is not a member of a network: it does not use TLS."
            return Unauthorized(message, where=address, hint=_JOIN_HINT)
        if "certificate has expired" in details or "certificate is not yet valid" in details:
            message = (
                f"The certificate of the node at {address} has expired or is not yet valid, by this node's clock."
            )
            hint = f"{handshake.CLOCK_HINT} If they agree, see `iarnet network show` on that node."
            return Unauthorized(message, where=address, hint=hint)
        if "CERTIFICATE_VERIFY_FAILED" in details or "verification" in details.lower():
            message = (
                f"The node at {address} belongs to another network: this network's CA did not issue its certificate."
            )
            return Unauthorized(
                message,
                where=address,
                hint="Check the address. If either node has missed a rotation of the CA, run `iarnet network renew` "
                f"there. To move the node here, run `iarnet network leave` on it. {_JOIN_HINT}",
            )
        if failure.code() == grpc.StatusCode.UNIMPLEMENTED:
            message = f"The node at {address} uses another protocol version: it does not serve {PEER_SERVICE}."
            return ProtocolMismatch(message, where=address, hint="Upgrade IARNet on the older of the two nodes.")
        if problem := self._find_certificate_problem():
            message = f"Cannot connect to {address} with this node's certificate: {problem.message}"
            return Unauthorized(message, where=address, hint=problem.hint)
        if "Socket closed" in details:
            # In TLS 1.3, a server rejects a certificate after the client has completed its handshake.
            details = "it closed the connection (it is stopping, or its clock makes this node's certificate invalid)"
        return create_unreachable_error(address, details)

    def _find_certificate_problem(self) -> Unauthorized | None:
        try:
            with suppress(Forbidden):
                self._credentials.admit(self._credentials.certificate)
        except Unauthorized as error:
            return error
        return None


async def _run_link(link: StreamLink, channel: grpc.aio.Channel) -> None:
    async with channel:
        await link.run(await_end=True)
