"""Checks and plans of changes to resources. The API runs them for an early error, and the workflow under its lock."""

from collections.abc import Mapping, Sequence

from iarnet.data.resource_types.templates import render_binding_env, resolve_settings
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_deploy_request
from iarnet.data.resources.members import is_replicated, require_effective_settings, require_machines
from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.app import App
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_changes import ResourceDeployment
from iarnet.models.resource_type import VERSION_SETTING, ResourceType
from iarnet.store.base import Store
from iarnet.store.named_volumes import require_unneeded


async def plan_deployment(
    store: Store, catalog: ResourceCatalog, name: str, changes: Mapping[str, object], *, force: bool = False
) -> ResourceDeployment:
    """Return how a resource reaches changed settings. Nothing is written. `force` is that of a `ChangeRequest`.

    Raises:
        NotFound: The resource does not exist.
        InvalidInput: A setting is unknown, invalid or immutable, or the major version would decrease.
        Conflict: The resource cannot be changed now, or at all.
        InsufficientCapacity: There are too few machines for its members.
    """
    old = await store.resources.get(name)
    resource_type = catalog.get_type_of(old)
    bound = [binding.app for binding in await store.resource_bindings.list_bindings(resource=name)]
    new = _apply_settings(resource_type, old, changes, bound)
    if new.kind == "plugin":
        if force:
            raise InvalidInput(f"{name} runs on no provider.", where="force", hint="Leave out --force.")
        return ResourceDeployment(resource=new)
    app = await find_resource_app(store, name)
    revision = app.revision if app else 0
    is_upgrade = revision and (_is_major_upgrade(resource_type, old, new) or old.upgrade_backup_id)
    require_effective_settings(resource_type, new.settings, old.settings)
    if is_upgrade and any(is_replicated(resource_type, each.settings) for each in (old, new)):
        raise Conflict(
            f"The major version of {name} can change only while it has one replica.",
            where=f"settings.{VERSION_SETTING}",
            hint=f"Run `iarnet resources set {name} --replicas 1`, change the version, and add the replicas again.",
        )
    if is_upgrade:
        await require_no_clients(store, name)
    if is_replicated(resource_type, new.settings):
        await require_machines(store, resource_type, new, await store.revisions.get(name, revision), force=force)
    change = build_deploy_request(resource_type, new, is_first=not revision).model_copy(update={"force": force})
    upgrade = resource_type.upgrade if is_upgrade else None
    plan = ResourceDeployment(resource=new, change=change, upgrade=upgrade, previous_settings=old.settings)
    if not (bound and any(is_replicated(resource_type, each.settings) for each in (old, new))):
        return plan
    # A forced change recovers a database that is down, on which its applications might not start.
    is_later = force or is_replicated(resource_type, new.settings)
    return plan.model_copy(update={"read_address": "after" if is_later else "before"})


async def require_no_clients(store: Store, name: str) -> None:
    """Raise `Conflict` if an application that can write to a resource has instances, or is about to start one."""
    clients = {rule.source_app for rule in await store.firewall.list_rules(app=name) if rule.source_app}
    clients |= {binding.app for binding in await store.resource_bindings.list_bindings(resource=name)}
    for client in sorted(clients):
        app = await find_resource_app(store, client)
        if (app and app.status == "deploying") or await store.instances.list(app=client):
            raise Conflict(
                f"A major upgrade of {name} could lose what {client} writes after its backup.",
                where=client,
                hint=f"Run `iarnet apps stop {client}` first, and `iarnet apps start {client}` after the upgrade.",
            )


async def check_deletion(store: Store, catalog: ResourceCatalog, resource: ManagedResource, keep_data: bool) -> None:
    """Raise `Conflict` if a resource is in use, or `InvalidInput` if its data is to be deleted and cannot be."""
    name = resource.name
    if apps := [binding.app for binding in await store.resource_bindings.list_bindings(resource=name)]:
        hint = f"Unbind it first: `iarnet resources unbind -a {apps[0]} {name}`."
        raise Conflict(f"Resource {name} is bound to {', '.join(apps)}.", where=name, hint=hint)
    await require_unneeded(store, resource)
    if keep_data or resource.kind == "template":
        return
    if resource.kind != "plugin" or not hasattr(catalog.get_plugin_of(resource), "delete"):
        hint = "Leave out --delete-data (API: `keep_data`)."
        raise InvalidInput(f"{name} has no data that IARNet can delete.", where="keep_data", hint=hint)


async def find_resource_app(store: Store, name: str) -> App | None:
    """Return the application of a template resource, or None before its first deployment."""
    try:
        return await store.apps.get(name)
    except NotFound:
        return None


def _apply_settings(
    resource_type: ResourceType, resource: ManagedResource, changes: Mapping[str, object], bound_apps: Sequence[str]
) -> ManagedResource:
    """Return a resource with changed settings.

    Raises:
        InvalidInput: A setting is unknown, invalid or immutable.
        Conflict: The resource has nothing to deploy or is being deleted, or its bindings would become outdated.
    """
    name = resource.name
    if resource.kind not in ("template", "plugin"):
        hint = "Delete it, and create it again."
        raise Conflict(f"{name} is of the kind {resource.kind}, which cannot be changed.", where=name, hint=hint)
    if resource.is_deleting:
        hint = f"If its deletion has stopped, run `iarnet resources rm {name}` again."
        raise Conflict(f"Resource {name} is being deleted.", where=name, hint=hint)
    settings = resolve_settings(resource_type, changes, resource.settings)
    before = {key: resource.settings.get(key, value) for key, value in settings.items()}
    old_env, new_env = (render_binding_env(resource_type, name, each) for each in (before, settings))
    # A plugin may return another URL.
    if bound_apps and (old_env != new_env or resource.kind == "plugin"):
        hint = f"Unbind it first: `iarnet resources unbind -a {bound_apps[0]} {name}`."
        raise Conflict(f"The change could alter the variables of {', '.join(bound_apps)}.", where=name, hint=hint)
    return resource.model_copy(update={"settings": settings})


def _is_major_upgrade(resource_type: ResourceType, old: ManagedResource, new: ManagedResource) -> bool:
    """Return whether a change may convert a resource's data. A version without a number may be any version.

    Raises:
        InvalidInput: It returns to an earlier major version, which cannot read the data.
    """
    if not resource_type.volumes or old.settings.get(VERSION_SETTING) == new.settings.get(VERSION_SETTING):
        return False
    before, after = (resource_type.get_major_version(each.settings) for each in (old, new))
    if before is not None and after is not None and after < before:
        raise InvalidInput(
            f"{old.name} cannot go back from major version {before} to {after}.",
            where=f"settings.{VERSION_SETTING}",
            hint=f"Restore a backup of that version under a new name; see `iarnet backups ls {old.name}`.",
        )
    return before is None or before != after
