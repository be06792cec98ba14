"""Validation of a request to bind or unbind a resource. The API and the workflows share it, and it stores nothing."""

from collections.abc import Sequence
from datetime import datetime

from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.dependency_edges import env_points_to_host
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.cache import find_analysis
from iarnet.data.bindings.connections import build_model_binding, describe_connection
from iarnet.data.bindings.replacement import require_compatible
from iarnet.data.bindings.revisions import apply_bindings, select_components
from iarnet.data.bindings.status import is_running
from iarnet.data.resource_types.catalog import find_type_by_image
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import AlreadyExists, ConfirmationRequired, Conflict, InvalidComponent, InvalidInput
from iarnet.models.app import App, Revision
from iarnet.models.component import Component
from iarnet.models.managed_resource import ManagedResource, resource_not_found_error
from iarnet.models.resource_binding import (
    BindingOptions,
    BindRequest,
    ResourceBinding,
    UnbindRequest,
    binding_not_found_error,
)
from iarnet.models.variables import format_variable_key, get_analysis_variables
from iarnet.planning.data_location import is_volume_of
from iarnet.planning.desired_state import scope_component_to_app
from iarnet.store.base import Store
from iarnet.store.named_volumes import find_volume_provider


async def build_binding(
    store: Store, catalog: ResourceCatalog, request: BindRequest, *, actor: str, now: datetime
) -> ResourceBinding:
    """Return the binding that a request asks for.

    Raises:
        NotFound: The application does not exist, or its project has no such resource.
        InvalidInput: An option does not fit the application or the resource.
        InvalidComponent: A component does not exist, or cannot mount the resource.
        Conflict: The binding is not possible in the current state, or would hide data.
    """
    app = await store.apps.get(request.app)
    resource = None if request.model else await store.resources.get(request.resource)
    if resource and resource.project != app.project:
        raise resource_not_found_error(resource.name)
    if await store.resources.find(app.name):
        raise InvalidInput(f"{app.name} is a resource.", where="app", hint="Bind resources to applications.")
    if resource:
        binding = ResourceBinding.model_validate(
            request.model_dump(include={"app", *BindingOptions.model_fields})
            | describe_connection(catalog, resource, request)
            | {"phase": "copying" if request.copy_data else "bound", "created_at": now, "created_by": actor}
        )
        await check_path(store, binding, resource)
    else:
        binding = build_model_binding(request, app.name, actor=actor, now=now)
    revision = await _load_revision(store, app)
    await check_binding(store, app, revision, binding, await store.resource_bindings.list_bindings(app.name))
    if resource and binding.copy_data and (database := revision.get_component(binding.replaces or "")):
        await _check_copy(store, catalog, resource, database, binding)
    return binding


async def check_binding(
    store: Store, app: App, revision: Revision, binding: ResourceBinding, others: Sequence[ResourceBinding]
) -> None:
    """Check that a binding fits a revision and the application's other bindings. Raises as `build_binding`."""
    of_resource = await store.resource_bindings.list_bindings(resource=binding.resource)
    _check_other_bindings(binding, others, [each for each in of_resource if each.app != app.name])
    for name in filter(None, (*binding.components, binding.replaces)):
        if revision.get_component(name) is None:
            hint = did_you_mean(name, [component.name for component in revision.components])
            raise InvalidComponent(f"{app.name} has no component {name!r}.", where=name, hint=hint)
    if database := revision.get_component(binding.replaces or ""):
        await _check_replacement(store, app, revision, database, binding)
    _check_variables(revision, binding)
    apply_bindings(revision, [binding.model_copy(update={"phase": "bound"})])


