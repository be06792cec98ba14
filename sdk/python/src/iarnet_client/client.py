"""The synchronous and the asynchronous client. Pass either to a generated operation as `client`."""

import asyncio
import logging
import ssl
import time
from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import aclosing, closing, suppress
from typing import Any, Protocol
from urllib.parse import quote

import httpx

from .errors import IarnetError, InvalidInput, create_error
from .generated.api.tasks import get_task
from .generated.client import AuthenticatedClient
from .generated.models import DeploymentProgress, LogEntry, LogProblem, Task, TaskLogLine
from .streams import EventStream, RetryBudget
from .transport import AsyncHttpClient, HttpClient

_LONG_POLL_S = 10.0


class Run(Protocol):
    """The response of an operation that starts a run, such as `deploy_app`."""

    workflow_id: str
    run_id: str


def log_problem(problem: LogProblem) -> None:
    """Log a warning about an instance whose output cannot be read."""
    logging.getLogger("iarnet_client").warning("cannot read the log of %s: %s", problem.instance, problem.message)


class _BaseClient(AuthenticatedClient):
    def __init__(
        self,
        url: str,
        token: str,
        *,
        project: str | None = None,
        timeout_s: float = 90.0,
        reconnect_s: float = 60.0,
        verify: ssl.SSLContext | bool = True,
    ) -> None:
        """Create a client without connecting. Raises `InvalidInput` if the URL or the token is malformed.

        Args:
            url: The node's address, such as `http://127.0.0.1:8083`.
            token: An API token.
            project: The project that requests select.
            timeout_s: How long a connection may be silent. A quiet stream has a keep-alive message every 15 s.
            reconnect_s: How long waits and streams try to reach the node again.
            verify: The TLS configuration, for a private certificate authority.
        """
        if not _is_http_url(url):
            raise InvalidInput("Invalid node URL.", where=url, hint="Use the form http://host:8083.")
        if not (token and all("!" <= character <= "~" for character in token)):
            raise InvalidInput("Invalid token.", where="token", hint="Pass the token without spaces or line breaks.")
        super().__init__(base_url=url, token=token, raise_on_unexpected_status=True)
        headers = {"Authorization": f"Bearer {token}"} | ({"X-IARNet-Project": project} if project else {})
        self._options: dict[str, Any] = {"base_url": url, "headers": headers, "timeout": timeout_s, "verify": verify}
        self._reconnect_s = reconnect_s
        self._install_http_client()

    def __repr__(self) -> str:
        # The generated representation contains the token.
        return f"{type(self).__name__}({self._options['base_url']!r})"

    def _install_http_client(self) -> None:
        raise NotImplementedError

    def _create_run_stream(self, run: Run, timeout_s: float | None) -> EventStream:
        path = _build_path("runs", run.workflow_id, run.run_id, "events")
        return EventStream(path, {}, RetryBudget(self._reconnect_s, timeout_s))

    def _create_log_stream(self, app: str, **filters: str | int | None) -> EventStream:
        query = {"follow": True, "resumable": True, **filters}
        return EventStream(_build_path("apps", app, "logs"), query, RetryBudget(self._reconnect_s))

    def _create_task_stream(self, task_id: str) -> EventStream:
        return EventStream(_build_path("tasks", task_id, "logs"), {"follow": True}, RetryBudget(self._reconnect_s))


