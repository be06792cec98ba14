"""Values from `.env` and example files such as `.env.example`, which users normally copy before the first start."""

import re
from posixpath import basename

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.declarations.interpolation import read_env_file
from iarnet.analysis.generated_secrets import is_generatable_secret_key
from iarnet.models.variables import is_placeholder_value
from iarnet.planning.public_urls import LOCALHOST_URL_PREFIX, PUBLIC_URL_VARIABLE

_MAX_REQUIRED_ENV = 10
ENV_EXAMPLE_SUFFIXES = ("example", "sample", "template", "dist", "docker")
_COMMITTED_FILES = (".env", "app.env")
_EXAMPLE_FILE = re.compile(
    rf"(?:\.?env|(?:app|config)\.env|\.env\.(?:local|development))[._-](?:{'|'.join(ENV_EXAMPLE_SUFFIXES)})"
    r"|(?:\.|app\.)?(?:example|sample)\.env"
)
_CONNECTION_STRINGS = {
    "postgres": r"postgres(?:ql)?(?:\+\w+)?://|host=.{0,200}\bdbname=",
    "mysql": r"mysql(?:\+\w+)?://|[^@]{1,200}@tcp\(",
    "mongo": r"mongodb(?:\+srv)?://",
    "redis": r"rediss?://",
}
_PLAIN_SETTING = re.compile(
    r"(?!\w*(?:PASS|SECRET|KEY|PORT|DEBUG|(?:_|\b)(?:ID|PIN|USER)))\w+=(?:(?![01]$)\d{1,12}(?:ms|[smhd])?)"
    r"|\w*(?:MINUTE|HOUR|DAY)\w*=1|\w*(?:API|PREFIX)\w*=/[\w/]+|\w*SSL_?MODE=disable"
    r"|\w*(?:DRIVER|DIALECT)=(?:postgres|mysql)"
)
"""An example value that suits any deployment: an amount, a route prefix or a driver, but no switch or credential."""
_LOCALHOST = re.compile(r"(?:^|://|@)(?:localhost|127\.0\.0\.1)(?::\d+)?(?:/|$)")
_COMMENTED_VARIABLE = re.compile(r"^[ \t]{0,9}#[ \t]{0,9}(?:export )?([A-Za-z_]\w{0,255})=", re.MULTILINE)


_DUMMY_DOMAIN = re.compile(r"://(?:[\w-]+\.)*(?:example\.\w+|[\w-]*your[\w-]*\.[\w.]+|[\w-]+\.tld)\b", re.IGNORECASE)


def is_portable_env_value(name: str, value: str) -> bool:
    """Return whether an example value is valid in a deployment: not a localhost or dummy URL, and not a key."""
    return not _LOCALHOST.search(value) and not _DUMMY_DOMAIN.search(value) and not is_generatable_secret_key(name)


def is_usable_env_value(name: str, value: str) -> bool:
    """Return whether an example value can be used as is: portable, not empty and not a placeholder."""
    return bool(value) and is_portable_env_value(name, value) and not is_placeholder_value(value)


def read_env_example(files: RepoFiles, draft: ComponentDraft) -> tuple[str, dict[str, str]]:
    """Return the path and variables of the component's first non-empty env file, or `("", {})`."""
    found = ((path, read_env_file(files, path, {})) for path in _env_file_paths(files, draft))
    return next(((path, values) for path, values in found if values), ("", {}))


def find_example_url_env(files: RepoFiles, draft: ComponentDraft, service: str) -> set[str]:
    """Return the variables that the code reads and whose example is a connection string of this service.

    A committed file may name the server that holds the user's data, so there only a local address counts.
    """
    path, values = read_env_example(files, draft) if service in _CONNECTION_STRINGS else ("", {})
    return {
        name
        for name in values.keys() & draft.env_reads.keys()
        if re.match(_CONNECTION_STRINGS[service], values[name])
        and (basename(path) not in _COMMITTED_FILES or re.search(r"localhost|127\.0\.0\.1", values[name]))
    }


def fill_env_from_examples(files: RepoFiles, app: AppDraft) -> None:
    """Set required variables that have no value from the component's env files.

    A variable that appears only in a comment becomes optional. If very many remain unset, all become optional, since
    most of them configure optional features. Plain settings without a default in the code are set too.
    """
    for draft in app.drafts:
        if draft.profile and not app.declared_by:
            _fill_plain_settings(files, draft, draft.profile.optional_env)
        missing = {
            variable.name
            for variable in (draft.env_reads | draft.env).values()
            if variable.required and not draft.has_env(variable.name)
        }
        if missing and draft.root is not None:
            _fill_component(files, draft, missing)
            unset = {name for name in missing if not draft.has_env(name)}
            if len(unset) > _MAX_REQUIRED_ENV:
                _make_optional(draft, unset)
                _set_empty_for_jvm(draft, unset)


def _fill_plain_settings(files: RepoFiles, draft: ComponentDraft, optional: frozenset[str]) -> None:
    path, values = read_env_example(files, draft)
    unset = (values.keys() & draft.env_reads.keys()) - optional - draft.image_env.keys()
    for name in sorted(unset) if basename(path) not in _COMMITTED_FILES else ():
        if _PLAIN_SETTING.fullmatch(f"{name}={values[name]}"[:300]) and not draft.has_env_or_default(name):
            draft.set_default_env(name, values[name])
            draft.add_evidence(FieldEvidence(f"env.{name}", values[name], path), "env_examples")


def _fill_component(files: RepoFiles, draft: ComponentDraft, missing: set[str]) -> None:
    for path in _env_file_paths(files, draft):
        values = read_env_file(files, path, {}) or {}
        for variable_name in sorted(missing & values.keys()):
            if is_usable_env_value(variable_name, values[variable_name]) or _is_own_url(
                draft, variable_name, values[variable_name]
            ):
                draft.set_default_env(variable_name, values[variable_name])
                draft.add_evidence(FieldEvidence(f"env.{variable_name}", values[variable_name], path), "env_examples")
        _make_optional(draft, missing & set(_COMMENTED_VARIABLE.findall(files.text(path) or "")) - values.keys())


def _is_own_url(draft: ComponentDraft, name: str, value: str) -> bool:
    """Return whether a value is the component's own localhost URL, which a deployment rewrites."""
    found = LOCALHOST_URL_PREFIX.match(value) if PUBLIC_URL_VARIABLE.fullmatch(name) else None
    return found is not None and found[1] == str(draft.port)


def _make_optional(draft: ComponentDraft, names: set[str]) -> None:
    for variables in (draft.env_reads, draft.env):
        variables |= {
            name: variables[name].model_copy(update={"required": False}) for name in names & variables.keys()
        }


def _set_empty_for_jvm(draft: ComponentDraft, names: set[str]) -> None:
    """Set variables to `""` for JVM projects. Spring fails to start if `${NAME}` is unset, but accepts it empty."""
    for name in names if draft.facts.get("language") in ("java", "kotlin") else ():
        draft.set_default_env(name, "")


def _env_file_paths(files: RepoFiles, draft: ComponentDraft) -> list[str]:
    """Return the component's env files, then those at the repository root. Committed ones precede examples."""
    found = []
    for directory in dict.fromkeys((draft.root or ".", files.base, ".")):
        paths = files.paths(directory, 1)
        found += [path for path in paths if basename(path) in _COMMITTED_FILES]
        examples = (path for path in paths if _EXAMPLE_FILE.fullmatch(basename(path)))
        found += sorted(examples, key=lambda path: [kind not in basename(path) for kind in ENV_EXAMPLE_SUFFIXES])
    return found
