"""Backups, their targets and schedules, and the inputs of their workflows."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import AppName, ComponentName, Value, WorkflowRequest

BACKUP_WORKFLOW = "BackupApp"
"""The workflow that backs up an application or a resource. It holds the lock, so its ID is `change.APP`."""

BackupId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{12}$"), Field(examples=["3f9c1a7be204"])]
TargetName = Annotated[ComponentName, Field(examples=["offsite"])]
BackupCause = Literal["manual", "schedule", "upgrade", "restore"]


class StoredStream(Value):
    """A file in a restic snapshot. `restic dump SNAPSHOT /PATH` prints it."""

    snapshot: str
    path: str
    size_bytes: int
    sha256: str


class BackupRequest(WorkflowRequest):
    """Input of `BackupApp`.

    Attributes:
        id: By default, it is derived from the run.
        target: By default, the target of the application's schedule, or else `local`.
        components: By default, all that have data.
        stop: Whether to stop a component without a dump command while its volumes are copied. By default,
            databases, caches and queues are stopped.
    """

    app: AppName
    id: BackupId | None = None
    target: TargetName | None = None
    components: tuple[ComponentName, ...] = ()
    stop: bool | None = None
    cause: BackupCause = "manual"


class BackupResult(Value):
    """Result of `BackupApp`. A run that does not produce a complete backup fails."""

    id: BackupId
    app: AppName
    target: TargetName
    size_bytes: int
