"""The Dockerfile parser agrees with BuildKit's."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.runtime.dockerfile_parser import parse_dockerfile

ROOT = Path(__file__).parents[3]
KEYWORDS = ("RUN", "run", "COPY", "FROM", "ENV", "ARG", "CMD", "HEALTHCHECK", "ONBUILD RUN", "USER", "E", "#", " ")
TOKENS = (
    *" \t\r\x1c\"'\\`=#aE,[]1",
    " ",
    " ",
    "--",
    "--a=",
    "<<",
    " <<E",
    " <<-",
    '["a"]',
    "$a",
    "\\\n",
    "\nE",
    "\n\tE",
)
DIRECTIVES = ("", "", "\ufeff", "# escape=`\n", "#syntax=a\n # ESCAPE = ` \n", "# a=b\n# escape=`\n", "#escape=a\n")
LINES = st.tuples(st.sampled_from(KEYWORDS), st.lists(st.sampled_from(TOKENS), max_size=9).map("".join)).map(" ".join)


def summarize(parse: Callable[[str], Any], text: str) -> object:
    try:
        commands = parse(text)
    except ValueError:
        return "invalid"
    return [
        (
            c.cmd or "",
            c.original or "",
            c.flags,
            c.value,
            c.json,
            c.start_line,
            [(h.name, h.content) for h in c.heredocs],
        )
        for c in commands
    ]


def compare(text: str) -> None:
    reference = pytest.importorskip("dockerfile", reason="BuildKit's parser has wheels only for x86-64")
    assert summarize(parse_dockerfile, text) == summarize(reference.parse_string, text)


@pytest.mark.search
@given(st.sampled_from(DIRECTIVES), st.lists(LINES, max_size=3))
def test_generated_text(directive: str, lines: list[str]) -> None:
    compare(directive + "\n".join(lines))


def test_dockerfiles_of_the_repository() -> None:
    files = [each for name in ("examples", "tests/fixtures", "tools") for each in (ROOT / name).rglob("*Dockerfile*")]
    assert files
    for file in files:
        compare(file.read_text())
