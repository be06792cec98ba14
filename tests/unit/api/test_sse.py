import asyncio
from collections.abc import AsyncIterator

import pytest
from fastapi.sse import ServerSentEvent

from api.streaming import sse
from api.streaming.sse import merge_streams, sse_response
from iarnet.errors import NotFound
from iarnet.models.base import Value


class Line(Value):
    component: str


def message(text: str) -> ServerSentEvent:
    return ServerSentEvent(event="line", data=Line(component=text), id="7")


async def body(messages: AsyncIterator[ServerSentEvent]) -> list[str]:
    return [
        str(bytes(chunk), "utf-8")
        async for chunk in sse_response(messages).body_iterator
        if not isinstance(chunk, str)
    ]


async def test_event_has_name_id_and_single_data_line() -> None:
    async def one() -> AsyncIterator[ServerSentEvent]:
        yield message("a\nb")

    assert await body(one()) == ['event: line\ndata: {"component":"a\\nb"}\nid: 7\n\n']


async def test_error_ends_stream_with_error_event() -> None:
    async def failing() -> AsyncIterator[ServerSentEvent]:
        yield message("a")
        raise NotFound("gone", hint="look elsewhere")

    received = await body(failing())
    assert len(received) == 2
    assert received[1].startswith("event: error\n")
    assert '"code":"NotFound"' in received[1]


async def test_idle_stream_sends_keepalives(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sse, "KEEPALIVE_INTERVAL_S", 0.01)
    go_on = asyncio.Event()

    async def silent() -> AsyncIterator[ServerSentEvent]:
        await go_on.wait()
        yield message("late")

    received = []
    async for chunk in sse_response(silent()).body_iterator:
        received.append(chunk)
        if len(received) == 2:
            go_on.set()
    assert received[:2] == [b": ping\n\n", b": ping\n\n"]
    assert received[-1] == b'event: line\ndata: {"component":"late"}\nid: 7\n\n'


async def test_disconnect_cancels_source() -> None:
    ended = asyncio.Event()

    async def endless() -> AsyncIterator[ServerSentEvent]:
        try:
            yield message("a")
            await asyncio.Event().wait()
        finally:
            ended.set()

    chunks = sse_response(endless()).body_iterator
    assert isinstance(chunks, AsyncIterator)
    await anext(chunks)
    reading = asyncio.ensure_future(_next(chunks))
    await asyncio.sleep(0)
    reading.cancel()
    await asyncio.gather(reading, return_exceptions=True)
    async with asyncio.timeout(5):
        await ended.wait()


async def test_merge_yields_all_items_in_arrival_order() -> None:
    first_may_go = asyncio.Event()

    async def first() -> AsyncIterator[str]:
        await first_may_go.wait()
        yield "a"

    async def second() -> AsyncIterator[str]:
        yield "b"
        yield "c"
        first_may_go.set()

    assert [item async for item in merge_streams([first(), second()])] == ["b", "c", "a"]
    assert [item async for item in merge_streams([])] == []  # type: ignore[var-annotated]


async def _next(chunks: AsyncIterator[object]) -> object:
    return await anext(chunks)
