"""Copies the output of applications' instances to the store, where it outlives them (decision 0225)."""

import asyncio
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager
from datetime import datetime, timedelta
from functools import partial

import structlog

from iarnet.errors import IarnetError, ProviderUnavailable, StoreUnavailable
from iarnet.models.app_log import LogSource, RetainedLine
from iarnet.models.instance import Instance, LogQuery
from iarnet.providers.base import Provider, Providers
from iarnet.runtime.controllers import Controller, KeyedPass, NoticeCache
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store

MAX_COPIED_LINES = 10_000
"""The most lines that are read from an instance at a time. Earlier ones are skipped."""

GAP_NOTICE = "[iarnet] Earlier lines were written too fast to be retained."

_COPY_TIMEOUT_S = 30.0
# A removal waits at most this long before the instance is stopped, and then for its last lines.
_FINAL_COPY_TIMEOUT_S, _LAST_LINES_TIMEOUT_S = 5.0, 1.0
# Each followed log holds a connection, and the removal itself needs one from the same pool.
_MAX_FOLLOWED = 16
# The pause after a pass over a provider grows with its duration, which bounds the cost of verbose instances.
_PAUSE_PER_BUSY_S, _MAX_EXTRA_PAUSE_S = 5.0, 60.0

log = structlog.get_logger()


class AppLogCollector:
    """Retains the output of instances, with secrets masked. A failure loses lines but never fails an operation.

    Args:
        store: Holds the instances and their retained lines.
        secrets: Masks the lines.
        max_bytes: The size limit of each application's retained lines.
    """

    def __init__(self, store: Store, secrets: SecretStore, max_bytes: int) -> None:
        self._store = store
        self._secrets = secrets
        self._max_bytes = max_bytes
        self._followed = 0
        self._instances = NoticeCache(store.instances.list, {"app"})
        self._copied_until: dict[str, dict[str, datetime | None]] = {}

    def create_controller(self, providers: Providers, interval_s: float) -> Controller:
        """Return the controller that copies new lines. A slow provider does not delay the others."""

        async def list_passes() -> dict[str, KeyedPass]:
            hosts = {each.info.id: each for each in providers.all() if each.info.runs_containers}
            self._copied_until = {id: self._copied_until.get(id, {}) for id in hosts}
            return {id: partial(self._run_pass, each, interval_s) for id, each in hosts.items()}

        return Controller("log-retention", list_passes, interval_s=interval_s, on_notices=self._instances.on_notices)

    async def copy_new_lines(self, provider: Provider, instance: Instance) -> None:
        """Store the lines that an instance has written since its last stored one. Raises the provider's errors."""
        since = await self._store.app_logs.get_last_time(_to_source(instance))
        if not since or ((last := await _read_last_time(provider, instance)) and last > since):
            await self._copy_lines(provider, instance, since)

    @asynccontextmanager
    async def retain_during_removal(self, provider: Provider, instance: Instance) -> AsyncIterator[None]:
        """Copy an instance's lines, including those that it writes while the block stops and removes it."""
        await _attempt(self.copy_new_lines(provider, instance), instance, _FINAL_COPY_TIMEOUT_S)
        if instance.state != "running" or self._followed >= _MAX_FOLLOWED:
            yield
            return
        source, buffer = _to_source(instance), _LineBuffer(None, self._max_bytes)

        async def follow() -> None:
            buffer.since = await self._store.app_logs.get_last_time(source)
            await self._read(provider, instance, buffer, follow=True)

        self._followed += 1
        reader = asyncio.create_task(follow())
        try:
            yield
            await asyncio.wait([reader], timeout=_LAST_LINES_TIMEOUT_S)
        finally:
            self._followed -= 1
            reader.cancel()
            await asyncio.gather(reader, return_exceptions=True)
        write = self._store.app_logs.append(source, buffer.list_lines(), self._max_bytes)
        await _attempt(write, instance, _FINAL_COPY_TIMEOUT_S)

    async def _run_pass(self, provider: Provider, interval_s: float) -> float:
        began = time.monotonic()
        instances = [each for each in await self._instances.get() if each.provider_id == provider.info.id]
        copied_until = self._copied_until.get(provider.info.id, {})
        for name in copied_until.keys() - {each.name for each in instances}:
            del copied_until[name]
        for instance in instances:
            if instance.id and instance.state in ("running", "exited"):
                error = await _attempt(self._catch_up(provider, instance, copied_until), instance, _COPY_TIMEOUT_S)
                if isinstance(error, StoreUnavailable):
                    raise error
                if isinstance(error, ProviderUnavailable):
                    return interval_s
        return max(interval_s, min(_PAUSE_PER_BUSY_S * (time.monotonic() - began), _MAX_EXTRA_PAUSE_S))

    async def _catch_up(
        self, provider: Provider, instance: Instance, copied_until: dict[str, datetime | None]
    ) -> None:
        """Copy new lines. `copied_until` has each instance's last time, so a silent one needs no store."""
        last = await _read_last_time(provider, instance)
        if instance.name in copied_until and copied_until[instance.name] == last:
            return
        since = await self._store.app_logs.get_last_time(_to_source(instance))
        if not since or (last and last > since):
            await self._copy_lines(provider, instance, since)
        copied_until[instance.name] = last

    async def _copy_lines(self, provider: Provider, instance: Instance, since: datetime | None) -> None:
        buffer = _LineBuffer(since, self._max_bytes)
        await self._read(provider, instance, buffer, follow=False)
        await self._store.app_logs.append(_to_source(instance), buffer.list_lines(), self._max_bytes)

    async def _read(self, provider: Provider, instance: Instance, buffer: "_LineBuffer", *, follow: bool) -> None:
        redact = await self._secrets.load_app_redactor(instance.app, instance.name)
        query = LogQuery(tail=MAX_COPIED_LINES, follow=follow, since=buffer.since)
        async for line in provider.logs(instance.name, query):
            if line.time:  # otherwise it is a notice of the platform
                buffer.add(RetainedLine(line.time, line.stream, redact(line.text)))


