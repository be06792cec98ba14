"""Options that set application variables, and the reading of env files and values.

Errors never quote the input, which may be a secret.
"""

import re
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Annotated, TypedDict

import typer

from iarnet.cli.session import CliSession
from iarnet.errors import InvalidInput

STDIN = "-"
_NAME_HINT = "Use letters, digits and underscores, and do not start with a digit."

EnvOption = Annotated[
    list[str] | None,
    typer.Option("--env", "-e", metavar="NAME=VALUE", help="Set an application variable. Repeatable."),
]
EnvFileOption = Annotated[
    list[str] | None,
    typer.Option(
        "--env-file", metavar="FILE", help="Set application variables from an env file (- for stdin). Repeatable."
    ),
]
SecretEnvFileOption = Annotated[
    list[str] | None,
    typer.Option("--secret-env-file", metavar="FILE", help="Like --env-file, but the values are secrets."),
]
ComposeFileOption = Annotated[
    list[str] | None,
    typer.Option(
        "--compose-file",
        metavar="PATH",
        help="Use this Compose file of the repository, by setting COMPOSE_FILE. Repeat it to merge files in order.",
    ),
]


class VariableFields(TypedDict, total=False):
    """The fields of a request that set variables and select Compose files."""

    env: dict[str, str]
    secret_env: dict[str, str]
    compose_files: Sequence[str]


def parse_variable_options(
    session: CliSession,
    env: Sequence[str] | None,
    env_files: Sequence[str] | None,
    secret_env_files: Sequence[str] | None,
    compose_files: Sequence[str] | None,
) -> VariableFields:
    """Convert the options to the request fields `env`, `secret_env` and `compose_files`, omitting empty ones.

    `--env` takes precedence over secret files, and those over plain files.

    Raises:
        InvalidInput: A file cannot be read, or an assignment is malformed.
    """
    if [*(env_files or ()), *(secret_env_files or ())].count(STDIN) > 1:
        raise InvalidInput("Standard input can be read only once.", where="--env-file", hint="Use a file instead.")
    assigned = parse_assignments(env or (), "--env")
    secret = {k: v for k, v in read_env_files(session, secret_env_files or ()).items() if k not in assigned}
    plain = {k: v for k, v in read_env_files(session, env_files or ()).items() if k not in secret} | assigned
    fields: VariableFields = {}
    if plain:
        fields["env"] = plain
    if secret:
        fields["secret_env"] = secret
    if compose_files:
        fields["compose_files"] = compose_files
    return fields


def parse_assignments(texts: Sequence[str], where: str) -> dict[str, str]:
    """Parse `NAME=VALUE` arguments. Raises `InvalidInput`."""
    found: dict[str, str] = {}
    for position, text in enumerate(texts, 1):
        name, equals, value = text.partition("=")
        if not equals or not is_variable_name(name):
            hint = _NAME_HINT if equals else "Quote values that contain spaces."
            raise InvalidInput(f"Variable {position} is not of the form NAME=VALUE.", where=where, hint=hint)
        if name in found:
            raise InvalidInput(
                f"{name} is specified more than once.", where=where, hint="Specify each variable once."
            )
        found[name] = value
    return found


def is_variable_name(text: str) -> bool:
    """Return whether `text` is a valid name of an environment variable."""
    from iarnet.models.variables import VARIABLE_NAME_PATTERN

    return re.fullmatch(VARIABLE_NAME_PATTERN, text) is not None


def read_env_files(session: CliSession, paths: Iterable[str]) -> dict[str, str]:
    """Read env files as Docker Compose does. Later lines win, and can refer to earlier ones as `${NAME}`.

    Raises:
        InvalidInput: A file cannot be read or has an invalid line. The error includes the file and line.
    """
    found: dict[str, str] = {}
    for path in paths:
        # Imported lazily: most commands read no env file.
        from iarnet.analysis.declarations.env_file import parse_env_file

        found = parse_env_file(read_text(session, path), _describe(path), earlier=found)
    return found


def read_text(session: CliSession, path: str) -> str:
    """Read a UTF-8 file, or standard input if `path` is `-`. Raises `InvalidInput`."""
    try:
        data = sys.stdin.buffer.read() if path == STDIN else (session.cwd / Path(path).expanduser()).read_bytes()
        return data.decode("utf-8-sig")
    except OSError as error:
        raise InvalidInput(f"Cannot read {path}: {error.strerror}.", where=path, hint="Check the path.") from None
    except UnicodeDecodeError:
        where = _describe(path)
        raise InvalidInput(f"{where} is not a text file.", where=where, hint="Save it as UTF-8.") from None


def _describe(path: str) -> str:
    return "standard input" if path == STDIN else path
