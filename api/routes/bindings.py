"""Routes that bind resources to applications, and rotate their credentials."""

from contextlib import suppress
from typing import Annotated

from fastapi import Body, Path, Query, Request, Response

from api.access import authorize
from api.context import ApiContext
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.model_bindings import find_named_model, require_known_models
from api.permissions import PrincipalDep, authorize_resource, require
from api.router import Router
from api.runs.starter import RunAccepted
from iarnet.data.bindings.rotation import require_rotatable
from iarnet.data.bindings.status import BindingStatus, describe_binding
from iarnet.data.bindings.validation import build_binding, require_removable
from iarnet.errors import (
    AlreadyExists,
    ChangeInProgress,
    ConfirmationRequired,
    Conflict,
    IarnetError,
    InvalidComponent,
    InvalidInput,
    NotFound,
    PrerequisiteMissing,
)
from iarnet.models.access import Resource
from iarnet.models.base import AppName, Value
from iarnet.models.model_binding import name_model_binding
from iarnet.models.resource_binding import BindingOptions, BindRequest, RotateRequest, UnbindRequest

router = Router(prefix="/api/v1", tags=["resources"])

_ResourceName = Annotated[AppName, Path(examples=["main"])]
_RUN_ERRORS = (NotFound, Conflict, ChangeInProgress, PrerequisiteMissing)
_MODEL_HINT = "No node serves a model of that name either: see `iarnet models ls`."
_EXAMPLES = [
    {"resource": "main"},
    {"resource": "main", "replaces": "postgres", "copy_data": True},
    {"model": "HuggingFaceTB/SmolLM2-135M-Instruct"},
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
    return await _load_bindings(context, app=app)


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
    """Start binding a model, or a resource of the project. A running application is deployed again with it.

    If that fails, the binding is removed again. `copy_data` replaces the resource's data after a backup, and also
    needs the permission `resource.delete`. A model needs `model.call`. `resource` may also name it or its server.
    """
    project = (await context.store.apps.get(app)).project
    if model := body.model or await find_named_model(context, body.resource, project):
        authorize(principal, "model.call", Resource(kind="app", name=app, project=project))
        if body.replaces or body.path or body.read_only:
            hint = "Leave out replaces, path and read_only."
            raise InvalidInput(f"{model} is a model, which has no data or files.", where=model, hint=hint)
        body = BindingOptions(model=model, components=body.components, prefix=body.prefix)
        require_known_models(context, [model])
    else:
        try:
            await authorize_resource(request, "resource.bind", Resource(kind="resource", name=body.resource))
            await context.store.resources.get(body.resource)
        except NotFound as error:
            raise NotFound(error.message, where=error.where, hint=f"{error.hint} {_MODEL_HINT}") from None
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
    bound: Annotated[AppName, Path(description="The binding's `resource`.", examples=["main"])],
    response: Response,
    context: ContextDep,
    starter: StarterDep,
    principal: PrincipalDep,
    restore_replaced: Annotated[
        bool, Query(description="Confirm that a replaced component runs again, with its old data.")
    ] = False,
) -> RunAccepted:
    """Start removing a binding. It stays if the application does not start without it. No data is deleted."""
    project = (await context.store.apps.get(app)).project
    may_add = principal.is_allowed("app.add_capabilities", project)
    stored = {each.resource for each in await context.store.resource_bindings.list_bindings(app)}
    if bound not in stored:
        is_model = name_model_binding(bound) in stored
        derived = name_model_binding(bound if is_model else await find_named_model(context, bound, project) or bound)
        bound = derived if derived in stored else bound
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
    return await _load_bindings(context, resource=resource)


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


async def _load_bindings(
    context: ApiContext, app: str | None = None, resource: str | None = None
) -> ResourceBindingList:
    found = []
    for binding in await context.store.resource_bindings.list_bindings(app, resource):
        with suppress(NotFound):
            found.append(_check_model(context, await describe_binding(context.store, binding)))
    return ResourceBindingList(bindings=found)


def _check_model(context: ApiContext, status: BindingStatus) -> BindingStatus:
    try:
        require_known_models(context, [status.model] if status.model and status.state == "active" else [])
    except IarnetError as error:
        return status.model_copy(update={"state": "pending", "message": f"{error.message} {error.hint}"})
    return status


def _set_location(response: Response, run: RunAccepted) -> RunAccepted:
    response.headers["Location"] = run.follow
    return run
