"""The `tasks` commands."""

import re
import shlex
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Annotated

import typer

from iarnet.cli.arguments import DetachOption, YesOption, confirm_action
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_client import TaskClient, TaskEvent
from iarnet.cli.task_download import save_outputs
from iarnet.cli.task_output import TaskPrinter, compute_start_offset, format_ports, format_task_label
from iarnet.cli.task_run import (
    DetachTasksOption,
    IdempotencyKeyOption,
    OutputOption,
    exit_with_result,
    prepare_output,
    reserve_exit_codes,
    run_attached,
    submit_detached,
)
from iarnet.errors import InvalidInput
from iarnet.models.own_volume import OwnVolume
from iarnet.models.quantity import format_bandwidth, format_milli_units, format_size, format_uptime
from iarnet.models.resources import Resources
from iarnet.models.task import MAX_LOG_PAGE_LINES, Task, TaskAttempt, TaskSpec
from iarnet.models.workload import TASK_APP

_WORKLOAD_WIDTH = 40

TaskArgument = Annotated[str, typer.Argument(metavar="ID", help="Task ID.", show_default=False)]
_TasksArgument = Annotated[list[str], typer.Argument(metavar="ID...", help="Task IDs.", show_default=False)]


def list_tasks(
    ctx: typer.Context,
    states: Annotated[
        list[str] | None, typer.Option("--state", metavar="STATE", help="Only tasks in this state. Repeatable.")
    ] = None,
    limit: Annotated[int, typer.Option(metavar="N", help="The most tasks to list.", min=1, max=1000)] = 50,
    before: Annotated[str | None, typer.Option(metavar="ID", help="Only tasks that are older than this one.")] = None,
    search: Annotated[
        str | None, typer.Option(metavar="TEXT", help="Only tasks whose ID or name contains it.")
    ] = None,
) -> None:
    """List tasks, newest first."""
    session = get_session(ctx)
    found = session.client.get("tasks", state=states or None, limit=limit, before=before, search=search)
    if session.output.json or not found["tasks"]:
        return session.output.print_result(found, "No tasks.")
    columns = ("id", "name", "type", "state", "exit code", "provider", "submitted", "runs")
    projects = [task["project"] for task in found["tasks"]]
    session.output.print_project_table(columns, map(_format_row, _parse_tasks(found)), projects)
    if found["next"]:
        session.output.print_note(f"There are older tasks. Add `--before {found['next']}` to list them.")
    return None


def show_task(ctx: typer.Context, task_id: TaskArgument) -> None:
    """Show a task's state, limits and attempts."""
    session = get_session(ctx)
    task = fetch_task(session, task_id)
    facts = (f"{label + ':':<12}{to_single_line(text)}" for label, text in _list_facts(task) if text)
    session.output.print_result(task, "\n".join(facts))
    if task.attempts and not session.output.json:
        session.output.out.print()
        columns = ("attempt", "provider", "started", "duration", "outcome", "exit code", "error")
        session.output.print_table(columns, map(_format_attempt, task.attempts))


def show_task_logs(
    ctx: typer.Context,
    task_id: TaskArgument,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Stream output until the task ends.")] = False,
    tail: Annotated[
        int | None,
        typer.Option("--tail", "-n", metavar="N", help="Start with the last N lines.", min=1, max=MAX_LOG_PAGE_LINES),
    ] = None,
) -> None:
    """Show a task's output.

    With --json, print one JSON object per line. Ctrl-C does not stop the task.
    """
    session = get_session(ctx)
    task = fetch_task(session, task_id)
    last = session.client.get("tasks", task.id, "logs", tail=tail)["lines"] if tail else []
    after = compute_start_offset(last[0]) if last else 0
    printer = TaskPrinter(session.output, [task], after)
    for event in TaskClient(session).follow([task.id], after) if follow else _read_log(session, task.id, after):
        printer.print_event(event)


def show_queue(ctx: typer.Context) -> None:
    """List the waiting tasks in order, and why they wait."""
    session = get_session(ctx)
    found = session.client.get("tasks", "queue")
    summary = f"{found['active']} of at most {found['max_concurrent']} tasks are active."
    if session.output.json or not found["tasks"]:
        return session.output.print_result(found, f"No task is waiting. {summary}")
    rows = (
        (task.id, _format_name(task), task.state, task.spec.priority, format_limits(task.spec), task.message)
        for task in _parse_tasks(found)
    )
    projects = [task["project"] for task in found["tasks"]]
    session.output.print_project_table(("id", "name", "state", "priority", "needs", "reason"), rows, projects)
    return session.output.print_note(summary)


