"""Prints the output and the progress of tasks."""

import json
import shutil
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from iarnet.cli.output import ConsoleOutput, replace_control_characters
from iarnet.cli.rest import schemas
from iarnet.cli.task_client import TaskEvent, parse_task
from iarnet.cli.transfers import StatusLine
from iarnet.models.listen_address import ALL_INTERFACES
from iarnet.models.quantity import format_size

if TYPE_CHECKING:
    from iarnet.models.task import Task, TaskError

_ERASE_PREVIOUS_LINE = "\x1b[F\x1b[K"


class TaskPrinter:
    """Writes each line to the stream that it came from, and notes to stderr. With several tasks, both get a prefix.

    Attributes:
        tasks: The latest known state of each task, by ID.
    """

    def __init__(self, output: ConsoleOutput, tasks: Sequence["Task"], after: int = 0) -> None:
        self.tasks = {task.id: task for task in tasks}
        self._output = output
        self._prefixes = {task.id: f"{format_task_label(task)} | " if tasks[1:] else "" for task in tasks}
        self._offsets = dict.fromkeys(self.tasks, after)
        self._reported_attempts: set[tuple[str, int]] = set()
        self._reported_notes: set[tuple[str, int, str]] = set()
        self._message = ""
        self._progress_of: str | None = None
        self._status = StatusLine(output)

    def print_event(self, event: TaskEvent) -> None:
        """Print a line of output or a change of state."""
        self._status.close()
        if "offset" in event.data:
            self._report_dropped_output(event.task_id, event.data)
        else:
            self.tasks[event.task_id] = parse_task(event.data)
        if self._output.json:
            self._output.print_json_line({"event": event.name, "task_id": event.task_id, **event.data})
        elif "offset" in event.data:
            self._print_line(event.task_id, event.data)
        else:
            self._print_progress(self.tasks[event.task_id])

    def _report_dropped_output(self, task_id: str, line: schemas.TaskLogLine) -> None:
        dropped = compute_start_offset(line) - self._offsets[task_id]
        self._offsets[task_id] = line["offset"]
        if dropped > 0 and self._output.json:
            self._output.print_json_line({"event": "dropped", "task_id": task_id, "size_bytes": dropped})
        elif dropped > 0:
            self._progress_of = None
            note = f"{format_size(dropped)}B of output were dropped here, because the log exceeds tasks.max_log_size."
            self._output.print_note(self._prefixes[task_id] + note, style="yellow")

    def _print_line(self, task_id: str, line: schemas.TaskLogLine) -> None:
        """Print a line. The states of a progress bar go to stderr, and on a terminal the next line replaces them."""
        is_progress, text = line["text"].endswith("\r"), line["text"].removesuffix("\r")
        stream = sys.stderr if is_progress or line["stream"] == "stderr" else sys.stdout
        text = self._prefixes[task_id] + (replace_control_characters(text) if stream.isatty() else text)
        if stream.isatty():
            if is_progress:
                text = text[: shutil.get_terminal_size().columns - 1]
            text = _ERASE_PREVIOUS_LINE + text if self._progress_of == task_id else text
            self._progress_of = task_id if is_progress else None
        stream.write(f"{text}\n")
        stream.flush()

    def _print_progress(self, task: "Task") -> None:
        from iarnet.models.task import COLLECTING_MESSAGE

        prefix, self._progress_of = self._prefixes[task.id], None
        for attempt in task.attempts[:-1] if task.is_finished else task.attempts:
            if attempt.finished_at and attempt.error and (task.id, attempt.number) not in self._reported_attempts:
                self._reported_attempts.add((task.id, attempt.number))
                note = f"{prefix}Attempt {attempt.number} of {task.spec.retries + 1}: {attempt.error.message}"
                self._output.print_note(note, style="yellow")
        notes = [(each.number, each.volume_note) for each in task.attempts if each.started_at]
        for number, note in (*notes, (0, task.own_volume.copy_problem if task.own_volume else "")):
            if note and (task.id, number, note) not in self._reported_notes:
                self._reported_notes.add((task.id, number, note))
                self._output.print_note(prefix + (f"Attempt {number}: {note}" if number else note), style="yellow")
        if ports := format_ports(task):
            self._output.print_note(f"{prefix}Published ports: {ports}")
        if task.message.startswith(COLLECTING_MESSAGE):
            self._status.show(prefix + task.message)
        # The elements of an array wait for the same reason, which is printed once.
        elif task.message and task.message != self._message:
            self._message = task.message
            self._output.print_note(prefix + task.message, style="yellow")


def compute_start_offset(line: schemas.TaskLogLine) -> int:
    """Return the offset at which a `TaskLogLine` begins, which is that of the line before it."""
    return int(line["offset"]) - len(line["text"].encode(errors="replace")) - 1


def format_ports(task: "Task") -> str:
    """Return the ports that a running task publishes, as in `0.0.0.0:29999 -> 80`, or ""."""
    ports = task.active_attempt.ports if task.active_attempt else ()
    return ", ".join(f"{port.host_ip or ALL_INTERFACES}:{port.host_port} -> {port.port}" for port in ports)


def format_task_label(task: "Task") -> str:
    """Return a task's name or ID, or for an element of an array, its name and index, as in `resize[3]`."""
    return f"{task.spec.name or 'task'}[{task.index}]" if task.spec.count > 1 else task.spec.name or task.id


def print_failures(output: ConsoleOutput, tasks: Sequence["Task"]) -> None:
    """Print to stderr why each finished task did not succeed, and for several tasks, how many did."""
    for task, error in ((each, found) for each in tasks for found in _list_errors(each)):
        if output.json:
            sys.stderr.write(json.dumps({"error": error.model_dump() | {"task_id": task.id}}) + "\n")
            continue
        label = format_task_label(task)
        subject = task.id if label == task.id else f"{task.id} ({label})"
        output.print_note(f"Task {subject}: {error.message}  [{error.code}]", style="red")
        if error.hint and not tasks[1:]:
            output.print_note(f"  hint:  {error.hint}")
    if tasks[1:] and not output.json:
        output.print_note(f"{sum(task.state == 'succeeded' for task in tasks)} of {len(tasks)} tasks succeeded.")


def _list_errors(task: "Task") -> list["TaskError"]:
    if task.state == "succeeded":
        return []
    errors = (task.error, *(each.outputs.error for each in reversed(task.attempts) if each.outputs))
    return [error for error in dict.fromkeys(errors) if error]
