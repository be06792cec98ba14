"""Every wait in the product has a timeout, or a comment that says why it needs none."""

import ast
import re
from typing import Any

import pytest

from activities import options
from tests.support.product_source import Call, SourceFile, find_calls, find_sources

NO_TIMEOUT = "# No timeout:"
ADVICE = f"Set a timeout, or write `{NO_TIMEOUT} REASON` directly above these lines"

OPTIONS: dict[str, Any] = {k: v for k, v in vars(options).items() if k.isupper() and isinstance(v, dict)}

CLIENTS = {
    *("httpx.Client", "httpx.AsyncClient", "httpx.get", "httpx.post", "docker.APIClient", "docker.DockerClient"),
    *("_Client", "subprocess.run", "socket.create_connection", "urllib.request.urlopen", "smtplib.SMTP"),
}
"""Calls that accept a `timeout` argument."""

STREAMS = {"asyncio.open_connection", "asyncio.open_unix_connection", "grpc.aio.insecure_channel", "asyncssh.connect"}
"""Calls that have no timeout of their own. An enclosing `async with asyncio.timeout(...)` gives them one."""


def test_every_activity_has_start_and_completion_timeouts() -> None:
    [file] = [each for each in find_sources("activities") if each.path == "activities/options.py"]
    assignments = {get_assigned_name(statement): statement for statement in file.tree.body}

    unlimited = []
    for name, found in OPTIONS.items():
        assert found["start_to_close_timeout"].total_seconds() > 0, name

        has_deadline = "schedule_to_close_timeout" in found
        limits_start = has_deadline or "schedule_to_start_timeout" in found
        limits_retries = has_deadline or found["retry_policy"].maximum_attempts > 0
        if file.has_reason(assignments[name], NO_TIMEOUT):
            assert not limits_start, f"{name} has a timeout now. Remove its `{NO_TIMEOUT}` comment."
        elif not (limits_start and limits_retries):
            unlimited.append(f"{file.path}:{assignments[name].lineno}")

    assert not unlimited, f"An activity must not wait for a worker or retry forever. {ADVICE}: {unlimited}"


def test_every_activity_call_sets_timeouts() -> None:
    started = []
    for call in find_calls("workflows", matching=r"(execute|start)_\w*activity"):
        # An interceptor passes on a call that already has its timeouts.
        is_interceptor = any(function.name == call.short_name for function in call.functions)
        if re.match(r"(execute|start)_\w*activity", call.short_name) and not is_interceptor:
            started.append(call)
    assert started

    for call in started:
        given = {keyword.arg for keyword in call.node.keywords}
        assert given & {None, "start_to_close_timeout"}, f"Pass options from activities/options.py: {call.location}"


def test_every_wait_of_a_workflow_has_a_deadline_or_a_reason() -> None:
    calls = find_calls("workflows", matching=r"\.wait(_condition)?\(")
    waits = [call for call in calls if call.name.endswith((".wait_condition", ".wait"))]
    assert waits

    unexplained = [call.location for call in waits if not is_limited_or_explained(call)]
    assert not unexplained, f"{ADVICE}: {unexplained}"


def test_every_external_call_has_a_timeout_or_a_reason() -> None:
    names = CLIENTS | STREAMS
    calls = find_calls(matching="|".join(re.escape(f"{name}(") for name in names))
    external = [call for call in calls if call.name in names]
    assert {call.name for call in external} >= {"httpx.Client", "httpx.AsyncClient", "docker.APIClient"}

    unexplained = [call.location for call in external if not is_limited_or_explained(call)]
    assert not unexplained, f"{ADVICE}: {unexplained}"


@pytest.mark.parametrize(
    ("source", "is_accepted"),
    [
        ("httpx.get(url)", False),
        ("httpx.get(url, timeout=5)", True),
        ("httpx.get(url, timeout=None)", False),
        ("# No timeout: the user can interrupt it.\nhttpx.get(url)", True),
        ("# No timeout:\nhttpx.get(url)", False),
        ("# No timeout: the user can interrupt it.\nprint()\nhttpx.get(url)", False),
        ("async with asyncio.timeout(5):\n  await asyncio.open_connection()", True),
        ("async with asyncio.timeout(None):\n  await asyncio.open_connection()", False),
        ("async with asyncio.timeout(5):\n  httpx.get(url)", False),
        ("async with asyncio.timeout(5):\n  async def later():\n    await asyncio.open_connection()", False),
    ],
)
def test_missing_timeout_is_detected(source: str, is_accepted: bool) -> None:
    [call] = [each for each in SourceFile("example.py", source).find_calls() if each.name in CLIENTS | STREAMS]
    assert is_limited_or_explained(call) == is_accepted


def get_assigned_name(statement: ast.stmt) -> str:
    """Return the name that a statement assigns to, or "" if it is no assignment."""
    if isinstance(statement, ast.Assign):
        return ast.unparse(statement.targets[0])
    if isinstance(statement, ast.AnnAssign):
        return ast.unparse(statement.target)
    return ""


def is_limited_or_explained(call: Call) -> bool:
    is_limited = is_in_timeout_block(call) if call.name in STREAMS else has_timeout_argument(call)
    return is_limited or call.has_reason(NO_TIMEOUT)


def has_timeout_argument(call: Call) -> bool:
    return any(keyword.arg == "timeout" and ast.unparse(keyword.value) != "None" for keyword in call.node.keywords)


def is_in_timeout_block(call: Call) -> bool:
    """Return whether `async with asyncio.timeout(...)` encloses a call within its own function."""
    for statement in call.statements:
        if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
            break
        if isinstance(statement, ast.AsyncWith):
            contexts = [ast.unparse(item.context_expr) for item in statement.items]
            if any(re.match(r"asyncio\.timeout\((?!None\))", context) for context in contexts):
                return True
    return False
