"""Routes that manage the credentials of image registries. Passwords are stored encrypted and never returned."""

from typing import Annotated

from fastapi import APIRouter, Path
from pydantic import AfterValidator, Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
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
async def list_registries(context: ContextDep) -> RegistryList:
    """Return each registry that has a credential, with its username."""
    usernames = await context.registries.credentials.list_usernames()
    return RegistryList(registries=[RegistryLogin(registry=host, username=name) for host, name in usernames.items()])


@router.put(
    "/{registry}",
    operation_id="putRegistry",
    summary="Log in to a registry",
    responses=error_responses(NotFound, ProviderError),
    dependencies=[require("registry.manage", "registry")],
)
async def put_registry(registry: _Registry, body: RegistryLoginBody, context: ContextDep) -> RegistryLogin:
    """Store a credential for pulls, base images, pushes and pull secrets. It replaces the registry's previous one."""
    credential = RegistryCredential(registry, body.username, body.password)
    if body.verify:
        try:
            await context.registries.verify_credential(credential)
        except ImageUnavailable as error:
            raise InvalidInput(error.message, where=registry, hint=error.hint) from error
    await context.registries.credentials.save(credential)
    return RegistryLogin(registry=registry, username=body.username)


@router.delete(
    "/{registry}",
    operation_id="deleteRegistry",
    summary="Log out of a registry",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("registry.manage", "registry")],
)
async def delete_registry(registry: _Registry, context: ContextDep) -> None:
    """Delete a credential. The pull secrets of existing pods keep it until those are replaced."""
    await context.registries.credentials.delete(registry)
