"""Folders of PHP pages whose content Git ignores: the program writes there what its users make, from notes to the
settings that they choose when they first open it. A new image would be without."""

import re
from posixpath import dirname, relpath

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.draft import Findings
from iarnet.analysis.ecosystems.manifests import join
from iarnet.analysis.names import words

_DATA = words("_data attachments content data galleries local media mediafiles storage upload uploads user userfiles")
_SETTINGS = words("cfg conf config user")
"""Frameworks have theirs in the code, and take what differs from the environment."""
_LIST = ".gitignore"
_HELD = re.compile(r"\*|[^!#*?\[\s][^!*?\[\s]{0,100}(?:/.{0,100})?")


def keep_ignored(files: Files, findings: Findings) -> None:
    """Where the image is generated. Laravel has a folder of its own for it, which is kept already."""
    for draft in findings.drafts:
        framework = draft.facts.get("framework")
        if draft.user and draft.facts.get("language") == "php" and draft.port and framework != "laravel":
            names = _DATA | (_SETTINGS if framework in (None, "slim") else frozenset())
            for folder, path in sorted(_ignored(files, draft.root or ".", names).items()):
                draft.prepare(_step(files, join(draft.root or ".", folder), folder, draft.user))
                if draft.keep(f"/app/{folder}"):
                    draft.witness(Clue("volumes", folder, path), "ignored")


def _ignored(files: Files, root: str, names: frozenset[str]) -> dict[str, str]:
    """With the file that says so: the list at the top, or one in the folder itself."""
    found: dict[str, str] = {}
    for path in files.named((_LIST,), root, 2):
        within = relpath(dirname(path) or ".", root)
        lines = [line.strip().lstrip("/") for line in (files.text(path) or "")[:20_000].splitlines()]
        for line in filter(_HELD.fullmatch, lines):
            folder = line.partition("/")[0] if within == "." else within if line == "*" else ""
            if folder in names:
                found.setdefault(folder, path)
    return found


def _step(files: Files, place: str, folder: str, user: str) -> str:
    """Code that comes with the folder is that of each new image: the volume only has links to it."""
    code = [path for path in files.ending((".php",), place) if not path.endswith("/index.php")]
    links = f" && mv {folder} {folder}.shipped && cp -as $PWD/{folder}.shipped {folder}" if code else ""
    return f"RUN mkdir -p {folder}{links} && chown -R {user} {folder}"