def submit_tasks(
    ctx: typer.Context,
    file: Annotated[str, typer.Argument(metavar="FILE", help="Task file (- for stdin).", show_default=False)],
    output: OutputOption = None,
    idempotency_key: IdempotencyKeyOption = None,
    detach: DetachTasksOption = False,
) -> None:
    """Run the tasks of a YAML file.

    All of them are accepted, or none. Output, Ctrl-C and exit codes are as for `iarnet run`.
    """
    # Imported lazily: only this path needs the YAML parser.
    from iarnet.cli.task_file import read_task_file

    session = get_session(ctx)
    with reserve_exit_codes(session):
        specs = read_task_file(session, file, None if detach else output)
        # Optional key: a task file may omit `outputs`.
        if output is not None and not any(spec.get("outputs") for spec in specs):
            raise InvalidInput("No task keeps outputs.", where="--output", hint="Set `outputs: true` on a task.")
        directory = prepare_output(session, output, detach=detach)
        if detach:
            submit_detached(session, specs, idempotency_key)
            return
        tasks = run_attached(session, specs, idempotency_key)
        if directory:
            save_outputs(session, tasks, directory, by_name=True)
        exit_with_result(session, tasks)


def wait_for_tasks(ctx: typer.Context, task_ids: _TasksArgument) -> None:
    """Wait for tasks to finish.

    Exit codes are as for `iarnet run`. Ctrl-C does not stop the tasks.
    """
    session = get_session(ctx)
    with reserve_exit_codes(session):
        exit_with_result(session, _wait_and_print(session, [fetch_task(session, each) for each in task_ids]))


def stop_tasks(ctx: typer.Context, task_ids: _TasksArgument, detach: DetachOption = False) -> None:
    """Stop tasks, and wait until they have ended.

    A running task gets SIGTERM, and SIGKILL after its grace period. It is not retried.
    """
    session = get_session(ctx)
    known = [fetch_task(session, each) for each in task_ids]
    tasks = _parse_tasks(schemas.TaskList(tasks=[session.client.post("tasks", task.id, "stop") for task in known]))
    if detach:
        _print_states(session, tasks)
    else:
        _wait_and_print(session, tasks)


def remove_tasks(ctx: typer.Context, task_ids: _TasksArgument, yes: YesOption = False) -> None:
    """Delete finished tasks with their output."""
    session = get_session(ctx)
    ids = [fetch_task(session, each).id for each in dict.fromkeys(task_ids)]
    confirm_action(session, f"Delete {', '.join(ids)} with all output?", yes=yes)
    for task_id in ids:
        session.client.delete("tasks", task_id)
        if not session.output.json:
            session.output.print_text(f"Deleted task {task_id}.")
    session.output.print_result({"ids": ids, "removed": True})


def fetch_task(session: CliSession, task_id: str) -> Task:
    """Return a task. Raises `InvalidInput` for a malformed ID, or the node's error."""
    if not re.fullmatch("[a-z0-9]{1,32}", task_id) or task_id == "queue":
        raise InvalidInput(f"Invalid task ID `{task_id}`.", where="ID", hint="List tasks with `iarnet tasks ls`.")
    return Task.model_validate(session.client.get("tasks", task_id), extra="ignore")


def format_workload(spec: TaskSpec, width: int | None = _WORKLOAD_WIDTH) -> str:
    """Return a spec's image or source and its command as one line of at most `width` characters."""
    origin = spec.source.url if spec.source else spec.image
    text = to_single_line(shlex.join((origin, *spec.command) if origin else spec.command))
    return text if width is None or len(text) <= width else f"{text[: width - 3]}..."


def list_volume_facts(
    spec: TaskSpec, volume: OwnVolume | None, attempts: Sequence[TaskAttempt]
) -> Iterator[tuple[str, str]]:
    """Yield the labeled lines about the own volume of a task or a claim, and about its copies."""
    yield "Own files", f"on {volume.current.provider_id}" if volume and volume.current else ""
    for each in volume.abandoned if volume else ():
        command = f"iarnet volumes cp {TASK_APP}/{each.key}: DIRECTORY"
        yield (
            "Old files",
            f"on {each.provider_id}, possibly with newer changes. Once it is reachable, run `{command}`.",
        )
    yield "Last start", attempts[-1].volume_note if attempts else ""
    if volume and spec.checkpoint_target:
        newest = _format_time(volume.checkpoints[-1].time) if volume.checkpoints else "none yet"
        yield "Last copy", f"{newest}, in {spec.checkpoint_target}. {volume.copy_problem}".strip()
    elif volume:
        yield "Problem", volume.copy_problem


def _parse_tasks(found: schemas.TaskList | schemas.TaskPage | schemas.TaskQueue) -> list[Task]:
    return [Task.model_validate(task, extra="ignore") for task in found["tasks"]]


