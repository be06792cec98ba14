"""What only whoever deploys a program knows, and it can be told: who signs in at first, and how people reach it."""

from iarnet.analysis.base import Files, Match
from iarnet.analysis.draft import Draft, Findings

_CODE = (".go", ".rs", ".py", ".js", ".ts", ".java", ".kt", ".cs", ".rb", ".php", ".ex", ".exs", ".yml", ".toml")
_WHO = r"[\"'`{]((?:[A-Z0-9]{1,30}_){0,4}ADMIN_(?:USER(?:NAME)?|LOGIN|E?MAIL|PASS(?:WORD)?)|CREATE_ADMIN)[\"'`}:]"
_WHERE = r"[\"'`]((?!INTERNAL)(?:[A-Z0-9]{1,30}_){0,4}(?:APP|SITE|ROOT|EXTERNAL|INSTANCE|PUBLIC)_?URL)[\"'`]"
_ELSEWHERE = ("MYSQL_", "POSTGRES_", "KEYCLOAK_", "NEXT_PUBLIC_", "VITE_", "REACT_APP_")
"""Settings of services, and of pages."""
_MOST = 4


def ask(files: Files, findings: Findings) -> None:
    """How to say it, where nobody has. A page to sign in is of no use without a user, nor is a link to `localhost` to
    people at other machines."""
    for draft in findings.drafts:
        if draft.profile is None or draft.kind not in ("web", "api") or draft.root is None:
            continue
        who, where = _named(files, draft, _WHO), _named(files, draft, _WHERE)
        if any("PASS" in name for name in who):
            _tell(draft, "first-user", "can make its first user when it starts, if you say who that is", who)
        if where:
            _tell(
                draft, "own-address", "puts its address into links: say it if people come from other machines", where
            )


def _named(files: Files, draft: Draft, expression: str) -> dict[str, Match]:
    """Nothing where one of them is set."""
    found = {match.groups[0]: match for match in files.grep(expression, draft.root or ".", _CODE) if _counts(match)}
    return {} if any(draft.has(name) for name in found) else found


def _counts(match: Match) -> bool:
    return "test" not in match.path.lower() and not match.groups[0].startswith(_ELSEWHERE)


def _tell(draft: Draft, code: str, message: str, found: dict[str, Match]) -> None:
    given = " ".join(f"--set {draft.name}.env.{name}=…" for name in sorted(found)[:_MOST])
    first = next(iter(found.values()))
    draft.warn(code, f"{draft.name} {message}: {given}", first.path, first.line)
