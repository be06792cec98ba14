"""Application variables: overrides with the key `*.env.NAME`, the counterpart of an uncommitted `.env` file.

The value of a secret variable is stored as a secret of its own, which never changes. Analyses, revisions and plans
hold a *reference* to it, which is replaced when an image is built or an instance is created.
"""

import re
from collections.abc import Iterable, Mapping, Sequence

from iarnet.errors import InvalidInput
from iarnet.models.app import AppOverrides
from iarnet.models.hashing import compute_hash

ALL_COMPONENTS = "*"
"""Stands for the component in the override key of an application variable."""
COMPOSE_FILE, COMPOSE_PATH_SEPARATOR = "COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR"
DEFAULT_PATH_SEPARATOR = ":"
COMPOSE_SETTINGS = (COMPOSE_FILE, COMPOSE_PATH_SEPARATOR, "COMPOSE_PROFILES")
"""Variables that configure the Compose project rather than a component."""
INCLUDE_VARIABLE, DECLARATION_VARIABLE = "IARNET_INCLUDE", "IARNET_DECLARATION"
UPLOADS_VARIABLE, LOCK_FILE_VARIABLE = "IARNET_PUBLIC_UPLOADS", "IARNET_UPDATE_LOCK_FILE"
ANALYSIS_SETTINGS = (*COMPOSE_SETTINGS, INCLUDE_VARIABLE, DECLARATION_VARIABLE, UPLOADS_VARIABLE, LOCK_FILE_VARIABLE)
"""Variables that select what is analyzed. No component receives them."""
COMMAND_PREFIX = "command:"
"""Marks a component's `command` override among the variables of an analysis."""

GENERATE_VALUE = "{generate}"
"""The value that asks for a generated key. All components get the same one for a name, and keep it."""
UNSET_VALUE = "{unset}"
"""The value that leaves a variable unset, even if analysis considers it required."""

SECRET_ID_BYTES = 12
SECRET_REFERENCE = re.compile(r"__secret_([0-9a-f]{24})__")
"""A reference to a secret variable. It has only word characters, so it survives URL parsing and shell splitting."""
_SECRET_NAME = re.compile(r"apps/[a-z0-9-]+/\.env/([0-9a-f]{24})")
_SENSITIVE_NAME = re.compile(r"(?i)SECRET|PASS|PWD|TOKEN|KEY|CREDENTIAL|PRIVATE|DSN|(?:DATABASE|DB|MONGO\w*)_UR[IL]")
_MIN_CREDENTIAL_CHARS = 6
"""A shorter value, such as that of `KEY_SIZE`, occurs in other values by chance."""
_URL_PASSWORD = re.compile(r"://[^/:@\s]*:[^/@\s]+@")
VARIABLE_NAME_PATTERN = r"[A-Za-z_][A-Za-z0-9_.-]{0,255}"


def parse_switch(variables: Mapping[str, str], name: str) -> bool | None:
    """Return whether an analysis setting is on, or None if it is not set.

    Raises:
        InvalidInput: The value is neither `true` nor `false`.
    """
    if (value := variables.get(name)) not in (None, "true", "false"):
        raise InvalidInput(f"{name} is invalid.", where=name, hint="Set it to true or false.")
    return None if value is None else value == "true"


def format_variable_key(name: str, component: str | None = None) -> str:
    """Return the override key of a component's variable, or of an application variable."""
    return f"{component or ALL_COMPONENTS}.env.{name}"


def parse_variable_key(key: str) -> tuple[str, str] | None:
    """Return the component (or `*`) and the variable that an override key sets, or None for any other key."""
    component, _, field = key.partition(".")
    return (component, field.removeprefix("env.")) if field.startswith("env.") else None


def is_sensitive(name: str, value: str = "") -> bool:
    """Return whether a variable looks like a credential, by its name or by a password in its URL."""
    return bool(_SENSITIVE_NAME.search(name) or _URL_PASSWORD.search(value))


