"""Sharing a provider with other members: scopes, and the leases that the owner grants."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from pydantic import Field

from iarnet.models.base import AppName, Timestamp, Value
from iarnet.models.component import HealthCheck
from iarnet.models.firewall import EgressPolicy
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.preemption import DEFAULT_MAX_PEER_PRIORITY
from iarnet.models.resources import Resources
from iarnet.models.task_files import FileStorage
from iarnet.models.volume import build_volume_key
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import WorkloadType, is_job_instance

RESERVATION_S = 60.0
"""How long capacity or a network is held for an instance that does not exist yet."""

TASK_SILENCE_S = 86400.0
"""How long the tasks of a silent borrower may run, unless `sharing.abandon_after_s` is set."""

CAPACITY_WAIT_S = 20.0
"""How long an owner delays its answer to a borrower that waits for capacity."""

PeerLeaseState = Literal["reserved", "active", "released", "expired", "abandoned", "evicted"]
"""`reserved` until the first instance exists, then `active`. The other states say why the lease ended."""

_LEDGER_PREFIX = "lease."


@dataclass(frozen=True)
class ImagePolicy:
    """The images that one borrower may have on one provider.

    Attributes:
        storage_bytes: The limit on their total size.
        shared: Patterns of the owner's images that it may use without sending them.
        registries: The public registries from which it may pull.
    """

    storage_bytes: int
    shared: tuple[str, ...] = ()
    registries: tuple[str, ...] = ()


@dataclass(frozen=True)
class SharingPolicy:
    """The limits of `node` on each other member, from the `sharing`, `docker` and `tasks` settings."""

    node: str
    resources: Resources
    instances: int
    applications: int
    images: ImagePolicy
    abandon_after_s: float | None
    host_ports: range
    network_pool: str
    gateway_ports: tuple[int, ...] = ()
    max_allocation_s: float = 3600.0
    max_priority: int = DEFAULT_MAX_PEER_PRIORITY
    builds: bool = False
    workloads: tuple[WorkloadType, ...] = ("container",)
    files: FileStorage = FileStorage()  # noqa: RUF009 - immutable
    task_retention_s: float = 7 * 86400.0

    def outranks(self, priority: int, other: int, *, is_same_borrower: bool) -> bool:
        """Return whether one priority of a borrower is higher than another. The limit applies between borrowers."""
        return priority > other if is_same_borrower else min(priority, self.max_priority) > other

    devices: Mapping[str, int] = field(default_factory=dict)


class Scope(Value):
    """The part of a provider that holds the applications of one origin: the node that first deployed them.

    With `is_local`, the owner itself is the origin, and another node has adopted some of its applications.
    """

    origin_id: str
    provider_id: str
    is_local: bool = False

    def derive_owner(self, installation: str) -> str:
        """Return the owner label of the scope's objects on a provider of `installation`."""
        return installation if self.is_local else f"{installation}.{_digest(self.origin_id)}"

    def derive_lease_id(self, app: str) -> str:
        """Return the ID of an application's lease in this scope."""
        return f"{app}-{_digest(self.origin_id, self.provider_id, app)}"


class SupervisedInstance(Value):
    """The facts with which an owner restarts an instance without its controller.

    Attributes:
        has_data: It has a writable volume.
        is_one_off: It is complete once it has exited with code 0.
        is_stopped: The owner has stopped it, and only the controller starts it again.
    """

    has_data: bool = False
    is_one_off: bool = False
    is_stopped: bool = False
    health: HealthCheck | None = None

    @classmethod
    def from_spec(cls, spec: InstanceSpec, instance: Instance) -> "SupervisedInstance | None":
        """Describe a deployed instance. Return None for one that nothing restarts: a job, a task or a helper."""
        if spec.kind == "job" or is_job_instance(spec.name) or is_volume_helper(spec.name):
            return None
        read_only = {build_volume_key(spec.component, each) for each in spec.volumes if each.read_only}
        has_data = bool({*instance.volumes} - read_only)
        return cls(has_data=has_data, is_one_off=spec.container.restart == "on-failure", health=spec.health)


class _LeaseTerms(Value):
    """Permission for one application of another node to run on one of this node's providers.

    Attributes:
        origin_name: The origin's name, for display only.
        controller_id: The node that manages the application. It may change, unlike the scope.
        epoch: The newest epoch with which the controller deployed an instance.
        renewed_at: The last recorded contact with the controller.
        is_cleaned_up: The lease has ended, and nothing but its volumes is left.
    """

    id: str = Field(examples=["shop-5d41402abc4b2a76"])
    scope: Scope
    app: AppName
    origin_name: str
    controller_id: str
    epoch: int = 0
    state: PeerLeaseState = "reserved"
    created_at: Timestamp
    renewed_at: Timestamp
    is_cleaned_up: bool = False

    @property
    def is_open(self) -> bool:
        """Whether the application may have instances."""
        return self.state in ("reserved", "active")

    @property
    def workflow_id(self) -> str:
        """The ID of the lease's workflow."""
        return f"lease.{self.id}"

    @property
    def ledger_app(self) -> str:
        """The application name in the ledger. It has a dot, so it is not the name of any local application."""
        return f"{_LEDGER_PREFIX}{self.id}"


class PeerLease(_LeaseTerms):
    """A lease as its owner stores it.

    Attributes:
        supervised: By name, the instances that the owner restarts while the controller is silent.
        egress: The policy of the application's network, which must be in place before an instance starts.
    """

    supervised: dict[str, SupervisedInstance] = {}
    egress: EgressPolicy | None = None


class PeerLeaseStatus(_LeaseTerms):
    """A lease and what it holds.

    Attributes:
        volumes: Their keys, or null if the provider is unavailable.
        expires_at: When an open lease ends unless its controller makes contact; null if it does not.
        silent_s: The seconds since the last contact with the controller.
        restart_problems: By name, why exited instances are not restarted while the controller is silent.
    """

    instances: tuple[str, ...]
    resources: Resources
    volumes: tuple[str, ...] | None
    expires_at: Timestamp | None
    silent_s: float
    restart_problems: dict[str, str]


class LeaseInput(Value):
    """Input of the `Lease` workflow. `node` is the owner."""

    lease_id: str
    node: str


def join_remote_id(provider_id: str, origin_id: str) -> str:
    """Return the name by which an adopter selects an origin's scope on a member's provider."""
    return f"{provider_id}@{origin_id}"


def split_remote_id(remote_id: str) -> tuple[str, str]:
    """Return the provider's ID on its owner, and the origin of the scope or "" for the caller's own."""
    provider_id, _, origin_id = remote_id.partition("@")
    return provider_id, origin_id


def is_borrowed(ledger_app: str) -> bool:
    """Return whether an application name in the ledger stands for another node's application."""
    return ledger_app.startswith(_LEDGER_PREFIX)


def get_peer_lease_id(ledger_app: str) -> str:
    """Return the ID of the peer lease for which an application name in the ledger stands."""
    return ledger_app.removeprefix(_LEDGER_PREFIX)


def _digest(*parts: str) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:16]
