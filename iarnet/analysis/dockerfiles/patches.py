"""Dockerfile steps that edit source files in the image or before each start."""

import json
import re
import shlex
from collections.abc import Iterable
from posixpath import join

from iarnet.analysis.dockerfiles.instructions import format_run_instruction
from iarnet.models.source_rewrite import SourceRewrite

_COPY_CONTEXT = re.compile(r"^COPY (?:--chown=\S+ )?\. (\S+)$", re.MULTILINE)


def patch_source_file(dockerfile: str, path: str, rewrites: Iterable[SourceRewrite]) -> tuple[str, str]:
    """Add a step after each `COPY` of the build context that replaces `old` with `new` in each rewrite's line.

    `path` is relative to the build context. Returns the Dockerfile, and the text that identifies the steps.
    """
    script = "; ".join(map(_format_sed_command, rewrites))
    patched = _COPY_CONTEXT.sub(
        lambda found: f"{found[0]}\n{format_run_instruction('sed', '-i', script, join(found[1], path))}", dockerfile
    )
    return dockerfile if path.startswith("../") else patched, json.dumps(script)


def add_startup_step(dockerfile: str, step: str) -> str:
    """Append a `CMD` that runs the shell command `step` before the command of the `CMD` that it supersedes."""
    start = json.loads(dockerfile.rpartition("\nCMD ")[2])
    command = start[2] if start[:2] == ["/bin/sh", "-c"] else f"exec {shlex.join(start)}"
    return f"{dockerfile}CMD {json.dumps(['/bin/sh', '-c', f'{step}; {command}'])}\n"


def _format_sed_command(rewrite: SourceRewrite) -> str:
    """Return a command that replaces literal text, except where it is part of a longer word."""
    pattern = re.sub(r"^(?=\w)|(?<=\w)$", r"\\b", re.sub(r"[][\\/.*^$]", r"\\\g<0>", rewrite.old))
    replacement = re.sub(r"[\\/&]", r"\\\g<0>", rewrite.new)
    return f"{rewrite.line}s/{pattern}/{replacement}/g"
