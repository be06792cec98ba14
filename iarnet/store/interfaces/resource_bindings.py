"""The interface of the storage of resource bindings."""

from typing import Protocol

from iarnet.models.component import EnvVar
from iarnet.models.resource_binding import BindingPhase, ResourceBinding


class ResourceBindingRepository(Protocol):
    """The bindings of resources to applications. A binding is deleted with its application.

    Each port of a binding has an `allow-app` rule, which is added and deleted in the same transaction.
    """

    async def add(self, binding: ResourceBinding, *, replace: bool = False) -> ResourceBinding:
        """Store a binding, and return it with its `access_port`. Adding the same binding again changes nothing.

        Raises:
            NotFound: The application or the resource does not exist.
            AlreadyExists: The resource is already bound to the application, and `replace` is unset.
            Conflict: The resource is being deleted, or cannot be shared with its other bindings.
        """
        ...

    async def list_bindings(self, app: str | None = None, resource: str | None = None) -> list[ResourceBinding]:
        """Return the bindings, ordered by application and resource."""
        ...

    async def set_phase(self, app: str, resource: str, phase: BindingPhase) -> None:
        """Change the phase of a binding. Raises `NotFound`."""
        ...

    async def set_read_address(self, app: str, resource: str, env: tuple[EnvVar, ...], port: int | None) -> None:
        """Change the variables and the `read_port` of a binding, if it exists.

        The rule of a former `read_port` stays, because running instances still use it.
        """
        ...

    async def delete_unused_rules(self, resource: str) -> None:
        """Delete the rules that a resource's bindings no longer have."""
        ...

    async def delete(self, app: str, resource: str) -> None:
        """Delete a binding, if it exists."""
        ...
