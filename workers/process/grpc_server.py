"""Runs the gRPC servers in the node's process.

| port | callers | services |
|---|---|---|
| `peer_listen_addr`, outside a network | anyone | the plaintext exchange, and the API's services with a token |
| `peer_listen_addr`, on a member | members, over mTLS | `PeerService` |
| `grpc.analysis_listen_addr`, if set | holders of a token | the API's services, which then are only here |

The API's services are `CodeAnalysisService` and those that act in projects.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from typing import TYPE_CHECKING, TypeVar

import structlog

from api.access import Authenticator
from api.context import ApiContext
from api.rate_limits import RateLimiter
from iarnet.access.audit.log import AuditLog
from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.config.sections import SocketAddress, TlsSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, PrerequisiteMissing
from workers.adapters.analysis import run_builtin_analysis

if TYPE_CHECKING:
    import grpc

_T = TypeVar("_T")
RpcHandlers = Mapping[str, "grpc.RpcMethodHandler"]
RequestGuards = tuple[AuditLog, RateLimiter]
OnBind = Callable[[SocketAddress | None], None]
"""Called with the bound address, or with None when the first attempt to bind fails."""

# Interval between attempts to bind a port that is in use.
_BIND_RETRY_INTERVAL_S = 1.0
# Lets calls that are finishing send their last messages.
_STOP_GRACE_S = 0.5
log = structlog.get_logger()


class LateApiContext:
    """Holds the dependencies of the API, which are complete only after the gRPC servers have started."""

    def __init__(self) -> None:
        self.context: ApiContext | None = None

    def get(self) -> ApiContext:
        """Return the dependencies. Raises `PrerequisiteMissing` until they are set."""
        if self.context is None:
            raise PrerequisiteMissing("The node is starting.", hint="Retry in a few seconds.")
        return self.context


class GrpcServers:
    """Each `serve_` method runs one server until it is cancelled. A port in use is retried until it is free.

    Raises:
        InvalidConfig: The TLS files cannot be read.
    """

    def __init__(
        self,
        settings: Settings,
        projects: ProjectPathResolver,
        authenticate: Authenticator,
        guards: RequestGuards | None = None,
        api: LateApiContext | None = None,
    ) -> None:
        self._api = api
        self._settings = settings
        self._projects = projects
        self._authenticate = authenticate
        self._guards = guards
        is_used = settings.peer_address or settings.analysis_address
        self._key_pair = read_key_pair(settings.grpc_tls) if is_used else None

    async def serve_analysis(self) -> None:
        """Serve only the API's services: on their own address, or else on the peer port."""
        if address := self._settings.analysis_address:
            await self._serve_tokens(address, "grpc.analysis_listen_addr", {}, lambda _: None, with_analysis=True)
        elif address := self._settings.peer_address:
            await self._serve_tokens(address, "peer_listen_addr", {}, lambda _: None, with_analysis=True)

    async def serve_strangers(self, address: SocketAddress, peer_methods: RpcHandlers, on_bind: OnBind) -> None:
        """Serve the peer port of a node outside a network."""
        with_analysis = self._settings.analysis_address is None
        await self._serve_tokens(address, "peer_listen_addr", peer_methods, on_bind, with_analysis=with_analysis)

    async def serve_members(
        self,
        address: SocketAddress,
        server: "grpc.aio.Server",
        credentials: "grpc.ServerCredentials",
        on_bind: OnBind,
    ) -> None:
        """Serve the peer port of a member."""
        if self._settings.analysis_address is None:
            hint = "Set grpc.analysis_listen_addr to offer it on another address."
            log.info("CodeAnalysisService is not served: the peer port accepts only members", hint=hint)

        async def add_port() -> int:
            # Test the bind first: gRPC reports bind failures directly to stderr, bypassing the log.
            (await asyncio.get_running_loop().create_server(asyncio.Protocol, *address, start_serving=False)).close()
            return int(server.add_secure_port(str(address), credentials))

        bound = address._replace(port=await _retry_bind(add_port, address, "peer_listen_addr", on_bind))
        try:
            await server.start()
            on_bind(bound)
            log.info("peer service listening", address=str(bound), security="mTLS")
            await asyncio.Event().wait()
        finally:
            await server.stop(_STOP_GRACE_S)

    async def _serve_tokens(
        self, address: SocketAddress, key: str, peer_methods: RpcHandlers, on_bind: OnBind, *, with_analysis: bool
    ) -> None:
        # Import in a thread, so that the node can resume its work in the meantime.
        create_server = await asyncio.to_thread(
            self._import_server_factory, peer_methods, with_analysis=with_analysis
        )
        from api.rpc.listener import serve_grpc

        async with AsyncExitStack() as stack:
            listener = stack.enter_context(await _retry_bind(lambda: _open_listener(address), address, key, on_bind))
            host, port = listener.getsockname()[:2]
            bound = address._replace(port=port)
            server = await create_server()
            await stack.enter_async_context(serve_grpc(server, listener, self._key_pair, grace_s=_STOP_GRACE_S))
            on_bind(bound)
            # A name may have further addresses, at which another user could listen.
            local = str(bound._replace(host="localhost" if host in ("0.0.0.0", "::") else host))
            log.info("gRPC server listening", address=str(bound))
            try:
                if with_analysis:
                    self._settings.grpc_address_file.write_text(local)
                await asyncio.Event().wait()
            finally:
                if with_analysis:
                    self._settings.grpc_address_file.unlink(missing_ok=True)

    def _import_server_factory(
        self, peer_methods: RpcHandlers, *, with_analysis: bool
    ) -> Callable[[], Awaitable["grpc.aio.Server"]]:
        from api.rpc.analysis import AnalysisServicer
        from api.rpc.audit import RpcAuditor
        from api.rpc.server import create_grpc_server

        analysis = AnalysisServicer(self._projects, run_builtin_analysis) if with_analysis else None
        auditor = RpcAuditor(*self._guards) if self._guards else None
        get_context = self._api.get if self._api and with_analysis else None
        return lambda: create_grpc_server(
            self._authenticate, analysis, peer_methods, auditor=auditor, get_context=get_context
        )


