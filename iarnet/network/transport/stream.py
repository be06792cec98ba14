"""`PeerStream` over either end of an `OpenStream` call."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import asynccontextmanager

import grpc

from iarnet.errors import IarnetError, NodeUnreachable, PayloadTooLarge
from iarnet.network.base import MAX_MESSAGE_BYTES, MAX_PAYLOAD_BYTES
from iarnet.network.transport.link import STREAM_ERRORS, FrameStream
from iarnet.network.transport.status import decode_error, encode_error, sanitize_text
from iarnet.rpc.peer_pb2 import StreamFrame, StreamResult

METHOD_KEY = "method-bin"
PROVIDER_KEY = "provider-id-bin"

_ACCESS_CHECK_INTERVAL_S = 0.5


class MessageStream:
    """A `PeerStream` that its responder has accepted. Its owner must call `aclose`.

    Args:
        frames: The gRPC call or its context.
        peer_name: The name of the other end, for errors.
        is_caller: Whether this is the caller's end.
        reserve: Is told the size of a message in bytes while it arrives, and may raise `IarnetError`.
    """

    def __init__(
        self, frames: FrameStream, peer_name: str, *, is_caller: bool, reserve: Callable[[int], None] = lambda _: None
    ) -> None:
        self._frames = frames
        self._peer_name = peer_name
        self._is_caller = is_caller
        self._reserve = reserve
        self._inbox: deque[bytes] = deque()
        self._changed = asyncio.Event()
        self._error: IarnetError | None = None
        self._has_ended = self._is_send_closed = self._is_discarding = self._is_write_failed = False
        self._writer: asyncio.Task[None] | None = None
        self._reader = asyncio.create_task(self._read_frames())

    async def send(self, data: bytes) -> None:
        """Send a message. See `PeerStream.send`."""
        check_payload_size(len(data), self._peer_name)
        if self._is_send_closed:
            raise RuntimeError("the stream was closed for sending")
        await self._write(_split_message(data))
        if self._is_write_failed:
            await asyncio.wait([self._reader])
        if self._error:
            raise self._error

    async def close_send(self) -> None:
        """Tell the other end that no message follows."""
        if not self._is_send_closed:
            self._is_send_closed = True
            await self._write([StreamFrame(end=True)])

    async def receive(self) -> bytes | None:
        """Return the next message, or None after the last one. See `PeerStream.receive`."""
        await self._wait_until(lambda: bool(self._inbox or self._error or self._has_ended))
        if self._inbox:
            self._changed.set()
            return self._inbox.popleft()
        if self._error:
            raise self._error
        return None

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Iterate over the remaining messages."""
        while (message := await self.receive()) is not None:
            yield message

    async def send_result(self, error: IarnetError | None) -> None:
        """Send the responder's last frame, and discard the caller's messages from now on."""
        self._is_discarding = True
        self._changed.set()
        await self._write([create_result_frame(error)])

    async def wait_closed(self) -> None:
        """Wait until the other end has gone away."""
        await asyncio.wait([self._reader])

    def fail(self, error: IarnetError) -> None:
        """Stop sending and receiving, and raise `error` from both."""
        self._error = self._error or error
        self._inbox.clear()
        self._changed.set()
        for task in filter(None, (self._reader, self._writer)):
            task.cancel()

    async def aclose(self) -> None:
        """Stop the stream's tasks."""
        self.fail(create_lost_error(self._peer_name, "the stream was closed"))
        await asyncio.wait(list(filter(None, (self._reader, self._writer))))
        # gRPC keeps the connection open for as long as one of its calls is referenced.
        del self._frames

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()

    async def _write(self, frames: Iterable[StreamFrame]) -> None:
        # gRPC allows one write at a time, and cannot cancel it. In a task, a message is always sent whole.
        while self._writer and not self._writer.done():
            await asyncio.wait([self._writer])
        if not self._reader.done():
            self._writer = asyncio.create_task(self._write_frames(frames))
            await asyncio.wait([self._writer])

    async def _write_frames(self, frames: Iterable[StreamFrame]) -> None:
        try:
            for frame in frames:
                await self._frames.write(frame)
        except STREAM_ERRORS:
            # The reader finds the reason, behind what has already arrived.
            self._is_write_failed = True
            self._changed.set()

    async def _read_frames(self) -> None:
        try:
            await self._read_until_result()
        except IarnetError as error:
            self._error = self._error or error
        # gRPC also raises a cancellation when the call's channel is closed.
        except (*STREAM_ERRORS, asyncio.CancelledError) as failure:
            details = failure.details() if isinstance(failure, grpc.aio.AioRpcError) else ""
            self._error = self._error or create_lost_error(self._peer_name, details or "the call was cancelled")
        finally:
            self._changed.set()

    async def _read_until_result(self) -> None:
        received = bytearray()
        while isinstance(frame := await self._frames.read(), StreamFrame):
            kind = frame.WhichOneof("kind")
            if kind == "result" and self._is_caller:
                if frame.result.HasField("error"):
                    raise decode_error(frame.result.error)
                self._has_ended = True
                return
            if kind == "end":
                self._has_ended = self._has_ended or not self._is_caller
                self._changed.set()
            elif kind != "message" and not frame.part:
                raise create_lost_error(self._peer_name, "it sent a malformed frame")
            elif not self._is_discarding:
                received += frame.part or frame.message
                if self._accept_size(len(received)) and kind == "message":
                    message, received = bytes(received), bytearray()
                    await self._deliver(message)
        raise create_lost_error(self._peer_name, "the stream ended early")

    def _accept_size(self, size_bytes: int) -> bool:
        try:
            check_payload_size(size_bytes, self._peer_name)
            self._reserve(size_bytes)
        except IarnetError as error:
            # Reading continues, so that the caller can finish sending and then learns of the error.
            self._error, self._is_discarding = error, True
            self._changed.set()
        return not self._is_discarding

    async def _deliver(self, message: bytes) -> None:
        # While this waits, HTTP/2 flow control slows down the sender of this stream only.
        await self._wait_until(lambda: not self._inbox or self._is_discarding or self._is_write_failed)
        if not self._is_discarding:
            self._inbox.append(message)
            self._changed.set()


