"""PHP includes that are missing from the repository, typically Git-ignored configuration files with passwords."""

from itertools import islice
from posixpath import basename

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import GrepMatch, RepoFiles

_PHP_INCLUDE = r"\b(?:include|require)(?:_once)?\b[\s(]{0,9}(?:__DIR__\s?\.\s?)?[\"']([^\"'$:]{2,200}\.php)[\"']"
_EXISTENCE_CHECK = r"\b(?:file_exists|is_file|is_readable)\([^\"'\n]{0,60}[\"']([^\"'$:]{2,200}\.php)[\"']"
"""An existence check, which makes the include optional."""
_MAX_WARNINGS = 5


def warn_about_missing_php_includes(files: RepoFiles, app: AppDraft) -> None:
    """Warn about each included file that is missing, so the user can add it or use environment variables instead."""
    for draft in app.drafts:
        if draft.profile is None or draft.facts.get("language") != "php":
            continue
        missing: dict[str, GrepMatch] = {}
        optional = {
            match.groups[0]
            for match in files.grep(_EXISTENCE_CHECK, draft.root or ".", (".php",), literals=(".php",))
        }
        for match in files.grep(_PHP_INCLUDE, draft.root or ".", (".php",), literals=(".php",)):
            name = match.groups[0].lstrip("./\\")
            if (
                "vendor/" not in name
                and match.groups[0] not in optional
                and not files.find_by_name((basename(name.replace("\\", "/")),))
            ):
                missing.setdefault(name, match)
        for name, match in islice(missing.items(), _MAX_WARNINGS):
            message = f"{draft.name}: {basename(match.path)} includes {name}, which is not in the repository."
            draft.warn("missing-file", message, match.path, match.line)
