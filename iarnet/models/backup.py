"""Backups and restores, and the inputs of their workflows (decision 0189)."""

from collections.abc import Iterable
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints

from iarnet.errors import ChangeInProgress, Conflict, Forbidden, NotFound, error_from_details
from iarnet.models.access import Action
from iarnet.models.activity_io import RestartInput
from iarnet.models.backup_target import TargetName
from iarnet.models.base import AppName, ComponentName, Timestamp, Value, WorkflowRequest
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.managed_resource import ResourceConfig
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.models.workflow_io import ChangeRequest

BACKUP_WORKFLOW = "BackupApp"
"""The workflow that backs up an application or a resource. It holds the lock, so its ID is `change.APP`."""
RESTORE_WORKFLOW = "RestoreBackup"
"""The workflow that restores or verifies a backup. Its ID is `change.APP`, for the application that gets the data."""

BACKUP_ID_PATTERN = r"^[0-9a-f]{12}$"
BackupId = Annotated[str, StringConstraints(pattern=BACKUP_ID_PATTERN), Field(examples=["3f9c1a7be204"])]
BackupCause = Literal["manual", "schedule", "upgrade", "restore", "binding"]
BackupStatus = Literal["running", "succeeded", "partial", "failed", "corrupt", "deleting"]
CheckLevel = Literal["checksum", "files", "sqlite", "health", "damaged"]
RestoreStep = Literal["deploying", "verifying", "saving", "replacing", "starting", "reverting"]


class StoredStream(Value):
    """A file in a restic snapshot. `restic dump SNAPSHOT /PATH` prints it."""

    snapshot: str = Field(pattern=r"^[0-9a-f]{1,64}$", examples=["4bba301e"])
    path: str
    size_bytes: int
    sha256: str


class BackupPart(Value):
    """A component's dump, or a tar archive of one volume.

    Attributes:
        volume: The key of the volume; empty for a dump.
        is_consistent: False if the files may not be those of one point in time.
        frozen_s: How long the volume's writers were frozen for it.
        secret_versions: The versions of the component's secrets at that time.
    """

    component: ComponentName
    volume: str = ""
    is_consistent: bool = True
    frozen_s: float = 0.0
    secret_versions: dict[str, str] = {}
    stream: StoredStream


class ResourceOrigin(Value):
    """The type and settings of a resource, from which a restore can create it again.

    `primary` is the member of a replicated resource that was last seen in that role.
    """

    type: str = Field(examples=["postgres"])
    settings: ResourceConfig
    primary: str = ""


class Backup(Value):
    """A copy of the data of an application or a resource, which it outlives.

    Attributes:
        resource: Set if `app` is a managed resource.
        cause: Retention deletes only the backups with the cause `schedule`.
        status: A `partial` backup lacks parts, or has an inconsistent one. What it has can be restored.
        fallbacks: The servers whose files were copied because they or their dumps had failed.
        planned_parts: The number of parts without which it cannot succeed.
        parent_id: With the cause `binding`, the backup of the bound application, with which it is deleted.
        manifest: The restic snapshot that describes it; empty until that is stored.
        is_imported: It was found in its target, so it is deleted only on request.
        node: The node that wrote it.
        repository_id: The ID of the restic repository; empty before anything was written.
        failure: Why it failed, is partial or corrupt, or could not be deleted yet.
        checked_at: When all of it last matched its checksums, and no check failed.
        verified_at: When the data of every component was last opened and checked by its own engine.
        run_id: The run of the workflow `change.APP`.
    """

    id: BackupId
    app: AppName
    project: str
    resource: ResourceOrigin | None = None
    target: TargetName
    cause: BackupCause = "manual"
    status: BackupStatus = "running"
    parts: tuple[BackupPart, ...] = ()
    planned_parts: int = 0
    fallbacks: tuple[ComponentName, ...] = ()
    notes: tuple[str, ...] = ()
    size_bytes: int = Field(default=0, description="The size of all parts, before compression.")
    parent_id: BackupId | None = None
    manifest: str = ""
    is_imported: bool = False
    node: str = ""
    repository_id: str = ""
    failure: DeploymentFailure | None = None
    actor: str
    run_id: str
    created_at: Timestamp
    finished_at: Timestamp | None = None
    checked_at: Timestamp | None = None
    verified_at: Timestamp | None = None

    @property
    def tag(self) -> str:
        """The restic tag of its snapshots."""
        return f"backup={self.id}"

    def belongs_to(self, parent: "Backup") -> bool:
        """Return whether it is the backup of a bound resource that was made for `parent`."""
        return (self.parent_id, self.project, self.is_imported) == (parent.id, parent.project, parent.is_imported)

    @property
    def is_whole(self) -> bool:
        """Whether it has all planned parts, and they are consistent."""
        return len(self.parts) >= self.planned_parts and all(part.is_consistent for part in self.parts)

    @property
    def has_member_files(self) -> bool:
        """Whether it has the volumes of a replicated resource's members."""
        return self.resource is not None and any(part.component != RESOURCE_COMPONENT for part in self.parts)

    def with_parts(self, *added: BackupPart) -> "Backup":
        """Return the backup with more parts. They replace those with the same paths."""
        parts = tuple({part.stream.path: part for part in (*self.parts, *added)}.values())
        return self.model_copy(update={"parts": parts, "size_bytes": sum(part.stream.size_bytes for part in parts)})

    def with_note(self, note: str) -> "Backup":
        """Return the backup with another note, unless it has that one."""
        return self.model_copy(update={"notes": tuple(dict.fromkeys((*self.notes, note)))})

    def require_complete(self) -> None:
        """Raise `Conflict` unless it has ended with parts to restore. A corrupt one may have been repaired since."""
        if self.is_imported and self.status == "failed" and self.failure:
            raise error_from_details(self.failure.model_dump())
        if self.status not in ("succeeded", "partial", "corrupt"):
            hint = f"Choose another one from `iarnet backups ls {self.app}`."
            raise Conflict(f"Backup {self.id} has the status {self.status}.", where=self.id, hint=hint)


