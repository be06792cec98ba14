"""The network paths from applications and tasks to the node's model router (decision 0335).

The router is the only endpoint of `MODELS_APP`, on the node's own gateway. Other providers serve that application
through tunnels. Its `FirewallState` on a provider has an `allow-app` rule for each client network there.

The provider of an adopted application is its origin's scope on a machine, where `MODELS_APP` is the origin's. So the
adopter serves its own in its own scope on that machine, and links the client's network across the two.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Address
from weakref import WeakValueDictionary

from iarnet.errors import GatewayUnavailable, IarnetError, NotFound
from iarnet.models.app_traffic import imported_name
from iarnet.models.firewall import AppLink, FirewallRule, FirewallState
from iarnet.models.instance import InstanceSpec
from iarnet.models.model_binding import (
    MODELS_APP,
    MODELS_COMPONENT,
    MODELS_EPOCH,
    MODELS_PORT,
    derive_router_address,
    is_model_key,
)
from iarnet.models.sharing import split_remote_id
from iarnet.models.task import ACTIVE_STATES
from iarnet.models.traffic import PENDING_ADDRESS, AppNetwork, Endpoint, Service
from iarnet.models.workload import is_task_app
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.providers.base import Provider, Providers
from iarnet.providers.capabilities import require_app_networks, require_network_lookup
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateways
from iarnet.traffic.gateway.endpoint_waits import EndpointWaiter
from iarnet.traffic.gateway.noop import NoopGateway

_REVIEW_INTERVAL_S = 5.0
_READY_TIMEOUT_S = 30.0
_POLL_INTERVAL_S = 0.1


class ModelPaths:
    """Opens a path before an instance that calls models starts, and closes those that are no longer used.

    `local_id` is the provider ID of this node's own gateway, and `owner` identifies the installation.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        gateways: Gateways,
        clock: Clock,
        *,
        local_id: str,
        owner: str,
        get_node_id: Callable[[], str],
    ) -> None:
        self._store = store
        self._providers = providers
        self._gateways = gateways
        self._clock = clock
        self._local_id = local_id
        self._get_node_id = get_node_id
        self._restored: set[tuple[str, str]] = set()
        self._endpoint = Endpoint(
            app=MODELS_APP,
            component=MODELS_COMPONENT,
            instance=MODELS_APP,
            provider_id=local_id,
            revision=1,
            address=derive_router_address(owner),
        )
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._router_lock = asyncio.Lock()

    @property
    def controller(self) -> Controller:
        """The controller that closes paths and opens those of adopted instances. No provider delays another."""
        return Controller(
            "model-paths",
            self._list_passes,
            interval_s=_REVIEW_INTERVAL_S,
            wake_on={"app"},
            expected_errors=(IarnetError,),
        )

    async def open(self, provider: Provider, spec: InstanceSpec) -> None:
        """Let the network of an instance reach the router, and wait until it does. Idempotent.

        Raises:
            IarnetError: A gateway is not running, a tunnel does not work, or the router does not listen.
        """
        if (id := await self.find_serving_id(provider.info.id)) is None:
            message = f"The owner of {provider.info.id} does not offer it to this node, so it cannot reach models."
            raise GatewayUnavailable(message, where=provider.info.id, hint="See `iarnet network peers ls`.")
        serving, project = self._providers.get(id), spec.network_project
        for each in {id, self._local_id}:
            if isinstance(self._gateways.get(each), NoopGateway):
                message = f"Models are reached through gateways, and that of {each} is not running."
                raise GatewayUnavailable(message, where=each, hint="Run `iarnet doctor`, and set `gateway.enabled`.")
        if not provider.info.capabilities.native_services:
            address_count = max(spec.gateway_hosts.values(), default=0) + 1
            await require_app_networks(provider).ensure_network(spec.app, address_count, spec.network_size, project)
        rule = FirewallRule(
            kind="allow-app",
            id=f"{spec.app}.{project}",
            app=MODELS_APP,
            source_app=spec.app,
            component=MODELS_COMPONENT,
            port=MODELS_PORT,
            created_at=self._clock(),
            created_by="",
        )
        async with self._locks.setdefault(id, asyncio.Lock()):
            rules = {rule.id: rule} | {each.id: each for each in await self._list_rules(id)}
            await self._apply(serving, [*rules.values()])
        await self._await_router()
        if id != self._local_id:
            await self._await_tunnel(id)

    async def find_serving_id(self, provider_id: str) -> str | None:
        """Return the provider that serves the router to instances on another; None if it is not advertised.

        That is the provider itself, unless it is the scope of adopted applications.
        """
        client = next((each.info for each in self._providers.all() if each.info.id == provider_id), None)
        if client is None or not client.adopted_origin_id:
            return provider_id
        plain_id = split_remote_id(client.remote_id)[0]
        if client.node_id == self._get_node_id():
            return plain_id
        infos = (state.info for state in await self._store.providers.list_states())
        return next((each.id for each in infos if (each.node_id, each.remote_id) == (client.node_id, plain_id)), None)

    async def _list_passes(self) -> dict[str, KeyedPass]:
        if not (states := await self._store.firewall.list_states(MODELS_APP)):
            await self._close_router()
        adopted = await self._list_adopted_clients()
        self._restored &= adopted
        passes: dict[str, KeyedPass] = {each.provider_id: partial(self._review, each.provider_id) for each in states}
        return passes | {f"{app} on {id}": partial(self._restore, app, id) for app, id in adopted}

    async def _list_adopted_clients(self) -> set[tuple[str, str]]:
        """Return the adopted applications that are bound to models, each with the active providers that run it."""
        if not (ids := {each.info.id for each in self._providers.all() if each.info.adopted_origin_id}):
            return set()
        store = self._store
        ids &= {state.info.id for state in await store.providers.list_states() if state.status == "active"}
        apps = {each.app for each in await store.resource_bindings.list_bindings() if each.model}
        instances = [each for app in apps for each in await store.instances.list(app)]
        return {(each.app, each.provider_id) for each in instances if each.provider_id in ids}

    async def _restore(self, app: str, provider_id: str) -> float:
        """Open the path of instances that an earlier controller has started."""
        for instance in await self._store.instances.list(app, provider_id):
            if (app, provider_id) in self._restored:
                break
            spec = await self._store.instances.get_spec(instance.name)
            if spec and any(map(is_model_key, spec.env)):
                await self.open(self._providers.get(provider_id), spec)
                self._restored.add((app, provider_id))
        return _REVIEW_INTERVAL_S

    async def _review(self, provider_id: str) -> float:
        async with self._locks.setdefault(provider_id, asyncio.Lock()):
            rules = await self._list_rules(provider_id)
            used = [rule for rule in rules if await self._is_used(rule, provider_id)]
            if provider := next((each for each in self._providers.all() if each.info.id == provider_id), None):
                if used != rules:
                    await (self._apply(provider, used) if used else self._close(provider))
            elif not used and all(s.info.id != provider_id for s in await self._store.providers.list_states()):
                await self._store.traffic.set_services(MODELS_APP, provider_id, ())
                await self._store.firewall.save_state(FirewallState(app=MODELS_APP, provider_id=provider_id))
        return _REVIEW_INTERVAL_S

    async def _list_rules(self, provider_id: str) -> list[FirewallRule]:
        states = await self._store.firewall.list_states(MODELS_APP, provider_id)
        return [rule for state in states for rule in state.applied]

    async def _is_used(self, rule: FirewallRule, provider_id: str) -> bool:
        store, (app, project) = self._store, rule.id.split(".")
        if is_task_app(app):
            tasks = (t for t in await store.tasks.list_tasks(ACTIVE_STATES) if t.spec.models and t.project == project)
            return any(task.attempts[-1].provider_id == provider_id for task in tasks)
        with suppress(NotFound):
            if any(each.model for each in await store.resource_bindings.list_bindings(app)):
                # A change that stops an instance before it starts the next has none for a moment.
                is_changing = (await store.apps.get(app)).status in CHANGING_STATUSES
                ids = {each.provider_id for each in await store.instances.list(app)}
                return is_changing or provider_id in [await self.find_serving_id(id) for id in ids]
        return False

    async def _apply(self, provider: Provider, rules: Sequence[FirewallRule]) -> None:
        """Store a provider's rules and apply them. Networks are looked up again, since one may have been replaced."""
        id, is_native = provider.info.id, provider.info.capabilities.native_services
        links = () if is_native else [link for rule in rules if (link := await self._find_link(provider, rule))]
        if not provider.info.node_id:  # the owner of a peer's provider does this itself
            for name in await self._store.traffic.delete_previous_model_links(id, links):
                await self._gateways.get(id).refresh(name)
        state = FirewallState(app=MODELS_APP, provider_id=id, applied=tuple(rules), links=tuple(links))
        if [state] != await self._store.firewall.list_states(MODELS_APP, id):
            await self._store.firewall.save_state(state)
        await self._serve_router()
        if id != self._local_id:
            network = None if is_native else await require_app_networks(provider).ensure_network(MODELS_APP)
            await self._gateways.get(id).serve(MODELS_APP, id, [_build_service(id, network)])

    async def _find_link(self, serving: Provider, rule: FirewallRule) -> AppLink | None:
        app = rule.source_app or ""
        claim = next((each.claim for each in await self._store.controls.list(app) if each.is_adopted_here), None)
        if claim is None:
            return await _build_link(serving, rule)
        for client in (each for each in self._providers.all() if each.info.adopted_origin_id == claim.origin_id):
            if await self.find_serving_id(client.info.id) == serving.info.id:
                return await _build_link(client, rule)
        return None

    async def _close(self, provider: Provider) -> None:
        """Remove the service from a provider. Its state goes last, so that a failure is retried."""
        id = provider.info.id
        if id != self._local_id:
            await self._gateways.get(id).serve(MODELS_APP, id, ())
            await provider.release(MODELS_APP, MODELS_EPOCH)
        await self._store.firewall.save_state(FirewallState(app=MODELS_APP, provider_id=id))

    async def _serve_router(self) -> None:
        gateway, traffic = self._gateways.get(self._local_id), self._store.traffic
        async with self._router_lock:
            if self._endpoint not in await traffic.list_endpoints(MODELS_APP, self._local_id):
                # Clients use links and tunnels. The service's own listener needs no engine on a loopback address.
                network = AppNetwork(subnet="127.0.0.0/8", addresses=(str(IPv4Address(self._endpoint.address) + 1),))
                await gateway.serve(MODELS_APP, self._local_id, [_build_service(self._local_id, network)])
                await traffic.put_endpoint(self._endpoint)
            await gateway.refresh(MODELS_APP, _READY_TIMEOUT_S)

    async def _close_router(self) -> None:
        async with self._router_lock:
            is_served = await self._store.traffic.list_services(MODELS_APP, self._local_id)
            if is_served and not await self._store.firewall.list_states(MODELS_APP):
                await self._gateways.get(self._local_id).serve(MODELS_APP, self._local_id, ())

    async def _await_router(self) -> None:
        address = self._endpoint.address
        with suppress(TimeoutError):
            async with asyncio.timeout(_READY_TIMEOUT_S):
                while True:
                    with suppress(OSError):
                        _, writer = await asyncio.open_connection(address, MODELS_PORT)
                        return writer.close()
                    await asyncio.sleep(_POLL_INTERVAL_S)
        raise GatewayUnavailable(
            f"The node does not serve models at {address}:{MODELS_PORT}.",
            where=self._local_id,
            hint="Check its log.",
        )

    async def _await_tunnel(self, provider_id: str) -> None:
        imported = self._endpoint.model_copy(update={"instance": imported_name(self._endpoint)})
        waiter = EndpointWaiter(self._gateways.get(provider_id).endpoint_loads)
        try:
            await waiter.wait_until_healthy(imported, lambda: True, _READY_TIMEOUT_S)
        except TimeoutError:
            mesh = (await self._store.traffic.list_meshes(MODELS_APP)).get(MODELS_APP)
            home = mesh and mesh.tunnels.find(self._local_id)
            addresses = ", ".join(f"{a.ip} port {a.port}" for a in home.gateway.addresses) if home else ""
            raise GatewayUnavailable(
                f"The gateway of {provider_id} cannot reach this node, through which it calls models.",
                where=provider_id,
                hint=f"Allow TCP connections from {provider_id} to one of these addresses: {addresses}."
                if addresses
                else "No address leads to this node. Set `network.advertise_addr`.",
            ) from None


async def _build_link(provider: Provider, rule: FirewallRule) -> AppLink | None:
    app, project = rule.id.split(".")
    if (network := await require_network_lookup(provider).find_network(app, project)) is None:
        return None
    return AppLink(
        rule_id=rule.id,
        source=app,
        project=project,
        origin_id=provider.info.adopted_origin_id,
        component=MODELS_COMPONENT,
        port=MODELS_PORT,
        access_port=MODELS_PORT,
        address=network.addresses[0],
        subnet=network.subnet,
        bridge=network.bridge,
    )


def _build_service(provider_id: str, network: AppNetwork | None) -> Service:
    """Build the service in a network, or else in a cluster. As plain TCP, it neither buffers nor times out."""
    return Service(
        app=MODELS_APP,
        component=MODELS_COMPONENT,
        port=MODELS_PORT,
        protocol="tcp",
        provider_id=provider_id,
        address=network.addresses[0] if network else PENDING_ADDRESS,
        subnet=network.subnet if network else PENDING_ADDRESS,
        bridge=network.bridge if network else "",
        is_native=network is None,
    )
