"""Routes that manage the credentials of image registries. Passwords are stored encrypted and never returned."""

from typing import Annotated

from fastapi import APIRouter, Path, Request
from pydantic import AfterValidator, Field

from api.audit import get_request_audit
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, require
from iarnet.errors import ImageUnavailable, InvalidInput, NotFound, ProviderError
from iarnet.models.base import StrictBoolean, Value
from iarnet.models.registry import RegistryCredential, validate_registry_host

router = APIRouter(prefix="/api/v1/registries", tags=["registries"])

_Registry = Annotated[str, Path(examples=["registry.example.com:5000"]), AfterValidator(validate_registry_host)]


class RegistryLoginBody(Value):
    """A credential. `password` may be an access token. Unless `verify` is false, the registry must accept it."""

    # HTTP Basic authentication ends the username at the first colon.
    username: str = Field(pattern=r"^[!-9;-~]+$", max_length=255, examples=["ada"])
    password: str = Field(min_length=1, max_length=16384, repr=False, examples=["correct-horse-battery"])
    verify: StrictBoolean = True


class RegistryLogin(Value):
    """A registry for which a credential is stored."""

    registry: str = Field(examples=["registry.example.com:5000"])
    username: str = Field(examples=["ada"])


class RegistryList(Value):
    """The registries for which credentials are stored."""

    registries: list[RegistryLogin]


@router.get(
    "",
    operation_id="listRegistries",
    summary="List registry credentials",
    responses=error_responses(),
    dependencies=[require("registry.read", "registry")],
)
async def list_registries(context: ContextDep, project: ProjectDep) -> RegistryList:
    """Return each registry for which the project has a credential, with its username."""
    usernames = await context.registries.credentials.list_usernames(project)
    return RegistryList(registries=[RegistryLogin(registry=host, username=name) for host, name in usernames.items()])


@router.put(
    "/{registry}",
    operation_id="putRegistry",
    summary="Log in to a registry",
    responses=error_responses(NotFound, ProviderError),
    dependencies=[require("registry.manage", "registry")],
)
async def put_registry(
    registry: _Registry,
    body: RegistryLoginBody,
    context: ContextDep,
    principal: PrincipalDep,
    project: ProjectDep,
    request: Request,
) -> RegistryLogin:
    """Store a project's credential for pulls, base images and pull secrets, replacing its previous one.

    The credentials of the project `default` also serve the node's pushes to `builds.registry`.
    """
    credential = RegistryCredential(registry, body.username, body.password)
    get_request_audit(request).note_credential(registry, registry)
    if body.verify:
        try:
            # A member of a project must not use the node to probe private hosts.
            await context.registries.verify_credential(credential, trusted=principal.is_allowed("registry.manage"))
        except ImageUnavailable as error:
            raise InvalidInput(error.message, where=registry, hint=error.hint) from error
    await context.registries.credentials.save(credential, project)
    return RegistryLogin(registry=registry, username=body.username)


@router.delete(
    "/{registry}",
    operation_id="deleteRegistry",
    summary="Log out of a registry",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("registry.manage", "registry")],
)
async def delete_registry(registry: _Registry, context: ContextDep, project: ProjectDep) -> None:
    """Delete a credential. The pull secrets of existing pods keep it until those are replaced."""
    await context.registries.credentials.delete(registry, project)
