"""The addresses of an application's published ports, and reachability checks for those on other machines."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from iarnet.errors import GatewayError
from iarnet.models.instance import Instance
from iarnet.models.listen_address import join_host_port
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderInfo
from iarnet.models.traffic import HTTP_PROTOCOLS, Service
from iarnet.store.base import Store
from iarnet.traffic.gateway.base import Gateway

_CONNECT_TIMEOUT_S = 1.5
_SUCCESS_TTL_S, _FAILURE_TTL_S = 60.0, 10.0


class PublishedPort(NamedTuple):
    """A host port of a component. `host` names the provider's machine, unless the port is limited to `host_ip`.

    `is_entry` marks the ports on the component's entry provider, and `is_forwarded` those of them that have no
    instance there.
    """

    component: str
    provider: ProviderInfo | None
    scheme: str
    host: str
    host_ip: str | None
    port: int
    is_entry: bool = False
    is_forwarded: bool = False

    def __hash__(self) -> int:
        # The provider's description has labels, so it is not hashable.
        return hash((self.component, self.host, self.port))

    @property
    def is_local(self) -> bool:
        """Whether `host` is the name of the node's own machine."""
        return self.host in ("localhost", self.provider and self.provider.public_host)

    @property
    def address(self) -> str:
        """The `host:port` to connect to."""
        return join_host_port(self.host, self.port)

    @property
    def url(self) -> str:
        """The address with its scheme."""
        return f"{self.scheme}://{self.address}"


class PublishedPortChecker:
    """Tries the ports that peers publish. A peer behind NAT can't tell that its address leads nowhere from here."""

    def __init__(self) -> None:
        self._results: dict[str, tuple[float, bool]] = {}

    async def explain_unreachable(
        self, app: str, ports: Sequence[PublishedPort], gateway: Gateway | None = None
    ) -> dict[PublishedPort, str]:
        """Return the reason and the next step for each port that does not work from this node.

        Connecting takes up to 1.5 s. `gateway` is asked whether forwarded ports lead to an instance.
        """
        reasons = await asyncio.gather(*(self._explain(app, port, gateway) for port in ports))
        return {port: reason for port, reason in zip(ports, reasons, strict=True) if reason}

    async def _explain(self, app: str, port: PublishedPort, gateway: Gateway | None) -> str:
        provider = port.provider
        if provider and gateway and port.is_forwarded and await _lacks_healthy_endpoint(gateway, app, port.component):
            return (
                f"{port.component}: {port.url} does not answer, because the gateway of {provider.id} reaches no "
                "healthy instance. If the component runs, allow connections to the tunnel ports (7443-7474 by "
                "default) of its node or of a member that relays for it."
            )
        if provider is None or provider.origin == "internal" or provider.host in ("localhost", port.host_ip):
            return ""
        if port.host_ip and ip_address(port.host_ip).is_loopback:
            return f"{port.component}: {port.url} works only on {provider.id}, because it is a loopback address."
        if not provider.node_id or port.scheme == "udp" or await self._accepts_connections(port):
            return ""
        domain = (
            "add a domain with `iarnet domains create`, which this node serves, or " if port.scheme == "http" else ""
        )
        return (
            f"{port.component}: this node cannot reach {port.url}; {provider.id} may be behind NAT or a firewall. "
            f"To reach it from here, {domain}move it with `iarnet deploy {app} --set "
            f"{port.component}.placement.provider=PROVIDER`."
        )

    async def _accepts_connections(self, port: PublishedPort) -> bool:
        now = asyncio.get_running_loop().time()
        self._results = {address: result for address, result in self._results.items() if now < result[0]}
        if known := self._results.get(port.address):
            return known[1]
        is_open = await can_connect(port.host, port.port)
        self._results[port.address] = (now + (_SUCCESS_TTL_S if is_open else _FAILURE_TTL_S), is_open)
        return is_open


async def is_host_reachable(store: Store, node: str, provider: ProviderInfo) -> bool:
    """Return whether the node named `node` can connect to a provider's host. Takes up to 1.5 s.

    No port is published yet when this matters, so a peer's advertised address is tried in its place. The node
    already connects to the hosts of all other providers.
    """
    if not provider.node_id:
        return True
    peers = await store.peers.list_peers(node)
    if provider.adopted_origin_id and all(peer.info.id != provider.node_id for peer in peers):
        return True  # an adopter's own machine
    address = next((peer.info.address for peer in peers if peer.info.id == provider.node_id), "")
    host, _, port = address.rpartition(":")
    return port.isdecimal() and await can_connect(host.strip("[]"), int(port))


