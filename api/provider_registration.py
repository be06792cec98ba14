"""Registration of providers, shared by the versioned and the compatibility API."""

import uuid
from collections.abc import Mapping

from api.access import authorize
from api.context import ApiContext
from api.credentials import assign_credentials
from api.schemas.providers import ConnectionTest, ProviderChanges
from api.views.connection_tests import describe_failed_inspection, describe_inspection
from api.views.drains import describe_own_files
from api.views.resources import get_resource
from iarnet.errors import AlreadyExists, Conflict, IarnetError, InvalidInput, ProviderRefused, ProviderUnavailable
from iarnet.models.access import Principal, Resource
from iarnet.models.credential import CredentialScope
from iarnet.models.provider import (
    ENGINE_ID_KEY,
    MACHINE_POOL_LABEL,
    ProviderHealth,
    ProviderInspection,
    ProviderRegistration,
)
from iarnet.providers.cloud.machines import list_lasting_volumes
from iarnet.store.named_volumes import list_absent_owners

_CREDENTIAL_KEYS = ("kubeconfig", "client_key", "ssh_key", "token", "password")


async def register_provider(
    context: ApiContext, principal: Principal, request: ProviderRegistration
) -> ProviderHealth:
    """Move the credentials in `config` to the secret store, and add the provider. A failure leaves no secret behind.

    Raises:
        Forbidden: The principal may not use the node's own service account, or name a stored secret.
        AlreadyExists: The ID is in use.
    """
    _authorize_service_account(principal, request)
    _authorize_stored_secrets(principal, request)
    names = {key: f"{request.secret_prefix}/{key}" for key in request.config if key in _CREDENTIAL_KEYS}
    if names:
        await _require_unregistered(context, request.id)
    for key, name in names.items():
        await context.secrets.put(name, request.config[key])
    config = {key: value for key, value in request.config.items() if key not in names}
    try:
        scope, user = CredentialScope(purpose="node"), f"provider {request.id}"
        async with assign_credentials(context, request.secrets.values(), scope, user):
            return await context.add_provider(
                request.model_copy(update={"config": config, "secrets": request.secrets | names})
            )
    except Exception:
        if not await _is_registered(context, request.id):
            for name in names.values():
                await context.secrets.delete(name)
        raise


async def check_registration(
    context: ApiContext, principal: Principal, request: ProviderRegistration
) -> ConnectionTest:
    """Test the connection of a registration, and keep nothing. Raises `Forbidden`."""
    _authorize_service_account(principal, request)
    _authorize_stored_secrets(principal, request)
    try:
        await _require_unregistered(context, request.id)
        return describe_inspection(request.type, await _inspect(context, request))
    except IarnetError as error:
        return describe_failed_inspection(request.type, error)


async def edit_provider(context: ApiContext, provider_id: str, changes: ProviderChanges) -> None:
    """Change a registered provider. If new credentials don't work, nothing changes.

    Raises:
        NotFound: The provider does not exist.
        Conflict: It was not added by a user.
        InvalidInput: It has no such credential, or the new one is malformed.
        ProviderUnavailable: It does not respond, or rejects the new credentials.
        ProviderRefused: The new credentials lack a permission.
    """
    registration = await _get_registration(context, provider_id)
    edited = registration.model_copy(update={k: v for k, v in changes if k != "credentials" and v is not None})
    if changes.credentials:
        edited = await _replace_credentials(context, edited, changes.credentials)
    await context.store.providers.update(edited)
    await context.refresh_provider(provider_id)


async def unregister_provider(context: ApiContext, provider_id: str) -> None:
    """Remove a provider, and the credentials that were stored with it.

    Raises:
        Conflict: It has the files of a claim or a task. Or it is a pool's machine with a volume, which nobody could
            reach without its credentials. Or it is the engine of a running process.
    """
    registered = [r for r in await context.store.providers.list_registrations() if r.id == provider_id]
    if registered:
        await _require_no_process(context, registered[0])
        await _require_no_own_files(context, provider_id)
    is_machine = any(MACHINE_POOL_LABEL in each.labels for each in registered)
    if is_machine and (volumes := await list_lasting_volumes(context.store, provider_id)):
        raise Conflict(
            f"Machine {provider_id} holds the volume {volumes[0]}, and its only key would be deleted.",
            where=provider_id,
            hint="Move the data with `iarnet apps move`, or give it up with "
            f"`iarnet volumes rm {volumes[0]} --provider {provider_id} --force`.",
        )
    await context.remove_provider(provider_id)
    for registration in registered:
        for name in registration.secrets.values():
            if name.startswith(f"{registration.secret_prefix}/"):
                await context.secrets.delete(name)


