"""The product's source code, for tests of conventions.

Parsing all of it takes several seconds, so a test first selects the files that contain what it looks for.

An exception to a convention is a comment directly above the statement, with a fixed prefix and the reason:

    # No timeout: it connects to a socket of this process.
    reader, writer = await asyncio.open_unix_connection(path)
"""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGES = ("iarnet", "workflows", "activities", "workers", "api")


@dataclass(frozen=True)
class SourceFile:
    """A Python file. `path` is relative to the repository."""

    path: str
    text: str

    @cached_property
    def tree(self) -> ast.Module:
        return ast.parse(self.text)

    def find_calls(self) -> Iterator["Call"]:
        """Yield every call in the file."""
        pending: list[tuple[ast.AST, tuple[ast.stmt, ...]]] = [(self.tree, ())]
        while pending:
            node, statements = pending.pop()
            if isinstance(node, ast.stmt):
                statements = (node, *statements)
            if isinstance(node, ast.Call):
                yield Call(self, node, statements)
            pending += [(child, statements) for child in ast.iter_child_nodes(node)]

    def has_reason(self, statement: ast.stmt, prefix: str) -> bool:
        """Return whether the comment directly above a statement has a line with this prefix and a reason."""
        lines_above = self.text.split("\n")[: statement.lineno - 1]
        for line in map(str.strip, reversed(lines_above)):
            if not line.startswith("#"):
                break
            if line.startswith(f"{prefix} "):
                return True
        return False


@dataclass(frozen=True)
class Call:
    """A call, with the statements that enclose it, from the innermost to the outermost."""

    file: SourceFile
    node: ast.Call
    statements: tuple[ast.stmt, ...]

    @cached_property
    def name(self) -> str:
        """The called expression, such as `asyncio.open_connection`."""
        return ast.unparse(self.node.func)

    @property
    def short_name(self) -> str:
        """The name of the called function or method, such as `open_connection`."""
        return getattr(self.node.func, "attr", "") or getattr(self.node.func, "id", "")

    @property
    def location(self) -> str:
        """The file and the line of the statement, above which a comment belongs."""
        return f"{self.file.path}:{self.statements[0].lineno}"

    @property
    def functions(self) -> list[ast.FunctionDef | ast.AsyncFunctionDef]:
        """The enclosing functions, from the innermost to the outermost."""
        return [each for each in self.statements if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef)]

    def has_reason(self, prefix: str) -> bool:
        """Return whether the comment directly above the call's statement has this prefix and a reason."""
        return self.file.has_reason(self.statements[0], prefix)


def find_sources(*directories: str, matching: str = "") -> list[SourceFile]:
    """Return the handwritten files in these directories, or in all packages, that contain a regular expression."""
    pattern = re.compile(matching)
    files = [file for directory in directories or PACKAGES for file in _read_directory(directory)]
    return [SourceFile(path, text) for path, text in files if pattern.search(text)]


def find_calls(*directories: str, matching: str) -> list[Call]:
    """Return all calls in the files that `find_sources` selects."""
    return [call for file in find_sources(*directories, matching=matching) for call in file.find_calls()]


@cache
def _read_directory(directory: str) -> list[tuple[str, str]]:
    paths = sorted(path for path in (ROOT / directory).rglob("*.py") if "_pb2" not in path.name)
    return [(str(path.relative_to(ROOT)), path.read_text()) for path in paths]
