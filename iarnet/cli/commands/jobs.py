"""The `jobs` commands."""

import shlex
from collections.abc import Callable
from datetime import datetime
from typing import Annotated

import typer

from iarnet.cli.app_selection import require_known_app
from iarnet.cli.arguments import AppArgument, ComponentArgument, validate_app_name, validate_component_name
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_fields import parse_quantity_options
from iarnet.cli.task_run import attach_to_tasks, exit_with_result, reserve_exit_codes
from iarnet.models.quantity import format_uptime
from iarnet.models.task import Task

_JobArgument = Annotated[str, typer.Argument(metavar="JOB", help="The scheduled job's name.", show_default=False)]
_DetachOption = Annotated[bool, typer.Option("--detach", "-d", help="Print the task's ID and return at once.")]


def list_jobs(
    ctx: typer.Context,
    app: Annotated[
        str | None, typer.Argument(metavar="APP", help="Only this application.", show_default=False)
    ] = None,
) -> None:
    """List scheduled jobs."""
    session = get_session(ctx)
    if app:
        session.client.get("apps", validate_app_name(app))  # a mistyped name is an error, not an empty list
    found = session.client.get("jobs", app=app)
    if not found["jobs"]:
        require_known_app(session, app)
    if session.output.json or not found["jobs"]:
        return session.output.print_result(found, "No scheduled jobs. Declare them under `schedules` in iarnet.yaml.")
    columns = ("app", "job", "component", "schedule", "status", "next", "last run", "command")
    session.output.print_project_table(
        columns, map(_format_job, found["jobs"]), [j["project"] for j in found["jobs"]]
    )
    for job in (each for each in found["jobs"] if each["problem"]):
        session.output.print_note(f"{job['app']}/{job['name']} did not run: {job['problem']}", style="yellow")
    return None


def list_runs(
    ctx: typer.Context,
    app: AppArgument,
    job: Annotated[str | None, typer.Argument(metavar="JOB", help="Only this job.", show_default=False)] = None,
    limit: Annotated[int, typer.Option(metavar="N", help="The most runs to list.", min=1, max=1000)] = 20,
) -> None:
    """List the runs of an application's jobs.

    Each run is a task: `iarnet tasks logs ID` shows its output, and `iarnet tasks stop ID` stops it.
    """
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "job-runs", job=job, limit=limit)
    if session.output.json or not found["tasks"]:
        return session.output.print_result(found, "No runs.")
    columns = ("id", "job", "component", "state", "exit code", "submitted", "duration", "started by")
    return session.output.print_table(columns, [_format_run(_parse_task(each)) for each in found["tasks"]])


def trigger_job(ctx: typer.Context, app: AppArgument, job: _JobArgument, detach: _DetachOption = False) -> None:
    """Run a scheduled job now.

    Prints its output, and exits with its exit code.
    """
    session = get_session(ctx)
    with reserve_exit_codes(session):
        _start_run(
            session,
            lambda: session.client.post("apps", validate_app_name(app), "jobs", job, "trigger"),
            detach=detach,
        )


def pause_job(ctx: typer.Context, app: AppArgument, job: _JobArgument) -> None:
    """Pause a scheduled job."""
    session = get_session(ctx)
    paused = session.client.post("apps", validate_app_name(app), "jobs", job, "pause")
    session.output.print_result(paused, f"Paused {app}/{job}. A run that has started continues.")


def resume_job(ctx: typer.Context, app: AppArgument, job: _JobArgument) -> None:
    """Resume a paused job."""
    session = get_session(ctx)
    resumed = session.client.post("apps", validate_app_name(app), "jobs", job, "resume")
    due = _format_time(resumed["next_due_at"])
    outlook = f"Its next run is at {due}." if due else f"It runs once {app} is started."
    session.output.print_result(resumed, f"Resumed {app}/{job}. {outlook}")


def run_command(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentArgument,
    command: Annotated[
        list[str], typer.Argument(metavar="COMMAND...", help="Command and its arguments.", show_default=False)
    ],
    timeout: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Time limit; 0 for none. Defaults to 1h.")
    ] = None,
    detach: _DetachOption = False,
) -> None:
    """Run a command in a new container of a component.

    The container has the component's image, variables, secrets, volumes and network. Prints the command's output,
    and exits with its exit code. All arguments after COMPONENT belong to the command, so put options before APP.
    """
    session = get_session(ctx)
    with reserve_exit_codes(session):
        validate_app_name(app)
        validate_component_name(component)
        body = {"command": command, **parse_quantity_options(timeout=timeout)}
        _start_run(
            session,
            lambda: session.client.post("apps", app, "components", component, "run", body=body),
            detach=detach,
        )


def _start_run(session: CliSession, start: Callable[[], schemas.Task], *, detach: bool) -> None:
    def submit() -> list[Task]:
        return [_parse_task(start())]

    if not detach:
        exit_with_result(session, attach_to_tasks(session, submit))
    (task,) = submit()
    session.output.print_result(task, task.id)


def _parse_task(fields: schemas.Task) -> Task:
    return Task.model_validate(fields, extra="ignore")


def _format_job(job: schemas.JobView) -> tuple[object, ...]:
    last = job["last_run"]
    return (
        *(job["app"], job["name"], job["component"], f"{job['cron']} ({job['timezone']})"),
        *(colorize_status(job["status"]), _format_time(job["next_due_at"])),
        colorize_status(last["state"]) if last else "",
        shlex.join(job["command"]),
    )


def _format_run(task: Task) -> tuple[object, ...]:
    assert task.job is not None, "the node lists only the tasks of jobs"
    started = task.attempts[-1].started_at if task.attempts else None
    return (
        *(task.id, task.job.name or "(one-off)", task.job.component, colorize_status(task.state)),
        "" if task.exit_code is None else task.exit_code,
        _format_time(task.created_at.isoformat()),
        format_uptime((task.finished_at - started).total_seconds()) if started and task.finished_at else "",
        "schedule" if task.job.due_at else task.actor,
    )


def _format_time(timestamp: str | None) -> str:
    return datetime.fromisoformat(timestamp).astimezone().strftime("%Y-%m-%d %H:%M %Z") if timestamp else ""