async def load_entry_providers(store: Store, app: str, services: Iterable[Service]) -> dict[str, str]:
    """Return the entry provider of each published component, as the last successful change has recorded it.

    The result is empty if all of the application's `services` are on the local provider, which leaves no choice.
    """
    if all(service.provider_id == LOCAL_PROVIDER_ID for service in services):
        return {}
    epoch = await store.deployments.get_last_successful_epoch(app)
    if not epoch or not (latest := await store.deployments.list(app, limit=1)):
        return {}
    # Every change takes a new epoch. One more allows for a change that has begun in the meantime.
    recent = await store.deployments.list(app, limit=max(latest[0].epoch - epoch, 0) + 2)
    id = next((deployment.id for deployment in recent if deployment.epoch == epoch), None)
    plan = await store.deployments.get_plan(id) if id else None
    return plan.entry_providers if plan else {}


async def load_published_ports(store: Store, app: str) -> list[PublishedPort]:
    """Return the host ports of an application's instances and of the gateways in front of them.

    Ports on unreachable providers are omitted. See also `select_published_services`.
    """
    instances, services = await store.instances.list(app=app), await store.traffic.list_services(app)
    states = await store.providers.list_states()
    entries = await load_entry_providers(store, app, services)
    lost = {state.info.id for state in states if state.status == "unreachable"}
    instances = [each for each in instances if each.provider_id not in lost]
    services = select_published_services((s for s in services if s.provider_id not in lost), instances, entries)
    ports = _list_ports(instances, services, {state.info.id: state.info for state in states})
    return [_mark_entry(port, instances, entries) for port in ports]


def select_published_services(
    services: Iterable[Service], instances: Iterable[Instance], entry_providers: Mapping[str, str]
) -> list[Service]:
    """Return the services whose host ports users are told about, those of the entry providers first.

    A port that an entry provider forwards is omitted elsewhere, because it may have only a private address there.
    """
    published = [service for service in services if service.host_port]
    entries = [service for service in published if entry_providers.get(service.component) == service.provider_id]
    locations = {(instance.component, instance.provider_id) for instance in instances}
    forwarded = {s.name for s in entries if all((name, s.provider_id) not in locations for name in s.served_by)}
    return [*entries, *(service for service in published if service not in entries and service.name not in forwarded)]


def _mark_entry(port: PublishedPort, instances: Sequence[Instance], entries: Mapping[str, str]) -> PublishedPort:
    if port.provider is None or port.provider.id != entries.get(port.component):
        return port
    runs_here = any((i.component, i.provider_id) == (port.component, port.provider.id) for i in instances)
    return port._replace(is_entry=True, is_forwarded=not runs_here)


async def _lacks_healthy_endpoint(gateway: Gateway, app: str, component: str) -> bool:
    try:
        loads = await gateway.endpoint_loads(app, component)
    except GatewayError:
        return False  # an unavailable gateway is reported separately
    return bool(loads) and not any(load.healthy for load in loads)


async def can_connect(host: str, port: int) -> bool:
    """Return whether a TCP port accepts a connection within 1.5 s."""
    try:
        async with asyncio.timeout(_CONNECT_TIMEOUT_S):
            (await asyncio.open_connection(host, port))[1].close()
    except (OSError, ValueError, OverflowError):  # includes the timeout
        return False
    return True


def _list_ports(
    instances: Sequence[Instance], services: Iterable[Service], providers: Mapping[str, ProviderInfo]
) -> list[PublishedPort]:
    def locate(
        component: str, provider_id: str, scheme: str, host_ip: str | None, port: int, public_host: str = ""
    ) -> PublishedPort:
        provider = providers.get(provider_id)
        host = provider.link_host if provider else "localhost"
        return PublishedPort(component, provider, scheme, host_ip or public_host or host, host_ip, port)

    components = {instance.component for instance in instances}
    direct = [
        locate(i.component, i.provider_id, "udp" if p.protocol == "udp" else "http", p.host_ip, p.host_port)
        for i in instances
        for p in i.ports
        if p.host_port
    ]
    served = [
        locate(
            s.component,
            s.provider_id,
            "http" if s.protocol in HTTP_PROTOCOLS else s.protocol,
            s.host_ip,
            s.host_port,
            s.public_host,
        )
        for s in services
        if s.host_port and s.served_by & components
    ]
    return [*direct, *served]
