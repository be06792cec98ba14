"""Routes that list, create, change and delete managed resources, and list their types."""

from typing import Annotated

from fastapi import Path, Query, Request, Response

from api.audit import get_request_audit
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import ProjectDep, VisibleProjectsDep, require
from api.resource_operations import ResourceOperations
from api.router import Router
from api.schemas.resources import (
    CreateResourceBody,
    ManagedResourceList,
    ManagedResourceView,
    ResourceAccepted,
    ResourceConnection,
    ResourceTypeList,
    UpdateResourceBody,
)
from api.views.managed_resources import list_type_views, load_resource_views
from api.views.resource_connections import load_connection, read_password
from iarnet.errors import (
    AlreadyExists,
    ChangeInProgress,
    ConfirmationRequired,
    Conflict,
    InsufficientCapacity,
    InvalidUrl,
    NotFound,
    PrerequisiteMissing,
    QuotaExceeded,
)
from iarnet.models.base import AppName

router = Router(prefix="/api/v1", tags=["resources"])

_ResourceName = Annotated[AppName, Path(examples=["main"])]
_CHANGE_ERRORS = (NotFound, Conflict, ChangeInProgress, PrerequisiteMissing)


@router.get(
    "/resource-types",
    operation_id="listResourceTypes",
    summary="List resource types",
    responses=error_responses(),
    dependencies=[require("node.read", "node")],
)
async def list_resource_types(context: ContextDep) -> ResourceTypeList:
    """Return the types from which this node creates resources, with their settings."""
    return ResourceTypeList(types=list_type_views(context.resource_catalog))


@router.get(
    "/resources",
    operation_id="listManagedResources",
    summary="List resources",
    responses=error_responses(NotFound),
    dependencies=[require("resource.read", "resource")],
)
async def list_resources(context: ContextDep, projects: VisibleProjectsDep) -> ManagedResourceList:
    """Return databases, stores and held capacity with their status."""
    resources = await context.store.resources.list_resources(projects)
    return ManagedResourceList(resources=await load_resource_views(context, resources))


@router.post(
    "/resources",
    operation_id="createManagedResource",
    summary="Create or register a resource",
    status_code=202,
    responses=error_responses(
        *_CHANGE_ERRORS, InvalidUrl, AlreadyExists, ConfirmationRequired, InsufficientCapacity, QuotaExceeded
    ),
    dependencies=[require("resource.create", "resource")],
)
async def create_resource(
    body: CreateResourceBody,
    context: ContextDep,
    starter: StarterDep,
    project: ProjectDep,
    request: Request,
    response: Response,
) -> ResourceAccepted:
    """Create a resource in the selected project.

    A plugin's type, a path and a private address also need `node.attach_resources`, and capacity needs `task.run`.
    """
    get_request_audit(request).target = body.id
    accepted = await ResourceOperations(context, starter).create(project, body)
    response.headers["Location"] = f"{router.prefix}/resources/{accepted.id}"
    return accepted


@router.get(
    "/resources/{resource}",
    operation_id="getManagedResource",
    summary="Get a resource",
    responses=error_responses(NotFound),
    dependencies=[require("resource.read", "resource")],
)
async def get_resource(resource: _ResourceName, context: ContextDep) -> ManagedResourceView:
    """Return a resource's settings, status and bound applications."""
    return (await load_resource_views(context, [await context.store.resources.get(resource)]))[0]


@router.get(
    "/resources/{resource}/connection",
    operation_id="getResourceConnection",
    summary="Get a resource's connection details",
    responses=error_responses(NotFound),
    dependencies=[require("resource.read", "resource")],
)
async def get_connection(resource: _ResourceName, context: ContextDep) -> ResourceConnection:
    """Return the host, port and connection string for each client. The password is masked."""
    return await load_connection(context, await context.store.resources.get(resource))


@router.post(
    "/resources/{resource}/credentials",
    operation_id="revealResourceCredentials",
    summary="Reveal a resource's password",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("app.exec", "resource")],
)
async def reveal_credentials(resource: _ResourceName, context: ContextDep) -> ResourceConnection:
    """Return the connection details with the password. The request is audited.

    It needs `app.exec`, which already allows reading the password from the server's environment.
    """
    found = await context.store.resources.get(resource)
    password = await read_password(context, found)
    return (await load_connection(context, found, password)).model_copy(update={"password": password})


@router.patch(
    "/resources/{resource}",
    operation_id="updateManagedResource",
    summary="Change a resource's settings",
    status_code=202,
    responses=error_responses(*_CHANGE_ERRORS, InsufficientCapacity),
    dependencies=[require("resource.configure", "resource")],
)
async def update_resource(
    resource: _ResourceName, body: UpdateResourceBody, context: ContextDep, starter: StarterDep
) -> ResourceAccepted:
    """Start deploying a resource with changed settings. A backup precedes a new major version."""
    return await ResourceOperations(context, starter).update(resource, body)


@router.delete(
    "/resources/{resource}",
    operation_id="deleteManagedResource",
    summary="Delete a resource",
    status_code=202,
    responses=error_responses(*_CHANGE_ERRORS),
    dependencies=[require("resource.delete", "resource")],
)
async def delete_resource(
    resource: _ResourceName,
    context: ContextDep,
    starter: StarterDep,
    keep_data: Annotated[bool, Query(description="False deletes its volumes, which needs `volume.delete`.")] = True,
) -> ResourceAccepted:
    """Delete a resource that is bound to no application. An external database or store is only forgotten."""
    return await ResourceOperations(context, starter).delete(resource, keep_data=keep_data)
