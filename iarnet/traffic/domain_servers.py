"""Lookup of the machines that serve an application's domains, and of the DNS records that lead to them."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address

from iarnet.errors import GatewayError, IarnetError
from iarnet.models.domains import DnsRecord, Domain, DomainServer, IngressStatus
from iarnet.models.peer_traffic import MAX_DOMAINS
from iarnet.models.provider import ProviderState
from iarnet.models.traffic import is_served_natively
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_native_services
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
        providers: Has the clusters whose ingress controllers serve domains.
    """

    store: Store
    list_gateways: Callable[[], Mapping[str, Gateway]]
    local_id: str
    get_own_host: Callable[[], Awaitable[str]]
    http_port: int = 80
    providers: Providers | None = None

    async def list_servers(self, app: str, domains: Sequence[Domain]) -> dict[str, list[DomainServer]]:
        """Return, by host, each gateway that takes part in the application. A cluster's Ingress is not among them."""
        states = await self._list_participants(app) if domains else []
        found = await asyncio.gather(*(self._describe(app, domains, state) for state in states))
        return {domain.host: [servers[n] for servers in found] for n, domain in enumerate(domains)}

    async def describe_ingresses(self, app: str, domains: Sequence[Domain]) -> dict[str, IngressStatus]:
        """Return a status for each domain, by host, if only a cluster can serve the application's domains."""
        if not (app and domains and self.providers):
            return {}
        services, found = await self.store.traffic.list_services(app), {}
        if is_served_natively(services):
            id = services[0].provider_id
            missing = IngressStatus(reason=f"It has no Ingress on {id} yet. Check `iarnet status {app}`.")
            try:
                async with asyncio.timeout(_QUERY_TIMEOUT_S):
                    found = await require_native_services(self.providers.get(id)).describe_ingresses(domains)
            except (IarnetError, TimeoutError):
                missing = IngressStatus(reason=f"Its Ingress cannot be read. Run `iarnet providers test {id}`.")
        elif not services and await self._has_only_clusters():
            missing = IngressStatus(problem=f"It has no Ingress while {app} is not running. Start or deploy {app}.")
        else:
            return {}
        return {domain.host: found.get(domain.host, missing) for domain in domains}

    async def _has_only_clusters(self) -> bool:
        """Return whether the node has a cluster, and no gateway of its own that answers for a stopped application."""
        states = await self.store.providers.list_states()
        return any(each.info.capabilities.native_services for each in states) and not await self._list_participants(
            ""
        )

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


def list_dns_records(host: str, servers: Sequence[DomainServer], ingress: Sequence[str] = ()) -> list[DnsRecord]:
    """Return a record for each address that serves a host. Names under `localhost` need none (RFC 6761, 6.3).

    `ingress` has the addresses of an ingress controller. A host name among them becomes the only record, because a
    CNAME record excludes all others (RFC 1034, 3.6.2).
    """
    if f".{host}".endswith(".localhost"):
        return []
    if names := [each for each in ingress if not _is_ip_address(each)]:
        return [DnsRecord(name=host, type="CNAME", value=names[0])]
    served = (address for each in servers if not each.problem for address in each.addresses)
    addresses = dict.fromkeys((*ingress, *served))
    return [DnsRecord(name=host, type="AAAA" if ":" in each else "A", value=each) for each in addresses]


def _is_ip_address(text: str) -> bool:
    try:
        ip_address(text)
    except ValueError:
        return False
    return True


async def _resolve(host: str) -> tuple[str, ...]:
    with suppress(ValueError):
        return () if ip_address(host).is_loopback else (host,)
    with suppress(GatewayError, UnicodeError):
        return tuple(each.ip for each in await resolve_tunnel_addresses(host, 1)) if host else ()
    return ()
