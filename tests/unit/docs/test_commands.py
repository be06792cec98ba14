"""Every `iarnet` command in the documents, the product's messages and the console parses against the command tree."""

import ast
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.cli import GROUPS, find_usage_error
from tests.unit.docs.test_docs import DOCUMENTS, FENCE, ROOT, fences

PACKAGES = ("iarnet", "activities", "workers", "workflows", "api", "tools")
SOURCES = {
    "documents": DOCUMENTS,
    "code": [file for package in PACKAGES for file in (ROOT / package).rglob("*.py")],
    "console": [file for file in (ROOT / "web" / "src").rglob("*.ts*") if ".test." not in file.name],
    "deploy": [file for file in (ROOT / "deploy").rglob("*") if file.suffix in (".yaml", ".yml", ".txt")],
}
QUOTED = re.compile(r"`(iarnet\s[^`]+)`")
# In a string of the console, a command may also end at a quote, a tag or Chinese text.
IN_CONSOLE = re.compile(r"""(?<![\w./-])iarnet [a-z](?:(?![`"<]|[.,] )[ -~])*""")
IN_SHELL = re.compile(r"(?:^|\$ |\$\(|\| |&& |bin/)(iarnet .*)", re.MULTILINE)
# The arguments of "Copy as command", up to the first nested array.
ARGUMENT_LIST = re.compile(r'(?:\b(?:cli|args)(?:=\{| = |: )|\.\.\.)\[\s*((?:"[a-z][a-z-]*",?\s*)+)([^][]*)')
PLACEHOLDER = "VALUE"


def find_commands(file: Path) -> Iterator[str]:
    text = file.read_text()
    if "iarnet " not in text and file.suffix == ".py":
        return
    if file.suffix == ".py":
        for string in find_strings(ast.parse(text)):
            yield from QUOTED.findall(string)
            yield from re.findall(r"^(?:Example: )?(iarnet [a-z-][^`\n\0\\]*)$", string)
    elif file.suffix in (".ts", ".tsx"):
        yield from (each.rstrip(".") for each in IN_CONSOLE.findall(re.sub(r"\$?\{[^{}\n\"`]*\}", PLACEHOLDER, text)))
        for path, rest in ARGUMENT_LIST.findall(text if re.search("Cli|cli=", text) else ""):
            command = " ".join(re.findall(r"[a-z-]+", path))
            # After a verb that is computed, the options cannot be checked.
            options = [] if tuple(command.split()) in GROUPS else re.findall(r'["`](--?[a-z-]+)', rest)
            yield from (f"iarnet {command} {option}" for option in ("", *options))
    else:
        yield from QUOTED.findall(FENCE.sub("", text))
        yield from (command for _, block in fences(file) for command in IN_SHELL.findall(block))


def find_strings(node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(each.value) if isinstance(each, ast.Constant) else PLACEHOLDER for each in node.values)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif getattr(node, "attr", "") != "encode":  # such strings separate the uses of a key
        for child in ast.iter_child_nodes(node):
            yield from find_strings(child)


def check(command: str) -> str:
    command = re.sub(r"\$\([^()]*\)|\{\{.*?\}\}", PLACEHOLDER, command)
    lexer = shlex.shlex(re.sub(r"[\[\]…]|\.\.\.", "", command), posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    words = []
    for word in lexer:
        if word and word[0] in "|&;<>)":
            break
        words.append(word)
    error = find_usage_error(words[1:])
    is_option = words[1:2] in (["deploy"], ["retry"]) and error == f"Unexpected arguments: {[PLACEHOLDER]}"
    return "" if re.match(r"No such command '[A-Z]+", error) or is_option else error


@pytest.mark.parametrize("source", SOURCES)
def test_commands_parse(source: str) -> None:
    found = [(file.relative_to(ROOT), command) for file in SOURCES[source] for command in find_commands(file)]
    assert len(found) > 5
    problems = [f"{file}: {command}: {error.splitlines()[0]}" for file, command in found if (error := check(command))]
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize(
    "command",
    ["deploy shop --colour red", "run --colour red busybox", "providers paint", "logs shop web", "stop shop"],
)
def test_wrong_command_is_detected(command: str) -> None:
    assert check(f"iarnet {command}")