class _LineBuffer:
    """The newest lines that were read from `since` on, within a limit on their number and size."""

    def __init__(self, since: datetime | None, max_bytes: int) -> None:
        self.since = since
        self._max_bytes = max_bytes
        self._lines: deque[RetainedLine] = deque()
        self._size = self._count = 0

    def add(self, line: RetainedLine) -> None:
        self._lines.append(line)
        self._size += len(line.text)
        self._count += 1
        while self._size > self._max_bytes or len(self._lines) > MAX_COPIED_LINES:
            self._size -= len(self._lines.popleft().text)

    def list_lines(self) -> list[RetainedLine]:
        """Return the lines, after a notice if they do not reach back to the last stored line."""
        lines = list(self._lines)
        is_cut = self._count >= MAX_COPIED_LINES or self._count > len(lines)
        if lines and is_cut and (self.since is None or lines[0].time > self.since):
            return [RetainedLine(lines[0].time - timedelta(microseconds=1), "stderr", GAP_NOTICE), *lines]
        return lines


async def _read_last_time(provider: Provider, instance: Instance) -> datetime | None:
    """Return the time of the newest line. To find the lines after a time, an engine would decode the whole tail."""
    lines = provider.logs(instance.name, LogQuery(tail=1))
    return max([line.time async for line in lines if line.time], default=None)


def _to_source(instance: Instance) -> LogSource:
    return LogSource(instance.app, instance.component, instance.name, instance.replica)


async def _attempt(step: Awaitable[None], instance: Instance, timeout_s: float) -> Exception | None:
    """Run a step and return its error. Outages are logged quietly, because the provider's monitor reports them."""
    try:
        async with asyncio.timeout(timeout_s):
            await step
    except (IarnetError, TimeoutError) as error:
        log.debug("log lines not retained", instance=instance.name, problem=str(error) or "timeout")
        return error
    except Exception as error:
        log.exception("log lines not retained", instance=instance.name)
        return error
    return None
