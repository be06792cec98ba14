"""Submits tasks, stays attached to them, and converts their results to an exit code."""

import os
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from secrets import token_hex
from threading import Event, Thread
from typing import TYPE_CHECKING, Annotated, NoReturn

import typer

from iarnet.cli import exit_codes
from iarnet.cli.session import CliSession
from iarnet.cli.task_client import TaskClient
from iarnet.cli.task_fields import SpecFields
from iarnet.cli.task_output import TaskPrinter, print_failures
from iarnet.cli.task_transfer import create_output_directory
from iarnet.errors import IarnetError, InvalidInput

if TYPE_CHECKING:
    from iarnet.models.task import Task

_MAX_EXIT_CODE = 255

IdempotencyKeyOption = Annotated[
    str | None,
    typer.Option(metavar="KEY", help="Repeating the command with this key attaches to the first one's tasks."),
]
DetachTasksOption = Annotated[bool, typer.Option("--detach", "-d", help="Print the task IDs and return at once.")]
OutputOption = Annotated[
    str | None, typer.Option("--output", metavar="DIR", help="Download the output files into this directory.")
]


@contextmanager
def reserve_exit_codes(session: CliSession) -> Iterator[None]:
    """Exit with 125 on any error, because the usual exit codes would be mistaken for those of the task."""
    try:
        yield
    except IarnetError as error:
        session.output.print_error(error)
        raise typer.Exit(exit_codes.EXIT_TASK_ERROR) from error


def prepare_output(session: CliSession, output: str | None, *, detach: bool) -> Path | None:
    """Create the directory of `--output`, if it is given. Raises `InvalidInput`."""
    if output is not None and detach:
        hint = "Use --keep-outputs or `outputs: true`, and later `iarnet tasks download ID`."
        raise InvalidInput("--output needs to wait for the task, and --detach does not.", where="--output", hint=hint)
    return None if output is None else create_output_directory(session, output)


def submit_detached(session: CliSession, specs: Sequence[SpecFields], key: str | None) -> None:
    """Submit tasks and print their IDs. Raises the node's error."""
    tasks = TaskClient(session).submit(specs, _choose_key(key))
    session.output.print_result({"tasks": tasks}, "\n".join(task.id for task in tasks))


def run_attached(session: CliSession, specs: Sequence[SpecFields], key: str | None) -> list["Task"]:
    """Submit specs under an idempotency key, and continue as `attach_to_tasks`."""
    return attach_to_tasks(session, lambda: TaskClient(session).submit(specs, _choose_key(key)))


def attach_to_tasks(session: CliSession, submit: Callable[[], list["Task"]]) -> list["Task"]:
    """Call `submit`, print the output of its tasks, and return them once all have finished.

    The first Ctrl-C stops the tasks. The second one, or a closed standard output, exits and leaves them alone.
    """
    client = TaskClient(session)
    with _defer_first_interrupt() as interrupted:
        tasks = submit()
        printer = TaskPrinter(session.output, tasks)
        Thread(target=_stop_when_interrupted, args=(session, client, tasks, interrupted), daemon=True).start()
        try:
            for event in client.follow([task.id for task in tasks]):
                printer.print_event(event)
        except KeyboardInterrupt:
            _detach(session, tasks, exit_codes.EXIT_INTERRUPTED)
        except BrokenPipeError:
            os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # or the flush at exit would fail too
            _detach(session, tasks, exit_codes.EXIT_BROKEN_PIPE)
    finished = [*printer.tasks.values()]
    if interrupted.is_set() and any(task.state == "stopped" for task in finished):
        print_failures(session.output, finished)
        raise typer.Exit(exit_codes.EXIT_INTERRUPTED)
    return finished


def exit_with_result(session: CliSession, tasks: Sequence["Task"]) -> NoReturn:
    """Report the tasks that did not succeed, and exit with the code of the first one that failed by itself."""
    print_failures(session.output, tasks)
    codes = map(get_exit_code, sorted(tasks, key=_failed_with_another))
    raise typer.Exit(next(filter(None, codes), exit_codes.EXIT_OK))


def get_exit_code(task: "Task") -> int:
    """Return the exit code for a finished task. It is 0 only if the task succeeded, whatever its program returned."""
    if task.attempts and task.attempts[-1].was_preempted and task.state == "failed":
        return exit_codes.EXIT_TASK_STOPPED
    if task.state == "failed" and task.exit_code and 0 < task.exit_code <= _MAX_EXIT_CODE:
        return task.exit_code
    codes = {
        "succeeded": exit_codes.EXIT_OK,
        "timed_out": exit_codes.EXIT_TASK_TIMED_OUT,
        "stopped": exit_codes.EXIT_TASK_STOPPED,
    }
    return codes.get(task.state, exit_codes.EXIT_TASK_ERROR)


def _failed_with_another(task: "Task") -> bool:
    from iarnet.models.task import GANG_FAILED_CODE

    return task.state == "skipped" or (task.error is not None and task.error.code == GANG_FAILED_CODE)


def _choose_key(key: str | None) -> str:
    return token_hex(16) if key is None else key


@contextmanager
def _defer_first_interrupt() -> Iterator[Event]:
    """Set an event on the first SIGINT, so that it cannot fall between a submission and its response."""
    interrupted = Event()

    def handle(*_: object) -> None:
        if interrupted.is_set():
            raise KeyboardInterrupt
        interrupted.set()

    previous = signal.signal(signal.SIGINT, handle)
    try:
        yield interrupted
    finally:
        signal.signal(signal.SIGINT, previous)


def _stop_when_interrupted(
    session: CliSession, client: TaskClient, tasks: Sequence["Task"], interrupted: Event
) -> None:
    interrupted.wait()
    session.output.print_note("Stopping. Press Ctrl-C again to detach.", style="yellow")
    try:
        # Last first, so that no waiting task starts in the capacity that an earlier one frees.
        for task in reversed(tasks):
            client.stop(task.id)
    except IarnetError as error:
        session.output.print_error(error)


def _detach(session: CliSession, tasks: Sequence["Task"], code: int) -> NoReturn:
    command = "ls" if tasks[1:] else f"show {tasks[0].id}"
    session.output.print_note(f"Detached. Work may still be running; see `iarnet tasks {command}`.")
    raise typer.Exit(code)
