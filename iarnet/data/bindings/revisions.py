"""Application of bindings to a revision: variables, mounts and replaced components (decision 0183). Pure."""

from collections.abc import Iterable, Iterator, Sequence

from iarnet.data.bindings.replacement import list_address_variables, redirect_client
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.resource_binding import AppliedBinding, ResourceBinding
from iarnet.models.variables import format_variable_key
from iarnet.providers.container_inputs import normalize_path


def select_effective(bindings: Iterable[ResourceBinding]) -> list[ResourceBinding]:
    """Return the stored bindings that a new revision gets."""
    return [binding for binding in bindings if binding.phase != "unbinding"]


def has_bindings(revision: Revision, stored: Iterable[ResourceBinding]) -> bool:
    """Return whether a revision has exactly the bindings that a new one would get."""
    return [each.binding for each in revision.bindings] == select_effective(stored)


def apply_bindings(revision: Revision, stored: Iterable[ResourceBinding]) -> Revision:
    """Add bindings to a revision. They take precedence over the analysis, and the user's overrides over them.

    Raises:
        InvalidInput: A client of a replaced component cannot be redirected.
        InvalidComponent: A mount conflicts with a volume, or its resource would get several writers.
    """
    for binding in select_effective(stored):
        database = revision.get_component(binding.replaces or "")
        clients = select_components(revision, binding)
        if binding.phase == "copying":
            components = [_quiesce(each, binding, each in clients) for each in revision.components]
            clients = []
        else:
            _check_mount(binding, clients, revision)
            components = [
                _connect(each, binding, revision, database) if each in clients else each
                for each in revision.components
                if each != database
            ]
        names = {component.name for component in components}
        applied = AppliedBinding(binding=binding, components=tuple(client.name for client in clients))
        changes = {
            "components": tuple(components),
            "edges": tuple(edge for edge in revision.edges if {edge.from_, edge.to} <= names),
            "images": {name: image for name, image in revision.images.items() if name in names},
            "bindings": (*revision.bindings, applied),
        }
        revision = revision.model_copy(update=changes)
    return revision


def select_components(revision: Revision, binding: ResourceBinding) -> list[Component]:
    """Return the components that a binding applies to. They include every client of a component that it replaces."""
    database = revision.get_component(binding.replaces or "")

    def is_selected(component: Component) -> bool:
        if database and _is_client(component, database, revision):
            return True
        if binding.components or database:
            return component.name in binding.components
        return not _is_backing_service(component)

    return [component for component in revision.components if component != database and is_selected(component)]


def describe_unmatched_bindings(revision: Revision) -> Iterator[str]:
    """Yield a warning for each component that a binding names and the revision lacks."""
    for binding in (each.binding for each in revision.bindings):
        for name in (name for name in binding.components if revision.get_component(name) is None):
            yield f"{WARNING_PREFIX}{binding.title} is bound to the component {name}, which does not exist"


def require_complete_deployment(new: Revision, old: Revision) -> None:
    """Raise `InvalidInput` if bindings would change while components are left out, which would keep the old ones."""
    if [each.binding for each in new.bindings] != [each.binding for each in old.bindings]:
        raise InvalidInput(
            f"The bindings of {new.app} have changed since revision {old.number}, which affects all components.",
            where=new.app,
            hint=f"Deploy all components: `iarnet deploy {new.app} --no-fetch`.",
        )


def _is_client(component: Component, database: Component, revision: Revision) -> bool:
    targets = {edge.to for edge in revision.edges if edge.from_ == component.name and edge.type != "order"}
    return database.name in targets or bool(list_address_variables(component, database))


def _is_backing_service(component: Component) -> bool:
    return component.kind in ("database", "cache", "queue") and component.build is None


def _quiesce(component: Component, binding: ResourceBinding, is_client: bool) -> Component:
    """Take away whatever could write to the replaced component while its data is copied."""
    if component.name == binding.replaces:
        ports = tuple(port.model_copy(update={"publish": "no", "host_port": None}) for port in component.ports)
        return component.model_copy(update={"ports": ports})
    is_stopped = is_client or not _is_backing_service(component)
    return component.model_copy(update={"replicas": 0}) if is_stopped else component


def _connect(
    component: Component, binding: ResourceBinding, revision: Revision, database: Component | None
) -> Component:
    if database and _is_client(component, database, revision):
        component = redirect_client(component, database, binding)
    overrides = revision.settings.values.keys() | revision.settings.secrets.keys()
    env = {variable.name: variable for variable in component.env}
    for variable in binding.list_variables():
        name = variable.name
        is_overridden = not overrides.isdisjoint(
            (format_variable_key(name), format_variable_key(name, component.name))
        )
        # After a replacement, a variable with a value is either redirected or meant for another database.
        if name not in env or env[name].value is None or not (is_overridden or database):
            env[name] = variable
    # As a singleton, its old instance closes the file before the new one opens it.
    is_singleton = component.singleton or (binding.is_exclusive and not binding.read_only)
    return component.model_copy(update={"env": tuple(env[name] for name in sorted(env)), "singleton": is_singleton})


def _check_mount(binding: ResourceBinding, clients: Sequence[Component], revision: Revision) -> None:
    if binding.mount is None:
        return
    name, path = binding.resource, normalize_path(binding.mount.path)
    undo = f"If it is already bound, first run `iarnet resources unbind -a {binding.app} {name}`."
    if binding.is_exclusive and not binding.read_only and (len(clients) > 1 or any(c.replicas > 1 for c in clients)):
        raise InvalidComponent(
            f"Only one instance can open {name} for writing, but it is bound to "
            f"{', '.join(f'{each.name} ({each.replicas})' for each in clients)}.",
            where=name,
            hint=f"Bind it to one component with one replica (--component), or with --read-only. {undo}",
        )
    for client in clients:
        mounts = (each.mount.path for each in revision.list_bindings(client.name) if each.mount)
        if path in map(normalize_path, (*mounts, *(each.path for each in client.volumes), *client.container.tmpfs)):
            raise InvalidComponent(
                f"{client.name} already has a volume at {path}, so {name} cannot be mounted there.",
                component=client.name,
                where="path",
                hint=f"Bind it with another --path. {undo}",
            )
