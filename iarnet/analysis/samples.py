"""What files of settings beside a program say (`.env`, `.env.example`): everybody copies them before the start."""

import re
from itertools import product
from posixpath import join

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.declarations.variables import env_file
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.keys import is_key, is_placeholder
from iarnet.planning.public_urls import AT_HOME, TOLD

_MOST_ASKED = 10
EXAMPLES = ("example", "sample", "template", "dist", "docker")
_AT_HOME = re.compile(r"(?:^|://|@)(?:localhost|127\.0\.0\.1)(?::\d+)?(?:/|$)")
_SPARED = re.compile(r"^[ \t]{0,9}#[ \t]{0,9}(?:export )?([A-Za-z_]\w{0,255})=", re.MULTILINE)


_NOWHERE = re.compile(r"://(?:[\w-]+\.)*(?:example\.\w+|[\w-]*your[\w-]*\.[\w.]+|[\w-]+\.tld)\b", re.IGNORECASE)


def travels(name: str, value: str) -> bool:
    """Whether a value of an example also holds here: no address on its author's machine or in nobody's domain, and no
    key."""
    return not _AT_HOME.search(value) and not _NOWHERE.search(value) and not is_key(name)


def holds(name: str, value: str) -> bool:
    """Whether a value of such a file is one to start with."""
    return bool(value) and travels(name, value) and not is_placeholder(value)


def beside(files: Files, draft: Draft) -> tuple[str, dict[str, str]]:
    """The first of such files that says something, and what. Nothing where there is none."""
    found = ((path, env_file(files, path, {})) for path in _paths(draft))
    return next(((path, given) for path, given in found if given), ("", {}))


def fill(files: Files, findings: Findings) -> None:
    """A setting that a program demands and nobody has set is as in the file beside it; one that is only there as a
    comment is not demanded. Of very many, most are for what its owner may choose."""
    for draft in findings.drafts:
        lacking = {one.name for one in (draft.reads | draft.env).values() if one.required and not draft.has(one.name)}
        if lacking and draft.root is not None:
            _fill(files, draft, lacking)
            left = {name for name in lacking if not draft.has(name)}
            if len(left) > _MOST_ASKED:
                _spare(draft, left)
                _empty(draft, left)


def _fill(files: Files, draft: Draft, lacking: set[str]) -> None:
    for path in _paths(draft):
        given = env_file(files, path, {}) or {}
        for setting in sorted(lacking & given.keys()):
            if holds(setting, given[setting]) or _is_own(draft, setting, given[setting]):
                draft.set(setting, given[setting])
                draft.witness(Clue(f"env.{setting}", given[setting], path), "samples")
        _spare(draft, lacking & set(_SPARED.findall(files.text(path) or "")) - given.keys())


def _is_own(draft: Draft, name: str, value: str) -> bool:
    """The address of the program itself, which a deployment puts right."""
    found = AT_HOME.match(value) if TOLD.fullmatch(name) else None
    return found is not None and found[1] == str(draft.port)


def _spare(draft: Draft, names: set[str]) -> None:
    for settings in (draft.reads, draft.env):
        settings |= {name: settings[name].model_copy(update={"required": False}) for name in names & settings.keys()}


def _empty(draft: Draft, names: set[str]) -> None:
    """Spring and its kind do not start where `${NAME}` is nothing; an empty value is something."""
    for name in names if draft.facts.get("language") in ("java", "kotlin") else ():
        draft.set(name, "")


def _paths(draft: Draft) -> list[str]:
    """Its own, then those of the whole repository."""
    folders = dict.fromkeys(("" if draft.root in (None, ".") else draft.root, ""))
    examples = (f".env{joint}{kind}" for kind in EXAMPLES for joint in ".-_")
    return [join(folder, name) for folder, name in product(folders, (".env", *examples))]
