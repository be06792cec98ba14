"""Binds the internal listener, and finds the address at which the node's other processes reach it."""

import errno
import socket

from sqlalchemy import make_url

from iarnet.config.sections import SocketAddress, parse_address
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, PortTaken

_SETTING = "internal_listen_addr"
_POSTGRESQL_PORT = 5432
_CONNECT_TIMEOUT_S = 5.0
_WILDCARDS = ("0.0.0.0", "::")


def bind_internal_listener(settings: Settings) -> tuple[socket.socket, SocketAddress]:
    """Return a listening socket, and its address for the other processes. Blocks.

    A configured host that is not this machine's is taken for one that forwards the port, as a container's host does.

    Raises:
        PortTaken: The port is in use.
        InvalidConfig: The address cannot be bound, or the database cannot be reached to detect it.
    """
    configured = parse_address(settings.internal_listen_addr)
    host = configured.host if configured.host not in ("", *_WILDCARDS) else detect_source_host(settings.database_url)
    try:
        try:
            listener = _listen(configured._replace(host=configured.host or host))
        except OSError as error:
            if error.errno != errno.EADDRNOTAVAIL or not configured.port:
                raise
            listener = _listen(configured._replace(host="::" if ":" in host else "0.0.0.0"))
    except OSError as error:
        kind = PortTaken if error.errno == errno.EADDRINUSE else InvalidConfig
        message = f"The internal listener cannot listen on {configured._replace(host=host)}: {error.strerror}."
        hint = (
            f"Set {_SETTING} to an address of this machine that the node's other processes reach, as in 10.0.0.5:0."
        )
        raise kind(message, where=_SETTING, hint=hint) from error
    return listener, SocketAddress(host, listener.getsockname()[1])


def detect_source_host(database_url: str) -> str:
    """Return the IP address from which this machine reaches PostgreSQL, or loopback for a Unix socket. Blocks.

    Raises:
        InvalidConfig: The database accepts no connection.
    """
    url = make_url(database_url)
    if not url.host or url.host.startswith("/"):
        return "127.0.0.1"
    try:
        with socket.create_connection((url.host, url.port or _POSTGRESQL_PORT), timeout=_CONNECT_TIMEOUT_S) as probe:
            return str(probe.getsockname()[0])
    except OSError as error:
        message = f"Cannot detect the address from which this process reaches PostgreSQL: {error}."
        raise InvalidConfig(message, where=_SETTING, hint=f"Start the database, or set {_SETTING}.") from error


def _listen(address: SocketAddress) -> socket.socket:
    family, *_, resolved = min(socket.getaddrinfo(*address, type=socket.SOCK_STREAM))
    return socket.create_server(resolved[:2], family=family)
