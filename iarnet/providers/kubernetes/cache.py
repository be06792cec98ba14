"""Local copies of a cluster's objects, kept current by list and watch.

The protocol is described in "Efficient detection of changes" in the Kubernetes API concepts.
"""

import asyncio
import contextlib
import contextvars
import copy
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, TypeVar

import structlog

from iarnet.errors import IarnetError, NotFound, ProviderError, ProviderRefused, ProviderUnavailable
from iarnet.providers.kubernetes.api_errors import ResourceVersionExpired, translate_status
from iarnet.providers.kubernetes.client import KubernetesClient, build_selectors
from iarnet.providers.kubernetes.kinds import Kind, Object

log = structlog.get_logger(__name__)

T = TypeVar("T")


@dataclass(frozen=True)
class WatchTiming:
    """The intervals of a watch, in seconds.

    Attributes:
        renewal_s: The server ends a watch request after this time, and the client sends the next one.
        catch_up_s: A watch that has not delivered one of the client's own writes after this time is replaced.
        first_retry_s: Delay after a failure. It doubles up to `max_retry_s`.
    """

    renewal_s: int = 300
    catch_up_s: float = 5.0
    first_retry_s: float = 0.25
    max_retry_s: float = 5.0


@dataclass(frozen=True)
class Change:
    """A change of an object. For a deletion, `object` is its last state; for an addition, `previous` is None."""

    type: Literal["ADDED", "MODIFIED", "DELETED"]
    object: Object
    previous: Object | None


class WatchCache:
    """The watches of one cluster, shared by all parts of its provider.

    Writes through `client` return only after the watches have delivered them, so a caller reads its own writes. This
    excludes watches with a field selector.
    """

    def __init__(self, client: KubernetesClient, timing: WatchTiming | None = None) -> None:
        self.client = client
        self.timing = timing or WatchTiming()
        self._watches: dict[object, Watch] = {}
        self._changed = _Signal()
        self._is_closed = False
        client.observers.append(self)

    async def watch(
        self, kind: Kind, namespace: str | None = None, *, labels: Mapping[str, str] | None = None, fields: str = ""
    ) -> "Watch":
        """Return the watch of these objects once it is current. Only the first call costs requests.

        Args:
            kind: The kind of the objects.
            namespace: None means all namespaces.
            labels: The objects must have all of these labels.
            fields: A field selector, such as `type=Warning`.

        Raises:
            ProviderUnavailable: The watch is failing. It keeps retrying in the background.
            PermissionMissing: The watch is not allowed. The next call tries again.
        """
        if self._is_closed:
            raise _build_closed_error(self.client)
        namespace = namespace if kind.namespaced else None
        key = (kind, namespace, frozenset((labels or {}).items()), fields)
        if key not in self._watches:
            self._watches[key] = Watch(self.client, kind, namespace, labels or {}, fields, self.timing, self._changed)
        await self._watches[key].synchronize()
        return self._watches[key]

    async def wait_for(self, condition: Callable[[], T | None], *, timeout_s: float) -> T:
        """Evaluate `condition` now and after every change in any watch, and return its first true result.

        Errors of `condition` propagate, such as that of reading a failing watch. Raises `TimeoutError`.
        """
        return await self._changed.wait_for(condition, timeout_s)

    @property
    def failure(self) -> IarnetError | None:
        """The error of a watch that is failing and being retried, or None."""
        return next((watch.failure for watch in self._watches.values() if watch.failure and watch.is_running), None)

    async def observe_write(self, kind: Kind, written: Object) -> None:
        """Wait until the watches of `kind` have delivered a write."""
        for watch in [watch for watch in self._watches.values() if watch.kind == kind]:
            await watch.await_write(written)

    async def observe_deletion(self, kind: Kind, namespace: str | None, name: str, uid: str) -> None:
        """Wait until the watches of `kind` show an object as deleted or terminating."""
        for watch in [watch for watch in self._watches.values() if watch.kind == kind]:
            await watch.await_deletion(namespace, name, uid)

    def observe_outage(self) -> None:
        """Start the watches anew. An open one outlives its credentials, and a frozen server leaves it open."""
        for watch in self._watches.values():
            watch.reconnect()

    async def aclose(self) -> None:
        """Stop all watches. The client stays open."""
        watches, self._watches, self._is_closed = self._watches, {}, True
        await asyncio.gather(*(watch.aclose() for watch in watches.values()))


