"""The `registries` commands. Passwords are stored encrypted and can't be read back."""

from typing import Annotated

import typer

from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput
from iarnet.models.registry import validate_registry_host

_RegistryArgument = Annotated[
    str, typer.Argument(metavar="REGISTRY", help="Such as ghcr.io or registry.lan:5000.", show_default=False)
]


def log_in(
    ctx: typer.Context,
    registry: _RegistryArgument,
    username: Annotated[str, typer.Option("--username", metavar="NAME", help="The account.", show_default=False)],
    no_verify: Annotated[bool, typer.Option("--no-verify", help="Store it without asking the registry.")] = False,
    pull_only: Annotated[bool, typer.Option("--pull-only", help="A login that cannot push, for clusters.")] = False,
) -> None:
    """Store the credential of a private registry.

    The password or token is read from a prompt or from standard input, because other users can see command-line
    arguments.
    """
    session, host = get_session(ctx), _parse_host(registry)
    body = {"username": username, "password": read_secret_value("Password"), "verify": not no_verify}
    stored = session.client.put("registries", host, body=body | {"pull_only": pull_only})
    session.output.print_result(stored, f"Stored the {_describe(pull_only=pull_only)} of {username} for {host}.")


def list_registries(ctx: typer.Context) -> None:
    """List the registries that have a credential."""
    session = get_session(ctx)
    found = session.client.get("registries")
    rows = [
        (each["registry"], each["username"], "yes" if each["pull_only"] else "no") for each in found["registries"]
    ]
    empty = "No credentials. Add one with `iarnet admin registries set REGISTRY --username NAME`."
    if session.output.json or not rows:
        session.output.print_result(found, empty)
    else:
        session.output.print_table(("REGISTRY", "USERNAME", "PULL-ONLY"), rows)


def log_out(
    ctx: typer.Context,
    registry: _RegistryArgument,
    pull_only: Annotated[bool, typer.Option("--pull-only", help="Delete the pull-only login instead.")] = False,
) -> None:
    """Delete the credential of a registry."""
    session, host = get_session(ctx), _parse_host(registry)
    session.client.delete("registries", host, pull_only=pull_only)
    session.output.print_result(
        {"registry": host, "removed": True}, f"Deleted the {_describe(pull_only=pull_only)} for {host}."
    )


def _describe(*, pull_only: bool) -> str:
    return "pull-only credential" if pull_only else "credential"


def _parse_host(registry: str) -> str:
    try:
        return validate_registry_host(registry)
    except ValueError as error:
        # The value is not repeated, because a URL may contain a password.
        raise InvalidInput("The registry is invalid.", where="REGISTRY", hint=f"It {error}.") from None
