"""Lines of several instances on several providers, as one."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from datetime import UTC, datetime

from pydantic import Field

from api.streaming.sse import Message, merge
from iarnet.errors import IarnetError, InstanceFailed, error_from
from iarnet.models.base import Time, Value
from iarnet.models.instance import Instance, LogLine, LogQuery
from iarnet.models.workflow_io import Deployment
from iarnet.providers.base import Provider, Providers
from iarnet.secrets.base import Secrets

FIRST = datetime.min.replace(tzinfo=UTC)
LOOK_S = 0.5
_ALL = LogQuery(tail=100_000, follow=True)


class LogEntry(Value):
    component: str
    instance: str
    time: Time | None = None
    stream: str = Field(examples=["stdout"])
    text: str


class LogProblem(Value):
    """Why the lines of one instance can't be had."""

    instance: str
    code: str
    message: str


Told = LogEntry | LogProblem
Tell = Callable[[Instance, LogQuery], AsyncIterator[Told]]
Look = Callable[[], Awaitable[list[Instance] | None]]
"""The instances that there are now; None when no more will come."""


class Log(Value):
    """Oldest first; at most `tail` lines of each instance."""

    lines: list[LogEntry]
    problems: list[LogProblem] = []


async def gather(
    providers: Providers,
    secrets: Secrets,
    instances: list[Instance],
    query: LogQuery,
    others: Iterable[LogEntry] = (),
) -> Log:
    """`others`: lines to put among them."""
    told = await asyncio.gather(*(_all(providers, secrets, i, query) for i in instances))
    entries = [*others, *(e for part in told for e in part if isinstance(e, LogEntry))]
    problems = [p for part in told for p in part if isinstance(p, LogProblem)]
    return Log(lines=sorted(entries, key=lambda e: e.time or FIRST), problems=problems)


def kept(deployment: Deployment, component: str | None, tail: int) -> list[LogEntry]:
    """What an instance said last that made the change fail: it is gone, and its lines are with the failure."""
    failure = deployment.failure
    if failure is None or not isinstance(error_from(failure.model_dump()), InstanceFailed):
        return []
    about = {"component": failure.component, "instance": failure.where, "time": deployment.finished_at}
    lines = failure.log[-tail:] if tail and component in (None, failure.component) else ()
    return [LogEntry(stream="stdout", text=line, **about) for line in lines]


async def tailing(
    providers: Providers, secrets: Secrets, look: Look, query: LogQuery, now: datetime
) -> AsyncIterator[Message]:
    """Also of instances that come later, or are started again. Ends when `look` says that nothing more comes."""

    def tell(instance: Instance, query: LogQuery) -> AsyncIterator[Told]:
        return _told(providers, secrets, instance, query, now)

    async for told in _coming(look, tell, query, frozenset()):
        yield Message("line" if isinstance(told, LogEntry) else "problem", told)


async def _coming(look: Look, tell: Tell, query: LogQuery, known: frozenset[str]) -> AsyncIterator[Told]:
    """What all instances but the `known` say: those that come later, from their beginning."""
    while (there := await look()) is not None:
        if new := [instance for instance in there if instance.id and instance.id not in known]:
            later = _coming(look, tell, _ALL, known | {instance.id for instance in new})
            async for told in merge([*(tell(instance, query) for instance in new), later]):
                yield told
            return
        query = _ALL
        await asyncio.sleep(LOOK_S)


async def _all(providers: Providers, secrets: Secrets, instance: Instance, query: LogQuery) -> list[Told]:
    return [told async for told in _told(providers, secrets, instance, query)]


async def _told(
    providers: Providers, secrets: Secrets, instance: Instance, query: LogQuery, now: datetime = FIRST
) -> AsyncIterator[Told]:
    """One instance that is gone must not hide what the others say."""
    try:
        provider = providers.get(instance.provider_id)
        lines = (
            _through_restarts(provider, instance.name, query, now)
            if query.follow
            else provider.logs(instance.name, query)
        )
        async for line in lines:
            yield _entry(instance, line, secrets)
    except IarnetError as error:
        yield LogProblem(instance=instance.name, code=error.code, message=error.message)


async def _through_restarts(provider: Provider, name: str, query: LogQuery, last: datetime) -> AsyncIterator[LogLine]:
    """Until it is gone. `last`: when its last line was, or before the first one since when somebody listens."""
    running = await provider.inspect(name)
    while True:
        async for line in provider.logs(name, query):
            if query.since is None or line.time is None or line.time > query.since:
                last = line.time or last
                yield line
        query = _ALL.model_copy(update={"since": last})
        running = await _started_again(provider, running) if running else None
        if running is None:
            return


async def _started_again(provider: Provider, before: Instance) -> Instance | None:
    """Waits for it. None when it is gone, or another has its name."""
    while (now := await provider.inspect(before.name)) and now.id == before.id:
        if now.started_at != before.started_at:
            return now
        await asyncio.sleep(LOOK_S)
    return None


def _entry(instance: Instance, line: LogLine, secrets: Secrets) -> LogEntry:
    return LogEntry(
        component=instance.component,
        instance=line.instance,
        time=line.time,
        stream=line.stream,
        text=secrets.redact(line.text),
    )
