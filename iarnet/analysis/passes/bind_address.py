"""Programs that only listen to their own machine, as tutorials have it: in a container nobody reaches them. So it is
with those that answer for some names only."""

import re
from posixpath import relpath

from iarnet.analysis.base import Files
from iarnet.analysis.dockerfiles.changes import changed
from iarnet.analysis.draft import Findings
from iarnet.models.analysis import Warning

_HOST = r"127\.0\.0\.1\|localhost"
_LOCAL = re.compile(r"127\.0\.0\.1|localhost")
_LISTED = re.compile(r"= *[\[(]")
_OPTIONS = re.compile(r"[{,\s]port\s{0,9}[:,}]")
"""Of a server that listens to its own machine when no host is said beside them."""


def open_up(files: Files, findings: Findings) -> None:
    """The line that says so says `0.0.0.0`, or `*`, in what a generated build compiles or runs."""
    for draft in findings.drafts:
        for said in [warning for warning in draft.warnings if warning.code in _TOLD]:
            build = draft.build
            change = _change(files, said) if build and build.dockerfile_inline else None
            if build and change:
                path = relpath(said.file or "", build.context)
                draft.write(changed(draft.recipe, path, f"{said.line}{change}"))
                message = f"{draft.name} {_TOLD[said.code]}"
                told = said.model_copy(update={"message": message, "severity": "info"})
                draft.warnings[draft.warnings.index(said)] = told


_TOLD = {
    "loopback": "would only listen to its own machine; in its image it listens to everybody who reaches it",
    "hosts": "would answer under some names only; in its image it does under all that lead to it",
}


def _change(files: Files, said: Warning) -> str | None:
    lines = (files.text(said.file or "") or "").split("\n")
    line = lines[said.line - 1] if said.line and said.line <= len(lines) else ""
    if said.code == "hosts":
        return "s/= *[[(]/&'*', /" if _LISTED.search(line) else None
    if _LOCAL.search(line):
        return f"s/{_HOST}/0.0.0.0/"
    alone = (said.file or "").endswith((".js", ".ts", ".mjs", ".cjs")) and "host" not in line
    return "s/\\bport\\b/host: '0.0.0.0', port/" if alone and _OPTIONS.search(line) else None
