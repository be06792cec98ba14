"""Routes that submit, list, stop and remove tasks, and read their output."""

from collections.abc import AsyncIterator, Sequence
from typing import Annotated

from fastapi import Body, Depends, Header, Query
from fastapi.responses import StreamingResponse
from fastapi.sse import ServerSentEvent

from api.access import authorize
from api.deps import ContextDep
from api.errors import error_responses
from api.idempotency import IdempotencyKeyDep
from api.model_bindings import require_known_models
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.secret_scope import SecretScopeDep
from api.streaming.sse import sse_openapi_responses, sse_response
from api.validation.git_sources import resolve_task_source
from iarnet.errors import (
    AlreadyExists,
    Conflict,
    DependencyCycle,
    InsufficientCapacity,
    InvalidInput,
    NotFound,
    QuotaExceeded,
)
from iarnet.models.access import Principal, Resource
from iarnet.models.base import PlainText, Value
from iarnet.models.project import is_visible
from iarnet.models.task import MAX_LOG_PAGE_LINES, Task, TaskId, TaskLogLine, TaskSpec, TaskState, TaskSubmission
from iarnet.scheduling.queue.task_queue import order_queue
from iarnet.tasks.own_volume import get_volume_state, list_kept_volumes, needs_own_volume
from iarnet.tasks.service import TaskService

router = Router(prefix="/api/v1/tasks", tags=["tasks"])

_MAX_WAIT_S = 60
_READ = [require("task.read", "task")]
_MANAGE = [require("task.manage", "task")]
_EXAMPLE = {"tasks": [{"image": "busybox:stable", "command": ["echo", "hello"]}]}


class TaskList(Value):
    """List of tasks."""

    tasks: list[Task]


class TaskPage(TaskList):
    """A page of tasks. `counts` covers all pages, by state. Pass `next` as `before` to get the next page."""

    counts: dict[str, int]
    next: str | None = None


class TaskQueue(TaskList):
    """The queued tasks in the order in which they are served, followed by the blocked ones."""

    active: int
    max_concurrent: int


class TaskLog(Value):
    """Lines of a task's output, oldest first."""

    lines: list[TaskLogLine]


async def _get_task_service(context: ContextDep) -> TaskService:
    if context.tasks is None:
        raise Conflict("This process runs no tasks.", where="tasks", hint="Use the API of a node.")
    return context.tasks


TasksDep = Annotated[TaskService, Depends(_get_task_service)]


def authorize_specs(principal: Principal, specs: Sequence[TaskSpec], project: str | None = None) -> None:
    """Raise `Forbidden` unless the principal may run the specs' processes, and use their volumes and models."""
    if any(spec.type == "process" for spec in specs):
        authorize(principal, "task.run_process", Resource(kind="task", project=project))
    if any(volume.name for spec in specs for volume in spec.volumes):
        authorize(principal, "resource.bind", Resource(kind="task", project=project))
    if any(spec.models for spec in specs):
        authorize(principal, "model.call", Resource(kind="task", project=project))


async def authorize_removal(tasks: TaskService, principal: Principal, task_id: str) -> None:
    """Raise `Forbidden` if a removal could delete another user's own volume, unless the principal may read it."""
    task = await tasks.store.tasks.get(task_id)
    has_volume = list_kept_volumes(task) or get_volume_state(task).saved
    has_files = task.claim or has_volume or (needs_own_volume(task) and not task.is_finished)
    if has_files and task.actor != principal.name:
        authorize(principal, "app.exec", Resource(kind="task", name=task.id, project=task.project))


def authorize_output(principal: Principal, task: Task) -> None:
    """Raise `Forbidden` if the task is a one-off command, unless the principal could have run it."""
    if task.job and not task.job.name:
        authorize(principal, "app.exec", Resource(kind="app", name=task.job.app, project=task.project))


@router.post(
    "",
    operation_id="submitTasks",
    summary="Submit tasks",
    status_code=202,
    responses=error_responses(NotFound, AlreadyExists, InsufficientCapacity, QuotaExceeded, DependencyCycle),
    dependencies=[require("task.run", "task")],
)
async def submit_tasks(
    submission: Annotated[TaskSubmission, Body(examples=[_EXAMPLE])],
    tasks: TasksDep,
    principal: PrincipalDep,
    project: ProjectDep,
    key: IdempotencyKeyDep,
    scope: SecretScopeDep,
    context: ContextDep,
) -> TaskList:
    """Queue tasks, all or none, and return one for each element of each array. One that can never fit is refused."""
    authorize_specs(principal, submission.tasks, project)
    require_known_models(context, (model for spec in submission.tasks for model in spec.models))
    submission = TaskSubmission(tasks=tuple([await resolve_task_source(scope, spec) for spec in submission.tasks]))
    return TaskList(tasks=await tasks.submit(submission, principal.name, project, key=key))


