"""Changes of an application: each is a workflow, each answer says where to follow it."""

from collections.abc import Iterable, Iterator

from fastapi import APIRouter, Response

from api.deps import Given, Start, Watch
from api.errors import refusals
from api.runs.starter import Accepted
from api.schemas.requests import (
    ChangeBody,
    ForkBody,
    RestartBody,
    RetryBody,
    RollbackBody,
    ScaleBody,
)
from api.validation.references import check_component, check_secrets, not_running
from api.views.apps import current_revision
from iarnet.analysis.corrections import check_values
from iarnet.errors import (
    ChangeInProgress,
    Conflict,
    InsufficientCapacity,
    InvalidInput,
    MissingVariable,
    NotFound,
    NothingToRun,
    PrerequisiteMissing,
)
from iarnet.models.app import App, Revision
from iarnet.models.base import AppName
from iarnet.models.plan import Plan
from iarnet.models.workflow_io import ChangeRequest, Deployment, RestartRequest
from iarnet.planning.retry import again
from iarnet.store.base import Store

router = APIRouter(prefix="/api/v1/apps/{app}", tags=["changes"])

CHANGE = refusals(NotFound, ChangeInProgress, PrerequisiteMissing)
_OF_THE_WATCH = ("heal", "recover", "migrate")
_MISTAKES = ("InvalidInput", "InvalidComponent")


@router.post(
    "/plan",
    operation_id="planApp",
    summary="What a deployment would change, without changing anything",
    responses=refusals(NotFound, NothingToRun, MissingVariable, InsufficientCapacity, PrerequisiteMissing),
)
async def plan(app: AppName, given: Given, start: Start, watch: Watch, body: ChangeBody = ChangeBody()) -> Plan:
    await given.store.apps.get(app)
    check_values(body.settings)
    await check_secrets(given.secrets, body.secrets.values())
    run = await start.plan(ChangeRequest(app=app, **body.model_dump()))
    found: Plan = await watch.result(run.workflow_id, run.run_id, Plan)
    return found


@router.post("/deploy", operation_id="deployApp", summary="Deploy", status_code=202, responses=CHANGE)
async def deploy(
    app: AppName, given: Given, start: Start, response: Response, body: ChangeBody = ChangeBody()
) -> Accepted:
    await given.store.apps.get(app)
    check_values(body.settings)
    await check_secrets(given.secrets, body.secrets.values())
    request = ChangeRequest(app=app, cause="deploy", **body.model_dump())
    return _at(response, await start.change("DeployApp", request))


@router.post("/stop", operation_id="stopApp", summary="Stop, keeping all data", status_code=202, responses=CHANGE)
async def stop(app: AppName, given: Given, start: Start, response: Response) -> Accepted:
    await given.store.apps.get(app)
    return _at(response, await start.change("StopApp", ChangeRequest(app=app, cause="stop", fetch=False)))


