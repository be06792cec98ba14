"""Protection against server-side request forgery: repository hosts must have public IP addresses."""

import asyncio
import ipaddress
import socket

from iarnet.errors import InvalidUrl, SourceError

IpAddress = ipaddress.IPv4Address | ipaddress.IPv6Address

_NAT64 = ipaddress.IPv6Network("64:ff9b::/96")


async def resolve_repository_host(
    host: str, port: int, *, allow_private: bool, time_s: float = 15.0
) -> tuple[str, ...]:
    """Resolve a host to IP addresses. Callers connect to these instead of the name to prevent DNS rebinding.

    Raises:
        InvalidUrl: An address is private and `allow_private` is false.
        SourceError: The host cannot be resolved.
    """
    try:
        async with asyncio.timeout(time_s):
            found = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError, TimeoutError) as error:
        raise SourceError(
            f"Cannot resolve host {host}.", where=host, hint="Check the URL and this machine's DNS configuration."
        ) from error
    addresses = tuple(dict.fromkeys(str(info[4][0]) for info in found))
    if not allow_private:
        reject_private_addresses(host, addresses)
    return addresses


def reject_private_addresses(host: str, addresses: tuple[str, ...]) -> None:
    """Raise `InvalidUrl` unless all of the host's addresses are public."""
    if all(is_public_address(ipaddress.ip_address(address.split("%")[0])) for address in addresses):
        return
    raise InvalidUrl(
        f"The host {host} is in a private network or on this machine.",
        where=host,
        hint="Set git.allow_private_hosts to allow such hosts.",
    )


def is_public_address(address: IpAddress) -> bool:
    """Return whether an address is globally routable, judging an IPv4 address embedded in IPv6 as IPv4."""
    inner = _embedded_ipv4(address)
    if inner is not None:
        return is_public_address(inner)
    return address.is_global and not address.is_multicast


def _embedded_ipv4(address: IpAddress) -> IpAddress | None:
    if isinstance(address, ipaddress.IPv4Address):
        return None
    if address in _NAT64:
        return ipaddress.IPv4Address(int(address) & 0xFFFFFFFF)
    if address.teredo:
        return address.teredo[1]
    return address.ipv4_mapped or address.sixtofour
