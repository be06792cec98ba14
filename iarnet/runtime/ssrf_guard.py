"""The address policy of the node's outbound requests, against server-side request forgery (decision 0269).

Anyone may name a public address. A private one, or one of this machine, needs an administrator's consent, which
each caller establishes in its own way. Nobody may name the others, such as that of a cloud metadata service.
"""

import asyncio
import ipaddress
import socket
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Literal

from iarnet.errors import InvalidUrl, SourceError

IpAddress = ipaddress.IPv4Address | ipaddress.IPv6Address
IpNetwork = ipaddress.IPv4Network | ipaddress.IPv6Network
AddressScope = Literal["public", "private", "machine", "forbidden"]

METADATA_NETWORKS = tuple(
    ipaddress.ip_network(network)
    for network in (
        "169.254.0.0/16",
        "100.100.100.200/32",  # Alibaba Cloud
        "168.63.129.16/32",  # Azure
        "192.0.0.192/32",  # Oracle
        "64:ff9b::a9fe:0/112",  # the first range through NAT64
        "fd00:42::42/128",  # Scaleway
        "fd00:a9fe:a9fe::1/128",  # Akamai
        "fd00:c1::a9fe:a9fe/128",  # Oracle
        "fd00:ec2::/32",  # AWS
        "fd20:ce::254/128",  # Google Cloud
        "fe80::a9fe:a9fe/128",  # OpenStack
    )
)
"""The addresses at which clouds serve instance metadata and credentials."""

PRIVATE_NETWORKS = tuple(
    ipaddress.ip_network(network)
    for network in (
        *("10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "172.16.0.0/12", "192.0.0.0/24", "192.168.0.0/16"),
        *("198.18.0.0/15", "224.0.0.0/3", "64:ff9b::/32", "fc00::/6"),
    )
)
"""The ranges that sites use internally (RFC 6890), with multicast and NAT64, as a list for packet filters."""

_NAT64 = ipaddress.IPv6Network("64:ff9b::/96")
_THIS_NETWORK = ipaddress.IPv4Network("0.0.0.0/8")
_BROADCAST = ipaddress.IPv4Address("255.255.255.255")
FORBIDDEN_HINT = "Use the address of the server itself."
GIT_HINT = "Set git.allow_private_hosts to allow such hosts."


@dataclass(frozen=True)
class HostAllowlist:
    """The private hosts from which repositories may have images and files fetched.

    An entry is `host`, for every port, or `host:port`, with brackets around an IPv6 address. Names are compared, not
    addresses.
    """

    entries: tuple[str, ...] = ()

    def allows(self, host: str, port: int) -> bool:
        """Return whether an entry matches. `host` has no brackets."""
        return any(entry.lower() in (_bracket(host), f"{_bracket(host)}:{port}") for entry in self.entries)

    def hint(self, host: str, port: int) -> str:
        """Return the next step for a host that was refused."""
        return f"If every repository may read from it, add {_bracket(host)}:{port} to builds.allowed_hosts."


NO_PRIVATE_HOSTS = HostAllowlist()


async def resolve_host_addresses(
    host: str, port: int, *, allow_private: bool, hint: str = GIT_HINT, time_s: float = 15.0
) -> tuple[str, ...]:
    """Resolve a host to IP addresses. Callers connect to these instead of the name to prevent DNS rebinding.

    Raises:
        InvalidUrl: As `require_allowed_addresses`.
        SourceError: The host cannot be resolved.
    """
    addresses = await look_up_host(host, port, time_s)
    require_allowed_addresses(host, addresses, allow_private=allow_private, hint=hint)
    return addresses


async def look_up_host(host: str, port: int, time_s: float) -> tuple[str, ...]:
    """Resolve a host for a caller that classifies the addresses itself. Raises `SourceError`."""
    try:
        async with asyncio.timeout(time_s):
            found = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError, TimeoutError) as error:
        raise SourceError(
            f"Cannot resolve host {host}.", where=host, hint="Check the URL and this machine's DNS configuration."
        ) from error
    return _list_usable(found)


