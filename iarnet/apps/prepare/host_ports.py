"""Host port allocation. Applications keep their ports across deployments; TCP and UDP are allocated separately."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from iarnet.errors import PortTaken
from iarnet.models.component import Component
from iarnet.models.lease import HostPort
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.project import DEFAULT_PROJECT, FOREIGN_APP
from iarnet.planning.desired_state import published_ports
from iarnet.planning.publish_policy import PublishPolicy
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import require_host_ports
from iarnet.runtime import fault_injection
from iarnet.store.interfaces.placements import ResourceLedger
from iarnet.store.interfaces.projects import ProjectRepository

_GATEWAY_HOLDER = ("@gateway", "")


class HostPortAllocator:
    """Allocates host ports for published ports. `pool` is the range used when no specific port is requested.

    `is_lent` returns whether a provider's gateway has its HTTP and HTTPS ports open only for the domains of peers.
    """

    def __init__(
        self,
        ledger: ResourceLedger,
        pool: range,
        policy: PublishPolicy | None = None,
        projects: ProjectRepository | None = None,
        is_lent: Callable[[str], Awaitable[bool]] | None = None,
    ) -> None:
        self._is_lent = is_lent
        self._ledger = ledger
        self._projects = projects
        self._pool = pool
        self.policy = policy or PublishPolicy()

    async def allocate(
        self,
        app: str,
        components: Sequence[Component],
        provider: Provider,
        bound_by_app: set[HostPort],
        dry_run: bool,
        untouched: Collection[str] = (),
        *,
        has_domains: bool = False,
        preferred: Mapping[str, int] | None = None,
    ) -> tuple[dict[str, int], list[str]]:
        """Claim a host port for each published port of `components` on the provider.

        Args:
            bound_by_app: Host ports on which the application already listens.
            dry_run: Choose ports without claiming them.
            untouched: The application's components that the change does not affect.
            has_domains: The application needs the gateway's ports for its own domains.
            preferred: By ledger key, the port to try first if the provider has none yet.

        Returns:
            The host port for each ledger key, and a note for each requested port that was not used or is outside the
            operator's range.

        Raises:
            PortTaken: A required port is in use, or the pool is exhausted.
        """
        claims = await self._list_holders(app, provider, has_domains=has_domains)
        pool, policy = self._select_range(provider)
        released_keys = _released_keys(app, components, claims, untouched)
        chosen: dict[str, int] = {}
        notes: list[str] = []
        for component in components:
            for key, transport, publish, wanted in published_ports(component):
                port = await self._allocate_one(
                    app,
                    key,
                    transport,
                    publish,
                    wanted,
                    provider,
                    bound_by_app,
                    claims,
                    dry_run,
                    released_keys,
                    (preferred or {}).get(key),
                )
                fault_injection.crash_if_fault_armed("port.claimed")
                claims[port, transport] = (app, key)
                chosen[key] = port
                if wanted and not policy.allows(wanted):
                    notes.append(_range_warning(component.name, wanted, port, pool))
                elif publish == "prefer" and wanted and port != wanted:
                    host_port, host = (wanted, transport), require_host_ports(provider)
                    free = host_port not in claims and await host.is_host_port_free(*host_port)
                    notes.append(_fallback_note(component.name, wanted, port, free=free))
        return chosen, notes

    async def list_claims(self, app: str) -> dict[tuple[str, str], HostPort]:
        """Return the application's host ports by (provider, key)."""
        return await self._ledger.list_app_ports(app)

    async def restore_claims(self, app: str, claims: Mapping[tuple[str, str], HostPort]) -> None:
        """Return the application to `claims`, except for ports that another application has claimed since."""
        current = await self.list_claims(app)
        unchanged = {holder for holder, port in claims.items() if current.get(holder) == port}
        await self._ledger.release_ports(app, keep=unchanged)
        for provider_id, key in claims.keys() - unchanged:
            await self._ledger.claim_port(provider_id, app, key, claims[provider_id, key])

    async def _list_holders(
        self, app: str, provider: Provider, *, has_domains: bool = False
    ) -> dict[HostPort, tuple[str, str]]:
        """Return the ledger's claims and, if domains or other projects need them, the gateway's ports.

        The gateway opens its ports only with the first domain, and a listener on a single address takes precedence
        over it. That listener would receive the requests for the domains of every project. An application of the
        default project keeps a port that it has claimed before there were others.
        """
        claims = await self._ledger.list_ports(provider.info.id)
        reserved = {(port, "tcp"): _GATEWAY_HOLDER for port in self.policy.gateway_ports}
        if has_domains or (self.policy.has_base_domain and _has_local_gateway(provider)):
            return claims | reserved
        if not self._projects or len(await self._projects.list_projects()) == 1:
            return claims
        owners = await self._projects.find_projects("app", {app})
        return reserved | claims if owners.get(app) == DEFAULT_PROJECT else claims | reserved

    def _select_range(self, provider: Provider) -> tuple[range, PublishPolicy]:
        """Return the pool and the policy for a provider. On a peer, its owner's range applies."""
        if limits := provider.info.capabilities.host_port_range:
            pool = range(limits[0], limits[1] + 1)
            return pool, replace(self.policy, ports=pool)
        return self._pool, self.policy

    async def _allocate_one(
        self,
        app: str,
        key: str,
        transport: str,
        publish: str,
        wanted: int | None,
        provider: Provider,
        bound_by_app: set[HostPort],
        claims: dict[HostPort, tuple[str, str]],
        dry_run: bool,
        released_keys: Collection[str],
        preferred: int | None,
    ) -> int:
        async def is_usable(port: int) -> bool:
            host_port = (port, transport)
            holder = claims.get(host_port)
            twin = claims.get((port, "udp" if transport == "tcp" else "tcp"))
            if twin and provider.info.capabilities.native_services and not _is_same_component(twin, app, key):
                return False  # a node port belongs to one Service, for both transports
            transferable = port == wanted and holder is not None and holder[0] == app and holder[1] in released_keys
            owned = holder == (app, key) or transferable
            if owned and host_port in bound_by_app:
                return True
            if not (owned or holder is None):
                return False
            host = require_host_ports(provider)
            if await host.is_host_port_free(port, transport):
                return True
            # Envoy keeps the socket of a removed UDP listener for ten minutes, and reuses it if the listener returns.
            # The check for a private address ignores the sockets of gateways.
            may_linger = owned and transport == "udp" and _has_local_gateway(provider)
            may_yield = (
                transport == "tcp"
                and port in self.policy.gateway_ports
                and self._is_lent
                and await self._is_lent(provider.info.id)
            )
            return bool(may_linger or may_yield) and await host.is_host_port_free(port, transport, published=False)

        async def try_claim(port: int) -> bool:
            """Claim the port. This can fail if another application claimed it after `claims` was read."""
            if not await is_usable(port):
                return False
            return dry_run or await self._ledger.claim_port(
                provider.info.id, app, key, (port, transport), released_keys
            )

        if publish == "exact" and wanted:
            if await try_claim(wanted):
                return wanted
            limits = provider.info.capabilities.host_port_range
            if limits and not limits[0] <= wanted <= limits[1]:
                raise _port_range_error(app, key, wanted, provider.info.id, limits)
            holder = (await self._list_holders(app, provider) | claims).get((wanted, transport))
            raise _port_taken_error(app, key, wanted, await self._describe_holder(app, holder))
        current = next((port for (port, _), holder in claims.items() if holder == (app, key)), None)
        pool, policy = self._select_range(provider)
        for port in filter(policy.allows, _candidates(wanted, current or preferred, pool)):
            if await try_claim(port):
                return port
        raise PortTaken(
            f"No free port in the range {pool.start}-{pool.stop - 1} on {provider.info.id}.",
            where=key,
            hint="Widen docker.publish_ports, or stop another application.",
        )

    async def _describe_holder(self, app: str, holder: tuple[str, str] | None) -> str:
        if holder is None:
            return "another process on the host"
        if holder == _GATEWAY_HOLDER:
            return "the gateway"
        owners = await self._projects.find_projects("app", {app, holder[0]}) if self._projects else {}
        if owners.get(app) != owners.get(holder[0]):
            return FOREIGN_APP
        return f"{holder[1].split('/')[0]} of application {holder[0]}"


