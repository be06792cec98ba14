"""Registration of providers, shared by the versioned and the compatibility API."""

from api.access import authorize
from api.context import ApiContext
from iarnet.errors import AlreadyExists
from iarnet.models.access import Principal, Resource
from iarnet.models.provider import ProviderHealth, ProviderRegistration

_CREDENTIAL_KEYS = ("kubeconfig", "client_key", "ssh_key", "token", "password")


async def register_provider(
    context: ApiContext, principal: Principal, request: ProviderRegistration
) -> ProviderHealth:
    """Move the credentials in `config` to the secret store, and add the provider. A failure leaves no secret behind.

    Raises:
        Forbidden: The principal may not use the node's own service account.
        AlreadyExists: The ID is in use.
    """
    if "in_cluster" in request.config:
        authorize(principal, "node.impersonate", Resource(kind="node"))
    names = {key: f"{request.secret_prefix}/{key}" for key in request.config if key in _CREDENTIAL_KEYS}
    if names and await _is_registered(context, request.id):
        hint = "Choose another name, or remove the existing provider first."
        raise AlreadyExists(f"Provider {request.id!r} already exists.", where=request.id, hint=hint)
    for key, name in names.items():
        await context.secrets.put(name, request.config[key])
    config = {key: value for key, value in request.config.items() if key not in names}
    try:
        return await context.add_provider(
            request.model_copy(update={"config": config, "secrets": request.secrets | names})
        )
    except Exception:
        if not await _is_registered(context, request.id):
            for name in names.values():
                await context.secrets.delete(name)
        raise


async def unregister_provider(context: ApiContext, provider_id: str) -> None:
    """Remove a provider, and the credentials that were stored with it."""
    registered = [r for r in await context.store.providers.list_registrations() if r.id == provider_id]
    await context.remove_provider(provider_id)
    for registration in registered:
        for name in registration.secrets.values():
            if name.startswith(f"{registration.secret_prefix}/"):
                await context.secrets.delete(name)


async def _is_registered(context: ApiContext, provider_id: str) -> bool:
    return any(r.id == provider_id for r in await context.store.providers.list_registrations())