class Watch:
    """The objects that match one selector. Get one from `WatchCache.watch`, and don't modify the objects.

    While the watch is failing, reads raise its error rather than return objects that may be outdated.
    """

    def __init__(
        self,
        client: KubernetesClient,
        kind: Kind,
        namespace: str | None,
        labels: Mapping[str, str],
        fields: str,
        timing: WatchTiming,
        changed: "_Signal",
    ) -> None:
        self.kind = kind
        self.failure: IarnetError | None = None
        self._client = client
        self._namespace = namespace
        self._labels = dict(labels)
        self._fields = fields
        self._timing = timing
        self._changed = changed
        self._objects: dict[tuple[str, str], Object] = {}
        self._version = ""
        self._is_current = False
        self._is_open = False
        self._subscribers: list[asyncio.Queue[Change | IarnetError]] = []
        self._task: asyncio.Task[None] | None = None

    @property
    def is_running(self) -> bool:
        """Whether the watch follows changes, or is trying to."""
        return self._task is not None and not self._task.done()

    def get(self, namespace: str | None, name: str) -> Object | None:
        """Return an object, or None if it doesn't exist or doesn't match the watch's selector."""
        self._raise_failure()
        return self._objects.get((namespace or "", name))

    def list(self, namespace: str | None = None, *, labels: Mapping[str, str] | None = None) -> Sequence[Object]:
        """Return the objects, optionally only those in a namespace and with all of `labels`."""
        self._raise_failure()
        return [found for found in self._objects.values() if _matches(found, namespace, labels or {})]

    async def wait_for(self, condition: Callable[[], T | None], *, timeout_s: float) -> T:
        """Wait as `WatchCache.wait_for` does."""
        return await self._changed.wait_for(condition, timeout_s)

    @contextlib.contextmanager
    def subscribe(self) -> Iterator[AsyncIterator[Change]]:
        """Yield the changes from now on, in order. The iterator raises the watch's error if it fails.

        After an expired watch, the differences to the new list are delivered as changes.
        """
        self._raise_failure()
        queue: asyncio.Queue[Change | IarnetError] = asyncio.Queue()

        async def read_changes() -> AsyncIterator[Change]:
            while isinstance(item := await queue.get(), Change):
                yield item
            raise _copy_error(item)

        self._subscribers.append(queue)
        try:
            yield read_changes()
        finally:
            self._subscribers.remove(queue)

    async def synchronize(self) -> None:
        """Start the watch unless it is running, and wait until it is current. Raises its error if it is failing."""
        if not self.is_running:
            self._restart()
        # The requests of the watch have timeouts, and each outcome sets one of these.
        await self._changed.wait_for(lambda: self._is_current or self.failure, None)
        self._raise_failure()

    def reconnect(self) -> None:
        """Replace an open watch request with a new list and watch."""
        if self._is_open:
            self._restart()

    async def await_write(self, written: Object) -> None:
        """Wait until the watch has delivered this version of an object, if it concerns the watch."""
        if _get_key(written) in self._objects or _matches(written, self._namespace, self._labels):
            version = _get_version(written)
            await self._catch_up(lambda: not _is_older(self._version, version))

    async def await_deletion(self, namespace: str | None, name: str, uid: str) -> None:
        """Wait until the object is gone, terminating or replaced. An empty `uid` means the one that is cached now."""
        key = (namespace or "", name)
        if key not in self._objects:
            return
        uid = uid or self._objects[key]["metadata"]["uid"]

        def is_deleted() -> bool:
            metadata = self._objects.get(key, {}).get("metadata", {})
            return metadata.get("uid") != uid or "deletionTimestamp" in metadata

        await self._catch_up(is_deleted)

    async def aclose(self) -> None:
        """Stop the watch. Readers and subscribers get `ProviderUnavailable`."""
        self._fail(_build_closed_error(self._client))
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])

    @property
    def _where(self) -> str:
        return f"provider {self._client.provider_id}"

    def _raise_failure(self) -> None:
        if self.failure:
            raise _copy_error(self.failure)

    async def _catch_up(self, is_delivered: Callable[[], bool]) -> None:
        if self._fields:
            return
        try:
            await self._changed.wait_for(lambda: self.failure or is_delivered(), self._timing.catch_up_s)
        except TimeoutError:
            log.info("watch is lagging, listing again", resource=self.kind.resource)
            if self._is_current:
                self._restart()
            # The write has succeeded, so a failure of the watch is for its readers to report.
            with contextlib.suppress(IarnetError):
                await self.synchronize()

    def _restart(self) -> None:
        if self._task:
            self._task.cancel()
        self.failure, self._is_current, self._is_open = None, False, False
        # The watch outlives the activity that first needs it, so it must not inherit its log context.
        self._task = asyncio.create_task(
            self._run(), name=f"watch {self.kind.resource}", context=contextvars.Context()
        )

    async def _run(self) -> None:
        delay_s, must_list = 0.0, True
        while True:
            started = time.monotonic()
            try:
                if must_list:
                    await self._list()
                await self._follow()
                must_list = False
            except ResourceVersionExpired as error:
                must_list = True
                if delay_s >= self._timing.max_retry_s:
                    self._fail(error)
            except (ProviderRefused, NotFound) as error:
                self._fail(error)
                return
            except IarnetError as error:
                self._fail(error)
                must_list = True
            except Exception as error:
                log.exception("watch failed", resource=self.kind.resource)
                message = f"The watch of {self.kind.resource} failed: {error!r}"
                self._fail(ProviderError(message, where=self._where, hint="See the node's log."))
                must_list = True
            # Also delay after a success that ended at once, so that a server which closes every watch isn't flooded.
            if time.monotonic() - started >= min(self._timing.max_retry_s, self._timing.renewal_s):
                delay_s = 0.0
            await asyncio.sleep(delay_s)
            delay_s = min(max(2 * delay_s, self._timing.first_retry_s), self._timing.max_retry_s)

    async def _list(self) -> None:
        items, version = await self._client.list_with_version(
            self.kind, self._namespace, labels=self._labels, fields=self._fields
        )
        listed = {_get_key(item): item for item in items}
        for key, known in list(self._objects.items()):
            if key not in listed or listed[key]["metadata"]["uid"] != known["metadata"]["uid"]:
                self._remove(known)
        for item in items:
            self._store(item)
        self._version = version
        self._changed.notify()

    async def _follow(self) -> None:
        """Apply the events of one watch request, until the server ends it or the connection drops."""
        action = f"watch {self.kind.resource}"
        query = [
            *build_selectors(self._labels, self._fields),
            ("watch", "true"),
            ("allowWatchBookmarks", "true"),
            ("resourceVersion", self._version),
            ("timeoutSeconds", str(self._timing.renewal_s)),
        ]
        path, timeout_s = self.kind.build_path(self._namespace), self._timing.renewal_s + self._client.timeout_s
        status: Object | None = None
        try:
            async with self._client.stream(path, action=action, query=query, timeout_s=timeout_s) as lines:
                self._is_open, self._is_current, self.failure = True, True, None
                self._changed.notify()
                async for line in lines:
                    event = self._client.parse_object(line)
                    if event["type"] == "ERROR":
                        status = event["object"]
                        break
                    self._apply_event(event["type"], event["object"])
        except ProviderUnavailable:
            # Proxies drop idle connections. Only a failure to connect again shows that the cluster is unreachable.
            if not self._is_open:
                raise
        self._is_open = False
        if status is not None:
            raise translate_status(status, action=action, provider_id=self._client.provider_id)

    def _apply_event(self, event_type: str, changed: Object) -> None:
        if _is_older(_get_version(changed), self._version):
            return  # An API server whose watch cache lags can repeat what the list already contained.
        if event_type == "DELETED":
            self._remove(changed)
        elif event_type != "BOOKMARK":
            self._store(changed)
        self._version = _get_version(changed)
        self._changed.notify()

    def _store(self, changed: Object) -> None:
        # Managed fields are about half of an object's size.
        changed["metadata"].pop("managedFields", None)
        previous = self._objects.get(_get_key(changed))
        if previous is None or _get_version(previous) != _get_version(changed):
            self._objects[_get_key(changed)] = changed
            self._publish(Change("MODIFIED" if previous else "ADDED", changed, previous))

    def _remove(self, deleted: Object) -> None:
        if previous := self._objects.pop(_get_key(deleted), None):
            self._publish(Change("DELETED", deleted, previous))

    def _fail(self, error: IarnetError) -> None:
        self.failure, self._is_current, self._is_open = error, False, False
        self._publish(error)
        self._changed.notify()

    def _publish(self, item: Change | IarnetError) -> None:
        for queue in self._subscribers:
            queue.put_nowait(item)