async def _require_no_process(context: ApiContext, registration: ProviderRegistration) -> None:
    """Raise `Conflict` for an engine that the leader would register again at once."""
    if not registration.is_relayed:
        return
    for process in (await context.store.processes.read()).running:
        if process.engine_id == registration.config.get(ENGINE_ID_KEY):
            hint = "Stop that process first, or start it with docker.host set to none."
            message = f"{registration.id} is the Docker engine of the process {process.name}."
            raise Conflict(message, where=registration.id, hint=hint)


async def _require_no_own_files(context: ApiContext, provider_id: str) -> None:
    """Raise `Conflict` for files that can still be saved, and for a home directory without which a claim waits."""
    states = await context.store.providers.list_states()
    is_reachable = any(state.info.id == provider_id and state.status != "unreachable" for state in states)
    for task in (await list_absent_owners(context.store, provider_id)).values():
        hint = describe_own_files(task, provider_id).hint
        if not is_reachable:
            hint = f"Restore the provider, or give the files up with `iarnet claims rm {task.id}`."
        if is_reachable or (task.claim and task.own_volume and not task.own_volume.checkpoints):
            files = "home directory of claim" if task.claim else "checkpoints of task"
            raise Conflict(f"Provider {provider_id} holds the {files} {task.id}.", where=provider_id, hint=hint)


def _authorize_service_account(principal: Principal, request: ProviderRegistration) -> None:
    if "in_cluster" in request.config:
        authorize(principal, "node.impersonate", Resource(kind="node"))


async def _inspect(context: ApiContext, request: ProviderRegistration) -> ProviderInspection:
    """Inspect a provider. The credentials in `config` are held in memory, apart from any that are in use."""
    prefix = f"{request.secret_prefix}/test-{uuid.uuid4().hex}"
    names = {key: f"{prefix}/{key}" for key in request.config if key in _CREDENTIAL_KEYS}
    config = {key: value for key, value in request.config.items() if key not in names}
    with context.secrets.hold_in_memory({name: request.config[key] for key, name in names.items()}):
        return await context.inspect_provider(
            request.model_copy(update={"config": config, "secrets": request.secrets | names})
        )


async def _get_registration(context: ApiContext, provider_id: str) -> ProviderRegistration:
    for registration in await context.store.providers.list_registrations():
        if registration.id == provider_id:
            return registration
    if (await get_resource(context, provider_id)).node_id:
        raise Conflict(f"{provider_id} is a peer's provider.", where=provider_id, hint="Edit it on that node.")
    hint = "Set its labels with docker.labels or kubernetes.labels in the node's configuration."
    raise Conflict(f"{provider_id} is defined by the node's configuration.", where=provider_id, hint=hint)


async def _replace_credentials(
    context: ApiContext, registration: ProviderRegistration, credentials: Mapping[str, str]
) -> ProviderRegistration:
    """Test and store new credentials, and return the registration that refers to them."""
    if unknown := sorted(credentials.keys() - set(registration.credential_keys)):
        known = ", ".join(registration.credential_keys) or "none"
        raise InvalidInput(
            f"Provider {registration.id} has no credential {unknown[0]!r}.",
            where=f"credentials.{unknown[0]}",
            hint=f"Its credentials: {known}. To connect in another way, remove the provider and add it again.",
        )
    candidate = registration.model_copy(update={"config": {**registration.config, **credentials}})
    health = (await _inspect(context, candidate)).health
    if not health.reachable:
        kind = ProviderRefused if health.is_incomplete else ProviderUnavailable
        raise kind(health.problem, where=registration.id, hint=f"Nothing was changed. {health.hint}".strip())
    config, names = dict(registration.config), dict(registration.secrets)
    for key, value in credentials.items():
        if key not in names:
            config[key] = value
            continue
        # A secret that a user stored may have other uses, so it is never overwritten.
        if not names[key].startswith(f"{registration.secret_prefix}/"):
            names[key] = f"{registration.secret_prefix}/{key}"
        await context.secrets.put(names[key], value)
    return registration.model_copy(update={"config": config, "secrets": names})


def _authorize_stored_secrets(principal: Principal, request: ProviderRegistration) -> None:
    # The node sends them to whichever server the registration names, and they could be anyone's.
    for name in request.secrets.values():
        authorize(principal, "node.manage_secrets", Resource(kind="secret", name=name))


async def _require_unregistered(context: ApiContext, provider_id: str) -> None:
    if await _is_registered(context, provider_id):
        hint = "Choose another name, or remove the existing provider first."
        raise AlreadyExists(f"Provider {provider_id!r} already exists.", where=provider_id, hint=hint)


async def _is_registered(context: ApiContext, provider_id: str) -> bool:
    return any(r.id == provider_id for r in await context.store.providers.list_registrations())
