"""Rules for assigning, replacing and deleting credentials (decision 0266)."""

from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

from api.access import authorize
from api.context import ApiContext
from api.secret_scope import SecretScope
from api.views.secret_usage import find_backup_targets, find_workload_references
from iarnet.errors import Conflict, InvalidInput
from iarnet.models.access import Action, Resource
from iarnet.models.credential import CredentialPurpose, CredentialScope, matches_destination
from iarnet.secrets.base import credential_secret_name, find_secret_app, split_secret_name
from iarnet.secrets.credentials import build_destination_error

_MANAGING_ACTIONS: dict[CredentialPurpose, Action] = {
    "unassigned": "credential.manage",
    "git": "credential.manage",
    "backup": "backup.manage_targets",
    "backup-key": "backup.manage_targets",
    "node": "node.manage_secrets",
}
# Choosing the destination of a value that someone else has stored is as good as reading it.
_ASSIGNING_ACTION: Action = "project.configure"


async def require_git_credential(caller: SecretScope, credential: str | None, url: str) -> str | None:
    """Return a credential as a `GitSource` names it. An administrator's first use of one sets its destination.

    Raises:
        NotFound: It does not exist.
        Forbidden: It may not be sent to `url`.
    """
    if not credential:
        return credential
    caller.audit.note_credential(credential_secret_name(credential), url)
    stored = await caller.require(credential_secret_name(credential))
    if not url.startswith(("/", "file://")):  # a local repository is sent nothing
        scope = await caller.context.secrets.get_scope(stored)
        may_assign = caller.principal.is_allowed(_ASSIGNING_ACTION, caller.project)
        if _is_unassigned(scope) and may_assign and matches_destination(url, [url]):
            await _require_unmounted(caller.context, stored, scope)
            await caller.context.secrets.set_scope(stored, CredentialScope(purpose="git", urls=(url,)))
        elif not (scope and scope.allows("git", url)):
            raise build_destination_error(stored, scope, "git", url)
    return credential if stored == credential_secret_name(credential) else stored


@asynccontextmanager
async def assign_credentials(
    context: ApiContext, names: Iterable[str], scope: CredentialScope, url: str
) -> AsyncIterator[None]:
    """Turn stored secrets into credentials for use at `url`, and undo that if the block fails.

    Raises:
        Forbidden: One already has another purpose or destination.
        Conflict: A workload uses one.
    """
    secrets, previous = context.secrets, {}
    try:
        for name in names:
            current = await secrets.get_scope(name)
            if current is None or _is_unassigned(current):
                await _require_unmounted(context, name, current)
                previous[name] = (current, await secrets.get_version(name))
                await secrets.set_scope(name, scope)
            elif current.purpose != scope.purpose or (scope.urls and not current.allows(scope.purpose, url)):
                raise build_destination_error(name, current, scope.purpose, url)
        yield
    except Exception:
        for name, (current, version) in previous.items():
            if await secrets.get_version(name) == version and not await find_backup_targets(context.store, name):
                await secrets.set_scope(name, current)
        raise


async def authorize_change(caller: SecretScope, stored: str) -> CredentialScope | None:
    """Return the scope of a secret that is to be replaced or deleted. Raises `Forbidden`."""
    if (app := find_secret_app(stored)) and (owner := await caller.context.store.resources.find(app)):
        authorize(caller.principal, "resource.rotate", Resource(kind="resource", name=app, project=owner.project))
    scope = await caller.context.secrets.get_scope(stored)
    if scope is None and (targets := await find_backup_targets(caller.context.store, stored)):
        # The key was deleted by force, and its name still belongs to the targets.
        scope = CredentialScope(purpose="backup", urls=tuple(each.bucket_url for each in targets))
    if scope:
        caller.audit.note_credential(stored, *scope.urls)
        resource = Resource(kind="secret", name=split_secret_name(stored)[1], project=caller.project)
        authorize(caller.principal, _MANAGING_ACTIONS[scope.purpose], resource)
    return scope


async def select_scope(caller: SecretScope, stored: str, urls: tuple[str, ...]) -> CredentialScope | None:
    """Return the scope of a secret's new value, or None for an ordinary secret.

    Raises:
        Forbidden: The caller may not replace this credential.
        InvalidInput: `urls` are needed, or do not apply.
        Conflict: It would be a credential, and a workload uses it.
    """
    current = await authorize_change(caller, stored)
    scope = _build_git_scope(caller, stored, current, urls) if urls else await _infer_scope(caller, stored, current)
    if scope is None:
        return None
    caller.audit.note_credential(stored, *scope.urls)
    await _require_unmounted(caller.context, stored, current)
    return scope


def _build_git_scope(
    caller: SecretScope, stored: str, current: CredentialScope | None, urls: tuple[str, ...]
) -> CredentialScope:
    if stored != credential_secret_name(stored) or (current and current.purpose not in ("git", "unassigned")):
        hint = "Omit --url, or choose an unused name that starts with credentials/."
        raise InvalidInput("Only a Git credential is stored with URLs.", where="urls", hint=hint)
    is_manager = caller.principal.is_allowed("credential.manage", caller.project)
    return CredentialScope(purpose="git", urls=urls, chosen_by="" if is_manager else caller.principal.name)


async def _infer_scope(caller: SecretScope, stored: str, current: CredentialScope | None) -> CredentialScope | None:
    context, hint = caller.context, "Name the repositories that it is for, such as --url https://github.com/acme."
    if current is None:
        if stored != credential_secret_name(stored) or await context.secrets.get_version(stored):
            return None
        if not caller.principal.is_allowed(_ASSIGNING_ACTION, caller.project):
            raise InvalidInput("A Git credential needs a destination.", where="urls", hint=hint)
    elif current.chosen_by:
        # Otherwise a deployer could take a likely name, and wait for someone to store a real token under it.
        message = f"{current.chosen_by} chose the destination of this credential: {', '.join(current.urls)}."
        raise InvalidInput(message, where="urls", hint=hint)
    elif current.purpose != "backup" or await find_backup_targets(context.store, stored):
        return current
    return CredentialScope(purpose="unassigned")


def _is_unassigned(scope: CredentialScope | None) -> bool:
    return scope is None or scope.purpose == "unassigned"


async def _require_unmounted(context: ApiContext, stored: str, scope: CredentialScope | None) -> None:
    """Refuse to take a secret away from the workloads that use it, which could then not be restarted."""
    if scope:
        return
    project, name = split_secret_name(stored)
    users = await find_workload_references(context.store, stored, frozenset({project}))
    if user := find_secret_app(stored) or ", ".join(users):
        hint = "Give the workload a secret of its own first, or store the credential under another name."
        raise Conflict(f"Secret {name!r} is used by {user}, so it cannot be a credential.", where=name, hint=hint)
