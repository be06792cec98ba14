"""Files that PHP pages need and no clone has, as Git ignores them: those with a password, for example."""

from itertools import islice
from posixpath import basename

from iarnet.analysis.base import Files, Match
from iarnet.analysis.draft import Findings

_INCLUDED = r"\b(?:include|require)(?:_once)?\b[\s(]{0,9}(?:__DIR__\s?\.\s?)?[\"']([^\"'$:]{2,200}\.php)[\"']"
_ASKED_FOR = r"\b(?:file_exists|is_file|is_readable)\([^\"'\n]{0,60}[\"']([^\"'$:]{2,200}\.php)[\"']"
"""Before it is included, if it is there."""
_MOST = 5


def tell(files: Files, findings: Findings) -> None:
    """A warning for each. Whoever knows what was in it can add it, or say it by settings."""
    for draft in findings.drafts:
        if draft.profile is None or draft.facts.get("language") != "php":
            continue
        lacking: dict[str, Match] = {}
        spared = {match.groups[0] for match in files.grep(_ASKED_FOR, draft.root or ".", (".php",))}
        for match in files.grep(_INCLUDED, draft.root or ".", (".php",)):
            name = match.groups[0].lstrip("./\\")
            if (
                "vendor/" not in name
                and match.groups[0] not in spared
                and not files.named((basename(name.replace("\\", "/")),))
            ):
                lacking.setdefault(name, match)
        for name, match in islice(lacking.items(), _MOST):
            message = f"{draft.name}: {basename(match.path)} includes {name}, which is not in the repository"
            draft.warn("missing-file", message, match.path, match.line)
