"""Routes that manage an application's environments and previews, and promote revisions between them."""

from datetime import timedelta
from typing import Annotated

from fastapi import Path, Request, Response
from pydantic import ConfigDict, Field

from api.context import ApiContext
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import PrincipalDep, authorize_resource, require
from api.router import Router
from api.routes.apps import AppAccepted
from api.routes.gateway_updates import require_gateway
from api.runs.starter import RUN_EXAMPLE, RunAccepted
from api.schemas.requests import MAX_ID
from api.validation.resource_apps import ORDINARY_APP
from api.views.environments import EnvironmentList, EnvironmentView, load_environment_list, load_environment_view
from iarnet.apps.environments.previews import close_preview, open_preview
from iarnet.apps.environments.promotions import find_base, load_promoted_revision, require_related
from iarnet.errors import AlreadyExists, ChangeInProgress, Conflict, NotFound, PrerequisiteMissing, RefNotFound
from iarnet.models.access import Resource
from iarnet.models.app import Promotion
from iarnet.models.base import STRICT_NUMBER, AppName, StrictBoolean, Timestamp, Value
from iarnet.models.environment import (
    DATABASE_ACTIONS,
    NamePatterns,
    PreviewDatabases,
    PreviewPolicy,
    PreviewSource,
    PreviewTtl,
    preview_not_found_error,
)
from iarnet.models.workflow_io import ChangeRequest, FailurePolicy, ImportRequest
from iarnet.sources.url import validate_ref

router = Router(prefix="/api/v1/apps/{app}", tags=["environments"])

_PreviewName = Annotated[AppName, Path(description="The preview's application.", examples=["shop-pr-12"])]
_CREATION_ERRORS = (NotFound, Conflict, AlreadyExists, PrerequisiteMissing)


class CreateEnvironmentBody(Value):
    """Environment to create. `ref` defaults to that of the base application."""

    name: AppName = Field(examples=["staging"])
    ref: str | None = Field(default=None, max_length=255, examples=["develop"])
    inherit_variables: NamePatterns = Field(
        default=(), description="Plain variables to inherit, by name or pattern.", examples=[["LOG_LEVEL"]]
    )
    inherit_secrets: NamePatterns = Field(
        default=(),
        description="Secret variables and files to inherit, by name or pattern.",
        examples=[["SENTRY_DSN"]],
    )


class PromoteBody(Value):
    """The environment to promote from. `revision` defaults to the one that it runs."""

    source: AppName = Field(examples=["shop-staging"])
    revision: Annotated[int, Field(ge=1, le=MAX_ID, examples=[3]), STRICT_NUMBER] | None = None
    on_failure: FailurePolicy = "auto"
    orphan_volumes: StrictBoolean = Field(default=False, description="Confirm that data may be left behind.")


class CreatePreviewBody(Value):
    """The branch to preview. `ttl_s` defaults to that of the policy."""

    branch: str = Field(min_length=1, max_length=255, examples=["feature/search"])
    ttl_s: PreviewTtl | None = None


class PreviewPatch(Value):
    """The seconds from now until a preview is deleted."""

    ttl_s: PreviewTtl


class PreviewAccepted(AppAccepted):
    """A preview's application, and the run that deploys it."""

    model_config = ConfigDict(
        json_schema_extra={
            "examples": [RUN_EXAMPLE | {"app": "shop-br-search", "expires_at": "2026-12-27T18:00:00Z"}]
        }
    )

    expires_at: Timestamp


