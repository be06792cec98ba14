"""The firewall controller: it applies the stored rules on this node's providers, and records what they confirm."""

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from ipaddress import IPv4Address, IPv4Network
from typing import Final
from weakref import WeakValueDictionary

import structlog
from pydantic import ValidationError

from iarnet.errors import (
    GatewayRefused,
    GatewayUnavailable,
    IarnetError,
    NotFound,
    PortTaken,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.firewall import (
    GATEWAY_HOST,
    MAX_EGRESS_DESTINATIONS,
    MAX_EGRESS_UDP_PORTS,
    AppLink,
    EgressDestination,
    EgressPolicy,
    FirewallRule,
    FirewallState,
    select_rules,
)
from iarnet.models.instance import InstanceSpec
from iarnet.models.model_binding import MODELS_APP, is_model_key
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderInfo
from iarnet.models.traffic import AppNetwork
from iarnet.models.workload import is_task_app
from iarnet.planning.firewall import build_obstacle_error, find_rule_obstacle
from iarnet.providers.base import Provider, Providers
from iarnet.providers.capabilities import (
    require_app_networks,
    require_egress_control,
    require_host_ports,
    require_native_services,
    require_network_lookup,
)
from iarnet.providers.egress_rules import BoundServers, is_preview
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Store
from iarnet.traffic.firewall.client_providers import ClientProviders, StartChange
from iarnet.traffic.firewall.layout import AppLayout, load_layout
from iarnet.traffic.firewall.model_paths import ModelPaths
from iarnet.traffic.gateway.base import Gateways
from iarnet.traffic.gateway.noop import NoopGateway

_POLL_INTERVAL_S = 0.5
_RETRY_DELAY_S = 2.0
_REVIEW_INTERVAL_S = 30.0
_REFRESH_TIMEOUT_S = 30.0
_EGRESS: Final = "deny-egress"
"""The kind and the ID of that rule, under which the errors of a preview's filter are recorded too."""

log = structlog.get_logger(__name__)


@dataclass
class _Pass:
    """One attempt to apply an application's rules on a provider.

    `provider` is None for the local gateway of a node without an engine, which serves only domains. `state` is what
    is stored, and `errors` are by rule ID.
    """

    provider: Provider | None
    layout: AppLayout
    rules: list[FirewallRule]
    state: FirewallState
    errors: dict[str, IarnetError] = field(default_factory=dict)

    @property
    def is_native(self) -> bool:
        return self.provider is not None and self.provider.info.capabilities.native_services

    @property
    def remaining(self) -> list[FirewallRule]:
        return [rule for rule in self.rules if rule.id not in self.errors]

    def uses_gateway(self, rule: FirewallRule) -> bool:
        return self.is_native or rule.kind != "deny-egress"

    @contextmanager
    def attribute_errors(self, *rules: FirewallRule) -> Iterator[None]:
        """Record an error of the block as that of `rules`. Without any rule, raise it."""
        try:
            yield
        except IarnetError as error:
            if not rules:
                raise
            self.errors |= {rule.id: error for rule in rules}


class FirewallController:
    """Applies firewall rules (decision 0169). `local_id` is the provider ID of this node's own gateway.

    Gateways derive source restrictions from the store by themselves, so those hold even before the controller has
    confirmed them. `start_change` starts the changes that serve an application on the providers of its sources.
    A preview has an egress filter even without a rule (decision 0269), with the exceptions in `egress`.
    The states of `MODELS_APP` belong to `model_paths`.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        gateways: Gateways,
        local_id: str = LOCAL_PROVIDER_ID,
        start_change: StartChange | None = None,
        egress: EgressSettings = DEFAULT_EGRESS,
        model_paths: ModelPaths | None = None,
    ) -> None:
        self._model_paths = model_paths
        self._preview_networks = tuple(map(IPv4Network, egress.preview_networks))
        self._bound_servers = BoundServers(store)
        self._store = store
        self._providers = providers
        self._gateways = gateways
        self._local_id = local_id
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._filters: dict[str, dict[str, object]] = defaultdict(dict)
        self._observed: dict[str, tuple[int, float]] = {}
        self._clients = ClientProviders(store, start_change) if start_change else None
        self._targets: dict[str, set[str]] = defaultdict(set)

    async def prepare_start(self, provider: Provider, spec: InstanceSpec) -> None:
        """Put an application's rules in place before one of its recorded instances starts.

        Raises:
            IarnetError: A rule that denies something would not hold, or a bound resource or model cannot be used now.
        """
        firewall, provider_id = self._store.firewall, provider.info.id
        uses_models = any(map(is_model_key, spec.env))
        if not (uses_models or provider.info.capabilities.native_services or await firewall.is_involved(spec.app)):
            return
        denying = [rule for rule in await firewall.list_rules(spec.app) if rule.kind != "allow-app"]
        for rule in denying:
            if obstacle := find_rule_obstacle(rule, provider.info, [spec]):
                raise build_obstacle_error(rule, provider_id, obstacle)
        if self._model_paths and uses_models:
            await self._model_paths.open(provider, spec)
        if is_task_app(spec.app):
            return
        grants = await firewall.list_rules(source_app=spec.app)
        bindings = await self._store.resource_bindings.list_bindings(app=spec.app)
        for target in {rule.app for rule in grants} | {binding.resource for binding in bindings}:
            if resource := await self._store.resources.find(target):
                resource.require_writable()
        capabilities = provider.info.capabilities
        is_filtered = await self._needs_filter(spec.app, provider.info)
        if not (is_filtered or grants):
            return
        if capabilities.app_networks:
            address_count = max(spec.gateway_hosts.values(), default=0) + 1
            await require_app_networks(provider).ensure_network(spec.app, address_count, spec.network_size)
        for rule in grants:
            # Unless it is bound, another application's problem must not keep this one from starting.
            with suppress(*(() if rule.is_binding else (IarnetError,))):
                await self._open_path(rule, provider)
        if is_filtered and capabilities.native_services:
            await self._gateways.get(provider_id).refresh(spec.app, _REFRESH_TIMEOUT_S)
        elif is_filtered:
            async with self._locks.setdefault(provider_id, asyncio.Lock()):
                self._filters[provider_id].pop(spec.app, None)  # the host may have restarted
                if error := (await self._apply(spec.app, provider_id, provider, is_starting=True)).get(_EGRESS):
                    raise error

    @property
    def controller(self) -> Controller:
        """The controller that follows the rules and the traffic configuration. One provider never delays another."""
        return Controller(
            "firewall",
            self._list_passes,
            interval_s=_POLL_INTERVAL_S,
            wake_on={"app", "provider"},
            starts_at_once=True,
        )

    async def _open_path(self, rule: FirewallRule, provider: Provider) -> None:
        """Apply an `allow-app` rule on a provider of its source. It has no effect while its target is stopped."""
        info = provider.info
        if self._clients:
            await self._clients.await_services(rule.app, info)
        async with self._locks.setdefault(info.id, asyncio.Lock()):
            error = (await self._apply(rule.app, info.id, provider)).get(rule.id)
        layout = await load_layout(self._store, rule.app, [rule])
        if layout.hosts and (info.id not in layout.hosts or isinstance(error, ProviderRefused)):
            reason = layout.find_obstacle(rule, info) or (error.message if error else "its tunnel was not set up")
            raise ProviderRefused(
                f"{rule.source_app} cannot reach {rule.app} from {info.id}: {reason.removesuffix('.')}.",
                where=info.id,
                hint=f"See `iarnet apps events {rule.app}`, "
                f"or place {rule.source_app} on the provider of {rule.app}.",
            )
        if error:
            raise error

    async def _list_passes(self) -> dict[str, KeyedPass]:
        firewall = self._store.firewall
        if not (await firewall.list_rules() or await firewall.list_states() or any(self._targets.values())):
            return {}
        providers = {self._local_id: None} | {p.info.id: p for p in self._providers.all() if p.info.runs_containers}
        return {id: partial(self._apply_all, id, provider) for id, provider in providers.items()}

    async def _apply_all(self, provider_id: str, provider: Provider | None) -> float:
        """Apply the rules of all applications on a provider after a change, a failure, or the review interval."""
        current = await self._store.traffic.get_version(), loop_time() // _REVIEW_INTERVAL_S
        if self._observed.get(provider_id) != current and not await self._try_all(provider_id, provider):
            return _RETRY_DELAY_S
        self._observed[provider_id] = current
        return _POLL_INTERVAL_S

    async def _try_all(self, provider_id: str, provider: Provider | None) -> bool:
        firewall = self._store.firewall
        rules, targets = await firewall.list_rules(), self._targets[provider_id]
        apps = {rule.app for rule in rules}
        apps |= {state.app for state in await firewall.list_states(provider_id=provider_id)} - {MODELS_APP}
        if not (apps or targets):
            return True
        states = await self._store.providers.list_states()
        if any(each.info.id == provider_id and each.status == "unreachable" for each in states):
            self._filters[provider_id].clear()  # its host may be restarting
            return False
        is_complete = True
        current = {rule.app for rule in rules if rule.source_app}
        # Targets come first, because the egress filter of a source admits only the links that are stored.
        for app in sorted(apps, key=lambda app: (app not in current, app)):
            try:
                async with self._locks.setdefault(provider_id, asyncio.Lock()):
                    errors = await self._apply(app, provider_id, provider)
                is_complete &= all(isinstance(error, ProviderRefused) for error in errors.values())
            except IarnetError as error:
                log.warning(
                    "firewall rules not lifted; retrying", app=app, provider=provider_id, problem=error.message
                )
                is_complete = False
        if provider and self._clients:
            # A former target stays under review until its services have left. Reconciliation covers a restart.
            unsettled = {app for app in targets | current if not await self._clients.review(app, provider.info)}
            self._targets[provider_id] = current | unsettled
            is_complete &= not unsettled
        return is_complete

    async def _apply(
        self, app: str, provider_id: str, provider: Provider | None, *, is_starting: bool = False
    ) -> dict[str, IarnetError]:
        """Apply an application's rules while the provider's lock is held, and return the errors by rule ID.

        Raises:
            IarnetError: The store is unavailable, or a removed rule could not be lifted.
        """
        empty = FirewallState(app=app, provider_id=provider_id)
        stored = await self._store.firewall.list_rules(app)
        layout = await load_layout(self._store, app, stored)
        before = next(iter(await self._store.firewall.list_states(app, provider_id)), empty)
        is_used = provider_id in layout.hosts | layout.participants
        rules = [rule for rule in stored if is_used and provider_id in layout.list_providers(rule)]
        if (not (rules or is_starting) and before == empty) or (provider is None and provider_id in layout.hosts):
            return {}
        attempt = _Pass(provider, layout, rules, before)
        for rule in rules:
            if provider and (obstacle := layout.find_obstacle(rule, provider.info)):
                attempt.errors[rule.id] = ProviderRefused(f"{obstacle}.", where=provider_id, hint="Remove the rule.")
        if provider and not attempt.is_native:
            await self._apply_egress(attempt, provider, is_starting=is_starting)
        await self._store_links(attempt)
        await self._apply_gateway(attempt)
        await self._update_sources(attempt, before)
        await self._save(
            attempt,
            applied=tuple(attempt.remaining),
            problems={id: error.message for id, error in attempt.errors.items() if not isinstance(error, NotFound)},
            addresses={each.id: _format_address(attempt, each) for each in attempt.remaining if each.source_app},
        )
        return attempt.errors

    async def _save(self, attempt: _Pass, **changes: object) -> None:
        if (state := attempt.state.model_copy(update=changes)) != attempt.state:
            await self._store.firewall.save_state(state)
            attempt.state = state

    async def _store_links(self, attempt: _Pass) -> None:
        links = []
        if attempt.provider and not attempt.is_native:
            for rule in select_rules(attempt.remaining, "allow-app"):
                with attempt.attribute_errors(rule):
                    try:
                        links.append(await _build_link(attempt, attempt.provider, rule))
                    except ProviderUnavailable:  # its clients can still use a listener that is open
                        links += (each for each in attempt.state.links if each.rule_id == rule.id)
                        raise
        await self._save(attempt, links=tuple(links))

    async def _apply_gateway(self, attempt: _Pass) -> None:
        """Wait until the gateway has the stored configuration, and find the rules whose listeners it rejected."""
        app, gateway = attempt.state.app, self._gateways.get(attempt.state.provider_id)
        rules = [rule for rule in attempt.remaining if attempt.uses_gateway(rule)]
        removed = [rule for rule in attempt.state.applied if attempt.uses_gateway(rule) and rule not in attempt.rules]
        if not (rules or removed):
            return
        # A removed rule stays on record until the gateway has confirmed that it is gone.
        with attempt.attribute_errors(*([] if removed else rules)):
            if rules and isinstance(gateway, NoopGateway):
                message = "The gateway is not running."
                raise GatewayUnavailable(message, where=attempt.state.provider_id, hint="Run `iarnet doctor`.")
            try:
                await gateway.refresh(app, _REFRESH_TIMEOUT_S)
            except GatewayRefused:
                if attempt.is_native or not await gateway.service_bind_errors(app):
                    raise
            rejected = await gateway.service_bind_errors(app) if rules else {}
            for rule in rules:
                if reason := next(filter(None, map(rejected.get, _list_listener_names(attempt, rule))), ""):
                    attempt.errors[rule.id] = GatewayRefused(reason, where=rule.id, hint="Free the port.")
            # A rejected listener would fail every later change of the application.
            failed = {rule.id for rule in rules} & attempt.errors.keys()
            links = tuple(link for link in attempt.state.links if link.rule_id not in failed)
            if links != attempt.state.links:
                await self._save(attempt, links=links)
                await gateway.refresh(app, _REFRESH_TIMEOUT_S)

    async def _needs_filter(self, app: str, provider: ProviderInfo) -> bool:
        if provider.capabilities.filters_egress:
            return provider.capabilities.native_services or await self._is_restricted(app)
        # Capabilities are unknown until the first health check.
        return any(each.has_egress_filter for each in await self._store.firewall.list_states(app, provider.id))

    async def _is_restricted(self, app: str) -> bool:
        return await self._is_egress_denied(app) or await is_preview(self._store, app)

    async def _is_egress_denied(self, app: str) -> bool:
        return bool(select_rules(await self._store.firewall.list_rules(app), _EGRESS))

    async def _apply_egress(self, attempt: _Pass, provider: Provider, *, is_starting: bool) -> None:
        """Keep a filter for as long as its network exists, because a job may run there without any instance."""
        app, filters = attempt.state.app, self._filters[provider.info.id]
        is_needed = is_starting or bool(select_rules(attempt.rules, _EGRESS))
        if _EGRESS in attempt.errors or not (is_needed or attempt.state.has_egress_filter):
            return
        if not await self._is_restricted(app):
            filters.pop(app, None)
            await require_egress_control(provider).restrict_egress(app, None)
            await self._save(attempt, has_egress_filter=False)
            return
        try:
            policy = await self._build_policy(app, provider)
            network = await _require_network(provider, app)
            await self._save(attempt, has_egress_filter=True)
            if filters.pop(app, None) != (policy, network):
                await require_egress_control(provider).restrict_egress(app, policy)
            filters[app] = (policy, network)
        except IarnetError as error:
            if is_needed or not isinstance(error, NotFound):
                attempt.errors[_EGRESS] = error
            else:
                filters.pop(app, None)
                await self._save(attempt, has_egress_filter=False)

    async def _build_policy(self, app: str, provider: Provider) -> EgressPolicy:
        """List the gateway's listeners in the application's network: its own ports, and its links to others."""
        provider_id = provider.info.id
        traffic = await self._store.traffic.get_app_traffic(app, provider_id)
        addresses = {service.component: service.address for service in traffic.services}
        own = {(service.address, service.port, service.transport) for service in traffic.services} | {
            (addresses[endpoint.component], port.port, port.protocol)
            for endpoint in traffic.all_endpoints
            if endpoint.component in addresses
            for port in endpoint.undeclared_ports
        }
        linked = set()
        for target in {MODELS_APP, *(rule.app for rule in await self._store.firewall.list_rules(source_app=app))}:
            paths = self._model_paths if target == MODELS_APP else None
            serving_id = paths and await paths.find_serving_id(provider_id)
            other = await self._store.traffic.get_app_traffic(target, serving_id or provider_id)
            linked |= {
                (link.address, link.access_port, service.transport)
                for link in other.links
                for service in other.services
                if (link.source, link.component, link.port) == (app, service.component, service.port)
            }
        if ports := await _list_yielded_ports(self._store, app):
            address = (await _require_network(provider, app)).addresses[0]
            linked |= {(address, port, "tcp") for port in ports}
        if allows_public := not await self._is_egress_denied(app):
            servers = await self._bound_servers.resolve(app)
            linked |= {(str(address), port, "tcp") for address, port in servers if address.version == 4}
        try:
            return EgressPolicy(
                allows_public=allows_public,
                networks=self._preview_networks if allows_public else (),
                destinations=tuple(
                    EgressDestination(address=IPv4Address(a), port=p, transport=t) for a, p, t in sorted(own | linked)
                ),
                udp_ports=tuple(sorted({port for _, port, transport in own if transport == "udp"})),
            )
        except ValidationError:
            raise ProviderRefused(
                f"The egress filter of {app} allows {MAX_EGRESS_DESTINATIONS} ports, of which {MAX_EGRESS_UDP_PORTS} "
                "may use UDP.",
                where=provider_id,
                hint="Declare fewer ports" + ("." if allows_public else ", or remove the rule deny-egress."),
            ) from None

    async def _update_sources(self, attempt: _Pass, before: FirewallState) -> None:
        """Let the sources of new links through their own egress rules, before those links are reported."""
        provider_id = attempt.state.provider_id
        for rule in select_rules(attempt.remaining, "allow-app"):
            source = rule.source_app or ""
            is_new = rule not in before.applied or attempt.state.links != before.links
            if not (is_new and await self._is_restricted(source)):
                continue
            with attempt.attribute_errors(rule):
                if attempt.is_native:
                    await self._gateways.get(provider_id).refresh(source, _REFRESH_TIMEOUT_S)
                elif attempt.provider and source in self._filters[provider_id]:
                    policy = await self._build_policy(source, attempt.provider)
                    self._filters[provider_id][source] = None
                    await require_egress_control(attempt.provider).restrict_egress(source, policy)


async def _list_yielded_ports(store: Store, app: str) -> list[int]:
    """Return the access ports of an application's bindings to resources that another node has adopted.

    Their rules were deleted with the resource, but the gateways keep their listeners open (decision 0302).
    """
    revision, ports = await store.revisions.get(app, (await store.apps.get(app)).revision), list[int]()
    for binding in (each.binding for each in (revision.bindings if revision else ()) if not each.binding.model):
        if any(each.is_adopted_from_here for each in await store.controls.list(binding.resource)):
            ports += filter(None, (binding.access_port, binding.read_access_port))
    return ports


async def _require_network(provider: Provider, app: str) -> AppNetwork:
    """Raise `NotFound` while an application's first instance is recorded, but its network is not created yet."""
    if (network := await require_network_lookup(provider).find_network(app)) is None:
        raise NotFound(f"{app} has no network yet.", where=provider.info.id, hint="Wait for its deployment.")
    return network


async def _build_link(attempt: _Pass, provider: Provider, rule: FirewallRule) -> AppLink:
    network = await _require_network(provider, rule.source_app or "")
    link = AppLink.model_validate(
        {"rule_id": rule.id, "source": rule.source_app, "address": network.addresses[0]}
        | rule.model_dump(include={"component", "port", "access_port", "is_binding"})
        | network.model_dump(include={"subnet", "bridge"})
    )
    if not any(each.rule_id == rule.id for each in attempt.state.links):
        served = (each for each in attempt.layout.services if rule.covers(each.component, each.port))
        for transport in sorted({service.transport for service in served}):
            if not await require_host_ports(provider).is_host_port_free(link.access_port, transport, published=False):
                message = f"Another process on the host has bound port {link.access_port} on all addresses."
                raise PortTaken(message, where=provider.info.id, hint="Free the port.")
    return link


def _list_listener_names(attempt: _Pass, rule: FirewallRule) -> Sequence[str]:
    """Return the keys under which the gateway reports that a listener of the rule is not as stored."""
    if rule.source_app and not attempt.is_native:
        return [link.get_name(rule.app) for link in attempt.state.links if link.rule_id == rule.id]
    return [
        each.name for each in attempt.layout.services if attempt.is_native or rule.covers(each.component, each.port)
    ]


def _format_address(attempt: _Pass, rule: FirewallRule) -> str:
    if attempt.provider and attempt.is_native:
        host = require_native_services(attempt.provider).get_service_host(rule.app, rule.component or "")
        return f"{host}:{rule.port}"
    return f"{GATEWAY_HOST}:{rule.access_port}"
