"""Routes that create, list, describe and delete projects."""

from typing import Annotated

from fastapi import Path, Response
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import AccessibleProjectsDep, require
from api.router import Router
from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.base import Value
from iarnet.models.project import PROJECT_NAME_PATTERN, Project, ProjectName

router = Router(prefix="/api/v1/projects", tags=["projects"])

ProjectPath = Annotated[str, Path(pattern=PROJECT_NAME_PATTERN, examples=["vision"])]


class ProjectPatch(Value):
    """The new description of a project."""

    description: str = Field(pattern=r"^[^\x00-\x1f]*$", max_length=200, examples=["The computer vision group"])


class CreateProjectBody(Value):
    """A new project."""

    name: ProjectName
    description: str = Field(default="", pattern=r"^[^\x00-\x1f]*$", max_length=200, examples=["Computer vision"])


class ProjectList(Value):
    """List of projects, ordered by name."""

    projects: list[Project]


@router.get(
    "",
    operation_id="listProjects",
    summary="List projects",
    responses=error_responses(),
    dependencies=[require("project.read", "project")],
)
async def list_projects(context: ContextDep, projects: AccessibleProjectsDep) -> ProjectList:
    """Return the projects that the caller has access to, whichever one the request selects."""
    return ProjectList(projects=await context.store.projects.list_projects(projects))


@router.post(
    "",
    operation_id="createProject",
    summary="Create a project",
    status_code=201,
    responses=error_responses(AlreadyExists),
    dependencies=[require("project.manage", "project")],
)
async def create_project(body: CreateProjectBody, context: ContextDep, response: Response) -> Project:
    """Create a project without members."""
    response.headers["Location"] = f"{router.prefix}/{body.name}"
    return await context.store.projects.create(body.name, body.description)


@router.get(
    "/{project}",
    operation_id="getProject",
    summary="Get a project",
    responses=error_responses(NotFound),
    dependencies=[require("project.read", "project")],
)
async def get_project(project: ProjectPath, context: ContextDep) -> Project:
    """Return a project."""
    return await context.store.projects.get(project)


@router.patch(
    "/{project}",
    operation_id="patchProject",
    summary="Set a project's description",
    responses=error_responses(NotFound),
    dependencies=[require("project.configure", "project")],
)
async def patch_project(project: ProjectPath, patch: ProjectPatch, context: ContextDep) -> Project:
    """Replace a project's description."""
    return await context.store.projects.set_description(project, patch.description)


@router.delete(
    "/{project}",
    operation_id="deleteProject",
    summary="Delete a project",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("project.manage", "project")],
)
async def delete_project(project: ProjectPath, context: ContextDep) -> None:
    """Delete an empty project, with its role bindings and the history of its deleted applications."""
    await context.store.projects.delete(project)