class RestoreCheck(Value):
    """How far a component's data was checked. Only `sqlite` and `health` count as verified.

    `checksum`: it was read and is unchanged. `files`: it was also extracted into scratch volumes. `sqlite`: its
    SQLite databases also passed `integrity_check`. `damaged`: one did not. `health`: a scratch instance was healthy.
    """

    component: ComponentName
    level: CheckLevel


class VolumeLocation(Value):
    """One of an application's volumes on a provider."""

    provider_id: str
    key: str


class Restore(Value):
    """A restore of a backup into `app`, or with `verify_only`, into a scratch instance next to it.

    Attributes:
        step: The step that is running, or at which it ended.
        starts_app: `app` was not running, so a deployment starts it once its volumes are restored.
        safety_backup: As in the request.
        previous_backup_id: The safety backup, of the data that was replaced. Restoring it undoes this restore.
        epoch: The application's epoch before its instances were stopped. After a newer change, nothing is written.
        incomplete_volumes: The volumes that it has partly overwritten. Nothing starts on them until they are restored
            or deleted, and both backups are kept until then.
        replaced_volumes: While it runs, the volumes that hold all of the restored data.
        scratch_providers: The providers from which scratch volumes are still to be removed.
        run_id: The run of the workflow `change.APP`.
    """

    id: BackupId
    backup_id: BackupId
    app: AppName
    verify_only: bool = False
    starts_app: bool = False
    safety_backup: TargetName | None = None
    allow_damaged: bool = False
    status: Literal["running", "succeeded", "failed"] = "running"
    step: RestoreStep = "verifying"
    checks: tuple[RestoreCheck, ...] = ()
    previous_backup_id: BackupId | None = None
    notes: tuple[str, ...] = ()
    epoch: int = 0
    incomplete_volumes: tuple[VolumeLocation, ...] = ()
    replaced_volumes: tuple[VolumeLocation, ...] = ()
    scratch_providers: tuple[str, ...] = ()
    failure: DeploymentFailure | None = None
    actor: str
    run_id: str
    created_at: Timestamp
    finished_at: Timestamp | None = None

    @property
    def scratch_component(self) -> str:
        """The component name of its scratch instances and volumes."""
        return f"restore-{self.id}"

    @property
    def has_opened_data(self) -> bool:
        """Whether the data of every checked component was opened by its own engine."""
        return bool(self.checks) and all(check.level in ("sqlite", "health") for check in self.checks)

    def with_notes(self, notes: Iterable[str]) -> Self:
        """Return a copy with the notes that it does not have yet."""
        return self.model_copy(update={"notes": tuple(dict.fromkeys((*self.notes, *notes)))})

    def require_running(self) -> None:
        """Raise `Conflict` if it has ended. An activity can outlive a workflow that was terminated."""
        if self.status != "running":
            raise Conflict(f"Restore {self.id} has ended.", where=self.app, hint="Start it again.")


class BackupOptions(Value):
    """The subject and the target of a backup."""

    app: AppName = Field(description="An application or a resource.")
    target: TargetName | None = Field(default=None, description="By default, that of its schedule, or else `local`.")
    components: tuple[ComponentName, ...] = Field(
        default=(), max_length=100, description="By default, all that have volumes."
    )


