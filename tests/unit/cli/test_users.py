"""The `users` and `tokens` commands."""

import json
from collections.abc import Callable

import httpx
from typer.testing import Result

from tests.support.users import PASSWORD
from tests.unit.cli.conftest import RunningNode


def succeed(result: Result) -> str:
    assert result.exit_code == 0, result.output
    return result.stdout


def test_service_account_gets_a_token_for_one_project(call: Callable[..., Result]) -> None:
    succeed(call("admin", "users", "create", "pipeline", "--no-password"))
    succeed(call("admin", "users", "set", "pipeline", "--team", "builders"))
    assert "builders" in succeed(call("admin", "users"))
    create = ("admin", "tokens", "create", "nightly", "--user", "pipeline", "--role", "viewer", "--ttl", "2h")
    assert "--all-projects" in call(*create).stderr
    token = succeed(call(*create, "--project", "default")).removesuffix("\n")
    (listed,) = json.loads(succeed(call("admin", "tokens", "--json", "--token", token)))["tokens"]
    assert listed["scope"] == {"projects": ["default"], "role": "viewer", "actions": [], "models": []}
    assert "nightly" in succeed(call("admin", "tokens", "--all-users"))
    succeed(call("admin", "users", "disable", "pipeline"))
    assert call("admin", "tokens", "--token", token).exit_code != 0
    succeed(call("admin", "users", "enable", "pipeline"))
    succeed(call("admin", "tokens", "--token", token))
    succeed(call("admin", "tokens", "rm", token))
    assert call("admin", "tokens", "--token", token).exit_code != 0
    succeed(call("admin", "users", "rm", "pipeline", "--yes"))
    assert "pipeline" not in succeed(call("admin", "users"))


def test_password_is_set_changed_and_reset(node: RunningNode, call: Callable[..., Result]) -> None:
    def log_in(password: str) -> str:
        body = {"username": "grace", "password": password}
        response = httpx.post(f"{node.url}/api/auth/login", json=body, timeout=120, trust_env=False)
        return str(response.raise_for_status().json()["access_token"])

    assert "at least 12" in call("admin", "users", "create", "grace", stdin="short\n").stderr
    succeed(call("admin", "users", "create", "grace", stdin=f"{PASSWORD}\n"))
    token = log_in(PASSWORD)
    succeed(call("admin", "users", "passwd", "--token", token, stdin=f"{PASSWORD}\na second password\n"))
    succeed(call("admin", "tokens", "rotate-key", "--revoke"))
    assert call("admin", "tokens", "--token", token).exit_code != 0
    log_in("a second password")
    succeed(call("admin", "users", "passwd", "grace", stdin="a third password\n"))
    token = log_in("a third password")
    succeed(call("admin", "users", "revoke", "grace", "--yes"))
    assert call("admin", "tokens", "--token", token).exit_code != 0
    succeed(call("admin", "users", "rm", "grace", "--yes"))
