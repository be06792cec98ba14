"""The client package has every module that its commands import, including those that they import lazily."""

import ast
import sys
import tomllib
from collections.abc import Iterator
from importlib.metadata import packages_distributions
from pathlib import Path

from packaging.requirements import Requirement

ROOT = Path(__file__).parents[3]
CLIENT = tomllib.loads((ROOT / "client" / "pyproject.toml").read_text())
# Importing one of these ends a command with "This command needs more than the client package".
NODE_ONLY = (
    *("workers.", "iarnet.cli.doctor.", "iarnet.data.backups."),
    *("psutil", "mcp", "ahocorasick_rs"),
)


def locate(module: str) -> Path:
    return ROOT / f"{module.replace('.', '/')}.py"


def list_imports(node: ast.AST) -> Iterator[str]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Import):
            yield from (each.name for each in child.names)
        elif isinstance(child, ast.ImportFrom):
            names = (f"{child.module}.{each.name}" for each in child.names)
            yield from (name if locate(name).exists() else str(child.module) for name in names)
        elif not (
            isinstance(child, ast.expr) or (isinstance(child, ast.If) and ast.unparse(child.test) == "TYPE_CHECKING")
        ):
            yield from list_imports(child)


def test_package_has_what_the_commands_import() -> None:
    shipped = [ROOT / each for each in CLIENT["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"].values()]
    required = {Requirement(each).name.lower() for each in CLIENT["project"]["dependencies"]} | {
        "pydantic_core",
        "anyio",
    }
    libraries = {name for name, owners in packages_distributions().items() if owners[0].lower() in required}
    pending, seen, missing = ["iarnet.__main__"], {"iarnet"}, {}
    for module in pending:
        for name in {*list_imports(ast.parse(locate(module).read_text()))} - seen:
            seen.add(name)
            if name.startswith(NODE_ONLY) or name.partition(".")[0] in libraries | sys.stdlib_module_names:
                continue
            if not any(map(locate(name).is_relative_to, shipped)):
                missing[name] = module
            elif locate(name).exists():
                pending.append(name)
    assert missing == {}
