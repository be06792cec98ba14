"""Routes that bind resources to applications, and rotate their credentials."""

from contextlib import suppress
from typing import Annotated

from fastapi import APIRouter, Body, Path, Query, Request, Response

from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import PrincipalDep, authorize_resource, require
from api.runs.starter import RunAccepted
from iarnet.data.bindings.rotation import require_rotatable
from iarnet.data.bindings.status import BindingStatus, describe_binding
from iarnet.data.bindings.validation import build_binding, require_removable
from iarnet.errors import (
    AlreadyExists,
    ChangeInProgress,
    ConfirmationRequired,
    Conflict,
    InvalidComponent,
    NotFound,
    PrerequisiteMissing,
)
from iarnet.models.access import Resource
from iarnet.models.base import AppName, Value
from iarnet.models.resource_binding import BindingOptions, BindRequest, RotateRequest, UnbindRequest
from iarnet.store.base import Store

router = APIRouter(prefix="/api/v1", tags=["resources"])

_ResourceName = Annotated[AppName, Path(examples=["main"])]
_RUN_ERRORS = (NotFound, Conflict, ChangeInProgress, PrerequisiteMissing)
_EXAMPLES = [
    {"resource": "main"},
    {"resource": "main", "replaces": "postgres", "copy_data": True},
    {"resource": "uploads", "components": ["web"], "path": "/srv/uploads", "read_only": True},
]


class ResourceBindingList(Value):
    """Bindings, ordered by application and resource."""

    bindings: list[BindingStatus]


@router.get(
    "/apps/{app}/bindings",
    operation_id="listAppBindings",
    summary="List the bindings of an application",
    responses=error_responses(NotFound),
    dependencies=[require("resource.read", "app")],
)
async def list_app_bindings(app: AppName, context: ContextDep) -> ResourceBindingList:
    """Return the resources that are bound to an application, and whether each binding is in effect."""
    await context.store.apps.get(app)
    return await _load_bindings(context.store, app=app)


@router.post(
    "/apps/{app}/bindings",
    operation_id="bindResource",
    summary="Bind a resource",
    status_code=202,
    responses=error_responses(*_RUN_ERRORS, AlreadyExists, ConfirmationRequired, InvalidComponent),
    dependencies=[require("resource.bind", "app"), require("app.deploy", "app")],
)
async def bind_resource(
    app: AppName,
    body: Annotated[BindingOptions, Body(examples=_EXAMPLES)],
    request: Request,
    response: Response,
    context: ContextDep,
    starter: StarterDep,
    principal: PrincipalDep,
) -> RunAccepted:
    """Start binding a resource of the application's project. A running application is deployed again with it.

    If that fails, the binding is removed again. `copy_data` replaces the resource's data after a backup, and also
    needs the permission `resource.delete`.
    """
    project = (await context.store.apps.get(app)).project
    await authorize_resource(request, "resource.bind", Resource(kind="resource", name=body.resource))
    if body.copy_data:
        await authorize_resource(request, "resource.delete", Resource(kind="app", name=app))
    may_add = principal.is_allowed("app.add_capabilities", project)
    bind = BindRequest(**dict(body), app=app, may_add_capabilities=may_add)
    await build_binding(context.store, context.resource_catalog, bind, actor=principal.name, now=context.clock())
    return _set_location(response, await starter.start_exclusive("BindResource", bind, f"bind.{app}"))


@router.delete(
    "/apps/{app}/bindings/{bound}",
    operation_id="unbindResource",
    summary="Unbind a resource",
    status_code=202,
    responses=error_responses(*_RUN_ERRORS, ConfirmationRequired),
    dependencies=[require("resource.bind", "app"), require("app.deploy", "app")],
)
async def unbind_resource(
    app: AppName,
    bound: Annotated[AppName, Path(description="The name of the resource.", examples=["main"])],
    response: Response,
    context: ContextDep,
    starter: StarterDep,
    principal: PrincipalDep,
    restore_replaced: Annotated[
        bool, Query(description="Confirm that a replaced component runs again, with its old data.")
    ] = False,
) -> RunAccepted:
    """Start removing a binding. It stays if the application does not start without it. No data is deleted."""
    may_add = principal.is_allowed("app.add_capabilities", (await context.store.apps.get(app)).project)
    unbind = UnbindRequest(app=app, resource=bound, restore_replaced=restore_replaced, may_add_capabilities=may_add)
    await require_removable(context.store, unbind)
    return _set_location(response, await starter.start_exclusive("UnbindResource", unbind, f"bind.{app}"))


@router.get(
    "/resources/{resource}/bindings",
    operation_id="listResourceBindings",
    summary="List the bindings of a resource",
    responses=error_responses(NotFound),
    dependencies=[require("resource.read", "resource")],
)
async def list_resource_bindings(resource: _ResourceName, context: ContextDep) -> ResourceBindingList:
    """Return the applications that a resource is bound to, and whether each binding is in effect."""
    await context.store.resources.get(resource)
    return await _load_bindings(context.store, resource=resource)


@router.post(
    "/resources/{resource}/rotate",
    operation_id="rotateResourceCredentials",
    summary="Rotate the credentials of a resource",
    status_code=202,
    responses=error_responses(*_RUN_ERRORS),
    dependencies=[require("resource.rotate", "resource")],
)
async def rotate_credentials(
    resource: _ResourceName, response: Response, context: ContextDep, starter: StarterDep
) -> RunAccepted:
    """Start changing a resource's password. Its server restarts, and then each application that uses it."""
    await require_rotatable(context.store, context.resource_catalog, resource)
    rotate = RotateRequest(resource=resource)
    return _set_location(response, await starter.start_exclusive("RotateCredentials", rotate, f"rotate.{resource}"))


async def _load_bindings(store: Store, app: str | None = None, resource: str | None = None) -> ResourceBindingList:
    found = []
    for binding in await store.resource_bindings.list_bindings(app, resource):
        with suppress(NotFound):
            found.append(await describe_binding(store, binding))
    return ResourceBindingList(bindings=found)


def _set_location(response: Response, run: RunAccepted) -> RunAccepted:
    response.headers["Location"] = run.follow
    return run
