"""Server-sent event responses, encoded by `fastapi.sse`.

FastAPI adds keep-alive comments only for routes that are generators. The log and event routes return either JSON or a
stream, so this module adds them.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Any, TypeVar

from fastapi.openapi.constants import REF_PREFIX
from fastapi.sse import KEEPALIVE_COMMENT, EventSourceResponse, ServerSentEvent, format_sse_event
from pydantic import BaseModel

from api.errors import ProblemDetails, to_iarnet_error, to_problem_details
from iarnet.runtime.local_health import sleep_real_time

KEEPALIVE_INTERVAL_S = 15.0
T = TypeVar("T")


def sse_response(events: AsyncIterator[ServerSentEvent]) -> EventSourceResponse:
    """Stream events to the client. An exception ends the stream with an `error` event that holds the problem."""
    headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
    return EventSourceResponse(_encode_with_keepalive(events), headers=headers)


def sse_openapi_responses(
    events: Mapping[str, type[BaseModel]], *, json_model: Any = None
) -> dict[int | str, dict[str, Any]]:
    """Return the OpenAPI response of a streaming route; `json_model` describes its non-streaming response.

    `events` has the model of each event's data. Any stream may end with `error`. `itemSchema` is from OpenAPI 3.2,
    and FastAPI uses it for its own streams too.
    """
    text, data = {"type": "string"}, {"type": "string", "contentMediaType": "application/json"}
    fields = {"event": {"enum": [*events, "error"]}, "id": text, "data": data}
    models: dict[str, type[BaseModel]] = {**events, "error": ProblemDetails}
    variants = [
        {
            "properties": {
                "event": {"const": name},
                "data": data | {"contentSchema": {"$ref": REF_PREFIX + model.__name__}},
            }
        }
        for name, model in models.items()
    ]
    item = {"type": "object", "properties": fields, "required": ["event", "data"], "oneOf": variants}
    content: dict[str, Any] = {"text/event-stream": {"itemSchema": item}}
    response: dict[str, Any] = {"description": f"Server-sent events: {', '.join(events)}.", "content": content}
    return {200: response | ({"model": json_model} if json_model else {})}


async def merge_streams(sources: Sequence[AsyncIterator[T]]) -> AsyncIterator[T]:
    """Yield items from all sources as they arrive. An error in one source cancels the others."""
    waiting = {asyncio.ensure_future(_next(source)): source for source in sources}
    try:
        while waiting:
            done, _ = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                source = waiting.pop(task)
                try:
                    item = task.result()
                except StopAsyncIteration:
                    continue
                waiting[asyncio.ensure_future(_next(source))] = source
                yield item
    finally:
        await _cancel_all(set(waiting))


async def _encode_with_keepalive(events: AsyncIterator[ServerSentEvent]) -> AsyncIterator[bytes]:
    task = asyncio.ensure_future(_next(events))
    pause = asyncio.create_task(sleep_real_time(KEEPALIVE_INTERVAL_S))
    try:
        while True:
            await asyncio.wait({task, pause}, return_when=asyncio.FIRST_COMPLETED)
            if not task.done():
                yield KEEPALIVE_COMMENT
                pause = asyncio.create_task(sleep_real_time(KEEPALIVE_INTERVAL_S))
                continue
            yield _encode(task.result())
            task = asyncio.ensure_future(_next(events))
    except StopAsyncIteration:
        return
    except Exception as error:
        yield _encode(ServerSentEvent(event="error", data=to_problem_details(to_iarnet_error(error))))
    finally:
        await _cancel_all({task, pause})


def _encode(event: ServerSentEvent) -> bytes:
    return format_sse_event(event=event.event, id=event.id, data_str=event.data.model_dump_json())


async def _next(source: AsyncIterator[T]) -> T:
    return await anext(source)


async def _cancel_all(tasks: set[asyncio.Future[Any]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
