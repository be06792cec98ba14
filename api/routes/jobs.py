"""Routes that list, pause and start scheduled jobs, and run one-off commands."""

from typing import Annotated, Literal

from fastapi import Body, Depends, Query
from pydantic import Field

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.tasks import TaskList, TasksDep
from api.validation.resource_apps import require_not_upgrading
from iarnet.errors import (
    ChangeInProgress,
    Conflict,
    InsufficientCapacity,
    NotFound,
    ProviderRefused,
    QuotaExceeded,
    RunOverlap,
)
from iarnet.models.access import Principal
from iarnet.models.base import STRICT_NUMBER, AppName, ComponentName, Timestamp, Value
from iarnet.models.cron import find_next_tick
from iarnet.models.job import DEFAULT_JOB_TIMEOUT_S, MAX_JOB_TIMEOUT_S, JobArgument, JobName, JobSchedule, JobState
from iarnet.models.project import is_visible
from iarnet.models.task import Task
from iarnet.tasks.jobs.service import Job, JobService

router = Router(prefix="/api/v1", tags=["jobs"])

_OPERATE = [require("app.operate", "app")]
_START_ERRORS = error_responses(
    NotFound, Conflict, ChangeInProgress, RunOverlap, InsufficientCapacity, QuotaExceeded, ProviderRefused
)


class JobView(JobSchedule):
    """A scheduled job. `command` is empty for a caller without `app.configure`.

    Attributes:
        status: `stopped` means that its application is.
        problem: Why the latest tick could not start a run.
    """

    app: AppName
    project: str
    component: ComponentName
    status: Literal["active", "paused", "stopped"]
    next_due_at: Timestamp | None
    problem: str
    last_run: Task | None


class JobList(Value):
    """Scheduled jobs, ordered by application and name."""

    jobs: list[JobView]


class CommandBody(Value):
    """A one-off command. It replaces the image's entrypoint, and does not run in a shell. Zero means no timeout."""

    command: tuple[JobArgument, ...] = Field(min_length=1, max_length=1024)
    timeout_s: Annotated[float, Field(ge=0, le=MAX_JOB_TIMEOUT_S), STRICT_NUMBER] = DEFAULT_JOB_TIMEOUT_S


async def _get_job_service(tasks: TasksDep) -> JobService:
    return JobService(tasks)


JobsDep = Annotated[JobService, Depends(_get_job_service)]


@router.get(
    "/jobs",
    operation_id="listJobs",
    summary="List scheduled jobs",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("app.read", "app")],
)
async def list_jobs(
    context: ContextDep,
    jobs: JobsDep,
    principal: PrincipalDep,
    projects: VisibleProjectsDep,
    app: AppName | None = None,
) -> JobList:
    """Return the jobs that the running revisions declare, for all applications or for one."""
    apps = [x for x in await context.store.apps.list() if is_visible(x.project, projects) and app in (None, x.name)]
    states = {(each.app, each.name): each for each in await context.store.jobs.list_states(app)}
    found = [job for each in apps for job in await jobs.list_jobs(each)]
    return JobList(
        jobs=[await _describe(context, principal, j, states.get((j.app.name, j.schedule.name))) for j in found]
    )


@router.get(
    "/apps/{app}/job-runs",
    operation_id="listJobRuns",
    summary="List the runs of jobs",
    responses=error_responses(NotFound),
    dependencies=[require("task.read", "app")],
)
async def list_job_runs(
    app: AppName,
    context: ContextDep,
    job: Annotated[JobName | None, Query(description="Only the runs of this scheduled job.")] = None,
    limit: Annotated[int, Query(ge=1, le=1000)] = 50,
) -> TaskList:
    """Return the runs of scheduled jobs and one-off commands, newest first. The routes for tasks apply to each."""
    await context.store.apps.get(app)
    return TaskList(tasks=await context.store.jobs.list_runs(app, job, limit=limit))


@router.post(
    "/apps/{app}/jobs/{job}/trigger",
    operation_id="triggerJob",
    summary="Run a scheduled job now",
    status_code=202,
    responses=_START_ERRORS,
    dependencies=_OPERATE,
)
async def trigger_job(app: AppName, job: JobName, jobs: JobsDep, principal: PrincipalDep) -> Task:
    """Queue a run, even of a paused job. Unless the job allows overlaps, its earlier runs must have finished."""
    return await jobs.trigger(await jobs.get_job(app, job), principal.name)


@router.post(
    "/apps/{app}/jobs/{job}/pause",
    operation_id="pauseJob",
    summary="Pause a scheduled job",
    responses=error_responses(NotFound, Conflict),
    dependencies=_OPERATE,
)
async def pause_job(
    app: AppName, job: JobName, context: ContextDep, jobs: JobsDep, principal: PrincipalDep
) -> JobView:
    """Start no more runs until the job is resumed, also after a deployment. A run that has started continues."""
    found = await jobs.get_job(app, job)
    return await _describe(context, principal, found, await jobs.set_paused(found, principal.name, is_paused=True))


@router.post(
    "/apps/{app}/jobs/{job}/resume",
    operation_id="resumeJob",
    summary="Resume a scheduled job",
    responses=error_responses(NotFound, Conflict),
    dependencies=_OPERATE,
)
async def resume_job(
    app: AppName, job: JobName, context: ContextDep, jobs: JobsDep, principal: PrincipalDep
) -> JobView:
    """Continue with the next tick. The ticks during the pause do not run."""
    found = await jobs.get_job(app, job)
    return await _describe(context, principal, found, await jobs.set_paused(found, principal.name, is_paused=False))


@router.post(
    "/apps/{app}/components/{component}/run",
    operation_id="runCommand",
    summary="Run a command in a new container",
    status_code=202,
    responses=_START_ERRORS,
    dependencies=[require("app.exec", "app")],
)
async def run_command(
    app: AppName,
    component: ComponentName,
    body: Annotated[CommandBody, Body(examples=[{"command": ["python", "manage.py", "migrate"]}])],
    context: ContextDep,
    jobs: JobsDep,
    principal: PrincipalDep,
) -> Task:
    """Queue a task with the component's image, variables, secrets, volumes and network. Not idempotent."""
    await require_not_upgrading(context.store, app)
    return await jobs.run_command(app, component, body.command, timeout_s=body.timeout_s, actor=principal.name)


async def _describe(context: ApiContext, principal: Principal, job: Job, state: JobState | None) -> JobView:
    schedule, is_active = job.schedule, bool(job.get_timetable(state))
    if not principal.is_allowed("app.configure", job.app.project):
        schedule = schedule.model_copy(update={"command": ()})
    return JobView(
        **dict(schedule),
        app=job.app.name,
        project=job.app.project,
        component=job.component,
        status="active" if is_active else "paused" if state and state.is_paused else "stopped",
        next_due_at=find_next_tick(schedule.cron, schedule.timezone, context.clock()) if is_active else None,
        problem=state.problem if state else "",
        last_run=next(iter(await context.store.jobs.list_runs(job.app.name, schedule.name, limit=1)), None),
    )
