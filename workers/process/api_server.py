"""Runs the HTTP API in the node's process."""

import asyncio
import contextlib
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

if TYPE_CHECKING:
    from fastapi import FastAPI

_LOCALHOST_ADDRESSES = ("0.0.0.0", "::", "127.0.0.1", "::1")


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
    listener = _bind_socket(settings.api_address)
    app = await asyncio.to_thread(_create_app, services)
    tls = settings.tls
    config = uvicorn.Config(
        app,
        log_config=None,
        access_log=False,
        lifespan="off",
        ws=cast("type[asyncio.Protocol]", _create_websocket_protocol),
        timeout_graceful_shutdown=2,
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
    except OSError as error:
        listener.close()
        raise PortTaken(
            f"The API cannot listen on {address}: {error.strerror}.",
            where="listen_addr",
            hint="Free the port, or choose another one with --listen-addr :8084 or IARNET_LISTEN_ADDR=:8084.",
        ) from error
    return listener
