"""Detection of Dockerfiles that expect a front end to be built before the image is."""

import re
from posixpath import join, normpath

from iarnet.analysis.base import RepoFiles
from iarnet.runtime.dockerfile_parser import Command

_INDEX_HTML_PATH = r"[\"'`](?:\.{0,2}/){0,3}((?:[\w-]{1,40}/){1,3})index\.html[\"'`]"
_SOURCE_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts")
_BUILD_COMMAND = re.compile(r"\b(?:build|compile|generate|grunt|gulp|make|vite|webpack)\b(?!-)")
_WHOLE_CONTEXT = frozenset({".", "./"})


def find_unbuilt_frontend(files: RepoFiles, directory: str, commands: tuple[Command, ...]) -> str:
    """Return the Git-ignored directory from which a server reads `index.html`, or an empty string.

    This applies only to a Dockerfile that copies the whole project and runs no build, because its authors build the
    front end on their own machine first.
    """
    if not any(
        command.cmd.upper() in ("ADD", "COPY") and _WHOLE_CONTEXT & set(command.value[:-1]) for command in commands
    ):
        return ""
    if any(command.cmd.upper() == "RUN" and _BUILD_COMMAND.search(" ".join(command.value)) for command in commands):
        return ""
    lines = (files.text(join(directory, ".gitignore") if directory != "." else ".gitignore") or "")[
        :20_000
    ].splitlines()
    ignored = {line.strip().strip("/") for line in lines}
    candidates = (normpath(match.groups[0]) for match in files.grep(_INDEX_HTML_PATH, directory, _SOURCE_SUFFIXES))
    return next(
        (
            candidate
            for candidate in candidates
            if candidate in ignored and not files.has_prefix(normpath(join(directory, candidate)))
        ),
        "",
    )
