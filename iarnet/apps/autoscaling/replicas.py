"""Which components can be autoscaled, and how their replica counts enter revisions (decision 0211)."""

from collections.abc import Collection, Mapping

from iarnet.errors import Conflict
from iarnet.models.app import Revision
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.component import Component
from iarnet.planning.requirements import list_scaling_requirements
from iarnet.scheduling.placement.capabilities import require_capable
from iarnet.store.base import Store

_UNSCALABLE_KINDS = ("job", "database", "cache", "queue")


def find_scaling_obstacle(component: Component, policy: ScalingPolicy) -> str:
    """Return why a policy cannot scale a component, as a predicate such as "is a singleton", or "" if it can."""
    is_spread = component.placement is not None and bool(component.placement.spread)
    obstacles = {
        f"is a {component.kind}": component.kind in _UNSCALABLE_KINDS,
        "is a singleton": component.singleton,
        "has a writable volume": any(not (volume.read_only or volume.seed) for volume in component.volumes),
        "is spread, but its replicas share a volume": is_spread and component.volumes,
        "has no `cpu` that a percentage could refer to": policy.cpu_percent and not component.resources.cpu_millis,
        "has no `memory` that a percentage could refer to": (
            policy.memory_percent and not component.resources.memory_bytes
        ),
        "has no TCP port at which requests could be counted": (
            policy.requests_per_s and not any(port.transport == "tcp" for port in component.ports)
        ),
    }
    return next((text for text, applies in obstacles.items() if applies), "")


def require_scalable(app: str, component: Component, policy: ScalingPolicy) -> None:
    """Raise `Conflict` if a policy cannot scale a component."""
    if obstacle := find_scaling_obstacle(component, policy):
        where, hint = f"{app}/{component.name}", "Autoscale a stateless component, by a metric that it has."
        raise Conflict(f"{where} cannot be autoscaled, because it {obstacle}.", where=where, hint=hint)


async def require_measured_metrics(store: Store, app: str, name: str, policy: ScalingPolicy) -> None:
    """Raise `Conflict` if a policy scales the component `name` by a metric that is not measured where it runs."""
    own = [each for each in await store.traffic.list_services(app) if each.component == name]
    if policy.requests_per_s and not own:
        hint = "Scale by CPU or memory. Requests are counted only while a component runs behind the Envoy gateway."
        raise Conflict(f"The requests to {app}/{name} are not counted.", where="requests_per_s", hint=hint)
    used = {each.provider_id for each in await store.instances.list(app=app) if each.component == name}
    providers = (state.info for state in await store.providers.list_states() if state.info.id in used)
    require_capable(app, name, list_scaling_requirements(policy), providers)


def with_replicas(revision: Revision, replicas: Mapping[str, int]) -> Revision:
    """Return a revision that differs only in the replica counts of the given components."""
    components = (c.model_copy(update={"replicas": replicas.get(c.name, c.replicas)}) for c in revision.components)
    return revision.model_copy(update={"components": tuple(components)})


def keep_autoscaled_replicas(
    revision: Revision, running: Revision, policies: Mapping[str, ScalingPolicy], set_keys: Collection[str] = ()
) -> Revision:
    """Return a revision in which autoscaled components keep the counts that they have in `running`.

    `policies` are keyed by component. `set_keys` are the overrides that the change sets, which take precedence.
    """
    counts = {
        component.name: current.replicas
        for component in revision.components
        if (policy := policies.get(component.name))
        and (current := running.get_component(component.name))
        and f"{component.name}.replicas" not in set_keys
        and not find_scaling_obstacle(component, policy)
    }
    return with_replicas(revision, counts)
