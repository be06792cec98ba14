"""Routes that import an application's repository and analyze it."""

from typing import Annotated

from fastapi import Query, Response
from fastapi.responses import JSONResponse

from api.credentials import require_git_credential
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import MayConfigureDep, require
from api.router import Router
from api.runs.starter import RunAccepted
from api.schemas.analysis import AnalysisDocument
from api.schemas.requests import ImportBody, VariablesBody, build_git_source
from api.secret_scope import SecretScopeDep
from api.validation.resource_apps import ORDINARY_APP
from api.variables import convert_variables
from api.views.apps import find_latest_analysis
from api.views.configuration_masks import mask_analysis
from iarnet.analysis.json_output import analysis_to_json
from iarnet.errors import Conflict, NotFound, PrerequisiteMissing
from iarnet.models.analysis import Analysis
from iarnet.models.base import AppName
from iarnet.models.workflow_io import ChangeRequest, ImportRequest
from iarnet.secrets.base import credential_secret_name
from iarnet.store.base import Store

router = Router(prefix="/api/v1/apps/{app}", tags=["analysis"])


@router.post(
    "/import",
    operation_id="importApp",
    summary="Import the latest commit",
    status_code=202,
    responses=error_responses(NotFound, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def import_app(
    app: AppName,
    context: ContextDep,
    starter: StarterDep,
    scope: SecretScopeDep,
    response: Response,
    body: ImportBody = ImportBody(),
) -> RunAccepted:
    """Start fetching the repository, optionally with a different ref or credential."""
    git = (await context.store.apps.get(app)).git
    credential = await require_git_credential(scope, body.credential, git.url)
    if git.credential and not credential:
        scope.audit.note_credential(credential_secret_name(git.credential), git.url)
    requested = build_git_source(
        git.url,
        git.ref if body.ref is None else body.ref,
        credential or git.credential,
        git.subdir,
    )
    request = ImportRequest(
        app=app, git=requested if requested != git else None, mode="fetch-only" if body.fetch_only else "update"
    )
    run = await starter.import_app(request, requested.ref)
    response.headers["Location"] = run.follow
    return run


@router.post(
    "/analyze",
    operation_id="analyzeApp",
    summary="Analyze the imported commit",
    status_code=202,
    responses=error_responses(NotFound, Conflict, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app")],
)
async def analyze_app(
    app: AppName, context: ContextDep, starter: StarterDep, response: Response, body: VariablesBody = VariablesBody()
) -> RunAccepted:
    """Start detecting the components of the most recently imported commit. The body's variables are not stored."""
    variables = await convert_variables(context.secrets, await context.store.apps.get(app), body)
    source = await context.store.revisions.get_source(app)
    if source is None:
        raise Conflict(f"Application {app!r} has not been imported.", where=app, hint=f"iarnet deploy {app}")
    run = await starter.analyze_app(variables.add_to(ChangeRequest(app=app)).to_analyze_request(source.commit))
    response.headers["Location"] = run.follow
    return run


@router.get(
    "/analysis",
    operation_id="getAnalysis",
    summary="Get the analysis",
    response_model=AnalysisDocument,
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_analysis(
    app: AppName,
    context: ContextDep,
    may_configure: MayConfigureDep,
    variables_digest: Annotated[str, Query(pattern=r"^([0-9a-f]{16})?$")] = "",
) -> JSONResponse:
    """Return the detected components and edges, with the evidence for each fact.

    `variables_digest`, from the result of an analysis run, selects the variables of that run over the stored ones.
    Variables, commands, files and the evidence are left out without `app.configure`.
    """
    analysis = await load_latest_analysis(context.store, app, variables_digest)
    return JSONResponse(analysis_to_json(analysis if may_configure else mask_analysis(analysis)))


async def load_latest_analysis(store: Store, app: str, variables_digest: str = "") -> Analysis:
    """Return the analysis of an application's latest import. Raises `NotFound`."""
    state = await store.apps.get(app)
    if variables_digest and (source := await store.revisions.get_source(app)):
        analysis = await store.revisions.get_analysis(app, source.app_tree, variables_digest)
    else:
        analysis = await find_latest_analysis(store, state)
    if analysis is None:
        raise NotFound(f"Application {app!r} has not been analyzed.", where=app, hint=f"iarnet analyze {app}")
    return analysis
