"""What the instructions of a project have people mount into its image (`data:/var/www/notes/data`), where its
Dockerfile declares no volume: that is where it keeps what they make."""

from posixpath import basename, dirname, join, normpath

from iarnet.analysis.base import Clue, Files, Match
from iarnet.analysis.declarations.stages import folder_of
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.names import words
from iarnet.analysis.passes.uploads import kept_by_rails

_MOUNT = r"(?:^\s{0,40}-|\s-v|--volume)[\s=]{1,9}[\"']?([\w$(){}./~-]{1,100}):(/[\w./-]{1,200})"
_TOLD = (".yml", ".yaml", ".md", ".mdx")
_MADE = words("build cache dist log logs node_modules public static staticfiles tmp vendor venv")
"""What builds and starts make there anew."""


def keep_mounted(files: Files, findings: Findings) -> None:
    """Only below the folder of the code: other places may be those of a database."""
    for draft in findings.drafts:
        build = draft.build
        if build and build.dockerfile and draft.port and not findings.whole and not draft.volumes:
            folder = folder_of(files, build)
            for name, path in kept_by_rails(files, draft).items():
                _mount(draft, Match(path, 1, name, (name, f"{folder}/{name}")))
            for match in files.grep(_MOUNT, ".", _TOLD) if folder else ():
                if _is_data(files, match, folder):
                    _mount(draft, match)


def _is_data(files: Files, match: Match, folder: str) -> bool:
    """Developers mount the code itself, others a file with their settings."""
    source, target = match.groups
    ours = "/" in source and any(files.begins(normpath(join(at, source))) for at in (".", dirname(match.path)))
    name = basename(normpath(target))
    return not ours and target.startswith(f"{folder}/") and "." not in name and name not in _MADE


def _mount(draft: Draft, match: Match) -> None:
    path = normpath(match.groups[1])
    if draft.keep(path):
        draft.witness(Clue("volumes", path, match.path, match.line), "mounted")
