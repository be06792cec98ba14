"""Routes that inspect a repository without importing it."""

import asyncio

from fastapi.responses import JSONResponse
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.schemas.analysis import AnalysisDocument
from api.schemas.requests import SecretName, VariablesBody
from api.secret_scope import SecretScopeDep
from api.validation.git_sources import resolve_git_source
from api.variables import split_variables
from iarnet.analysis.json_output import analysis_to_json
from iarnet.errors import (
    AccessDenied,
    InvalidComponent,
    InvalidUrl,
    NotFound,
    NothingToRun,
    PrerequisiteMissing,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
    SourceTooLarge,
)
from iarnet.models.base import PlainText, Value
from iarnet.models.source import RemoteRefs
from iarnet.models.variables import create_placeholder_references

router = Router(prefix="/api/v1", tags=["analysis"])

_ANALYSIS_TIMEOUT_S = 300.0


class AnalysisBody(VariablesBody):
    """Repository to analyze. `ref` is a branch, tag or commit; `credential` names a stored secret."""

    url: str = Field(min_length=1, max_length=2048, examples=["https://github.com/user/shop.git"])
    ref: str = Field(default="", max_length=255, examples=["main"])
    credential: SecretName | None = Field(default=None, examples=["credentials/github"])
    subdir: PlainText = ""


class RefsBody(Value):
    """Repository whose refs to list. `credential` names a stored secret."""

    url: str = Field(min_length=1, max_length=2048, examples=["https://github.com/user/shop.git"])
    credential: SecretName | None = Field(default=None, examples=["credentials/github"])


@router.post(
    "/refs",
    operation_id="listRefs",
    summary="List a repository's branches and tags",
    responses=error_responses(
        InvalidUrl, NotFound, PrerequisiteMissing, RepositoryNotFound, AccessDenied, SourceError
    ),
    dependencies=[require("analysis.run", "node")],
)
async def list_refs(body: RefsBody, context: ContextDep, scope: SecretScopeDep) -> RemoteRefs:
    """Return the branches and tags of a repository, under the same URL and credential rules as an import."""
    git = await resolve_git_source(scope, body.url, "", body.credential)
    if context.list_refs is None:
        raise PrerequisiteMissing("This process has no access to Git.", hint="Send the request to a node.")
    return await context.list_refs(git)


@router.post(
    "/analyses",
    operation_id="analyzeRepository",
    summary="Analyze a repository",
    response_model=AnalysisDocument,
    responses=error_responses(
        *(InvalidUrl, InvalidComponent, NothingToRun, NotFound, PrerequisiteMissing),
        *(RepositoryNotFound, RefNotFound, AccessDenied, SourceTooLarge, SourceError),
    ),
    dependencies=[require("analysis.run", "node")],
)
async def analyze_repository(body: AnalysisBody, context: ContextDep, scope: SecretScopeDep) -> JSONResponse:
    """Detect a repository's components and return the analysis directly. Nothing is stored."""
    git = await resolve_git_source(scope, body.url, body.ref, body.credential, body.subdir)
    plain, secret = split_variables(body)
    variables = {**plain, **create_placeholder_references(secret)}
    try:
        async with asyncio.timeout(_ANALYSIS_TIMEOUT_S):
            return JSONResponse(analysis_to_json(await context.analyze(git, variables)))
    except TimeoutError:
        hint = f"Import the repository, which has no such timeout: `iarnet apps import {body.url}`."
        raise PrerequisiteMissing("The analysis timed out.", where=body.url, hint=hint) from None
