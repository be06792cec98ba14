"""Parsing of listening sockets from `/proc/net/tcp`."""

import pytest

from iarnet.models.instance import ListeningSocket
from iarnet.providers.docker.probe import parse_listening_sockets

HEADING = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n"


def row(address: str, state: str = "0A") -> str:
    return f"   0: {address} 00000000:0000 {state} 00000000:00000000 00:00000000 00000000     0        0 1 1 0\n"


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("00000000:1F90", ListeningSocket(port=8080)),
        ("0100007F:1F90", ListeningSocket(port=8080, loopback=True)),
        ("0B00007F:9C41", ListeningSocket(port=40001, loopback=True)),
        ("0208D20A:0050", ListeningSocket(port=80)),
        ("00000000000000000000000000000000:0BB8", ListeningSocket(port=3000)),
        ("00000000000000000000000001000000:0BB8", ListeningSocket(port=3000, loopback=True)),
        ("0000000000000000FFFF00000100007F:0BB8", ListeningSocket(port=3000, loopback=True)),
        ("0000000000000000FFFF00000208D20A:0BB8", ListeningSocket(port=3000)),
    ],
)
def test_parses_addresses(address: str, expected: ListeningSocket) -> None:
    assert parse_listening_sockets(HEADING + row(address)) == (expected,)


def test_returns_each_listening_socket_once() -> None:
    table = HEADING + row("00000000:0050", "01") + row("00000000:0051") + HEADING + row("00000000:0051")
    assert parse_listening_sockets(table) == (ListeningSocket(port=81),)
    assert parse_listening_sockets("") == parse_listening_sockets(HEADING) == ()
