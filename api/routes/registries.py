"""Routes that manage the credentials of image registries. Passwords are stored encrypted and never returned."""

from typing import Annotated

from fastapi import Path, Query, Request
from pydantic import AfterValidator, Field

from api.audit import get_request_audit
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, require
from api.router import Router
from iarnet.errors import ImageUnavailable, InvalidInput, NotFound, ProviderError
from iarnet.models.base import StrictBoolean, Value
from iarnet.models.registry import RegistryCredential, validate_registry_host
from iarnet.providers.registries.client import RegistryClient

router = Router(prefix="/api/v1/registries", tags=["registries"])

_Registry = Annotated[str, Path(examples=["registry.example.com:5000"]), AfterValidator(validate_registry_host)]


class RegistryLoginBody(Value):
    """A credential. `password` may be an access token. Unless `verify` is false, the registry must accept it.

    Clusters get only the credential that is `pull_only`. Verifying it includes that the registry denies it a push.
    """

    # HTTP Basic authentication ends the username at the first colon.
    username: str = Field(pattern=r"^[!-9;-~]+$", max_length=255, examples=["ada"])
    password: str = Field(min_length=1, max_length=16384, repr=False, examples=["correct-horse-battery"])
    verify: StrictBoolean = True
    pull_only: StrictBoolean = False


class RegistryLogin(Value):
    """A registry for which a credential is stored."""

    registry: str = Field(examples=["registry.example.com:5000"])
    username: str = Field(examples=["ada"])
    pull_only: bool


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
    """Return the registry, the username and the kind of each of the project's credentials."""
    usernames = await context.registries.credentials.list_usernames(project)
    return RegistryList(
        registries=[
            RegistryLogin(registry=host, username=name, pull_only=pull_only)
            for (host, pull_only), name in sorted(usernames.items())
        ]
    )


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
    """Store a project's credential for pulls and base images, replacing its previous one of the same kind.

    The credentials of the project `default` also serve the node's pushes to `builds.registry`.
    """
    credential = RegistryCredential(registry, body.username, body.password)
    get_request_audit(request).note_credential(registry, registry)
    if body.verify:
        # A member of a project must not use the node to probe private hosts.
        trusted = principal.is_allowed("registry.manage")
        await _verify(context.registries, credential, pull_only=body.pull_only, trusted=trusted)
    await context.registries.credentials.save(credential, project, pull_only=body.pull_only)
    return RegistryLogin(registry=registry, username=body.username, pull_only=body.pull_only)


@router.delete(
    "/{registry}",
    operation_id="deleteRegistry",
    summary="Log out of a registry",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("registry.manage", "registry")],
)
async def delete_registry(
    registry: _Registry,
    context: ContextDep,
    project: ProjectDep,
    pull_only: Annotated[bool, Query(description="Delete the pull-only credential instead.")] = False,
) -> None:
    """Delete a credential. The pull secrets of existing pods may keep it until those are replaced."""
    await context.registries.credentials.delete(registry, project, pull_only=pull_only)


async def _verify(client: RegistryClient, credential: RegistryCredential, *, pull_only: bool, trusted: bool) -> None:
    try:
        await client.verify_credential(credential, trusted=trusted)
        writable = await client.find_writable_repository(credential, trusted=trusted) if pull_only else ""
    except ImageUnavailable as error:
        raise InvalidInput(error.message, where=credential.registry, hint=error.hint) from error
    if writable:
        raise InvalidInput(
            f"The credential of {credential.username} is not pull-only: it can push to {writable}.",
            where=credential.registry,
            hint="Use an account or an access token that may only read.",
        )
