"""The join listener: an HTTPS server on admin nodes that registers nodes and renews their certificates.

Its callers have no valid certificate, so it cannot share the mTLS peer port, and anyone may connect. It therefore
serves one request per connection and limits connections before the TLS handshake, which uvicorn cannot do.
"""

import asyncio
import json
import socket
import ssl
import tempfile
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import TypeVar

import h11
import structlog
from pydantic import ValidationError

from iarnet.config.sections import SocketAddress
from iarnet.errors import IarnetError, InvalidInput, NotFound, PayloadTooLarge, PortTaken
from iarnet.models.base import Value
from iarnet.network.compatibility import (
    negotiate_protocol,
)
from iarnet.network.membership import protocol
from iarnet.network.membership.issuer import Issuer
from iarnet.runtime.rate_limit import get_address_key

MAX_REQUEST_BYTES = 8192
_REQUEST_HINT = "Use `iarnet network join` or `iarnet network renew`."
_Request = TypeVar("_Request", bound=protocol.SignedRequest)
log = structlog.get_logger()


@dataclass(frozen=True)
class ListenerLimits:
    """Limits in total and per source address. A registration takes two connections, one after the other."""

    open_connections: int = 128
    open_connections_per_source: int = 16
    connections_per_second: int = 200
    connections_per_second_per_source: int = 40
    connection_timeout_s: float = 10.0


