"""The owner's side of a borrower's traffic: it validates each app's configuration and applies it to its own gateway.

A borrowed app gets a name derived from its lease, and its instances get that name as a prefix. So it collides with no
other app, and whatever has that prefix may be shown to its borrower.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from hashlib import sha256
from ipaddress import IPv4Address, IPv4Network
from re import fullmatch
from typing import TypeVar

from iarnet.errors import (
    Forbidden,
    GatewayRefused,
    GatewayUnavailable,
    PayloadTooLarge,
    PortTaken,
    ProviderRefused,
    ProviderUnavailable,
    StaleEpoch,
)
from iarnet.federation.sharing.domains import DomainIntake
from iarnet.federation.sharing.scoped_provider import MemberScope, MemberScopes, run_to_completion
from iarnet.models.app_traffic import BORROWED_APP_PREFIX, AppTraffic, BorrowedTraffic
from iarnet.models.base import Value
from iarnet.models.firewall import MAX_RULES, AppLink
from iarnet.models.lease import HostPort
from iarnet.models.network import Member
from iarnet.models.peer_traffic import (
    CONFIGURE_GATEWAY,
    DESCRIBE_GATEWAY,
    MAX_DOMAINS,
    MAX_REQUEST_BYTES,
    QUERY_GATEWAY,
    ConfigureRequest,
    ConfigureResponse,
    QueryRequest,
    QueryResponse,
)
from iarnet.models.peer_workloads import MAX_NETWORK_SIZE
from iarnet.models.sharing import PeerLease, join_remote_id
from iarnet.models.traffic import AppNetwork, Endpoint
from iarnet.models.tunnels import AppTunnels
from iarnet.network.base import PeerMethods
from iarnet.network.compatibility import (
    parse_request,
)
from iarnet.providers.capabilities import require_app_networks, require_network_lookup
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway, Gateways

Request = TypeVar("Request", bound=Value)

_PORT_HOLDER = "@gateway"
_MAX_SERVICES = 512
_MAX_ROUTES = 256
# Each takes about 3 kB in the gateway that the owner's applications use too.
_MAX_ROUTE_ENTRIES = 10_000
_CHARS_PER_ROUTE_ENTRY = 100
_MAX_HEALTH_PATH_CHARS = 2049
_MAX_SOURCES = 4096
_MAX_TARGETS = 4096
_MAX_ROLE_CHECKS = 128  # each opens a connection every second
_MAX_PARTICIPANTS = 64
_MIN_DURATION_S, _MAX_DURATION_S = 0.05, 7 * 86_400
_ENDPOINT_NAME = r"[a-z0-9][a-z0-9-]{0,120}(@[a-z0-9-]{1,63})?"


class BorrowedGateways:
    """Answers the calls of `PeerGateway`. The scope always comes from the authenticated caller."""

    def __init__(
        self, scopes: MemberScopes, store: TrafficRepository, gateways: Gateways, intake: DomainIntake
    ) -> None:
        self._intake = intake
        self._scopes = scopes
        self._leases = scopes.leases
        self._store = store
        self._gateways = gateways
        self._leases.cleanup_hooks.append(self.remove)

    def register(self, methods: PeerMethods) -> None:
        """Offer the methods to members."""
        methods.add_call(CONFIGURE_GATEWAY, self.configure)
        methods.add_call(QUERY_GATEWAY, self.query)
        methods.add_call(DESCRIBE_GATEWAY, self.describe)

    async def configure(self, member: Member, provider_id: str, payload: bytes) -> bytes:
        """Store and apply a `ConfigureRequest`. An app without an open lease has nothing to serve, and is ignored.

        Raises:
            GatewayRefused: The configuration is not allowed, or Envoy rejects it. The previous one stays.
            StaleEpoch: A newer change of the app has reached this node.
        """
        request = _parse(ConfigureRequest, payload)
        scope = await self._scopes.get_scope(member, provider_id)
        response = await run_to_completion(self._configure_if_leased(scope, request, member))
        return response.model_dump_json().encode()

    async def query(self, member: Member, provider_id: str, payload: bytes) -> bytes:
        """Answer a `QueryRequest` with what the gateway knows about the caller's apps, under the caller's names."""
        request = _parse(QueryRequest, payload)
        scope = await self._scopes.get_scope(member, provider_id)
        leases = await self._leases.list_scope(scope.scope)
        names = {name_borrowed_app(lease): lease.app for lease in leases if lease.app in request.apps}
        names = {name: app for name, app in names.items() if not scope.find_control_refusal(app)}
        if not names:
            response = QueryResponse()
        elif request.kind == "domains":
            response = QueryResponse(domains=await self._explain_domains(scope.scope.provider_id, min(names)))
        else:
            response = await _query(self._gateways.get(scope.scope.provider_id), request, names)
        return response.model_dump_json(exclude_defaults=True).encode()

    async def describe(self, member: Member, provider_id: str, payload: bytes) -> bytes:
        """Return the gateway's `TunnelGateway` to a caller that has a lease."""
        scope = await self._scopes.get_scope(member, provider_id)
        if not any(lease.is_open for lease in await self._leases.list_scope(scope.scope)):
            message = f"{member.name} has no lease on node {self._leases.policy.node}."
            raise Forbidden(message, where=provider_id, hint="Deploy the application again.")
        return (await self._gateways.get(scope.scope.provider_id).describe_tunnel()).model_dump_json().encode()

    async def remove(self, lease: PeerLease) -> None:
        """Close the listeners and tunnels of a lease's app, and release their host ports. Idempotent."""
        name = name_borrowed_app(lease)
        if await self._store.get_borrowed(name):
            await self._store.delete_borrowed(name)
            # Once the change is queued, Envoy gets it as soon as it is back.
            with suppress(GatewayUnavailable):
                await self._gateways.get(lease.scope.provider_id).refresh(name)
        await self._leases.accounting.claim_host_ports(lease, _PORT_HOLDER, ())
        await self._intake.delete_unused_keys(lease, ())

    async def resume_endpoints(self, lease: PeerLease, is_ready: Callable[[str], Awaitable[bool]]) -> None:
        """Activate the endpoints that a silent controller has suspended, which it does when a host shuts down.

        An endpoint here must be ready. One on another provider is tried, because its owner restarts it too.
        """
        name = name_borrowed_app(lease)
        if (before := await self._store.get_borrowed(name)) is None:
            return
        resumed = {each.instance for each in before.traffic.imported if each.state == "suspended"}
        for each in before.traffic.endpoints:
            if each.state == "suspended" and await is_ready(each.instance.removeprefix(f"{name}.")):
                resumed.add(each.instance)
        if not resumed:
            return

        def resume(endpoints: tuple[Endpoint, ...]) -> tuple[Endpoint, ...]:
            return tuple(e.model_copy(update={"state": "active"}) if e.instance in resumed else e for e in endpoints)

        changes = {"endpoints": resume(before.traffic.endpoints), "imported": resume(before.traffic.imported)}
        async with self._leases.partitions.get(lease.scope).lock(f"network {lease.app}"):
            if await self._store.get_borrowed(name) == before:
                traffic = before.traffic.model_copy(update=changes)
                await self._store.put_borrowed(before.model_copy(update={"traffic": traffic}))
        with suppress(GatewayUnavailable):  # as in `remove`
            await self._gateways.get(lease.scope.provider_id).refresh(name)

    async def _explain_domains(self, provider_id: str, name: str) -> dict[str, str]:
        """Return why each domain of a borrowed app is not served, or "" if it is."""
        gateway, domains = self._gateways.get(provider_id), self._intake.domains
        borrowed, refusals = await self._store.get_borrowed(name), (await domains.select(provider_id)).refusals
        errors, bind_errors = await gateway.domain_errors(), await gateway.ingress_bind_errors()
        return {
            each.spec.host: refusals.get((name, each.spec.host))
            or errors.get(each.spec.host)
            or " ".join(bind_errors[port] for port in sorted(domains.list_ports(each)) if port in bind_errors)
            for each in (borrowed.domains if borrowed else ())
        }

    async def _configure_if_leased(
        self, scope: MemberScope, request: ConfigureRequest, member: Member
    ) -> ConfigureResponse:
        if refusal := scope.find_control_refusal(request.app):
            raise refusal
        if not any(each.app == request.app and each.is_open for each in await self._leases.list_scope(scope.scope)):
            return ConfigureResponse()
        await self._close_previous_links(scope, member, request.traffic.links)
        async with scope.hold_lease(request.app) as lease, scope.lock_network(request.app):
            try:
                return await self._configure(scope, lease, request, member)
            except (ProviderRefused, PortTaken) as error:
                raise GatewayRefused(error.message, where=error.where, hint=error.hint) from error

    async def _close_previous_links(self, scope: MemberScope, member: Member, links: tuple[AppLink, ...]) -> None:
        """Free the addresses that the caller needs in the networks of the applications that it has adopted."""
        provider_id, gateway = scope.scope.provider_id, self._gateways.get(scope.scope.provider_id)
        adopted = [each for each in links if await self._find_adopted_scope(scope, member, each)]
        for name in await self._store.delete_previous_model_links(provider_id, adopted, borrower_id=member.id):
            await gateway.refresh(name)

    async def _configure(
        self, scope: MemberScope, lease: PeerLease, request: ConfigureRequest, member: Member
    ) -> ConfigureResponse:
        name, gateway = name_borrowed_app(lease), self._gateways.get(lease.scope.provider_id)
        before = await self._store.get_borrowed(name)
        if request.epoch < (newest := max(lease.epoch, before.epoch if before else 0)):
            raise StaleEpoch(
                f"Epoch {request.epoch} of {lease.app} was superseded by a newer change (epoch {newest}).",
                where=lease.scope.provider_id,
                hint=f"Follow the newer change with `iarnet status {lease.app}`.",
            )
        if before and (request.epoch, request.version) <= (before.epoch, before.version):
            return ConfigureResponse(newer_version=before.version)
        previous = before.traffic if before else AppTraffic()
        traffic = (
            await self._admit(scope, member, lease, request, previous) if request.traffic.services else AppTraffic()
        )
        kept = await _keep_binding_links(scope, member, request, traffic, before) if before else ()
        links = sorted((*traffic.links, *kept), key=lambda link: link.rule_id)
        traffic = traffic.model_copy(update={"links": tuple(links)})
        await self._claim_new_ports(scope, lease, traffic, previous)
        old_domains = before.domains if before else ()
        domains = await self._intake.admit(
            lease,
            request.domains if traffic.services else (),
            old_domains,
            host=scope.partition.provider,
            limit=_limit_domains(traffic),
        )
        stored = BorrowedTraffic(
            name=name,
            provider_id=lease.scope.provider_id,
            epoch=request.epoch,
            version=request.version,
            traffic=traffic,
            origin_id=lease.scope.origin_id,
            app=lease.app,
            controller_id=member.id,
            is_from_admin=member.admin,
            inherited_links=tuple(sorted({x.rule_id for x in kept} - {x.rule_id for x in request.traffic.links})),
            domains=domains,
        )
        await self._store.put_borrowed(stored)
        try:
            await gateway.refresh(name)
        except GatewayRefused as error:
            restored = before or stored.model_copy(update={"traffic": previous, "domains": old_domains})
            position = {"epoch": request.epoch, "version": request.version}
            await self._store.put_borrowed(restored.model_copy(update=position))
            await gateway.refresh(name)
            await self._intake.delete_unused_keys(lease, old_domains)
            await self._leases.accounting.claim_host_ports(lease, _PORT_HOLDER, _list_host_ports(previous))
            message, where = (text.replace(name, lease.app) for text in (error.message, error.where))
            raise GatewayRefused(message, where=where, hint=error.hint) from error
        await self._leases.accounting.claim_host_ports(lease, _PORT_HOLDER, _list_host_ports(traffic))
        if domains != old_domains:
            await self._intake.delete_unused_keys(lease, domains)
        # Clients depend on these listeners even if no instance runs here, so they must outlast a reservation.
        if traffic.links or (traffic.imported and (domains or _list_host_ports(traffic))):
            await self._leases.activate(lease.id, lease.epoch)
        return ConfigureResponse()

    async def _admit(
        self, scope: MemberScope, member: Member, lease: PeerLease, request: ConfigureRequest, previous: AppTraffic
    ) -> AppTraffic:
        """Return the configuration under this node's names. Raises `GatewayRefused` unless all of it is allowed."""
        self._refuse(_find_limit_violations(request.traffic))
        if not scope.partition.shared.info.capabilities.gateway:
            self._refuse(iter(["services on a provider that has no gateway"]))
        traffic = _localize(request, lease)
        if traffic.services != previous.services:
            network = await self._find_network(scope, lease, traffic)
            self._refuse(_find_foreign_services(traffic, network))
            location = {"subnet": network.subnet, "bridge": network.bridge}
            traffic = traffic.model_copy(
                update={"services": tuple(s.model_copy(update=location) for s in traffic.services)}
            )
        self._refuse(_find_foreign_endpoints(traffic))
        for service in traffic.services:
            if service.host_port:
                self._leases.accounting.require_publishable(service.host_port, service.host_ip)
        return traffic.model_copy(update={"links": await self._locate_links(scope, member, request.traffic.links)})

    async def _locate_links(
        self, scope: MemberScope, member: Member, links: tuple[AppLink, ...]
    ) -> tuple[AppLink, ...]:
        """Move each link into the network that its source has here, whatever location the caller has named.

        A link is dropped if the source has no network or another controller. It must not block the rest of the app.
        """
        located = []
        for link in links:
            source = await self._find_adopted_scope(scope, member, link) if link.origin_id else scope
            if source is None or source.find_control_refusal(link.source):
                continue
            lookup = require_network_lookup(source.partition.provider)
            if network := await lookup.find_network(link.source, link.project):
                located.append(_move_link(link, network))
        return tuple(located)

    async def _find_adopted_scope(self, scope: MemberScope, member: Member, link: AppLink) -> MemberScope | None:
        """Return the scope of the origin that a link names, if the caller has adopted the link's source."""
        if link.origin_id:
            with suppress(ProviderUnavailable):
                found = await self._scopes.get_scope(member, join_remote_id(scope.scope.provider_id, link.origin_id))
                return None if found.find_control_refusal(link.source) else found
        return None

    async def _find_network(self, scope: MemberScope, lease: PeerLease, traffic: AppTraffic) -> AppNetwork:
        count = max(service.address_index for service in traffic.services) + 1
        return await require_app_networks(scope.partition.provider).ensure_network(lease.app, count)

    async def _claim_new_ports(
        self, scope: MemberScope, lease: PeerLease, traffic: AppTraffic, previous: AppTraffic
    ) -> None:
        """Claim ports in addition to the current ones. Envoy would share a port that it already listens on."""
        current = _list_host_ports(previous)
        if not (new := _list_host_ports(traffic) - current):
            return
        for port, transport in sorted(new):
            if not await scope.partition.provider.is_host_port_free(port, transport):
                raise PortTaken(
                    f"Host port {port} is in use on node {self._leases.policy.node}.",
                    where=lease.scope.provider_id,
                    hint="Let IARNet choose the port with `--set COMPONENT.publish=auto`.",
                )
        await self._leases.accounting.claim_host_ports(lease, _PORT_HOLDER, current | new)

    def _refuse(self, violations: Iterator[str]) -> None:
        if violation := next(violations, None):
            raise GatewayRefused(
                f"Node {self._leases.policy.node} does not allow {violation} for a peer.",
                where="gateway",
                hint="Remove it, or run the application on one of the deploying node's own providers.",
            )