@router.get(
    "", operation_id="listTasks", summary="List tasks", responses=error_responses(NotFound), dependencies=_READ
)
async def list_tasks(
    context: ContextDep,
    projects: VisibleProjectsDep,
    state: Annotated[tuple[TaskState, ...], Query(description="Only tasks in one of these states.")] = (),
    limit: Annotated[int, Query(ge=1, le=1000)] = 100,
    before: Annotated[TaskId | None, Query(description="Only tasks that are older than this one.")] = None,
    search: Annotated[PlainText, Query(max_length=64, description="Only tasks whose ID or name contains this.")] = "",
) -> TaskPage:
    """Return tasks, newest first."""
    store, text = context.store.tasks, search.strip().lower()
    found = await store.list_tasks(state, limit + 1, before, text, kind="task", projects=projects)
    counts = {str(name): count for name, count in (await store.count_states("task", projects)).items()}
    return TaskPage(tasks=found[:limit], counts=counts, next=found[limit - 1].id if len(found) > limit else None)


@router.get(
    "/queue",
    operation_id="getTaskQueue",
    summary="Get the queue",
    responses=error_responses(Conflict),
    dependencies=_READ,
)
async def get_task_queue(context: ContextDep, tasks: TasksDep, projects: VisibleProjectsDep) -> TaskQueue:
    """Return the tasks that wait. The `message` of each says why. `active` counts those of all projects."""
    store = context.store.tasks
    queued = (await store.list_tasks(["queued"], kind="task"))[::-1]
    blocked = (await store.list_tasks(["blocked"], kind="task", projects=projects))[::-1]
    counts = await store.count_states()
    return TaskQueue(
        tasks=[*(task for task in order_queue(queued) if is_visible(task.project, projects)), *blocked],
        active=counts.get("starting", 0) + counts.get("running", 0),
        max_concurrent=tasks.policy.max_concurrent,
    )


@router.get(
    "/{task_id}",
    operation_id="getTask",
    summary="Get a task",
    responses=error_responses(NotFound, Conflict),
    dependencies=_READ,
)
async def get_task(
    task_id: TaskId,
    tasks: TasksDep,
    wait_s: Annotated[float, Query(ge=0, le=_MAX_WAIT_S, description="Wait this long for the task to finish.")] = 0,
) -> Task:
    """Return a task with its attempts."""
    return await tasks.wait(task_id, wait_s)


@router.post(
    "/{task_id}/stop",
    operation_id="stopTask",
    summary="Stop a task",
    status_code=202,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def stop_task(task_id: TaskId, tasks: TasksDep) -> Task:
    """End a waiting task, or send a running one SIGTERM and, after its grace period, SIGKILL. It is not retried."""
    return await tasks.stop(task_id)


@router.delete(
    "/{task_id}",
    operation_id="removeTask",
    summary="Remove a task",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def remove_task(task_id: TaskId, tasks: TasksDep, principal: PrincipalDep) -> None:
    """Delete a finished task with its log, and its instance if that was retained.

    Another user's claim, or task with checkpoints, also needs `app.exec`.
    """
    await authorize_removal(tasks, principal, task_id)
    await tasks.remove(task_id)


@router.get(
    "/{task_id}/logs",
    operation_id="getTaskLogs",
    summary="Get a task's output",
    response_model=None,
    responses=sse_openapi_responses({"log": TaskLogLine, "task": Task}, json_model=TaskLog)
    | error_responses(NotFound, Conflict),
    dependencies=[require("logs.read", "task")],
)
async def get_task_logs(
    task_id: TaskId,
    context: ContextDep,
    tasks: TasksDep,
    principal: PrincipalDep,
    after: Annotated[int | None, Query(ge=0, le=2**62, description="Start after the line with this offset.")] = None,
    tail: Annotated[int | None, Query(ge=1, le=MAX_LOG_PAGE_LINES, description="Start with the last lines.")] = None,
    follow: bool = False,
    last_event_id: Annotated[str | None, Header(pattern=r"^[0-9]{1,18}$")] = None,
) -> TaskLog | StreamingResponse:
    """Return up to 10,000 lines of the retained output.

    With `follow`, stream `log` events, and a `task` event at each change of state, until the task has finished.
    The ID of a `log` event is its offset. The `Last-Event-ID` header resumes after it, in place of `after` or `tail`.
    """
    if last_event_id:
        after, tail = int(last_event_id), None
    if tail and after is not None:
        raise InvalidInput("`tail` and `after` exclude each other.", where="tail", hint="Pass only one of them.")
    authorize_output(principal, await context.store.tasks.get(task_id))
    if tail and len(last := await context.store.task_logs.read_tail(task_id, tail + 1)) > tail:
        after = last[0].offset
    if follow:
        return sse_response(_encode_events(tasks.follow(task_id, after or 0)))
    return TaskLog(lines=await context.store.task_logs.read(task_id, after or 0, MAX_LOG_PAGE_LINES))


async def _encode_events(items: AsyncIterator[TaskLogLine | Task]) -> AsyncIterator[ServerSentEvent]:
    async for item in items:
        if isinstance(item, Task):
            yield ServerSentEvent(event="task", data=item)
        else:
            yield ServerSentEvent(event="log", id=str(item.offset), data=item)