class JoinListener:
    """A bound socket, which serves from `start` to `aclose`.

    Raises:
        PortTaken: The address cannot be bound.
    """

    def __init__(self, address: SocketAddress, limits: ListenerLimits = ListenerLimits()) -> None:
        try:
            family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
            self._socket = socket.create_server(address, family=family, dualstack_ipv6=address.host == "::")
        except OSError as error:
            raise PortTaken(
                f"The join listener cannot bind {address}: {error.strerror}.",
                where="network.join_listen_addr",
                hint="Free the port, or restart the node with another network.join_listen_addr.",
            ) from error
        self._socket.setblocking(False)
        self.address = SocketAddress(address.host, self._socket.getsockname()[1])
        self._limits = limits
        self._accepting: asyncio.Task[None] | None = None
        self._connections: dict[asyncio.Task[None], str] = {}
        self._second = 0
        self._accepted_this_second: Counter[str] = Counter()

    def use_certificate(self, certificate: bytes, key_file: Path) -> None:
        """Present this PEM certificate on new connections."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        # The ssl module reads certificates only from files.
        with tempfile.NamedTemporaryFile(dir=key_file.parent) as file:
            file.write(certificate)
            file.flush()
            context.load_cert_chain(file.name, key_file)
        self._context = context

    def start(self, issuer: Issuer, save: Callable[[], Awaitable[None]] | None = None) -> None:
        """Serve in the background, after `use_certificate`. A registration is answered only after `save`."""
        self._issuer, self._save = issuer, save
        self._accepting = asyncio.create_task(self._accept_connections())

    async def aclose(self) -> None:
        """End all connections and free the port."""
        tasks = [*self._connections, *filter(None, [self._accepting])]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._socket.close()

    async def _accept_connections(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, (host, *_) = await loop.sock_accept(self._socket)
            except OSError as error:
                log.warning("join listener cannot accept a connection", reason=str(error))
                await asyncio.sleep(1)
                continue
            source = get_address_key(host)
            if self._admit(source, int(loop.time())):
                task = asyncio.create_task(self._serve_connection(connection, source))
                self._connections[task] = source
                task.add_done_callback(self._connections.pop)
            else:
                connection.close()
            # `sock_accept` does not yield while connections are waiting, so a flood would starve the event loop.
            await asyncio.sleep(0)

    def _admit(self, source: str, second: int) -> bool:
        limits, accepted = self._limits, self._accepted_this_second
        if second != self._second:
            self._second = second
            accepted.clear()
        if (
            accepted[source] >= limits.connections_per_second_per_source
            or accepted.total() >= limits.connections_per_second
            or len(self._connections) >= limits.open_connections
            or list(self._connections.values()).count(source) >= limits.open_connections_per_source
        ):
            return False
        accepted[source] += 1
        return True

    async def _serve_connection(self, connection: socket.socket, source: str) -> None:
        loop, reader = asyncio.get_running_loop(), asyncio.StreamReader(MAX_REQUEST_BYTES)
        # Scanners and clients that give up are routine on an open port.
        with suppress(OSError):
            async with asyncio.timeout(self._limits.connection_timeout_s):
                transport, _ = await loop.connect_accepted_socket(
                    lambda: asyncio.StreamReaderProtocol(reader), connection, ssl=self._context
                )
                try:
                    transport.write(await self._respond(reader, source))
                    # Closing first could discard the response while the client is still sending.
                    for _chunk in range(16):
                        if not await reader.read(MAX_REQUEST_BYTES):
                            break
                finally:
                    transport.abort()

    async def _respond(self, reader: asyncio.StreamReader, source: str) -> bytes:
        try:
            return _encode_response(200, (await self._route(*await _read_request(reader))).model_dump_json())
        except IarnetError as error:
            log.debug("join request refused", source=source, code=error.code, reason=error.message)
            return _encode_response(error.status, json.dumps(error.details()))

    async def _route(self, method: str, path: str, body: bytes) -> Value:
        match method, path:
            case "GET", protocol.AUTHORITY_PATH:
                return self._issuer.describe_authority()
            case "POST", protocol.REGISTER_PATH:
                response = self._issuer.register(_parse_body(protocol.RegisterRequest, body))
                if self._save:  # otherwise, the next leader would accept the token again
                    await self._save()
                return response
            case "POST", protocol.RENEW_PATH:
                return self._issuer.renew(_parse_body(protocol.RenewRequest, body))
            case "POST", protocol.ROTATION_PATH:
                return self._issuer.describe_rotation(_parse_body(protocol.RotationRequest, body))
        raise NotFound("This port only registers nodes and renews certificates.", where="path", hint=_REQUEST_HINT)


async def _read_request(reader: asyncio.StreamReader) -> tuple[str, str, bytes]:
    """Return the method, the path and the body."""
    parser, received = h11.Connection(h11.SERVER), 0
    method, path, body = "", "", b""
    while True:
        try:
            event = parser.next_event()
        except h11.RemoteProtocolError as error:
            raise InvalidInput("The request is not valid HTTP/1.1.", where="request", hint=_REQUEST_HINT) from error
        if event is h11.NEED_DATA:
            data = await reader.read(MAX_REQUEST_BYTES)
            if (received := received + len(data)) > MAX_REQUEST_BYTES:
                message = f"The request is larger than {MAX_REQUEST_BYTES} bytes."
                raise PayloadTooLarge(message, where="request", hint=_REQUEST_HINT)
            parser.receive_data(data)
        elif isinstance(event, h11.Request):
            method, path = event.method.decode(), event.target.decode("latin-1")
        elif isinstance(event, h11.Data):
            body += event.data
        else:
            return method, path, body


def _parse_body(model: type[_Request], body: bytes) -> _Request:
    try:
        offered = protocol.Versioned.model_validate_json(body, extra="ignore").protocol_range
        negotiate_protocol(offered, other_name="the requesting node", own_name="the admin node")
        return model.model_validate_json(body)
    except ValidationError as error:
        problem = error.errors()[0]
        where = ".".join(map(str, problem["loc"]))[:80] or "request"
        raise InvalidInput(f"Invalid request: {problem['msg']}.", where=where, hint=_REQUEST_HINT) from None


def _encode_response(status: int, text: str) -> bytes:
    body = text.encode()
    head = (
        f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\nContent-Type: application/json\r\n"
        f"Content-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    )
    return head.encode() + body
