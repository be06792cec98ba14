"""Limits on the connections of clients that have not authenticated; see decision 0265.

Refusing new connections at a limit would let a flood lock everyone out. Instead, the source that holds the most
loses an old connection. Authenticated connections are neither counted nor closed.
"""

import asyncio
import errno
import resource
import socket
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import structlog

from iarnet.runtime.rate_limit import get_address_key

_DESCRIPTOR_LIMIT = 16384
# Both bound the work in one iteration of the event loop, so that a client can authenticate during a flood.
_ACCEPT_BATCH, _READ_BYTES = 8, 16 * 1024
_WARNING_INTERVAL_S = 60.0

log = structlog.get_logger()


@dataclass(frozen=True)
class ConnectionLimits:
    """Limits on all anonymous connections of a server together.

    Attributes:
        connections: Their number. An eighth of the process's file descriptors applies if that is less.
        memory_bytes: The data that they have sent, and their buffers.
        buffer_bytes: The buffers that each has from the start.
        timeout_s: How long each stays open, unless the server renews it. None leaves timeouts to the server.
    """

    connections: int = 1024
    memory_bytes: int = 64 * 1024 * 1024
    buffer_bytes: int = 0
    timeout_s: float | None = 30.0


def raise_descriptor_limit() -> None:
    """Raise the soft limit on file descriptors, which is often 1,024, so that the listeners leave enough of them."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = _DESCRIPTOR_LIMIT if hard == resource.RLIM_INFINITY else min(hard, _DESCRIPTOR_LIMIT)
    if 0 <= soft < wanted:
        with suppress(ValueError, OSError):  # macOS has a maximum below the hard limit
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


class Connection(socket.socket):
    """An accepted socket that counts what it receives while it is anonymous.

    Attributes:
        addresses: The local and the remote host and port.
        requests: The running anonymous requests. They count after the client has left, and an eviction cancels them.
    """

    def __init__(self, accepted: socket.socket, peer: tuple[str, int], limiter: "ConnectionLimiter") -> None:
        super().__init__(accepted.family, accepted.type, accepted.proto, accepted.detach())
        self.addresses = (self.getsockname()[:2], peer)
        self.requests: set[asyncio.Timeout] = set()
        self.is_evicted = False
        self._limiter = limiter

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        """Receive and count data."""
        data = super().recv(self._limit_read(size), flags)
        self._limiter.charge(self, len(data))
        return data

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        """Receive data into a buffer, and count it."""
        size = super().recv_into(buffer, self._limit_read(nbytes or len(buffer)), flags)
        self._limiter.charge(self, size)
        return size

    def close(self) -> None:
        """Close the socket, and release what it has held."""
        super().close()
        self._limiter.discard_if_closed(self)

    def _limit_read(self, size: int) -> int:
        if self.is_evicted:
            raise ConnectionResetError(errno.ECONNRESET, "The connection was evicted.")
        return min(size, _READ_BYTES) if self._limiter.is_anonymous(self) else size


@dataclass
class _Usage:
    source: str
    size_bytes: int
    timer: asyncio.TimerHandle | None


class ConnectionLimiter:
    """Tracks the connections of one server from before their TLS handshake. Use it in the event loop's thread."""

    def __init__(self, limits: ConnectionLimits) -> None:
        descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        self._limits = limits
        self._max_connections = min(limits.connections, descriptors // 8) if descriptors > 0 else limits.connections
        self._open: dict[object, Connection] = {}
        self._anonymous: dict[Connection, _Usage] = {}  # oldest first
        self._total_bytes = 0
        self._next_warning = 0.0

    def wrap_listener(self, listener: socket.socket) -> socket.socket:
        """Take over a listening socket. Return one for an asyncio server, whose connections start as anonymous."""
        return _Listener(listener, self)

    def add(self, connection: Connection) -> None:
        """Track a new connection."""
        self._open[connection.addresses] = connection
        self.renew(connection, connection.addresses[1][0])

    def find(self, local: tuple[str, int] | None, peer: tuple[str, int] | None) -> Connection | None:
        """Return the open connection between two socket addresses."""
        connection = self._open.get((local and local[:2], peer and peer[:2]))
        return connection if connection and not connection.is_evicted else None

    def is_anonymous(self, connection: Connection) -> bool:
        """Return whether the limits apply to a connection."""
        return connection in self._anonymous

    def renew(self, connection: Connection, host: str) -> None:
        """Count a connection as the newest anonymous one of the IP address `host`, and restart its timeout."""
        if connection.is_evicted:
            return
        size = self.get_size(connection) or self._limits.buffer_bytes
        self.release(connection)
        loop, timeout_s = asyncio.get_running_loop(), self._limits.timeout_s
        timer = None if timeout_s is None else loop.call_later(timeout_s, self._evict, connection)
        self._anonymous[connection] = _Usage(get_address_key(host), 0, timer)
        if len(self._anonymous) > self._max_connections:
            self._make_room(dict.fromkeys(self._anonymous, 1))
        self.charge(connection, size)

    def get_size(self, connection: Connection) -> int:
        """Return the bytes that are charged to a connection."""
        return usage.size_bytes if (usage := self._anonymous.get(connection)) else 0

    def charge(self, connection: Connection, size_bytes: int) -> None:
        """Add to the memory that an anonymous connection holds. A negative size refunds."""
        if usage := self._anonymous.get(connection):
            usage.size_bytes += size_bytes
            self._total_bytes += size_bytes
        while self._total_bytes > self._limits.memory_bytes:
            self._make_room({each: held.size_bytes for each, held in self._anonymous.items()})

    def release(self, connection: Connection) -> None:
        """Exempt a connection from the limits until it is renewed."""
        if usage := self._anonymous.pop(connection, None):
            self._total_bytes -= usage.size_bytes
            if usage.timer:
                usage.timer.cancel()

    def discard_if_closed(self, connection: Connection) -> None:
        """Forget a connection once it is closed and its requests have ended."""
        if connection.fileno() < 0 and not connection.requests:
            self.release(connection)
            if self._open.get(connection.addresses) is connection:
                del self._open[connection.addresses]

    def _make_room(self, weights: dict[Connection, int]) -> None:
        totals = Counter[str]()
        for connection, usage in self._anonymous.items():
            totals[usage.source] += weights[connection]
        ((source, _),) = totals.most_common(1)
        candidates = [each for each, usage in self._anonymous.items() if usage.source == source]
        # Users may share the flood's address, so spare the connections that are small or new.
        threshold = max(weights[each] for each in candidates) / 2
        self._evict(next(each for each in candidates if weights[each] >= threshold))
        if (now := asyncio.get_running_loop().time()) >= self._next_warning:
            self._next_warning = now + _WARNING_INTERVAL_S
            hint = "If this continues, block the source in a firewall."
            log.warning("closing unauthenticated connections above the limit", source=source, hint=hint)

    def _evict(self, connection: Connection) -> None:
        self.release(connection)
        connection.is_evicted = True
        # The transport owns the descriptor, and closes it when its next read or write fails.
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
        for request in connection.requests:
            request.reschedule(0)


class _Listener(socket.socket):
    def __init__(self, listener: socket.socket, limiter: ConnectionLimiter) -> None:
        # asyncio disables Nagle's algorithm only if the protocol is explicit.
        super().__init__(listener.family, listener.type, socket.IPPROTO_TCP, listener.detach())
        self._limiter = limiter
        self._attempts = 0

    def accept(self) -> tuple[socket.socket, Any]:
        self._attempts += 1
        if self._attempts % (_ACCEPT_BATCH + 1) == 0:
            raise BlockingIOError
        accepted, address = super().accept()
        connection = Connection(accepted, address[:2], self._limiter)
        self._limiter.add(connection)
        return connection, address
