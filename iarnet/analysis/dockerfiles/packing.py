"""A Dockerfile that packs a program which was compiled before, with the stages that compile it in front."""

import re
from dataclasses import dataclass

STAGE = "program"
_FROM = re.compile(r"^[ \t]{0,9}FROM[ \t]", re.MULTILINE | re.IGNORECASE)
_COPY = re.compile(r"^[ \t]{0,9}(?:COPY|ADD)[ \t]+([^\n]{1,1000}[^\\\n])$", re.MULTILINE | re.IGNORECASE)


@dataclass(frozen=True)
class Compiled:
    """Lines of a Dockerfile whose last stage is called `STAGE`, and where the program is in it."""

    lines: tuple[str, ...]
    program: str


def packing(text: str, source: str, compiled: Compiled) -> str | None:
    """The Dockerfile `text` with the program where it copies `source`, as it writes it. None where it copies it
    together with other things."""
    name = f"/{source.rpartition('/')[2]}"

    def taken(found: re.Match[str]) -> str:
        flags = [word for word in found[1].split() if word.startswith("--")]
        sources = found[1].split()[len(flags) :]
        if len(sources) != 2 or sources[0] != source:
            return found[0]
        return " ".join(["COPY", f"--from={STAGE}", *flags, name, sources[1]])

    changed, first = _COPY.sub(taken, text), _FROM.search(text)
    if changed == text or first is None:
        return None
    # A folder as the target takes the name from the source.
    stages = "\n".join([*compiled.lines, f"RUN mv {compiled.program} {name}", "", ""])
    return f"{changed[: first.start()]}{stages}{changed[first.start() :]}"