def require_allowed_addresses(
    host: str, addresses: Iterable[str], *, allow_private: bool, hint: str = GIT_HINT
) -> None:
    """Check all IP addresses of a host. `hint` tells how to allow a private one.

    Raises:
        InvalidUrl: An address is forbidden or, without `allow_private`, is private or one of this machine.
        ValueError: One is no IP address.
    """
    for address in map(parse_ip, addresses):
        if kind := describe_forbidden(address):
            raise InvalidUrl(f"The host {host} has {kind}.", where=host, hint=FORBIDDEN_HINT)
        if not allow_private and classify_address(address) != "public":
            raise InvalidUrl(f"The host {host} is in a private network or on this machine.", where=host, hint=hint)


def require_allowed_tls_host(host: str) -> None:
    """Check a host of a server that an administrator has configured, and whose certificate is verified. Blocks.

    That verification makes DNS rebinding useless, so the caller may connect to the name. A name without an address
    passes, because a proxy may resolve it.

    Raises:
        InvalidUrl: An address is forbidden.
    """
    with suppress(OSError, UnicodeError):
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
        require_allowed_addresses(host, _list_usable(found), allow_private=True)


def classify_address(address: IpAddress, own_addresses: Collection[IpAddress] | None = None) -> AddressScope:
    """Return the scope of an address. Without `own_addresses`, those of this machine are read now.

    A connection to the machine's own public address passes no outer firewall, so that address is not `public`.
    """
    address = extract_embedded_ipv4(address) or address
    if describe_forbidden(address):
        return "forbidden"
    if address.is_loopback or address in (list_own_addresses() if own_addresses is None else own_addresses):
        return "machine"
    is_site_local = isinstance(address, ipaddress.IPv6Address) and address.is_site_local
    return "public" if address.is_global and not is_site_local else "private"


def describe_forbidden(address: IpAddress) -> str:
    """Return the kind of an address that nobody may name, such as "a multicast address", or "". No I/O."""
    address = extract_embedded_ipv4(address) or address
    if address.is_link_local or any(address in network for network in METADATA_NETWORKS):
        return "a link-local or cloud metadata address"
    if address.is_unspecified or address in _THIS_NETWORK:
        return "an unspecified address"
    if address.is_multicast:
        return "a multicast address"
    # Clusters use the reserved range of IPv4 as a private one.
    is_reserved = address.version == 6 and address.is_reserved and not address.is_loopback
    return "a reserved or broadcast address" if is_reserved or address == _BROADCAST else ""


def list_own_addresses() -> frozenset[IpAddress]:
    """Return the addresses of this machine's network interfaces."""
    import psutil

    found = (each for interface in psutil.net_if_addrs().values() for each in interface)
    return frozenset(parse_ip(each.address) for each in found if each.family in (socket.AF_INET, socket.AF_INET6))


def parse_ip(text: str) -> IpAddress:
    """Return an address without its zone, or the IPv4 address that it embeds. Raises `ValueError`."""
    address = ipaddress.ip_address(text.partition("%")[0])
    return extract_embedded_ipv4(address) or address


def extract_embedded_ipv4(address: IpAddress) -> IpAddress | None:
    """Return the IPv4 address inside a mapped, NAT64, 6to4 or Teredo address, or None."""
    if isinstance(address, ipaddress.IPv4Address):
        return None
    if address in _NAT64:
        return ipaddress.IPv4Address(int(address) & 0xFFFFFFFF)
    if address.teredo:
        return address.teredo[1]
    return address.ipv4_mapped or address.sixtofour


def _list_usable(found: Iterable[tuple[Any, ...]]) -> tuple[str, ...]:
    addresses = tuple(dict.fromkeys(str(info[4][0]) for info in found))
    # Multicast DNS adds a link-local address to the others of a host in the local network.
    return tuple(each for each in addresses if not each.startswith("fe80:")) or addresses


def _bracket(host: str) -> str:
    return f"[{host.lower()}]" if ":" in host else host.lower()
