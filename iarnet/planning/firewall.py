"""The obstacles to enforcing a firewall rule on a provider, shared by planning, the API and the controller."""

from collections.abc import Iterable, Iterator, Sequence

from iarnet.errors import ProviderRefused
from iarnet.models.component import Component
from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule, FirewallRuleKind
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.provider import ProviderInfo


def find_rule_obstacle(
    rule: FirewallRule,
    provider: ProviderInfo,
    instances: Iterable[Instance | InstanceSpec],
    *,
    is_split: bool = False,
    domains: Sequence[Domain] = (),
) -> str:
    """Return why a provider cannot enforce a rule, or "".

    Args:
        rule: The rule.
        provider: A provider that runs or publishes part of the rule's application.
        instances: The application's instances there.
        is_split: Whether the application also uses other providers.
        domains: The application's domains.
    """
    if rule.kind not in provider.capabilities.firewall:
        return _describe_missing_capability(rule.kind, provider)
    if provider.capabilities.native_services:
        # The node's own gateway serves the domains of a split application.
        ingress_hosts = [] if is_split else [domain.host for domain in domains if _leads_to(domain, rule)]
        if rule.kind == "restrict-sources" and ingress_hosts:
            return f"the Ingress of {ingress_hosts[0]} cannot restrict sources"
    direct = ((each.component, port.port) for each in instances for port in each.ports if port.host_port)
    for component, port in direct:
        if rule.kind != "allow-app" and rule.covers(component, port):
            return f"port {port} of {component} is published directly, not through the gateway"
    return ""


def build_obstacle_error(rule: FirewallRule, provider_id: str, obstacle: str) -> ProviderRefused:
    """Return the error for running an application where one of its rules cannot be enforced."""
    return ProviderRefused(
        f"The firewall rule {rule.id} of {rule.app} cannot be enforced on {provider_id}: {obstacle}.",
        where=provider_id,
        hint=f"Use another provider, or remove the rule with `iarnet services firewall rm -a {rule.app} {rule.id}`.",
    )


def has_subject(rule: FirewallRule, components: Iterable[Component]) -> bool:
    """Return whether the component and the port that a rule names exist."""
    return not rule.component or any(rule.covers(c.name, port.port) for c in components for port in c.ports)


def unmatched_rule_notes(rules: Iterable[FirewallRule], components: Sequence[Component]) -> Iterator[str]:
    """Yield a warning for each rule whose port is gone. A port that has replaced it is not restricted."""
    for rule in rules:
        if not has_subject(rule, components):
            yield f"{WARNING_PREFIX}the firewall rule {rule.id} matches no port, so it has no effect"


def unfiltered_egress_notes(provider: ProviderInfo, *, is_preview: bool, is_new: bool) -> Iterator[str]:
    """Yield a warning if a provider cannot filter egress: always for a preview, else if it `is_new` to the app."""
    if provider.capabilities.filters_egress or provider.type == "memory" or not (is_preview or is_new):
        return
    targets = "private networks and cloud metadata addresses" if is_preview else "cloud metadata addresses"
    reason = _describe_missing_capability("deny-egress", provider)
    yield f"{WARNING_PREFIX}instances on {provider.id} may reach {targets}: {reason}"


def _leads_to(domain: Domain, rule: FirewallRule) -> bool:
    return rule.component in (None, domain.component) and (not domain.port or rule.port in (None, domain.port))


def _describe_missing_capability(kind: FirewallRuleKind, provider: ProviderInfo) -> str:
    if provider.node_id:
        return f"the peer does not support {kind} rules"
    if not provider.capabilities.native_services:
        return "the provider has no gateway"
    options = "network_policies=true" + (" and service_type=LoadBalancer" if kind == "restrict-sources" else "")
    return f"the cluster needs the options {options}"
