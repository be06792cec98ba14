"""Server-sent event streams that resume after a broken connection."""

import asyncio
import json
import math
import time
from collections.abc import AsyncGenerator, Generator, Iterator
from dataclasses import dataclass, field
from typing import Any

import httpx

from .errors import IarnetError, NodeUnreachable, create_error
from .transport import GATEWAY_STATUSES, UNREACHABLE_HINT, translate_errors

Event = tuple[str, Any]
"""The name and the decoded data of an event."""

_RETRY_DELAY_S = 0.5
# A connection that lasts this long ends an outage, even if it has nothing to deliver.
_STABLE_S = 10.0


@dataclass
class RetryBudget:
    """Limits how long an outage may last, and how long a wait may take in total. Both are in seconds."""

    reconnect_s: float
    timeout_s: float | None = None
    _started: float = field(default_factory=time.monotonic)
    _failing_since: float | None = None

    def check_deadline(self) -> float:
        """Return the remaining seconds. Raises `TimeoutError` if there are none."""
        remaining = math.inf if self.timeout_s is None else self._started + self.timeout_s - time.monotonic()
        if remaining <= 0:
            raise TimeoutError(f"Not finished within {self.timeout_s} s. The node continues with it.")
        return remaining

    def record_success(self) -> None:
        """End the current outage."""
        self._failing_since = None

    def record_failure(self, error: IarnetError) -> float:
        """Return the seconds until the next attempt. Raises `error` if it is permanent or has lasted too long."""
        if not isinstance(error, NodeUnreachable) and error.status not in (429, *GATEWAY_STATUSES):
            raise error
        self.check_deadline()
        if self._failing_since is None:
            self._failing_since = time.monotonic()
        if time.monotonic() - self._failing_since >= self.reconnect_s:
            raise error
        return _RETRY_DELAY_S


@dataclass
class EventStream:
    """An endless stream: the reader stops at the last event, so a connection that ends is always a broken one."""

    path: str
    query: dict[str, Any]
    budget: RetryBudget
    _last_id: str = ""
    _buffer: bytes = b""
    _opened_at: float = math.inf

    def read(self, http: httpx.Client) -> Generator[Event]:
        """Yield events, and reconnect for as long as the budget allows."""
        while True:
            try:
                with translate_errors(http.base_url), http.stream(**self._build_request(http.timeout)) as response:
                    self._opened_at = time.monotonic()
                    for chunk in response.iter_bytes():
                        yield from self._parse(chunk)
                raise _create_closed_error(http.base_url)
            except IarnetError as error:
                time.sleep(self._record_failure(error))

    async def read_async(self, http: httpx.AsyncClient) -> AsyncGenerator[Event]:
        """Yield events, and reconnect for as long as the budget allows."""
        while True:
            try:
                with translate_errors(http.base_url):
                    async with http.stream(**self._build_request(http.timeout)) as response:
                        self._opened_at = time.monotonic()
                        async for chunk in response.aiter_bytes():
                            for event in self._parse(chunk):
                                yield event
                raise _create_closed_error(http.base_url)
            except IarnetError as error:
                await asyncio.sleep(self._record_failure(error))

    def _build_request(self, timeout: httpx.Timeout) -> dict[str, Any]:
        return {
            "method": "GET",
            "url": self.path,
            "params": {name: value for name, value in self.query.items() if value is not None},
            "headers": {"Last-Event-ID": self._last_id} if self._last_id else {},
            "timeout": min(timeout.read or math.inf, self.budget.check_deadline()),
        }

    def _parse(self, chunk: bytes) -> Iterator[Event]:
        """Yield the events that a chunk completes. The node ends lines with LF, and sends data as one line of JSON.

        A library would hide the keep-alive comments, which are the only chance to check a quiet stream's deadline.
        """
        *blocks, self._buffer = (self._buffer + chunk).split(b"\n\n")
        for block in blocks:
            fields = dict(line.partition(": ")[::2] for line in block.decode().split("\n"))
            if fields.get("event") == "error":
                raise create_error(json.loads(fields["data"]))
            if fields.get("id", self._last_id) != self._last_id:
                self._last_id = fields["id"]
                self.budget.record_success()
            if "data" in fields:
                yield fields["event"], json.loads(fields["data"])
        self.budget.check_deadline()

    def _record_failure(self, error: IarnetError) -> float:
        if time.monotonic() - self._opened_at > _STABLE_S:
            self.budget.record_success()
        self._buffer, self._opened_at = b"", math.inf
        return self.budget.record_failure(error)


def _create_closed_error(url: httpx.URL) -> IarnetError:
    return NodeUnreachable("The stream ended unexpectedly.", where=str(url), hint=UNREACHABLE_HINT)
