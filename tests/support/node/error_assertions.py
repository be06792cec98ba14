"""Assertions on the errors of commands and deployments."""

import json
from typing import Any

from tests.support.node.command_line import CommandResult
from tests.support.node.harness import NodeProcess


def expect_cli_error(running: NodeProcess, *words: str, code: str, status: int) -> dict[str, Any]:
    """Run a command, assert its error code, exit status, message and hint, and return the error."""
    return parse_cli_error(running.cli("--json", *words), code, status)


def parse_cli_error(done: CommandResult, code: str, status: int) -> dict[str, Any]:
    error: dict[str, Any] = json.loads(done.err.strip().splitlines()[-1])["error"]
    assert (error["code"], done.code) == (code, status), error
    assert error["message"], error
    assert error["hint"], error
    return error


def expect_deploy_failure(running: NodeProcess, app: str, **body: Any) -> dict[str, Any]:
    """Deploy through the API, assert that it fails with a hint, and return the failure."""
    progress = running.wait_for_run(running.api("POST", f"/api/v1/apps/{app}/deploy", body or None))
    assert progress["status"] == "failed"
    failure: dict[str, Any] = progress["failure"]
    assert failure["hint"], failure
    return failure
