"""The `env` commands, which manage an application's variables and apply them to the commit that is running."""

from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, DetachOption, validate_app_name, validate_component_name
from iarnet.cli.commands.changes import report_outcome
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.variables import is_variable_name, parse_assignments, read_env_files, read_text
from iarnet.errors import InvalidInput

_ComponentOption = Annotated[
    str | None,
    typer.Option("--component", "-c", metavar="NAME", help="Change this component instead of the application."),
]
_SecretOption = Annotated[bool, typer.Option("--sensitive", help="Store the values encrypted, and never show them.")]


def list_variables(ctx: typer.Context, app: AppArgument) -> None:
    """List an application's variables."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "env")
    if session.output.json or not found["variables"]:
        return session.output.print_result(found, f"No variables. Set one with `iarnet env set -a {app} NAME=VALUE`.")
    rows = [
        (v["name"], "(secret)" if v["secret"] else v["value"], _describe_scope(v), v["state"])
        for v in found["variables"]
    ]
    return session.output.print_table(("name", "value", "scope", "state"), rows)


def set_variables(
    ctx: typer.Context,
    app: AppArgument,
    variables: Annotated[
        list[str],
        typer.Argument(
            metavar="NAME=VALUE...",
            help="Variables to set. A single NAME takes its value from a prompt, standard input or --from-file.",
            show_default=False,
        ),
    ],
    secret: _SecretOption = False,
    from_file: Annotated[str | None, typer.Option(metavar="FILE", help="Read the value from this file.")] = None,
    component: _ComponentOption = None,
    detach: DetachOption = False,
) -> None:
    """Set variables and apply them to the running commit.

    If the application is not running, they are stored for its next start.
    """
    session = get_session(ctx)
    validate_app_name(app)
    if len(variables) == 1 and is_variable_name(variables[0]):
        values = {variables[0]: _read_value_file(session, from_file) if from_file else read_secret_value()}
    elif from_file:
        hint = f"Use `iarnet env set -a {app} NAME --from-file FILE`, or `iarnet env import` for an env file."
        raise InvalidInput("--from-file needs a single name without a value.", where="--from-file", hint=hint)
    else:
        values = parse_assignments(variables, "NAME=VALUE")
    _patch_variables(session, app, {"secret_env" if secret else "env": values}, component, detach=detach)


def unset_variables(
    ctx: typer.Context,
    app: AppArgument,
    names: Annotated[list[str], typer.Argument(metavar="NAME...", help="Variables to remove.", show_default=False)],
    component: _ComponentOption = None,
    detach: DetachOption = False,
) -> None:
    """Remove variables from the running commit.

    A value from the repository applies again.
    """
    _patch_variables(get_session(ctx), app, {"unset": names}, component, detach=detach)


def import_variables(
    ctx: typer.Context,
    app: AppArgument,
    files: Annotated[
        list[str], typer.Argument(metavar="FILE...", help="Env files, or - for standard input.", show_default=False)
    ],
    secret: _SecretOption = False,
    component: _ComponentOption = None,
    detach: DetachOption = False,
) -> None:
    """Set the variables of env files, in one deployment.

    Other variables are kept.
    """
    session = get_session(ctx)
    if not (values := read_env_files(session, files)):
        raise InvalidInput("No variables were found.", where=", ".join(files), hint="Write one NAME=VALUE per line.")
    _patch_variables(session, app, {"secret_env" if secret else "env": values}, component, detach=detach)


def _describe_scope(variable: schemas.Variable) -> str:
    # Optional key: the node omits `inherited` if it is false.
    return f"{variable['component'] or '(application)'}{', inherited' if variable.get('inherited') else ''}"


def _read_value_file(session: CliSession, path: str) -> str:
    if not (value := read_text(session, path).removesuffix("\n").removesuffix("\r")):
        raise InvalidInput(f"{path} is empty.", where=path, hint="To set an empty value, use NAME=.")
    return value


def _patch_variables(
    session: CliSession, app: str, body: dict[str, object], component: str | None, *, detach: bool
) -> None:
    scope = {} if component is None else {"component": validate_component_name(component)}
    update = session.client.patch("apps", validate_app_name(app), "env", body=body | scope)
    if update["run"]:
        return report_outcome(session, app, "env", update["run"], detach=detach)
    command = "apps start" if session.client.get("apps", app)["revision"] else "deploy"
    return session.output.print_result(
        update, f"{app} is not running. The change is stored, and `iarnet {command} {app}` applies it."
    )