async def require_removable(store: Store, request: UnbindRequest) -> ResourceBinding:
    """Return the binding that a request removes. Raises `NotFound` or `ConfirmationRequired`."""
    await store.apps.get(request.app)
    if not (found := await store.resource_bindings.list_bindings(request.app, request.resource)):
        raise binding_not_found_error(request.app, request.resource)
    binding = found[0]
    if binding.replaces and binding.phase == "bound" and not request.restore_replaced:
        raise ConfirmationRequired(
            f"Without {binding.resource}, {binding.app} runs its component {binding.replaces} again, which has none "
            f"of the data that was written to {binding.resource}.",
            where=binding.resource,
            hint="To confirm that, pass --restore-replaced (API: `restore_replaced`). No data is deleted.",
        )
    return binding


async def _load_revision(store: Store, app: App) -> Revision:
    """Return the current revision or, before the first deployment, the components that it will have."""
    if revision := await store.revisions.get(app.name, app.revision):
        if revision.skipped_components:
            hint = f"Deploy all components first: `iarnet deploy {app.name} --no-fetch`."
            raise Conflict(f"The last deployment of {app.name} skipped components.", where=app.name, hint=hint)
        return revision
    source = await store.revisions.get_source(app.name, "")
    if source is None or (found := await find_analysis(store, source, get_analysis_variables(app.settings))) is None:
        hint = f"Run `iarnet analyze {app.name}` or `iarnet deploy {app.name}` first."
        raise Conflict(f"Application {app.name!r} has no components yet.", where=app.name, hint=hint)
    scoped = tuple(scope_component_to_app(app.name, component, found.edges) for component in found.components)
    analysis = apply_overrides(found.model_copy(update={"components": scoped}), app.settings, app.name)
    return Revision(
        app=app.name,
        number=1,
        commit=source.commit,
        tree=source.tree,
        components=analysis.components,
        edges=analysis.edges,
        settings=app.settings,
        created_at=app.created_at,
    )


def _check_other_bindings(
    binding: ResourceBinding, of_app: Sequence[ResourceBinding], of_resource: list[ResourceBinding]
) -> None:
    name, app = binding.resource, binding.app
    for other in of_app:
        hint = f"To change that binding, first run `iarnet resources unbind -a {app} {other.title}`."
        if other.resource == name:
            raise AlreadyExists(f"{binding.title} is already bound to {app}.", where=binding.title, hint=hint)
        if binding.replaces and other.replaces == binding.replaces:
            raise Conflict(f"{other.resource} already replaces {other.replaces}.", where="replaces", hint=hint)
        is_apart = binding.components and other.components and {*binding.components}.isdisjoint(other.components)
        shared = {each.name for each in binding.list_variables()} & {each.name for each in other.list_variables()}
        if shared and not is_apart:
            raise _build_variable_error(f"{other.title} already sets {min(shared)} in {app}.")
    for other in of_resource:
        binding.require_compatible(other)


async def check_path(store: Store, binding: ResourceBinding, resource: ManagedResource) -> None:
    """Check that the resource can be reached or mounted at all."""
    name, app = resource.name, binding.app
    resource.require_bindable(app)
    if resource.kind != "template":
        if any(rule.kind == "deny-egress" for rule in await store.firewall.list_rules(app)):
            hint = f"Remove the rule with `iarnet services firewall rm -a {app} deny-egress`."
            raise Conflict(f"{name} runs outside IARNet, and {app} may not connect there.", where=name, hint=hint)
        return
    if not any(each.name == name and each.revision for each in await store.apps.list()):
        hint = f"Wait until `iarnet resources show {name}` reports that it runs."
        raise Conflict(f"Resource {name} has not started yet.", where=name, hint=hint)
    services, instances = await store.traffic.list_services(name), await store.instances.list(app=name)
    if binding.port and instances and not any(service.port == binding.port for service in services):
        raise Conflict(
            f"No gateway serves port {binding.port} of {name}, so other applications cannot reach it.",
            where=name,
            hint="Run `iarnet doctor`. The provider needs a gateway, and that port must be free on its host.",
        )
    if binding.mount:
        id = await find_volume_provider(store, name)
        info = next((state.info for state in await store.providers.list_states() if state.info.id == id), None)
        if info is None or info.capabilities.native_services:
            raise Conflict(
                f"Other applications cannot mount the volume of {name}: it is {f'on {id}' if id else 'missing'}.",
                where=name,
                hint="Create the resource on a Docker engine or a peer, not on Kubernetes.",
            )