@asynccontextmanager
async def run_in_background(work: Coroutine[None, None, None], name: str) -> AsyncIterator[asyncio.Task[None]]:
    """Run `work` as a task, log its failure, and cancel and await it at the end of the block."""
    task = asyncio.create_task(work, name=name)
    task.add_done_callback(_log_failure)
    try:
        yield task
    finally:
        task.cancel()
        await asyncio.wait([task])


async def _open_listener(address: SocketAddress) -> socket.socket:
    # Like gRPC's own listener, a wildcard covers both IP versions.
    if address.host in ("0.0.0.0", "::") and socket.has_dualstack_ipv6():
        return socket.create_server(("::", address.port), family=socket.AF_INET6, dualstack_ipv6=True)
    family, *_, resolved = min(await asyncio.get_running_loop().getaddrinfo(*address, type=socket.SOCK_STREAM))
    return socket.create_server(resolved, family=family)


async def _retry_bind(bind: Callable[[], Awaitable[_T]], address: SocketAddress, key: str, on_bind: OnBind) -> _T:
    """Call `bind` until the address is free, and return its result."""
    warned = False
    while True:
        try:
            return await bind()
        except (OSError, RuntimeError) as error:
            if not warned:
                hint = f"Set {key} to another address. Listening is retried until it succeeds."
                log.warning("gRPC server cannot bind", address=str(address), reason=str(error), hint=hint)
                on_bind(None)
            warned = True
            await asyncio.sleep(_BIND_RETRY_INTERVAL_S)


def read_key_pair(tls: TlsSettings) -> tuple[bytes, bytes] | None:
    """Return the private key and the certificate chain, or None without TLS."""
    if not tls.enabled or tls.cert_file is None or tls.key_file is None:
        return None
    try:
        return tls.key_file.read_bytes(), tls.cert_file.read_bytes()
    except OSError as error:
        hint = "Make tls.cert_file and tls.key_file (or those of grpc.tls) readable by this user."
        raise InvalidConfig(f"Cannot read the gRPC certificate: {error}", where="grpc.tls", hint=hint) from error


def _log_failure(task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()):
        log.error(f"{task.get_name()} failed", reason=repr(error), exc_info=error)
