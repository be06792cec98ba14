"""The resources that a preview gets in place of those bound to its parent (decision 0264)."""

from datetime import datetime

from iarnet.data.bindings.connections import build_model_binding, describe_connection
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource, create_resource
from iarnet.data.resources.members import is_replicated
from iarnet.errors import Conflict, NotFound
from iarnet.models.backup import Backup
from iarnet.models.environment import Environment, PreviewDatabase, PreviewOwner
from iarnet.models.managed_resource import ManagedResource, ResourcePlacement
from iarnet.models.members import REPLACE_AFTER_SETTING, REPLICAS_SETTING, SYNCHRONOUS_SETTING
from iarnet.models.resource_binding import BindingOptions, ResourceBinding
from iarnet.store.base import Store
from iarnet.store.named_volumes import find_volume_provider

_MEMBER_SETTINGS = (REPLICAS_SETTING, SYNCHRONOUS_SETTING, REPLACE_AFTER_SETTING)


async def needs_databases(store: Store, app: str) -> bool:
    """Return whether an application is a preview that gets databases, and has never been deployed successfully."""
    environment = await store.environments.find(app)
    if not (environment and environment.preview and environment.preview.databases != "none"):
        return False
    return not (await store.apps.get(app)).revision


async def create_databases(
    store: Store, catalog: ResourceCatalog, app: str, *, actor: str, now: datetime
) -> list[PreviewDatabase]:
    """Store a resource for each binding that a preview still lacks, and return how to fill and bind it. Idempotent.

    Raises:
        Conflict: The preview is being deleted, or IARNet does not run one of its parent's resources.
        NotFound: A resource has no backup to start from.
        AlreadyExists: Something that the preview has not created has the name of one of its resources.
    """
    environment = await store.environments.find(app)
    if not (environment and environment.parent and (preview := environment.preview)) or preview.is_deleting:
        raise Conflict(f"The preview {app} is being deleted.", where=app, hint="Create it again when it is gone.")
    owner = PreviewOwner(app=app, id=preview.id)
    planned: list[tuple[ManagedResource, PreviewDatabase]] = []
    for original in await _list_missing_bindings(store, environment.parent, owner):
        if original.model:  # it has no data, so the preview only gets a key of its own
            await store.resource_bindings.add(build_model_binding(original, app, actor=actor, now=now))
            continue
        source = await store.resources.get(original.resource)
        _require_template(source, environment)
        is_restored = preview.databases == "backup" and catalog.get_type_of(source).volumes
        backup = await _select_backup(store, source, app) if is_restored else None
        settings = backup.resource.settings if backup and backup.resource else source.settings
        if is_replicated(catalog.get_type_of(source), settings):  # its data is disposable
            settings = {key: value for key, value in settings.items() if key not in _MEMBER_SETTINGS}
        resource = build_resource(
            catalog,
            owner.derive_resource_name(source.name),
            source.type,
            settings,
            project=source.project,
            actor=actor,
            now=now,
            placement=await _select_placement(store, source, original),
        ).model_copy(update={"preview": owner})
        # The default path contains the resource's name, and the application may rely on it.
        changes = {"resource": resource.name, "path": original.mount and original.mount.path, "copy_data": None}
        options = BindingOptions.model_validate(original.model_dump(include={*BindingOptions.model_fields}) | changes)
        database = PreviewDatabase(app=app, source=source.name, binding=options, backup_id=backup and backup.id)
        planned.append((resource, database))
    for resource, _ in planned:
        existing = await store.resources.find(resource.name)
        if not (existing and existing.preview == owner):
            await create_resource(store, resource)
    return [database for _, database in planned]


async def bind_database(store: Store, catalog: ResourceCatalog, database: PreviewDatabase) -> None:
    """Bind a resource that runs with its data. The binding also records that it is complete. Idempotent."""
    resource = await store.resources.get(database.binding.resource)
    origin = {"app": database.app, "created_at": resource.created_at, "created_by": resource.actor}
    originals = await store.resource_bindings.list_bindings(resource=database.source)
    connection = describe_connection(catalog, resource, database.binding, originals)
    await store.resource_bindings.add(ResourceBinding.model_validate(dict(database.binding) | connection | origin))


async def _list_missing_bindings(store: Store, parent: str, owner: PreviewOwner) -> list[ResourceBinding]:
    """Return the parent's bindings, except those for which the preview has its resource, or one that a user bound."""
    originals = {
        each.resource if each.model else owner.derive_resource_name(each.resource): each
        for each in await store.resource_bindings.list_bindings(parent)
        if each.phase == "bound"
    }
    own = {each.resource: each for each in await store.resource_bindings.list_bindings(owner.app)}
    taken = {variable.name for name in own.keys() - originals.keys() for variable in own[name].list_variables()}
    return [
        each
        for name, each in originals.items()
        if name not in own and taken.isdisjoint(variable.name for variable in each.list_variables())
    ]


def _require_template(source: ManagedResource, environment: Environment) -> None:
    if source.kind != "template":
        app = environment.app
        raise Conflict(
            f"{source.name} runs outside IARNet, so {app} cannot get a database of its own in its place.",
            where=source.name,
            hint=f"Bind a substitute with the same variables (`iarnet resources bind -a {app} RESOURCE`), and run "
            f"`iarnet deploy {app}`. For new previews, name an environment without {source.name} in "
            f"`iarnet environments preview-policy set {environment.base} --inherit-from APP`.",
        )


async def _select_backup(store: Store, source: ManagedResource, app: str) -> Backup:
    """Return the latest backup. The files of a failed server may be damaged, so they are the last choice."""
    backups = await store.backups.list_backups(frozenset({source.project}), app=source.name, status="succeeded")
    for backup in sorted(backups, key=lambda each: bool(each.fallbacks)):
        # An older one is that of a deleted resource with this name. One from before a restore has the rejected data.
        if backup.created_at >= source.created_at and backup.cause != "restore":
            return backup
    hint = f"Run `iarnet backups create {source.name}`, then `iarnet deploy {app}`."
    raise NotFound(f"{source.name} has no backup from which {app} could get its data.", where=source.name, hint=hint)


async def _select_placement(store: Store, source: ManagedResource, original: ResourceBinding) -> ResourcePlacement:
    # The volumes that a component mounts must be on one Docker engine, as the parent's are.
    if original.mount:
        return ResourcePlacement(provider=await find_volume_provider(store, source.name))
    return source.placement