def name_borrowed_app(lease: PeerLease) -> str:
    """Return the name of a lease's app on this node's gateway. It has the form of any other app name."""
    return f"{BORROWED_APP_PREFIX}{sha256(lease.id.encode()).hexdigest()[:32]}"


def convert_binding_paths(lease: PeerLease, traffic: AppTraffic) -> BorrowedTraffic | None:
    """Return the configuration that serves a yielded resource to its clients here until its adopter sends one.

    `traffic` is this node's last configuration of it. Returns None if no bound application uses it.
    """
    if not (links := tuple(each for each in traffic.links if each.is_binding)):
        return None
    provider_id = lease.scope.provider_id
    services = tuple(each.model_copy(update={"host_port": None}) for each in traffic.services)
    internal = traffic.model_copy(update={"services": services})
    request = ConfigureRequest(app=lease.app, provider_id=provider_id, epoch=0, version=1, traffic=internal)
    return BorrowedTraffic(
        name=name_borrowed_app(lease),
        provider_id=provider_id,
        epoch=0,
        version=0,
        traffic=_localize(request, lease).model_copy(update={"links": links}),
        origin_id=lease.scope.origin_id,
        app=lease.app,
    )


async def _keep_binding_links(
    scope: MemberScope, member: Member, request: ConfigureRequest, admitted: AppTraffic, before: BorrowedTraffic
) -> tuple[AppLink, ...]:
    """Return the open links of bindings that `admitted` lacks only because the resource has changed controllers.

    An adopter knows a binding only once it has adopted the client too, which it may never do. So the link of an
    earlier controller stays open while the client has a network. Once the adopter has requested it, it can close it.
    """
    requested, opened = ({each.rule_id for each in traffic.links} for traffic in (request.traffic, admitted))
    served, kept = {(service.component, service.port) for service in admitted.services}, []
    for link in before.traffic.links:
        is_inherited = before.controller_id != member.id or link.rule_id in before.inherited_links
        is_wanted = (is_inherited or link.rule_id in requested) and (link.component, link.port) in served
        if link.is_binding and is_wanted and link.rule_id not in opened:
            lookup = require_network_lookup(scope.partition.provider)
            if network := await lookup.find_network(link.source, link.project):
                kept.append(_move_link(link, network))
    return tuple(kept)


