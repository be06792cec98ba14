"""Validation of untrusted peer addresses (`host:port`), which arrive by discovery, gossip and the API.

Private and loopback addresses are allowed, because that is where peers run. A name can resolve to anything, so code
that connects calls `resolve_peer_address` and connects to its result.
"""

import asyncio
import ipaddress
import re
import socket
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import islice

from iarnet.config.sections import SocketAddress
from iarnet.errors import InvalidInput, NodeUnreachable
from iarnet.runtime.ssrf_guard import IpAddress, describe_forbidden, extract_embedded_ipv4

MAX_ADDRESS_LENGTH = 255
MAX_ADDRESSES = 64
"""The default number of addresses that are accepted from one message or one lookup."""

_HOST_AND_PORT = re.compile(r"(?:\[([0-9a-f.]*:[0-9a-f:.]*)\]|([a-z0-9._-]+)):([0-9]{1,5})")
_LABEL = re.compile(r"[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?")
# Resolvers read `2852039166`, `0xa9fea9fe` and `0251.0376.43518` as IPv4 addresses (see inet_aton(3)).
_NUMBER = re.compile(r"[0-9]+|0x[0-9a-f]*")
# gRPC reads the target `unix:50051` as the socket file `50051` (doc/naming.md in the gRPC repository).
_GRPC_SCHEMES = frozenset(
    {"dns", "fake", "fd", "google-c2p", "google-c2p-experimental", "ipv4", "ipv6", "unix", "unix-abstract", "vsock"}
    | {"xds"}
)
_METADATA_NAMES = frozenset({"metadata", "metadata.goog", "metadata.google.internal", "instance-data"})
_FORMAT_PROBLEM = "is not of the form host:port"
# A lookup cannot be cancelled. In the default executor, names with a silent DNS server would stall the whole node.
_RESOLVER_THREADS = ThreadPoolExecutor(16, thread_name_prefix="peer-dns")


def parse_peer_address(text: str, *, allow_loopback: bool = True) -> SocketAddress:
    """Validate `host:port` or `[ipv6]:port` without network I/O. `str()` of the result is the canonical spelling.

    Pass `allow_loopback=False` for an address that another machine sent.

    Raises:
        InvalidInput: The address is malformed or too long, names a gRPC URI scheme, or is a link-local, multicast,
            unspecified, reserved or cloud metadata address.
    """
    match = _HOST_AND_PORT.fullmatch(text.lower()) if len(text) <= MAX_ADDRESS_LENGTH and text.isascii() else None
    if not match or not 1 <= int(match[3]) <= 65535:
        raise _invalid_address_error(text, _FORMAT_PROBLEM)
    host = match[1] or match[2].removesuffix(".")
    if not match[1] and not _NUMBER.fullmatch(host.rpartition(".")[2]):
        if problem := _find_name_problem(host, allow_loopback=allow_loopback):
            raise _invalid_address_error(text, problem)
        # A trailing dot is kept, because it turns off the resolver's search list.
        return SocketAddress(match[2], int(match[3]))
    try:
        ip = _parse_ip(host)
    except ValueError as error:
        raise _invalid_address_error(text, "is not an IP address in standard notation") from error
    if problem := _find_ip_problem(ip, allow_loopback=allow_loopback):
        raise _invalid_address_error(text, problem)
    return SocketAddress(str(ip), int(match[3]))


def filter_peer_addresses(
    texts: Iterable[str], *, limit: int = MAX_ADDRESSES, allow_loopback: bool = True
) -> list[str]:
    """Return up to `limit` distinct valid addresses in canonical spelling and in their original order.

    Only the first `4 * limit` items are examined, which bounds the work for a flood of invalid ones.
    """
    valid: dict[str, None] = {}
    for text in islice(texts, 4 * limit):
        with suppress(InvalidInput):
            valid[str(parse_peer_address(text, allow_loopback=allow_loopback))] = None
    return list(valid)[:limit]


async def resolve_peer_address(text: str, *, allow_loopback: bool = True, timeout_s: float = 5.0) -> list[str]:
    """Validate an address and resolve it to at least one `ip:port`, leaving out the IP addresses that are refused.

    Callers connect to the result instead of the name, which prevents DNS rebinding.

    Raises:
        InvalidInput: The address is invalid, or the name resolves only to refused IP addresses.
        NodeUnreachable: The name cannot be resolved within the timeout.
    """
    host, port = address = parse_peer_address(text, allow_loopback=allow_loopback)
    with suppress(ValueError):
        ipaddress.ip_address(host)
        return [str(address)]
    try:
        async with asyncio.timeout(timeout_s):
            found = await asyncio.get_running_loop().run_in_executor(
                _RESOLVER_THREADS, socket.getaddrinfo, host, port, socket.AF_UNSPEC, socket.SOCK_STREAM
            )
    except (OSError, UnicodeError) as error:
        raise NodeUnreachable(
            f"Cannot resolve the peer's host name {host}.",
            where=str(address),
            hint="Check the address and this machine's DNS configuration.",
        ) from error
    resolved = [str(SocketAddress(str(info[4][0]), port)) for info in found]
    if allowed := filter_peer_addresses(resolved, allow_loopback=allow_loopback):
        return allowed
    raise _invalid_address_error(text, f"resolves to {resolved[0]}, which is not allowed for a peer")


def _find_name_problem(name: str, *, allow_loopback: bool) -> str:
    if not all(_LABEL.fullmatch(label) for label in name.split(".")):
        return _FORMAT_PROBLEM
    if name in _GRPC_SCHEMES:
        return "starts with a gRPC URI scheme"
    if name in _METADATA_NAMES:
        return "is a cloud metadata service"
    if name.rpartition(".")[2] == "localhost" and not allow_loopback:
        return "is a loopback address"
    return ""


def _parse_ip(host: str) -> IpAddress:
    ip = ipaddress.ip_address(host)
    return (ip.ipv4_mapped or ip) if isinstance(ip, ipaddress.IPv6Address) else ip


def _find_ip_problem(ip: IpAddress, *, allow_loopback: bool) -> str:
    if (inner := extract_embedded_ipv4(ip)) is not None:
        return _find_ip_problem(inner, allow_loopback=False)
    if ip.is_loopback:
        return "" if allow_loopback else "is a loopback address"
    if kind := describe_forbidden(ip):
        return f"is {kind}"
    return "is a reserved address" if ip.is_reserved else ""


def _invalid_address_error(text: str, problem: str) -> InvalidInput:
    # The text is untrusted and ends up in logs and terminals.
    shown = ascii(text[:80])[1:-1] + ("..." if len(text) > 80 else "")
    return InvalidInput(
        f"The peer address `{shown}` {problem}.",
        where=shown,
        hint="Use the host and port of the peer's `peer_listen_addr`, such as 10.0.0.2:50051 or [fd00::2]:50051.",
    )
