"""Ranking of the providers for components that are to run on the same one."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from iarnet.models.placement import PlacementDemand, ProviderAssignment, ProviderRejection, ProviderScore
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext, PolicyName
from iarnet.scheduling.placement.affinity import find_avoided_workload, get_failure_domain
from iarnet.scheduling.placement.candidates import Candidate, Request, build_candidates
from iarnet.scheduling.placement.filters import CAPACITY_FILTERS, PLACEMENT_FILTERS, find_provider_rejection
from iarnet.scheduling.placement.policies import Rating

MAX_EXPLAINED_PROVIDERS = 10
"""How many scores and rejections are kept, so that a plan does not grow with the network."""

_FILTER_POSITIONS = {name: position for position, (name, _) in enumerate(PLACEMENT_FILTERS)}


@dataclass(frozen=True)
class Ranking:
    """The eligible providers, best first by `policy`, and the reasons against the others."""

    scores: tuple[ProviderScore, ...]
    rejections: tuple[ProviderRejection, ...]
    policy: PolicyName

    @property
    def eligible(self) -> list[str]:
        """The IDs of the eligible providers, best first."""
        return [score.provider_id for score in self.scores]

    @property
    def suitable(self) -> list[str]:
        """The IDs of the eligible providers, and then of those that only lack capacity."""
        return [*self.eligible, *(each.provider_id for each in self.rejections if each.filter in CAPACITY_FILTERS)]

    @property
    def closest_rejections(self) -> tuple[ProviderRejection, ...]:
        """The rejections to show: those of the providers that passed the most filters."""
        return self.list_closest_rejections(MAX_EXPLAINED_PROVIDERS)

    def list_closest_rejections(self, limit: int) -> tuple[ProviderRejection, ...]:
        """Return the rejections of up to `limit` providers that passed the most filters."""
        closest = sorted(self.rejections, key=lambda r: -_FILTER_POSITIONS.get(r.filter, len(_FILTER_POSITIONS)))
        return tuple(sorted(closest[:limit], key=self.rejections.index))

    def get_rejecting_filter(self, provider_id: str) -> str:
        """Return the name of the filter that rejected a provider, or ""."""
        return next((r.filter for r in self.rejections if r.provider_id == provider_id), "")

    def to_assignment(self, component: str, providers: Sequence[str], reason: str) -> ProviderAssignment:
        """Return the assignment of a component whose replicas run on `providers`, explained by this ranking."""
        return ProviderAssignment(
            component=component,
            provider_id=providers[0],
            replica_providers=tuple(providers) if len(set(providers)) > 1 else (),
            scores=self.scores[:MAX_EXPLAINED_PROVIDERS],
            rejections=tuple(r for r in self.closest_rejections if r.provider_id not in providers),
            reason=reason,
        )


def rank_providers(
    demands: Sequence[PlacementDemand],
    states: Collection[ProviderState],
    context: PlacementContext = PlacementContext(),
    *,
    preferred: Sequence[Collection[str]] = (),
    obstacles: Mapping[str, str] | None = None,
) -> Ranking:
    """Filter the providers, and order them by `preferred`, then by spreading, and then by the policy.

    Args:
        demands: What has to fit on one provider.
        states: The candidates.
        context: The node's policy, which a demand may override, and what else is known.
        preferred: Sets of provider IDs that take precedence over the scores, the strongest first.
        obstacles: For each provider that could not exchange traffic with the rest of the application, the reason.
    """
    pairs = [(candidate, candidate.state) for candidate in build_candidates(states, context).values()]
    return rank_candidates(Request(demands, context), pairs, preferred, obstacles)


def rank_candidates(
    request: Request,
    pairs: Sequence[tuple[Candidate, ProviderState]],
    preferred: Sequence[Collection[str]] = (),
    obstacles: Mapping[str, str] | None = None,
) -> Ranking:
    """Rank like `rank_providers`. Each candidate comes with its current state."""
    eligible: list[Candidate] = []
    rejections: list[ProviderRejection] = []
    for candidate, state in pairs:
        rejection = find_provider_rejection(request.demands, state)
        if rejection is None or rejection.filter in CAPACITY_FILTERS:
            if reason := (obstacles or {}).get(candidate.id):
                rejection = ProviderRejection(provider_id=candidate.id, filter="tunnels", reason=reason)
            elif reason := find_avoided_workload(request.demands, candidate.neighbors):
                rejection = ProviderRejection(provider_id=candidate.id, filter="anti-affinity", reason=reason)
        if rejection:
            rejections.append(rejection)
        else:
            eligible.append(candidate)
    rating, level = Rating(request), request.demands[0].constraints.spread_domain
    elements = count_array_elements(request, (candidate for candidate, _ in pairs))
    eligible.sort(
        key=lambda c: (
            [c.id not in ids for ids in preferred],
            elements[get_failure_domain(c.info, level)],
            rating.build_sort_key(c),
        )
    )
    return Ranking(tuple(map(rating.explain, eligible)), tuple(rejections), request.policy)


def count_array_elements(request: Request, candidates: Iterable[Candidate]) -> Counter[str]:
    """Count the running elements of a request's array by failure domain, if the array is to be spread."""
    demand, elements = request.demands[0], Counter[str]()
    if demand.array and (level := demand.constraints.spread_domain):
        for candidate in {candidate.node: candidate for candidate in candidates}.values():
            elements[get_failure_domain(candidate.info, level)] += candidate.neighbors[demand.array]
    return elements
