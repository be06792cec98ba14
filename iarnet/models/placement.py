"""Placement decisions: which provider runs each component, and why."""

from iarnet.models.base import ComponentName, Value
from iarnet.models.resources import Resources


class PlacementDemand(Value):
    """Requirements for placing one component. `pinned` restricts it to a single provider."""

    component: ComponentName
    resources: Resources
    replicas: int = 1
    needs_volumes: bool = False
    needs_publish: bool = False
    labels: dict[str, str] = {}
    pinned: str | None = None
    pinned_because: str = ""


class ProviderScore(Value):
    """A provider's score. `total` is the sum of `parts`, which maps each scorer to its weighted value.

    Values range from 0 to 1 before weighting.
    """

    provider_id: str
    total: float
    parts: dict[str, float]


class ProviderRejection(Value):
    """Why a filter excluded a provider."""

    provider_id: str
    filter: str
    reason: str


class ProviderAssignment(Value):
    """The provider chosen for a component, with all scores and rejections."""

    component: ComponentName
    provider_id: str
    scores: tuple[ProviderScore, ...] = ()
    rejections: tuple[ProviderRejection, ...] = ()
    reason: str = ""


class Placement(Value):
    """The provider assignments of all components, and the policy that produced them."""

    assignments: tuple[ProviderAssignment, ...] = ()
    policy: str = "fit"

    def get_provider_id(self, component: str) -> str | None:
        """Return the ID of the provider assigned to a component, or None."""
        return next((a.provider_id for a in self.assignments if a.component == component), None)
