"""The `/api/tasks` routes of the unversioned compatibility API."""

from typing import Annotated

from fastapi import Body, Query

from api.deps import ContextDep
from api.errors import error_responses
from api.idempotency import IdempotencyKeyDep
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.tasks import TasksDep, authorize_output, authorize_removal, authorize_specs
from api.schemas.compat_task import CompatTask, CompatTaskBody, CompatTaskLog, to_compat_task
from iarnet.errors import AlreadyExists, Conflict, InsufficientCapacity, NotFound, QuotaExceeded
from iarnet.models.task import MAX_LOG_PAGE_LINES, TaskId, TaskSubmission

router = Router(prefix="/api/tasks", tags=["compat"])

_MAX_TASKS = 1000
_STOP_MARGIN_S = 30.0
_READ = [require("task.read", "task")]
_MANAGE = [require("task.manage", "task")]
_EXAMPLE = {"name": "hello", "image": "busybox:stable", "command": "echo", "args": ["hello"], "memory": 64}


@router.get("", operation_id="compatListTasks", summary="List tasks", responses=error_responses(), dependencies=_READ)
async def list_tasks(context: ContextDep, projects: VisibleProjectsDep) -> list[CompatTask]:
    """Return the newest 1,000 tasks, newest first."""
    found = await context.store.tasks.list_tasks(limit=_MAX_TASKS, kind="task", projects=projects)
    return [to_compat_task(task) for task in found]


@router.post(
    "",
    operation_id="compatCreateTask",
    summary="Create a task",
    status_code=201,
    responses=error_responses(NotFound, AlreadyExists, InsufficientCapacity, QuotaExceeded),
    dependencies=[require("task.run", "task")],
)
async def create_task(
    body: Annotated[CompatTaskBody, Body(examples=[_EXAMPLE])],
    tasks: TasksDep,
    principal: PrincipalDep,
    project: ProjectDep,
    key: IdempotencyKeyDep,
) -> CompatTask:
    """Queue a task. One that can never fit is refused."""
    submission = TaskSubmission(tasks=(body.to_spec(),))
    authorize_specs(principal, submission.tasks, project)
    return to_compat_task((await tasks.submit(submission, principal.name, project, key=key))[0])


@router.get(
    "/{task_id}",
    operation_id="compatGetTask",
    summary="Get a task",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def get_task(task_id: TaskId, context: ContextDep) -> CompatTask:
    """Return a task with its status."""
    return to_compat_task(await context.store.tasks.get(task_id))


@router.delete(
    "/{task_id}",
    operation_id="compatDeleteTask",
    summary="Delete a task",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def delete_task(task_id: TaskId, tasks: TasksDep, principal: PrincipalDep) -> None:
    """Stop a task, wait for it, and delete it with its log. If it has not ended 30 s after its grace period: 409."""
    await authorize_removal(tasks, principal, task_id)
    task = await tasks.stop(task_id)
    if not (await tasks.wait(task_id, task.spec.stop_grace_period_s + _STOP_MARGIN_S)).is_finished:
        raise Conflict(f"Task {task_id} is still stopping.", where=task_id, hint="Repeat the request later.")
    await tasks.remove(task_id)


@router.post(
    "/{task_id}/stop",
    operation_id="compatStopTask",
    summary="Stop a task",
    status_code=202,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def stop_task(task_id: TaskId, tasks: TasksDep) -> CompatTask:
    """Request that a task stops, and keep its record and log."""
    return to_compat_task(await tasks.stop(task_id))


@router.get(
    "/{task_id}/logs",
    operation_id="compatGetTaskLogs",
    summary="Get a task's output",
    responses=error_responses(NotFound),
    dependencies=[require("logs.read", "task")],
)
async def get_task_logs(
    task_id: TaskId,
    context: ContextDep,
    principal: PrincipalDep,
    lines: Annotated[int, Query(ge=1, le=MAX_LOG_PAGE_LINES)] = 1000,
) -> CompatTaskLog:
    """Return the last lines of standard output and standard error, oldest first."""
    authorize_output(principal, await context.store.tasks.get(task_id))
    return CompatTaskLog(id=task_id, logs=[x.text for x in await context.store.task_logs.read_tail(task_id, lines)])
