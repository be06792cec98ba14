"""The interface of the storage of quotas."""

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import NamedTuple, Protocol

from iarnet.models.app import AppEvent
from iarnet.models.lease import Lease
from iarnet.models.preemption import Preemption
from iarnet.models.project import ProjectFilter
from iarnet.models.quota import Quota, QuotaAccount, QuotaStatus


class ProjectHoldings(NamedTuple):
    """A project's quota and use, and the unexpired leases that make up the use."""

    status: QuotaStatus
    leases: Sequence[Lease]


class QuotaRepository(Protocol):
    """The quotas of projects. `ResourceLedger.reserve` and `TaskRepository` enforce them."""

    async def save(self, project: str, quota: Quota) -> None:
        """Replace a project's quota. The default `Quota` removes it. Raises `NotFound`."""

    async def get(self, project: str) -> Quota:
        """Return a project's quota, which has no limits if none is stored."""
        ...

    async def get_status(self, project: str) -> QuotaStatus:
        """Return a project's quota and use. Raises `NotFound`."""
        ...

    async def list_statuses(self, projects: ProjectFilter = None) -> list[QuotaStatus]:
        """Return the quota and use of the projects, ordered by name."""
        ...

    async def read_accounts(self, projects: Collection[str]) -> dict[str, QuotaAccount]:
        """Return the accounts of these projects, or none for a single project without a quota."""
        ...

    async def check(self, leases: Sequence[Lease]) -> None:
        """Raise `QuotaExceeded` if the ledger would refuse these leases for a quota now. Nothing is written."""

    async def list_overuse(self) -> list[ProjectHoldings]:
        """Return the projects that exceed their quota, or whose `exceeded_since` is still set."""
        ...

    async def set_exceeded_since(self, project: str, time: datetime | None) -> None:
        """Record since when a project has had work to stop, or that it has none."""

    async def reclaim_tasks(self, task_ids: Collection[str], preemption: Preemption, event: AppEvent) -> None:
        """Mark active tasks as preempted and store the event in one transaction, unless all of them are ending."""
