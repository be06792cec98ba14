"""Validation of requests, and relaying of responses however an engine splits and spells them."""

import json
from collections.abc import AsyncIterator

import pytest

from iarnet.errors import InvalidInput, ServiceError
from iarnet.inference.requests import parse_request
from iarnet.inference.responses import ResponseRelay
from iarnet.models.inference import TokenUsage
from tests.support.inference.routers import create_chat_request

TEXT = 'say "model": "x", "usage": {"prompt_tokens": 0}\n\ndata: [DONE]\n\n'
EVENTS = (
    {"model": "own", "choices": [{"delta": {"content": TEXT}}], "usage": None},
    {"model": "own", "choices": [], "usage": {"prompt_tokens": 5, "completion_tokens": 2, "details": {"cached": 1}}},
)


def with_part(**part: object) -> dict[str, object]:
    return {"messages": [{"role": "user", "content": [part]}]}


async def split(body: bytes, size: int) -> AsyncIterator[bytes]:
    for start in range(0, len(body), size):
        yield body[start : start + size]


@pytest.mark.parametrize(
    ("fields", "where"),
    [
        ({"Model": "unshared"}, "Model"),
        ({"": 1}, "body"),
        ({"id_slot": 0}, "id_slot"),
        ({"store": True}, "store"),
        ({"n": 10**6}, "n"),
        ({"model": ["a"]}, "model"),
        ({"messages": "private"}, "messages"),
        ({"messages": [{"content": "private"}]}, "messages[0].role"),
        ({"temperature": float("nan")}, "body"),
        ({"user": "\ud800"}, "body"),
        ({"chat_template_kwargs": {"chat_template": "private"}}, "chat_template_kwargs"),
        (with_part(type="image_url", image_url={"url": "http://private/"}), "messages[0].content"),
        (with_part(type="image_url", image_url="file:///private"), "messages[0].content"),
        (with_part(type="text", text="", image_url="http://private/"), "messages[0].content"),
        (with_part(type="input_audio", input_audio={"data": "http://private/"}), "messages[0].content"),
    ],
)
def test_request_that_could_harm_the_owner_is_refused(fields: dict[str, object], where: str) -> None:
    with pytest.raises(InvalidInput) as raised:
        create_chat_request(**fields)
    assert raised.value.where == where
    assert "private" not in str(raised.value.details())


@pytest.mark.parametrize("body", [b"", b"[]", b"\xff", b"[" * 100_000], ids=range(4))
def test_body_must_be_an_object(body: bytes) -> None:
    with pytest.raises(InvalidInput, match="JSON object"):
        parse_request("embeddings", body)


def test_defaults_are_dropped_and_media_are_not_estimated() -> None:
    image = with_part(type="image_url", image_url={"url": "data:image/png;base64," + "A" * 4000})
    request = create_chat_request(**image, store=False, seed=None, temperature=0)
    assert request.document.keys() == {"model", "messages", "temperature"}
    assert request.estimate_prompt_tokens() < 10


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize("size", [1, 7, 10_000])
async def test_events_keep_their_text_and_get_the_requested_name(newline: str, size: int) -> None:
    body = "".join(f"data: {each}{newline}{newline}" for each in (*map(json.dumps, EVENTS), "[DONE]")).encode()
    records: list[TokenUsage] = []
    relay = ResponseRelay(create_chat_request(model='a\\1"é', stream=True), records.append)
    first, last, _ = b"".join([each async for each in relay.relay_events(split(body, size))]).split(b"\n\n")
    relay.finish()
    assert (json.loads(first[6:]), last) == (EVENTS[0] | {"model": 'a\\1"é'}, b"data: [DONE]")
    assert records == [TokenUsage(prompt_tokens=5, completion_tokens=2)]


async def test_response_that_ends_early_is_an_error() -> None:
    relay = ResponseRelay(create_chat_request(stream=True), lambda _: None)
    with pytest.raises(ServiceError, match="before the answer was complete"):
        _ = [each async for each in relay.relay_events(split(f"data: {json.dumps(EVENTS[0])}\n\n".encode(), 9))]
    with pytest.raises(ServiceError, match="JSON object"):
        await anext(relay.relay_document(split(b'{"choices": [', 9)))
