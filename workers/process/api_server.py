"""Runs the HTTP API, and the proxies for Temporal's CLI and web UI, in the node's process."""

import asyncio
import contextlib
import errno
import socket
import ssl
import sys
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import structlog
import uvicorn
from starlette.types import ASGIApp, Receive, Scope, Send

from api.context import ApiContext
from api.middleware.connection_limits import ConnectionLimitMiddleware
from iarnet.config.sections import SocketAddress
from iarnet.config.settings import Settings
from iarnet.errors import PortTaken
from iarnet.models.model_binding import MODELS_PORT, derive_router_address
from iarnet.models.node_process import ProcessRole
from iarnet.runtime.connection_limits import ConnectionLimiter, ConnectionLimits
from iarnet.runtime.console_link import format_sign_in_link
from workers.process.api_certificates import TLS_CIPHERS, ConsoleDomain
from workers.process.exposure import publish_exposure
from workers.process.grpc_server import read_key_pair
from workers.process.model_listener import create_listener_controller

if TYPE_CHECKING:
    from fastapi import FastAPI

    from api.temporal.ui_proxy import TemporalUiProxy

log = structlog.get_logger()

# asyncio allocates this for each TLS connection, before the handshake.
_TLS_BUFFER_BYTES = 256 * 1024
# A follower opens a connection for each change and stream, so a burst of requests is one of handshakes.
_INTERNAL_MEMORY_BYTES = 1024 * _TLS_BUFFER_BYTES
_LOCALHOST_ADDRESSES = ("0.0.0.0", "::", "127.0.0.1", "::1")
_OTHER_LOOPBACK = {"0.0.0.0": "::1", "127.0.0.1": "::1", "localhost": "::1", "::1": "127.0.0.1"}


class _Server(uvicorn.Server):
    """Uvicorn without its signal handlers, which would exit the process before the workers have drained."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self.stop_requested = asyncio.Event()

    async def main_loop(self) -> None:
        """Update the `Date` header each second. Uvicorn would wake ten times as often, to poll for its exit."""
        while not self.stop_requested.is_set():
            await self.on_tick(0)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(1):
                    await self.stop_requested.wait()

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield


@asynccontextmanager
async def run_api_server(
    settings: Settings, services: ApiContext, role: ProcessRole, forward: Callable[["FastAPI"], ASGIApp] | None = None
) -> AsyncIterator[str]:
    """Serve the API for the duration of the block, and yield its base URL.

    If `services` are not the leader's, `forward` wraps their application in one that passes requests to the leader.

    Raises:
        PortTaken: The listen address cannot be bound.
    """
    async with contextlib.AsyncExitStack() as stack:
        listener = stack.enter_context(_listen(settings.api_address))
        ui_listener = _listen_for_temporal(stack, settings, "ui_port") if settings.temporal.has_ui else None
        grpc_listener = _listen_for_temporal(stack, settings, "port")
        ports = {
            "port": grpc_listener.getsockname()[1],
            "ui_port": ui_listener.getsockname()[1] if ui_listener else 0,
        }
        temporal = settings.temporal.model_copy(update=ports)
        services = replace(services, temporal_settings=temporal, has_tls=settings.tls.enabled)
        address = settings.api_address._replace(port=listener.getsockname()[1])
        services = replace(services, public_url=settings.get_public_url(address.port))
        bound = settings.model_copy(update={"listen_addr": str(address), "temporal": temporal})
        stack.enter_context(publish_exposure(bound, can_be_member=role != "api"))
        console = ConsoleDomain(bound, services)
        await console.register()
        if settings.base_domain:
            await stack.enter_async_context(services.controllers.run(console.controller))
            services = replace(services, load_console_host=console.load_host)
        app, ui_proxy = await asyncio.to_thread(_create_apps, services)
        api = forward(app) if forward else app
        await stack.enter_async_context(_serve_grpc_proxy(settings, services, grpc_listener, console))

        async def route_by_port(scope: Scope, receive: Receive, send: Send) -> None:
            await (api if scope["server"][1] == address.port else ui_proxy)(scope, receive, send)

        listeners = [listener, ui_listener] if ui_listener else [listener]
        await stack.enter_async_context(serve_http(settings, route_by_port, listeners, console=console))
        stack.push_async_callback(ui_proxy.aclose)
        if not forward:
            await stack.enter_async_context(run_model_listener(settings, services, app))
        local = address._replace(host="localhost") if address.host in _LOCALHOST_ADDRESSES else address
        yield f"{'https' if settings.tls.enabled else 'http'}://{local}"


def run_model_listener(
    settings: Settings, services: ApiContext, app: ASGIApp
) -> contextlib.AbstractAsyncContextManager[None]:
    """Return a context during which the leader's application serves the model requests of workloads."""
    serve = partial(_serve_workloads, settings, services, app)
    return services.controllers.run(create_listener_controller(services.store, serve))