def _read_log(session: CliSession, task_id: str, after: int) -> Iterator[TaskEvent]:
    while True:
        lines = session.client.get("tasks", task_id, "logs", after=after)["lines"]
        yield from (TaskEvent(task_id, "log", line) for line in lines)
        if len(lines) < MAX_LOG_PAGE_LINES:
            return
        after = lines[-1]["offset"]


def _wait_and_print(session: CliSession, tasks: list[Task]) -> list[Task]:
    client = TaskClient(session)
    finished = [task if task.is_finished else client.wait(task.id) for task in tasks]
    _print_states(session, finished)
    return finished


def _print_states(session: CliSession, tasks: list[Task]) -> None:
    session.output.print_result({"tasks": tasks}, "\n".join(f"{task.id} {task.state}" for task in tasks))


def _format_row(task: Task) -> tuple[object, ...]:
    return (
        *(task.id, _format_name(task), task.spec.type, colorize_status(task.state)),
        "" if task.exit_code is None else task.exit_code,
        task.attempts[-1].provider_id if task.attempts else "",
        _format_time(task.created_at),
        format_workload(task.spec),
    )


def _list_facts(task: Task) -> Iterator[tuple[str, str]]:
    spec = task.spec
    yield from (("ID", task.id), ("Name", _format_name(task)), ("State", task.state), ("Reason", task.message))
    if task.error:
        yield from (("Error", f"{task.error.message}  [{task.error.code}]"), ("Hint", task.error.hint))
    yield "Exit code", "" if task.exit_code is None else str(task.exit_code)
    if job := task.job:
        yield "Job", f"{job.name or 'one-off command'} of {job.app}/{job.component}"
    yield from (("Type", spec.type), ("Runs", format_workload(spec, None)), ("Limits", format_limits(spec)))
    yield "Commit", task.build.commit if task.build and not (spec.source and spec.source.is_upload) else ""
    yield "Ports", format_ports(task)
    yield "Volumes", ", ".join(each.describe() for each in spec.volumes)
    yield "Timeout", f"{spec.timeout_s:g}s" if spec.timeout_s else "none"
    yield from (("Retries", str(spec.retries)), ("Priority", str(spec.priority)))
    yield from (("Preemptible", "" if spec.preemptible else "no"), ("Gang", ", ".join(task.gang)))
    yield "Failover", "" if spec.failover else "no"
    yield from list_volume_facts(spec, None if task.state == "succeeded" else task.own_volume, task.attempts)
    if task.own_volume and task.own_volume.saved:
        yield "Saved files", f"on the node. Run `iarnet tasks download {task.id} --checkpoints`."
    yield "Depends on", ", ".join(task.dependencies)
    yield "Inputs", ", ".join(each.name or "." for each in spec.inputs)
    for attempt, outputs in ((each, each.outputs) for each in reversed(task.attempts) if each.outputs):
        is_earlier = attempt.was_given_up or attempt is not task.attempts[-1]
        kept = f"{outputs.file_count} files, {format_size(outputs.size_bytes)}B"
        if outputs.error:
            kept = f"{outputs.error.message} {outputs.error.hint}" if is_earlier else outputs.error.message
        elif outputs.is_retained:
            kept = f"still on {attempt.provider_id}"
        yield f"Outputs of attempt {attempt.number}" if is_earlier else "Outputs", kept
    yield "Project", task.project
    yield "Submitted", f"{_format_time(task.created_at)} by {task.actor}"
    yield "Finished", _format_time(task.finished_at)


def _format_attempt(attempt: TaskAttempt) -> tuple[object, ...]:
    started, finished = attempt.started_at, attempt.finished_at
    return (
        *(attempt.number, attempt.provider_id, _format_time(started)),
        format_uptime((finished - started).total_seconds()) if started and finished else "",
        colorize_status(attempt.outcome or ""),
        "" if attempt.exit_code is None else attempt.exit_code,
        attempt.error.code if attempt.error else "",
    )


def _format_name(task: Task) -> str:
    return label if (label := format_task_label(task)) != task.id else ""


def format_limits(spec: TaskSpec) -> str:
    """Return the resources of a spec, as in `cpu 1, memory 256Mi`."""
    amounts, bandwidth = format_resources(spec.resources.to_resources()), spec.resources.bandwidth_bps
    return f"{amounts}, bandwidth {format_bandwidth(bandwidth)}" if bandwidth else amounts


def format_resources(resources: Resources) -> str:
    """Return the amounts that are not zero, as in `cpu 1, memory 256Mi`."""
    amounts = (
        f"{kind.partition('_')[0]} {(format_milli_units if kind.endswith('millis') else format_size)(amount)}"
        for kind, amount in resources
        if amount
    )
    return ", ".join(amounts)


def _format_time(time: datetime | None) -> str:
    return time.astimezone().strftime("%Y-%m-%d %H:%M:%S") if time else ""
