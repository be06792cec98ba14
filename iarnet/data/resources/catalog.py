"""All resource types of a node: the built-in ones, capacity, the user's files and plugins."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from iarnet.data.resources.plugins import ResourcePlugin, load_plugin
from iarnet.errors import InvalidConfig, PrerequisiteMissing
from iarnet.models.managed_resource import ManagedKind, ManagedResource
from iarnet.models.resource_type import ResourceType, Setting

EXTERNAL_TYPE = "external"
"""The type that a request names to register an existing database or store by its URL."""

_CPU_SETTINGS = {
    "cpu": Setting(type="cores", default="1", description="CPU cores to hold.", immutable=True),
    "memory": Setting(type="size", default="256Mi", description="Memory to hold.", immutable=True),
}
_GPU_SETTINGS = {
    "gpus": Setting(type="cores", default="1", description="A share of one GPU, or whole GPUs.", immutable=True),
    "gpu_memory": Setting(type="size", default="0", description="The least memory of each GPU.", immutable=True),
}
_CAPACITY_TYPES = {
    "cpu": ResourceType(name="cpu", description="CPU and memory that are held for tasks.", settings=_CPU_SETTINGS),
    "gpu": ResourceType(
        name="gpu", description="GPUs that are held for tasks and claims.", settings=_GPU_SETTINGS | _CPU_SETTINGS
    ),
}
_EXTERNAL = ResourceType(name=EXTERNAL_TYPE, description="An existing database or store, registered by its URL.")


@dataclass(frozen=True)
class ResourceCatalog:
    """The resource types by name. The built-in templates are parsed on first use, which keeps startup fast."""

    templates: Mapping[str, ResourceType] = field(default_factory=dict)
    plugins: Mapping[str, ResourcePlugin] = field(default_factory=dict)

    @cached_property
    def types(self) -> Mapping[str, ResourceType]:
        """Every type by name."""
        from iarnet.data.resource_types.catalog import load_builtin_types

        plugins = {name: plugin.type for name, plugin in self.plugins.items()}
        return {**load_builtin_types(), **_CAPACITY_TYPES, EXTERNAL_TYPE: _EXTERNAL, **self.templates, **plugins}

    def get_kind(self, type_name: str) -> ManagedKind:
        """Return the kind of the resources of a known type."""
        if type_name == EXTERNAL_TYPE:
            return "external"
        if type_name in _CAPACITY_TYPES:
            return "capacity"
        return "plugin" if type_name in self.plugins else "template"

    def get_type_of(self, resource: ManagedResource) -> ResourceType:
        """Return the type of an existing resource. Raises `PrerequisiteMissing` if its file or plugin is gone."""
        name = EXTERNAL_TYPE if resource.kind == "external" else resource.type
        if name not in self.types or self.get_kind(name) != resource.kind:
            key = "resources.plugins" if resource.kind == "plugin" else "resources.type_dir"
            hint = f"Add it to `{key}` of every API and worker process, and restart them."
            raise PrerequisiteMissing(f"The type {name} of {resource.name} is not loaded.", where=key, hint=hint)
        return self.types[name]

    def get_plugin_of(self, resource: ManagedResource) -> ResourcePlugin:
        """Return the plugin of a resource of the kind `plugin`. Raises `PrerequisiteMissing`."""
        return self.plugins[self.get_type_of(resource).name]


def load_catalog(type_dir: Path | None, plugin_references: Iterable[str]) -> ResourceCatalog:
    """Load the `.yaml` and `.yml` files of a directory in the order of their names, and import the plugins.

    Raises:
        InvalidConfig: A file or plugin is invalid, or the name of its type is taken.
    """
    catalog = ResourceCatalog()
    for path in _list_type_files(type_dir) if type_dir else ():
        loaded = _load_type_file(path, catalog)
        _require_new_name(catalog, loaded.name, str(path))
        catalog = ResourceCatalog({**catalog.templates, loaded.name: loaded})
    for reference in plugin_references:
        plugin = load_plugin(reference)
        _require_new_name(catalog, plugin.type.name, reference)
        catalog = ResourceCatalog(catalog.templates, {**catalog.plugins, plugin.type.name: plugin})
    return catalog


def _list_type_files(directory: Path) -> list[Path]:
    try:
        return sorted(path for path in directory.iterdir() if path.suffix in (".yaml", ".yml"))
    except OSError as error:
        message, hint = f"Cannot read {directory}: {error.strerror}.", "Create the directory, or remove the setting."
        raise InvalidConfig(message, where="resources.type_dir", hint=hint) from error


def _load_type_file(path: Path, catalog: ResourceCatalog) -> ResourceType:
    from iarnet.data.resource_types.loader import parse_resource_type

    try:
        text = path.read_text(encoding="utf-8")
    except (OSError, UnicodeError) as error:
        hint = "Make it a readable UTF-8 file, or move it out of the directory."
        raise InvalidConfig(f"Cannot read {path}: {error}", where=str(path), hint=hint) from error
    bases = {name: each for name, each in catalog.types.items() if each.component}
    return parse_resource_type(text, str(path), bases)


def _require_new_name(catalog: ResourceCatalog, name: str, where: str) -> None:
    if name in catalog.types:
        raise InvalidConfig(f"The resource type {name} already exists.", where=where, hint="Choose another name.")
