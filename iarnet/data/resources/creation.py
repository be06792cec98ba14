"""Creation of resources from their types, and the deployment that a template stands for."""

from collections.abc import Mapping
from datetime import datetime

from iarnet.data.resource_types.catalog import get_resource_type
from iarnet.data.resource_types.templates import render_declaration, render_source_files, resolve_settings
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import ConfirmationRequired, InvalidInput, QuotaExceeded
from iarnet.models.access import Resource
from iarnet.models.lease import Lease
from iarnet.models.managed_resource import ManagedResource, ResourcePlacement
from iarnet.models.names import NAMED_VOLUME_TYPE
from iarnet.models.project import ProjectFilter
from iarnet.models.quantity import parse_milli_units, parse_size
from iarnet.models.resource_type import RESOURCE_COMPONENT, ResourceType
from iarnet.models.resources import Resources
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.base import Store


def build_resource(
    catalog: ResourceCatalog,
    name: str,
    type_name: str,
    settings: Mapping[str, object],
    *,
    project: str,
    actor: str,
    now: datetime,
    placement: ResourcePlacement = ResourcePlacement(),
) -> ManagedResource:
    """Return a new resource with all settings of its type. Raises `InvalidInput` for an unknown type or setting."""
    resource_type = get_resource_type(catalog.types, type_name)
    kind = catalog.get_kind(type_name)
    if kind in ("external", "plugin") and placement != ResourcePlacement():
        message = f"A resource of the type {type_name} does not run on a provider."
        raise InvalidInput(message, where="placement", hint="Leave the placement out.")
    return ManagedResource(
        name=name,
        project=project,
        kind=kind,
        type=type_name,
        settings={**resolve_settings(resource_type, settings)},
        placement=placement,
        actor=actor,
        created_at=now,
    )


async def create_resource(
    store: Store, resource: ManagedResource, *, reuse_data: bool = False, take_from: ProjectFilter = frozenset()
) -> None:
    """Store the result of `build_resource`.

    To deploy a template, then start `DeployResource`, or run `build_deploy_request` under the lock `change.NAME`.

    Raises:
        AlreadyExists: The name is taken.
        ConfirmationRequired: Volumes of a deleted resource or application have this name, and `reuse_data` is unset.
    """
    name = resource.name
    if resource.kind == "template" and not reuse_data and await _has_retained_data(store, resource):
        raise ConfirmationRequired(
            f"The name {name} still has the data of a deleted resource or application.",
            where=name,
            hint="To use that data, pass --reuse-data (API: `reuse_data`) with the same type and settings as before. "
            f"Otherwise choose another name, or delete the volumes that `iarnet volumes ls {name}` lists.",
        )
    await store.resources.create(resource, take_from)


async def require_quota_for(store: Store, resource: ManagedResource) -> None:
    """Raise `QuotaExceeded` if a new resource lacks a size that its quota needs, or is a volume that does not fit."""
    if resource.kind != "template" or "storage" not in resource.settings:
        return
    name, project, is_volume = resource.name, resource.project, resource.type == NAMED_VOLUME_TYPE
    storage_bytes = parse_size(str(resource.settings["storage"]))
    if not storage_bytes and (await store.quotas.get(project)).storage_bytes is not None:
        volume = f"`iarnet volumes create {name} --storage SIZE`, or " if is_volume else ""
        raise QuotaExceeded(
            f"Project {project} has a quota on storage, so {name} needs a size.",
            where="quota.storage_bytes",
            hint=f"Run {volume}`iarnet resources create {resource.type} {name} --set storage=SIZE`.",
        )
    if is_volume:
        cpu, memory = (str(resource.settings[key]) for key in ("cpu", "memory"))
        size = Resources(
            cpu_millis=parse_milli_units(cpu), memory_bytes=parse_size(memory), storage_bytes=storage_bytes
        )
        names = {"id": name, "app": name, "instance": name, "component": RESOURCE_COMPONENT, "project": project}
        await store.quotas.check([Lease(**names, provider_id="", resources=size, state="active")])


def build_deploy_request(
    resource_type: ResourceType, resource: ManagedResource, *, is_first: bool = True
) -> ChangeRequest:
    """Return the change that deploys a template resource, and creates its application if necessary.

    Only the first deployment sets the placement, because a move may change it.
    """
    is_idle = resource.preparation is not None and resource.preparation.step != "starting"
    declaration = render_declaration(resource_type, resource.name, resource.settings, is_idle=is_idle)
    overrides = {f"{RESOURCE_COMPONENT}.placement.{key}": value for key, value in resource.placement if value}
    overrides = overrides if is_first else {}
    if resource_type.engine:
        overrides[f"{RESOURCE_COMPONENT}.entrypoint"] = "none"
    if files := render_source_files(resource_type, resource.settings):
        overrides[f"{RESOURCE_COMPONENT}.placement.provider"] = ""  # members need several
    git = GitSource(url=f"resource:{resource.name}", declaration=declaration, files=files)
    return ChangeRequest(app=resource.name, git=git, settings=overrides)


async def _has_retained_data(store: Store, resource: ManagedResource) -> bool:
    """Return whether only volumes use the name. Other conflicts are left to the store, which hides foreign ones."""
    name = resource.name
    if await store.projects.find_project(Resource(kind="app", name=name)) != resource.project:
        return False
    is_used = await store.resources.find(name) or any(app.name == name for app in await store.apps.list())
    return not is_used and bool(await store.volumes.list(name))
