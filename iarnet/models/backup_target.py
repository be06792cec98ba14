"""Backup targets: the places that hold the restic repositories of a project."""

from typing import Annotated, Literal

from pydantic import Field

from iarnet.errors import NotFound
from iarnet.models.backup_recurrence import Recurrence
from iarnet.models.base import ComponentName, Timestamp, Value, WorkflowRequest
from iarnet.models.project import ProjectName

LOCAL_TARGET = "local"
"""The target that every project has, below the setting `backups.directory`."""
NO_TARGET = "none"
"""In place of a target, it skips the safety backup of a restore. No target can have this name."""

NODE_BACKUP_WORKFLOW = "BackupNode"
NODE_SCHEDULE_ID_PREFIX = "backup-node."

TargetName = Annotated[ComponentName, Field(examples=["offsite"])]


class NodeSchedule(Recurrence):
    """The schedule of the node's own backup. `failure` is the error code of the latest attempt, if that failed."""

    succeeded_at: Timestamp | None = None
    failure: str = ""


class BackupTarget(Value):
    """One restic repository.

    Attributes:
        location: An absolute path, or the URL of a bucket with an optional prefix.
        access_key_secret: The stored name of the secret with the S3 access key ID.
        secret_key_secret: The stored name of the secret with the S3 secret access key.
        allows_private: Whether the URL may lead to a private address, because an administrator has added it.
        repository_id: Empty until the repository has been opened, and always for `LOCAL_TARGET`.
        node_schedule: When the node itself is backed up to this location, with a key of its own.
    """

    name: TargetName
    project: str
    kind: Literal["directory", "s3"]
    location: str = Field(examples=["https://s3.example.com/backups/shop"])
    region: str = ""
    access_key_secret: str = ""
    secret_key_secret: str = ""
    allows_private: bool = False
    repository_id: str = ""
    node_schedule: NodeSchedule | None = None

    @property
    def bucket_url(self) -> str:
        """The location of an S3 target without its prefix, which is the destination of its access keys."""
        return "/".join(self.location.split("/")[:4])

    @property
    def key_secret(self) -> str:
        """The stored name of the repository's password. No request can name it."""
        return f"@backups/{self.project}/{self.name}"

    @property
    def node_key_secret(self) -> str:
        """The stored name of the password of the node's own backups, which no member of the project may learn."""
        return f"@node-backups/{self.project}/{self.name}"


class NodeBackupRequest(WorkflowRequest):
    """Input of `BackupNode`."""

    project: ProjectName
    target: TargetName

    @property
    def schedule_id(self) -> str:
        """The ID of the Temporal Schedule, with which the IDs of all runs start."""
        return f"{NODE_SCHEDULE_ID_PREFIX}{self.project}.{self.target}"


class OpenTargetRequest(WorkflowRequest):
    """Input of `OpenBackupTarget`."""

    project: ProjectName
    name: TargetName

    @property
    def workflow_id(self) -> str:
        """The ID of the workflow, which keeps two runs from initializing one repository."""
        return f"backup-target.{self.project}.{self.name}"


def target_not_found_error(name: str) -> NotFound:
    """Return the error for a target that does not exist."""
    hint = "List targets with `iarnet backups targets ls`."
    return NotFound(f"Backup target {name!r} not found.", where=name, hint=hint)
