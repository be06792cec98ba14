"""The capabilities that a component requires of its provider, derived from what it uses (decision 0309). Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.component import Component
from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule
from iarnet.models.placement import Requirement
from iarnet.models.pod_limits import find_pod_refusal
from iarnet.models.traffic import Route
from iarnet.models.variables import SECRET_REFERENCE


@dataclass(frozen=True)
class AppFeatures:
    """The configuration of an application outside its revision. `autoscalers` are keyed by component."""

    autoscalers: Mapping[str, ScalingPolicy] = field(default_factory=dict)
    routes: Sequence[Route] = ()
    domains: Sequence[Domain] = ()
    firewall_rules: Sequence[FirewallRule] = ()
    is_preview: bool = False


def list_requirements(component: Component, features: AppFeatures) -> tuple[Requirement, ...]:
    """Return the capabilities that a component requires of every provider that runs one of its instances."""
    # An `allow-app` rule fails closed, so it requires nothing.
    kinds = sorted({rule.kind for rule in features.firewall_rules} - {"allow-app"})
    settings = [name for name in ("limits", "ejection", "session_affinity") if getattr(component, name)]
    found = [Requirement("volumes", "needs a volume")] if component.volumes else []
    if any(port.publish != "no" for port in component.ports):
        found.append(Requirement("publish_ports", "publishes a port"))
    found += (Requirement(kind, f"has a {kind} firewall rule") for kind in kinds)
    found += (Requirement("proxy", f"sets {name}") for name in settings)
    if component.rollout and component.rollout.is_staged and not features.is_preview:
        found.append(Requirement("proxy", f"has the rollout strategy {component.rollout.strategy}", may_stay=True))
    for route in (each for each in features.routes if each.component == component.name):
        found.append(Requirement("proxy", f"has the route {route.id}", may_stay=True))
    if policy := features.autoscalers.get(component.name):
        found += list_scaling_requirements(policy)
    return tuple(found)


def list_scaling_requirements(policy: ScalingPolicy) -> Iterator[Requirement]:
    """Yield the capabilities that measure the metrics of an autoscaler."""
    if policy.cpu_percent or policy.memory_percent:
        yield Requirement("usage", f"is scaled by {'CPU' if policy.cpu_percent else 'memory'}", may_stay=True)
    if policy.requests_per_s:
        yield Requirement("proxy", "is scaled by requests", may_stay=True)


def list_sole_provider_requirements(components: Iterable[Component], features: AppFeatures) -> Iterator[Requirement]:
    """Yield the capabilities required of a provider that runs all instances of an application.

    It then also serves the domains, and runs the scheduled jobs of the components without replicas.
    """
    for domain in features.domains:
        if domain.redirect_to:
            yield Requirement("redirects", f"needs its application's redirect from {domain.host}", may_stay=True)
        if domain.certificate == "acme":
            yield Requirement("acme", f"needs its application's ACME certificate for {domain.host}", may_stay=True)
    for job in (each for each in components if each.schedules and not each.replicas):
        subject = f"runs beside the scheduled job {job.name}, which"
        if refusal := find_pod_refusal(job):
            yield Requirement("engine", f"{subject} {refusal.request}")
        if job.build:
            yield Requirement("registry", f"{subject} is built from source")
        if uses_secrets(job):
            yield Requirement("secrets", f"{subject} uses secrets")


def uses_secrets(component: Component) -> bool:
    """Return whether a component gets the value of any secret."""
    # Secret application variables appear as references, in any field that a Compose file can interpolate.
    return bool(component.secret_names or SECRET_REFERENCE.search(component.model_dump_json()))
