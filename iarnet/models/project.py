"""Projects, which own applications, tasks, secrets and credentials."""

from typing import Annotated

from pydantic import Field, StringConstraints

from iarnet.errors import NotFound
from iarnet.models.base import Timestamp, Value

DEFAULT_PROJECT = "default"
"""The project of everything that was created without one. It always exists."""

PROJECT_NAME_PATTERN = r"^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$"
ProjectName = Annotated[str, StringConstraints(pattern=PROJECT_NAME_PATTERN), Field(examples=["vision"])]

ProjectFilter = frozenset[str] | None
"""The projects whose resources a list includes. None includes every project, and whatever has no project."""


class Project(Value):
    """A set of resources that roles and quotas apply to."""

    name: ProjectName
    description: str = ""
    created_at: Timestamp


def is_visible(project: str | None, projects: ProjectFilter) -> bool:
    """Return whether a filter includes a resource of `project`. None and "" stand for no project."""
    return projects is None or project in projects


def project_not_found_error(name: str) -> NotFound:
    """Return the error for a project that does not exist, or that the caller is not a member of."""
    name = name[:200]
    return NotFound(f"Project {name!r} not found.", where=name, hint="List projects with `iarnet projects ls`.")
