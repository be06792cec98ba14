"""Detection of the Cobra or urfave/cli subcommand that starts a Go server; without it many only print usage."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cached_property

from iarnet.analysis.ecosystems.go.source_scanner import GoModule

_SERVE_COMMANDS = ("serve", "server", "start", "web", "run", "api", "http")
"""Conventional names of the subcommand that starts a server, most likely first."""
_CLI_LIBRARIES = ("github.com/spf13/cobra", "github.com/urfave/cli")
# An unterminated string is one token too; searching for its end repeatedly would take quadratic time.
_TOKEN = re.compile(r"(`[^`]*`?|\"(?:[^\"\\\n]|\\.)*\"?|[{}])")
_NAME = re.compile(r"\b(?:Use|Name):\s{0,40}\"([\w-]{1,40})")
_ACTION = re.compile(r"\b(?:Run|RunE|Action):")
_HELP_CALL = re.compile(r"\.(?:Help|Usage)\(\)|ShowAppHelp")
_ROOT_ACTION_ASSIGNMENT = re.compile(r"(?i)\b(?:root\w{0,20}|app)\.(?:Run|RunE|Action)\s{0,9}=")
_ROOT_COMMAND = re.compile(r"(?i)root\w{0,20}\s{0,9}:?=?[^\n=]{0,40}Command$|cli\.App$")


@dataclass
class _Block:
    """A block in braces.

    Attributes:
        before: The text in front of the opening brace.
        pieces: The tokens of the block, without nested blocks.
        prints_help: A nested block only prints the usage text.
    """

    before: str
    pieces: list[str] = field(default_factory=list)
    prints_help: bool = False

    @cached_property
    def text(self) -> str:
        return "".join(self.pieces)

    @property
    def has_action(self) -> bool:
        return not self.prints_help and _ACTION.search(self.text) is not None


def find_serve_subcommand(module: GoModule, directories: Iterable[str], binary: str) -> str:
    """Return the subcommand that starts the server, or an empty string if the binary needs none."""
    texts = [text for directory in directories for text in module.packages[directory].values()]
    texts = [text for text in texts if any(library in text for library in _CLI_LIBRARIES)]
    blocks = [block for text in texts for block in _parse_blocks(text)]
    by_name = {name[1]: block for block in blocks if (name := _NAME.search(block.text))}
    subcommand = next((name for name in _SERVE_COMMANDS if name in by_name and by_name[name].has_action), "")
    root_commands = [block for name, block in by_name.items() if name == binary]
    root_commands += [block for block in blocks if _ROOT_COMMAND.search(block.before)]
    root_has_action = any(command.has_action for command in root_commands) or any(
        _ROOT_ACTION_ASSIGNMENT.search(text) for text in texts
    )
    return subcommand if root_commands and not root_has_action else ""


def _parse_blocks(text: str) -> Iterator[_Block]:
    stack = [_Block("")]
    for part in _TOKEN.split(text):
        if part == "{":
            stack.append(_Block("".join(stack[-1].pieces[-3:])[-120:].rstrip()))
        elif part == "}" and len(stack) > 1:
            inner = stack.pop()
            stack[-1].prints_help |= _HELP_CALL.search(inner.text) is not None
            yield inner
        else:
            stack[-1].pieces.append(part)
