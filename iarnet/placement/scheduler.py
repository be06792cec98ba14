"""The placement scheduler. It is deterministic for a given snapshot and records the reason for each choice."""

from collections.abc import Sequence

from iarnet.errors import InsufficientCapacity
from iarnet.models.placement import Placement, PlacementDemand, ProviderAssignment, ProviderRejection
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.placement.capacity import enforced_resources, free_resources
from iarnet.placement.filters import count_fitting_replicas, find_provider_rejection, largest_resource_demand
from iarnet.placement.scorers import score_provider

_NO_PROVIDER_HINT = (
    "Start Docker on this machine, or connect a provider with `iarnet providers add`. `iarnet "
    "providers ls` lists them."
)
_SMALL_OVERRIDES = {
    "memory_bytes": "memory=128Mi",
    "storage_bytes": "storage=1Gi",
    "gpu_millis": "gpu=0",
    "cpu_millis": "cpu=0.1",
}


def place_components(
    groups: Sequence[Sequence[PlacementDemand]],
    providers: Sequence[ProviderState],
    policy: str = "fit",
    app: str = "APP",
) -> Placement:
    """Choose a provider for each group of components.

    A group stays together because its components reach each other by name, and names resolve only within a provider's
    network. Groups are placed largest first, and each choice counts as reserved for the following ones.

    Raises:
        InsufficientCapacity: No provider can host a group. The error gives each provider's rejection, and a command
            for `app` that requests less.
    """
    states = {state.info.id: state for state in providers}
    assignments: list[ProviderAssignment] = []
    for group in sorted(groups, key=lambda g: (-_total_resources(g).memory_bytes, g[0].component)):
        chosen = _place_group(group, list(states.values()), policy, app)
        assignments += chosen
        state = states[chosen[0].provider_id]
        states[state.info.id] = state.model_copy(update={"reserved": state.reserved + _total_resources(group)})
    return Placement(assignments=tuple(assignments), policy=policy)


def _place_group(
    group: Sequence[PlacementDemand], states: Sequence[ProviderState], policy: str, app: str
) -> list[ProviderAssignment]:
    verdicts = [(state, find_provider_rejection(group, state)) for state in states]
    rejections = tuple(rejection for _, rejection in verdicts if rejection)
    scores = sorted(
        (score_provider(group, state, policy) for state, rejection in verdicts if not rejection),
        key=lambda s: (-s.total, s.provider_id),
    )
    if not scores:
        too_small = [state for state, rejection in verdicts if rejection and rejection.filter == "resources"]
        raise _capacity_error(group, rejections, _capacity_hint(group, too_small, app))
    reason = _placement_reason(group, len(scores), len(states))
    return [
        ProviderAssignment(
            component=demand.component,
            provider_id=scores[0].provider_id,
            scores=tuple(scores),
            rejections=rejections,
            reason=reason,
        )
        for demand in group
    ]


def _placement_reason(group: Sequence[PlacementDemand], eligible: int, known: int) -> str:
    if pinned := next((d for d in group if d.pinned), None):
        return f"{pinned.component} stays on its provider: {pinned.pinned_because}"
    together = f", with {len(group) - 1} other component(s)" if len(group) > 1 else ""
    return f"best of {eligible} eligible provider(s) ({known} known){together}"


def _capacity_error(
    group: Sequence[PlacementDemand], rejections: Sequence[ProviderRejection], capacity_hint: str
) -> InsufficientCapacity:
    """Build the capacity error, naming the component with the largest demand first."""
    biggest = largest_resource_demand(group)
    names = ", ".join(d.component for d in (biggest, *(d for d in group if d is not biggest)))
    reasons = "; ".join(f"{r.provider_id}: {r.reason.rstrip('.')}" for r in rejections)
    all_inactive = all(r.filter == "status" for r in rejections)
    return InsufficientCapacity(
        f"No provider can host {names}: {reasons}." if rejections else f"No provider is available for {names}.",
        where=names,
        component=biggest.component,
        hint=_NO_PROVIDER_HINT if all_inactive else capacity_hint,
    )


def _capacity_hint(group: Sequence[PlacementDemand], states: Sequence[ProviderState], app: str) -> str:
    """Return the hint for a capacity error. `states` are the providers rejected for lack of resources."""
    if len({demand.pinned for demand in group if demand.pinned}) > 1:
        return f"An application must run on one provider. Run `iarnet stop {app}`, then deploy it again."
    advice = (
        f"Request less (`iarnet retry {app} --set {_smaller_override(group, states)}`), free" if states else "Free"
    )
    return f"{advice} up capacity, or add a provider."


def _smaller_override(group: Sequence[PlacementDemand], states: Sequence[ProviderState]) -> str:
    """Return a `KEY=VALUE` override that reduces the demand for the scarce resource."""
    cores = max(state.capacity.total.cpu_millis for state in states)
    if oversized := next((d for d in group if d.resources.cpu_millis > cores), None):
        return f"{oversized.component}.cpu={cores / 1000:g}"
    requested = _total_resources(group)
    lacking = (
        k
        for k in _SMALL_OVERRIDES
        if all(
            k in enforced_resources(state) and getattr(requested, k) > getattr(free_resources(state), k)
            for state in states
        )
    )
    kind = next(lacking, "memory_bytes")
    biggest, fit = (
        largest_resource_demand(group, kind),
        max(count_fitting_replicas(group, state, kind) for state in states),
    )
    return f"{biggest.component}.{f'replicas={fit}' if 0 < fit < biggest.replicas else _SMALL_OVERRIDES[kind]}"


def _total_resources(group: Sequence[PlacementDemand]) -> Resources:
    return sum((d.resources * d.replicas for d in group), Resources())