@router.post(
    "/start",
    operation_id="startApp",
    summary="Run again what ran last",
    status_code=202,
    responses=refusals(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
)
async def start_again(app: AppName, given: Given, start: Start, response: Response) -> Accepted:
    await _deployed(given.store, app)
    request = ChangeRequest(app=app, cause="start", fetch=False, revision=await _last_run(given.store, app))
    return _at(response, await start.change("DeployApp", request))


@router.post(
    "/retry",
    operation_id="retryApp",
    summary="Try the last change again: what is healthy stays, the rest is done",
    status_code=202,
    responses=refusals(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
)
async def retry(
    app: AppName, given: Given, start: Start, response: Response, body: RetryBody = RetryBody()
) -> Accepted:
    await given.store.apps.get(app)
    before = await _tried(given.store, app)
    if before is None:
        raise _nothing_yet(app)
    if before.cause in ("stop", "delete"):
        hint = f"{before.cause} it again, or start it: iarnet start {app}"
        raise Conflict(f"the last change of {app!r} was to {before.cause} it", where=app, hint=hint)
    request = again(before, ChangeRequest(app=app, cause="retry", **body.model_dump()))
    return _at(response, await start.change("DeployApp", request))


@router.post(
    "/fork",
    operation_id="forkApp",
    summary="Try again with one input changed, keeping the healthy rest",
    status_code=202,
    responses=CHANGE,
)
async def fork(app: AppName, given: Given, start: Start, response: Response, body: ForkBody) -> Accepted:
    await given.store.apps.get(app)
    if not body.settings and not body.secrets:
        raise InvalidInput("nothing is changed", where="settings", hint="give at least one setting or secret")
    check_values(body.settings)
    await check_secrets(given.secrets, body.secrets.values())
    before = await _tried(given.store, app) or ChangeRequest(app=app)
    request = again(before, ChangeRequest(app=app, cause="fork", fetch=False, **body.model_dump()))
    return _at(response, await start.change("DeployApp", request))


@router.post(
    "/rollback",
    operation_id="rollbackApp",
    summary="Go back to an earlier revision",
    status_code=202,
    responses=refusals(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
)
async def rollback(
    app: AppName, given: Given, start: Start, response: Response, body: RollbackBody = RollbackBody()
) -> Accepted:
    state = await given.store.apps.get(app)
    number = body.revision or await _previous(given.store, state)
    if await given.store.facts.revision(app, number) is None:
        hint = f"`iarnet status {app} --revisions` lists them"
        raise NotFound(f"{app!r} has no revision {number}", where=f"{app} r{number}", hint=hint)
    request = ChangeRequest(app=app, cause="rollback", fetch=False, revision=number, on_failure=body.on_failure)
    return _at(response, await start.change("DeployApp", request))


@router.post(
    "/scale",
    operation_id="scaleApp",
    summary="Set how many replicas components have",
    status_code=202,
    responses=refusals(NotFound, ChangeInProgress, Conflict, PrerequisiteMissing),
)
async def scale(app: AppName, given: Given, start: Start, response: Response, body: ScaleBody) -> Accepted:
    revision = await _deployed(given.store, app)
    for component in body.replicas:
        check_component(revision, component)
    settings = {f"{component}.replicas": str(n) for component, n in body.replicas.items()}
    runs = await _last_run(given.store, app)
    request = ChangeRequest(app=app, cause="scale", fetch=False, revision=runs, settings=settings)
    return _at(response, await start.change("DeployApp", request))


@router.post(
    "/restart",
    operation_id="restartApp",
    summary="Restart instances in place",
    status_code=202,
    responses=refusals(NotFound, Conflict, PrerequisiteMissing),
)
async def restart(
    app: AppName, given: Given, start: Start, response: Response, body: RestartBody = RestartBody()
) -> Accepted:
    revision = await _deployed(given.store, app)
    if body.component:
        check_component(revision, body.component)
    instances = await given.store.instances.list(app=app)
    if not any(i.state == "running" and body.component in (None, i.component) for i in instances):
        raise not_running(app, body.component or "")
    return _at(response, await start.restart(app, RestartRequest(component=body.component or "")))


@router.post(
    "/cancel",
    operation_id="cancelChange",
    summary="Cancel the change that runs; what it did is undone",
    status_code=202,
    responses=refusals(NotFound, Conflict, PrerequisiteMissing),
)
async def cancel(app: AppName, given: Given, start: Start, response: Response) -> Accepted:
    await given.store.apps.get(app)
    return _at(response, await start.cancel(app))


async def _tried(store: Store, app: str) -> ChangeRequest | None:
    """What was asked for last."""
    changes = await store.facts.deployments(app)
    if not changes:
        return None
    last = next(_counted(changes), changes[0])
    asked = await store.facts.request(last.id)
    if asked and last.cause != "migrate":
        return asked
    # A move names no revision, and older versions have kept no request.
    stays = last.revision or await _last_run(store, app)
    revision = None if last.cause in ("deploy", "retry", "fork") else stays
    return ChangeRequest(app=app, cause=last.cause, revision=revision)


def _counted(newest_first: Iterable[Deployment]) -> Iterator[Deployment]:
    """Not what the watch has mended, at once or later, nor a fork with a mistake in it."""
    mended = False
    for change in newest_first:
        by_watch = change.cause in _OF_THE_WATCH
        mended |= by_watch and change.status == "succeeded"
        mistaken = change.cause == "fork" and change.failure and change.failure.code in _MISTAKES
        if not (by_watch and mended) and not mistaken:
            yield change


async def _deployed(store: Store, app: str) -> Revision:
    revision = await current_revision(store, await store.apps.get(app))
    if revision is None:
        raise _nothing_yet(app)
    return revision


async def _last_run(store: Store, app: str) -> int | None:
    """The revision that runs, or did last; None when none ever came up, and the newest state is to be reached."""
    return (await store.apps.get(app)).revision or None


async def _previous(store: Store, app: App) -> int:
    """The last revision that a change brought to life, before the current one or before what has failed and stays."""
    changes = [d for d in await store.facts.deployments(app.name) if d.revision]
    if app.revision and changes and changes[0].status == "failed" and changes[0].revision != app.revision:
        return app.revision
    good = [d for d in changes if d.status == "succeeded"]
    current = app.revision or (good[0].revision if good else 0)
    earlier = next((d.revision for d in good if d.revision < current), None)
    if earlier is None:
        raise Conflict(
            f"{app.name!r} has no earlier revision that was deployed with success",
            where=app.name,
            hint=f"name one: `iarnet status {app.name} --revisions` lists them",
        )
    return earlier


def _nothing_yet(app: str) -> Conflict:
    hint = f"deploy it first: iarnet deploy {app}"
    return Conflict(f"{app!r} was never deployed", where=app, hint=hint)


def _at(response: Response, run: Accepted) -> Accepted:
    response.headers["Location"] = run.follow
    return run
