"""Requests about tasks that survive a restart of the node."""

import time
from collections.abc import Callable, Generator, Iterator, Sequence
from functools import partial
from queue import Empty, Queue, SimpleQueue
from threading import Thread
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession
from iarnet.cli.task_fields import SpecFields
from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.models.task_files import TaskFile

if TYPE_CHECKING:
    from iarnet.cli.client import ApiClient
    from iarnet.models.task import Task

T = TypeVar("T")

_OUTAGE_LIMIT_S = 300.0
_RETRY_DELAY_S = 0.5
_WAIT_S = 30
# Each stream polls the node's store. The output of further tasks is retained, and is read when a stream ends.
_MAX_STREAMS = 16
_MAX_PENDING_EVENTS = 1000


class TaskEvent(NamedTuple):
    """An event of a task's stream: `log` with a line, or `task` with the task."""

    task_id: str
    name: str
    data: schemas.TaskLogLine | schemas.Task


class TaskClient:
    """Repeats a request while the node is unavailable, for up to five minutes. Threads may share it."""

    def __init__(self, session: CliSession) -> None:
        self._session = session
        self._client = session.client
        self._failing_since: float | None = None

    def submit(self, specs: Sequence[SpecFields], key: str) -> list["Task"]:
        """Submit tasks under an idempotency key, and return them. Raises the node's error."""
        import httpx

        def post(client: "ApiClient") -> list["Task"]:
            found = client.with_idempotency_key(key).post("tasks", body={"tasks": specs})
            return [parse_task(task) for task in found["tasks"]]

        try:
            return post(self._client)
        except IarnetError as error:
            # A node that was never reached is more likely absent than restarting.
            if not _is_outage(error) or isinstance(error.__cause__, httpx.ConnectError | httpx.ConnectTimeout):
                raise
        return self._repeat(post, f"The tasks may exist. Repeat the command with `--idempotency-key {key}`.")

    def stop(self, task_id: str) -> None:
        """Request that a task stops."""
        self._repeat(lambda client: client.post("tasks", task_id, "stop"), f"Run `iarnet tasks stop {task_id}`.")

    def wait(self, task_id: str) -> "Task":
        """Return a task once it has finished."""
        hint = f"The task continues. Run `iarnet tasks wait {task_id}` later."
        while True:
            found = self._repeat(lambda client: client.get("tasks", task_id, wait_s=_WAIT_S), hint)
            if found["finished_at"]:
                return parse_task(found)

    def collect_outputs(self, task_id: str, attempt: int) -> Iterator["Task"]:
        """Have a finished task's outputs collected again, and yield the task until that has ended."""
        hint = f"Run `iarnet tasks download {task_id}` later."
        found = self._repeat(lambda client: client.post("tasks", task_id, "collect", attempt=attempt), hint)
        while True:
            yield (task := parse_task(found))
            if not any(each.outputs and each.outputs.is_collecting for each in task.attempts):
                return
            time.sleep(_RETRY_DELAY_S)
            found = self._repeat(lambda client: client.get("tasks", task_id), hint)

    def list_outputs(self, task_id: str, attempt: int | None, *, checkpoints: bool = False) -> list[TaskFile]:
        """Return a task's output files or saved checkpoints, with their offsets for `read_outputs`."""
        hint = f"Run `iarnet tasks download {task_id}` later."
        found = self._repeat(
            lambda client: client.get("tasks", task_id, "files", attempt=attempt, checkpoints=checkpoints or None),
            hint,
        )
        return [TaskFile.model_validate(file, extra="ignore") for file in found["files"]]

    def read_outputs(
        self, task_id: str, attempt: int | None, start: int, end: int, *, checkpoints: bool = False
    ) -> Generator[bytes, None, None]:
        """Yield a range of the archive of a task's outputs. After an interruption, only the rest is requested."""
        while start < end:
            try:
                if self._failing_since is not None:
                    self._client = self._session.reconnect()
                for chunk in self._client.download_range(
                    start, end, "tasks", task_id, "download", attempt=attempt, checkpoints=checkpoints or None
                ):
                    self._failing_since, start = None, start + len(chunk)
                    yield chunk
                if start < end:
                    raise NodeUnreachable("The node closed the stream.", where=self._client.address)
            except IarnetError as error:
                if not _is_outage(error):
                    raise
                self._pause(error, f"Run `iarnet tasks download {task_id}` later, with the same --output, to resume.")

    def follow(self, task_ids: Sequence[str], after: int = 0) -> Iterator[TaskEvent]:
        """Yield the events of tasks until all have finished. Each line after the offset `after` arrives once."""
        pending = SimpleQueue[str]()
        for task_id in task_ids:
            pending.put(task_id)
        events = Queue[TaskEvent | Exception | None](_MAX_PENDING_EVENTS)
        readers = min(len(task_ids), _MAX_STREAMS)
        for _ in range(readers):
            Thread(target=partial(self._read_streams, pending, events, after), daemon=True).start()
        while readers:
            event = events.get()
            if isinstance(event, Exception):
                raise event
            if event is None:
                readers -= 1
            else:
                yield event

    def _read_streams(
        self, pending: SimpleQueue[str], events: Queue[TaskEvent | Exception | None], after: int
    ) -> None:
        try:
            while True:
                self._read_stream(pending.get_nowait(), events.put, after)
        except Empty:
            events.put(None)
        except Exception as error:
            events.put(error)

    def _read_stream(self, task_id: str, emit: Callable[[TaskEvent], None], after: int) -> None:
        def read(client: "ApiClient") -> None:
            nonlocal after
            for event in client.follow("tasks", task_id, "logs", follow=True, after=after):
                self._failing_since = None
                emit(TaskEvent(task_id, event["event"], event["data"]))
                if event["event"] == "log":
                    after = event["data"]["offset"]
                elif event["data"]["finished_at"]:
                    return
            raise NodeUnreachable("The node closed the stream.", where=client.address)

        self._repeat(read, f"The task continues. Run `iarnet tasks logs {task_id} --follow` later.")

    def _repeat(self, request: Callable[["ApiClient"], T], hint: str) -> T:
        while True:
            try:
                if self._failing_since is not None:
                    self._client = self._session.reconnect()
                result = request(self._client)
            except IarnetError as error:
                if not _is_outage(error):
                    raise
                self._pause(error, hint)
            else:
                self._failing_since = None
                return result

    def _pause(self, error: IarnetError, hint: str) -> None:
        if (since := self._failing_since) is None:
            since = self._failing_since = time.monotonic()
            self._session.output.print_note("The node is unavailable. Reconnecting...", style="yellow")
        if time.monotonic() - since > _OUTAGE_LIMIT_S:
            error.hint = hint
            raise error
        time.sleep(_RETRY_DELAY_S)


def parse_task(data: schemas.Task) -> "Task":
    """Return the model of a task in a response."""
    # Imported lazily, so that `iarnet run` loads the models while the node is already starting its task.
    from iarnet.models.task import Task

    return Task.model_validate(data, extra="ignore")


def _is_outage(error: IarnetError) -> bool:
    return error.retryable or isinstance(error, NodeUnreachable)
