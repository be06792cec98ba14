"""Conventional defaults for token signing algorithms and lifetimes that the code reads but nothing sets."""

import re

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles

_ALGORITHM = re.compile(r"(?:(?:JWT|TOKEN|ACCESS|AUTH|AUTHJWT|SIGNING)_)*ALGO(?:RITHM)?")
_LIFETIME = re.compile(
    r"((?:(?:JWT|TOKEN|ACCESS|REFRESH|AUTH|SESSION|SECRET)_)*)EXP(?:IR\w{1,6})?(?:_(?:TIME|IN))?"
    r"(?:_(?:IN_)?(MS|MILLIS\w{0,8}|SEC\w{0,5}|MIN\w{0,5}|HOURS?|DAYS?))?"
)
_UNITS_PER_DAY = {"MS": 86_400_000, "MI": 1_440, "SE": 86_400, "HO": 24, "DA": 1}
"""The length of a day in each unit, keyed by the unit's first two letters."""


def set_auth_token_defaults(_files: RepoFiles, app: AppDraft) -> None:
    """Default the signing algorithm to HS256, and token lifetimes to one day, or one week for refresh tokens."""
    for draft in app.drafts:
        for name in [name for name in draft.env_reads if not draft.has_env_or_default(name)]:
            if (
                value := "HS256"
                if _ALGORITHM.fullmatch(name)
                else _lifetime(draft, name) or _dummy_libsql_token(draft, name)
            ):
                draft.set_fallback_env(name, value)


def _lifetime(draft: ComponentDraft, name: str) -> str:
    found = _LIFETIME.fullmatch(name)
    if found is None or not (found[1] or found[2]):
        return ""
    days, unit = (7 if "REFRESH" in name else 1), found[2]
    if unit:
        return str(days * _UNITS_PER_DAY["MS" if unit.startswith("MILLI") else unit[:2]])
    language = draft.facts.get("language")
    # Node libraries read a bare number as milliseconds, and Java code conventionally uses them.
    return {"javascript": f"{days}d", "typescript": f"{days}d", "java": str(days * _UNITS_PER_DAY["MS"])}.get(
        str(language), ""
    )


def _dummy_libsql_token(draft: ComponentDraft, name: str) -> str:
    """Return a dummy libSQL auth token. A local file needs none, but some projects require one in production."""
    uses_file = any((variable.value or "").startswith("file:") for variable in draft.env.values())
    return "none" if uses_file and _LIBSQL_TOKEN.fullmatch(name) else ""


_LIBSQL_TOKEN = re.compile(r"(?:(?:TURSO|LIBSQL|DATABASE|DB)_){1,3}AUTH_TOKEN")
