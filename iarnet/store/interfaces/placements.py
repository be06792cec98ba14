"""The store's interface for placement policies, reservations and pools."""

from collections.abc import Callable, Collection
from datetime import datetime
from typing import Protocol

from iarnet.models.explanation import PlacementRecord
from iarnet.models.lease import HostPort, Lease
from iarnet.models.pool import Pool
from iarnet.models.project import ProjectFilter
from iarnet.models.resources import Resources
from iarnet.models.scheduler import PolicyName
from iarnet.models.task import TaskKind


class SchedulerRepository(Protocol):
    """Storage of the placement policies that were set while running, and of the order of placements."""

    async def read(self, node: str) -> tuple[PolicyName | None, dict[str, datetime]]:
        """Return a node's policy, if set, and when the ledger last added a lease of this node, by provider ID."""
        ...

    async def set_policy(self, node: str, policy: PolicyName | None) -> None:
        """Store a node's policy, or with None, remove it."""


class ResourceLedger(Protocol):
    """Accounting of provider resources and host ports. It never oversubscribes a provider."""

    async def reserve(
        self, leases: list[Lease], limits: dict[str, Resources], cpu_limited: Collection[str] = ()
    ) -> list[Lease]:
        """Reserve all leases or none, and return them with the devices that they were granted.

        The call is idempotent by lease ID: it replaces an existing lease, keeps it active if it is, and never rejects
        resources or changes devices that the lease already holds.

        Args:
            leases: The leases to reserve.
            limits: The allocatable resources of each provider. Memory, storage and GPU are enforced.
            cpu_limited: The providers on which CPU is enforced too. Elsewhere it can be overcommitted.

        Raises:
            InsufficientCapacity: A provider lacks a resource; the message names both.
            SpecMismatch: A lease ID belongs to another app.
        """
        ...

    async def activate(self, lease_id: str) -> None:
        """Make a lease permanent.

        Raises:
            NotFound: The lease does not exist, or it expired and a later reservation on its provider removed it.
        """
        ...

    async def set_expiry(self, lease_id: str, expires_at: datetime) -> bool:
        """Change when a reserved lease expires. Return False if it is active, has expired or does not exist."""
        ...

    async def release(self, lease_ids: list[str]) -> None:
        """Delete leases. Unknown IDs are ignored."""
        ...

    async def list_leases(self, provider_id: str | None = None, app: str | None = None) -> list[Lease]:
        """Return the leases that have not expired."""
        ...

    async def sum_reserved(self) -> dict[str, Resources]:
        """Return the sum of the leases on each provider. Providers without leases are omitted."""
        ...

    async def claim_port(
        self, provider_id: str, app: str, key: str, host_port: HostPort, released_keys: Collection[str] = ()
    ) -> bool:
        """Claim a host port for `key`, which is `{component}/{port}/{transport}`.

        A key holds one port per provider, so a new claim releases its previous port.

        Returns:
            False if another app holds the port, or another key of this app that is not in `released_keys`.
        """
        ...

    async def list_ports(self, provider_id: str) -> dict[HostPort, tuple[str, str]]:
        """Return the app and key that hold each claimed host port of a provider."""
        ...

    async def list_app_ports(self, app: str) -> dict[tuple[str, str], HostPort]:
        """Return an app's host ports by (provider, key)."""
        ...

    async def release_ports(self, app: str, keep: set[tuple[str, str]] | None = None) -> None:
        """Release an app's host ports, except the (provider, key) pairs in `keep`."""
        ...


class PoolRepository(Protocol):
    """Storage of pools. The methods that name a pool raise `NotFound` unless it exists."""

    async def create(self, pool: Pool) -> None:
        """Store a new pool, or raise `AlreadyExists`."""

    async def replace(self, pool: Pool) -> None:
        """Replace the settings of the pool with this name, and keep its machines. Raises as `Pool.apply`."""

    async def update(self, name: str, change: Callable[[Pool], Pool]) -> None:
        """Change a pool atomically. A machine is metered for as long as its record has an instance."""

    async def get(self, name: str) -> Pool:
        """Return a pool."""
        ...

    async def list_pools(self) -> list[Pool]:
        """Return all pools, ordered by name."""
        ...

    async def delete(self, name: str) -> None:
        """Delete a pool. Raises `Conflict` while it has machines, or an unfinished row of the queue names it."""


class PlacementRepository(Protocol):
    """The placement decisions of attempts. `TaskRepository` writes each with its attempt."""

    async def list_for_task(self, task_id: str) -> list[PlacementRecord]:
        """Return the decisions of a task's latest attempts, newest first."""
        ...

    async def list_recent(
        self, kind: TaskKind | None, limit: int, projects: ProjectFilter = None
    ) -> list[PlacementRecord]:
        """Return the newest decisions of one kind or of all, newest first."""
        ...
