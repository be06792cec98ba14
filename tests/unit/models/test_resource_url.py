"""URLs of external resources."""

import pytest

from iarnet.models.resource_url import ResourceUrl, parse_resource_url


def test_password_is_taken_out() -> None:
    url = parse_resource_url("postgresql://app:a%2Fb%40c@[::1]/orders?sslmode=require")
    text = "postgresql://app@[::1]/orders?sslmode=require"
    assert url == ResourceUrl(text, "postgres", "::1", 5432, path="/orders", password="a/b@c")
    assert "a/b" not in repr(url)
    assert parse_resource_url("rediss://:sesame@cache:6380/0").text == "rediss://cache:6380/0"


def test_path_is_a_file() -> None:
    assert parse_resource_url("file:///data//analytics.db") == parse_resource_url("/data/analytics.db")


@pytest.mark.parametrize(
    "text",
    [
        "sesame",
        "ftp://ann:sesame@host",
        "tcp://ann:sesame@host",
        "redis://:sesame@host:0",
        "redis://:sesame@",
        "postgresql://ann:123/sesame@host/db",
        "postgresql://ann:123#sesame@host/db",
        "postgresql://host/db?password=sesame",
        "mongodb://ann:sesame@one:1,two:2",
        "http://host/sesame HTTP/1.1",
        "http://host/sesame\r\nHost: other",
        "redis://:sesame%00@host",
    ],
)
def test_invalid_url_is_not_repeated(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must ") as raised:
        parse_resource_url(text)
    assert "sesame" not in str(raised.value)
