"""Placement decisions: which provider runs each component, and why."""

from typing import Literal, NamedTuple

from iarnet.models.base import ComponentName, Value
from iarnet.models.component import PlacementConstraints
from iarnet.models.devices import DeviceNeeds
from iarnet.models.firewall import FirewallRuleKind
from iarnet.models.resources import Resources
from iarnet.models.task_volumes import TaskVolume, VolumeStatus
from iarnet.models.workload import WorkloadType

Capability = (
    Literal["volumes", "publish_ports", "port_forwarding", "disk_limit", "task_files", "usage", "proxy"]
    | Literal["redirects", "acme", "engine", "registry", "secrets", "models"]
    | FirewallRuleKind
)


class Requirement(NamedTuple):
    """A capability that a workload needs from its provider.

    Attributes:
        use: Why, as a predicate of the workload, such as "is scaled by CPU".
        may_stay: The workload may stay on a provider that lacks it, but must not move to one.
    """

    capability: Capability
    use: str
    may_stay: bool = False


MODEL_ACCESS = Requirement("models", "calls a model")


class PlacementDemand(Value):
    """Requirements for placing one component.

    Attributes:
        resources: What each replica needs.
        devices: Which GPUs and other devices each replica needs.
        names: What the affinity terms of workloads call it.
        array: For an element of an array that is to be spread, the one of its `names` that all elements share.
        architectures: The CPU architectures for which its image exists; empty if unknown.
        container_options: The fields of `ContainerOptions` that it sets.
        requirements: The capabilities that its provider must have.
        mounts: The mounts of a task or a claim, each with the status of its named volume if that is known.
        homes: The providers that already have its instances.
        peer_refusal: What it asks for that no peer allows, if anything.
        pod_refusal: Why it cannot run on Kubernetes and what to do about it, if so.
        refused_by: The providers whose owners have refused it during this change.
        pinned: The only provider that may run it.
        replica_pins: The only provider that may run a replica, by replica number.
        current: The usable providers that have an instance of a replica, by replica number, the preferred one first.
        has_grown: It needs more resources than its existing instances have.
    """

    component: ComponentName
    resources: Resources
    devices: DeviceNeeds = DeviceNeeds()
    replicas: int = 1
    names: tuple[str, ...] = ()
    array: str = ""
    workload: WorkloadType = "container"
    needs_volumes: bool = False
    needs_secrets: bool = False
    is_built: bool = False
    architectures: tuple[str, ...] = ()
    container_options: tuple[str, ...] = ()
    requirements: tuple[Requirement, ...] = ()
    mounts: tuple[tuple[TaskVolume, VolumeStatus | None], ...] = ()
    homes: frozenset[str] = frozenset()
    peer_refusal: str = ""
    pod_refusal: str = ""
    refused_by: tuple[str, ...] = ()
    constraints: PlacementConstraints = PlacementConstraints()
    pinned: str | None = None
    pinned_because: str = ""
    replica_pins: dict[int, str] = {}
    current: dict[int, tuple[str, ...]] = {}
    has_grown: bool = False

    @property
    def is_spread(self) -> bool:
        """Whether it has several replicas that are to run in different failure domains."""
        return bool(self.constraints.spread) and self.replicas > 1


class ProviderScore(Value):
    """A provider's score. `total` is the sum of `parts`, which maps each scorer to its weighted value.

    Values range from 0 to 1 before weighting. `quote` is the provider's price per hour for all that was ranked.
    """

    provider_id: str
    total: float
    parts: dict[str, float]
    quote: float = 0.0


class ProviderRejection(Value):
    """Why a filter excluded a provider."""

    provider_id: str
    filter: str
    reason: str


class OwnerRefusal(Value):
    """A peer's refusal to run a component or, if `component` is empty, the application."""

    provider_id: str
    component: str = ""
    reason: str = ""


class ProviderAssignment(Value):
    """The providers chosen for a component, with all scores and rejections.

    `provider_id` runs the first replica. `replica_providers` has the provider of each replica, and is empty if they
    all run on `provider_id`. `quote` is the price of all its replicas per hour.
    """

    component: ComponentName
    provider_id: str
    replica_providers: tuple[str, ...] = ()
    scores: tuple[ProviderScore, ...] = ()
    rejections: tuple[ProviderRejection, ...] = ()
    reason: str = ""
    quote: float = 0.0

    @property
    def provider_ids(self) -> tuple[str, ...]:
        """The sorted IDs of the providers that run its replicas."""
        return tuple(sorted({self.provider_id, *self.replica_providers}))


class Placement(Value):
    """The provider assignments of all components, and the policy that produced them.

    `borrowed` lists the assigned providers that belong to peers, whose owners can still refuse the work.
    """

    assignments: tuple[ProviderAssignment, ...] = ()
    policy: str = "default"
    borrowed: tuple[str, ...] = ()

    @property
    def provider_ids(self) -> tuple[str, ...]:
        """The sorted IDs of all providers that run a replica."""
        return tuple(sorted({id for a in self.assignments for id in a.provider_ids}))

    def get_provider_id(self, component: str, replica: int = 0) -> str | None:
        """Return the ID of the provider assigned to a replica, or None if its component is not placed."""
        assignment = next((a for a in self.assignments if a.component == component), None)
        if assignment is None:
            return None
        providers = assignment.replica_providers
        return providers[replica] if replica < len(providers) else assignment.provider_id

    def list_components(self, provider_id: str) -> list[str]:
        """Return the names of the components that have a replica on a provider."""
        return [a.component for a in self.assignments if provider_id in a.provider_ids]