def _has_local_gateway(provider: Provider) -> bool:
    return provider.info.capabilities.networking == "gateway" and provider.info.origin == "internal"


def _is_same_component(holder: tuple[str, str], app: str, key: str) -> bool:
    return holder[0] == app and holder[1].partition("/")[0] == key.partition("/")[0]


def _range_warning(name: str, wanted: int, port: int, allowed: range) -> str:
    outcome = (
        "published there because it was set explicitly"
        if port == wanted
        else f"published on {port} instead; use --set {name}.publish={wanted} to override"
    )
    limits = f"{allowed.start}-{allowed.stop - 1}"
    return f"{WARNING_PREFIX}{name}: port {wanted} is outside docker.publish_ports ({limits}); {outcome}"


def _fallback_note(name: str, wanted: int, port: int, *, free: bool) -> str:
    if free:
        return f"{name} keeps its current port {port}; use --set {name}.publish={wanted} to move it to {wanted}"
    return f"{name}: port {wanted} is in use; published on {port} instead"


def _released_keys(
    app: str, components: Sequence[Component], claims: Mapping[HostPort, tuple[str, str]], untouched: Collection[str]
) -> set[str]:
    """Return the application's ledger keys whose ports are no longer needed and can pass to another component."""
    wanted = {
        key: (publish, port) for component in components for key, _, publish, port in published_ports(component)
    }

    def is_released(key: str, port: int) -> bool:
        if key not in wanted:
            return key.split("/")[0] not in untouched
        return wanted[key][0] == "exact" and wanted[key][1] not in (None, port)

    return {key for (port, _), (holder, key) in claims.items() if holder == app and is_released(key, port)}


def _candidates(wanted: int | None, current: int | None, pool: Iterable[int]) -> Iterable[int]:
    yield from (port for port in (current, wanted) if port)
    yield from pool


def _port_taken_error(app: str, key: str, port: int, holder: str) -> PortTaken:
    component = key.split("/")[0]
    return PortTaken(
        f"Port {port}, requested by {component}, is in use by {holder}.",
        where=key,
        component=component,
        hint=f"Free the port, or choose another: `iarnet retry {app} --set {component}.publish=auto`.",
    )


def _port_range_error(app: str, key: str, port: int, provider_id: str, limits: tuple[int, int]) -> PortTaken:
    component = key.split("/")[0]
    return PortTaken(
        f"{component} requests port {port}, but {provider_id} lets peers publish only {limits[0]}-{limits[1]}.",
        where=key,
        component=component,
        hint=f"Choose a port in that range, or run `iarnet deploy {app} --no-fetch --set {component}.publish=auto`.",
    )
