"""Routes that take over the applications of lost controllers."""

from typing import Annotated

from fastapi import Depends, Path
from pydantic import ConfigDict

from api.context import require_leader
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import SelectedProjectDep, get_project, require
from api.router import Router
from iarnet.errors import AlreadyExists, Conflict, NotFound, PrerequisiteMissing, StoreUnavailable
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.models.base import AppName, PlainText, Value
from iarnet.models.control import AdoptableApp, AdoptRequest, AdoptResult

router = Router(prefix="/api/v1/adoptions", tags=["network"])


class AdoptableAppList(Value):
    """List of other controllers' applications."""

    apps: list[AdoptableApp]


class AdoptBody(Value):
    """Options of an adoption. `origin`, a node's name or ID, selects among applications with the same name."""

    model_config = ConfigDict(json_schema_extra={"examples": [{}, {"origin": "rack"}]})

    origin: PlainText = ""


async def _get_adoption(context: ContextDep) -> AdoptionService:
    return require_leader(context.adoption)


@router.get(
    "",
    operation_id="listAdoptableApps",
    summary="List the applications of other controllers",
    responses=error_responses(Conflict),
    dependencies=[require("app.adopt", "app")],
)
async def list_adoptable_apps(adoption: Annotated[AdoptionService, Depends(_get_adoption)]) -> AdoptableAppList:
    """Ask the running members which applications they hold, and tell what an adoption of each would lose."""
    return AdoptableAppList(apps=await adoption.list_apps())


@router.post(
    "/{app}",
    operation_id="adoptApp",
    summary="Adopt an application",
    responses=error_responses(NotFound, Conflict, AlreadyExists, PrerequisiteMissing, StoreUnavailable),
    dependencies=[require("app.adopt", "app"), Depends(_get_adoption), Depends(get_project)],
)
async def adopt_app(
    app: Annotated[AppName, Path()],
    context: ContextDep,
    starter: StarterDep,
    runs: RunsDep,
    project: SelectedProjectDep,
    body: AdoptBody = AdoptBody(),
) -> AdoptResult:
    """Make this admin node the controller of an application whose controller is lost. It can be repeated.

    It joins the project that has its name, or else the selected one, or else the one that it had if this node trusts
    that controller. Its bound resources are adopted first. Healing continues in the background. The response names
    what was not carried over.
    """
    run = await starter.adopt(AdoptRequest(app=app, node=context.node, origin=body.origin, project=project))
    result: AdoptResult = await runs.result(run.workflow_id, run.run_id, AdoptResult)
    return result
