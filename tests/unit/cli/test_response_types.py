"""The generated types of API responses (decision 0276)."""

import ast
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.product_source import ROOT, Call, find_sources
from tools.setup.client_types import write_stubs

CLI = ROOT / "iarnet/cli"
OPTIONAL_KEY = "# Optional key:"
UNTYPED_DATA = "# Untyped data:"
SAMPLE = """\
from iarnet.cli.rest.routes import Routes
client = Routes()
client.get("apps", limit=1)["apps"][0]["git"]["url"].lower()
client.get("apps")["apps"][0]["git"]["uri"]  # typeddict-item
client.get("apps", "shop")["deployment"]["id"]  # index
client.get("apps", "shop", "revision")  # call-overload
client.get("apps", maximum=1)  # call-overload
client.get("tasks", "a")["spec"]
client.get("tasks", "queue")["spec"]  # typeddict-item
client.call_auth("GET", "me")["nickname"]  # typeddict-item
for event in client.follow("runs", "change.shop", "1", "events"):
    if event["event"] == "progress":
        event["data"]["result"]  # typeddict-item
    elif (result := event["data"]["result"]) and "addresses" in result:
        result["duration_s"]
        result["duration"]  # typeddict-item
"""


@pytest.fixture(scope="module")
def request_and_get_calls() -> list[Call]:
    """Return the CLI's calls of methods that have the name of a request, which includes `dict.get`."""
    methods = "get|post|put|patch|delete|follow|upload|call_auth"
    calls = []
    for file in find_sources("iarnet/cli", matching=rf"\.({methods})\("):
        for call in file.find_calls():
            if isinstance(call.node.func, ast.Attribute) and re.fullmatch(methods, call.short_name):
                calls.append(call)
    assert len(calls) > 100
    return calls


def test_stubs_are_current_and_complete(tmp_path: Path) -> None:
    write_stubs(ROOT / "docs/schemas/openapi.json", tmp_path)
    for name in ("routes.pyi", "schemas.pyi"):
        text = (tmp_path / name).read_text()
        is_current = text == (CLI / "rest" / name).read_text()
        assert is_current, f"{name} is out of date. Run `make openapi`."
        assert re.findall(r".*\bAny\b.*", text) == []


def test_mypy_rejects_unknown_routes_and_fields(tmp_path: Path) -> None:
    argv = [sys.executable, "-m", "mypy", "--config-file=", f"--cache-dir={tmp_path}", "-c", SAMPLE]
    report = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    lines = enumerate(SAMPLE.splitlines(), 1)
    expected = {(str(number), line.partition("# ")[2]) for number, line in lines if "#" in line}
    assert set(re.findall(r":(\d+): error: .*\[([a-z-]+)\]\n", report)) == expected


def test_no_path_is_unpacked(request_and_get_calls: list[Call]) -> None:
    unpacking = []
    for call in request_and_get_calls:
        if any(isinstance(argument, ast.Starred) for argument in call.node.args):
            unpacking.append(call.location)
    assert not unpacking, f"mypy cannot check an unpacked path. Pass its segments one by one: {unpacking}"


def test_only_optional_keys_are_read_with_get(request_and_get_calls: list[Call]) -> None:
    unexplained = []
    for call in request_and_get_calls:
        if call.short_name != "get" or f"\n{UNTYPED_DATA} " in call.file.text:
            continue
        has_literal_key = bool(call.node.args) and isinstance(call.node.args[0], ast.Constant)
        reads_no_response = re.search(r"(client|connect\(\)|environ|params)\.get$", call.name)
        if has_literal_key and not reads_no_response and not call.has_reason(OPTIONAL_KEY):
            unexplained.append(call.location)

    assert not unexplained, (
        f'mypy accepts any key in `.get("key")`. Write `["key"]`, or `{OPTIONAL_KEY} REASON` directly above these '
        f"lines: {unexplained}. A module that reads no typed response may have `{UNTYPED_DATA} REASON` at its top."
    )
