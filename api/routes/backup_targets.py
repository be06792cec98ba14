"""Routes that list, add and remove backup targets, and reveal their keys."""

import posixpath
import re
from contextlib import suppress
from typing import Annotated

from fastapi import Body
from pydantic import Field

from api.access import authorize
from api.credentials import assign_credentials
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.schemas.requests import SecretName
from api.secret_scope import SecretScope, SecretScopeDep
from iarnet.data.backups.targets import build_local_target
from iarnet.errors import (
    AlreadyExists,
    BackupError,
    BackupTargetFull,
    BackupTargetUnavailable,
    Conflict,
    InvalidInput,
    InvalidUrl,
    NotFound,
    PrerequisiteMissing,
    WrongBackupKey,
)
from iarnet.models.access import Principal, Resource
from iarnet.models.backup_target import LOCAL_TARGET, BackupTarget, OpenTargetRequest, TargetName
from iarnet.models.base import PlainText, Value
from iarnet.models.credential import CredentialScope

router = Router(prefix="/api/v1/backup-targets", tags=["backups"])

# Without user information or escapes, restic and Python read the same host from a URL.
_S3_URL = re.compile(
    r"https?://([a-z0-9.-]{1,253}|\[[0-9a-f:.]+\])(:(?P<port>[0-9]{1,5}))?(/[\w-][\w.-]*)+", re.ASCII
)
OPEN_ERRORS = (BackupError, BackupTargetFull, BackupTargetUnavailable, WrongBackupKey, PrerequisiteMissing)
_EXAMPLES = [
    {"name": "nas", "location": "/mnt/nas/iarnet"},
    {
        "name": "offsite",
        "location": "https://s3.example.com/backups/shop",
        "access_key_secret": "s3/access-key",
        "secret_key_secret": "s3/secret-key",
    },
]


class NewBackupTarget(Value):
    """A directory, or a bucket in S3-compatible storage."""

    name: TargetName
    location: PlainText = Field(description="An absolute path on the node, or `https://HOST/BUCKET[/PREFIX]`.")
    region: str = Field(default="", pattern=r"^[A-Za-z0-9_-]{0,63}$")
    access_key_secret: SecretName | None = Field(default=None, description="The secret with the S3 access key ID.")
    secret_key_secret: SecretName | None = Field(default=None, description="The secret with the S3 secret key.")
    key_secret: SecretName | None = Field(
        default=None,
        description="A secret to copy the repository's password from. By default, it is random.",
    )


class BackupTargetList(Value):
    """Backup targets, ordered by project. Each project's `local` target comes first."""

    targets: list[BackupTarget]


class BackupTargetKey(Value):
    """The password of a target's restic repository."""

    key: str = Field(examples=["an-example-key"])


@router.get(
    "",
    operation_id="listBackupTargets",
    summary="List backup targets",
    responses=error_responses(NotFound),
    dependencies=[require("backup.read", "backup_target")],
)
async def list_targets(context: ContextDep, projects: VisibleProjectsDep) -> BackupTargetList:
    """Return the targets, including the `local` one of each project."""
    names = [each.name for each in await context.store.projects.list_projects(projects)]
    local = [build_local_target(context.backup_dir, name) for name in names]
    added = await context.store.backup_policies.list_targets(projects)
    return BackupTargetList(targets=sorted([*local, *added], key=lambda target: target.project))


@router.post(
    "",
    operation_id="addBackupTarget",
    summary="Add a backup target",
    status_code=201,
    responses=error_responses(NotFound, AlreadyExists, Conflict, InvalidUrl, *OPEN_ERRORS),
    dependencies=[require("backup.manage_targets", "backup_target")],
)
async def add_target(
    body: Annotated[NewBackupTarget, Body(examples=_EXAMPLES)],
    *,
    context: ContextDep,
    principal: PrincipalDep,
    scope: SecretScopeDep,
    starter: StarterDep,
    runs: RunsDep,
) -> BackupTarget:
    """Open the restic repository at a location, or create one, and store the target if that works.

    The backups in it are then listed. A directory, an HTTP URL and a private address also need the permission
    `node.store_backups`. The named secrets become credentials, which no workload can use.
    """
    policies, target = context.store.backup_policies, await _build_target(body, principal, scope)
    access_keys = [name for name in (target.access_key_secret, target.secret_key_secret) if name]
    passwords = [await scope.require(body.key_secret)] if body.key_secret else []
    for name in (*access_keys, *passwords):
        scope.audit.note_credential(name, target.location)
    bucket = CredentialScope(purpose="backup", urls=(target.bucket_url,))
    async with (
        assign_credentials(context, access_keys, bucket, target.location),
        assign_credentials(context, passwords, CredentialScope(purpose="backup-key"), target.location),
    ):
        await policies.add_target(target)
        try:
            for name in passwords:
                await context.secrets.put(target.key_secret, await context.secrets.get(name))
            run = await starter.open_backup_target(OpenTargetRequest(project=target.project, name=target.name))
            await runs.result(run.workflow_id, run.run_id, type(None))
        except Exception:
            with suppress(Conflict):
                await policies.delete_target(target.project, target.name)
            raise
    return await policies.get_target(target.project, target.name)


