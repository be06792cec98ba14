"""Lines of a program that its generated image has otherwise than its repository."""

import json
import re
import shlex
from posixpath import join

from iarnet.analysis.dockerfiles.dockerfile import run

_COPIED = re.compile(r"^COPY (?:--chown=\S+ )?\. (\S+)$", re.MULTILINE)


def changed(recipe: str, path: str, edits: str) -> str:
    """With `edits`, commands of sed, for a file wherever the code is copied. `path`: from the build context."""
    if path.startswith("../"):
        return recipe
    return _COPIED.sub(lambda found: f"{found[0]}\n{run('sed', '-i', edits, join(found[1], path))}", recipe)


def started_after(recipe: str, step: str) -> str:
    """With a command that comes before each start of the program."""
    head, _, words = recipe.rpartition("\nCMD ")
    start = json.loads(words)
    said = start[2] if start[:2] == ["/bin/sh", "-c"] else f"exec {shlex.join(start)}"
    return f"{head}\nCMD {json.dumps(['/bin/sh', '-c', f'{step}; {said}'])}\n"
