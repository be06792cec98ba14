"""Runs the gRPC server in the node's process."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

import structlog

from api.access import create_authenticator
from iarnet.analysis_service.project_paths import ProjectPathResolver
from iarnet.config.sections import SocketAddress, TlsSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from workers.wiring.analysis import run_builtin_analysis

if TYPE_CHECKING:
    import grpc

# Interval between attempts to bind a port that is in use.
_BIND_RETRY_INTERVAL_S = 1.0
log = structlog.get_logger()


@asynccontextmanager
async def run_grpc_server(settings: Settings, projects: ProjectPathResolver, token: str) -> AsyncIterator[None]:
    """Run the gRPC server in the background for the duration of the block.

    Node startup does not wait for it. If the port is in use, binding is retried until it succeeds.

    Raises:
        InvalidConfig: The TLS files cannot be read.
    """
    if settings.peer_address is None:
        yield
        return
    key_pair = _read_key_pair(settings.grpc_tls)
    task = asyncio.create_task(_serve(settings, settings.peer_address, key_pair, projects, token))
    task.add_done_callback(_log_failure)
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])


async def _serve(
    settings: Settings,
    address: SocketAddress,
    key_pair: tuple[bytes, bytes] | None,
    projects: ProjectPathResolver,
    token: str,
) -> None:
    # Import in a thread, so that the node can resume its work in the meantime.
    create_server = await asyncio.to_thread(_import_server_factory, projects, token)
    server = await create_server()
    port = await _bind(server, address, key_pair)
    await server.start()
    host = "localhost" if address.host in ("0.0.0.0", "::") else address.host
    settings.grpc_address_file.write_text(str(SocketAddress(host, port)))
    log.info("gRPC server listening", address=str(SocketAddress(host, port)))
    try:
        await server.wait_for_termination()
    finally:
        settings.grpc_address_file.unlink(missing_ok=True)
        await server.stop(grace=None)


def _import_server_factory(projects: ProjectPathResolver, token: str) -> Callable[[], Awaitable["grpc.aio.Server"]]:
    from api.rpc.analysis import AnalysisServicer
    from api.rpc.server import create_grpc_server

    return lambda: create_grpc_server(create_authenticator(token), AnalysisServicer(projects, run_builtin_analysis))


async def _bind(server: "grpc.aio.Server", address: SocketAddress, key_pair: tuple[bytes, bytes] | None) -> int:
    """Bind the server, retrying until the address is free, and return the port."""
    import grpc

    credentials, warned = grpc.ssl_server_credentials([key_pair]) if key_pair else None, False
    while True:
        try:
            # Test the bind first: gRPC reports bind failures directly to stderr, bypassing the log.
            (await asyncio.get_running_loop().create_server(asyncio.Protocol, *address, start_serving=False)).close()
            if credentials is None:
                return int(server.add_insecure_port(str(address)))
            return int(server.add_secure_port(str(address), credentials))
        except (OSError, RuntimeError) as error:
            if not warned:
                hint = "Set peer_listen_addr to another address or to `none`. Binding is retried until it succeeds."
                log.warning("gRPC server cannot bind", address=str(address), reason=str(error), hint=hint)
            warned = True
            await asyncio.sleep(_BIND_RETRY_INTERVAL_S)


def _read_key_pair(tls: TlsSettings) -> tuple[bytes, bytes] | None:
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
        log.error("gRPC server failed", reason=repr(error))
