"""Container logs as lines with a timestamp and a stream name."""

import struct
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing
from datetime import datetime
from typing import Literal

import requests

from iarnet.models.instance import LogLine, LogQuery
from iarnet.providers.docker.exec import DockerExecSession
from iarnet.providers.docker.exec_stream import open_attach_stream
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.raw_requests import open_engine_stream
from iarnet.providers.progress import add_progress

_Frame = tuple[Literal["stdout", "stderr"], bytes]

_HEADER = struct.Struct(">BxxxL")
_MAX_LINE_LENGTH = 64 * 1024
# Bounds the memory of a stream that nobody reads. A member may open 256 of them.
_BUFFERED_FRAMES = 64


def stream_logs(
    engine: DockerEngineClient, id: str, name: str, query: LogQuery, *, tty: bool = False
) -> AsyncGenerator[LogLine, None]:
    """Stream a container's log lines, attributed to instance `name`. Raises `NotFound`.

    `tty` must match the container's configuration, because it changes the framing.
    """

    async def attach() -> DockerExecSession:
        return DockerExecSession(engine, await open_attach_stream(engine, id))

    lines = _stream_lines(engine, id, name, query, tty=tty)
    return add_progress(lines, attach, name) if query.follow and query.progress and not tty else lines


async def _stream_lines(
    engine: DockerEngineClient, id: str, name: str, query: LogQuery, *, tty: bool
) -> AsyncGenerator[LogLine, None]:
    parameters = {
        "stdout": 1,
        "stderr": 1,
        "timestamps": 1,
        "follow": int(query.follow),
        "tail": "all" if query.tail is None else query.tail,
        "since": f"{query.since.timestamp():.6f}" if query.since else "",
    }
    lines = _LineAssembler(name)
    parse = _read_tty_frames if tty else _read_multiplexed_frames
    frames = engine.stream(
        lambda c: open_engine_stream(c, "GET", f"/containers/{id}/logs", parse, params=parameters),
        max_buffered=_BUFFERED_FRAMES,
    )
    async with aclosing(frames) as received:
        async for frame in received:
            for line in lines.add(frame):
                yield line
    for line in lines.flush():
        yield line


class _LineAssembler:
    """Reassembles log frames into lines.

    The engine splits a long line into frames. Each has its own timestamp, and only the last ends with a newline.
    """

    def __init__(self, instance: str) -> None:
        self._instance = instance
        self._partial: dict[str, LogLine] = {}

    def add(self, frame: _Frame) -> list[LogLine]:
        """Add a frame and return the line that it completes, if any."""
        source, data = frame
        stamp, _, text = data.decode(errors="replace").partition(" ")
        partial = self._partial.pop(source, None)
        if partial is None:
            partial = LogLine(instance=self._instance, time=datetime.fromisoformat(stamp), stream=source, text="")
        line = partial.model_copy(update={"text": partial.text + text.removesuffix("\n").removesuffix("\r")})
        if text.endswith("\n") or len(line.text) >= _MAX_LINE_LENGTH:
            return [line]
        self._partial[source] = line
        return []

    def flush(self) -> list[LogLine]:
        """Return the unterminated lines that remain at the end of the log."""
        return list(self._partial.values())


def _read_tty_frames(response: requests.Response) -> Iterator[_Frame]:
    """Parse the log of a container with a TTY: plain lines, all on stdout. Long lines are truncated."""
    rest = b""
    while chunk := response.raw.read1(_MAX_LINE_LENGTH):
        *lines, rest = (rest + chunk).split(b"\n")
        rest = rest[:_MAX_LINE_LENGTH]
        yield from (("stdout", line[:_MAX_LINE_LENGTH] + b"\n") for line in lines)
    if rest:
        yield "stdout", rest


def _read_multiplexed_frames(response: requests.Response) -> Iterator[_Frame]:
    """Parse a multiplexed log, in which each frame has a header with its stream ID and length."""
    raw = response.raw
    while len(header := raw.read(_HEADER.size)) == _HEADER.size:
        stream_id, length = _HEADER.unpack(header)
        yield ("stderr" if stream_id == 2 else "stdout"), raw.read(length)
