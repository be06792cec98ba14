"""Pages that a server reads from a folder which Git ignores: only a build leaves them there."""

import re
from posixpath import join, normpath
from typing import TYPE_CHECKING

from iarnet.analysis.base import Files

if TYPE_CHECKING:
    from dockerfile import Command

_READ = r"[\"'`](?:\.{0,2}/){0,3}((?:[\w-]{1,40}/){1,3})index\.html[\"'`]"
_CODE = (".js", ".mjs", ".cjs", ".ts", ".mts")
_BUILDS = re.compile(r"\b(?:build|compile|generate|grunt|gulp|make|vite|webpack)\b(?!-)")
_WHOLE = frozenset({".", "./"})


def unbuilt_pages(files: Files, folder: str, commands: tuple["Command", ...]) -> str:
    """The folder, for a Dockerfile that copies the whole program in `folder` and builds nothing: its authors do that
    before, on their own machine. Empty where there is none."""
    if not any(command.cmd.upper() in ("ADD", "COPY") and _WHOLE & set(command.value[:-1]) for command in commands):
        return ""
    if any(command.cmd.upper() == "RUN" and _BUILDS.search(" ".join(command.value)) for command in commands):
        return ""
    lines = (files.text(join(folder, ".gitignore") if folder != "." else ".gitignore") or "")[:20_000].splitlines()
    ignored = {line.strip().strip("/") for line in lines}
    pages = (normpath(match.groups[0]) for match in files.grep(_READ, folder, _CODE))
    return next((page for page in pages if page in ignored and not files.begins(normpath(join(folder, page)))), "")