def _move_link(link: AppLink, network: AppNetwork) -> AppLink:
    location = {"address": network.addresses[0], "subnet": network.subnet, "bridge": network.bridge}
    return link.model_copy(update=location)


def _parse(kind: type[Request], payload: bytes) -> Request:
    if len(payload) > MAX_REQUEST_BYTES:
        message = f"The request to the gateway exceeds {MAX_REQUEST_BYTES} bytes."
        raise PayloadTooLarge(message, where="gateway", hint="Use fewer routes or replicas.")
    return parse_request(kind, payload, "The request to the gateway")


def _find_limit_violations(traffic: AppTraffic) -> Iterator[str]:
    """Yield what would cost the shared gateway too much, or could be mistaken for something else."""
    if len(traffic.services) > _MAX_SERVICES or any(s.address_index >= MAX_NETWORK_SIZE for s in traffic.services):
        yield f"more than {_MAX_SERVICES} ports or {MAX_NETWORK_SIZE} service addresses"
    if len(traffic.links) > MAX_RULES:
        yield f"more than {MAX_RULES} listeners for other applications"
    if sum(len(service.allowed_sources) for service in traffic.services) > _MAX_SOURCES:
        yield f"more than {_MAX_SOURCES} allowed sources on all ports together"
    if len(traffic.routes) > _MAX_ROUTES:
        yield f"more than {_MAX_ROUTES} routes"
    if _count_route_entries(traffic) > _MAX_ROUTE_ENTRIES:
        yield f"routes with more than {_MAX_ROUTE_ENTRIES} conditions and backends on all listeners together"
    if traffic.tunnels and len(traffic.tunnels.participants) > _MAX_PARTICIPANTS:
        yield f"an application on more than {_MAX_PARTICIPANTS} providers"
    undeclared = {(e.component, p.port, p.protocol) for e in traffic.all_endpoints for p in e.undeclared_ports}
    ports = Counter([*(s.component for s in traffic.services), *(component for component, _, _ in undeclared)])
    if ports.total() > _MAX_SERVICES or sum(ports[e.component] or 1 for e in traffic.all_endpoints) > _MAX_TARGETS:
        yield f"more than {_MAX_SERVICES} ports, or more than {_MAX_TARGETS} on all instances together"
    if any(service.backends and service.protocol != "tcp" for service in traffic.services):
        yield "backends on a port other than TCP"
    instances = Counter(endpoint.component for endpoint in traffic.all_endpoints)
    backends = (service.backends for service in traffic.services if service.backends)
    if sum(len(b.paths) * (instances[name] or 1) for b in backends for name in b.components) > _MAX_ROLE_CHECKS:
        yield f"more than {_MAX_ROLE_CHECKS} role checks on all ports together"
    checks = [service.health for service in traffic.services if service.health]
    if not all(_MIN_DURATION_S <= value <= _MAX_DURATION_S for c in checks for value in (c.interval_s, c.timeout_s)):
        yield f"a health check whose interval or timeout is below {_MIN_DURATION_S:g} s or above a week"
    if any(len(check.path) > _MAX_HEALTH_PATH_CHARS for check in checks):  # it is copied for each endpoint
        yield f"a health check path of more than {_MAX_HEALTH_PATH_CHARS} characters"
    if not all((route.timeout_s or 0) <= _MAX_DURATION_S for route in traffic.routes):
        yield "a route timeout of more than a week"
    if any(endpoint.revision is None for endpoint in traffic.all_endpoints):
        yield "external endpoints"
    names = [endpoint.instance for endpoint in traffic.all_endpoints]
    if len({*names}) < len(names) or not all(fullmatch(_ENDPOINT_NAME, name) for name in names):
        yield "invalid or repeated instance names"
    if len({(s.component, s.port, s.transport) for s in traffic.services}) < len(traffic.services):
        yield "repeated services"


