"""The `users` and `tokens` commands."""

import json
from collections.abc import Callable

import httpx
import pytest
from typer.testing import Result

from tests.support.users import PASSWORD
from tests.unit.cli.conftest import RunningNode


def succeed(result: Result) -> str:
    assert result.exit_code == 0, result.output
    return result.stdout


def test_service_account_gets_a_token_for_one_project(call: Callable[..., Result]) -> None:
    succeed(call("users", "add", "pipeline", "--no-password"))
    succeed(call("users", "set-groups", "pipeline", "builders"))
    assert "builders" in succeed(call("users"))
    create = ("tokens", "create", "nightly", "--user", "pipeline", "--role", "viewer", "--expires-in", "2h")
    assert "--all-projects" in call(*create).stderr
    token = succeed(call(*create, "--project", "default")).removesuffix("\n")
    (listed,) = json.loads(succeed(call("tokens", "--json", "--token", token)))["tokens"]
    assert listed["scope"] == {"projects": ["default"], "role": "viewer", "actions": []}
    assert "nightly" in succeed(call("tokens", "--all-users"))
    succeed(call("users", "disable", "pipeline"))
    assert call("tokens", "--token", token).exit_code != 0
    succeed(call("users", "enable", "pipeline"))
    succeed(call("tokens", "--token", token))
    succeed(call("tokens", "revoke", token))
    assert call("tokens", "--token", token).exit_code != 0
    succeed(call("users", "rm", "pipeline", "--yes"))
    assert "pipeline" not in succeed(call("users"))


@pytest.mark.slow
def test_password_is_set_changed_and_reset(node: RunningNode, call: Callable[..., Result]) -> None:
    def log_in(password: str) -> str:
        body = {"username": "grace", "password": password}
        response = httpx.post(f"{node.url}/api/auth/login", json=body, timeout=120, trust_env=False)
        return str(response.raise_for_status().json()["access_token"])

    assert "at least 12" in call("users", "add", "grace", stdin="short\n").stderr
    succeed(call("users", "add", "grace", stdin=f"{PASSWORD}\n"))
    token = log_in(PASSWORD)
    succeed(call("users", "passwd", "--token", token, stdin=f"{PASSWORD}\na second password\n"))
    succeed(call("tokens", "rotate-key", "--revoke"))
    assert call("tokens", "--token", token).exit_code != 0
    log_in("a second password")
    succeed(call("users", "passwd", "grace", stdin="a third password\n"))
    token = log_in("a third password")
    succeed(call("users", "revoke", "grace", "--yes"))
    assert call("tokens", "--token", token).exit_code != 0
    succeed(call("users", "rm", "grace", "--yes"))
