"""Naming and import conventions of the product packages that linters don't check."""

import ast
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.product_source import PACKAGES, ROOT, SourceFile, find_sources

VAGUE_MODULES = {"utils", "helpers", "common", "manager", "misc"}
WORKFLOW_START = re.compile(r"(start|execute)_\w*workflow|\w*StartWorkflow\w*|_start(_or_join)?|start_exclusive")
STARTS_CHANGE = "# Starts a change:"

# These only select the files that are worth parsing.
IMPORT_STATEMENT = re.compile(r"\n *(?:from \S+ )?import (?:\([^)]*\)|.*)")
PRIVATE_NAME = re.compile(r"\b_(?!_)")


def find_private_imports(file: SourceFile) -> Iterator[str]:
    """Yield imports of private names from other projects, and imports by string."""
    statements = "".join(IMPORT_STATEMENT.findall(f"\n{file.text}"))
    if not (PRIVATE_NAME.search(statements) or "__import__" in file.text or "import_module" in file.text):
        return

    for node in ast.walk(file.tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for name in (prefix + alias.name for alias in node.names):
                if name.split(".")[0] not in PACKAGES and re.search(r"(^|\.)_(?!_)", name):
                    yield name
        elif (name := getattr(node, "id", "") or getattr(node, "attr", "")) in ("__import__", "import_module"):
            yield name


def test_product_uses_only_public_imports() -> None:
    files = find_sources()
    assert len(files) > 300
    assert [f"{file.path}: {name}" for file in files for name in find_private_imports(file)] == []


@pytest.mark.parametrize(
    "source",
    [
        "import re._parser",
        "from temporalio.workflow import _Definition",
        "def load():\n    from temporalio.workflow import (\n        Info,\n        _Definition,\n    )",
        "to_thread(import_module, 'api.app')",
    ],
)
def test_private_import_is_detected(source: str) -> None:
    assert [*find_private_imports(SourceFile("example.py", source))]


def test_only_one_module_formats_the_id_of_a_change() -> None:
    # The kind of an event, such as `change.failed`, is not a workflow ID.
    formatting = find_sources(matching=r"""["']change\.(?!\{finish\.status)[{%"']""")
    assert [file.path for file in formatting] == ["iarnet/models/change_lock.py"], "Call `change_workflow_id`."


def test_only_the_change_starter_and_parent_workflows_start_changes() -> None:
    """A function starts a change if it both names an application's lock and starts a workflow."""
    starts = []
    for file in find_sources(matching=r"change_workflow_id\("):
        calls = list(file.find_calls())
        naming_lock = {each for call in calls if call.short_name == "change_workflow_id" for each in call.functions}
        for call in calls:
            if WORKFLOW_START.fullmatch(call.short_name) and naming_lock.intersection(call.functions):
                starts.append(call)
    assert starts

    unexplained = [call.location for call in starts if not call.has_reason(STARTS_CHANGE)]
    assert not unexplained, (
        "Start changes with `ChangeStarter`, which checks their preconditions. "
        f"If that is impossible, write `{STARTS_CHANGE} REASON` directly above these lines: {unexplained}"
    )


def test_module_names_are_specific() -> None:
    assert [file.path for file in find_sources() if Path(file.path).stem in VAGUE_MODULES] == []


def test_required_libraries_are_declared_and_imported() -> None:
    modules = {"GitPython": "git", "grpcio": "grpc", "pyyaml": "yaml"}
    modules |= {name: name for name in ("temporalio", "fastapi", "docker", "kubernetes", "pydantic")}
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    assert modules.keys() - {re.split(r"[^\w-]", each)[0] for each in declared} == set()

    statements = [statement for file in find_sources() for statement in IMPORT_STATEMENT.findall(file.text)]
    imported = {statement.split()[1].partition(".")[0] for statement in statements}
    assert set(modules.values()) - imported == set()


def test_required_entries_are_at_the_top_level() -> None:
    files = ("pyproject.toml", "docker-compose.temporal.yml", "README.md", "proto/peer.proto", "proto/analysis.proto")
    packages = (f"{name}/__init__.py" for name in ("workflows", "activities", "workers", "api", "tests"))
    assert [path for path in (*files, *packages) if not (ROOT / path).is_file()] == []
    assert [path for package in PACKAGES for path in (ROOT / package).rglob("*.proto")] == []


def test_locks_by_key_disappear_with_their_last_user() -> None:
    found = [
        f"{file.path}:{node.lineno}"
        for file in find_sources(matching=r"Lock,?\s*\]")
        for node in ast.walk(file.tree)
        if isinstance(node, ast.AnnAssign) and re.search(r"dict\[.*Lock\]", ast.unparse(node.annotation))
    ]
    assert found == [], "use a WeakValueDictionary"
