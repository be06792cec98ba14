"""Placement scorers. Each rates a provider for a group of components from 0 (worst) to 1 (best)."""

from collections.abc import Callable, Mapping, Sequence

from iarnet.models.placement import PlacementDemand, ProviderScore
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.placement.capacity import free_resources

PlacementScorer = Callable[[Sequence[PlacementDemand], ProviderState], float]

_ORIGIN_SCORES = {"internal": 1.0, "external": 0.5, "discovered": 0.0}


def score_best_fit(demands: Sequence[PlacementDemand], state: ProviderState) -> float:
    """Score by best fit: fuller memory after placement is better, which keeps large gaps for large components."""
    requested = sum((d.resources * d.replicas for d in demands), Resources())
    total = state.capacity.total.memory_bytes
    return 0.0 if not total else min(1.0, 1 - (free_resources(state).memory_bytes - requested.memory_bytes) / total)


def score_idle_cpu(demands: Sequence[PlacementDemand], state: ProviderState) -> float:
    """Score by the fraction of CPU that is neither used nor reserved."""
    total = state.capacity.total.cpu_millis
    busy = max(state.capacity.used.cpu_millis, state.reserved.cpu_millis)
    return 0.0 if not total else max(0.0, 1 - busy / total)


def score_latency(demands: Sequence[PlacementDemand], state: ProviderState) -> float:
    """Score by the provider's API latency: 1 at zero, 0.5 at 50 ms."""
    return 1 / (1 + state.health.latency_s / 0.05)


def score_provider_origin(demands: Sequence[PlacementDemand], state: ProviderState) -> float:
    """Score by origin, as a tie-breaker: internal, then external, then discovered."""
    return _ORIGIN_SCORES[state.info.origin]


def score_ownership(demands: Sequence[PlacementDemand], state: ProviderState) -> float:
    """Score this node's providers above those of peers, whose owners may evict what runs there."""
    return float(state.info.origin != "discovered")


PLACEMENT_SCORERS: Mapping[str, PlacementScorer] = {
    "fit": score_best_fit,
    "spread": score_idle_cpu,
    "latency": score_latency,
    "origin": score_provider_origin,
    "own": score_ownership,
}

PLACEMENT_POLICIES: Mapping[str, Mapping[str, float]] = {
    "fit": {"fit": 1.0, "spread": 0.5, "latency": 0.2, "origin": 0.1, "own": 2.0},
    "spread": {"spread": 1.0, "latency": 0.2, "origin": 0.1, "own": 2.0},
}


def score_provider(demands: Sequence[PlacementDemand], state: ProviderState, policy: str) -> ProviderScore:
    """Return the weighted sum of the scorers of `policy`, with each scorer's contribution."""
    parts = {
        name: round(w * PLACEMENT_SCORERS[name](demands, state), 4) for name, w in PLACEMENT_POLICIES[policy].items()
    }
    return ProviderScore(provider_id=state.info.id, total=round(sum(parts.values()), 4), parts=parts)
