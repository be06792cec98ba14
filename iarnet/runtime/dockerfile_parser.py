"""Dockerfile parsing, as in https://docs.docker.com/reference/dockerfile/.

The binding of BuildKit's own parser needs a Go compiler on arm64, so it serves only as the reference in tests.
"""

import json
import re
from collections.abc import Iterator
from typing import NamedTuple

_MAX_LENGTH = 100_000
# White space as Go defines it. Python also counts four control characters.
_SPACE = "\t\n\v\f\r \x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))
_SEPARATOR = re.compile(r"[\t\v\f\r ]+")
_DIRECTIVE = re.compile(r"#\s*+(escape|syntax)\s*+=(.+)", re.IGNORECASE | re.ASCII)
# No group is possessive, because Python before 3.11.5 matches those wrongly.
_FLAG = re.compile(rf"""--(?:\\.?|"(?:\\.?|[^"])*"?|'(?:\\.?|[^'])*'?|[^{_SPACE}])*""")
_SHELL_WORD = re.compile(rf"""(?:\\.?|"(?:\\.|[^"\\])*"|'[^']*+'|[^{_SPACE}"'])+|["'].*""")
_HEREDOC = re.compile(r"[0-9]*+<<(-?+)([^<]+)")

_PAIRS, _WORDS, _TEXT = ("env", "label"), ("expose", "from"), ("maintainer", "stopsignal", "user", "workdir")
_ARRAY_OR_WORDS, _ARRAY_OR_TEXT = ("add", "copy", "volume"), ("cmd", "entrypoint", "run", "shell")


class Heredoc(NamedTuple):
    """A here-document. `content` keeps its indentation and line breaks."""

    name: str
    content: str


class Command(NamedTuple):
    """An instruction. For `ONBUILD`, `value` and `json` are those of its trigger.

    Attributes:
        original: The text with its continuation lines joined, and followed by its here-documents.
        value: The arguments, with their quotes. In `ENV` and `LABEL`, names and values alternate.
        json: Whether the arguments are a JSON array.
    """

    cmd: str
    original: str
    flags: tuple[str, ...]
    value: tuple[str, ...]
    json: bool
    start_line: int
    heredocs: tuple[Heredoc, ...]


def parse_dockerfile(text: str) -> tuple[Command, ...]:
    """Parse a Dockerfile into its instructions. An unknown instruction has one empty argument.

    Raises:
        ValueError: The text is not a valid Dockerfile or exceeds 100,000 characters.
    """
    if len(text) > _MAX_LENGTH:
        raise ValueError(f"it is longer than {_MAX_LENGTH:,} characters")
    lines = text.removeprefix("\ufeff").removesuffix("\n").split("\n")
    escape, remaining, commands = _find_escape(lines), enumerate(lines, 1), []
    for number, line in remaining:
        if _has_code(line):
            try:
                commands.append(_read_command(number, line, (each for _, each in remaining), escape))
            except (ValueError, RecursionError) as error:
                raise ValueError(f"line {number}: {error}") from None
    if not commands:
        raise ValueError("it has no instructions")
    return tuple(commands)


def _find_escape(lines: list[str]) -> str:
    directives: dict[str, str] = {}
    for line in lines:
        if not (match := _DIRECTIVE.fullmatch(line.lstrip(_SPACE).rstrip("\r"))):
            break
        if (name := match[1].lower()) in directives:
            raise ValueError(f"the directive {name} is repeated")
        directives[name] = match[2].strip("\t\f\r ")
    if (escape := directives.get("escape", "\\")) not in ("\\", "`"):
        raise ValueError("the escape character must be \\ or `")
    return escape


def _has_code(line: str) -> bool:
    return line.lstrip(_SPACE)[:1] not in ("", "#")


def _read_command(number: int, first: str, lines: Iterator[str], escape: str) -> Command:
    if "\0" in (text := _join_lines(first.lstrip(_SPACE), lines, escape)):
        raise ValueError("it has a null character")
    keyword, flags, rest = _split_instruction(text)
    verb = keyword.lower()
    if has_trigger := verb == "onbuild":
        verb, _, rest = _split_instruction(rest)
    value, is_json = _parse_arguments(verb.lower(), rest, escape) if verb or not has_trigger else ([], False)
    takes_heredocs = verb.lower() in ("add", "copy", "run") and not is_json
    heredocs = tuple(_read_heredocs(text, lines)) if takes_heredocs else ()
    if heredocs := () if has_trigger else heredocs:
        text += "\n" + "".join(f"{each.content}{each.name}\n" for each in heredocs)
    return Command(keyword, text, flags, tuple(value), is_json, number, heredocs)


