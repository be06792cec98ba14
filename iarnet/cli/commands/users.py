"""The `users` commands. Passwords are read from a prompt or standard input, because others can see arguments."""

import sys
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.command_groups import Command
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.output import to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

_TeamsOption = Annotated[list[str] | None, typer.Option("--team", metavar="NAME", help="A team. Repeatable.")]
_UserArgument = Annotated[str, typer.Argument(metavar="NAME", help="User name.", show_default=False)]


def list_users(ctx: typer.Context) -> None:
    """List users."""
    session = get_session(ctx)
    found = session.client.get("users")
    if session.output.json or not found["users"]:
        session.output.print_result(found, "No users. Add one with `iarnet admin users create NAME`.")
    else:
        columns = ("NAME", "SIGN-IN", "STATUS", "TEAMS", "LAST SIGN-IN")
        session.output.print_table(columns, map(_format_user, found["users"]))


def add_user(
    ctx: typer.Context,
    name: _UserArgument,
    groups: _TeamsOption = None,
    no_password: Annotated[
        bool, typer.Option("--no-password", help="Create a service account, which uses only API tokens.")
    ] = False,
) -> None:
    """Create a local user.

    The password is read from a prompt or from standard input, and needs at least 12 characters.
    """
    session = get_session(ctx)
    body = {"name": name, "groups": groups or [], "password": None if no_password else _read_new_password(session)}
    user = session.client.post("users", body=body)
    text = f"Created the user {name}. Give it a role with `iarnet admin roles grant ROLE --user {name}`."
    session.output.print_result(user, text)


def set_password(
    ctx: typer.Context,
    name: Annotated[str | None, typer.Argument(metavar="NAME", help="Reset this user's. Defaults to you.")] = None,
) -> None:
    """Change your password, or reset a user's.

    Without NAME, standard input holds the current password and the new one, on two lines. Other sessions of the user
    end; API tokens stay valid.
    """
    session = get_session(ctx)
    if name:
        session.client.put("users", name, "password", body={"password": _read_new_password(session)})
    else:
        current = read_secret_value("Current password")
        lines = [current, _read_new_password(session)] if sys.stdin.isatty() else current.splitlines()
        if len(lines) != 2:
            hint = "Pipe the current password and then the new one."
            raise InvalidInput("Expected two lines.", where="standard input", hint=hint)
        session.client.call_auth("POST", "password", body={"current_password": lines[0], "new_password": lines[1]})
    session.output.print_result(
        {"changed": True}, f"Reset the password of {name}." if name else "Changed the password."
    )


def set_groups(
    ctx: typer.Context,
    name: _UserArgument,
    groups: _TeamsOption = None,
    none: Annotated[bool, typer.Option("--no-teams", help="Remove the user from all teams.")] = False,
) -> None:
    """Replace the teams of a local user."""
    if bool(groups) == none:
        raise InvalidInput(
            "Expected either --team or --no-teams.", where="--team", hint="`iarnet admin users ls` shows teams."
        )
    _update_user(ctx, name, {"groups": groups or []}, f"Teams of {name}: {', '.join(groups or ['none'])}.")


def disable_user(ctx: typer.Context, name: _UserArgument) -> None:
    """Block a user, and end its sessions."""
    _update_user(ctx, name, {"disabled": True}, f"Disabled {name}. Its API tokens are suspended.")


def enable_user(ctx: typer.Context, name: _UserArgument) -> None:
    """Allow a disabled user to sign in again."""
    _update_user(ctx, name, {"disabled": False}, f"Enabled {name}.")


def revoke_credentials(ctx: typer.Context, name: _UserArgument, yes: YesOption = False) -> None:
    """Revoke all sessions and API tokens of a user."""
    session = get_session(ctx)
    confirm_action(session, f"Revoke all sessions and API tokens of {name}?", yes=yes)
    session.client.post("users", name, "revoke")
    session.output.print_result({"name": name, "revoked": True}, f"Revoked the sessions and API tokens of {name}.")


def remove_user(ctx: typer.Context, name: _UserArgument, yes: YesOption = False) -> None:
    """Remove a user with its roles and tokens.

    Its applications and tasks keep running.
    """
    session = get_session(ctx)
    confirm_action(session, f"Remove {name} with its roles and API tokens?", yes=yes)
    session.client.delete("users", name)
    note = " It can sign in again as a new user, with the roles of its teams." if name.startswith("oidc:") else ""
    session.output.print_result({"name": name, "removed": True}, f"Removed {name}.{note}")


COMMANDS: dict[str, Command] = {
    "ls": list_users,
    "create": add_user,
    "passwd": set_password,
    "set": set_groups,
    "disable": disable_user,
    "enable": enable_user,
    "revoke": revoke_credentials,
    "rm": remove_user,
}


def _update_user(ctx: typer.Context, name: str, changes: dict[str, object], text: str) -> None:
    session = get_session(ctx)
    session.output.print_result(session.client.patch("users", name, body=changes), text)


def _read_new_password(session: CliSession) -> str:
    if sys.stdin.isatty():
        return str(typer.prompt("New password", hide_input=True, confirmation_prompt=True, err=True))
    return read_secret_value()


def _format_user(user: schemas.User) -> tuple[str, ...]:
    method = "single sign-on" if user["issuer"] else "password" if user["has_password"] else "API tokens only"
    signed_in = f"{user['signed_in_at'][:16].replace('T', ' ')} UTC" if user["signed_in_at"] else "never"
    groups = to_single_line(", ".join(user["groups"]))
    return user["name"], method, "disabled" if user["disabled"] else "enabled", groups, signed_in
