"""Routes that change an application. Each starts a workflow and returns a link to its progress."""

from collections.abc import Iterable, Iterator

from fastapi import Response
from pydantic import ConfigDict

from api.context import ApiContext
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.runs.starter import RUN_EXAMPLE, RunAccepted
from api.schemas.requests import (
    ChangeBody,
    RestartBody,
    RetryBody,
    RollbackBody,
    ScaleBody,
    VariablesBody,
)
from api.secret_scope import SecretScope, SecretScopeDep
from api.validation.autoscaled_components import check_not_autoscaled
from api.validation.reference_checks import check_component_exists, not_running_error, require_no_rollout
from api.validation.resource_apps import ORDINARY_APP
from api.variables import VariableOverrides, convert_variables
from api.views.apps import load_current_revision
from iarnet.analysis.overrides import validate_override_values
from iarnet.apps.rollouts.lifecycle import is_dropped_candidate
from iarnet.errors import (
    ChangeInProgress,
    Conflict,
    InsufficientCapacity,
    InvalidInput,
    MissingVariable,
    NotFound,
    NothingToRun,
    PrerequisiteMissing,
    QuotaExceeded,
    StopUnconfirmed,
    VolumeUnavailable,
)
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import App, Revision
from iarnet.models.base import AppName
from iarnet.models.deployment import Deployment
from iarnet.models.plan import Plan
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.retry_request import (
    INVALID_INPUT_CODES,
    build_retry_request,
    is_failed_deployment_held,
    trim_request_for_retry,
)
from iarnet.secrets.base import credential_secret_name
from iarnet.store.base import Store

router = Router(prefix="/api/v1/apps/{app}", tags=["changes"])

_CHANGE_ERRORS = error_responses(NotFound, ChangeInProgress, PrerequisiteMissing)
_AUTOMATIC_CAUSES = ("heal", "recover", "migrate", "rollout")


class RetryAccepted(RunAccepted):
    """A started retry. `description` says what it repeats, which is not always a deployment of the latest commit."""

    model_config = ConfigDict(
        json_schema_extra={"examples": [RUN_EXAMPLE | {"description": "Retrying deployment shop.4 (deploy)."}]}
    )

    description: str


@router.post(
    "/plan",
    operation_id="planApp",
    summary="Plan a deployment",
    responses=error_responses(
        NotFound,
        Conflict,
        NothingToRun,
        MissingVariable,
        InsufficientCapacity,
        QuotaExceeded,
        VolumeUnavailable,
        StopUnconfirmed,
        PrerequisiteMissing,
    ),
    dependencies=[require("app.deploy", "app")],
)
async def plan_app(
    app: AppName,
    context: ContextDep,
    starter: StarterDep,
    runs: RunsDep,
    scope: SecretScopeDep,
    body: ChangeBody = ChangeBody(),
) -> Plan:
    """Return the operations that a deployment would perform, without performing them."""
    request, _ = await _build_deploy_request(context, scope, app, body)
    run = await starter.plan(request)
    found: Plan = await runs.result(run.workflow_id, run.run_id, Plan)
    return found


