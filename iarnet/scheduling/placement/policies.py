"""Placement policies: named sets of weights for the scorers (decision 0157)."""

from collections.abc import Mapping
from typing import NamedTuple

from iarnet.models.placement import ProviderScore
from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.models.scheduler import PolicyName
from iarnet.scheduling.placement.candidates import GPU, Candidate, Request
from iarnet.scheduling.placement.scorers import ORIGIN_SCORES, PLACEMENT_SCORERS

SortKey = tuple[bool, float, float, str]

# More than the weights of any policy together: what a workload asks for comes before the policy.
_PREFERENCE_WEIGHT = 10.0


class Policy(NamedTuple):
    """A policy's description, and the weight of each scorer."""

    description: str
    weights: Mapping[str, float]


PLACEMENT_POLICIES: Mapping[PolicyName, Policy] = {
    "default": Policy(
        "This node's own providers, then the best GPUs, then the tightest fit with idle CPU.",
        {"fit": 1.0, "spread": 0.5, "latency": 0.2, "origin": 0.1, "gpu": 2.0, "own": 4.0},
    ),
    "first-fit": Policy("The first provider with room: local, registered, then peers, each by ID.", {"origin": 1.0}),
    "bin-pack": Policy("The provider whose memory is fullest afterwards.", {"fit": 1.0, "gpu": 1.0}),
    "round-robin": Policy("The provider whose last placement is the oldest.", {"turn": 1.0}),
    "least-loaded": Policy("The provider whose scarcest capacity is the least used.", {"load": 1.0, "gpu": 0.1}),
    "weighted": Policy("A random provider, with chances in proportion to the weights.", {"weight": 1.0}),
    "geographic": Policy("The provider that is nearest to this node.", {"distance": 1.0}),
    "random": Policy("A random provider, with equal chances.", {"draw": 1.0}),
    "performance": Policy("The fastest provider that has CPU to spare.", {"performance": 1.0, "gpu": 0.01}),
    "cost": Policy("The provider with the lowest quote.", {"price": 1.0}),
    "energy": Policy("The provider that needs the least energy for the work.", {"energy": 1.0}),
}


class Rating:
    """Rates providers for one request by its policy and its preferences."""

    def __init__(self, request: Request) -> None:
        self._request = request
        preferences = {"affinity": request.affinity, "data": request.data}
        self._weights = dict(PLACEMENT_POLICIES[request.policy].weights)
        self._weights |= {name: _PREFERENCE_WEIGHT for name, terms in preferences.items() if terms}
        self._scorers = [(PLACEMENT_SCORERS[name], weight) for name, weight in self._weights.items()]
        self._prefers_cluster = request.policy == "default" and not any(preferences.values())

    def build_sort_key(self, candidate: Candidate) -> SortKey:
        """Return a key that sorts the best provider first.

        By default, the node's own cluster comes before better scores. Ties go to a provider whose GPUs would not
        stay unused, then by origin, then by ID.
        """
        request, total = self._request, 0.0
        for scorer, weight in self._scorers:
            total += weight * scorer(request, candidate)
        tie = (2 if candidate.total[GPU] and not request.amounts[GPU] else 0) - ORIGIN_SCORES[candidate.origin]
        return self._prefers_cluster and candidate.id != LOCAL_CLUSTER_ID, -total, tie, candidate.id

    def explain(self, candidate: Candidate) -> ProviderScore:
        """Return the weighted sum of the scorers, with each scorer's contribution and the provider's quote."""
        request = self._request
        parts = {name: round(w * PLACEMENT_SCORERS[name](request, candidate), 4) for name, w in self._weights.items()}
        quote = candidate.attributes.quote(request.resources)
        return ProviderScore(provider_id=candidate.id, total=round(sum(parts.values()), 4), parts=parts, quote=quote)
