"""The preconditions of a password's rotation, and the applications that it restarts (decision 0185)."""

from iarnet.data.bindings.connections import name_password_secret
from iarnet.data.bindings.status import is_running
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import Conflict, InvalidInput
from iarnet.models.resource_type import ResourceType
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store


async def require_rotatable(store: Store, catalog: ResourceCatalog, name: str) -> ResourceType:
    """Return the type of a resource whose password can be changed now.

    Raises:
        NotFound: The resource does not exist.
        InvalidInput: IARNet does not manage its password.
        Conflict: It is not running, or data is being copied into it.
    """
    resource = await store.resources.get(name)
    if resource.kind != "template":
        hint = "Change the password yourself, and register the resource again."
        raise InvalidInput(f"IARNet never modifies {name}, because it does not run it.", where=name, hint=hint)
    if not (resource_type := catalog.get_type_of(resource)).has_password:
        hint = "Nothing needs to be done."
        raise InvalidInput(f"A resource of the type {resource.type} has no password.", where=name, hint=hint)
    app = next((each for each in await store.apps.list() if each.name == name), None)
    if resource.is_deleting or app is None or not await is_running(store, app):
        hint = f"Check it with `iarnet resources show {name}`."
        raise Conflict(f"Resource {name} is not running.", where=name, hint=hint)
    if any(each.phase == "copying" for each in await store.resource_bindings.list_bindings(resource=name)):
        raise Conflict(f"Data is being copied into {name}.", where=name, hint="Try again when that has finished.")
    return resource_type


async def list_dependents(store: Store, resource: str) -> list[str]:
    """Return the applications that use a resource's password, through a binding or by the secret's name.

    An application follows those that it may connect to. Names decide the remaining order, and break cycles.
    """
    secret, waiting = name_password_secret(resource), {}
    for app in await store.apps.list():
        revision = await store.revisions.get(app.name, app.revision)
        if app.name != resource and revision and any(secret in c.secret_names for c in revision.components):
            waiting[app.name] = {rule.app for rule in await store.firewall.list_rules(source_app=app.name)}
    ordered = []
    while waiting:
        name = min(waiting, key=lambda each: (not waiting[each].isdisjoint(waiting), each))
        ordered.append(name)
        del waiting[name]
    return ordered


async def list_outdated_components(store: Store, secrets: SecretStore, app: str, resource: str) -> tuple[str, ...]:
    """Return the components that run with an earlier password of a resource. Jobs get the new one when they run."""
    secret, state = name_password_secret(resource), await store.apps.get(app)
    revision, version = await store.revisions.get(app, state.revision), await secrets.get_version(secret)
    if revision is None or not await is_running(store, state):
        return ()
    users = (c for c in revision.components if secret in c.secret_names and c.kind != "job" and c.replicas)
    return tuple(c.name for c in users if revision.secret_versions.get(c.name, {}).get(secret) != version)
