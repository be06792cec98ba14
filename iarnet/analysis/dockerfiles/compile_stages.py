"""Insertion of compile stages into a repository's Dockerfile that expects a prebuilt binary."""

import re
from dataclasses import dataclass

COMPILE_STAGE_NAME = "program"
_FROM = re.compile(r"^[ \t]{0,9}FROM[ \t]", re.MULTILINE | re.IGNORECASE)
_COPY = re.compile(r"^[ \t]{0,9}(?:COPY|ADD)[ \t]+([^\n]{1,1000}[^\\\n])$", re.MULTILINE | re.IGNORECASE)


@dataclass(frozen=True)
class CompileStages:
    """Dockerfile stages that compile a binary.

    The last stage in `lines` is named `COMPILE_STAGE_NAME`, and `binary_path` is the binary's location in it.
    """

    lines: tuple[str, ...]
    binary_path: str


def prepend_compile_stages(text: str, source: str, compiled: CompileStages) -> str | None:
    """Prepend compile stages to the Dockerfile `text`, and copy their binary in place of `source`.

    `source` must be spelled as in the Dockerfile. Returns None unless a `COPY` or `ADD` has it as its only source.
    """
    name = f"/{source.rpartition('/')[2]}"

    def rewrite_copy(found: re.Match[str]) -> str:
        flags = [word for word in found[1].split() if word.startswith("--")]
        sources = found[1].split()[len(flags) :]
        if len(sources) != 2 or sources[0] != source:
            return found[0]
        return " ".join(["COPY", f"--from={COMPILE_STAGE_NAME}", *flags, name, sources[1]])

    changed, first = _COPY.sub(rewrite_copy, text), _FROM.search(text)
    if changed == text or first is None:
        return None
    # The binary gets the source's name, which is used when the destination is a directory.
    stages = "\n".join([*compiled.lines, f"RUN mv {compiled.binary_path} {name}", "", ""])
    return f"{changed[: first.start()]}{stages}{changed[first.start() :]}"
