"""The `tokens` commands: API tokens, and the key that signs access tokens."""

from typing import Annotated

import typer

from iarnet.cli.command_groups import Command
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput
from iarnet.models.names import DEFAULT_PROJECT
from iarnet.models.quantity import parse_duration


def list_tokens(
    ctx: typer.Context,
    all_users: Annotated[bool, typer.Option("--all-users", help="Include the tokens of other users.")] = False,
) -> None:
    """List your API tokens."""
    session = get_session(ctx)
    found = session.client.get("tokens", all_users=all_users)
    if session.output.json or not found["tokens"]:
        others = "" if all_users else " --all-users includes those of other users."
        session.output.print_result(found, f"No API tokens.{others}")
    else:
        columns = ("ID", "USER", "DESCRIPTION", "PROJECTS", "LIMITED TO", "EXPIRES")
        session.output.print_table(columns, map(_format_token, found["tokens"]))


def create_token(
    ctx: typer.Context,
    description: Annotated[str, typer.Argument(metavar="DESCRIPTION", help="Its purpose.", show_default=False)],
    role: Annotated[
        str | None, typer.Option("--role", metavar="ROLE", help="Allow only this role's actions.")
    ] = None,
    actions: Annotated[
        list[str] | None, typer.Option("--action", metavar="NAME", help="Allow this action. Repeatable.")
    ] = None,
    models: Annotated[
        list[str] | None, typer.Option("--model", metavar="NAME", help="Allow only calls of this model. Repeatable.")
    ] = None,
    all_projects: Annotated[bool, typer.Option("--all-projects", help="Do not limit it to one project.")] = False,
    ttl: Annotated[str, typer.Option(metavar="DURATION", help="Its lifetime, up to 366d.")] = "30d",
    user: Annotated[str | None, typer.Option(metavar="NAME", help="Its owner. Defaults to you.")] = None,
) -> None:
    """Create an API token, and print it once.

    It is limited to the selected project, and never has more permissions than its owner. Without --role and --action,
    it has all of them. With --model, it is an API key for those models, and can do nothing else.
    """
    session = get_session(ctx)
    if models and (role or actions or all_projects):
        hint = "Omit --role, --action and --all-projects."
        raise InvalidInput("A token for models can only call them, in one project.", where="--model", hint=hint)
    project = None if all_projects else session.client.project or (DEFAULT_PROJECT if models else None)
    if (all_projects and session.project) or not (all_projects or project):
        hint = "Pass either --project NAME or --all-projects."
        raise InvalidInput("The token's projects are not clear.", where="--project", hint=hint)
    try:
        lifetime_s = round(parse_duration(ttl))
    except ValueError as error:
        raise InvalidInput(f"--ttl {error}.", where="--ttl", hint="For example, use 90d.") from None
    scope = {
        "projects": [project] if project else None,
        "role": role,
        "actions": actions or [],
        "models": models or [],
    }
    body = {"description": description, "scope": scope, "lifetime_s": lifetime_s, "user": user}
    created = session.client.post("tokens", body=body)
    if session.output.json:
        return session.output.print_json(created)
    # Only the token goes to standard output, unwrapped, so that a script can capture it.
    typer.echo(created["token"])
    return session.output.print_note(f"Store it now: it is not shown again. It expires at {_format_expiry(created)}.")


def revoke_token(
    ctx: typer.Context,
    token_id: Annotated[str, typer.Argument(metavar="ID", help="From `iarnet admin tokens ls`.", show_default=False)],
) -> None:
    """Revoke an API token."""
    session = get_session(ctx)
    # A leaked token can be given as it is. Its secret part stays out of the URL.
    token_id = token_id.removeprefix("iarnet_api_").partition("_")[0]
    session.client.delete("tokens", token_id)
    session.output.print_result({"id": token_id, "revoked": True}, f"Revoked the token {token_id}.")


def rotate_key(
    ctx: typer.Context,
    revoke: Annotated[bool, typer.Option("--revoke", help="Refuse the tokens of earlier keys at once.")] = False,
) -> None:
    """Sign access tokens with a new key.

    Users stay signed in, and API tokens are not affected.
    """
    session = get_session(ctx)
    key = session.client.post("signing-keys", "rotate", body={"revoke": revoke})
    earlier = "are revoked" if revoke else "verify until their tokens expire"
    session.output.print_result(key, f"The signing key is now {key['id']}. Earlier keys {earlier}.")


COMMANDS: dict[str, Command] = {
    "ls": list_tokens,
    "create": create_token,
    "rm": revoke_token,
    "rotate-key": rotate_key,
}


def _format_token(token: schemas.Credential) -> tuple[str, ...]:
    scope = token["scope"] or schemas.TokenScope(projects=None, role=None, actions=[], models=[])
    projects, limits = (
        ", ".join(scope["projects"] or ["all"]),
        ", ".join(filter(None, (scope["role"], *scope["actions"], *(f"model {name}" for name in scope["models"])))),
    )
    return token["id"], token["user"] or "-", token["description"], projects, limits or "-", _format_expiry(token)


def _format_expiry(token: schemas.Credential) -> str:
    return f"{token['expires_at'][:16].replace('T', ' ')} UTC"
