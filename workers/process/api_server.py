"""Runs the HTTP API in the node's process."""

import asyncio
import contextlib
import errno
import socket
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, cast

import uvicorn

from api.context import ApiContext
from iarnet.config.sections import SocketAddress
from iarnet.config.settings import Settings
from iarnet.errors import PortTaken
from iarnet.runtime.console_link import format_sign_in_link

if TYPE_CHECKING:
    from fastapi import FastAPI

_LOCALHOST_ADDRESSES = ("0.0.0.0", "::", "127.0.0.1", "::1")
_OTHER_LOOPBACK = {"0.0.0.0": "::1", "127.0.0.1": "::1", "localhost": "::1", "::1": "127.0.0.1"}


class _Server(uvicorn.Server):
    """Uvicorn without its signal handlers, which would exit the process before the workers have drained."""

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield


@asynccontextmanager
async def run_api_server(settings: Settings, services: ApiContext) -> AsyncIterator[str]:
    """Serve the API for the duration of the block, and yield its base URL.

    Raises:
        PortTaken: The listen address cannot be bound.
    """
    with _bind_socket(settings.api_address) as listener:
        port = listener.getsockname()[1]
        with reserve_other_loopback(SocketAddress(settings.api_address.host, port)):
            async with _serve_api(settings, services, listener) as url:
                yield url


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


@asynccontextmanager
async def _serve_api(settings: Settings, services: ApiContext, listener: socket.socket) -> AsyncIterator[str]:
    app = await asyncio.to_thread(_create_app, services)
    tls = settings.tls
    config = uvicorn.Config(
        app,
        log_config=None,
        access_log=False,
        lifespan="off",
        # By default, Uvicorn lets every process on this host choose its source address.
        proxy_headers=bool(settings.trusted_proxies),
        forwarded_allow_ips=list(settings.trusted_proxies),
        ws=cast("type[asyncio.Protocol]", _create_websocket_protocol),
        timeout_graceful_shutdown=2,
        ssl_ciphers="ECDHE+AESGCM:ECDHE+CHACHA20",
        ssl_certfile=str(tls.cert_file) if tls.enabled else None,
        ssl_keyfile=str(tls.key_file) if tls.enabled else None,
    )
    server = _Server(config)
    task = asyncio.create_task(server.serve(sockets=[listener]))
    host = "localhost" if settings.api_address.host in _LOCALHOST_ADDRESSES else settings.api_address.host
    try:
        yield f"{'https' if tls.enabled else 'http'}://{host}:{listener.getsockname()[1]}"
    finally:
        server.should_exit = True
        await task


def describe_console_link(base_url: str, token: str) -> str:
    """Return the console's sign-in link if stdout is a terminal, and otherwise its address without the token."""
    if sys.stdout.isatty():
        return format_sign_in_link(base_url, token)
    return f"{base_url}/ui/ (`iarnet console` prints the sign-in link)"


def format_docs_url(base_url: str, token: str) -> str:
    """Return the URL of the API documentation, including the token only if stdout is a terminal.

    Redirected output goes to a file or journal that others may read. Without the token, the browser asks for it.
    """
    return f"{base_url}/docs?token={token}" if sys.stdout.isatty() else f"{base_url}/docs"


def _create_app(services: ApiContext) -> "FastAPI":
    # Imported lazily, in a thread, so that a restarted node resumes its work before the API is up.
    from api.app import create_app

    return create_app(services)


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
