"""Hints about environment variables that only the user can set: the initial admin account and the public URL."""

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import GrepMatch, RepoFiles
from iarnet.models.variables import is_sensitive

_SOURCE_SUFFIXES = (
    ".go",
    ".rs",
    ".py",
    ".js",
    ".ts",
    ".java",
    ".kt",
    ".cs",
    ".rb",
    ".php",
    ".ex",
    ".exs",
    ".yml",
    ".toml",
)
_ADMIN_ENV = (
    r"[\"'`{]((?:[A-Z0-9]{1,30}_){0,4}ADMIN_(?:USER(?:NAME)?|LOGIN|E?MAIL|PASS(?:WORD)?)|CREATE_ADMIN)[\"'`}:]"
)
_PUBLIC_URL_ENV = r"[\"'`]((?!INTERNAL)(?:[A-Z0-9]{1,30}_){0,4}(?:APP|SITE|ROOT|EXTERNAL|INSTANCE|PUBLIC)_?URL)[\"'`]"
_SKIPPED_PREFIXES = ("MYSQL_", "POSTGRES_", "KEYCLOAK_", "NEXT_PUBLIC_", "VITE_", "REACT_APP_")
"""Prefixes of variables that belong to backing services or to browser code."""
_MAX_VARIABLES = 4


def warn_about_admin_and_url_env(files: RepoFiles, app: AppDraft) -> None:
    """Warn about unset admin account and public URL variables, and show the overrides that set them.

    A login page is useless without an account, and links to `localhost` do not work from other machines.
    """
    for draft in app.drafts:
        if draft.profile is None or draft.kind not in ("web", "api") or draft.root is None:
            continue
        admin_env, url_env = (
            _find_unset_env(files, draft, _ADMIN_ENV, "ADMIN"),
            _find_unset_env(files, draft, _PUBLIC_URL_ENV, "URL"),
        )
        if any("PASS" in name for name in admin_env):
            _warn(
                draft, "admin-account-env", "can create an admin account at startup. To enable this, pass", admin_env
            )
        if url_env:
            _warn(draft, "public-url-env", "uses its own URL in links. For access from other machines, pass", url_env)


def _find_unset_env(files: RepoFiles, draft: ComponentDraft, expression: str, literal: str) -> dict[str, GrepMatch]:
    """Return the matching variables by name, or nothing if any of them is already set."""
    matches = files.grep(expression, draft.root or ".", _SOURCE_SUFFIXES, literals=(literal,))
    found = {match.groups[0]: match for match in matches if _is_relevant(match)}
    return {} if any(draft.has_env(name) for name in found) else found


def _is_relevant(match: GrepMatch) -> bool:
    return "test" not in match.local_path.lower() and not match.groups[0].startswith(_SKIPPED_PREFIXES)


def _warn(draft: ComponentDraft, code: str, message: str, found: dict[str, GrepMatch]) -> None:
    names = sorted(found)[:_MAX_VARIABLES]
    options = " ".join(f"--set {draft.name}.env.{name}=…" for name in names if not is_sensitive(name))
    if secrets := ", ".join(f"{name}=…" for name in names if is_sensitive(name)):
        options = f"{options} --secret-env-file FILE, where FILE has {secrets}".lstrip()
    first = next(iter(found.values()))
    draft.warn(code, f"{draft.name} {message}: {options}", first.path, first.line)
