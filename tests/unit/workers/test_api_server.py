"""The API's listening socket and documentation URL."""

import asyncio
import socket
import sys

import pytest

from iarnet.config.sections import SocketAddress
from iarnet.errors import PortTaken
from workers.process.api_server import _bind_socket, describe_console_link, format_docs_url, reserve_other_loopback


async def test_connections_have_tcp_nodelay() -> None:
    nodelay: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    def accepted(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nodelay.set_result(writer.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY))
        writer.close()

    listener = _bind_socket(SocketAddress(host="127.0.0.1", port=0))
    async with await asyncio.start_server(accepted, sock=listener):
        with socket.create_connection(listener.getsockname()):
            assert await nodelay


@pytest.mark.parametrize(("terminal", "expected"), [(True, "http://here/docs?token=t"), (False, "http://here/docs")])
def test_docs_url_includes_token_only_on_terminal(
    monkeypatch: pytest.MonkeyPatch, terminal: bool, expected: str
) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: terminal)
    assert format_docs_url("http://here", "t") == expected


@pytest.mark.parametrize("terminal", [True, False])
def test_console_link_includes_token_only_on_terminal(monkeypatch: pytest.MonkeyPatch, terminal: bool) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: terminal)
    link = describe_console_link("http://here", "secret+1")
    assert link == "http://here/ui/#token=secret%2B1" if terminal else "secret" not in link


def test_nobody_else_can_listen_on_the_other_loopback_address() -> None:
    with socket.create_server(("127.0.0.1", 0)) as stranger:
        address = SocketAddress("::1", stranger.getsockname()[1])
        with pytest.raises(PortTaken, match=r"127\.0\.0\.1"), reserve_other_loopback(address):
            pass
    with reserve_other_loopback(address), pytest.raises(OSError, match="in use"):
        socket.create_server(("127.0.0.1", address.port))
