"""Resource types that are implemented in Python; see `docs/how-to/write-a-resource-plugin.md`."""

import inspect
import pkgutil
from typing import Protocol

from iarnet.errors import InvalidConfig
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_type import ResourceType

_WHERE, _HINT = "resources.plugins", "See docs/how-to/write-a-resource-plugin.md."


class ResourcePlugin(Protocol):
    """A type whose resources run somewhere else. Its methods run in the node's event loop, so they must not block.

    A plugin may also have `async def delete(resource)`, which destroys a resource that is deleted with its data.

    Attributes:
        type: Its name, description and settings.
    """

    type: ResourceType

    async def deploy(self, resource: ManagedResource) -> str:
        """Create the resource or apply its settings, and return its URL. It is called again after a crash."""
        ...

    async def health(self, resource: ManagedResource) -> None:
        """Raise an exception that says what is wrong, unless the resource is healthy."""
        ...


def load_plugin(reference: str) -> ResourcePlugin:
    """Import the class `MODULE:CLASS`, and return an instance of it. Raises `InvalidConfig`."""
    try:
        plugin: ResourcePlugin = pkgutil.resolve_name(reference)()
    except Exception as error:
        message = f"Cannot load the plugin {reference}: {type(error).__name__}: {error}"
        raise InvalidConfig(message, where=_WHERE, hint=_HINT) from error
    if not isinstance(resource_type := getattr(plugin, "type", None), ResourceType):
        raise InvalidConfig(f"The `type` of the plugin {reference} is not a ResourceType.", where=_WHERE, hint=_HINT)
    if unused := resource_type.model_dump(exclude_defaults=True).keys() - {"name", "description", "settings"}:
        raise InvalidConfig(
            f"The type of the plugin {reference} cannot set `{min(unused)}`.", where=_WHERE, hint=_HINT
        )
    for method in ("deploy", "health", *(["delete"] if hasattr(plugin, "delete") else [])):
        if not inspect.iscoroutinefunction(getattr(plugin, method, None)):
            raise InvalidConfig(f"The plugin {reference} has no `async def {method}`.", where=_WHERE, hint=_HINT)
    return plugin
