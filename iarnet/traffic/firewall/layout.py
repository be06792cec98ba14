"""The providers that run and publish an application, as far as firewall rules depend on them."""

from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderInfo
from iarnet.models.traffic import Service
from iarnet.planning.firewall import find_rule_obstacle
from iarnet.store.base import Store


@dataclass(frozen=True)
class AppLayout:
    """An application's instances, services and domains, and the providers on which its rules' sources run.

    `participants` are the providers whose gateways have tunnels for it. One of them may serve only its domains.
    `providers` describes the reachable providers by ID, if a rule has a source.
    """

    instances: tuple[Instance, ...]
    services: tuple[Service, ...]
    domains: tuple[Domain, ...]
    participants: frozenset[str]
    source_providers: Mapping[str, frozenset[str]]
    providers: Mapping[str, ProviderInfo]

    @property
    def hosts(self) -> set[str]:
        """IDs of the providers that have an instance or a service of the application."""
        return {each.provider_id for each in self.instances} | {each.provider_id for each in self.services}

    def list_providers(self, rule: FirewallRule) -> list[str]:
        """Return the IDs of the providers that must apply a rule for it to be in force."""
        if rule.source_app:
            return sorted(self.source_providers[rule.source_app]) if self.hosts else []
        return sorted(self.hosts | (self.participants if rule.kind == "restrict-sources" else set()))

    def find_obstacle(self, rule: FirewallRule, provider: ProviderInfo) -> str:
        """Return why one of the rule's providers cannot apply it, or ""."""
        if provider.id not in self.hosts:
            return self._find_tunnel_obstacle(rule, provider) if rule.source_app else ""
        local = (each for each in self.instances if each.provider_id == provider.id)
        if obstacle := find_rule_obstacle(rule, provider, local, is_split=len(self.hosts) > 1, domains=self.domains):
            return obstacle
        is_served = any(s.provider_id == provider.id and rule.covers(s.component, s.port) for s in self.services)
        if rule.source_app and not is_served:
            return f"port {rule.port} of {rule.component} is not served by the gateway"
        return ""

    def _find_tunnel_obstacle(self, rule: FirewallRule, provider: ProviderInfo) -> str:
        """Return why a provider that runs only the rule's source cannot serve the application through tunnels."""
        if obstacle := find_rule_obstacle(rule, provider, ()):
            return obstacle
        hosts = [self.providers[id] for id in sorted(self.hosts) if id in self.providers]
        for each in (provider, *hosts):
            if not each.capabilities.tunnels or each.capabilities.networking == "direct":
                return f"{rule.app} runs elsewhere, and {each.id} cannot exchange traffic with other providers"
        if not any(rule.covers(service.component, service.port) for service in self.services):
            return f"port {rule.port} of {rule.component} is not served by the gateway"
        return ""


async def load_layout(store: Store, app: str, rules: list[FirewallRule]) -> AppLayout:
    """Read the layout of an application that has these rules."""
    mesh = (await store.traffic.list_meshes(app)).get(app)
    states = await store.providers.list_states() if any(rule.source_app for rule in rules) else ()
    return AppLayout(
        instances=tuple(await store.instances.list(app=app)),
        services=tuple(await store.traffic.list_services(app)),
        domains=tuple(await store.domains.list(app)),
        participants=frozenset(each.provider_id for each in mesh.tunnels.participants) if mesh else frozenset(),
        source_providers={
            source: frozenset(each.provider_id for each in await store.instances.list(app=source))
            for source in {rule.source_app for rule in rules if rule.source_app}
        },
        providers={state.info.id: state.info for state in states if state.status != "unreachable"},
    )
