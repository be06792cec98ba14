"""Health checks of external resources. They open a protocol's handshake, and log in where that is cheap."""

import asyncio
import os
import re
import ssl
import struct
from functools import cache
from typing import NamedTuple
from urllib.parse import parse_qs, unquote, urlsplit

from iarnet.errors import IarnetError
from iarnet.models.resource_url import FILE_TYPE, ResourceUrl
from iarnet.runtime.ssrf_guard import resolve_host_addresses

PROBE_TIMEOUT_S = 5.0
_PRIVATE_HINT = "Ask an administrator of the node to register it."
_MAX_REPLY_BYTES = 64


class _Handshake(NamedTuple):
    """A request, and patterns for the beginning of a working server's reply, and of one that denies a login."""

    request: bytes
    reply: bytes
    denial: bytes = b""


class _LoginDenied(Exception):
    """The server works, but does not accept the URL's credentials."""


# The BSON document {hello: 1, $db: "admin"}.
_MONGODB_HELLO = b"\x1f\0\0\0\x10hello\0\x01\0\0\0\x02$db\0\x06\0\0\0admin\0\0"
_HTTP_REPLY = rb"HTTP/1\.[01] [1-4]"
_REDIS_DENIAL = rb"-WRONGPASS|-ERR (?:invalid password|AUTH|Client sent AUTH)"
_HANDSHAKES = {
    # SSLRequest (PostgreSQL manual, "Message Formats"), to which the server replies S or N.
    "postgres": _Handshake(struct.pack("!II", 8, 80877103), rb"[SN]"),
    # PING, which a server that wants a password also answers.
    "redis": _Handshake(b"PING\r\n", rb"\+PONG|-NOAUTH|-NOPERM"),
    # An OP_MSG (MongoDB wire protocol), whose reply has the same opcode, 2013.
    "mongodb": _Handshake(
        struct.pack("<iiiiIB", 21 + len(_MONGODB_HELLO), 1, 0, 2013, 0, 0) + _MONGODB_HELLO, rb".{12}\xdd\x07\0\0"
    ),
    # The protocol header of AMQP 0-9-1, answered by a method frame on channel 0.
    "rabbitmq": _Handshake(b"AMQP\0\0\x09\x01", rb"\x01\0\0"),
    # The Bolt handshake, offering versions 5.0 to 5.8, 4.2 to 4.4, 4.1 and 3.
    "neo4j": _Handshake(bytes.fromhex("6060b017 00080805 00020404 00000104 00000003"), rb"\0\0.[\0-\x05]"),
}
# HandshakeResponse41 without a password. Its flags are LONG_PASSWORD, PROTOCOL_41, SECURE_CONNECTION and PLUGIN_AUTH.
_MYSQL_LOGIN = struct.pack("<IIB23x", 0x88201, 1 << 24, 33) + b"iarnet-health-check\0\0mysql_native_password\0"
_MYSQL_GREETING, _MYSQL_AUTH_SWITCH = b"\x0a", b"\xfe"
_MYSQL_MAX_PACKET_BYTES = 1024


async def resolve_allowed_addresses(url: ResourceUrl, *, allows_local: bool) -> tuple[str, ...]:
    """Return the IP addresses of a URL's host, to which the caller must connect instead of the name.

    Raises:
        InvalidUrl: An address is link-local or that of cloud metadata, or is private without `allows_local`.
        SourceError: The host cannot be resolved.
    """
    return await resolve_host_addresses(
        url.host, url.port, allow_private=allows_local, hint=_PRIVATE_HINT, time_s=PROBE_TIMEOUT_S
    )


async def find_problem(url: ResourceUrl, *, allows_local: bool) -> str:
    """Return why a resource is unhealthy, or "" if it is healthy. The text has nothing that the server has sent."""
    try:
        if url.type == FILE_TYPE:
            async with asyncio.timeout(PROBE_TIMEOUT_S):
                is_readable = allows_local and await asyncio.to_thread(os.access, url.path, os.R_OK)
            return "" if is_readable else f"{url.path} does not exist, or the node may not read it."
        addresses = await resolve_allowed_addresses(url, allows_local=allows_local)
    except IarnetError as error:
        return error.message
    except TimeoutError:
        return f"The file system of {url.path} does not respond."
    problem = ""
    for address in addresses[:4]:
        if not (problem := await _probe_address(url, address, is_trusted=allows_local)):
            break
    return problem


