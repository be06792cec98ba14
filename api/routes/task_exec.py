"""Routes that run a command in the container of a claim or a task."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from fastapi import WebSocket
from pydantic import Field

from api.access import authorize
from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.schemas.requests import OverrideValue
from api.streaming.exec_websocket import serve_exec_session
from iarnet.errors import Conflict, NotFound, ProviderRefused, ProviderUnavailable
from iarnet.models.access import Principal, Resource
from iarnet.models.base import StrictBoolean, Value
from iarnet.models.instance import ExecResult
from iarnet.models.task import Task, TaskId
from iarnet.providers.base import ExecSession
from iarnet.providers.capabilities import require_exec
from iarnet.providers.exec_result import collect_exec_result
from iarnet.scheduling.queue.claim_lifecycle import get_phase
from iarnet.scheduling.queue.task_lifecycle import list_task_secrets
from iarnet.tasks.claim_use import ClaimUseRecorder, RecordedExecSession

router = Router(prefix="/api/v1/tasks/{task_id}", tags=["tasks"])

_EXEC = [require("task.exec", "task")]
_SHELL = ("sh", "-c", "cd 2>/dev/null; command -v bash >/dev/null && exec bash; exec sh")
_IN_HOME = ("sh", "-c", 'cd 2>/dev/null; exec "$@"', "sh")


class TaskExecBody(Value):
    """Command as an argument vector. For shell syntax, use `["sh", "-c", "…"]`."""

    command: tuple[OverrideValue, ...] = Field(min_length=1, max_length=1000, examples=[["nvidia-smi"]])


class _InteractiveBody(Value):
    """First message of the WebSocket. Without a command, it starts a shell in the home directory."""

    command: tuple[OverrideValue, ...] = Field(default=(), max_length=1000)
    reads: StrictBoolean = False
    terminal: StrictBoolean = False


@router.post(
    "/exec",
    operation_id="executeInTask",
    summary="Run a command in a claim or task",
    responses=error_responses(NotFound, Conflict, ProviderRefused, ProviderUnavailable),
    dependencies=_EXEC,
)
async def exec_in_task(
    task_id: TaskId, body: TaskExecBody, context: ContextDep, principal: PrincipalDep
) -> ExecResult:
    """Run a command in the running container and return its output and exit code when it exits. Not idempotent.

    In a claim, it starts in the home directory, unless the image has no `sh`.

    Another user's claim or task, and a job of an application, also need `app.exec`. A WebSocket on the same path
    streams input and output; see `iarnet/runtime/exec_protocol.py`.
    """
    task = await get_permitted_task(context, task_id, principal)
    redact = await _load_redactor(context, task)
    result = await collect_exec_result(await _start_session(context, task, _InteractiveBody(command=body.command)))
    return result.model_copy(update={"output": await asyncio.to_thread(redact, result.output)})


@router.websocket("/exec", dependencies=_EXEC)
async def exec_in_task_interactive(
    socket: WebSocket, task_id: TaskId, context: ContextDep, principal: PrincipalDep
) -> None:
    """Run a command interactively. Output is not redacted, because it may be data such as an SSH connection."""
    task = await get_permitted_task(context, task_id, principal)
    await serve_exec_session(socket, _InteractiveBody, lambda body: _start_session(context, task, body))


async def get_permitted_task(context: ApiContext, task_id: str, principal: Principal) -> Task:
    """Return a task whose container and files the principal may reach. Raises `NotFound` or `Forbidden`."""
    task = await context.store.tasks.get(task_id)
    if task.job or task.actor != principal.name:
        authorize(principal, "app.exec", Resource(kind="task", name=task.id, project=task.project))
    return task


async def _load_redactor(context: ApiContext, task: Task) -> Callable[[str], str]:
    if task.job:
        return await context.secrets.load_app_redactor(task.job.app)
    for name in list_task_secrets(task).values():
        if await context.secrets.get_version(name):
            await context.secrets.get(name)  # a process can redact only the secrets that it has seen
    return context.secrets.get_redactor(task.project)


async def _start_session(context: ApiContext, task: Task, body: _InteractiveBody) -> ExecSession:
    if task.state != "running" or task.kind == "allocation" or task.attempts[-1].outcome:
        raise _build_not_running_error(task)
    attempt, use = task.attempts[-1], ClaimUseRecorder(context.store.tasks, task, context.clock)
    provider = require_exec(context.providers.get(attempt.provider_id))
    await use.record()
    command = body.command or _SHELL
    if task.claim and body.command and (command[0] == "sh" or await _has_shell(context, task)):
        command = (*_IN_HOME, *command)  # Kubernetes cannot set the working directory of a command
    session = await provider.execute(attempt.instance, command, stdin=body.reads, tty=body.terminal)
    return RecordedExecSession(session, use)


async def _has_shell(context: ApiContext, task: Task) -> bool:
    attempt = task.attempts[-1]
    provider = require_exec(context.providers.get(attempt.provider_id))
    with suppress(ProviderRefused):
        session = await provider.execute(attempt.instance, ("sh", "-c", ":"), stdin=False, tty=False)
        return (await collect_exec_result(session)).exit_code == 0
    return False


def _build_not_running_error(task: Task) -> Conflict:
    if task.claim:
        hint = f"Run `iarnet claims start {task.id}`, which waits until it runs."
        if not (task.is_finished or task.is_stop_requested):
            hint = f"Wait until it runs. `iarnet claims show {task.id}` says what it waits for."
        return Conflict(f"Claim {task.id} is {get_phase(task)}.", where=task.id, hint=hint)
    hint = f"See `iarnet tasks show {task.id}`."
    return Conflict(f"The {task.kind} {task.id} has no running container.", where=task.id, hint=hint)