@contextlib.contextmanager
def reserve_other_loopback(address: SocketAddress) -> Iterator[None]:
    """Bind the API's port on the other IP version's loopback address, without accepting connections.

    Clients of `localhost` try both addresses, and would send the token to any user who listens on the other one.

    Raises:
        PortTaken: Another process has bound that address.
    """
    with contextlib.ExitStack() as stack:
        if other := _OTHER_LOOPBACK.get(address.host):
            try:
                family = socket.AF_INET6 if ":" in other else socket.AF_INET
                stack.enter_context(socket.socket(family)).bind((other, address.port))
            except OSError as error:
                # Any other error means that the host lacks this IP version.
                if error.errno == errno.EADDRINUSE:
                    raise _port_taken_error(SocketAddress(other, address.port), error) from error
        yield


@contextlib.contextmanager
def _listen(address: SocketAddress) -> Iterator[socket.socket]:
    with _bind_socket(address) as listener:
        bound = address._replace(port=listener.getsockname()[1])
        with reserve_other_loopback(bound):
            yield listener


def _listen_for_temporal(stack: contextlib.AsyncExitStack, settings: Settings, key: str) -> socket.socket:
    """Bind the configured port, or else the previous one, which profiles and links name, or else a free one."""
    host, configured = settings.api_address.host, getattr(settings.temporal, key)
    record = settings.data_dir / f"temporal_{key}"
    previous = int(record.read_text() or 0) if record.exists() else 0
    for candidate in (*filter(None, (configured, previous)), 0, 0):
        with contextlib.suppress(PortTaken):
            listener = stack.enter_context(_listen(SocketAddress(host, candidate)))
            port = listener.getsockname()[1]
            if configured not in (0, port):
                log.warning("port in use; using another", setting=f"temporal.{key}", port=port)
            record.write_text(str(port))
            return listener
    raise PortTaken(f"No port is free on {host}.", where=f"temporal.{key}", hint="Set it to a free port.")


@asynccontextmanager
async def _serve_workloads(settings: Settings, services: ApiContext, app: ASGIApp) -> AsyncIterator[None]:
    """Serve models to the node's gateway, without TLS. Raises `PortTaken`."""
    from api.model_bindings import WorkloadEndpoint

    plain = settings.model_copy(update={"tls": type(settings.tls)(), "trusted_proxies": ()})
    address = SocketAddress(derive_router_address(services.owner), MODELS_PORT)
    try:
        listener = _bind_socket(address)
    except PortTaken as error:
        raise PortTaken(error.message, where=str(address), hint="Free the port. Bound models need it.") from error
    with listener:
        async with serve_http(plain, WorkloadEndpoint(app, services), [listener]):
            yield


def _serve_grpc_proxy(
    settings: Settings, services: ApiContext, listener: socket.socket, console: ConsoleDomain
) -> contextlib.AbstractAsyncContextManager[None]:
    from api.rpc.listener import serve_grpc
    from api.temporal.grpc_proxy import create_grpc_proxy

    proxy, key_pair = create_grpc_proxy(services), read_key_pair(settings.tls)
    return serve_grpc(proxy, listener, key_pair, grace_s=None, get_named_pair=lambda: console.key_pair)


@asynccontextmanager
async def serve_http(
    settings: Settings,
    app: ASGIApp,
    listeners: Sequence[socket.socket],
    limits: ConnectionLimits = ConnectionLimits(),
    console: ConsoleDomain | None = None,
) -> AsyncIterator[None]:
    """Take over listening sockets, and serve an application on them for the duration of the block."""
    tls = settings.tls
    limiter = ConnectionLimiter(replace(limits, buffer_bytes=_TLS_BUFFER_BYTES) if tls.enabled else limits)
    config = _load_config(
        ConnectionLimitMiddleware(app, limiter, settings.trusted_proxies),
        ssl_ciphers=TLS_CIPHERS,
        ssl_certfile=str(tls.cert_file) if tls.enabled else None,
        ssl_keyfile=str(tls.key_file) if tls.enabled else None,
    )
    if config.ssl and console:
        config.ssl.sni_callback = console.select_certificate
    async with _run_server(config, limiter, listeners):
        yield


