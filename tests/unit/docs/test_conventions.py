"""Naming and import conventions of the product packages that linters don't check."""

import ast
import re
import tomllib
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PACKAGES = ("iarnet", "workflows", "activities", "workers", "api")
STANDARD_PARTICIPLES = {
    "planning",
    "scheduling",
    "logging",
    "tracing",
    "versioning",
    "fencing",
    "hashing",
    "monitoring",
}
STANDARD_PARTICIPLES |= {"accounting", "autoscaling", "metering", "seed", "sharing"}
VAGUE_MODULES = {"utils", "helpers", "common", "manager", "misc"}
WORKFLOW_START = re.compile(r"(start|execute)_\w*workflow|\w*StartWorkflow\w*|_start(_or_join)?|start_exclusive")
VAGUE_SUMMARY = re.compile(r"(Return )?([Ww]hat|[Ww]ho|[Ww]hoever|[Ww]hatever|[Tt]hose)\b|(Of|None|Raises) ")


@cache
def parse_product() -> dict[str, ast.Module]:
    paths = (path for package in PACKAGES for path in (ROOT / package).rglob("*.py") if "_pb2" not in path.name)
    return {str(path.relative_to(ROOT)): ast.parse(path.read_text()) for path in paths}


def find_private_imports(tree: ast.Module) -> Iterator[str]:
    """Yield imports of private names from other projects, and imports by string."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for name in (prefix + alias.name for alias in node.names):
                if name.split(".")[0] not in PACKAGES and re.search(r"(^|\.)_(?!_)", name):
                    yield name
        elif (name := getattr(node, "id", "") or getattr(node, "attr", "")) in ("__import__", "import_module"):
            yield name


def test_product_uses_only_public_imports() -> None:
    assert len(parse_product()) > 300
    assert {path: found for path, tree in parse_product().items() if (found := [*find_private_imports(tree)])} == {}


@pytest.mark.parametrize(
    "source",
    ["import re._parser", "from temporalio.workflow import _Definition", "to_thread(import_module, 'api.app')"],
)
def test_private_import_is_detected(source: str) -> None:
    assert [*find_private_imports(ast.parse(source))]


def starts_change(tree: ast.Module) -> bool:
    """Return whether a function both names an application's lock and starts a workflow other than by the starter."""
    for function in (node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)):
        called = (node.func for node in ast.walk(function) if isinstance(node, ast.Call))
        names = {getattr(each, "attr", "") or getattr(each, "id", "") for each in called}
        if "change_workflow_id" in names and any(map(WORKFLOW_START.fullmatch, names)):
            return True
    return False


def test_only_the_change_starter_and_parent_workflows_start_changes() -> None:
    texts = {path: (ROOT / path).read_text() for path in parse_product()}
    # The kind of an event, such as `change.failed`, is not a workflow ID.
    formatted = re.compile(r"""["']change\.(?!\{finish\.status)[{%"']""")
    assert {path for path, text in texts.items() if formatted.search(text)} == {"iarnet/models/change_lock.py"}
    users = (path for path, text in texts.items() if "change_workflow_id" in text)
    assert {path for path in users if starts_change(parse_product()[path])} == {
        "activities/change_starter.py",
        "workflows/change/children.py",
        "workflows/scheduled_backup.py",
    }


def test_module_names_are_specific_nouns() -> None:
    names = {Path(path).stem for path in parse_product()}
    participles = {name for name in names if "_" not in name and name.endswith(("ing", "ed"))}
    assert participles - STANDARD_PARTICIPLES == set()
    assert names & VAGUE_MODULES == set()


def test_docstring_summaries_name_their_subject() -> None:
    vague = [
        f"{path}: {docstring.splitlines()[0]}"
        for path, tree in parse_product().items()
        for node in ast.walk(tree)
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef)
        and VAGUE_SUMMARY.match(docstring := ast.get_docstring(node) or "")
    ]
    assert vague == []


def test_required_libraries_are_declared_and_imported() -> None:
    modules = {"GitPython": "git", "grpcio": "grpc", "pyyaml": "yaml"}
    modules |= {name: name for name in ("temporalio", "fastapi", "docker", "kubernetes", "pydantic")}
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    nodes = (node for tree in parse_product().values() for node in ast.walk(tree))
    imported = {
        (getattr(node, "module", None) or node.names[0].name).partition(".")[0]
        for node in nodes
        if isinstance(node, ast.Import | ast.ImportFrom)
    }
    assert modules.keys() - {re.split(r"[^\w-]", each)[0] for each in declared} == set()
    assert set(modules.values()) - imported == set()


def test_required_entries_are_at_the_top_level() -> None:
    files = ("pyproject.toml", "docker-compose.temporal.yml", "README.md", "proto/peer.proto", "proto/analysis.proto")
    packages = (f"{name}/__init__.py" for name in ("workflows", "activities", "workers", "api", "tests"))
    assert [path for path in (*files, *packages) if not (ROOT / path).is_file()] == []
    assert [path for package in PACKAGES for path in (ROOT / package).rglob("*.proto")] == []


def test_locks_by_key_disappear_with_their_last_user() -> None:
    found = [
        f"{path}:{node.lineno}"
        for path, tree in parse_product().items()
        for node in ast.walk(tree)
        if isinstance(node, ast.AnnAssign) and re.search(r"dict\[.*Lock\]", ast.unparse(node.annotation))
    ]
    assert found == [], "use a WeakValueDictionary"
