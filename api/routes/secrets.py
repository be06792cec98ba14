"""Routes that manage secrets. Values are stored encrypted and never returned."""

from fastapi import APIRouter
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.schemas.requests import SecretBody, SecretName
from api.views.secret_usage import find_outdated_apps, find_secret_references
from iarnet.errors import Conflict, NotFound
from iarnet.models.base import Value
from iarnet.models.variables import is_variable_secret
from iarnet.registries.credentials import is_registry_secret

router = APIRouter(prefix="/api/v1/secrets", tags=["secrets"])


class SecretNames(Value):
    """List of secret names."""

    names: list[str] = Field(examples=[["shop/api-key"]])


class StoredSecret(Value):
    """A stored secret. `outdated_apps` run with an earlier value until their next deployment."""

    name: str = Field(examples=["shop/api-key"])
    outdated_apps: list[str] = Field(examples=[["shop"]])


@router.get(
    "",
    operation_id="listSecrets",
    summary="List secrets",
    responses=error_responses(),
    dependencies=[require("secret.list", "secret")],
)
async def list_secrets(context: ContextDep) -> SecretNames:
    """Return the names of all secrets, except those of secret variables and registries."""
    names = await context.secrets.names()
    return SecretNames(names=[name for name in names if not (is_variable_secret(name) or is_registry_secret(name))])


@router.put(
    "/{name:path}",
    operation_id="putSecret",
    summary="Store a secret",
    responses=error_responses(NotFound),
    dependencies=[require("secret.write", "secret")],  # a name with a line break matches no route
)
async def put_secret(name: SecretName, body: SecretBody, context: ContextDep) -> StoredSecret:
    """Create or overwrite a secret, and list the applications that need a deployment to get the new value."""
    await context.secrets.put(name, body.value)
    version = await context.secrets.get_version(name)
    return StoredSecret(name=name, outdated_apps=await find_outdated_apps(context.store, name, version))


@router.delete(
    "/{name:path}",
    operation_id="deleteSecret",
    summary="Delete a secret",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("secret.write", "secret")],
)
async def delete_secret(name: SecretName, context: ContextDep, force: bool = False) -> None:
    """Delete a secret; with `force`, even if it is in use."""
    found = await context.secrets.names(name)
    if name not in found:
        raise NotFound(f"Secret {name!r} not found.", where=name, hint="List secrets with `iarnet secrets ls`.")
    # The store deletes by prefix, which would silently remove nested secrets too.
    if below := [other for other in found if other != name]:
        raise Conflict(f"Other secrets are nested under {name!r}.", where=below[0], hint="Delete them first.")
    if not force and (users := await find_secret_references(context.store, name)):
        hint = f"Remove those references first, or run `iarnet secrets rm {name} --force`."
        raise Conflict(f"Secret {name!r} is used by {', '.join(users)}.", where=name, hint=hint)
    await context.secrets.delete(name)