def _count_route_entries(traffic: AppTraffic) -> int:
    """Count the conditions and backends of all routes, long ones several times, for each listener that has a copy."""
    links, count = Counter(link.component for link in traffic.links), 0
    for route in traffic.routes:
        entries = sum(map(len, (route.to, route.hosts, route.headers, route.cookies)))
        entries += len(route.model_dump_json(exclude_defaults=True)) // _CHARS_PER_ROUTE_ENTRY
        # A port has an internal listener, and may have a published one.
        count += entries * (2 + links[route.component])
    return count


def _limit_domains(traffic: AppTraffic) -> int:
    """Return how many domains an app may have. Each has its own copy of the routes and the allowed sources."""
    entries = _count_route_entries(traffic) + sum(len(service.allowed_sources) for service in traffic.services)
    return max(1, min(MAX_DOMAINS, _MAX_ROUTE_ENTRIES // max(entries, 1)))


def _localize(request: ConfigureRequest, lease: PeerLease) -> AppTraffic:
    """Replace every name that selects an app or a provider. No imported endpoint can then pass as a local one."""
    app, own, traffic = name_borrowed_app(lease), lease.scope.provider_id, request.traffic

    def rename(endpoint: Endpoint, provider_id: str) -> Endpoint:
        instance = f"{app}.{endpoint.instance}"
        return endpoint.model_copy(update={"app": app, "provider_id": provider_id, "instance": instance})

    def name_remote(provider_id: str) -> str:
        return f"remote.{provider_id[:63]}"

    tunnels = None
    if traffic.tunnels:
        by_id = {
            own if each.provider_id == request.provider_id else name_remote(each.provider_id): each
            for each in traffic.tunnels.participants
        }
        participants = tuple(each.model_copy(update={"provider_id": id}) for id, each in by_id.items())
        tunnels = AppTunnels(
            id=f"{lease.scope.origin_id}/{lease.app}",
            participants=participants,
            fails_fast=traffic.tunnels.fails_fast,
        )
    return AppTraffic(
        services=tuple(service.model_copy(update={"app": app, "provider_id": own}) for service in traffic.services),
        endpoints=tuple(rename(endpoint, own) for endpoint in traffic.endpoints),
        routes=tuple(route.model_copy(update={"app": app}) for route in traffic.routes),
        imported=tuple(rename(endpoint, name_remote(endpoint.provider_id)) for endpoint in traffic.imported),
        tunnels=tunnels,
    )


def _find_foreign_services(traffic: AppTraffic, network: AppNetwork) -> Iterator[str]:
    for service in traffic.services:
        if service.address != network.addresses[service.address_index]:
            yield f"the address {service.address[:50]!r}, which is not a service address of the application,"


def _find_foreign_endpoints(traffic: AppTraffic) -> Iterator[str]:
    """Yield the endpoints that are not in the instances' part of the app's subnet.

    Its first address and its upper half belong to the host (decision 0080). An endpoint's instance may be gone, so
    the addresses of the current instances can't serve as the list.
    """
    subnet = IPv4Network(traffic.services[0].subnet)
    first, last = subnet[2], next(subnet.subnets())[-1]
    for endpoint in traffic.endpoints:
        if (address := _parse_address(endpoint.address)) is None or not first <= address <= last:
            yield f"the endpoint {endpoint.address[:50]!r}, which is not an instance address of the application,"
    if not all(_parse_address(endpoint.address) for endpoint in traffic.imported):
        yield "an endpoint without an IPv4 address"


def _parse_address(text: str) -> IPv4Address | None:
    try:
        return IPv4Address(text)
    except ValueError:
        return None


def _list_host_ports(traffic: AppTraffic) -> set[HostPort]:
    return {(service.host_port, service.transport) for service in traffic.services if service.host_port}


async def _query(gateway: Gateway, request: QueryRequest, apps: dict[str, str]) -> QueryResponse:
    """Query the gateway. `apps` maps the names on this node to the borrower's."""

    def restore_service(name: str) -> str:
        app, _, rest = name.partition("/")
        return f"{apps[app]}/{rest}"

    def restore_instance(name: str) -> str | None:
        app, _, instance = name.partition(".")
        return instance if app in apps else None

    match request.kind:
        case "loads":
            one = request.component and len(apps) == 1
            loads = await (
                gateway.endpoint_loads(min(apps), request.component or "") if one else gateway.endpoint_loads()
            )
            own = (
                each.model_copy(update={"instance": n}) for each in loads if (n := restore_instance(each.instance))
            )
            return QueryResponse(loads=tuple(own))
        case "health":
            results = await gateway.health_check_results()
            return QueryResponse(health={n: ok for name, ok in results.items() if (n := restore_instance(name))})
        case "stats":
            stats = [each for name in apps for each in await gateway.traffic_stats(name)]
            return QueryResponse(stats=tuple(each.model_copy(update={"app": apps[each.app]}) for each in stats))
        case "breakers":
            found = [each for name in apps for each in await gateway.circuit_breakers(name)]
            return QueryResponse(
                breakers=tuple(b.model_copy(update={"service": restore_service(b.service)}) for b in found)
            )
        case _:
            errors = [item for name in apps for item in (await gateway.service_bind_errors(name)).items()]
            return QueryResponse(bind_errors={restore_service(service): error for service, error in errors})
