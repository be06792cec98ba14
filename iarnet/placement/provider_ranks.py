"""Ranking of the providers for components that are to run on the same one."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from iarnet.models.placement import PlacementDemand, ProviderAssignment, ProviderRejection, ProviderScore
from iarnet.models.provider import ProviderState
from iarnet.placement.filters import PLACEMENT_FILTERS, find_provider_rejection
from iarnet.placement.scorers import score_provider
from iarnet.providers.base import LOCAL_CLUSTER_ID

MAX_EXPLAINED_PROVIDERS = 10
"""How many scores and rejections are kept, so that a plan does not grow with the network."""

_FILTER_POSITIONS = {name: position for position, (name, _) in enumerate(PLACEMENT_FILTERS)}


@dataclass(frozen=True)
class Ranking:
    """The eligible providers, best first, and the reasons against the others."""

    scores: tuple[ProviderScore, ...]
    rejections: tuple[ProviderRejection, ...]

    @property
    def eligible(self) -> list[str]:
        """The IDs of the eligible providers, best first."""
        return [score.provider_id for score in self.scores]

    @property
    def closest_rejections(self) -> tuple[ProviderRejection, ...]:
        """The rejections to show: those of the providers that passed the most filters."""
        closest = sorted(self.rejections, key=lambda r: -_FILTER_POSITIONS.get(r.filter, len(_FILTER_POSITIONS)))
        return tuple(sorted(closest[:MAX_EXPLAINED_PROVIDERS], key=self.rejections.index))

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
    policy: str,
    *,
    preferred: Sequence[Collection[str]] = (),
    obstacles: Mapping[str, str] | None = None,
) -> Ranking:
    """Filter and score the providers. The node's own cluster comes after `preferred`, and before better scores.

    Args:
        demands: What has to fit on one provider.
        states: The candidates.
        policy: The name of the scorers' weights.
        preferred: Sets of provider IDs that take precedence over the scores, the strongest first.
        obstacles: For each provider that could not exchange traffic with the rest of the application, the reason.
    """
    scores: list[ProviderScore] = []
    rejections: list[ProviderRejection] = []
    for state in states:
        rejection = find_provider_rejection(demands, state)
        obstacle = (obstacles or {}).get(state.info.id)
        if obstacle and (rejection is None or rejection.filter == "resources"):
            rejection = ProviderRejection(provider_id=state.info.id, filter="tunnels", reason=obstacle)
        if rejection:
            rejections.append(rejection)
        else:
            scores.append(score_provider(demands, state, policy))
    tiers = (*preferred, {LOCAL_CLUSTER_ID})
    scores.sort(key=lambda s: ([s.provider_id not in ids for ids in tiers], -s.total, s.provider_id))
    return Ranking(tuple(scores), tuple(rejections))
