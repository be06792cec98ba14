"""Log aggregation across instances and providers."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from datetime import UTC, datetime

from fastapi.sse import ServerSentEvent
from pydantic import Field

from api.streaming.sse import merge_streams
from iarnet.errors import IarnetError, InstanceFailed, error_from_details
from iarnet.models.base import Timestamp, Value
from iarnet.models.deployment import Deployment
from iarnet.models.instance import Instance, LogLine, LogQuery
from iarnet.providers.base import Provider, Providers
from iarnet.secrets.base import SecretStore

_MIN_TIME = datetime.min.replace(tzinfo=UTC)
_POLL_INTERVAL_S = 0.5
_FOLLOW_ALL = LogQuery(tail=100_000, follow=True)


class LogEntry(Value):
    """A log line with its component and instance."""

    component: str
    instance: str
    time: Timestamp | None = None
    stream: str = Field(examples=["stdout"])
    text: str


class LogProblem(Value):
    """Error that prevented reading an instance's logs."""

    instance: str
    code: str
    message: str


_LogItem = LogEntry | LogProblem
_LogReader = Callable[[Instance, LogQuery], AsyncIterator[_LogItem]]
InstancePoller = Callable[[], Awaitable[list[Instance] | None]]
"""Returns the current instances, or None if no more will appear."""


class MergedLog(Value):
    """Merged log lines, oldest first, with at most `tail` lines per instance."""

    lines: list[LogEntry]
    problems: list[LogProblem] = []


async def collect_logs(
    providers: Providers,
    secrets: SecretStore,
    instances: list[Instance],
    query: LogQuery,
    others: Iterable[LogEntry] = (),
) -> MergedLog:
    """Read the logs of all instances concurrently and merge them with `others` by time."""
    results = await asyncio.gather(*(_read_all(providers, secrets, i, query) for i in instances))
    entries = [*others, *(e for part in results for e in part if isinstance(e, LogEntry))]
    problems = [p for part in results for p in part if isinstance(p, LogProblem)]
    return MergedLog(lines=sorted(entries, key=lambda e: e.time or _MIN_TIME), problems=problems)


def failure_log_entries(deployment: Deployment, component: str | None, tail: int) -> list[LogEntry]:
    """Return the log tail stored with a deployment's failure, since the failed instance may be gone."""
    failure = deployment.failure
    if failure is None or not isinstance(error_from_details(failure.model_dump()), InstanceFailed):
        return []
    source = {"component": failure.component, "instance": failure.where, "time": deployment.finished_at}
    lines = failure.log[-tail:] if tail and component in (None, failure.component) else ()
    return [LogEntry(stream="stdout", text=line, **source) for line in lines]


async def follow_logs(
    providers: Providers,
    secrets: SecretStore,
    poll: InstancePoller,
    query: LogQuery,
    now: datetime,
    cursors: Mapping[str, datetime] | None = None,
) -> AsyncIterator[ServerSentEvent]:
    """Stream log events, including those of new and restarted instances, until `poll` returns None.

    An instance that is named in `cursors` resumes with the lines after that time, regardless of `query.tail`.
    """

    def read(instance: Instance, query: LogQuery) -> AsyncIterator[_LogItem]:
        if cursors and instance.name in cursors:
            query = _FOLLOW_ALL.model_copy(update={"since": cursors[instance.name]})
        return _read_instance(providers, secrets, instance, query, now)

    async for item in _follow_instances(poll, read, query, frozenset()):
        yield ServerSentEvent(event="line" if isinstance(item, LogEntry) else "problem", data=item)


async def _follow_instances(
    poll: InstancePoller, read: _LogReader, query: LogQuery, known: frozenset[str]
) -> AsyncIterator[_LogItem]:
    """Follow all instances that are not in `known`. Instances that appear later are read from the start."""
    while (instances := await poll()) is not None:
        if new := [instance for instance in instances if instance.id and instance.id not in known]:
            later = _follow_instances(poll, read, _FOLLOW_ALL, known | {instance.id for instance in new})
            async for item in merge_streams([*(read(instance, query) for instance in new), later]):
                yield item
            return
        query = _FOLLOW_ALL
        await asyncio.sleep(_POLL_INTERVAL_S)


async def _read_all(
    providers: Providers, secrets: SecretStore, instance: Instance, query: LogQuery
) -> list[_LogItem]:
    return [item async for item in _read_instance(providers, secrets, instance, query)]


async def _read_instance(
    providers: Providers, secrets: SecretStore, instance: Instance, query: LogQuery, now: datetime = _MIN_TIME
) -> AsyncIterator[_LogItem]:
    """Yield an instance's lines. Errors become a `LogProblem`, so that they don't hide other instances' logs."""
    try:
        provider = providers.get(instance.provider_id)
        lines = (
            _follow_across_restarts(provider, instance.name, query, now)
            if query.follow
            else provider.logs(instance.name, query)
        )
        async for line in lines:
            yield _to_entry(instance, line, secrets)
    except IarnetError as error:
        yield LogProblem(instance=instance.name, code=error.code, message=error.message)


async def _follow_across_restarts(
    provider: Provider, name: str, query: LogQuery, last: datetime
) -> AsyncIterator[LogLine]:
    """Follow an instance's logs across restarts until it is removed.

    `last` is the time of its last line; initially, the time at which following began.
    """
    running = await provider.inspect(name)
    while True:
        async for line in provider.logs(name, query):
            if query.since is None or line.time is None or line.time > query.since:
                last = line.time or last
                yield line
        query = _FOLLOW_ALL.model_copy(update={"since": last})
        running = await _wait_for_restart(provider, running) if running else None
        if running is None:
            return


async def _wait_for_restart(provider: Provider, before: Instance) -> Instance | None:
    """Wait for an instance to restart. Return None if it is removed or replaced."""
    while (now := await provider.inspect(before.name)) and now.id == before.id:
        if now.started_at != before.started_at:
            return now
        await asyncio.sleep(_POLL_INTERVAL_S)
    return None


def _to_entry(instance: Instance, line: LogLine, secrets: SecretStore) -> LogEntry:
    return LogEntry(
        component=instance.component,
        instance=line.instance,
        time=line.time,
        stream=line.stream,
        text=secrets.redact(line.text),
    )
