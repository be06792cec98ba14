"""What has to stand behind a Go program's name so that it serves: many only print their help without it."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cached_property

from iarnet.analysis.ecosystems.go.code import GoModule

SERVING = ("serve", "server", "start", "web", "run", "api", "http")
"""The usual names of the command that starts the server, the likeliest first."""
_LIBRARIES = ("github.com/spf13/cobra", "github.com/urfave/cli")
# A text that nobody ends is one piece, too: looking for its end again and again would take long.
_PARTS = re.compile(r"(`[^`]*`?|\"(?:[^\"\\\n]|\\.)*\"?|[{}])")
_NAME = re.compile(r"\b(?:Use|Name):\s{0,40}\"([\w-]{1,40})")
_ACTS = re.compile(r"\b(?:Run|RunE|Action):")
_HELPS = re.compile(r"\.(?:Help|Usage)\(\)|ShowAppHelp")
_ACTS_LATER = re.compile(r"(?i)\b(?:root\w{0,20}|app)\.(?:Run|RunE|Action)\s{0,9}=")
_TOP = re.compile(r"(?i)root\w{0,20}\s{0,9}:?=?[^\n=]{0,40}Command$|cli\.App$")


@dataclass
class _Braces:
    """`before`: what stands in front of them; `pieces`: what stands in them, deeper ones left out; `helps`: one of
    those only tells how to use the program."""

    before: str
    pieces: list[str] = field(default_factory=list)
    helps: bool = False

    @cached_property
    def own(self) -> str:
        return "".join(self.pieces)

    @property
    def acts(self) -> bool:
        return not self.helps and _ACTS.search(self.own) is not None


def serving_command(module: GoModule, folders: Iterable[str], program: str) -> str:
    """The command that serves, where the program does nothing without one; else an empty text."""
    texts = [text for folder in folders for text in module.packages[folder].values()]
    texts = [text for text in texts if any(library in text for library in _LIBRARIES)]
    found = [braces for text in texts for braces in _braces(text)]
    named = {name[1]: braces for braces in found if (name := _NAME.search(braces.own))}
    served = next((name for name in SERVING if name in named and named[name].acts), "")
    tops = [braces for name, braces in named.items() if name == program]
    tops += [braces for braces in found if _TOP.search(braces.before)]
    acts = any(top.acts for top in tops) or any(_ACTS_LATER.search(text) for text in texts)
    return served if tops and not acts else ""


def _braces(text: str) -> Iterator[_Braces]:
    around = [_Braces("")]
    for part in _PARTS.split(text):
        if part == "{":
            around.append(_Braces("".join(around[-1].pieces[-3:])[-120:].rstrip()))
        elif part == "}" and len(around) > 1:
            inner = around.pop()
            around[-1].helps |= _HELPS.search(inner.own) is not None
            yield inner
        else:
            around[-1].pieces.append(part)
