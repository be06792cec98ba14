"""Routes that list, create, describe and delete applications."""

from typing import Annotated

from fastapi import Query, Request, Response
from pydantic import ConfigDict

from api.context import ApiContext
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import PrincipalDep, VisibleProjectsDep, authorize_resource, require
from api.router import Router
from api.runs.starter import RUN_EXAMPLE, RunAccepted, WorkflowStarter
from api.schemas.requests import MAX_ID, AppPatch, CreateAppBody, derive_name
from api.secret_scope import SecretScopeDep
from api.validation.git_sources import resolve_git_source
from api.validation.resource_apps import require_ordinary_app
from api.views.app_list import AppList, AppOrder, load_app_list
from api.views.apps import AppView, ComponentView, load_app_view
from api.views.network_apps import load_network_apps, require_not_deployed_elsewhere
from api.views.traffic_stats import add_traffic_stats, fetch_component_traffic, load_app_view_with_traffic
from iarnet.errors import (
    AlreadyExists,
    ChangeInProgress,
    Conflict,
    InvalidUrl,
    NotFound,
    PrerequisiteMissing,
)
from iarnet.models.access import Principal, Resource
from iarnet.models.app import App, AppStatus
from iarnet.models.base import AppName, PlainText, Value
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ChangeRequest, ImportRequest
from iarnet.runtime import fault_injection
from iarnet.store.base import Store

router = Router(prefix="/api/v1/apps", tags=["applications"])


class AppAccepted(RunAccepted):
    """A created application and its import run. If the import fails, a new application is deleted again."""

    model_config = ConfigDict(json_schema_extra={"examples": [RUN_EXAMPLE | {"app": "shop"}]})

    app: AppName


class ComponentList(Value):
    """List of an application's components."""

    components: tuple[ComponentView, ...]


