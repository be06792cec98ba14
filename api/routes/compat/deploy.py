"""The `/api/applications` and `/api/deploy` routes of the unversioned compatibility API."""

from typing import Literal

from fastapi import Request, Response

from api.audit import get_request_audit
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import AccessDep, PrincipalDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.changes import deploy_app, start_app
from api.runs.starter import RunAccepted
from api.schemas.compat_application import Application, to_application
from api.secret_scope import SecretScope
from api.validation.resource_apps import require_ordinary_app
from api.views.app_list import list_ordinary_apps
from api.views.apps import AppRecords, load_app_records, load_records_of_apps
from iarnet.errors import ChangeInProgress, NotFound, PrerequisiteMissing
from iarnet.models.access import Principal
from iarnet.models.base import AppName, Value

router = Router(prefix="/api", tags=["compat"])


class CompatDeployBody(Value):
    """The application to run."""

    id: AppName


class CompatDeployAccepted(RunAccepted):
    """A started deployment."""

    id: AppName
    status: Literal["deploying"] = "deploying"


@router.get(
    "/applications",
    operation_id="compatApplications",
    summary="List applications",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_applications(
    context: ContextDep, principal: PrincipalDep, projects: VisibleProjectsDep
) -> list[Application]:
    """Return every application with its configuration and status."""
    apps = await list_ordinary_apps(context.store, projects)
    return [_describe(each, principal) for each in await load_records_of_apps(context.store, apps)]


@router.get(
    "/applications/{app}",
    operation_id="compatApplication",
    summary="Get an application",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_application(app: AppName, context: ContextDep, principal: PrincipalDep) -> Application:
    """Return an application's configuration and status."""
    return _describe(await load_app_records(context.store, await context.store.apps.get(app)), principal)


@router.post(
    "/deploy",
    operation_id="compatDeploy",
    summary="Run an application",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app")],
)
async def run_application(
    body: CompatDeployBody,
    context: ContextDep,
    access: AccessDep,
    principal: PrincipalDep,
    starter: StarterDep,
    request: Request,
    response: Response,
) -> CompatDeployAccepted:
    """Start a stopped application at its last revision, or deploy the latest commit of any other."""
    await access.authorize("app", body.id)
    app = await context.store.apps.get(body.id)
    if app.status == "stopped" and app.revision:
        run = await start_app(app.name, context, starter, response)
    else:
        await require_ordinary_app(context.store, app.name)
        scope = SecretScope(context, principal, app.project, get_request_audit(request))
        run = await deploy_app(app.name, context, starter, scope, response)
    return CompatDeployAccepted(id=app.name, **run.model_dump())


def _describe(records: AppRecords, principal: Principal) -> Application:
    application = to_application(records)
    if principal.is_allowed("app.configure", records.app.project):
        return application
    return application.model_copy(update={"command": None, "env": {}, "healthCheck": None})
