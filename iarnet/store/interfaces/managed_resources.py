"""The interface of the storage of managed resources."""

from collections.abc import Callable
from typing import Protocol

from iarnet.models.managed_resource import ManagedResource
from iarnet.models.project import ProjectFilter


class ManagedResourceRepository(Protocol):
    """Managed resources by name. A resource's name is also an application name of its project."""

    async def create(self, resource: ManagedResource, take_from: ProjectFilter = frozenset()) -> None:
        """Store a new resource. An unused name may be taken from the projects in `take_from`.

        Raises:
            AlreadyExists: A resource, an application or another project has the name.
            InvalidInput: The name is reserved.
            NotFound: The project does not exist.
        """
        ...

    async def get(self, name: str) -> ManagedResource:
        """Return a resource. Raises `NotFound`."""
        ...

    async def find(self, name: str) -> ManagedResource | None:
        """Return a resource, or None."""
        ...

    async def list_resources(self, projects: ProjectFilter = None) -> list[ManagedResource]:
        """Return the resources of the projects, ordered by name."""
        ...

    async def update(self, name: str, change: Callable[[ManagedResource], ManagedResource]) -> ManagedResource:
        """Replace a resource with the result of a pure function, atomically, and return it. Raises `NotFound`."""
        ...

    async def begin_deletion(self, name: str) -> ManagedResource:
        """Set `is_deleting`, and return the resource.

        Raises:
            NotFound: It does not exist.
            Conflict: It is bound to an application.
        """
        ...

    async def delete(self, name: str) -> None:
        """Delete a resource's row, if it exists."""
        ...