async def _probe_address(url: ResourceUrl, address: str, *, is_trusted: bool) -> str:
    server = f"[{url.host}]:{url.port}" if ":" in url.host else f"{url.host}:{url.port}"
    try:
        async with asyncio.timeout(PROBE_TIMEOUT_S):
            is_working = await _shake_hands(url, address, _select_handshake(url, server))
            # The server chooses the cost of SCRAM, which would block the event loop. So it must be a trusted one.
            if is_working and url.type == "postgres" and url.password and is_trusted:
                is_working = await _log_in_to_postgres(url, address)
    except _LoginDenied:
        return f"{server} denies the login. Check the user, the password and the database in the URL."
    except TimeoutError:
        return f"{server} has not responded within {PROBE_TIMEOUT_S:g} s."
    except ssl.SSLError as error:
        return f"The TLS handshake with {server} failed ({error.reason})."
    except OSError as error:
        return f"Cannot connect to {server}: {os.strerror(error.errno) if error.errno else 'it has closed'}."
    return "" if is_working else f"{server} does not respond as a working {url.type} server."


def _select_handshake(url: ResourceUrl, server: str) -> _Handshake | None:
    if url.type in ("http", "s3"):
        request = f"GET {url.path or '/'} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n\r\n"
        return _Handshake(request.encode(), _HTTP_REPLY)
    if url.type == "redis" and url.password:
        words = [word.encode() for word in ("AUTH", _get_user(url), url.password) if word]
        command = b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        return _Handshake(command, rb"\+OK", _REDIS_DENIAL)
    return _HANDSHAKES.get(url.type)


def _get_user(url: ResourceUrl) -> str:
    return unquote(urlsplit(url.text).username or "")


async def _shake_hands(url: ResourceUrl, address: str, handshake: _Handshake | None) -> bool:
    context = await asyncio.to_thread(_load_tls_context) if url.has_tls else None
    # No timeout: the caller limits the whole handshake.
    reader, writer = await asyncio.open_connection(
        address, url.port, ssl=context, server_hostname=url.host if context else None
    )
    try:
        if url.type == "mysql":
            return await _attempt_mysql_login(reader, writer)
        if handshake is None:
            return True
        writer.write(handshake.request)
        reply = b""
        while chunk := await reader.read(_MAX_REPLY_BYTES - len(reply)):
            reply += chunk
            if re.match(handshake.reply, reply, re.DOTALL):
                return True
            if handshake.denial and re.match(handshake.denial, reply):
                raise _LoginDenied
        return False
    finally:
        writer.transport.abort()


async def _log_in_to_postgres(url: ResourceUrl, address: str) -> bool:
    """Log in and disconnect. Return False if the server takes no connections, or raise `_LoginDenied`."""
    import asyncpg

    user, mode = _get_user(url), parse_qs(urlsplit(url.text).query).get("sslmode", ["prefer"])[-1]
    # The node lacks the certificates of the `verify-` modes, and must not send the password with less protection.
    if not user or mode not in ("disable", "allow", "prefer", "require"):
        return True
    login = {"user": user, "password": url.password, "database": unquote(url.path[1:]) or user}
    try:
        connection = await asyncpg.connect(host=address, port=url.port, ssl=mode, timeout=PROBE_TIMEOUT_S, **login)
        await connection.close(timeout=PROBE_TIMEOUT_S)
    except (asyncpg.InvalidAuthorizationSpecificationError, asyncpg.InvalidCatalogNameError):
        raise _LoginDenied from None
    except (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError):
        return False
    return True


async def _attempt_mysql_login(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bool:
    """Carry the handshake on until it is denied: a server blocks a host after `max_connect_errors` abandoned ones."""
    for sequence, expected, reply in ((1, _MYSQL_GREETING, _MYSQL_LOGIN), (3, _MYSQL_AUTH_SWITCH, b"")):
        if await _read_mysql_packet_type(reader) != expected:
            return expected != _MYSQL_GREETING
        writer.write(len(reply).to_bytes(3, "little") + bytes([sequence]) + reply)
    await _read_mysql_packet_type(reader)
    return True


async def _read_mysql_packet_type(reader: asyncio.StreamReader) -> bytes:
    try:
        length = int.from_bytes((await reader.readexactly(4))[:3], "little")
        return (await reader.readexactly(length))[:1] if length <= _MYSQL_MAX_PACKET_BYTES else b""
    except asyncio.IncompleteReadError:
        return b""


@cache
def _load_tls_context() -> ssl.SSLContext:
    return ssl.create_default_context()
