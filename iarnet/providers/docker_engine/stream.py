"""Blocking engine streams (events, logs, pulls, builds) as asynchronous iterators."""

import asyncio
import contextlib
import threading
from collections.abc import AsyncGenerator, Callable, Iterator
from typing import Generic, Protocol, TypeVar

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class BlockingStream(Protocol[T_co]):
    """A blocking iterable that another thread can interrupt by closing it."""

    def __iter__(self) -> Iterator[T_co]: ...

    def close(self) -> None:
        """Close the stream and unblock its reader."""


async def iterate_in_thread(
    open_stream: Callable[[], BlockingStream[T]], translate: Callable[[Exception], Exception], max_buffered: int
) -> AsyncGenerator[T, None]:
    """Open and read a stream on a dedicated thread and yield its items, reading at most `max_buffered` ahead.

    Errors are raised through `translate`. Closing the generator closes the stream and ends the thread.
    """
    reader = _Reader(open_stream, max_buffered)
    reader.start()
    try:
        while not isinstance(item := await reader.items.get(), _End):
            reader.free_slots.release()
            yield item
        if item.error is not None:
            raise translate(item.error) from item.error
    finally:
        reader.stop()


class _End:
    def __init__(self, error: Exception | None) -> None:
        self.error = error


class _Reader(Generic[T]):
    def __init__(self, open_stream: Callable[[], BlockingStream[T]], max_buffered: int) -> None:
        self.items: asyncio.Queue[T | _End] = asyncio.Queue()
        self.free_slots = threading.Semaphore(max_buffered)
        self._open = open_stream
        self._loop = asyncio.get_running_loop()
        self._stream: BlockingStream[T] | None = None
        self._stopped = threading.Event()
        self._lock = threading.Lock()

    def start(self) -> None:
        threading.Thread(target=self._run, name="docker-stream", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()
        self.free_slots.release()
        with self._lock:
            self._close()

    def _run(self) -> None:
        error = None
        try:
            self._read()
        except Exception as e:
            error = e
        self._enqueue(_End(error))

    def _read(self) -> None:
        stream = self._open()
        with self._lock:
            self._stream = stream
            if self._stopped.is_set():
                return self._close()
        for item in stream:
            self.free_slots.acquire()
            if self._stopped.is_set():
                return None
            self._enqueue(item)
        return None

    def _close(self) -> None:
        if self._stream is None:
            return
        # The SDK takes the socket from the response, which no longer has one after the stream has ended.
        with contextlib.suppress(AttributeError, OSError):
            self._stream.close()

    def _enqueue(self, item: T | _End) -> None:
        # The loop may already be closed if the process exits with an open stream.
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self.items.put_nowait, item)
