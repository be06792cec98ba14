"""Discovery by DNS: A and AAAA records, or SRV records (RFC 2782)."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Iterable, Sequence
from dataclasses import dataclass

import dns.asyncresolver
import dns.exception
import dns.name
import dns.nameserver
from dns.rdtypes.IN.SRV import SRV

from iarnet.config.sections import SocketAddress, parse_address
from iarnet.errors import DiscoveryFailed
from iarnet.network.addresses import MAX_ADDRESSES
from iarnet.network.discovery.base import REQUEST_TIMEOUT_S


@dataclass(frozen=True)
class DnsSource:
    """Looks up one entry of `discovery.dns.names` at every interval."""

    entry: str
    servers: tuple[str, ...]
    interval_s: float

    @property
    def name(self) -> str:
        """The configuration key and the entry."""
        return f"discovery.dns {self.entry}"

    async def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        """Yield the IP addresses and ports in the records. A name without records is an error."""
        while True:
            try:
                addresses = await self._look_up_entry()
            except dns.exception.DNSException as error:
                raise DiscoveryFailed(
                    f"Cannot look up {self.entry}: {error}",
                    where="discovery.dns",
                    hint="Check discovery.dns.names, the records, and that the name server is reachable.",
                ) from error
            yield addresses
            await asyncio.sleep(self.interval_s)

    async def _look_up_entry(self) -> list[str]:
        resolver = dns.asyncresolver.Resolver(configure=not self.servers)
        resolver.lifetime = REQUEST_TIMEOUT_S
        # Short names, such as that of a headless Service in Kubernetes, need the search list.
        resolver.use_search_by_default = True
        if self.servers:
            resolver.nameservers = [dns.nameserver.Do53Nameserver(*parse_address(s)) for s in self.servers]
        if ":" in self.entry:
            return await _look_up_host(resolver, *parse_address(self.entry))
        # The answer is in the order of RFC 2782: by priority, then randomly by weight.
        answer = await resolver.resolve(self.entry, "SRV")
        records = answer.rrset.processing_order() if answer.rrset else []
        targets = [(r.target, r.port) for r in records if isinstance(r, SRV) and r.target != dns.name.root]
        return await _merge_lookups(_look_up_host(resolver, str(t), port) for t, port in targets[:MAX_ADDRESSES])


async def _look_up_host(resolver: dns.asyncresolver.Resolver, host: str, port: int) -> list[str]:
    async def look_up(record_type: str) -> list[str]:
        return [str(SocketAddress(record.address, port)) for record in await resolver.resolve(host, record_type)]

    return await _merge_lookups([look_up("A"), look_up("AAAA")])


async def _merge_lookups(lookups: Iterable[Awaitable[list[str]]]) -> list[str]:
    """Return the addresses of the lookups that succeed, or raise the first error if they found none."""
    results = await asyncio.gather(*lookups, return_exceptions=True)
    addresses = [address for result in results if isinstance(result, list) for address in result]
    errors = [result for result in results if isinstance(result, BaseException)]
    if errors and not addresses:
        raise errors[0]
    return addresses