class Client(_BaseClient):
    """The client for the `sync` function of each operation. Every failed request raises an `IarnetError`."""

    def wait_for_run(self, run: Run, *, timeout_s: float | None = None) -> DeploymentProgress:
        """Wait for a deployment or another run to succeed, and return its final progress.

        Raises:
            IarnetError: The error that the run failed with, or `Cancelled`.
            TimeoutError: `timeout_s` has passed, which is noticed within 15 s. The run continues.
        """
        with closing(self._create_run_stream(run, timeout_s).read(self.get_httpx_client())) as events:
            return _require_success(next(data for name, data in events if name == "done"))

    def wait_for_task(self, task_id: str, *, timeout_s: float | None = None) -> Task:
        """Return a task once it has finished, even if it failed: check its `state`. Raises `TimeoutError`."""
        budget = RetryBudget(self._reconnect_s, timeout_s)
        while True:
            try:
                task = get_task.sync(task_id, client=self, wait_s=min(_LONG_POLL_S, budget.check_deadline()))
            except IarnetError as error:
                time.sleep(budget.record_failure(error))
                continue
            if task and task.finished_at:
                return task
            budget.record_success()

    def follow_logs(
        self,
        app: str,
        *,
        component: str | None = None,
        tail: int | None = None,
        search: str | None = None,
        on_problem: Callable[[LogProblem], None] = log_problem,
    ) -> Generator[LogEntry]:
        """Yield the last `tail` lines of each replica, then new ones, until the application is stopped or deleted.

        `on_problem` is called for an instance whose output cannot be read. The other instances are still followed.
        """
        stream = self._create_log_stream(app, component=component, tail=tail, search=search)
        with closing(stream.read(self.get_httpx_client())) as events:
            for name, data in events:
                if name == "line":
                    yield LogEntry.from_dict(data)
                elif name == "problem":
                    on_problem(LogProblem.from_dict(data))
                elif name == "end":
                    return

    def follow_task_logs(self, task_id: str) -> Generator[TaskLogLine]:
        """Yield a task's output from its beginning until the task has finished."""
        with closing(self._create_task_stream(task_id).read(self.get_httpx_client())) as events:
            for name, data in events:
                if name == "log":
                    yield TaskLogLine.from_dict(data)
                elif name == "task" and data["finished_at"]:
                    return

    def get_async_httpx_client(self) -> httpx.AsyncClient:
        """Raise `TypeError`, because this client is synchronous."""
        raise TypeError("Client is synchronous. Call the operation's `sync` function, or use AsyncClient.")

    def _install_http_client(self) -> None:
        self.set_httpx_client(HttpClient(**self._options))


class AsyncClient(_BaseClient):
    """The client for the `asyncio` function of each operation. Its methods are those of `Client`."""

    async def wait_for_run(self, run: Run, *, timeout_s: float | None = None) -> DeploymentProgress:
        """Wait for a deployment or another run to succeed; see `Client.wait_for_run`."""
        stream = self._create_run_stream(run, timeout_s)
        async with aclosing(stream.read_async(self.get_async_httpx_client())) as events:
            while (event := await anext(events))[0] != "done":
                pass
        return _require_success(event[1])

    async def wait_for_task(self, task_id: str, *, timeout_s: float | None = None) -> Task:
        """Return a task once it has finished; see `Client.wait_for_task`."""
        budget = RetryBudget(self._reconnect_s, timeout_s)
        while True:
            try:
                task = await get_task.asyncio(task_id, client=self, wait_s=min(_LONG_POLL_S, budget.check_deadline()))
            except IarnetError as error:
                await asyncio.sleep(budget.record_failure(error))
                continue
            if task and task.finished_at:
                return task
            budget.record_success()

    async def follow_logs(
        self,
        app: str,
        *,
        component: str | None = None,
        tail: int | None = None,
        search: str | None = None,
        on_problem: Callable[[LogProblem], None] = log_problem,
    ) -> AsyncGenerator[LogEntry]:
        """Yield an application's log lines; see `Client.follow_logs`."""
        stream = self._create_log_stream(app, component=component, tail=tail, search=search)
        async with aclosing(stream.read_async(self.get_async_httpx_client())) as events:
            async for name, data in events:
                if name == "line":
                    yield LogEntry.from_dict(data)
                elif name == "problem":
                    on_problem(LogProblem.from_dict(data))
                elif name == "end":
                    return

    async def follow_task_logs(self, task_id: str) -> AsyncGenerator[TaskLogLine]:
        """Yield a task's output from its beginning until the task has finished."""
        async with aclosing(self._create_task_stream(task_id).read_async(self.get_async_httpx_client())) as events:
            async for name, data in events:
                if name == "log":
                    yield TaskLogLine.from_dict(data)
                elif name == "task" and data["finished_at"]:
                    return

    def get_httpx_client(self) -> httpx.Client:
        """Raise `TypeError`, because this client is asynchronous."""
        raise TypeError("AsyncClient is asynchronous. Await the operation's `asyncio` function, or use Client.")

    def _install_http_client(self) -> None:
        self.set_async_httpx_client(AsyncHttpClient(**self._options))


def _is_http_url(url: str) -> bool:
    with suppress(httpx.InvalidURL):
        parsed = httpx.URL(url)
        return parsed.scheme in ("http", "https") and bool(parsed.host)
    return False


def _build_path(*parts: str) -> str:
    return "/api/v1/" + "/".join(quote(part, safe="") for part in parts)


def _require_success(end: dict[str, Any]) -> DeploymentProgress:
    progress = end["progress"]
    if progress["status"] != "succeeded":
        message = f"The run ended with the status {progress['status']}."
        raise create_error(progress["failure"] or {"code": "Cancelled", "message": message, "where": progress["app"]})
    return DeploymentProgress.from_dict(progress)