def has_plain_credential(key: str, value: str, overrides: AppOverrides) -> bool:
    """Return whether the setting `key` has a credential from an unencrypted override.

    That is its own override, or an application variable that a Compose file has interpolated into `value`.
    """
    return any(
        is_sensitive(other.rpartition(".")[2], text)
        for other, text in overrides.values.items()
        if text and (text == value if other == key else other.startswith(f"{ALL_COMPONENTS}.env.") and text in value)
        if other == key or len(text) >= _MIN_CREDENTIAL_CHARS
    )


def variable_secret_prefix(app: str) -> str:
    """Return the name prefix of the secrets that hold an application's secret variables."""
    return f"apps/{app}/.env"


def is_variable_secret(name: str) -> bool:
    """Return whether a stored secret holds the value of a secret variable."""
    return _SECRET_NAME.fullmatch(name) is not None


def format_secret_reference(secret_id: str) -> str:
    """Return the text that stands for the value of a secret variable."""
    return f"__secret_{secret_id}__"


def create_placeholder_references(names: Iterable[str]) -> dict[str, str]:
    """Return a distinct reference for each secret variable of an analysis that is never deployed."""
    return {name: format_secret_reference(f"{n:0{2 * SECRET_ID_BYTES}x}") for n, name in enumerate(names)}


def get_app_variables(overrides: AppOverrides) -> dict[str, str]:
    """Return the application variables by name, with a reference in place of each secret value.

    Raises:
        InvalidInput: An application variable names a secret that does not belong to a variable.
    """
    prefix = format_variable_key("")
    variables = {key.removeprefix(prefix): value for key, value in overrides.values.items() if key.startswith(prefix)}
    for key, name in overrides.secrets.items():
        if not key.startswith(prefix):
            continue
        if not (found := _SECRET_NAME.fullmatch(name)):
            hint = "Set it with `iarnet env set -a APP --sensitive NAME`."
            raise InvalidInput(f"{key} cannot be set from the stored secret {name!r}.", where=key, hint=hint)
        variables[key.removeprefix(prefix)] = format_secret_reference(found[1])
    return variables


def get_analysis_variables(overrides: AppOverrides) -> dict[str, str]:
    """Return the inputs of an analysis: the application variables, and the commands that may choose an entry point.

    The key of a command is `COMMAND_PREFIX` and the component's name, which is never a valid variable name.
    """
    commands = {
        COMMAND_PREFIX + name: value
        for key, value in overrides.values.items()
        if (name := key.partition(".")[0]) and key == f"{name}.command" and f"{name}.add" not in overrides.values
    }
    return get_app_variables(overrides) | commands


def compute_variables_digest(variables: Mapping[str, str]) -> str:
    """Return the part of an analysis's cache key that identifies its variables, or "" if there are none."""
    return compute_hash(dict(variables)) if variables else ""


def with_compose_files(variables: Mapping[str, str], paths: Sequence[str], separator: str = "") -> dict[str, str]:
    """Return `variables` with `COMPOSE_FILE` set to `paths`, if there are any.

    `separator` is the stored `COMPOSE_PATH_SEPARATOR`, which one in `variables` replaces.

    Raises:
        InvalidInput: `variables` has `COMPOSE_FILE` too, or a path is empty or contains the separator.
    """
    if not paths:
        return dict(variables)
    if COMPOSE_FILE in variables:
        message = f"Compose files are specified both directly and in {COMPOSE_FILE}."
        raise InvalidInput(message, where=COMPOSE_FILE, hint="Specify only one of them.")
    separator = variables.get(COMPOSE_PATH_SEPARATOR, separator) or DEFAULT_PATH_SEPARATOR
    for path in paths:
        if not path or separator in path:
            raise InvalidInput(
                f"The Compose file path {path!r} is empty or contains the separator {separator!r}.",
                where="--compose-file",
                hint="Repeat --compose-file for each file.",
            )
    return {**variables, COMPOSE_FILE: separator.join(paths)}


_PLACEHOLDER = re.compile(r"(?i)(?<!ex)change|replace|your|placeholder|x{3}|\*{3}|^<.*>$|\.{3}$")


def is_placeholder_value(value: str) -> bool:
    """Return whether a value is a placeholder to be replaced, such as `changeme` or `<your-key>`."""
    return _PLACEHOLDER.search(value) is not None
