"""An application's log: the output of its instances, read from their providers, and the retained lines."""

import asyncio
from collections import Counter, defaultdict, deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cached_property

from fastapi.sse import ServerSentEvent
from pydantic import Field

from api.context import ApiContext
from api.streaming.log_position import EPOCH, RESOLUTION, LogPosition
from api.streaming.sse import merge_streams
from iarnet.errors import IarnetError, InstanceFailed, error_from_details
from iarnet.models.app_log import LogChunk
from iarnet.models.base import Timestamp, Value
from iarnet.models.deployment import Deployment
from iarnet.models.instance import Instance, LogLine, LogQuery
from iarnet.monitoring.log_collector import MAX_COPIED_LINES
from iarnet.monitoring.trace_links import find_trace_url
from iarnet.providers.base import Provider
from iarnet.store.base import MAX_CLOCK_SKEW

MAX_BUFFERED_TAIL = 10_000
"""The longest tail that is held in memory for each instance. A longer one can only be streamed."""

_MIN_TIME = datetime.min.replace(tzinfo=UTC)
_POLL_INTERVAL_S = 0.5
_RETAINED_POLL_INTERVAL_S = 1.0
_FOLLOW_ALL = LogQuery(tail=100_000, follow=True)


class LogEntry(Value):
    """A log line with its component and instance. `trace_url` opens the trace that it names in the viewer."""

    component: str
    instance: str
    time: Timestamp | None = None
    stream: str = Field(examples=["stdout"])
    text: str
    trace_url: str | None = None


class LogProblem(Value):
    """Error that prevented reading an instance's logs."""

    instance: str
    code: str
    message: str


class LogMarker(Value):
    """The empty data of the events `position` and `end`."""


_LogItem = LogEntry | LogProblem
_ReadInstance = Callable[[Instance, LogQuery], AsyncIterator[_LogItem]]
InstancePoller = Callable[[], Awaitable[list[Instance] | None]]
"""Returns the current instances, or None if no more will appear."""


class MergedLog(Value):
    """Merged log lines, oldest first. Lines of former instances fill each replica's log up to `tail` lines."""

    lines: list[LogEntry]
    problems: list[LogProblem] = []


@dataclass(frozen=True)
class LogSelection:
    """The filters of a log request. `since` is inclusive, and `until` is not.

    `search` is literal text in any case. It is no pattern, so matching takes linear time.
    """

    app: str
    component: str | None = None
    tail: int = 200
    since: datetime | None = None
    until: datetime | None = None
    search: str = ""

    @cached_property
    def _folded_search(self) -> str:
        return self.search.casefold()

    def matches(self, time: datetime | None, text: str) -> bool:
        """Return whether a line is selected. `text` must be masked, or a search could be used to guess a secret."""
        if time and ((self.since and time < self.since) or (self.until and time >= self.until)):
            return False
        return not self.search or self._folded_search in text.casefold()


@dataclass
class _Scan:
    """The lines read from an instance's provider. `first` and `last` are times of lines, selected or not."""

    instance: Instance
    entries: deque[LogEntry] = field(default_factory=deque)
    first: datetime | None = None
    last: datetime | None = None
    problem: LogProblem | None = None


