"""Python source as a tree, also of a file with mistakes: a typing error makes no other program of it."""

import ast
import re
import warnings

AGAIN = 200_000
"""Characters that are parsed once more for the sake of mistakes, about: a file full of them takes no long time."""


def parse(text: str) -> ast.Module:
    """What the compiler has to say on somebody else's style does not go into our log. Raises as `ast.parse`."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return ast.parse(text)


def parse_most(text: str) -> tuple[ast.Module, SyntaxError | None]:
    """What can be told of the file, at its lines, and the first mistake, which may be none for the Python that the
    program is written for. Of too many mistakes it leaves what stands before. Raises as `ast.parse`, but no
    `SyntaxError`."""
    lines, mistake = text.split("\n"), None
    for left in reversed(range(5 + AGAIN // (len(text) + 10_000))):
        try:
            return parse("\n".join(lines)), mistake
        except SyntaxError as error:
            mistake = mistake or error
            at = _filled(lines, min(error.lineno or 1, len(lines)) - 1)
            if left < 5:
                del lines[at:]
            elif error.msg == "unexpected indent":
                lines[at] = " " * _depth(lines[_filled(lines, at - 1)]) + lines[at].lstrip()
            else:
                _mend(lines, at)
    return ast.Module([], []), mistake


def _mend(lines: list[str], at: int) -> None:
    """Leave the gist of the statement at this line; where that is no better nothing, and then of what is around."""
    if lines[at].strip() == "pass":
        outer = max(_depth(lines[at]) - 1, 0)
        at = next((above for above in range(at - 1, -1, -1) if _begins(lines[above], outer)), 0)
        _replace(lines, at, "pass", _end(lines, at))
        return
    gist = _gist("\n".join(lines[at : _end(lines, at)]).strip())
    if gist == lines[at].strip():
        gist = "pass"
    _replace(lines, at, gist, at + 1 if gist.startswith("def ") else _end(lines, at))


def _replace(lines: list[str], first: int, statement: str, end: int) -> None:
    lines[first:end] = [" " * _depth(lines[first]) + statement, *[""] * (end - first - 1)]


def _end(lines: list[str], first: int) -> int:
    """Where the statement that begins there is over, with all that belongs to it."""
    depth = _depth(lines[first])
    return next((at for at in range(first + 1, len(lines)) if _begins(lines[at], depth)), len(lines))


def _filled(lines: list[str], at: int) -> int:
    """This line, or the next above it that is not empty."""
    return next((above for above in range(at, -1, -1) if lines[above].strip()), 0)


def _gist(statement: str) -> str:
    """What a broken statement still says: what it imports, which function it begins, what it calls."""
    if found := re.match(r"from\s+[\w.]+\s+import\b", statement):
        return f"{found[0]} {', '.join(re.findall('[A-Za-z_]+', statement[found.end() :]))}"
    if found := re.match(r"def\s+\w+", statement):
        return f"{found[0]}():"
    found = re.match(r"(?:\w+\s*=\s*)?[\w.]+\(", statement)
    return f"{found[0]})" if found else "pass"


def _begins(line: str, depth: int) -> bool:
    """Whether a statement may begin there that is indented no more than `depth`."""
    return bool(line.strip()) and line.lstrip()[0] not in "#)]}" and _depth(line) <= depth


def _depth(line: str) -> int:
    return len(line) - len(line.lstrip())
