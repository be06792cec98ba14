"""Coordination of the gateways of an app that runs on several providers (decision 0108)."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from functools import partial
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import GatewayRefused, GatewayUnavailable, IarnetError, NotFound
from iarnet.models.app_traffic import AppMesh, imported_name
from iarnet.models.model_binding import MODELS_APP
from iarnet.models.plan import Plan
from iarnet.models.provider import ProviderState
from iarnet.models.traffic import Endpoint
from iarnet.models.tunnels import AppTunnels, Participant, TunnelGateway
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Store
from iarnet.traffic.gateway.base import Gateway, GatewayRelays
from iarnet.traffic.gateway.endpoint_waits import EndpointWaiter

_REFRESH_TIMEOUT_S = 5.0
"""How long one gateway can delay a change on another. It then catches up in the background."""

_POD_REFRESH_TIMEOUT_S = 30.0
"""The same for a gateway pod, whose configuration passes through the API server and a kubelet."""

_HEALTH_TIMEOUT_S = 15.0
_VACATED_HEALTH_TIMEOUT_S = 3.0
_POLL_INTERVAL_S = 0.5
_SINGLE_GATEWAY_INTERVAL_S = 2.0
_DESCRIPTION_INTERVAL_S = 5.0

log = structlog.get_logger()


class GatewayMesh:
    """Keeps each app's participants in the store, and passes changes of its endpoints to all of them.

    A gateway's configuration is derived from the store alone, so a gateway catches up by refreshing.

    Args:
        list_gateways: Returns the gateways that this node controls, by provider ID.
        get_node_id: Returns this node's ID; empty until the network has started.
        is_revoked: Returns whether a node's membership was revoked.
        relays: The local gateway's relays.
        process_host: The host at which the machines of the node's other processes reach the local gateway, or "".
        save_keys: Copies the gateways' tunnel keys and ports to the store.
    """

    def __init__(
        self,
        store: Store,
        local_id: str,
        list_gateways: Callable[[], Mapping[str, Gateway]],
        *,
        get_node_id: Callable[[], str] = str,
        is_revoked: Callable[[str], bool] = lambda _: False,
        relays: GatewayRelays | None = None,
        process_host: str = "",
        save_keys: Callable[[], Awaitable[None]] | None = None,
        serves_domains: bool = True,
    ) -> None:
        self.process_host = process_host
        self.is_revoked = is_revoked
        self.relays = relays
        self.save_keys = save_keys
        self._list_gateways = list_gateways
        self._get_node_id = get_node_id
        self._store = store
        self._local_id = local_id
        self._serves_domains = serves_domains
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._affected: set[str] | None = None
        self._outdated: set[str] = set()
        self._observed: object = None
        self._describe_at: dict[str, float] = {}

    async def connect(self, app: str, provider_id: str, *, strict: bool) -> None:
        """Update an app's participants after its services on a provider have changed.

        Raises:
            GatewayError: With `strict`, a new participant can't open its tunnel listener, or one rejects the change.
        """
        before, after = await self._update(app, require_all=strict)
        if after is None and before is None:
            return
        await self._refresh(app, (_list_reachable(before) | _list_reachable(after)) - {provider_id}, strict=strict)
        if gateway := self._list_gateways().get(provider_id):
            has_pod = _has_gateway_pods((await self._list_states()).get(provider_id))
            await (gateway.refresh(app, _POD_REFRESH_TIMEOUT_S) if has_pod else gateway.refresh(app))

    async def prepare_refresh(self, app: str) -> set[str]:
        """Update an app's participants after its domains have changed, and return the lost ones."""
        _, mesh = await self._update(app)
        return {*mesh.lost} - {self._local_id} if mesh else set()

    async def refresh_others(self, app: str, provider_id: str) -> None:
        """Have the app's other gateways apply the stored configuration. Those that fail catch up later."""
        await self._refresh(app, _list_reachable(await self._get_mesh(app)) - {provider_id})

    async def admit_endpoint(self, endpoint: Endpoint) -> None:
        """Pass a new endpoint to the other gateways, and wait until their tunnels to it work.

        Until then, its predecessor must not be drained.

        Raises:
            GatewayRefused: A gateway rejects the configuration.
            GatewayUnavailable: A gateway responds, but can't reach the endpoint.
        """
        if await self._get_mesh(endpoint.app) is None:
            return
        _, mesh = await self._update(endpoint.app)  # the endpoint's provider may just have returned
        others = await self._refresh(endpoint.app, _list_reachable(mesh) - {endpoint.provider_id}, strict=True)
        await asyncio.gather(*(self._wait_until_healthy(endpoint, id, gateway) for id, gateway in others.items()))

    async def drain_endpoint(self, endpoint: Endpoint, within_s: float, *, has_udp: bool) -> None:
        """Pass an endpoint's new state to the other gateways, and wait for their requests to it."""

        async def drain(provider_id: str) -> None:
            for gateway in (await self._refresh(endpoint.app, [provider_id])).values():
                with suppress(GatewayUnavailable):
                    waiter = EndpointWaiter(gateway.endpoint_loads, outlasts_outage=False)
                    await waiter.wait_until_idle(_as_imported(endpoint), within_s, has_udp=has_udp)

        await asyncio.gather(
            *map(drain, _list_reachable(await self._get_mesh(endpoint.app)) - {endpoint.provider_id})
        )

    @property
    def controller(self) -> Controller:
        """The controller that follows lost providers and changed addresses. A gateway that hangs delays no other."""
        return Controller(
            "gateway-mesh",
            self._list_passes,
            interval_s=_POLL_INTERVAL_S,
            expected_errors=(IarnetError,),
        )

    async def _list_passes(self) -> dict[str, KeyedPass] | float:
        gateways = self._list_gateways()
        if gateways.keys() <= {self._local_id} and self._affected == set() and not self._outdated:
            return _SINGLE_GATEWAY_INTERVAL_S
        await self._observe(gateways.keys())
        self._outdated &= gateways.keys()
        due = {id for id in self._affected or () if self._describe_at.get(id, 0) <= loop_time()}
        return {id: partial(self._catch_up, id, gateways[id]) for id in gateways.keys() & (self._outdated | due)}

    def _lock(self, app: str) -> asyncio.Lock:
        return self._locks.setdefault(app, asyncio.Lock())

    async def _get_mesh(self, app: str) -> AppMesh | None:
        return (await self._store.traffic.list_meshes(app)).get(app)

    async def _list_states(self) -> dict[str, ProviderState]:
        return {state.info.id: state for state in await self._store.providers.list_states()}

    async def _observe(self, gateway_ids: Collection[str]) -> None:
        """Update the participants and mark their gateways as outdated, if anything they depend on has changed."""
        traffic, states = self._store.traffic, await self._list_states()
        statuses = {
            id: (s.status, s.info.capabilities.tunnels, s.info.trusted_with_secrets) for id, s in states.items()
        }
        observed = (await traffic.get_version(), statuses, set(gateway_ids), self._get_node_id())
        if observed == self._observed:
            return
        services, affected = await traffic.list_services(), set()
        remote = {s.app for s in services if s.provider_id != self._local_id and s.provider_id in gateway_ids}
        for app in remote | (await traffic.list_meshes()).keys():
            for mesh in await self._update(app, describes_new=False):
                affected |= {each.provider_id for each in mesh.tunnels.participants} if mesh else set()
        affected |= {id for id in gateway_ids if id in states and states[id].info.node_id}
        affected |= {s.provider_id for s in services if s.app in remote and s.provider_id != self._local_id}
        self._outdated |= affected | (self._affected or set())
        self._affected, self._observed = affected, observed

    async def _catch_up(self, provider_id: str, gateway: Gateway) -> None:
        """Apply the stored configuration, then record how the gateway is reached now."""
        self._outdated.discard(provider_id)
        self._describe_at[provider_id] = loop_time() + _DESCRIPTION_INTERVAL_S
        try:
            await gateway.refresh()
            await self._describe_again(provider_id, gateway)
        except Exception:
            self._outdated.add(provider_id)
            raise

    async def _describe_again(self, provider_id: str, gateway: Gateway) -> None:
        traffic, description = self._store.traffic, None
        meshes, states = await traffic.list_meshes(), await self._list_states()
        apps = {service.app for service in await traffic.list_services(provider_id=provider_id)}
        for app in apps | {app for app, mesh in meshes.items() if mesh.tunnels.find(provider_id)}:
            if provider_id in await self._select_providers(app, states):
                if description is None or _has_gateway_pods(states.get(provider_id)):
                    description = await gateway.describe_tunnel(app)
                await self._update(app, {provider_id: description})

    async def _select_providers(self, app: str, states: Mapping[str, ProviderState]) -> set[str]:
        """Return the providers whose gateways take part in an app, or none if it needs no tunnels."""
        serving = {service.provider_id for service in await self._store.traffic.list_services(app)}
        found = {id for id in serving if id in states and states[id].info.capabilities.tunnels}
        # A peer may refuse a domain, and an Ingress serves only an app that is all in its cluster. An adopter's own
        # gateway takes part as a borrowed one.
        has_cluster = len(found) > 1 and any(_has_gateway_pods(states[id]) for id in found)
        has_peer = any(states[id].info.node_id and not states[id].info.adopted_origin_id for id in found)
        if self._serves_domains and (has_peer or has_cluster) and await self._store.domains.list(app):
            found.add(self._local_id)
        if app == MODELS_APP:  # the node serves it even without an engine
            found |= serving & {self._local_id}
        return found if len(found) > 1 else set()

    async def _update(
        self,
        app: str,
        descriptions: Mapping[str, TunnelGateway] | None = None,
        *,
        describes_new: bool = True,
        require_all: bool = False,
    ) -> tuple[AppMesh | None, AppMesh | None]:
        """Store an app's current participants, and return them as they were before and are now."""
        found = dict(descriptions or {})
        if describes_new:
            found = await self._describe_new(app, found.keys(), require_all=require_all) | found
        async with self._lock(app):
            before, states = await self._get_mesh(app), await self._list_states()
            wanted = await self._select_providers(app, states)
            if wanted and wanted.isdisjoint(self._list_gateways()):
                return None, None  # another node that shares the store controls these gateways
            known = {each.provider_id: each.gateway for each in before.tunnels.participants} if before else {}
            gateways = {id: gateway for id, gateway in (known | found).items() if id in wanted}
            after = await self._build_mesh(app, gateways, states, before) if gateways else None
            if after != before:
                with suppress(NotFound):  # deleted in the meantime
                    await self._store.traffic.set_mesh(app, after)
            return before, after

    async def _describe_new(self, app: str, known: Collection[str], *, require_all: bool) -> dict[str, TunnelGateway]:
        states, gateways = await self._list_states(), self._list_gateways()
        if not (wanted := await self._select_providers(app, states)):
            return {}
        mesh = await self._get_mesh(app)
        new = sorted(
            id
            for id in wanted & gateways.keys()
            if id not in known and not (mesh and mesh.tunnels.find(id)) and not self._is_lost(id, states)
        )
        results = await asyncio.gather(*(gateways[id].describe_tunnel(app) for id in new), return_exceptions=True)
        for id, result in zip(new, results, strict=True):
            if isinstance(result, IarnetError):
                # A provider that the app is leaving needs no tunnel. After an eviction, its owner refuses one.
                plan = await self._get_latest_plan(app) if require_all else None
                if require_all and not (plan and (_is_vacated(plan, id) or plan.is_optional(id))):
                    raise result
            elif isinstance(result, BaseException):
                raise result
        return {id: result for id, result in zip(new, results, strict=True) if isinstance(result, TunnelGateway)}

    async def _build_mesh(
        self,
        app: str,
        gateways: Mapping[str, TunnelGateway],
        states: Mapping[str, ProviderState],
        before: AppMesh | None,
    ) -> AppMesh:
        origin = self._get_node_id() or (before.tunnels.id.rpartition("/")[0] if before else "")
        participants = tuple(
            Participant(provider_id=id, gateway=gateway, node_id=(id in states and states[id].info.node_id) or origin)
            for id, gateway in sorted(gateways.items())
        )
        lost = tuple(id for id in sorted(gateways) if self._is_lost(id, states))
        fails_fast = any(each.high_availability for each in await self._store.revisions.list(app, limit=1))
        tunnels = AppTunnels(id=f"{origin}/{app}", participants=participants, fails_fast=fails_fast)
        return AppMesh(tunnels=tunnels, lost=lost)

    def _is_lost(self, provider_id: str, states: Mapping[str, ProviderState]) -> bool:
        return provider_id in states and states[provider_id].status == "unreachable"

    async def _refresh(self, app: str, provider_ids: Collection[str], *, strict: bool = False) -> dict[str, Gateway]:
        """Refresh an app on gateways concurrently, and return those that confirmed. `strict` raises a rejection."""

        async def refresh(id: str, gateway: Gateway) -> bool:
            within_s = _POD_REFRESH_TIMEOUT_S if _has_gateway_pods(states.get(id)) else _REFRESH_TIMEOUT_S
            try:
                async with asyncio.timeout(within_s):
                    await gateway.refresh(app, within_s)
            except (IarnetError, TimeoutError) as error:
                self._outdated.add(id)
                if strict and isinstance(error, GatewayRefused):
                    raise
                log.warning("gateway did not confirm a change", app=app, provider=id, problem=str(error) or "timeout")
                return False
            return True

        gateways = {id: gateway for id, gateway in self._list_gateways().items() if id in provider_ids}
        states = await self._list_states() if gateways else {}
        confirmed = await asyncio.gather(*(refresh(id, gateway) for id, gateway in gateways.items()))
        return {id: gateway for (id, gateway), ok in zip(gateways.items(), confirmed, strict=True) if ok}

    async def _wait_until_healthy(self, endpoint: Endpoint, provider_id: str, gateway: Gateway) -> None:
        if not await self._is_imported(endpoint, provider_id):
            return
        waiter = EndpointWaiter(gateway.endpoint_loads, outlasts_outage=False)
        plan = await self._get_latest_plan(endpoint.app)
        # Moving an app off a provider must be possible without a tunnel.
        is_vacated = plan is not None and _is_vacated(plan, provider_id)
        within_s = _VACATED_HEALTH_TIMEOUT_S if is_vacated else _HEALTH_TIMEOUT_S
        try:
            await waiter.wait_until_healthy(_as_imported(endpoint), lambda: True, within_s)
        except GatewayUnavailable:
            return
        except TimeoutError:
            if is_vacated or (plan and await self._only_publishes(plan, provider_id)):
                return
            if await self._is_imported(endpoint, provider_id):
                raise await self._unreachable_error(endpoint, provider_id) from None

    async def _get_latest_plan(self, app: str) -> Plan | None:
        latest = await self._store.deployments.list(app, limit=1)
        return await self._store.deployments.get_plan(latest[0].id) if latest else None

    async def _only_publishes(self, plan: Plan, provider_id: str) -> bool:
        """Return whether a provider takes part only to forward published ports.

        The user did not ask for that, so a tunnel that does not work is reported as a warning instead.
        """
        running = {*plan.placement.provider_ids, *(each.provider_id for each in plan.kept)}
        is_entry = provider_id in (*plan.entry_providers.values(), *plan.ingress_providers)
        return is_entry and provider_id not in running and not await self._store.domains.list(plan.app)

    async def _is_imported(self, endpoint: Endpoint, provider_id: str) -> bool:
        """Return whether a provider's gateway has the endpoint as an active one."""
        traffic = await self._store.traffic.get_app_traffic(endpoint.app, provider_id)
        return any(s.component == endpoint.component for s in traffic.services) and any(
            (e.instance, e.state) == (imported_name(endpoint), "active") for e in traffic.imported
        )

    async def _unreachable_error(self, endpoint: Endpoint, provider_id: str) -> GatewayUnavailable:
        mesh = await self._get_mesh(endpoint.app)
        home = mesh and mesh.tunnels.find(endpoint.provider_id)
        addresses = ", ".join(f"{a.ip} port {a.port}" for a in home.gateway.addresses) if home else ""
        return GatewayUnavailable(
            f"The gateway of {provider_id} cannot reach {endpoint.instance} on {endpoint.provider_id}.",
            where=endpoint.provider_id,
            hint=f"Allow TCP connections from {provider_id} to one of these addresses: {addresses}."
            if addresses
            else f"No address leads to {endpoint.provider_id}. Give it a peer that accepts connections.",
        )


def _list_reachable(mesh: AppMesh | None) -> set[str]:
    return {each.provider_id for each in mesh.tunnels.participants} - {*mesh.lost} if mesh else set()


def _has_gateway_pods(state: ProviderState | None) -> bool:
    """Return whether a provider has a gateway pod per app instead of one gateway for all (decision 0122)."""
    return state is not None and state.info.capabilities.native_services


def _is_vacated(plan: Plan, provider_id: str) -> bool:
    return any(each.kind == "release" and each.provider_id == provider_id for each in plan.operations)


def _as_imported(endpoint: Endpoint) -> Endpoint:
    return endpoint.model_copy(update={"instance": imported_name(endpoint)})
