"""Servers that bind to localhost only, and so are unreachable in a container, or that accept only certain hosts."""

import re
from posixpath import relpath

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.dockerfiles.patches import patch_source_file
from iarnet.models.analysis import AnalysisWarning

_LOCALHOST_SED = r"127\.0\.0\.1\|localhost"
_LOCALHOST = re.compile(r"127\.0\.0\.1|localhost")
_LIST_ASSIGNMENT = re.compile(r"= *[\[(]")
_PORT_OPTION = re.compile(r"[{,\s]port\s{0,9}[:,}]")
"""A `port` key in the options of a server that binds to localhost unless a host is given."""


def bind_all_interfaces(files: RepoFiles, app: AppDraft) -> None:
    """Patch the bind address to `0.0.0.0`, or the allowed hosts to `*`, in the generated Dockerfile's build."""
    for draft in app.drafts:
        for original in [warning for warning in draft.warnings if warning.code in _MESSAGES_BY_CODE]:
            build = draft.build
            command = _sed_command(files, original) if build and build.dockerfile_inline else None
            if build and command:
                path = relpath(original.file or "", build.context)
                draft.set_dockerfile(patch_source_file(draft.generated_dockerfile, path, f"{original.line}{command}"))
                message = f"{draft.name} {_MESSAGES_BY_CODE[original.code]}"
                resolved = original.model_copy(update={"message": message, "severity": "info"})
                draft.warnings[draft.warnings.index(original)] = resolved


_MESSAGES_BY_CODE = {
    "loopback": "binds to localhost only. The image is patched to listen on all interfaces.",
    "allowed-hosts": "accepts only certain host names. The image is patched to accept all of them.",
}


def _sed_command(files: RepoFiles, original: AnalysisWarning) -> str | None:
    lines = (files.text(original.file or "") or "").split("\n")
    line = lines[original.line - 1] if original.line and original.line <= len(lines) else ""
    if original.code == "allowed-hosts":
        return "s/= *[[(]/&'*', /" if _LIST_ASSIGNMENT.search(line) else None
    if _LOCALHOST.search(line):
        return f"s/{_LOCALHOST_SED}/0.0.0.0/"
    js_without_host = (original.file or "").endswith((".js", ".ts", ".mjs", ".cjs")) and "host" not in line
    return "s/\\bport\\b/host: '0.0.0.0', port/" if js_without_host and _PORT_OPTION.search(line) else None