class BackupRequest(BackupOptions, WorkflowRequest):
    """Input of `BackupApp`."""

    cause: BackupCause = "manual"
    parent_id: BackupId | None = None


class BackupResult(Value):
    """Result of `BackupApp`. A run that does not produce a complete backup fails."""

    id: BackupId
    app: AppName
    target: TargetName
    size_bytes: int


class RestoreRequest(WorkflowRequest):
    """Input of `RestoreBackup`. An application that is not running is started afterward.

    With `verify_only`, the application's data is not changed. `components` defaults to all in the backup.
    `safety_backup` is the target for the data that is replaced, or `none` to discard it.
    With `allow_damaged`, a damaged SQLite database in the backup is only a warning.
    A missing application is created from the backup, unless that needs one of the caller's `denied_actions`.
    """

    app: AppName
    backup_id: BackupId
    components: tuple[ComponentName, ...] = ()
    verify_only: bool = False
    safety_backup: TargetName | None = None
    allow_damaged: bool = False
    denied_actions: tuple[Action, ...] = ()

    def require_allowed(self, *actions: Action) -> None:
        """Raise `Forbidden` if the caller lacks one of the permissions."""
        if denied := [each for each in actions if each in self.denied_actions]:
            message = f"Creating {self.app} from backup {self.backup_id} needs the permission {denied[0]}."
            raise Forbidden(message, where=self.app, hint="Ask an administrator to restore it.")

    def select_parts(self, backup: Backup) -> dict[int, BackupPart]:
        """Return the requested parts of a backup, by index. Of the members' files, a restore takes one copy."""
        names = self.components
        if backup.has_member_files and not self.verify_only:
            names = (self.select_member(backup),)
        return {n: p for n, p in enumerate(backup.parts) if not names or p.component in names}

    def select_member(self, backup: Backup) -> str:
        """Return whose files stand for a replicated resource: those requested, else the primary's, else any."""
        primary = backup.resource.primary if backup.resource else ""
        return min(self.components or [p.component for p in backup.parts], key=lambda name: name != primary)


class RestoreResult(Value):
    """Result of `RestoreBackup`. A run with a `failure` raises it instead."""

    id: BackupId
    previous_backup_id: BackupId | None = None
    notes: tuple[str, ...] = ()
    failure: DeploymentFailure | None = None


class PartSource(Value):
    """The source of a part of a backup: a dump in `instance`, which `covers` some volumes, or the `volume`."""

    component: ComponentName
    instance: str
    provider_id: str
    volume: str = ""
    covers: tuple[str, ...] = ()


class SourceGroup(Value):
    """The dumps and all volumes of instances that share volumes. It succeeds or fails independently of others."""

    dumps: tuple[PartSource, ...]
    volumes: tuple[PartSource, ...]

    def list_uncovered(self, dumps: Iterable[PartSource]) -> tuple[PartSource, ...]:
        """Return the volumes that must be copied in addition to some of the dumps."""
        covered = {key for dump in dumps for key in dump.covers}
        return tuple(each for each in self.volumes if each.volume not in covered)


class Snapshot(Value):
    """Volumes on one provider that are saved at one point in time, and how far that has got.

    Attributes:
        has_scratch: They have a copy in scratch volumes. Otherwise they are uploaded directly.
        is_consistent: That copy is of one point in time.
        to_stop: The writers to stop for the next step, because freezing them is impossible or not enough.
    """

    backup_id: BackupId
    sources: tuple[PartSource, ...]
    has_scratch: bool = False
    is_consistent: bool = False
    frozen_s: float = 0.0
    to_stop: tuple[RestartInput, ...] = ()

    @property
    def provider_id(self) -> str:
        """The provider of the volumes."""
        return self.sources[0].provider_id

    @property
    def keys(self) -> list[str]:
        """The keys of the volumes."""
        return [each.volume for each in self.sources]


class BackupPlan(Value):
    """The `groups` of a backup. The one before a restore has `sources` instead.

    `resources` are the backups of the bound resources.
    """

    id: BackupId
    resources: tuple[BackupRequest, ...] = ()
    groups: tuple[SourceGroup, ...] = ()
    sources: tuple[PartSource, ...] = ()


class RestoreUnit(Value):
    """The parts that are restored together, next to `instance`. Without an instance, they are only read.

    `parts` are indexes into the backup's parts. With `checks_health`, a scratch instance is started on the data.
    """

    component: ComponentName
    parts: tuple[int, ...]
    instance: str = ""
    provider_id: str = ""
    checks_health: bool = False