class LogReader:
    """Reads the selected lines. The store supplies only those that are older than what a provider returns."""

    def __init__(self, context: ApiContext, selection: LogSelection) -> None:
        self._context = context
        self._retained = context.store.app_logs
        self._selection = selection
        self._redact: Callable[[str], str] = context.secrets.redact

    async def read(self, instances: Sequence[Instance], deployment: Deployment | None) -> MergedLog:
        """Read all instances concurrently, and merge their lines with the retained ones by time.

        If nothing else is left of the instance that failed in `deployment`, the lines in its failure are added.
        """
        await self._load_secrets()
        chunks = await self._list_chunks()
        scans = await asyncio.gather(*(self._scan(instance, chunks) for instance in instances))
        entries = await self._merge(scans, chunks, {})
        known = {chunk.source.instance for chunk in chunks} | {scan.instance.name for scan in scans if scan.first}
        failed = [entry for entry in self._list_failure_entries(deployment) if entry.instance not in known]
        return MergedLog(lines=_sort_by_time([*failed, *entries]), problems=[s.problem for s in scans if s.problem])

    async def follow(self, poll: InstancePoller, cursors: Mapping[str, datetime]) -> AsyncIterator[ServerSentEvent]:
        """Stream log events, including those of new and restarted instances, until `poll` returns None.

        An instance that is named in `cursors` resumes with the lines after that time, regardless of `tail`.
        """
        now = self._context.clock()
        instances, chunks = await poll(), await self._list_chunks()
        await self._load_secrets()
        scans = await self._scan_tails(instances or (), chunks, cursors)
        backlog = _sort_by_time(await self._merge(scans, chunks, cursors))
        for entry in backlog:
            yield _to_event(entry)
        if instances is None:
            return
        sent = {**cursors, **_find_last_times(backlog, scans)}
        del backlog, scans
        async for item in self._follow_new_lines(poll, chunks, sent, now):
            yield _to_event(item)

    async def follow_resumable(
        self, poll: InstancePoller, resumed: LogPosition | None = None
    ) -> AsyncIterator[ServerSentEvent]:
        """Stream the events of `follow`, each with its encoded `LogPosition` as the ID.

        `position` events carry only an ID, so that a client can resume before it has received a line. An `end` event
        is the last one. With `resumed`, the stream has all lines after that position, regardless of `tail`.
        """
        now = self._context.clock()
        instances, chunks = await poll(), await self._list_chunks()
        await self._load_secrets()
        if resumed:
            position, backlog = deepcopy(resumed), await self._read_missed_lines(instances or (), chunks, resumed)
            for instance in instances or ():
                position.pin(instance.name)
            sent = {instance.name: resumed.get_time(instance.name) for instance in instances or ()}
            sent |= _find_last_times(backlog, ())
        else:
            scans = await self._scan_tails(instances or (), chunks, {})
            backlog = _sort_by_time(await self._merge(scans, chunks, {}))
            position, sent = self._find_start(backlog, scans, chunks, now), _find_last_times(backlog, scans)
            del scans
        yield ServerSentEvent(event="position", id=position.encode(), data=LogMarker())
        for entry in backlog:
            if entry.time:
                # The backlog is sorted, so the instance's other output stream has no earlier line either.
                position.advance(entry.instance, entry.time - RESOLUTION)
                position.advance(entry.instance, entry.time, entry.stream)
            yield _to_event(entry, position.encode())
        del backlog
        position.floor = max(position.floor, _find_retained_end(chunks, instances or ()))
        yield ServerSentEvent(event="position", id=position.encode(), data=LogMarker())

        async def poll_and_pin() -> list[Instance] | None:
            for instance in (current := await poll()) or ():
                position.pin(instance.name)
            return current

        if instances is not None:
            async for item in self._follow_new_lines(poll_and_pin, chunks, sent, now):
                if isinstance(item, LogEntry) and item.time:
                    if resumed and resumed.includes(item.instance, item.stream, item.time):
                        continue
                    position.advance(item.instance, item.time, item.stream)
                yield _to_event(item, position.encode())
        yield ServerSentEvent(event="end", id=position.encode(), data=LogMarker())

    async def _scan_tails(
        self, instances: Sequence[Instance], chunks: Sequence[LogChunk], cursors: Mapping[str, datetime]
    ) -> list[_Scan]:
        """Read the tail of each instance that has no cursor. Of a tail that is too long, only find the beginning."""
        selection = self._selection
        is_streamed = selection.tail > MAX_BUFFERED_TAIL and not selection.search

        async def scan(instance: Instance) -> _Scan:
            if instance.name in cursors:
                return _Scan(instance, first=_MIN_TIME)
            if is_streamed:
                return await self._find_first_line(instance, LogQuery(tail=selection.tail, since=selection.since))
            return await self._scan(instance, chunks)

        return await asyncio.gather(*(scan(instance) for instance in instances if instance.id))

    def _find_start(
        self, backlog: Sequence[LogEntry], scans: Sequence[_Scan], chunks: Sequence[LogChunk], now: datetime
    ) -> LogPosition:
        """Return the position just before the first line of a new stream."""
        firsts = {entry.instance: entry.time - RESOLUTION for entry in reversed(backlog) if entry.time}
        position = LogPosition()
        for scan in scans:
            if scan.first:
                start = scan.last or scan.first - RESOLUTION
            else:
                start = now if scan.problem or not self._selection.tail else EPOCH
            position.pin(scan.instance.name, firsts.pop(scan.instance.name, start))
        position.floor = min(firsts.values(), default=_find_retained_end(chunks, [scan.instance for scan in scans]))
        return position

    async def _read_missed_lines(
        self, instances: Sequence[Instance], chunks: Sequence[LogChunk], position: LogPosition
    ) -> list[LogEntry]:
        """Return the retained lines after a position that no provider has any longer, oldest first."""
        missed = [chunk for chunk in chunks if chunk.last_time > position.get_time(chunk.source.instance)]
        names = {chunk.source.instance for chunk in missed}
        scans = await asyncio.gather(
            *(
                self._find_first_line(each, LogQuery(tail=_FOLLOW_ALL.tail, since=position.get_time(each.name)))
                for each in instances
                if each.id and each.name in names
            )
        )
        provided_from = {scan.instance.name: scan.first for scan in scans if scan.first}

        def is_missed(instance: str, stream: str, time: datetime) -> bool:
            is_provided = instance in provided_from and time >= provided_from[instance]
            return not is_provided and not position.includes(instance, stream, time)

        entries: list[LogEntry] = []
        for chunk in missed:
            lines = await self._read_chunk(chunk)
            entries += [each for each in lines if each.time and is_missed(each.instance, each.stream, each.time)]
        return _sort_by_time(entries)

    def _follow_new_lines(
        self, poll: InstancePoller, chunks: Sequence[LogChunk], sent: Mapping[str, datetime], now: datetime
    ) -> AsyncIterator[_LogItem]:
        """Stream the lines after the times in `sent`. The retained lines in `chunks` are not new."""
        selection = self._selection
        followed: set[str] = set()

        def read(instance: Instance, query: LogQuery) -> AsyncIterator[_LogItem]:
            followed.add(instance.name)
            if instance.name in sent:
                query = _FOLLOW_ALL.model_copy(update={"since": sent[instance.name]})
            return self._follow_instance(instance, query, now)

        query = LogQuery(tail=selection.tail, follow=True, since=selection.since)
        stored = {chunk.source.instance: chunk.last_time for chunk in chunks}
        positions = stored | {name: max(time, stored.get(name, time)) for name, time in sent.items()}
        streams = [
            _follow_instances(poll, read, query, frozenset()),
            self._follow_retained(poll, followed, positions, now),
        ]
        return merge_streams(streams)

    async def _load_secrets(self, instance: str = "") -> None:
        self._redact = await self._context.secrets.load_app_redactor(self._selection.app, instance)

    async def _list_chunks(self, written_since: datetime | None = None) -> list[LogChunk]:
        chunks = await self._retained.list_chunks(self._selection.app, written_since)
        return [chunk for chunk in chunks if self._selection.component in (None, chunk.source.component)]

    async def _scan(self, instance: Instance, chunks: Sequence[LogChunk]) -> _Scan:
        """Read an instance's last selected lines. An error becomes a problem, so that it hides no other log."""
        selection = self._selection
        query = LogQuery(tail=selection.tail, since=selection.since)
        if selection.tail and (selection.search or selection.until):
            # Providers cannot apply these filters, and the store is cheaper to search than they are.
            stored = (chunk.last_time for chunk in chunks if chunk.source.instance == instance.name)
            since = max(filter(None, (selection.since, *stored)), default=None)
            query = LogQuery(tail=MAX_COPIED_LINES, since=since)
        scan = _Scan(instance, deque(maxlen=selection.tail))
        try:
            async for line in self._context.providers.get(instance.provider_id).logs(instance.name, query):
                if line.time:
                    scan.first = min(scan.first or line.time, line.time)
                    scan.last = max(scan.last or line.time, line.time)
                if entry := self._select(instance.component, instance.name, line.time, line.stream, line.text):
                    scan.entries.append(entry)
        except IarnetError as error:
            scan.problem = _to_problem(instance, error)
        return scan

    async def _find_first_line(self, instance: Instance, query: LogQuery) -> _Scan:
        """Find where the lines of a query begin, without reading them."""
        try:
            async for line in self._context.providers.get(instance.provider_id).logs(instance.name, query):
                return _Scan(instance, first=line.time)
        except IarnetError as error:
            return _Scan(instance, problem=_to_problem(instance, error))
        return _Scan(instance)

    async def _merge(
        self, scans: Sequence[_Scan], chunks: Sequence[LogChunk], cursors: Mapping[str, datetime]
    ) -> list[LogEntry]:
        """Return the scanned lines, and the retained ones that fill each replica's log up to the tail."""
        scanned_from = {scan.instance.name: scan.first for scan in scans if scan.first}

        def is_missing(instance: str, time: datetime) -> bool:
            is_scanned = instance in scanned_from and time >= scanned_from[instance]
            return not is_scanned and time > cursors.get(instance, _MIN_TIME)

        counts: Counter[tuple[str, int]] = Counter()
        for scan in scans:
            counts[scan.instance.component, scan.instance.replica] += len(scan.entries)
        by_replica: dict[tuple[str, int], list[LogChunk]] = defaultdict(list)
        for chunk in chunks:
            by_replica[chunk.source.component, chunk.source.replica].append(chunk)
        entries: list[LogEntry] = []
        for replica, own in by_replica.items():
            if (room := self._selection.tail - counts[replica]) > 0:
                tail = await self._read_retained_tail(own)
                entries += [each for each in tail if each.time and is_missing(each.instance, each.time)][-room:]
        return [*entries, *(entry for scan in scans for entry in scan.entries)]

    async def _read_retained_tail(self, chunks: Sequence[LogChunk]) -> list[LogEntry]:
        """Return the last selected lines of one replica's chunks."""
        since, tail = self._selection.since, self._selection.tail
        entries: list[LogEntry] = []
        for chunk in reversed(chunks):
            if len(entries) >= tail or (since and chunk.last_time < since):
                break
            entries[:0] = await self._read_chunk(chunk)
        return _sort_by_time(entries)[-tail:]

    async def _read_chunk(self, chunk: LogChunk, after: datetime = _MIN_TIME) -> list[LogEntry]:
        source, lines = chunk.source, await self._retained.read_chunk(chunk.id)
        selected = (self._select(source.component, source.instance, *line) for line in lines if line.time > after)
        return [entry for entry in selected if entry]

    async def _follow_retained(
        self, poll: InstancePoller, followed: set[str], positions: dict[str, datetime], since: datetime
    ) -> AsyncIterator[_LogItem]:
        """Yield the new retained lines that no provider streams, such as those of jobs.

        `positions` holds the time of the last line that is not new, by instance.
        """
        while True:
            await asyncio.sleep(_RETAINED_POLL_INTERVAL_S)
            now = self._context.clock()
            chunks, instances = await self._list_chunks(since - MAX_CLOCK_SKEW), await poll()
            since, current = now, {instance.name for instance in instances or ()}
            for chunk in chunks:
                name = chunk.source.instance
                after = positions.get(name, _MIN_TIME)
                if name not in followed and name not in current and chunk.last_time > after:
                    entries = await self._read_chunk(chunk, after)
                    positions[name] = max(filter(None, (chunk.last_time, *(entry.time for entry in entries))))
                    for entry in entries:
                        yield entry
            if instances is None:
                return

    async def _follow_instance(self, instance: Instance, query: LogQuery, now: datetime) -> AsyncIterator[_LogItem]:
        try:
            await self._load_secrets(instance.name)
            provider = self._context.providers.get(instance.provider_id)
            async for line in _follow_across_restarts(provider, instance.name, query, now):
                if entry := self._select(instance.component, instance.name, line.time, line.stream, line.text):
                    yield entry
        except IarnetError as error:
            yield _to_problem(instance, error)

    def _list_failure_entries(self, deployment: Deployment | None) -> list[LogEntry]:
        if deployment is None or (failure := deployment.failure) is None:
            return []
        is_selected = self._selection.tail and self._selection.component in (None, failure.component)
        if not is_selected or not isinstance(error_from_details(failure.model_dump()), InstanceFailed):
            return []
        source = (failure.component, failure.where, deployment.finished_at, "stdout")
        return [entry for text in failure.log if (entry := self._select(*source, text))][-self._selection.tail :]

    def _select(
        self, component: str, instance: str, time: datetime | None, stream: str, text: str
    ) -> LogEntry | None:
        """Mask a line, and return it if it is selected. A retained line may hold a secret that was stored later."""
        text = self._redact(text)
        if not self._selection.matches(time, text):
            return None
        url = find_trace_url(self._context.trace_viewer_url, text)
        return LogEntry(component=component, instance=instance, time=time, stream=stream, text=text, trace_url=url)


async def _follow_instances(
    poll: InstancePoller, read: _ReadInstance, query: LogQuery, known: frozenset[str]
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


def _find_last_times(backlog: Sequence[LogEntry], scans: Sequence[_Scan]) -> dict[str, datetime]:
    times = {entry.instance: entry.time for entry in backlog if entry.time}
    return times | {scan.instance.name: scan.last for scan in scans if scan.last}


def _find_retained_end(chunks: Sequence[LogChunk], current: Sequence[Instance]) -> datetime:
    """Return the time of the last retained line of any former instance."""
    names = {instance.name for instance in current}
    return max((chunk.last_time for chunk in chunks if chunk.source.instance not in names), default=EPOCH)


def _to_event(item: _LogItem, id: str | None = None) -> ServerSentEvent:
    return ServerSentEvent(event="line" if isinstance(item, LogEntry) else "problem", id=id, data=item)


def _sort_by_time(entries: Iterable[LogEntry]) -> list[LogEntry]:
    return sorted(entries, key=lambda entry: entry.time or _MIN_TIME)


def _to_problem(instance: Instance, error: IarnetError) -> LogProblem:
    return LogProblem(instance=instance.name, code=error.code, message=error.message)