@router.post(
    "/scan",
    operation_id="scanBackupTargets",
    summary="Find the backups of other nodes",
    status_code=204,
    responses=error_responses(NotFound, InvalidUrl, *OPEN_ERRORS),
    dependencies=[require("backup.create", "backup_target")],
)
async def scan_targets(context: ContextDep, projects: VisibleProjectsDep, starter: StarterDep, runs: RunsDep) -> None:
    """Bring the list of backups up to date with the added targets now. The node also does so every 15 minutes."""
    started = [
        await starter.open_backup_target(OpenTargetRequest(project=each.project, name=each.name), is_new=False)
        for each in await context.store.backup_policies.list_targets(projects)
        if each.repository_id
    ]
    for run in started:
        await runs.result(run.workflow_id, run.run_id, type(None))


@router.delete(
    "/{target}",
    operation_id="removeBackupTarget",
    summary="Remove a backup target",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("backup.manage_targets", "backup_target")],
)
async def remove_target(target: TargetName, context: ContextDep, project: ProjectDep) -> None:
    """Remove a target that holds only imported backups. Its repository and key stay, for a target of that name."""
    if target == LOCAL_TARGET:
        hint = "Its place is the setting backups.directory."
        raise Conflict(f"The target {LOCAL_TARGET} cannot be removed.", where=target, hint=hint)
    await context.store.backup_policies.delete_target(project, target)


@router.post(
    "/{target}/key",
    operation_id="revealBackupTargetKey",
    summary="Reveal the key of a backup target",
    responses=error_responses(NotFound),
    dependencies=[require("backup.manage_targets", "backup_target")],
)
async def reveal_key(target: TargetName, context: ContextDep, project: ProjectDep) -> BackupTargetKey:
    """Return the password with which restic reads the target without a node. The request is audited."""
    if target == LOCAL_TARGET:
        found = build_local_target(context.backup_dir, project)
    else:
        found = await context.store.backup_policies.get_target(project, target)
    if await context.secrets.get_version(found.key_secret) is None:
        raise NotFound(f"The target {target} has no key yet.", where=target, hint="Its first backup creates one.")
    return BackupTargetKey(key=await context.secrets.get(found.key_secret))


async def _build_target(body: NewBackupTarget, principal: Principal, scope: SecretScope) -> BackupTarget:
    location, node = body.location.rstrip("/"), Resource(kind="node")
    if location.startswith("/"):
        authorize(principal, "node.store_backups", node)
        if body.region or body.access_key_secret or body.secret_key_secret:
            raise InvalidInput("A directory has no region and no access keys.", where="location", hint="Omit them.")
        directory = posixpath.normpath(location)
        return BackupTarget(name=body.name, project=scope.project, kind="directory", location=directory)
    if not (url := _S3_URL.fullmatch(location)) or not 0 < int(url["port"] or 443) < 2**16:
        hint = "Use an absolute path, or a URL such as https://s3.example.com/BUCKET/PREFIX without credentials."
        raise InvalidUrl("The location is neither a directory nor a bucket.", where="location", hint=hint)
    if location.startswith("http:"):
        authorize(principal, "node.store_backups", node)
    if not (body.access_key_secret and body.secret_key_secret):
        hint = "Store both with `iarnet env secrets set`, and name them with --access-key and --secret-key."
        raise InvalidInput("A bucket needs an access key and a secret key.", where="access_key_secret", hint=hint)
    return BackupTarget(
        name=body.name,
        project=scope.project,
        kind="s3",
        location=location,
        region=body.region,
        access_key_secret=await scope.require(body.access_key_secret),
        secret_key_secret=await scope.require(body.secret_key_secret),
        allows_private=principal.is_allowed("node.store_backups"),
    )