def create_result_frame(error: IarnetError | None) -> StreamFrame:
    """Return the responder's last frame."""
    return StreamFrame(result=StreamResult(error=encode_error(error) if error else None))


def check_payload_size(size_bytes: int, where: str) -> None:
    """Raise `PayloadTooLarge` if a payload or message exceeds `MAX_PAYLOAD_BYTES`."""
    if size_bytes > MAX_PAYLOAD_BYTES:
        message = f"A message between nodes exceeds the limit of {MAX_PAYLOAD_BYTES // 2**20} MiB."
        raise PayloadTooLarge(message, where=where, hint="Put large files into the image or a volume.")


def create_lost_error(name: str, reason: str) -> IarnetError:
    """Return the error for a call that a connection did not carry to its end."""
    message = f"The connection to the node {name} was lost: {sanitize_text(reason).rstrip('.')}."
    return NodeUnreachable(message, where=name, hint="See its status in `iarnet network peers`, and retry.")


@asynccontextmanager
async def watch_access(check: Callable[[], object], on_refusal: Callable[[IarnetError], None]) -> AsyncIterator[None]:
    """Call `check` now and periodically during the block. Its first error is raised, a later one is reported.

    Polling also covers the changes that nothing announces, such as a certificate's expiry.
    """
    timer: asyncio.TimerHandle

    def run_check() -> None:
        nonlocal timer
        try:
            check()
        except IarnetError as error:
            on_refusal(error)
        else:
            timer = loop.call_later(_ACCESS_CHECK_INTERVAL_S, run_check)

    check()
    loop = asyncio.get_running_loop()
    timer = loop.call_later(_ACCESS_CHECK_INTERVAL_S, run_check)
    try:
        yield
    finally:
        timer.cancel()


@asynccontextmanager
async def require_access(check: Callable[[], object]) -> AsyncIterator[None]:
    """Like `watch_access`, but cancel the block at a later error, and raise that error."""
    refusals: list[IarnetError] = []

    def cancel_block(error: IarnetError) -> None:
        refusals.append(error)
        scope.reschedule(0)

    try:
        async with asyncio.timeout(None) as scope, watch_access(check, cancel_block):
            yield
    except TimeoutError:
        if not refusals:
            raise
    if refusals:
        raise refusals[0]


def _split_message(data: bytes) -> Iterator[StreamFrame]:
    for start in range(0, len(data) or 1, MAX_MESSAGE_BYTES):
        part = data[start : (end := start + MAX_MESSAGE_BYTES)]
        yield StreamFrame(part=part) if end < len(data) else StreamFrame(message=part)