async def _check_replacement(
    store: Store, app: App, revision: Revision, database: Component, binding: ResourceBinding
) -> None:
    require_compatible(database, binding)
    name = database.name
    users = [c.name for c in revision.components if any(volume.owner_component == name for volume in c.volumes)]
    users += [r.source_app for r in await store.firewall.list_rules(app.name) if r.source_app and r.component == name]
    if users := [user for user in users if user != name]:
        hint = "Remove that shared volume or firewall rule first."
        raise Conflict(f"{users[0]} uses {name} in a way that cannot be redirected.", where="replaces", hint=hint)
    has_data = any(is_volume_of(database, record.key) for record in await store.volumes.list(app.name))
    if binding.copy_data is None and has_data:
        raise ConfirmationRequired(
            f"{name} has data, which {app.name} would no longer see.",
            where="copy_data",
            hint=f"Pass --copy-data to replace everything in {binding.resource} with it, or --no-copy-data to use "
            f"{binding.resource} as it is (API: `copy_data`). The volumes of {name} are kept either way.",
        )


async def _check_copy(
    store: Store, catalog: ResourceCatalog, resource: ManagedResource, database: Component, binding: ResourceBinding
) -> None:
    name, hint = resource.name, "Copy the data yourself, and pass --no-copy-data."
    if resource.kind != "template":
        raise InvalidInput(f"IARNet never modifies {name}, because it does not run it.", where="copy_data", hint=hint)
    source, target = find_type_by_image(database.image or ""), catalog.get_type_of(resource)
    if source is None or source.backup != target.backup:
        message = f"The type {resource.type} cannot load a dump of the image {database.image}."
        raise InvalidInput(message, where="copy_data", hint=hint)
    old, _ = require_compatible(database, binding)
    # A dump recreates databases and roles under their own names. The resource has its own administrator.
    names = {"database": old.database, "user": "" if old.user == "root" else old.user}
    if different := {k: v for k, v in names.items() if v and resource.settings.get(k, v) != v}:
        raise InvalidInput(
            f"{name} cannot take the data of {database.name}, because its {' and '.join(different)} settings differ.",
            where="copy_data",
            hint=f"Create the resource with {' '.join(f'--set {key}={value}' for key, value in different.items())}.",
        )
    for each in (await store.apps.get(binding.app), await store.apps.get(name)):
        if not await is_running(store, each):
            message = f"The data cannot be copied, because {each.name} is not running."
            raise Conflict(message, where=each.name, hint=f"Start it with `iarnet apps start {each.name}`.")


def _check_variables(revision: Revision, binding: ResourceBinding) -> None:
    """Refuse a binding that would reach nobody, have no effect, or take an application away from its database."""
    if not (clients := select_components(revision, binding)):
        message = f"No component of {revision.app} would get {binding.title}."
        raise InvalidInput(message, where="components", hint="Name one with --component.")
    if binding.replaces:
        return
    names = {variable.name for variable in binding.list_variables()}
    overrides = revision.settings.values.keys() | revision.settings.secrets.keys()
    for client in clients:
        for variable in (variable for variable in client.env if variable.name in names):
            name = variable.name
            if not overrides.isdisjoint((format_variable_key(name), format_variable_key(name, client.name))):
                raise _build_variable_error(f"You have set {name} for {client.name}, which takes precedence.")
            for other in (c.name for c in revision.components if env_points_to_host(name, variable.value, c.name)):
                message = f"{name} of {client.name} leads to the component {other}."
                advice = f" To use {binding.resource} in its place, pass --replace {other}."
                raise _build_variable_error(message, "" if binding.model else advice)


def _build_variable_error(message: str, advice: str = "") -> Conflict:
    return Conflict(message, where="prefix", hint=f"Give the new variables other names with --prefix.{advice}")