class _Signal:
    """Wakes all waiters when something has changed."""

    def __init__(self) -> None:
        self._event = asyncio.Event()

    def notify(self) -> None:
        self._event.set()
        self._event = asyncio.Event()

    async def wait_for(self, condition: Callable[[], T | None], timeout_s: float | None) -> T:
        async with asyncio.timeout(timeout_s):
            while not (result := condition()):
                await self._event.wait()
        return result


def _get_key(found: Object) -> tuple[str, str]:
    metadata = found.get("metadata", {})
    return metadata.get("namespace", ""), metadata.get("name", "")


def _get_version(found: Object) -> str:
    return str(found["metadata"].get("resourceVersion", ""))


def _is_older(version: str, other: str) -> bool:
    """Compare resource versions of one kind, which are decimal integers that only grow (KEP-5504)."""
    return (len(version), version) < (len(other), other)


def _matches(found: Object, namespace: str | None, labels: Mapping[str, str]) -> bool:
    metadata = found.get("metadata", {})
    return namespace in (None, metadata.get("namespace")) and labels.items() <= (metadata.get("labels") or {}).items()


def _build_closed_error(client: KubernetesClient) -> ProviderUnavailable:
    return ProviderUnavailable(
        "The connection to the cluster was closed.",
        where=f"provider {client.provider_id}",
        hint="The provider was removed or changed, or the node is stopping. Try again.",
    )


def _copy_error(error: IarnetError) -> IarnetError:
    """Copy an error that many callers raise, so that their tracebacks don't accumulate on one object."""
    return copy.copy(error)
