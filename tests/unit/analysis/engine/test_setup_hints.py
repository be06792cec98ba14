"""Whoever deploys a program is told what it can be told."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree

SERVER = 'package main\nfunc main() {{ http.ListenAndServe(":80", nil); {} }}\n'


@pytest.mark.parametrize(
    ("code", "told"),
    [
        ('env("SHOP_ADMIN_PASSWORD"); env("SHOP_ADMIN_USER")', ["first-user"]),
        ('env("ADMIN_USER")', []),
        ('env("POSTGRES_ADMIN_PASSWORD")', []),
        ('env("SHOP_PUBLIC_URL")', ["own-address"]),
        ('env("INTERNAL_APP_URL"); env("API_URL")', []),
    ],
)
def test_who_signs_in_first_and_where_it_is_reached(code: str, told: list[str]) -> None:
    found = analyze(MemoryTree({"go.mod": "module a\n", "main.go": SERVER.format(code)})).warnings
    assert [warning.code for warning in found] == told


def test_what_is_said_already_is_not_asked_for() -> None:
    compose = "services: {a: {build: ., ports: ['80:80'], environment: {SITE_URL: 'http://a.lan'}}}"
    files = {"go.mod": "module a\n", "main.go": SERVER.format('env("SITE_URL")'), "compose.yaml": compose}
    assert "own-address" not in {warning.code for warning in analyze(MemoryTree(files)).warnings}
