"""The `/resource` routes of the unversioned compatibility API."""

from fastapi import APIRouter, Response

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.schemas import compat
from api.schemas.requests import derive_name
from iarnet.errors import (
    AlreadyExists,
    IarnetError,
    InvalidInput,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.provider import ProviderRegistration, ProviderState, ProviderType

router = APIRouter(prefix="/resource", tags=["compat"])

_PROVIDER_TYPES: dict[str, ProviderType] = {
    "docker": "docker",
    "k8s": "kubernetes",
    "kubernetes": "kubernetes",
    "vm": "vm",
}
_URL_SCHEMES = {"docker": "tcp", "kubernetes": "https", "vm": "ssh"}
_SECRET_CONFIG_KEYS = {"kubeconfig", "client_key", "ssh_key", "token", "password"}


@router.get(
    "/capacity",
    operation_id="compatCapacity",
    summary="Get total capacity",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def get_capacity(context: ContextDep) -> compat.CompatCapacity:
    """Return the total capacity of all active providers, in cores, GiB and devices."""
    return compat.to_compat_capacity(await context.store.providers.list_states())


@router.get(
    "/providers",
    operation_id="compatProviders",
    summary="List providers",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def list_providers(context: ContextDep) -> compat.CompatProviderList:
    """Return all providers with their status and capacity."""
    return compat.CompatProviderList(
        providers=[compat.to_compat_provider(s) for s in await context.store.providers.list_states()]
    )


@router.post(
    "/providers",
    operation_id="compatAddProvider",
    summary="Register a provider",
    status_code=201,
    responses=error_responses(AlreadyExists, ProviderRefused, ProviderUnavailable),
    dependencies=[require("provider.manage", "provider")],
)
async def add_provider(
    body: compat.CompatProviderBody, context: ContextDep, response: Response
) -> compat.CompatProvider:
    """Register a provider. Credentials in `config` are stored as secrets."""
    registration, credentials = _build_registration(body)
    if registration.id in {r.id for r in await context.store.providers.list_registrations()}:
        hint = "Choose another name, or remove the existing provider first."
        raise AlreadyExists(f"Provider {registration.id!r} already exists.", where=registration.id, hint=hint)
    for name, value in credentials.items():
        await context.secrets.put(name, value)
    try:
        await context.add_provider(registration)
    except IarnetError:
        for name in credentials:
            await context.secrets.delete(name)
        raise
    response.headers["Location"] = f"/api/v1/providers/{registration.id}"
    return compat.to_compat_provider(await _load_provider_state(context, registration))


def _build_registration(body: compat.CompatProviderBody) -> tuple[ProviderRegistration, dict[str, str]]:
    """Return the registration and the secret values that it references, by secret name."""
    kind = _PROVIDER_TYPES.get(body.type.lower())
    if kind is None:
        raise InvalidInput(
            f"Unknown provider type {body.type!r}.", where="type", hint=f"Use one of: {', '.join(_PROVIDER_TYPES)}."
        )
    provider_id = derive_name(body.name, "")
    names = {key: f"credentials/provider-{provider_id}/{key}" for key in body.config if key in _SECRET_CONFIG_KEYS}
    registration = ProviderRegistration(
        id=provider_id,
        name=body.name,
        type=kind,
        url=f"{_URL_SCHEMES[kind]}://{body.host}:{body.port}",
        config={key: value for key, value in body.config.items() if key not in _SECRET_CONFIG_KEYS},
        secrets=names,
    )
    return registration, {name: body.config[key] for key, name in names.items()}


async def _load_provider_state(context: ContextDep, registration: ProviderRegistration) -> ProviderState:
    found = next((s for s in await context.store.providers.list_states() if s.info.id == registration.id), None)
    if found is None:
        hint = "Check again shortly with `iarnet providers ls`."
        raise ProviderUnavailable(f"Provider {registration.id!r} is registered but has not responded yet.", hint=hint)
    return found
