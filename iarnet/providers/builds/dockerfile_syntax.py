"""Parsing of Dockerfiles, and writing them back in a form that every engine reads the same way. Pure.

Parsers of different ages disagree about line continuations, directives, quoting and heredocs, and an instruction that
only the engine sees would go unchecked. The engine therefore never gets the repository's text. It gets the parsed
instructions, one per line and without comments.
"""

import json
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile

from iarnet.errors import BuildFailed
from iarnet.runtime.dockerfile_parser import Command, parse_dockerfile

INSTRUCTIONS = frozenset({
    "ADD", "ARG", "CMD", "COPY", "ENTRYPOINT", "ENV", "EXPOSE", "FROM", "HEALTHCHECK", "LABEL", "MAINTAINER",
    "ONBUILD", "RUN", "SHELL", "STOPSIGNAL", "USER", "VOLUME", "WORKDIR",
})  # fmt: skip
MAX_WORD_LENGTH = 4096

_DIRECTIVE = re.compile(r"#\s{0,9}(\w{1,20})\s{0,9}=(.*)")
_LINE = re.compile(r"line (\d+)")
_DELIMITER = re.compile(r"[A-Za-z_][\w.-]*", re.ASCII)
_PLAIN_FLAG = re.compile(r"[^\s\"']*")
_VARIABLE = r"\$(?:\{(?P<braced>\w+)(?:(?P<operator>:?[-+])(?P<word>[^}]{0,4096}+))?\}|(?P<plain>\w+))"


@dataclass(frozen=True)
class Dockerfile:
    """A parsed Dockerfile. `frontend` is the image that its `syntax` directive names, or empty."""

    commands: tuple[Command, ...]
    frontend: str
    escape: str


class ExpansionTooLong(ValueError):
    """A word expands to more than `MAX_WORD_LENGTH` characters."""


def read_dockerfile(text: str, where: str) -> Dockerfile:
    """Parse a Dockerfile and its directives. Raises `BuildFailed` if it is invalid."""
    lines = text.lstrip("\ufeff").split("\n")
    matches = takewhile(bool, (_DIRECTIVE.fullmatch(line.strip()) for line in lines))
    directives = {match[1].lower(): match[2].strip() for match in matches if match}
    escape = "`" if directives.get("escape") == "`" else "\\"
    # The parser must find no directive that was not recognized above.
    comments = len(list(takewhile(lambda line: line.lstrip().startswith("#"), lines)))
    lines[:comments] = ["#".ljust(len(line), "#") for line in lines[:comments]]
    if escape == "`":
        lines[0] = "# escape=`"
    try:
        commands = parse_dockerfile("\n".join(lines))
    except ValueError as error:
        line = _LINE.search(str(error))
        raise BuildFailed(
            f"The Dockerfile can't be parsed: {error}",
            where=f"{where}:{line[1]}" if line else where,
            hint="Fix the syntax error on that line.",
        ) from error
    if not any(command.cmd.upper() == "FROM" for command in commands):
        raise BuildFailed("The Dockerfile has no FROM instruction.", where=where, hint="Start it with FROM.")
    return Dockerfile(commands, directives.get("syntax", ""), escape)


def format_instruction(keyword: str, flags: Sequence[str], words: Sequence[str], *, as_json: bool) -> str:
    """Return a `FROM`, `ADD`, `COPY` or `RUN` line that parses to exactly these flags and words.

    Raises:
        ValueError: There is no such line.
    """
    if any(len(flag) > MAX_WORD_LENGTH for flag in flags):
        raise ValueError("an option is too long")
    if any(re.search(r"[\\`]", flag) for flag in flags):
        raise ValueError("an option contains an escape character")
    arguments = json.dumps(list(words), ensure_ascii=False) if as_json else " ".join(words)
    if not as_json and (arguments.startswith("--") or (keyword != "RUN" and _is_json(arguments))):
        raise ValueError("its arguments are ambiguous")
    quoted = (flag if _PLAIN_FLAG.fullmatch(flag) else f"--{shlex.quote(flag[2:])}" for flag in flags)
    return " ".join((keyword, *quoted, arguments)).rstrip(" ")


def format_heredocs(command: Command, escape: str) -> str:
    """Return the lines that follow an instruction with heredocs, starting with a line break.

    An engine without heredocs reads these lines as instructions. It rejects the whole Dockerfile before it runs any,
    provided that it sees the delimiter as an unknown instruction.

    Raises:
        ValueError: Such an engine might accept the lines.
    """
    for heredoc in command.heredocs:
        if not _DELIMITER.fullmatch(heredoc.name) or heredoc.name.upper() in INSTRUCTIONS:
            raise ValueError(f"{heredoc.name[:40]!r} is not allowed as a heredoc delimiter")
        for line in map(str.strip, reversed(heredoc.content.split("\n"))):
            if line.endswith(escape):
                raise ValueError("the last line of a heredoc ends with the escape character")
            if line and not line.startswith("#"):
                break
    return "".join(f"\n{heredoc.content}{heredoc.name}" for heredoc in command.heredocs)


def expand_word(word: str, variables: Mapping[str, str], escape: str) -> str:
    """Remove quotes and escapes, and expand `$NAME`, `${NAME:-default}` and `${NAME:+value}`, unnested.

    Other forms are left as they are. Raises `ExpansionTooLong`; nested references could otherwise exhaust memory.
    """
    tokens = re.compile(rf"{re.escape(escape)}(?P<escaped>.)|(?P<quote>[\"'])|{_VARIABLE}|[^$\"'\\`]+|.", re.DOTALL)
    result, quote = "", ""
    for token in tokens.finditer(word):
        if token["quote"] and quote in ("", token["quote"]):
            quote = "" if quote else token["quote"]
        elif quote != "'" and (token["braced"] or token["plain"]):
            result += _expand_variable(token, variables, lambda text: expand_word(text, variables, escape))
        else:
            result += token["escaped"] if token["escaped"] and quote != "'" else token[0]
        if len(result) > MAX_WORD_LENGTH:
            raise ExpansionTooLong
    return result


def _expand_variable(token: re.Match[str], variables: Mapping[str, str], expand: Callable[[str], str]) -> str:
    value, operator = variables.get(token["braced"] or token["plain"]), token["operator"] or ""
    is_set = bool(value) if operator.startswith(":") else value is not None
    if operator.endswith("+"):
        return expand(token["word"]) if is_set else ""
    return (value or "") if is_set else expand(token["word"] or "")


def _is_json(text: str) -> bool:
    return text.startswith("[") and text.endswith("]") and '"' in text
