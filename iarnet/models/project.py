"""Projects, which own applications, tasks, secrets and credentials."""

from typing import Annotated

from pydantic import Field, StringConstraints

from iarnet.errors import NotFound
from iarnet.models.base import Timestamp, Value
from iarnet.models.names import DEFAULT_PROJECT as DEFAULT_PROJECT

FOREIGN_APP = "an application of another project"
"""What an error calls the holder of a port, a domain or a name, if the caller may not know it."""

PROJECT_NAME_PATTERN = r"^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$"
ProjectName = Annotated[str, StringConstraints(pattern=PROJECT_NAME_PATTERN), Field(examples=["vision"])]

ProjectFilter = frozenset[str] | None
"""The projects whose resources a list includes. None includes every project, and whatever has no project."""

AppFilter = frozenset[str] | None
"""The names of the applications that a list includes. None includes all."""


class Project(Value):
    """A set of resources that roles and quotas apply to."""

    name: ProjectName
    description: str = ""
    created_at: Timestamp


def is_visible(name: str | None, included: ProjectFilter | AppFilter) -> bool:
    """Return whether a filter includes a project or an application. None and "" stand for no project."""
    return included is None or name in included


def project_not_found_error(name: str) -> NotFound:
    """Return the error for a project that does not exist, or that the caller is not a member of."""
    name = name[:200]
    return NotFound(f"Project {name!r} not found.", where=name, hint="List projects with `iarnet admin projects ls`.")
