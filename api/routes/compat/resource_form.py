"""The documented `/api/resources` routes, which the console's Providers page uses."""

from fastapi import Response

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.provider_registration import register_provider
from api.router import Router
from api.schemas.providers import ComputeResource, ComputeResourceList, ResourceForm
from api.schemas.requests import derive_name
from api.views import resources as views
from iarnet.errors import AlreadyExists, InvalidInput, ProviderRefused, ProviderUnavailable
from iarnet.models.provider import ProviderRegistration

router = Router(prefix="/api/resources", tags=["compat"])

_DOCKER_CREDENTIALS = {"ssh": "ssh_key", "tcp": "client_key"}


@router.get(
    "",
    operation_id="listResources",
    summary="List resources",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider"), require("node.read", "node")],
)
async def list_resources(context: ContextDep) -> ComputeResourceList:
    """Return the host's hardware and network interfaces, and all providers with their status and capacity."""
    return ComputeResourceList(**dict(await context.host.describe()), resources=await views.list_resources(context))


@router.post(
    "",
    operation_id="addResource",
    summary="Add a resource",
    status_code=201,
    responses=error_responses(AlreadyExists, ProviderRefused, ProviderUnavailable),
    dependencies=[require("provider.manage", "provider")],
)
async def add_resource(
    body: ResourceForm, context: ContextDep, principal: PrincipalDep, response: Response
) -> ComputeResource:
    """Test the connection, and then register the provider. If the test fails, nothing is stored."""
    registration = _build_registration(body)
    await register_provider(context, principal, registration)
    response.headers["Location"] = f"/api/v1/providers/{registration.id}"
    return await views.get_resource(context, registration.id)


def _build_registration(form: ResourceForm) -> ProviderRegistration:
    return ProviderRegistration(
        **form.model_dump(include={"name", "type", "url", "description", "location", "labels"}),
        id=form.id or derive_name(form.name, ""),
        config=form.config | ({_select_credential_key(form): form.token} if form.token else {}),
    )


def _select_credential_key(form: ResourceForm) -> str:
    scheme = form.url.partition(":")[0].lower()
    key = "token" if form.type == "kubernetes" else _DOCKER_CREDENTIALS.get(scheme)
    if key is None and scheme in ("http", "https"):
        raise InvalidInput(
            f"A Docker engine has no {scheme}:// URL, and accepts no bearer token.",
            where="url",
            hint="For TLS, use tcp://HOST:2376 with the client's private key as the token, and the certificates in "
            "config.ca_cert and config.client_cert. For SSH, use ssh://USER@HOST with a private key as the token.",
        )
    if key is None or (key == "client_key" and form.config.get("insecure") == "true"):
        raise InvalidInput(
            "A Docker engine takes a token only over SSH or TLS.",
            where="token",
            hint="Omit the token, or use ssh://user@host with a private key as the token.",
        )
    if key in form.config:
        raise InvalidInput(f"Both token and config.{key} are set.", where="token", hint="Omit one of them.")
    return key
