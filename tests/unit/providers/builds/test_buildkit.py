"""Flow control and cancellation of the build message stream."""

import asyncio
import io
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from iarnet.providers.builds import buildkit
from iarnet.providers.docker_engine.connection import DockerEngineConnection

MESSAGES = 5000


class FastStream:
    """A build response that produces messages as fast as they are read."""

    def __init__(self) -> None:
        self.exhausted = threading.Event()
        self.closed = threading.Event()

    def __iter__(self) -> Iterator[dict[str, Any]]:
        for n in range(MESSAGES):
            yield {"stream": f"{n}\n"}
        self.exhausted.set()

    def close(self) -> None:
        self.closed.set()


@pytest.fixture
def stream(monkeypatch: pytest.MonkeyPatch) -> FastStream:
    response = FastStream()
    monkeypatch.setattr(DockerEngineConnection, "client", lambda self: None)
    monkeypatch.setattr(buildkit, "open_engine_stream", lambda *args, **kwargs: response)
    return response


async def build(on_message: Callable[[dict[str, Any]], None]) -> None:
    await buildkit.run_build("unix:///nowhere", io.BytesIO(), on_message, tag="app:1", dockerfile="Dockerfile")


async def test_reads_no_faster_than_messages_are_consumed(stream: FastStream) -> None:
    received: list[str] = []

    def on_message(message: dict[str, Any]) -> None:
        # Block the loop on the first message: without backpressure, the whole stream would be read meanwhile.
        assert received or not stream.exhausted.wait(0.5)
        received.append(message["stream"])

    await build(on_message)
    assert received == [f"{n}\n" for n in range(MESSAGES)]


async def test_cancellation_does_not_wait_for_buffer_space(stream: FastStream) -> None:
    started = asyncio.Event()
    task = asyncio.create_task(build(lambda message: started.set()))
    await started.wait()
    task.cancel()
    await asyncio.wait([task], timeout=60)
    assert task.cancelled()
    assert stream.closed.is_set()
