"""The store's interface for instances, their usage and their volumes."""

from collections.abc import Collection, Sequence
from typing import Protocol

from iarnet.models.host import HostUsage
from iarnet.models.instance import Instance, InstanceRecord, InstanceSpec
from iarnet.models.problem import Problem
from iarnet.models.task_volumes import VolumeCopy
from iarnet.models.usage import UsagePoint, UsageReport
from iarnet.models.volume import VolumeRecord


class InstanceRepository(Protocol):
    """Storage of each instance's intended spec and last known state.

    The record is written before the provider is called.
    """

    async def record_intent(self, spec: InstanceSpec, provider_id: str, *, lease: str = "") -> None:
        """Record that an instance is about to be created, and activate `lease` in the same transaction.

        Raises:
            StaleEpoch: A newer change of the app has started.
            NotFound: The app was deleted.
            SpecMismatch: The name belongs to another app's instance on this provider.
        """
        ...

    async def get_spec(self, name: str) -> InstanceSpec | None:
        """Return the most recently intended spec of an instance, or None."""
        ...

    async def list_specs(self, app: str, provider_id: str) -> Sequence[InstanceSpec]:
        """Return the specs of an app's instances on a provider, sorted by name."""
        ...

    async def record(self, instance: Instance) -> None:
        """Store an instance's observed state, unless it is from an older epoch or an earlier start.

        An instance without a record is ignored, so a late event cannot restore a deleted one. A completed job stays
        completed after its container is removed. The instance's volumes are recorded in the same transaction.
        """
        ...

    async def record_problem(self, instance: Instance, problem: Problem) -> bool:
        """Store a problem in place of the instance's earlier one with that code. `record` never changes problems.

        Returns:
            False if the instance has no record, or already has this problem.
        """
        ...

    async def list_records(self, app: str | None = None) -> list[InstanceRecord]:
        """Return the last known states with their restart counts. `record` counts each later start as a restart."""
        ...

    async def list(
        self, app: str | None = None, provider_id: str | None = None, names: Collection[str] | None = None
    ) -> list[Instance]:
        """Return the last known states. An instance is `pending` until its provider reports it."""
        ...

    async def delete(self, name: str, provider_id: str | None = None, *, lease: str = "") -> None:
        """Delete an instance's record, and release `lease` in the same transaction.

        `provider_id` restricts this to one provider; during a migration, the same name exists on two.
        """
        ...


class UsageRepository(Protocol):
    """Storage of each source's latest usage report, and of mean usage in the steps of `RETENTION_S`."""

    async def record(self, report: UsageReport) -> None:
        """Store a report, add it to the steps that it overlaps, and delete what has expired at its time.

        Unlike other methods, this takes several transactions and ignores deleted apps.
        """
        ...

    async def list_reports(self) -> list[UsageReport]:
        """Return the latest report of each source, which may be up to a day old."""
        ...

    async def list_app_history(
        self, app: str, step_s: int, since_s: int, until_s: int | None = None
    ) -> list[UsagePoint]:
        """Return an app's points from the Unix time `since_s` and before `until_s`, oldest first.

        Each node reports its own traffic.
        """
        ...

    async def list_provider_history(self, provider_id: str, step_s: int, since_s: int) -> list[UsagePoint]:
        """Return a provider's points from the Unix time `since_s`, oldest first."""
        ...

    async def record_host(self, node: str, usage: HostUsage) -> None:
        """Add a measurement of a node's host to the steps that it overlaps, and delete what has expired."""
        ...

    async def list_host_history(self, node: str, step_s: int, since_s: int) -> list[UsagePoint]:
        """Return the points of a node's host from the Unix time `since_s`, oldest first."""
        ...


class VolumeRepository(Protocol):
    """Storage of the provider of each volume. A record outlives its instances, its app and its provider."""

    async def record(self, records: Collection[VolumeRecord]) -> None:
        """Store records by app, key and provider. An existing record keeps the higher epoch."""
        ...

    async def confirm(self, records: Collection[VolumeRecord], *, exclusive: bool = False) -> None:
        """Store records as confirmed. `exclusive` also deletes their volumes' other records, atomically."""
        ...

    async def delete(self, app: str, provider_id: str, keys: Collection[str]) -> None:
        """Delete the records of an app's volumes on a provider. Unknown keys are ignored."""
        ...

    async def save_copy(self, copy: VolumeCopy) -> None:
        """Create or replace the record of a cached copy."""
        ...

    async def mark_copy_outdated(self, key: str) -> None:
        """Clear `is_current` of a cached copy, if it exists, and change nothing else."""
        ...

    async def delete_copy(self, key: str) -> None:
        """Delete the record of a cached copy, if it exists."""
        ...

    async def list_copies(self) -> Sequence[VolumeCopy]:
        """Return the cached copies of all named volumes, sorted by key."""
        ...

    async def list(self, app: str | None = None) -> list[VolumeRecord]:
        """Return the records, sorted by app, key and provider."""
        ...