@asynccontextmanager
async def serve_internal_http(app: ASGIApp, listener: socket.socket, tls: ssl.SSLContext) -> AsyncIterator[None]:
    """Take over the socket of the internal listener, and serve an application on it for the duration of the block."""
    from api.internal.envelope import MAX_HEAD_BYTES
    from api.internal.transport import enable_keepalive

    limiter = ConnectionLimiter(ConnectionLimits(buffer_bytes=_TLS_BUFFER_BYTES, memory_bytes=_INTERNAL_MEMORY_BYTES))
    config = _load_config(
        ConnectionLimitMiddleware(app, limiter, ()),
        h11_max_incomplete_event_size=MAX_HEAD_BYTES,
        # The answer to a ping would wait behind the messages that a slow reader has not taken.
        ws_ping_interval=None,
    )
    config.ssl = tls
    async with _run_server(config, limiter, [enable_keepalive(listener)]):
        yield


def _load_config(app: ASGIApp, **options: Any) -> uvicorn.Config:
    config = uvicorn.Config(
        app,
        log_config=None,
        access_log=False,
        lifespan="off",
        # By default, Uvicorn lets every process on this host choose its source address.
        proxy_headers=False,
        # Uvicorn prefers httptools if it is installed, which does not limit the size of headers.
        http="h11",
        # Frames are inflated before the handshake is authenticated, to a thousand times their size.
        ws_per_message_deflate=False,
        ws=cast("type[asyncio.Protocol]", _create_websocket_protocol),
        timeout_graceful_shutdown=2,
        **options,
    )
    config.load()
    return config


@asynccontextmanager
async def _run_server(
    config: uvicorn.Config, limiter: ConnectionLimiter, listeners: Sequence[socket.socket]
) -> AsyncIterator[None]:
    server = _Server(config)
    task = asyncio.create_task(server.serve(sockets=[limiter.wrap_listener(each) for each in listeners]))
    try:
        yield
    finally:
        server.stop_requested.set()
        await task


def describe_console_link(base_url: str, token: str) -> str:
    """Return the console's sign-in link if stdout is a terminal, and otherwise its address without the token."""
    if sys.stdout.isatty():
        return format_sign_in_link(base_url, token)
    return f"{base_url}/ui/ (`iarnet open --console` prints the sign-in link)"


def format_docs_url(base_url: str, token: str) -> str:
    """Return the URL of the API documentation, including the token only if stdout is a terminal.

    Redirected output goes to a file or journal that others may read. Without the token, the browser asks for it.
    """
    return f"{base_url}/docs?token={token}" if sys.stdout.isatty() else f"{base_url}/docs"


def _create_apps(services: ApiContext) -> tuple["FastAPI", "TemporalUiProxy"]:
    # Imported lazily, in a thread, so that a restarted node resumes its work before the API is up.
    from api.app import create_app
    from api.temporal.ui_proxy import TemporalUiProxy

    return create_app(services), TemporalUiProxy(services)


def _create_websocket_protocol(**kwargs: Any) -> asyncio.Protocol:
    # Imported on the first WebSocket connection; most nodes never have one.
    from uvicorn.protocols.websockets.websockets_sansio_impl import WebSocketsSansIOProtocol

    return WebSocketsSansIOProtocol(**kwargs)


def _bind_socket(address: SocketAddress) -> socket.socket:
    family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
    # asyncio disables Nagle's algorithm only if the protocol is explicit. With Nagle, a response body waits until the
    # headers are acknowledged, which takes 40 ms on a reused connection.
    listener = socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        listener.bind((address.host, address.port))
        # Until it listens, another socket with SO_REUSEADDR could take the port.
        listener.listen()
    except OSError as error:
        listener.close()
        raise _port_taken_error(address, error) from error
    return listener


def _port_taken_error(address: SocketAddress, error: OSError) -> PortTaken:
    return PortTaken(
        f"The API cannot listen on {address}: {error.strerror}.",
        where="listen_addr",
        hint="Free the port, or choose another one with --listen-addr :8084 or IARNET_LISTEN_ADDR=:8084.",
    )
