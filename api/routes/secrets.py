"""Routes that manage secrets. Values are stored encrypted and never returned."""

from pydantic import Field

from api.credentials import authorize_change, select_scope
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.schemas.requests import SecretBody, SecretName
from api.secret_scope import SecretScope, SecretScopeDep
from api.views.secret_usage import find_outdated_apps, find_secret_references
from iarnet.errors import Conflict, NotFound, QuotaExceeded
from iarnet.models.base import Value
from iarnet.models.credential import CredentialScope
from iarnet.models.project import ProjectFilter
from iarnet.models.variables import is_variable_secret
from iarnet.secrets.base import qualify_secret_name

router = Router(prefix="/api/v1/secrets", tags=["secrets"])


class SecretNames(Value):
    """List of secret names, and the scope of each that is a credential."""

    names: list[str] = Field(examples=[["shop/api-key"]])
    credentials: dict[str, CredentialScope]


class StoredSecret(Value):
    """A stored secret. `outdated_apps` run with an earlier value until their next deployment."""

    name: str = Field(examples=["shop/api-key"])
    outdated_apps: list[str] = Field(examples=[["shop"]])
    scope: CredentialScope | None = Field(description="Null unless it is a credential.")


@router.get(
    "",
    operation_id="listSecrets",
    summary="List secrets",
    responses=error_responses(),
    dependencies=[require("secret.list", "secret")],
)
async def list_secrets(scope: SecretScopeDep) -> SecretNames:
    """Return the names of a project's secrets, except those of secret variables and registries."""
    names = [name for name in await scope.list_names() if not is_variable_secret(name)]
    scopes = {name: await scope.context.secrets.get_scope(qualify_secret_name(scope.project, name)) for name in names}
    return SecretNames(names=names, credentials={name: found for name, found in scopes.items() if found})


@router.put(
    "/{name:path}",
    operation_id="putSecret",
    summary="Store a secret",
    responses=error_responses(NotFound, Conflict, QuotaExceeded),
    dependencies=[require("secret.write", "secret")],  # a name with a line break matches no route
)
async def put_secret(name: SecretName, body: SecretBody, context: ContextDep, scope: SecretScopeDep) -> StoredSecret:
    """Create or overwrite a secret, and list the applications that need a deployment to get the new value.

    A name below `credentials/` is a credential, which no workload can use. Replacing or deleting one needs
    `credential.manage`, or `backup.manage_targets` for the keys of a backup target.
    """
    stored = await scope.resolve(name)
    credential = await select_scope(scope, stored, body.urls)
    await context.secrets.put(stored, body.value, credential)
    version = await context.secrets.get_version(stored)
    return StoredSecret(
        name=name,
        scope=credential,
        outdated_apps=await find_outdated_apps(context.store, stored, version, _list_readable(scope)),
    )


@router.delete(
    "/{name:path}",
    operation_id="deleteSecret",
    summary="Delete a secret",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("secret.write", "secret")],
)
async def delete_secret(name: SecretName, context: ContextDep, scope: SecretScopeDep, force: bool = False) -> None:
    """Delete a secret; with `force`, even if it is in use."""
    stored = await scope.resolve(name)
    if stored not in (found := await context.secrets.names(stored)):
        raise NotFound(f"Secret {name!r} not found.", where=name, hint="List secrets with `iarnet env secrets ls`.")
    await authorize_change(scope, stored)
    # The store deletes by prefix, which would silently remove nested secrets too.
    if len(found) > 1:
        below = next((other for other in await scope.list_names() if other.startswith(f"{name}/")), name)
        raise Conflict(f"Other secrets are nested under {name!r}.", where=below, hint="Delete them first.")
    if not force and (users := await find_secret_references(context.store, stored, _list_readable(scope))):
        hint = (
            f"Remove those references first, or run `iarnet env secrets rm {name} --force`, which deletes its value "
            "for good. What uses it then cannot be deployed."
        )
        raise Conflict(f"Secret {name!r} is used by {', '.join(users)}.", where=name, hint=hint)
    await context.secrets.delete(stored)


def _list_readable(scope: SecretScope) -> ProjectFilter:
    # An administrator can bind an application's secret in another project, which must not be named to its members.
    return scope.principal.list_projects("secret.write")
