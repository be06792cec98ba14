"""`Link` over either end of a bidirectional gRPC stream."""

import asyncio
import zlib
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Protocol

import grpc
import structlog

from iarnet.models.network import Member
from iarnet.network.base import MAX_MESSAGE_BYTES
from iarnet.network.transport.channels import COMPRESSION_THRESHOLD_BYTES
from iarnet.network.transport.status import sanitize_text
from iarnet.rpc.peer_pb2 import Frame

MAX_QUEUED_BYTES = 32 * MAX_MESSAGE_BYTES
"""How much a link queues for a peer that does not read, before it closes."""

# Charged per queued message, so that empty messages are bounded too.
_MESSAGE_OVERHEAD_BYTES = 256
# With this many unread messages, the link stops reading and HTTP/2 flow control slows the sender down.
_MAX_UNREAD_MESSAGES = 8
_MAX_QUEUED_CALLBACKS = 64
_FLUSH_TIMEOUT_S = 2.0
# gRPC raises `InvalidStateError` for a write to a finished call.
STREAM_ERRORS = (grpc.RpcError, grpc.aio.BaseError, asyncio.InvalidStateError)
log = structlog.get_logger()


class FrameStream(Protocol):
    """The methods that a client's call and a server's context share."""

    async def read(self) -> Any:
        """Return the next frame, or `grpc.aio.EOF`."""

    async def write(self, frame: Any, /) -> None:
        """Send a frame."""


class StreamLink:
    """A `Link` whose handshake is complete. Messages flow while `run` is running.

    Attributes:
        close_reason: Why either end closed the link; empty while it is open or if no reason was given.
        on_callback: Receives the token of each callback that the other end requests.
    """

    def __init__(self, stream: FrameStream, peer: Member, peer_certificate: bytes) -> None:
        self.peer = peer
        self.peer_certificate = peer_certificate
        self.close_reason = ""
        self.on_callback: Callable[[bytes], None] = lambda _: None
        self._stream = stream
        self._callbacks: deque[bytes] = deque(maxlen=_MAX_QUEUED_CALLBACKS)
        self._outbox: deque[bytes] = deque()
        self._queued_bytes = 0
        self._inbox: deque[bytes] = deque()
        self._can_write = asyncio.Event()
        self._can_receive = asyncio.Event()
        self._can_read = asyncio.Event()
        self._closed = asyncio.Event()

    def send(self, message: bytes) -> None:
        """Queue a message without waiting. An oversized message or a full queue closes the link."""
        if self._closed.is_set():
            return
        self._queued_bytes += len(message) + _MESSAGE_OVERHEAD_BYTES
        if len(message) > MAX_MESSAGE_BYTES:
            self._fail(f"a message of {len(message)} bytes exceeds the limit of {MAX_MESSAGE_BYTES}")
        elif self._queued_bytes > MAX_QUEUED_BYTES:
            self._outbox.clear()
            self._fail("the send queue overflowed")
        else:
            self._outbox.append(message)
            self._can_write.set()

    def request_callback(self, token: bytes) -> None:
        """Ask the other end to open a relayed connection. The request overtakes queued messages, and may be lost."""
        self._callbacks.append(token)
        self._can_write.set()

    async def receive(self) -> bytes | None:
        """Return the next message, or None once the link is closed. Cancelling the call loses no message."""
        while not self._inbox:
            if self._closed.is_set():
                return None
            self._can_receive.clear()
            await self._can_receive.wait()
        self._can_read.set()
        return self._inbox.popleft()

    def close(self, reason: str = "") -> None:
        """Send what is queued, tell the other end the reason, and close the link. Unread messages are dropped."""
        self._inbox.clear()
        self._mark_closed(reason)

    async def run(self, *, await_end: bool = False) -> None:
        """Move messages until the link is closed and its queue is sent, or the flush timeout expires.

        Args:
            await_end: Also wait until the other end finishes the stream. A client must, because closing its channel
                discards what is still in transit.
        """
        reader, writer = asyncio.create_task(self._read_frames()), asyncio.create_task(self._write_frames())
        try:
            await self._closed.wait()
            await asyncio.wait([reader, writer] if await_end else [writer], timeout=_FLUSH_TIMEOUT_S)
        finally:
            self._mark_closed("")
            reader.cancel()
            writer.cancel()
            await asyncio.wait([reader, writer])
            # gRPC keeps the connection open for as long as one of its calls is referenced.
            del self._stream

    async def _read_frames(self) -> None:
        reason = "the connection was lost"
        try:
            while (frame := await self._stream.read()) is not grpc.aio.EOF:
                if frame.WhichOneof("kind") == "close":
                    reason = sanitize_text(frame.close)
                    break
                if frame.WhichOneof("kind") == "callback":
                    self.on_callback(frame.callback)
                else:
                    await self._deliver(frame)
        except STREAM_ERRORS as error:
            if isinstance(error, grpc.aio.AioRpcError):
                reason = f"{reason} ({sanitize_text(error.details() or '')})"
        finally:
            self._outbox.clear()
            self._mark_closed(reason)

    async def _deliver(self, frame: Frame) -> None:
        while len(self._inbox) >= _MAX_UNREAD_MESSAGES and not self._closed.is_set():
            self._can_read.clear()
            await self._can_read.wait()
        if self._closed.is_set():
            return
        if (message := _decode_message(frame)) is None:
            self._fail(f"a frame is malformed or exceeds the limit of {MAX_MESSAGE_BYTES} bytes")
            return
        self._inbox.append(message)
        self._can_receive.set()

    async def _write_frames(self) -> None:
        # If a write fails, the reader closes the link once it has delivered what arrived before.
        with suppress(*STREAM_ERRORS):
            while self._outbox or not self._closed.is_set():
                await self._write_next()
            await self._stream.write(Frame(close=self.close_reason))

    async def _write_next(self) -> None:
        if self._callbacks:
            await self._stream.write(Frame(callback=self._callbacks.popleft()))
            return
        if not self._outbox:
            self._can_write.clear()
            await self._can_write.wait()
            return
        message = self._outbox.popleft()
        self._queued_bytes -= len(message) + _MESSAGE_OVERHEAD_BYTES
        await self._stream.write(_encode_message(message))

    def _fail(self, reason: str) -> None:
        log.warning("closing the link to a peer", peer=self.peer.name, reason=reason)
        self.close(reason)

    def _mark_closed(self, reason: str) -> None:
        if self._closed.is_set():
            return
        self.close_reason = reason
        for event in (self._closed, self._can_write, self._can_receive, self._can_read):
            event.set()


def _encode_message(message: bytes) -> Frame:
    # gRPC's own compression is not used, because a client cannot turn it off for the small messages of a stream.
    if len(message) >= COMPRESSION_THRESHOLD_BYTES and len(packed := zlib.compress(message, 1)) < len(message):
        return Frame(compressed_message=packed)
    return Frame(message=message)


def _decode_message(frame: Frame) -> bytes | None:
    """Return the message in a frame, or None if there is none or it is too large."""
    kind, message = frame.WhichOneof("kind"), frame.message
    if kind == "compressed_message":
        decompressor = zlib.decompressobj()
        try:
            message = decompressor.decompress(frame.compressed_message, MAX_MESSAGE_BYTES + 1)
        except zlib.error:
            return None
        if not decompressor.eof:
            return None
    elif kind != "message":
        return None
    return message if len(message) <= MAX_MESSAGE_BYTES else None
