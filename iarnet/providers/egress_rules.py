"""The default egress rules of workloads, in terms that each provider translates (decision 0269)."""

import socket
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_network
from typing import NamedTuple

from iarnet.errors import IarnetError
from iarnet.models.egress import EgressSettings
from iarnet.models.resource_url import parse_resource_url
from iarnet.runtime.ssrf_guard import METADATA_NETWORKS, IpAddress, IpNetwork, parse_ip, resolve_host_addresses
from iarnet.store.base import Store

DNS_PORT = 53
_RESOLVE_TIMEOUT_S = 3.0


class WordMatch(NamedTuple):
    """A test of the big-endian 32-bit word at `offset` bytes from the start of an IP header."""

    offset: int
    mask: int
    value: int


class PacketRule(NamedTuple):
    """The verdict on a packet that passes all tests. The first such rule counts, and without one it is accepted."""

    accepts: bool
    matches: tuple[WordMatch, ...]


def list_metadata_rules(settings: EgressSettings) -> list[PacketRule]:
    """Return the rules that drop packets to metadata addresses, except DNS, which some clouds serve there."""
    return [
        *list_dns_rules(),
        *(PacketRule(True, match_destination(ip_network(each))) for each in settings.allowed_metadata),
        *(PacketRule(False, match_destination(each)) for each in METADATA_NETWORKS),
    ]


def list_dns_rules() -> Iterator[PacketRule]:
    """Yield the rules that accept DNS in packets without IP options or extension headers (RFC 791 and 8200)."""
    for protocol in (socket.IPPROTO_UDP, socket.IPPROTO_TCP):
        ipv4 = WordMatch(0, 0xFF << 24, 0x45 << 24), WordMatch(8, 0xFF << 16, protocol << 16)
        yield PacketRule(True, (*ipv4, WordMatch(20, 0xFFFF, DNS_PORT)))
        ipv6 = _match_version(6), WordMatch(4, 0xFF << 8, protocol << 8)
        yield PacketRule(True, (*ipv6, WordMatch(40, 0xFFFF, DNS_PORT)))


def match_destination(network: IpNetwork) -> tuple[WordMatch, ...]:
    """Return the tests for a packet to a network."""
    start, mask, address = 16 if network.version == 4 else 24, network.netmask.packed, network.network_address.packed
    words = (
        WordMatch(start + n, int.from_bytes(mask[n : n + 4]), int.from_bytes(address[n : n + 4]))
        for n in range(0, len(mask), 4)
    )
    return _match_version(network.version), *(word for word in words if word.mask)


async def is_preview(store: Store, app: str) -> bool:
    """Return whether an application is a preview, or a preview's own database, in which that can run programs."""
    found = await store.environments.find(app) or await store.resources.find(app)
    return bool(found and found.preview)


class BoundServers:
    """Finds the external resources in private networks that are bound to a preview."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._known: dict[str, tuple[str, ...]] = {}

    async def resolve(self, app: str) -> list[tuple[IpAddress, int]]:
        """Return their addresses and TCP ports. A host keeps its addresses while it cannot be resolved."""
        servers: set[tuple[IpAddress, int]] = set()
        for binding in await self._store.resource_bindings.list_bindings(app=app):
            resource = await self._store.resources.find(binding.resource)
            # Only an administrator's resource counts, because anyone can point a name at a private address.
            if resource and resource.url and resource.allows_local:
                url = parse_resource_url(resource.url)
                with suppress(IarnetError):
                    self._known[url.host] = await resolve_host_addresses(
                        url.host, url.port, allow_private=True, time_s=_RESOLVE_TIMEOUT_S
                    )
                servers |= {(parse_ip(each), url.port) for each in self._known.get(url.host, ())}
        return sorted(servers, key=str)


def _match_version(version: int) -> WordMatch:
    return WordMatch(0, 0xF << 28, version << 28)
