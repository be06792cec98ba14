"""The generated types of API responses (decision 0276)."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from tools.setup.client_types import write_stubs

ROOT = Path(__file__).parents[3]
CLI = ROOT / "iarnet/cli"
# These read local files, the Docker Engine API, or the error of a server that may not be a node.
OTHER_JSON = {"doctor", "client.py", "task_file.py", "temporal_profile.py"}
OPTIONAL_KEYS = {
    "install.py": {"public_host"},
    "node_migration.py": {"temporal.address"},
    "plan.py": {"base_domain"},
    "upgrade_plan.py": {"database_url", "name", "node_id", "node_name", "peers"},
    "analyze.py": {"compose_files", "env", "secret_env"},
    "backup_policies.py": {"target"},
    "claims.py": {"resources"},
    "env.py": {"inherited"},
    "task_sources.py": {"image", "source", "type"},
    "tasks.py": {"outputs"},
    "top.py": {"task_id"},
}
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


def find_method_calls(*names: str) -> Iterator[tuple[Path, ast.Call]]:
    for file in CLI.rglob("*.py"):
        if OTHER_JSON.isdisjoint(file.relative_to(CLI).parts):
            calls = (node for node in ast.walk(ast.parse(file.read_text())) if isinstance(node, ast.Call))
            yield from ((file, call) for call in calls if getattr(call.func, "attr", "") in names)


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


def test_no_path_is_unpacked() -> None:
    calls = find_method_calls("get", "post", "put", "patch", "delete", "follow", "upload", "call_auth")
    assert [ast.unparse(call) for _, call in calls if any(isinstance(each, ast.Starred) for each in call.args)] == []


def test_only_optional_keys_are_read_with_get() -> None:
    found: dict[str, set[object]] = {}
    for file, call in find_method_calls("get"):
        is_other = re.search(r"(client|connect\(\)|environ|params)\.get$", ast.unparse(call.func))
        if call.args and isinstance(call.args[0], ast.Constant) and not is_other:
            found.setdefault(file.name, set()).add(call.args[0].value)
    assert found == OPTIONAL_KEYS, 'mypy accepts any key in `.get("key")`. Write `["key"]`.'
