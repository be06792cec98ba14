"""The interfaces of the storage of projects and role bindings."""

from collections.abc import Collection
from datetime import datetime
from typing import Protocol

from iarnet.models.access import Principal, Resource, ResourceKind, RoleBinding, SubjectKind
from iarnet.models.project import Project, ProjectFilter


class ProjectRepository(Protocol):
    """Projects, and the project that each application name belongs to."""

    async def create(self, name: str, description: str = "") -> Project:
        """Create a project, or raise `AlreadyExists`."""
        ...

    async def get(self, name: str) -> Project:
        """Return a project, or raise `NotFound`."""
        ...

    async def list_projects(self, projects: ProjectFilter = None) -> list[Project]:
        """Return projects, sorted by name."""
        ...

    async def set_description(self, name: str, description: str) -> Project:
        """Replace a project's description, or raise `NotFound`."""
        ...

    async def delete(self, name: str) -> None:
        """Delete a project with its role bindings and the history of its deleted applications.

        Raises:
            NotFound: The project does not exist.
            Conflict: It is the default project, or still holds something.
        """

    async def claim_app_name(self, app: str, project: str) -> None:
        """Assign an application name to a project. Raises `AlreadyExists` if another project has it."""

    async def find_claim_time(self, app: str) -> datetime | None:
        """Return when a name passed to its project from another one, or None if it never did."""
        ...

    async def map_app_names(self, projects: ProjectFilter = None) -> dict[str, str]:
        """Return the project of each application name, including the names of deleted applications."""
        ...

    async def find_project(self, resource: Resource) -> str | None:
        """Return the project of an existing resource whose kind is in `OWNED_KINDS`, and otherwise None."""
        ...

    async def find_projects(self, kind: ResourceKind, names: Collection[str]) -> dict[str, str]:
        """Return the project of each of the named resources that exists. See `find_project`."""
        ...


class RoleBindingRepository(Protocol):
    """The roles of users and groups."""

    async def save(self, binding: RoleBinding) -> None:
        """Create a binding, or replace the one with the same subject and project.

        Raises:
            NotFound: The project does not exist.
            Conflict: The change would demote the last administrator.
        """

    async def delete(self, subject_kind: SubjectKind, subject: str, project: str | None) -> None:
        """Delete a subject's binding in a project, or with None its binding in all projects.

        Raises:
            NotFound: There is no such binding.
            Conflict: It makes the last administrator.
        """

    async def list_bindings(self, projects: ProjectFilter = None) -> list[RoleBinding]:
        """Return bindings, sorted by project and subject. A filter excludes the bindings in all projects."""
        ...

    async def load_principal(self, user: str, groups: Collection[str] = ()) -> Principal:
        """Return a user with the permissions that the bindings of the user and of the groups grant now."""
        ...
