"""Lookup of the machines that serve an application's domains, and of the DNS records that lead to them."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address

from iarnet.errors import GatewayError, IarnetError
from iarnet.models.domains import DnsRecord, Domain, DomainServer
from iarnet.models.peer_traffic import MAX_DOMAINS
from iarnet.models.provider import ProviderState
from iarnet.store.base import Store
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.peer import PeerGateway, may_serve
from iarnet.traffic.gateway.tunnels.addresses import resolve_tunnel_addresses
from iarnet.traffic.published_ports import can_connect

_QUERY_TIMEOUT_S = 3.0


@dataclass(frozen=True)
class DomainServerLookup:
    """Asks the gateways of an application about its domains.

    Attributes:
        list_gateways: Returns the gateways that this node controls, by provider ID.
        local_id: The provider of this node's own machine.
        get_own_host: Returns the host at which other machines reach this one, or "".
    """

    store: Store
    list_gateways: Callable[[], Mapping[str, Gateway]]
    local_id: str
    get_own_host: Callable[[], Awaitable[str]]
    http_port: int = 80

    async def list_servers(self, app: str, domains: Sequence[Domain]) -> dict[str, list[DomainServer]]:
        """Return, by host, each gateway that takes part in the application. A cluster's Ingress is not among them."""
        states = await self._list_participants(app) if domains else []
        found = await asyncio.gather(*(self._describe(app, domains, state) for state in states))
        return {domain.host: [servers[n] for servers in found] for n, domain in enumerate(domains)}

    async def _list_participants(self, app: str) -> list[ProviderState]:
        traffic, ids = self.store.traffic, {self.local_id}
        if app and (services := await traffic.list_services(app)):
            ids = {service.provider_id for service in services}
            if (mesh := (await traffic.list_meshes(app)).get(app)) and mesh.tunnels.find(self.local_id):
                ids.add(self.local_id)
        states = (each for each in await self.store.providers.list_states() if each.info.id in ids)
        served = (each for each in states if each.info.capabilities.networking == "gateway")
        return sorted(served, key=lambda state: (state.info.node_name, state.info.id))

    async def _describe(self, app: str, domains: Sequence[Domain], state: ProviderState) -> list[DomainServer]:
        info = state.info
        host = info.public_host or (await self.get_own_host() if info.id == self.local_id else info.host)
        problems = {each.host: explain_unserved(each, state) for each in domains}
        if info.node_id and (offered := [each for each in domains if not problems[each.host]]):
            problems |= await self._ask_peer(app, offered, state)
        addresses = await _resolve(host)
        return [
            DomainServer(node=info.node_name, provider=info.id, addresses=addresses, problem=problems[each.host])
            for each in domains
        ]

    async def _ask_peer(self, app: str, domains: Sequence[Domain], state: ProviderState) -> dict[str, str]:
        info, gateway, answers = state.info, self.list_gateways().get(state.info.id), None
        if isinstance(gateway, PeerGateway):
            with suppress(IarnetError, TimeoutError):
                async with asyncio.timeout(_QUERY_TIMEOUT_S):
                    answers = await gateway.query_domains(app)
        if answers is None:
            problem = f"The gateway of {info.node_name} does not respond. See `iarnet network peers ls`."
            return dict.fromkeys((each.host for each in domains), problem)
        missing = f"{info.node_name} has not received it yet. A peer gets at most {MAX_DOMAINS} domains."
        problems = {each.host: answers.get(each.host, missing) for each in domains}
        # Until its first certificate, a domain has only the HTTP listener, which every domain needs.
        if "" in problems.values() and not await can_connect(info.host, self.http_port):
            closed = (
                f"This node cannot connect to {info.host} on port {self.http_port}. "
                f"Open that port on {info.node_name}, or set its public_host and gateway.http_port."
            )
            problems = {host: problem or closed for host, problem in problems.items()}
        return problems


def explain_unserved(domain: Domain, state: ProviderState) -> str:
    """Return why a provider's gateway can't serve a domain, as far as this node knows without asking it."""
    info = state.info
    if info.node_id and state.status == "unreachable":
        return f"{info.node_name} is lost. Start it."
    if info.node_id and not may_serve(info, domain):
        return (
            f"{info.node_name} is not trusted with the private key. Run `iarnet network trust add {info.node_name}`."
        )
    return ""


def list_dns_records(host: str, servers: Sequence[DomainServer]) -> list[DnsRecord]:
    """Return a record for each address that serves a host. Names under `localhost` need none (RFC 6761, 6.3)."""
    if f".{host}".endswith(".localhost"):
        return []
    addresses = dict.fromkeys(address for each in servers if not each.problem for address in each.addresses)
    return [DnsRecord(name=host, type="AAAA" if ":" in each else "A", value=each) for each in addresses]


async def _resolve(host: str) -> tuple[str, ...]:
    with suppress(ValueError):
        return () if ip_address(host).is_loopback else (host,)
    with suppress(GatewayError, UnicodeError):
        return tuple(each.ip for each in await resolve_tunnel_addresses(host, 1)) if host else ()
    return ()
