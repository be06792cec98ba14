"""The text of join tokens, and the advertised address."""

import uuid
from dataclasses import replace

import pytest
from pydantic import ValidationError

from iarnet.config.network import NetworkSettings
from iarnet.config.sections import SocketAddress
from iarnet.config.sources import mask_secrets
from iarnet.errors import InvalidJoinToken, ProtocolMismatch
from iarnet.network.advertised_address import detect_host, resolve_advertised_address
from iarnet.network.membership.tokens import JoinToken, parse_token

TOKEN = JoinToken(b"h" * 32, str(uuid.UUID(int=7)), "[fd00::2]:50052", b"s" * 16)
TEXT = TOKEN.encode()


def test_token_round_trips_and_is_masked() -> None:
    assert parse_token(f" {TEXT}\n") == TOKEN
    assert mask_secrets(TEXT) == "***"
    assert TEXT not in repr(NetworkSettings(join_token=TEXT))


def test_truncated_or_mistyped_token_is_malformed() -> None:
    truncated = (TEXT[:length] for length in range(len(TEXT)))
    mistyped = (TEXT[:i] + ("A" if TEXT[i] != "A" else "B") + TEXT[i + 1 :] for i in range(len(TEXT) - 1))
    for text in (*truncated, *mistyped, "ü", TEXT * 9):
        with pytest.raises(InvalidJoinToken, match="malformed or incomplete"):
            parse_token(text)


def test_token_cannot_point_at_a_metadata_service() -> None:
    with pytest.raises(InvalidJoinToken):
        parse_token(replace(TOKEN, address="169.254.169.254:80").encode())


def test_token_of_another_version_is_named_as_such() -> None:
    with pytest.raises(ProtocolMismatch, match="format version 2"):
        parse_token(TEXT.replace("iarnet1", "iarnet2"))


@pytest.mark.parametrize(
    ("configured", "expected"),
    [
        ("", "10.0.0.2:7"),
        ("none", ""),
        ("rack-2", "rack-2:7"),
        ("rack-2:9", "rack-2:9"),
        ("[fd00::2]", "[fd00::2]:7"),
    ],
)
def test_advertised_address(configured: str, expected: str) -> None:
    assert resolve_advertised_address(configured, SocketAddress("10.0.0.2", 7)) == expected


def test_wildcard_is_never_advertised() -> None:
    assert resolve_advertised_address("", SocketAddress("0.0.0.0", 7)) == f"{detect_host()}:7" != "0.0.0.0:7"
    for text in ("0.0.0.0", ":50051", "[::]:1", "host:0", "http://host"):
        with pytest.raises(ValidationError, match="must be a host"):
            NetworkSettings(advertise_addr=text)
