"""Error-tolerant parsing of Python source, so that a typo doesn't change which service is detected."""

import ast
import re
import warnings

_REPARSE_BUDGET = 200_000
"""Approximate number of characters that error recovery may parse again; bounds the time for a very broken file."""


def _parse_quietly(text: str) -> ast.Module:
    """Parse like `ast.parse`, but keep the compiler's warnings about the analyzed code out of the log."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return ast.parse(text)


def parse_with_syntax_recovery(text: str) -> tuple[ast.Module, SyntaxError | None]:
    """Parse as much of the source as possible, preserving line numbers.

    Broken statements are simplified or removed. If there are too many, only the text before them is kept.

    Returns:
        The tree and the first syntax error, which may be valid code in the Python version that the project uses.

    Raises:
        ValueError: The source contains a null byte.
        RecursionError: The source is nested too deeply.
        MemoryError: The parser's stack overflowed.
    """
    lines, first_error = text.split("\n"), None
    for attempts_left in reversed(range(5 + _REPARSE_BUDGET // (len(text) + 10_000))):
        try:
            return _parse_quietly("\n".join(lines)), first_error
        except SyntaxError as error:
            first_error = first_error or error
            index = _last_nonblank_line(lines, min(error.lineno or 1, len(lines)) - 1)
            if attempts_left < 5:
                del lines[index:]
            elif error.msg == "unexpected indent":
                lines[index] = (
                    " " * _indentation(lines[_last_nonblank_line(lines, index - 1)]) + lines[index].lstrip()
                )
            else:
                _repair_statement(lines, index)
    return ast.Module([], []), first_error


def _repair_statement(lines: list[str], index: int) -> None:
    """Simplify the statement at a line; if that failed before, replace it, and then its parent, with `pass`."""
    if lines[index].strip() == "pass":
        outer = max(_indentation(lines[index]) - 1, 0)
        index = next(
            (previous for previous in range(index - 1, -1, -1) if _begins_statement(lines[previous], outer)), 0
        )
        _replace_statement(lines, index, "pass", _statement_end(lines, index))
        return
    simplified = _simplify_statement("\n".join(lines[index : _statement_end(lines, index)]).strip())
    if simplified == lines[index].strip():
        simplified = "pass"
    _replace_statement(
        lines, index, simplified, index + 1 if simplified.startswith("def ") else _statement_end(lines, index)
    )


def _replace_statement(lines: list[str], first: int, statement: str, end: int) -> None:
    lines[first:end] = [" " * _indentation(lines[first]) + statement, *[""] * (end - first - 1)]


def _statement_end(lines: list[str], first: int) -> int:
    """Return the index after the last line of the statement that begins at `first`, including its body."""
    depth = _indentation(lines[first])
    return next(
        (index for index in range(first + 1, len(lines)) if _begins_statement(lines[index], depth)), len(lines)
    )


def _last_nonblank_line(lines: list[str], index: int) -> int:
    """Return the index of the nearest non-blank line at or above `index`."""
    return next((previous for previous in range(index, -1, -1) if lines[previous].strip()), 0)


def _simplify_statement(statement: str) -> str:
    """Reduce a broken statement to its essentials: its imports, the function it defines, or the call it makes."""
    if found := re.match(r"from\s+[\w.]+\s+import\b", statement):
        return f"{found[0]} {', '.join(re.findall('[A-Za-z_]+', statement[found.end() :]))}"
    if found := re.match(r"def\s+\w+", statement):
        return f"{found[0]}():"
    found = re.match(r"(?:\w+\s*=\s*)?[\w.]+\(", statement)
    return f"{found[0]})" if found else "pass"


def _begins_statement(line: str, depth: int) -> bool:
    """Return whether the line can begin a statement that is indented by at most `depth`."""
    return bool(line.strip()) and line.lstrip()[0] not in "#)]}" and _indentation(line) <= depth


def _indentation(line: str) -> int:
    return len(line) - len(line.lstrip())