@router.get(
    "/environments",
    operation_id="listEnvironments",
    summary="List environments and previews",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_environments(app: AppName, context: ContextDep) -> EnvironmentList:
    """Return all environments of an application, which may be named by any of them."""
    return await load_environment_list(context, await find_base(context.store, app))


@router.post(
    "/environments",
    operation_id="createEnvironment",
    summary="Create an environment",
    status_code=202,
    responses=error_responses(*_CREATION_ERRORS),
    dependencies=[require("app.create", "app"), require("app.configure", "app")],
)
async def create_environment(
    app: AppName, body: CreateEnvironmentBody, context: ContextDep, starter: StarterDep, response: Response
) -> AppAccepted:
    """Create the application `APP-NAME`, which inherits this one's settings, and start its import.

    If the import fails, the environment is deleted again.
    """
    ref = body.ref and validate_ref(body.ref)
    created = await context.store.environments.create(
        app, body.name, ref=ref, inherit_variables=body.inherit_variables, inherit_secrets=body.inherit_secrets
    )
    git = (await context.store.apps.get(created.app)).git
    run = await starter.import_app(ImportRequest(app=created.app, git=git), git.ref)
    response.headers["Location"] = run.follow
    return AppAccepted(app=created.app, **run.model_dump())


@router.post(
    "/promote",
    operation_id="promoteEnvironment",
    summary="Promote a revision of another environment",
    status_code=202,
    responses=error_responses(NotFound, Conflict, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def promote_environment(
    app: AppName, body: PromoteBody, context: ContextDep, starter: StarterDep, response: Response
) -> RunAccepted:
    """Start deploying the commit and the images of another environment, with this one's settings and data."""
    store = context.store
    await store.apps.get(app)
    await require_related(store, body.source, app)  # first, so that nothing is revealed about other applications
    rollout = await store.rollouts.get_open(body.source)
    serving = rollout.serving_revision if rollout else (await store.apps.get(body.source)).revision
    if not (number := body.revision or serving):
        message = f"{body.source} has never been deployed successfully."
        raise Conflict(message, where=body.source, hint=f"iarnet deploy {body.source}")
    promotion = Promotion(app=body.source, revision=number)
    commit = (await load_promoted_revision(store, promotion, app)).commit
    source = await store.revisions.get_source(body.source, commit)
    if source and await store.revisions.get_source(app, commit) is None:
        await store.revisions.save_source(source.model_copy(update={"app": app}))
    options = body.model_dump(include={"on_failure", "orphan_volumes"})
    run = await starter.change(
        "DeployApp", ChangeRequest(app=app, fetch=False, commit=commit, promotion=promotion, **options)
    )
    response.headers["Location"] = run.follow
    return run


@router.get(
    "/preview-policy",
    operation_id="getPreviewPolicy",
    summary="Get the policy for previews",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_preview_policy(app: AppName, context: ContextDep) -> PreviewPolicy:
    """Return how an application's previews are created. By default, they are created only on request."""
    await context.store.apps.get(app)
    return await context.store.environments.get_policy(await find_base(context.store, app))


@router.put(
    "/preview-policy",
    operation_id="setPreviewPolicy",
    summary="Set the policy for previews",
    responses=error_responses(NotFound, Conflict, PrerequisiteMissing),
    dependencies=[require("app.create", "app"), require("app.configure", "app"), require("traffic.write", "app")],
)
async def set_preview_policy(
    app: AppName, policy: PreviewPolicy, context: ContextDep, request: Request
) -> PreviewPolicy:
    """Replace the policy. Existing previews keep their domain, their databases and their parent.

    Databases need the permissions `resource.create` and `resource.bind`, and from a backup also `backup.restore`.
    """
    await _authorize_databases(request, app, policy.databases)
    await context.store.apps.get(app)
    require_gateway(context)
    await context.store.environments.set_policy(app, policy)
    return policy


@router.post(
    "/previews",
    operation_id="createPreview",
    summary="Deploy a preview of a branch",
    status_code=202,
    responses=error_responses(*_CREATION_ERRORS, ChangeInProgress, RefNotFound),
    dependencies=[require("app.create", "app"), require("app.deploy", "app"), ORDINARY_APP],
)
async def create_preview(
    app: AppName,
    body: CreatePreviewBody,
    context: ContextDep,
    starter: StarterDep,
    request: Request,
    response: Response,
) -> PreviewAccepted:
    """Create the preview of a branch or renew its TTL, and start deploying the branch's latest commit.

    If the preview has databases, this needs the same permissions for them as setting the policy does.
    """
    environments, source = context.store.environments, PreviewSource(branch=body.branch)
    await _authorize_databases(request, app, (await environments.get_policy(app)).databases)
    for existing in await environments.list_environments(app):
        if existing.preview and existing.is_preview_of(source):
            await _authorize_databases(request, app, existing.preview.databases)
    head, now = await _resolve_branch(context, app, body.branch), context.clock()
    environment = await open_preview(context.store, app, source, head, now, actor=starter.actor, ttl_s=body.ttl_s)
    assert environment.preview is not None, "it was saved as a preview"
    run = await starter.change("DeployApp", ChangeRequest(app=environment.app, orphan_volumes=True))
    response.headers["Location"] = run.follow
    return PreviewAccepted(app=environment.app, expires_at=environment.preview.expires_at, **run.model_dump())


@router.patch(
    "/previews/{preview}",
    operation_id="patchPreview",
    summary="Set the TTL of a preview",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("app.deploy", "app")],
)
async def patch_preview(
    app: AppName, preview: _PreviewName, patch: PreviewPatch, context: ContextDep
) -> EnvironmentView:
    """Change when a preview is deleted. Nothing is deployed."""
    expires_at = context.clock() + timedelta(seconds=patch.ttl_s)
    environment = await context.store.environments.set_expiry(app, preview, expires_at)
    return await load_environment_view(context, preview, environment)


@router.delete(
    "/previews/{preview}",
    operation_id="deletePreview",
    summary="Delete a preview",
    status_code=202,
    responses=error_responses(NotFound),
    dependencies=[require("app.deploy", "app")],
)
async def delete_preview(
    app: AppName, preview: _PreviewName, context: ContextDep, principal: PrincipalDep
) -> EnvironmentView:
    """Mark a preview for deletion with its data. The deletion starts when no change of it is running."""
    environment = await context.store.environments.find(preview)
    if not (environment and environment.preview and await find_base(context.store, preview) == app):
        raise preview_not_found_error(app, preview)
    view = await load_environment_view(context, preview, environment)
    await close_preview(context.store, environment, context.clock(), actor=principal.name, reason="requested")
    return view.model_copy(update={"status": "deleting"})


async def _authorize_databases(request: Request, app: str, databases: PreviewDatabases) -> None:
    for action in DATABASE_ACTIONS[databases]:
        await authorize_resource(request, action, Resource(kind="app", name=app))


async def _resolve_branch(context: ApiContext, app: str, branch: str) -> str:
    """Return a branch's commit. Other refs are refused: `refs/pull/12/head` or a commit may be the code of a fork."""
    git = (await context.store.apps.get(app)).git
    require_gateway(context)
    validate_ref(branch)
    if head := (await context.list_refs(git)).heads.get(branch) if context.list_refs else None:
        return head
    hint = f"List the branches with `iarnet apps branches {git.url}`."
    raise RefNotFound(f"The repository has no branch {branch!r}.", where="branch", hint=hint)
