"""The validator of untrusted peer addresses."""

import asyncio
import itertools
import socket
import threading

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import InvalidInput, NodeUnreachable
from iarnet.network.addresses import filter_peer_addresses, parse_peer_address, resolve_peer_address


@pytest.mark.parametrize(
    ("text", "canonical"),
    [
        ("10.0.0.2:50051", "10.0.0.2:50051"),
        ("127.0.0.1:00080", "127.0.0.1:80"),
        ("Node-1.Example.COM:1", "node-1.example.com:1"),
        ("node.example.com.:1", "node.example.com.:1"),
        ("compose_node_1:65535", "compose_node_1:65535"),
        ("[FD00:0::2]:50051", "[fd00::2]:50051"),
        ("[::1]:50051", "[::1]:50051"),
        ("[::ffff:10.0.0.2]:50051", "10.0.0.2:50051"),
    ],
)
def test_valid_address_has_one_spelling(text: str, canonical: str) -> None:
    assert str(parse_peer_address(text)) == canonical


REFUSED = {
    "host:port": [
        *("", "node", ":50051", "node:0", "node:65536", "node:1\n", "a..b:1", "-a:1", ".:1", "u@node:1", "nöde:1"),
        *("a" * 64 + ":1", "a." * 130 + "b:1", "unix:/run/docker.sock", "dns:///node:1", "ipv4:10.0.0.1:1"),
        *("[fe80::1%eth0]:1", "[10.0.0.1]:1", "fd00::2:1", "\u212a:1"),
    ],
    "URI scheme": ["unix:50051", "UNIX:1", "unix-abstract:1", "vsock:3", "dns:53", "xds:1"],
    "standard notation": ["2852039166:80", "0xa9fea9fe:80", "0251.0376.0251.0376:80", "169.254.43518:80", "0:80"],
    "link-local": [
        *("169.254.169.254:80", "169.254.169.254.:80", "[fe80::1]:1", "[::ffff:169.254.169.254]:80"),
        *("[::ffff:a9fe:a9fe]:80", "[64:ff9b::a9fe:a9fe]:80", "[2002:a9fe:a9fe::]:80"),
    ],
    "multicast": ["224.0.0.1:1", "[ff02::1]:1"],
    "unspecified": ["0.0.0.0:1", "0.1.2.3:1", "[::]:1", "[::ffff:0.0.0.0]:1"],
    "reserved": ["255.255.255.255:1", "240.0.0.1:1", "[::169.254.169.254]:80", "[64:ff9b:1::a9fe:a9fe]:80"],
    "metadata": ["100.100.100.200:80", "168.63.129.16:80", "[fd00:ec2::254]:80", "Metadata.Google.Internal.:80"],
}


@pytest.mark.parametrize(("problem", "text"), [(p, text) for p, texts in REFUSED.items() for text in texts])
def test_invalid_address_is_refused_with_the_reason(problem: str, text: str) -> None:
    with pytest.raises(InvalidInput, match=problem) as raised:
        parse_peer_address(text)
    assert raised.value.message.isprintable()
    assert len(raised.value.message) < 200


@pytest.mark.parametrize("text", ["127.0.0.2:1", "[::1]:1", "[::ffff:127.0.0.1]:1", "localhost:1", "a.localhost.:1"])
def test_loopback_can_be_refused(text: str) -> None:
    parse_peer_address(text)
    with pytest.raises(InvalidInput, match="loopback"):
        parse_peer_address(text, allow_loopback=False)


@given(st.text() | st.from_regex(r"\[?[0-9a-fx:._-]{1,20}\]?:[0-9]{1,5}", fullmatch=True))
def test_any_text_is_refused_or_has_a_stable_spelling(text: str) -> None:
    accepted = filter_peer_addresses([text])
    assert filter_peer_addresses(accepted) == accepted


def test_filter_drops_invalid_and_repeated_addresses_and_caps_the_rest() -> None:
    assert filter_peer_addresses(["B:1", "unix:1", "b:1", "a:1", "c:1"], limit=2) == ["b:1", "a:1"]
    assert filter_peer_addresses(itertools.repeat("unix:1")) == []


async def test_name_resolves_to_ip_addresses() -> None:
    assert "127.0.0.1:7" in await resolve_peer_address("localhost:7")
    assert await resolve_peer_address("[fd00::2]:7") == ["[fd00::2]:7"]


async def test_name_that_resolves_to_a_metadata_address_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *rest: resolve("169.254.169.254", *rest))
    with pytest.raises(InvalidInput, match=r"resolves to 169\.254\.169\.254:80"):
        await resolve_peer_address("rebinding.test:80")


async def test_hanging_lookups_do_not_block_other_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    released = threading.Event()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: released.wait())
    lookups = [resolve_peer_address(f"host-{number}.test:80", timeout_s=0.2) for number in range(64)]
    try:
        assert {type(error) for error in await asyncio.gather(*lookups, return_exceptions=True)} == {NodeUnreachable}
        await asyncio.wait_for(asyncio.to_thread(int), 20)
    finally:
        released.set()
