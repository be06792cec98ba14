"""Counts of the work that a real node does: SQL statements, requests to its engine, and history events.

Unlike durations, counts do not depend on the machine. Polling does, so each call is attributed to its origin, and a
test can leave out the origins that run on a timer.
"""

import inspect
import json
import os
import re
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import CodeType
from typing import Any, NamedTuple

import docker
import requests
from sqlalchemy import Engine, event
from temporalio import activity

from iarnet.runtime import controllers
from tests.support.node import node_fork
from tests.support.node.harness import NodeProcess, Process, run_node

_FILE = "calls.jsonl"
_OBJECT = re.compile(r"^/(containers|networks|volumes|exec|images)/(?!json$|create$).+?(/[a-z]+)?$")


class Call(NamedTuple):
    """One SQL statement, or one request to an engine.

    Attributes:
        origin: The type of the activity that caused it, such as `execute_batch`. Outside of activities, the outermost
            coroutine of its asyncio task or controller, such as `TaskDispatcher.dispatch`.
        text: The start of the statement, or a request such as `GET /containers/*/json`.
        started_at: Unix time in seconds.
        attempt: Identifies the attempt of an activity, as `WORKFLOW_ID/RUN_ID/ACTIVITY_ID/NUMBER`; otherwise empty.
        callers: The coroutines that awaited it, outermost first.
    """

    origin: str
    text: str
    started_at: float
    attempt: str = ""
    callers: Sequence[str] = ()


class _Origin(NamedTuple):
    name: str = ""
    attempt: str = ""
    callers: Sequence[str] = ()


@dataclass
class Counts:
    """The calls of a node during a block. `statements` includes the BEGIN of each transaction on SQLite."""

    statements: list[Call] = field(default_factory=list)
    engine_calls: list[Call] = field(default_factory=list)


class CountingNode(NodeProcess):
    """A node that records its calls."""

    def launch(self) -> Process:
        self.run = run_and_record
        return super().launch()


def run_counting_node(directory: Path, docker_url: str, **extra: str) -> AbstractContextManager[NodeProcess]:
    """Run a node for `count_calls`, as `run_node` does."""
    return run_node(directory, docker_url, kind=CountingNode, **extra)


@contextmanager
def count_calls(node: NodeProcess) -> Iterator[Counts]:
    """Yield counts that are filled in when the block ends."""
    counts = Counts()
    with (node.directory / _FILE).open() as records:
        records.seek(0, os.SEEK_END)
        yield counts
        for line in records.read().split("\n")[:-1]:  # the last line may be incomplete
            kind, *call = json.loads(line)
            getattr(counts, kind).append(Call(*call))


def summarize_calls(calls: Iterable[Call]) -> str:
    """Return one line for each origin and text, with its count, for the message of an assertion."""
    counted = Counter((call.origin, call.text) for call in calls)
    return "\n".join(f"{count:5} {origin}: {text}" for (origin, text), count in sorted(counted.items()))


def list_history_events(node: NodeProcess, workflow_id: str) -> list[dict[str, Any]]:
    """Return the events of a workflow's latest run, as Temporal's CLI prints them."""
    shown = node.temporal("workflow", "show", "--workflow-id", workflow_id, "--output", "json")
    assert shown.code == 0, shown.err
    return list(json.loads(shown.out)["events"])


def run_and_record() -> None:
    """Run `iarnet up` in this process, and record its calls."""
    file = os.open(_FILE, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    get_origin = _track_origins()

    def record(kind: str, text: str) -> None:
        origin = get_origin()
        call = Call(origin.name, text, time.time(), origin.attempt, origin.callers)
        os.write(file, f"{json.dumps([kind, *call])}\n".encode())

    def send(client: docker.APIClient, request: requests.PreparedRequest, **options: Any) -> requests.Response:
        path = re.sub(r"^/v[\d.]+", "", request.path_url.partition("?")[0])
        record("engine_calls", f"{request.method} " + _OBJECT.sub(r"/\1/*\2", path))
        return requests.Session.send(client, request, **options)

    @event.listens_for(Engine, "before_cursor_execute", named=True)
    def record_statement(statement: str, **_: Any) -> None:
        record("statements", re.sub(r"^SELECT .*? FROM ", "SELECT FROM ", " ".join(statement.split()))[:100])

    docker.APIClient.send = send  # type: ignore[assignment,method-assign]
    node_fork.run_command("up")


def _track_origins() -> Callable[[], _Origin]:
    """Make threads inherit the origin of their work, and return the function that tells the current one."""
    origins: dict[threading.Thread, _Origin] = {}
    submit, start = ThreadPoolExecutor.submit, threading.Thread.start

    def get_origin() -> _Origin:
        stack = (frame.f_code for frame, _ in traceback.walk_stack(inspect.currentframe()))
        callers = [code.co_qualname for code in stack if _is_origin(code)][::-1]
        if activity.in_activity():
            info = activity.info()
            attempt = f"{info.workflow_id}/{info.workflow_run_id}/{info.activity_id}/{info.attempt}"
            return _Origin(info.activity_type, attempt, callers)
        return _Origin(callers[0], "", callers) if callers else origins.get(threading.current_thread(), _Origin())

    def submit_with_origin(
        pool: ThreadPoolExecutor, work: Callable[..., Any], /, *args: Any, **kw: Any
    ) -> Future[Any]:
        origin = get_origin()

        def run() -> Any:
            origins[threading.current_thread()] = origin
            return work(*args, **kw)

        return submit(pool, run)

    def start_with_origin(thread: threading.Thread) -> None:
        origins[thread] = get_origin()
        start(thread)

    ThreadPoolExecutor.submit = submit_with_origin  # type: ignore[assignment,method-assign]
    threading.Thread.start = start_with_origin  # type: ignore[assignment,method-assign]
    return get_origin


def _is_origin(code: CodeType) -> bool:
    return bool(code.co_flags & inspect.CO_COROUTINE) and code.co_filename != controllers.__file__
