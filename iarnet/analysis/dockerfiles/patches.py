"""Patches to generated Dockerfiles that edit source files in the image or add a startup step."""

import json
import re
import shlex
from posixpath import join

from iarnet.analysis.dockerfiles.instructions import format_run_instruction

_COPY_CONTEXT = re.compile(r"^COPY (?:--chown=\S+ )?\. (\S+)$", re.MULTILINE)


def patch_source_file(dockerfile: str, path: str, edits: str) -> str:
    """Add a `sed` step after each `COPY` of the build context, so that a source file is edited in the image.

    `edits` is a sed script. `path` is relative to the build context; a path outside it leaves the Dockerfile
    unchanged.
    """
    if path.startswith("../"):
        return dockerfile
    return _COPY_CONTEXT.sub(
        lambda found: f"{found[0]}\n{format_run_instruction('sed', '-i', edits, join(found[1], path))}", dockerfile
    )


def add_startup_step(dockerfile: str, step: str) -> str:
    """Rewrite the final `CMD` so that the shell command `step` runs before each start."""
    head, _, cmd_json = dockerfile.rpartition("\nCMD ")
    start = json.loads(cmd_json)
    command = start[2] if start[:2] == ["/bin/sh", "-c"] else f"exec {shlex.join(start)}"
    return f"{head}\nCMD {json.dumps(['/bin/sh', '-c', f'{step}; {command}'])}\n"