@router.get(
    "",
    operation_id="listApps",
    summary="List applications",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_apps(
    context: ContextDep,
    principal: PrincipalDep,
    projects: VisibleProjectsDep,
    *,
    search: Annotated[PlainText, Query(description="Words in the name, title, description, URL or ref.")] = "",
    status: Annotated[list[AppStatus], Query(description="Repeat it to match any of several.")] = [],  # noqa: B006
    order: Annotated[AppOrder, Query(description="`updated` puts the most recently changed first.")] = "name",
    offset: Annotated[int, Query(ge=0, le=MAX_ID)] = 0,
    limit: Annotated[int, Query(ge=1, le=MAX_ID)] = MAX_ID,
) -> AppList:
    """Return the matching applications with their recent traffic, and the number in each status.

    The applications that run resources are left out. On an admin node, its administrators also get the
    applications of other controllers, and requests that name one of those are forwarded to its controller.
    """
    traffic = await fetch_component_traffic(context.gateway)
    others = await load_network_apps(context.store, context.forwarding, principal)
    page = await load_app_list(
        context.store,
        projects,
        search=search,
        statuses=status,
        order=order,
        offset=offset,
        limit=limit,
        others=others,
    )
    apps = [view if view.controller else add_traffic_stats(view, traffic) for view in page.apps]
    return page.model_copy(update={"apps": apps})


@router.post(
    "",
    operation_id="createApp",
    summary="Create an application",
    status_code=202,
    responses=error_responses(InvalidUrl, NotFound, AlreadyExists, PrerequisiteMissing),
    dependencies=[require("app.create", "app")],
)
async def create_app(
    body: CreateAppBody, context: ContextDep, scope: SecretScopeDep, starter: StarterDep, response: Response
) -> AppAccepted:
    """Create an application from a Git repository or an upload in the selected project, and start its import."""
    git = await resolve_git_source(scope, body.url, body.ref, body.credential, body.subdir)
    name = body.name or derive_name("", body.url)
    app, run = await create_and_import_app(
        context,
        starter,
        name,
        git,
        body.title,
        principal=scope.principal,
        project=scope.project,
        description=body.description,
        replace=body.replace,
    )
    response.headers["Location"] = run.follow
    return AppAccepted(app=app.name, **run.model_dump())


@router.get(
    "/{app}",
    operation_id="getApp",
    summary="Get an application",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_app(app: AppName, context: ContextDep) -> AppView:
    """Return an application's status, components, addresses and latest deployment."""
    return await load_app_view_with_traffic(context, app)


@router.patch(
    "/{app}",
    operation_id="patchApp",
    summary="Set the title and description",
    responses=error_responses(NotFound),
    dependencies=[require("app.configure", "app")],
)
async def patch_app(app: AppName, patch: AppPatch, context: ContextDep) -> AppView:
    """Set an application's title and description. Nothing is deployed."""
    await context.store.apps.set_description(app, title=patch.title, description=patch.description)
    return await load_app_view(context, app)


@router.delete(
    "/{app}",
    operation_id="deleteApp",
    summary="Delete an application",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.delete", "app")],
)
async def delete_app(
    app: AppName,
    context: ContextDep,
    starter: StarterDep,
    request: Request,
    response: Response,
    keep_data: bool = True,
    keep_containers: bool = False,
) -> RunAccepted:
    """Start deleting an application. With `keep_data=false`, delete its volumes too."""
    if not keep_data:
        await authorize_resource(request, "volume.delete", Resource(kind="app", name=app))
    run = await start_app_deletion(context.store, starter, app, keep_data, keep_containers=keep_containers)
    response.headers["Location"] = run.follow
    return run


@router.post(
    "/{app}/discard",
    operation_id="discardApp",
    summary="Discard an imported application",
    status_code=202,
    responses=error_responses(NotFound, Conflict, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.discard", "app")],
)
async def discard_app(
    app: AppName, context: ContextDep, starter: StarterDep, request: Request, response: Response
) -> RunAccepted:
    """Start deleting an application that has never been deployed successfully and has no instances.

    Its volumes are kept. If it has firewall rules or domains, the caller must be allowed to remove those.
    """
    store, resource = context.store, Resource(kind="app", name=app)
    if (await store.apps.get(app)).revision or await store.ledger.list_leases(app=app):
        raise Conflict(
            f"{app} has been deployed, so it cannot be discarded.",
            where=app,
            hint=f"Run `iarnet apps rm {app}`, which needs the role operator.",
        )
    if await store.firewall.list_rules(app) or await store.firewall.list_rules(source_app=app):
        await authorize_resource(request, "firewall.write", resource)
    if await store.domains.list(app):
        await authorize_resource(request, "traffic.write", resource)
    run = await start_app_deletion(store, starter, app, keep_data=True)
    response.headers["Location"] = run.follow
    return run


@router.get(
    "/{app}/components",
    operation_id="listComponents",
    summary="List components",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_components(app: AppName, context: ContextDep) -> ComponentList:
    """Return an application's components and their instances."""
    return ComponentList(components=(await load_app_view_with_traffic(context, app)).components)


async def create_and_import_app(
    context: ApiContext,
    starter: WorkflowStarter,
    name: str,
    git: GitSource,
    title: str,
    *,
    principal: Principal,
    project: str,
    description: str = "",
    replace: bool = False,
) -> tuple[App, RunAccepted]:
    """Store an application, then start its import.

    If the node crashes in between, the startup sweep starts the missing run. With `replace`, an uploaded
    application of the project may get another source. Any other has triggers and previews that need its repository.
    """
    store = context.store
    try:
        app = await store.apps.get(name)
    except NotFound:
        require_not_deployed_elsewhere(context.forwarding, principal, name, git)
    else:
        if replace and app.project == project and app.git.is_upload and app.git.url != git.url:
            return app, await starter.import_app(ImportRequest(app=name, git=git, mode="replace"), git.ref)
    take_from = principal.list_projects("app.delete")
    app = await store.apps.create(name, git, title, description, project=project, take_from=take_from)
    fault_injection.crash_if_fault_armed("app.created")
    return app, await starter.import_app(ImportRequest(app=app.name, git=git), git.ref)


async def start_app_deletion(
    store: Store, starter: WorkflowStarter, name: str, keep_data: bool, *, keep_containers: bool = False
) -> RunAccepted:
    """Start the `DeleteApp` workflow. Raises `NotFound`, `ChangeInProgress`, or `Conflict` for a resource."""
    await require_ordinary_app(store, name)
    app = await store.apps.get(name)
    return await starter.change(
        "DeleteApp",
        ChangeRequest(
            app=app.name, cause="delete", fetch=False, keep_data=keep_data, keep_containers=keep_containers
        ),
    )