@router.post(
    "/deploy",
    operation_id="deployApp",
    summary="Deploy",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def deploy_app(
    app: AppName,
    context: ContextDep,
    starter: StarterDep,
    scope: SecretScopeDep,
    response: Response,
    body: ChangeBody = ChangeBody(),
) -> RunAccepted:
    """Start a deployment."""
    request, variables = await _build_deploy_request(context, scope, app, body)
    async with variables.store_secrets(context.secrets):
        return _with_location(response, await starter.change("DeployApp", request))


@router.post(
    "/stop",
    operation_id="stopApp",
    summary="Stop an application",
    status_code=202,
    responses=_CHANGE_ERRORS,
    dependencies=[require("app.operate", "app")],
)
async def stop_app(
    app: AppName, context: ContextDep, starter: StarterDep, response: Response, keep_containers: bool = False
) -> RunAccepted:
    """Start removing the application's instances. Volumes are kept. `keep_containers` is as for a deployment."""
    await context.store.apps.get(app)
    request = ChangeRequest(app=app, cause="stop", fetch=False, keep_containers=keep_containers)
    return _with_location(response, await starter.change("StopApp", request))


@router.post(
    "/start",
    operation_id="startApp",
    summary="Start a stopped application",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
    dependencies=[require("app.operate", "app")],
)
async def start_app(app: AppName, context: ContextDep, starter: StarterDep, response: Response) -> RunAccepted:
    """Start deploying the revision that ran last."""
    await _require_revision(context.store, app)
    request = ChangeRequest(
        app=app, cause="start", fetch=False, revision=await _last_running_revision(context.store, app)
    )
    return _with_location(response, await starter.change("DeployApp", request))


@router.post(
    "/retry",
    operation_id="retryApp",
    summary="Retry the last deployment",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def retry_app(
    app: AppName,
    context: ContextDep,
    starter: StarterDep,
    scope: SecretScopeDep,
    response: Response,
    body: RetryBody = RetryBody(),
) -> RetryAccepted:
    """Repeat the last deployment request, optionally with different overrides. Healthy instances are kept."""
    state = await context.store.apps.get(app)
    validate_override_values(body.settings)
    await check_not_autoscaled(context.store, app, body.settings)
    body = body.model_copy(update={"secrets": await scope.require_all(body.secrets)})
    variables = await convert_variables(context.secrets, state, body)
    for component, values in body.component_secret_env.items():
        variables |= await convert_variables(context.secrets, state, VariablesBody(secret_env=values), component)
    previous = await _find_request_to_retry(context.store, app)
    # With overrides there is always something to deploy, for example after `plan` failed and suggested one.
    has_overrides = bool(body.settings or body.secrets or variables.settings or variables.secrets)
    if not has_overrides:
        _check_retryable(app, previous)
    fetch = body.fetch
    if fetch is None:
        is_promotion = bool(previous and previous.promotion)
        fetch = not (has_overrides or is_promotion) and not await _deploys_edit(context.store, previous)
    changes = ChangeRequest(
        app=app,
        cause="retry",
        fetch=fetch,
        **body.model_dump(exclude={"fetch", "component_secret_env", *VariablesBody.model_fields}),
    )
    request = build_retry_request(
        previous or ChangeRequest(app=app), variables.add_to(changes), state.settings.pending
    )
    description = await _describe_retry(context.store, request)
    async with variables.store_secrets(context.secrets):
        run = _with_location(response, await starter.change("DeployApp", request))
    return RetryAccepted(description=description, **run.model_dump())


@router.post(
    "/rollback",
    operation_id="rollbackApp",
    summary="Roll back to an earlier revision",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def roll_back_app(
    app: AppName, context: ContextDep, starter: StarterDep, response: Response, body: RollbackBody = RollbackBody()
) -> RunAccepted:
    """Start deploying an earlier revision, by default the last successful one."""
    state = await context.store.apps.get(app)
    number = body.revision or await _default_rollback_revision(context.store, state)
    if await context.store.revisions.get(app, number) is None:
        hint = f"List revisions with `iarnet deployments revisions {app}`."
        raise NotFound(f"Application {app!r} has no revision r{number}.", where=f"{app} r{number}", hint=hint)
    request = ChangeRequest(
        app=app, cause="rollback", fetch=False, revision=number, **body.model_dump(exclude={"revision"})
    )
    return _with_location(response, await starter.change("DeployApp", request))


@router.post(
    "/scale",
    operation_id="scaleApp",
    summary="Scale components",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
    dependencies=[require("app.operate", "app"), ORDINARY_APP],
)
async def scale_app(
    app: AppName, context: ContextDep, starter: StarterDep, response: Response, body: ScaleBody
) -> RunAccepted:
    """Start changing replica counts, on the current revision's commit. An autoscaled component is refused."""
    revision = await _require_revision(context.store, app)
    for component in body.replicas:
        check_component_exists(revision, component)
    settings = {f"{component}.replicas": str(n) for component, n in body.replicas.items()}
    await check_not_autoscaled(context.store, app, settings)
    current = await _last_running_revision(context.store, app)
    request = ChangeRequest(app=app, cause="scale", fetch=False, revision=current, settings=settings)
    return _with_location(response, await starter.change("DeployApp", request))


@router.post(
    "/restart",
    operation_id="restartApp",
    summary="Restart an application or component",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
    dependencies=[require("app.operate", "app")],
)
async def restart_app(
    app: AppName, context: ContextDep, starter: StarterDep, response: Response, body: RestartBody = RestartBody()
) -> RunAccepted:
    """Start replacing the instances of the running revision, without a fetch or a build. Jobs do not run again."""
    revision = await _require_revision(context.store, app)
    if body.component:
        check_component_exists(revision, body.component)
    existing = {instance.component for instance in await context.store.instances.list(app=app)}
    names = tuple(
        c.name
        for c in revision.components
        if c.kind != "job" and c.name in existing and body.component in (None, c.name)
    )
    if not names:
        raise not_running_error(app, body.component or "")
    await _check_restartable(context.store, app)
    await require_no_rollout(context.store, app, "restarted")
    request = ChangeRequest(
        app=app,
        cause="restart",
        fetch=False,
        revision=revision.number,
        components=names if body.component else (),
        restart=names,
    )
    return _with_location(response, await starter.change("DeployApp", request))


@router.post(
    "/cancel",
    operation_id="cancelChange",
    summary="Cancel the running deployment",
    status_code=202,
    responses=error_responses(NotFound, Conflict, PrerequisiteMissing),
    dependencies=[require("app.operate", "app")],
)
async def cancel_change(app: AppName, context: ContextDep, starter: StarterDep, response: Response) -> RunAccepted:
    """Cancel the change in progress and roll back its effects, or else cancel an import.

    An application whose first import is cancelled is deleted again.
    """
    await _check_cancellable(context.store, app)
    return _with_location(response, await starter.cancel(app))


async def _check_cancellable(store: Store, name: str) -> None:
    """Refuse to cancel a stop with which the node enforces a quota."""
    project = (await store.apps.get(name)).project
    latest = [(each.status, each.cause, each.actor) for each in await store.deployments.list(name, limit=1)]
    if latest == [("running", "stop", SYSTEM_ACTOR)] and (await store.quotas.get_status(project)).exceeded:
        message = f"{name} is being stopped because project {project} is over its quota."
        raise Conflict(message, where=name, hint=f"See `iarnet admin quotas show {project}`.")


async def _build_deploy_request(
    context: ApiContext, scope: SecretScope, app: str, body: ChangeBody
) -> tuple[ChangeRequest, VariableOverrides]:
    """Validate a request to deploy or plan.

    Without a fetch it keeps the running commit: after a rollback, the latest import is the commit that was undone.
    """
    state = await context.store.apps.get(app)
    validate_override_values(body.settings)
    await check_not_autoscaled(context.store, app, body.settings)
    body = body.model_copy(update={"secrets": await scope.require_all(body.secrets)})
    if body.fetch and state.git.credential:
        scope.audit.note_credential(credential_secret_name(state.git.credential), state.git.url)
    if body.fetch and body.commit:
        raise InvalidInput("A commit cannot be combined with a fetch.", where="commit", hint="Set `fetch` to false.")
    if body.fetch and state.git.is_upload and state.commit:
        # An upload has no upstream, so its edits stay until another upload replaces them.
        running = await context.store.revisions.get_source(app, state.commit)
        if running and running.edit and running.edit.base == state.git.ref:
            body = body.model_copy(update={"fetch": False})
    variables = await convert_variables(context.secrets, state, body)
    commit = "" if body.fetch else body.commit or state.commit or ""
    request = ChangeRequest(
        app=app, commit=commit, **body.model_dump(exclude={"commit", *VariablesBody.model_fields})
    )
    return variables.add_to(request), variables


async def _check_restartable(store: Store, name: str) -> None:
    """Refuse to restart a partly deployed application, because that would complete or revert its deployment."""
    app = await store.apps.get(name)
    if app.status in CHANGING_STATUSES:
        return  # refused by the lock, with a link to the change
    if not app.revision or is_failed_deployment_held(app, await store.deployments.list(name)):
        rollback = f", or revert it with `iarnet rollback {name}`" if app.revision else ""
        raise Conflict(
            f"Application {name!r} can't be restarted, because its last deployment failed and is incomplete.",
            where=name,
            hint=f"Complete it with `iarnet retry {name}`{rollback}.",
        )


def _check_retryable(app: str, previous: ChangeRequest | None) -> None:
    if previous is None:
        raise _never_deployed_error(app)
    if previous.cause in ("stop", "delete"):
        verb = "stop" if previous.cause == "stop" else "rm"
        hint = f"Run `iarnet apps {verb} {app}` again, or `iarnet apps start {app}`."
        raise Conflict(
            f"The last change to {app!r} was a {previous.cause}, which can't be retried.", where=app, hint=hint
        )


async def _find_request_to_retry(store: Store, app: str) -> ChangeRequest | None:
    """Return the request that a retry repeats, or None if the application was never deployed."""
    changes = await store.deployments.list(app, skip_autoscaling=True)
    if not changes:
        return None
    last = next(_retry_candidates(changes), changes[0])
    stored = await store.deployments.get_request(last.id)
    if stored and last.cause == "scale":  # its revision may be that of an aborted rollout
        stored = stored.model_copy(update={"revision": await _last_running_revision(store, app)})
    if stored and last.cause != "migrate":
        return trim_request_for_retry(stored, last)
    # A migration specifies no revision, and a deployment may have no stored request.
    current = last.revision or await _last_running_revision(store, app)
    revision = None if last.cause in ("deploy", "retry") else current
    return ChangeRequest(app=app, cause=last.cause, revision=revision)


async def _deploys_edit(store: Store, request: ChangeRequest | None) -> bool:
    """Return whether a request names a commit that was saved on the node, which a fetch would replace."""
    source = await store.revisions.get_source(request.app, request.commit) if request and request.commit else None
    return bool(source and source.edit)


async def _describe_retry(store: Store, request: ChangeRequest) -> str:
    """Name the deployment whose request is repeated, looking past earlier retries of it."""
    changes = _retry_candidates(await store.deployments.list(request.app, skip_autoscaling=True))
    original = next((change for change in changes if change.cause != "retry"), None)
    subject = f"deployment {original.id} ({original.cause})" if original else f"the deployment of {request.app}"
    if request.revision is None:
        return f"Retrying {subject}."
    return (
        f"Retrying {subject} with revision r{request.revision}. "
        f"To deploy the latest commit instead, run `iarnet deploy {request.app}`."
    )


def _retry_candidates(newest_first: Iterable[Deployment]) -> Iterator[Deployment]:
    """Skip automatic repairs that succeeded or were superseded by a success, and retries with invalid input."""
    repaired = False
    for change in newest_first:
        automatic = change.cause in _AUTOMATIC_CAUSES
        repaired |= automatic and change.status == "succeeded"
        invalid = change.cause == "retry" and change.failure and change.failure.code in INVALID_INPUT_CODES
        if not (automatic and repaired) and not invalid:
            yield change


async def _require_revision(store: Store, app: str) -> Revision:
    revision = await load_current_revision(store, await store.apps.get(app))
    if revision is None:
        raise _never_deployed_error(app)
    return revision


async def _last_running_revision(store: Store, app: str) -> int | None:
    """Return the current or last running revision. None means that none ever ran, so the latest applies."""
    return (await store.apps.get(app)).revision or None


async def _default_rollback_revision(store: Store, app: App) -> int:
    """Return the default rollback target.

    That is the current revision if a failed deployment is being held, otherwise the last successful revision before
    it. A revision that a restart, a migration or an autoscaler created counts as its original, and one that a
    rollout dropped counts only if it was also released at another time. During a rollout, it is the stable revision.
    """
    rollouts = await store.rollouts.list_rollouts(app.name)
    if rollouts and rollouts[0].is_open:
        return rollouts[0].stable_revision
    if app.revision and is_failed_deployment_held(app, await store.deployments.list(app.name)):
        return app.revision
    changes = await store.deployments.list(app.name, skip_autoscaling=True)
    succeeded = [d for d in changes if d.revision and d.status == "succeeded"]
    current = app.revision or (succeeded[0].revision if succeeded else 0)
    if (revision := await store.revisions.get(app.name, current)) and revision.copy_of:
        current = revision.copy_of
    released = (d for d in succeeded if not is_dropped_candidate(d, rollouts))
    earlier = next((d.revision for d in released if d.revision < current), None)
    if earlier is None:
        raise Conflict(
            f"Application {app.name!r} has no earlier successful revision.",
            where=app.name,
            hint=f"Specify a revision. List them with `iarnet deployments revisions {app.name}`.",
        )
    return earlier


def _never_deployed_error(app: str) -> Conflict:
    hint = f"iarnet deploy {app}"
    return Conflict(f"Application {app!r} has never been deployed.", where=app, hint=hint)


def _with_location(response: Response, run: RunAccepted) -> RunAccepted:
    response.headers["Location"] = run.follow
    return run