def _join_lines(line: str, lines: Iterator[str], escape: str) -> str:
    parts = []
    while (stripped := line.rstrip("\r").rstrip(" \t")).endswith(escape) and not stripped.endswith(escape * 2):
        parts.append(stripped[:-1])
        line = next(filter(_has_code, lines), "")
    return "".join(parts) + line.rstrip("\r")


def _split_instruction(text: str) -> tuple[str, tuple[str, ...], str]:
    keyword, rest, *_ = *_SEPARATOR.split(text.strip(_SPACE), 1), ""
    flags = []
    while match := _FLAG.match(rest := rest.lstrip(_SPACE)):
        rest = rest[match.end() :]
        if (flag := _unquote(match[0], as_shell=False)) == "--":
            break
        flags.append(flag)
    return keyword, tuple(flags), rest.strip(_SPACE)


def _parse_arguments(verb: str, text: str, escape: str) -> tuple[list[str], bool]:
    if verb in (*_ARRAY_OR_WORDS, *_ARRAY_OR_TEXT) and (array := _parse_array(text)) is not None:
        return array, True
    if verb in (*_WORDS, *_ARRAY_OR_WORDS):
        return _SEPARATOR.split(text) if text else [], False
    if verb in (*_TEXT, *_ARRAY_OR_TEXT):
        return [text] if text else [], False
    if verb == "healthcheck":
        kind, rest, *_ = *_SEPARATOR.split(text, 1), ""
        command, is_json = _parse_arguments("cmd", rest, escape)
        return [kind, *command] if kind else [], is_json
    if verb in _PAIRS:
        return _parse_pairs(verb, text, escape), False
    return _split_words(text, escape) if verb == "arg" else [""], False


def _parse_array(text: str) -> list[str] | None:
    try:
        array, _ = json.JSONDecoder(parse_constant=int).raw_decode(text) if text.startswith("[") else (None, 0)
    except ValueError:
        return None
    if array and not all(isinstance(each, str) for each in array):
        raise ValueError("a JSON array may contain only strings")
    return array and [re.sub("[\ud800-\udfff]", "\ufffd", each) for each in array]


def _parse_pairs(verb: str, text: str, escape: str) -> list[str]:
    words = _split_words(text, escape)
    is_legacy = words and "=" not in words[0]
    pairs = [_SEPARATOR.split(text, 1)] if is_legacy else [word.split("=", 1) for word in words]
    if any(len(pair) != 2 for pair in pairs):
        raise ValueError(f"{verb.upper()} needs the form NAME=VALUE")
    return [part for pair in pairs for part in pair]


def _split_words(text: str, escape: str) -> list[str]:
    """Split at white space outside quotes, keeping the quotes. An escape character at the very end is dropped."""
    mark = re.escape(escape)
    return re.findall(rf"""(?:{mark}.|"(?:{mark}.|[^"{mark}])*"?|'[^']*+'?|[^{_SPACE}{mark}])+""", text)


def _read_heredocs(text: str, lines: Iterator[str]) -> Iterator[Heredoc]:
    words = _SHELL_WORD.findall(text) if "<<" in text else []
    is_unclosed = words and re.fullmatch(r"""'[^']*+|"(?:\\.|[^"\\])*\\?""", words[-1])
    for match in () if is_unclosed else filter(None, map(_HEREDOC.fullmatch, words)):
        if not (name := _unquote(match[2], as_shell=True)):
            continue
        content = []
        for line in lines:
            if line.rstrip("\r").lstrip("\t" if match[1] else "") == name:
                break
            content.append(f"{line}\n")
        else:
            raise ValueError(f"the heredoc {name[:40]!r} is unterminated")
        yield Heredoc(name, "".join(content))


def _unquote(word: str, *, as_shell: bool) -> str:
    """Remove quotes and backslashes. A shell keeps most backslashes between quotes."""
    parts, quote, characters = [], "", iter(word)
    for character in characters:
        if character in "'\"" and quote in ("", character):
            quote = "" if quote else character
        elif character == "\\" and not (as_shell and quote == "'"):
            escaped = next(characters, "")
            parts.append(f"\\{escaped}" if as_shell and quote and escaped not in '"$\\' else escaped)
        else:
            parts.append(character)
    return "".join(parts)
