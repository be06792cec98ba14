"""Defaults for unset token variables."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

NODE = {"package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}'}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("JWT_ALGORITHM", "HS256"),
        ("JWT_EXPIRES_IN", "1d"),
        ("REFRESH_TOKEN_EXPIRY", "7d"),
        ("ACCESS_TOKEN_EXPIRE_MINUTES", "1440"),
        ("JWT_ACCESS_TOKEN_EXPIRATION_MS", "86400000"),
        ("OFFER_EXPIRES", None),
    ],
)
def test_sets_conventional_defaults(name: str, value: str | None) -> None:
    code = f"require('express')().listen(1234); sign(process.env.{name})"
    (found,) = analyze(InMemorySourceTree(NODE | {"a.js": code})).components
    assert {variable.name: variable.value for variable in found.env}[name] == value


def test_keeps_default_from_code() -> None:
    code = "require('express')().listen(1234); sign(process.env.JWT_EXPIRES_IN || '2h')"
    (found,) = analyze(InMemorySourceTree(NODE | {"a.js": code})).components
    assert [variable.value for variable in found.env if variable.name == "JWT_EXPIRES_IN"] == [None]


def test_local_libsql_file_gets_dummy_token() -> None:
    code = (
        "const to = [process.env.DATABASE_URL!, process.env.DATABASE_AUTH_TOKEN]\nrequire('express')().listen(4321)"
    )
    files = {"package.json": '{"dependencies": {"express": "4", "@libsql/client": "1"}}', "index.js": code}
    for example, token in (("file:dev.db", "none"), ("libsql://shop.turso.io", None)):
        [api] = analyze(InMemorySourceTree({**files, ".env.example": f"DATABASE_URL={example}"})).components
        assert {variable.name: variable.value for variable in api.env}["DATABASE_AUTH_TOKEN"] == token
