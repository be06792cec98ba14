"""Warnings about admin account and public URL variables."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

SERVER = 'package main\nfunc main() {{ http.ListenAndServe(":80", nil); {} }}\n'


@pytest.mark.parametrize(
    ("code", "codes"),
    [
        ('env("SHOP_ADMIN_PASSWORD"); env("SHOP_ADMIN_USER")', ["admin-account-env"]),
        ('env("ADMIN_USER")', []),
        ('env("POSTGRES_ADMIN_PASSWORD")', []),
        ('env("SHOP_PUBLIC_URL")', ["public-url-env"]),
        ('env("INTERNAL_APP_URL"); env("API_URL")', []),
    ],
)
def test_warns_about_admin_and_url_variables(code: str, codes: list[str]) -> None:
    found = analyze(InMemorySourceTree({"go.mod": "module a\n", "main.go": SERVER.format(code)})).warnings
    assert [warning.code for warning in found] == codes


def test_no_warning_if_variable_is_set() -> None:
    compose = "services: {a: {build: ., ports: ['80:80'], environment: {SITE_URL: 'http://a.lan'}}}"
    files = {"go.mod": "module a\n", "main.go": SERVER.format('env("SITE_URL")'), "compose.yaml": compose}
    assert "public-url-env" not in {warning.code for warning in analyze(InMemorySourceTree(files)).warnings}
