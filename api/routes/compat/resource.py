"""The `/resource` routes of the unversioned compatibility API."""

from fastapi import Response

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.provider_registration import register_provider
from api.router import Router
from api.schemas import compat
from api.schemas.requests import derive_name
from iarnet.errors import (
    AlreadyExists,
    InvalidInput,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.provider import ProviderRegistration, ProviderState, ProviderType

router = Router(prefix="/resource", tags=["compat"])

_PROVIDER_TYPES: dict[str, ProviderType] = {
    "docker": "docker",
    "k8s": "kubernetes",
    "kubernetes": "kubernetes",
    "vm": "vm",
}
_URL_SCHEMES = {"docker": "tcp", "kubernetes": "https", "vm": "ssh"}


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
    body: compat.CompatProviderBody, context: ContextDep, principal: PrincipalDep, response: Response
) -> compat.CompatProvider:
    """Register a provider. Credentials in `config` are stored as secrets."""
    registration = _build_registration(body)
    await register_provider(context, principal, registration)
    response.headers["Location"] = f"/api/v1/providers/{registration.id}"
    return compat.to_compat_provider(await _load_provider_state(context, registration))


def _build_registration(body: compat.CompatProviderBody) -> ProviderRegistration:
    kind = _PROVIDER_TYPES.get(body.type.lower())
    if kind is None:
        raise InvalidInput(
            f"Unknown provider type {body.type!r}.", where="type", hint=f"Use one of: {', '.join(_PROVIDER_TYPES)}."
        )
    # A kubeconfig names its own server, so a cluster needs no host.
    url = "" if kind == "kubernetes" and not body.host else f"{_URL_SCHEMES[kind]}://{body.host}:{body.port}"
    return ProviderRegistration(id=derive_name(body.name, ""), name=body.name, type=kind, url=url, config=body.config)


async def _load_provider_state(context: ContextDep, registration: ProviderRegistration) -> ProviderState:
    found = next((s for s in await context.store.providers.list_states() if s.info.id == registration.id), None)
    if found is None:
        hint = "Check again shortly with `iarnet providers ls`."
        raise ProviderUnavailable(f"Provider {registration.id!r} is registered but has not responded yet.", hint=hint)
    return found
