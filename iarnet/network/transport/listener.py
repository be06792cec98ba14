"""The server side of a member's peer port: mTLS, admission of every call, and incoming links."""

import asyncio
import ssl
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from datetime import datetime
from functools import partial

import grpc
import structlog

from iarnet.errors import Conflict, IarnetError, InvalidInput, Unauthorized
from iarnet.models.network import Member
from iarnet.network.base import NodeCredentials, TlsIdentity
from iarnet.network.transport import handshake
from iarnet.network.transport.channels import CONNECTION_OPTIONS, PEER_SERVICE_NAMES
from iarnet.network.transport.link import StreamLink
from iarnet.network.transport.server_limits import RequestReader, create_connection_limits
from iarnet.network.transport.status import abort_with_error
from iarnet.rpc.peer_pb2 import Frame

MAX_LINKS_PER_MEMBER = 8
"""A member needs one link. The others allow for half-open links that keepalives have not closed yet."""

_HELLO_TIMEOUT_S = 10.0
_SERVER_OPTIONS = (
    *CONNECTION_OPTIONS,
    # With SO_REUSEPORT, two nodes could bind the same port and each receive some of the calls.
    ("grpc.so_reuseport", 0),
    # Above a member's limits for calls and streams, so that it gets an error instead of waiting.
    ("grpc.max_concurrent_streams", 640),
    # A revoked member can still complete TLS, but it cannot keep a call open, and so loses the connection.
    ("grpc.max_connection_idle_ms", 10_000),
)
log = structlog.get_logger()


def create_member_server(
    credentials: NodeCredentials,
    serve_link: Callable[[StreamLink], Awaitable[None]],
    clock: Callable[[], datetime],
    methods: Mapping[str, grpc.RpcMethodHandler] | None = None,
) -> grpc.aio.Server:
    """Create a member's server. The caller binds a port with `create_server_credentials` and starts it.

    Args:
        credentials: Decides who is admitted.
        serve_link: Uses an incoming link, which is closed when it returns.
        clock: Returns the current time.
        methods: Further methods of the peer service, as for `create_call_server`.
    """
    acceptor = _LinkAcceptor(credentials, serve_link, clock)
    link = grpc.stream_stream_rpc_method_handler(acceptor.accept, Frame.FromString, Frame.SerializeToString)
    return create_call_server(credentials, {"Link": link, **(methods or {})})


def create_call_server(credentials: NodeCredentials, methods: Mapping[str, grpc.RpcMethodHandler]) -> grpc.aio.Server:
    """Create a server for members with these methods of the peer service, by name.

    Each method must call `admit_caller`. A unary one is also checked before its request is read.
    """
    server = grpc.aio.server(options=(*_SERVER_OPTIONS, *create_connection_limits()))
    reader, admit = RequestReader(), partial(admit_caller, credentials=credentials)
    wrapped = {name: reader.wrap_handler(each, admit) for name, each in methods.items() if each.unary_unary}
    add_peer_methods(server, {**methods, **wrapped})
    return server


def add_peer_methods(server: grpc.aio.Server, methods: Mapping[str, grpc.RpcMethodHandler]) -> None:
    """Serve methods under every name of the peer service."""
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(n, methods) for n in PEER_SERVICE_NAMES])


def create_server_credentials(credentials: NodeCredentials) -> grpc.ServerCredentials:
    """Return mTLS credentials that present the node's current certificate to each new connection."""
    served = credentials.tls

    def fetch_configuration() -> grpc.ServerCertificateConfiguration | None:
        # gRPC calls this from its own threads, before every TLS handshake.
        nonlocal served
        if (current := credentials.tls) == served:
            return None
        served = current
        return _configure_certificate(current)

    initial = _configure_certificate(served)
    return grpc.dynamic_ssl_server_credentials(initial, fetch_configuration, require_client_authentication=True)


def admit_caller(context: grpc.aio.ServicerContext, credentials: NodeCredentials) -> tuple[Member, bytes]:
    """Return the member that makes a call, and its certificate as DER.

    Raises:
        Unauthorized: The certificate is missing, expired or revoked.
        Forbidden: The allow and deny lists exclude the member.
    """
    presented = context.auth_context().get("x509_pem_cert")
    if not presented:
        hint = "Join the network with `iarnet network join TOKEN`."
        raise Unauthorized("The caller presented no certificate.", where="peer_listen_addr", hint=hint)
    certificate = ssl.PEM_cert_to_DER_cert(presented[0].decode())
    return credentials.admit(certificate), certificate


def _configure_certificate(identity: TlsIdentity) -> grpc.ServerCertificateConfiguration:
    return grpc.ssl_server_certificate_configuration([(identity.key, identity.certificate)], identity.authority)


class _LinkAcceptor:
    def __init__(
        self,
        credentials: NodeCredentials,
        serve_link: Callable[[StreamLink], Awaitable[None]],
        clock: Callable[[], datetime],
    ) -> None:
        self._credentials = credentials
        self._serve_link = serve_link
        self._clock = clock
        self._link_counts = Counter[str]()
        self._serving: set[asyncio.Task[None]] = set()

    async def accept(self, _: object, context: grpc.aio.ServicerContext) -> None:
        try:
            caller, certificate = admit_caller(context, self._credentials)
            await self._accept_member(context, caller, certificate)
        except IarnetError as error:
            log.debug("link refused", caller=context.peer(), reason=error.message)
            await abort_with_error(context, error)

    async def _accept_member(self, context: grpc.aio.ServicerContext, caller: Member, certificate: bytes) -> None:
        if self._link_counts[caller.id] >= MAX_LINKS_PER_MEMBER:
            message = f"{caller.name} already has {MAX_LINKS_PER_MEMBER} links to this node."
            raise Conflict(message, where=caller.name, hint="Retry after the unused links have timed out.")
        self._link_counts[caller.id] += 1
        try:
            await self._answer_hello(context, caller)
            await self._run_link(StreamLink(context, caller, certificate))
        finally:
            self._link_counts -= Counter([caller.id])

    async def _answer_hello(self, context: grpc.aio.ServicerContext, caller: Member) -> None:
        await context.send_initial_metadata((handshake.ADMITTED_HEADER,))
        try:
            frame = await asyncio.wait_for(context.read(), _HELLO_TIMEOUT_S)
        except TimeoutError:
            frame = None
        if not isinstance(frame, Frame) or not frame.HasField("hello"):
            raise InvalidInput("The link did not begin with a handshake.", where="Link", hint="Send `hello` first.")
        welcome = handshake.answer_hello(frame.hello, caller=caller, credentials=self._credentials, now=self._clock())
        await context.write(Frame(welcome=welcome))

    async def _run_link(self, link: StreamLink) -> None:
        # gRPC cancels this handler when the caller disconnects. The link's user must still get the last messages.
        task = asyncio.create_task(self._serve(link))
        self._serving.add(task)
        task.add_done_callback(self._serving.discard)
        await link.run()

    async def _serve(self, link: StreamLink) -> None:
        try:
            await self._serve_link(link)
        except Exception:
            log.exception("serving a link failed", peer=link.peer.name)
        finally:
            link.close()
