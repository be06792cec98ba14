"""Streaming responses of the engine."""

import socket
from collections.abc import Iterator
from typing import Any

import pytest
import requests

from iarnet.providers.docker_engine.client import connect_docker_engine
from iarnet.providers.docker_engine.raw_requests import open_engine_stream, read_json_messages
from tests.support.providers.docker_engine import engine_url

pytestmark = pytest.mark.needs("docker")


async def test_closing_a_stream_as_it_ends_does_not_break_the_next_request() -> None:
    """The SDK looks up the stream's socket and then closes it. The reader can reach the end in between."""
    sockets: list[socket.socket] = []

    def parse(response: requests.Response) -> Iterator[Any]:
        sockets.append(response.raw._fp.fp.raw._sock)  # type: ignore[union-attr]
        return read_json_messages(response)

    async with connect_docker_engine(engine_url()) as engine:
        (version,) = [item async for item in engine.stream(lambda c: open_engine_stream(c, "GET", "/version", parse))]
        sockets[0].close()
        assert (await engine.query(lambda c: c.version()))["Version"] == version["Version"]
