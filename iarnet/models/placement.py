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
    """The providers chosen for a component, with all scores and rejections.

    `provider_id` runs the first replica. `replica_providers` has the provider of each replica, and is empty if they
    all run on `provider_id`.
    """

    component: ComponentName
    provider_id: str
    replica_providers: tuple[str, ...] = ()
    scores: tuple[ProviderScore, ...] = ()
    rejections: tuple[ProviderRejection, ...] = ()
    reason: str = ""


class Placement(Value):
    """The provider assignments of all components, and the policy that produced them."""

    assignments: tuple[ProviderAssignment, ...] = ()
    policy: str = "fit"

    @property
    def provider_ids(self) -> tuple[str, ...]:
        """The sorted IDs of all providers that run a replica."""
        return tuple(sorted({id for a in self.assignments for id in (a.provider_id, *a.replica_providers)}))

    def get_provider_id(self, component: str, replica: int = 0) -> str | None:
        """Return the ID of the provider assigned to a replica, or None if its component is not placed."""
        assignment = next((a for a in self.assignments if a.component == component), None)
        if assignment is None:
            return None
        return assignment.replica_providers[replica] if assignment.replica_providers else assignment.provider_id

    def list_components(self, provider_id: str) -> list[str]:
        """Return the names of the components that have a replica on a provider."""
        return [a.component for a in self.assignments if provider_id in (a.provider_id, *a.replica_providers)]
