"""The `secrets` commands. Values are stored encrypted and can't be read back."""

import sys
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput

_SecretArgument = Annotated[
    str, typer.Argument(metavar="NAME", help="Such as shop/api-key or credentials/github.", show_default=False)
]


def set_secret(
    ctx: typer.Context,
    name: _SecretArgument,
    urls: Annotated[
        list[str] | None,
        typer.Option(
            "--url", metavar="URL", help="A repository, owner or host that a Git credential is for. Repeatable."
        ),
    ] = None,
) -> None:
    """Store a secret.

    The value is read from a prompt or from standard input, because other users can see command-line arguments.
    """
    session = get_session(ctx)
    if "=" in name:
        hint = "For a variable, use `iarnet env set --sensitive NAME`. Both commands prompt for the value."
        raise InvalidInput("A secret's value is not an argument.", where="NAME", hint=hint)
    stored = session.client.put("secrets", name, body={"value": read_secret_value(), "urls": urls or []})
    hints = (
        f"{app} still uses the old value. Run `iarnet deploy {app} --no-fetch`." for app in stored["outdated_apps"]
    )
    session.output.print_result(
        stored | {"stored": True}, "\n".join((f"Stored secret {_describe(name, stored['scope'])}.", *hints))
    )


def list_secrets(ctx: typer.Context) -> None:
    """List secret names."""
    session = get_session(ctx)
    found = session.client.get("secrets")
    lines = (_describe(name, found["credentials"].get(name)) for name in found["names"])
    session.output.print_result(found, "\n".join(lines) or "No secrets. Add one with `iarnet env secrets set NAME`.")


def delete_secret(
    ctx: typer.Context,
    name: _SecretArgument,
    yes: YesOption = False,
    force: Annotated[bool, typer.Option("--force", help="Delete the secret even if it is in use.")] = False,
) -> None:
    """Delete a secret."""
    session = get_session(ctx)
    confirm_action(session, f"Delete secret {name}?", yes=yes)
    session.client.delete("secrets", name, force=force)
    session.output.print_result({"name": name, "removed": True}, f"Deleted secret {name}.")


def read_secret_value(prompt: str = "Value") -> str:
    """Read a value from a hidden prompt or from standard input. Raises `InvalidInput` if it is empty."""
    if sys.stdin.isatty():
        value: str = typer.prompt(prompt, hide_input=True, err=True)
    else:
        # Strip only the newline that `echo` appends; inner newlines belong to the value, as in a PEM key.
        value = sys.stdin.read().removesuffix("\n").removesuffix("\r")
    if not value:
        raise InvalidInput(
            "The value is empty.",
            where="standard input",
            hint="Pipe the value to standard input, or run the command in a terminal.",
        )
    return value


def _describe(name: str, scope: schemas.CredentialScope | None) -> str:
    if scope is None:
        return name
    if scope["purpose"] == "unassigned":
        return f"{name} (credential; an administrator's first use sets its destination)"
    destinations = f" for {', '.join(scope['urls'])}" if scope["urls"] else ""
    return f"{name} ({scope['purpose']} credential{destinations})"