class StagedVolume(Value):
    """A verified scratch volume that is to replace the volume `key`.

    Attributes:
        sha256: As in `VolumeChecksum`.
        path: Where its component mounts the volume, if that is known.
        storage_bytes: The size with which a missing volume is created in a cluster.
        earlier_data: What the volume holds. It is `incomplete` if an earlier restore has partly overwritten it.
    """

    provider_id: str
    key: str
    scratch_key: str
    sha256: str
    path: str = ""
    storage_bytes: int = 0
    earlier_data: Literal["present", "incomplete", "missing"] = "present"

    @property
    def location(self) -> VolumeLocation:
        """The volume that it replaces."""
        return VolumeLocation(provider_id=self.provider_id, key=self.key)


class RestorePlan(Value):
    """A recorded restore, and the deployment that it is part of if its application must start or migrate.

    `components` get data, or with `is_resource`, whichever components serve the resource.
    With `is_stopped`, the application has no instances. With `is_missing`, it is first
    created from the manifest, and only then has a deployment. `skipped_jobs` are newer than the backup, and
    `schema_hint` says what to do about them. `clients` are bound to the restored resource, and migrate it afterward.
    """

    id: BackupId
    is_missing: bool = False
    deployment: ChangeRequest | None = None
    components: tuple[ComponentName, ...] = ()
    is_resource: bool = False
    is_stopped: bool = False
    skipped_jobs: tuple[ComponentName, ...] = ()
    schema_hint: str = ""
    clients: tuple[AppName, ...] = ()


class ManifestInput(Value):
    """Input of the steps of a restore that read the manifest."""

    restore_id: BackupId
    request: RestoreRequest


class BeginBackupInput(Value):
    """Input that checks a request and records its backup."""

    request: BackupRequest
    actor: str


class BeginRestoreInput(Value):
    """Input that checks a request and records its restore."""

    request: RestoreRequest
    actor: str


class SavePartInput(Value):
    """Input that stores one part of a backup."""

    backup_id: BackupId
    source: PartSource


class StageUnitInput(Value):
    """Input that restores a unit into scratch volumes and verifies it."""

    restore_id: BackupId
    unit: RestoreUnit


class ReplacementInput(Value):
    """Input of the steps that replace an application's volumes."""

    restore_id: BackupId
    volumes: tuple[StagedVolume, ...]


class ReplacementPlan(Value):
    """A replacement, the instances that are stopped for it, and the targets to try for its safety backup.

    With `has_members`, the restore is complete only once they have formed a cluster around the data.
    """

    replacement: ReplacementInput
    paused: tuple[RestartInput, ...]
    safety_targets: tuple[TargetName, ...]
    has_members: bool = False


class SafetyBackupInput(Value):
    """Input that records a safety backup. `problem` says why the one in the previous target has failed."""

    replacement: ReplacementInput
    target: TargetName
    problem: str = ""


class PauseInput(Value):
    """Input that stops instances, and keeps healing from starting them."""

    app: AppName
    instances: tuple[RestartInput, ...]


class FinishInput(Value):
    """Input that records the end of a backup or a restore. Without `failure`, it has succeeded."""

    id: BackupId
    failure: DeploymentFailure | None = None


def derive_record_id(run_id: str) -> str:
    """Return the ID of the backup or restore that a workflow run records: the random end of the run's UUID."""
    return run_id[-12:]


def require_no_verification(restores: Iterable[Restore], parent_id: str | None = None) -> None:
    """Raise `ChangeInProgress` if one of a project's restores is a running verification, except of `parent_id`.

    Scratch instances hold no lease, so this limit is what bounds a project's use beyond its quota.
    """
    for each in restores:
        if each.verify_only and each.status == "running" and each.backup_id != parent_id:
            message = f"A project verifies one backup at a time, and backup {each.backup_id} is being verified."
            raise ChangeInProgress(
                message, where=each.app, hint=f"Wait for it, or run `iarnet deployments cancel {each.app}`."
            )


def backup_not_found_error(id: str) -> NotFound:
    """Return the error for a backup that does not exist."""
    return NotFound(f"Backup {id!r} not found.", where=id, hint="List backups with `iarnet backups ls`.")


def build_undescribed_app_error(backup: Backup, app: str) -> NotFound:
    """Return the error for a missing application that a backup cannot create."""
    hint = f"Use another backup, or deploy the same repository with `--name {app}` and restore this one into it."
    return NotFound(f"There is no application {app}, and backup {backup.id} has only data.", where=app, hint=hint)
