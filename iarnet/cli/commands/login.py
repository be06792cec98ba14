"""The `login`, `logout` and `context show` commands."""

import sys
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated
from urllib.parse import urlsplit

import typer

from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import IarnetError, InvalidInput, Unauthorized

if TYPE_CHECKING:
    from iarnet.cli.client import ApiClient
    from iarnet.cli.contexts import Context, StoredCredential

CaFileOption = Annotated[
    Path | None,
    typer.Option(
        metavar="FILE", exists=True, dir_okay=False, resolve_path=True, help="Also trust this CA certificate (PEM)."
    ),
]


def log_in(
    ctx: typer.Context,
    server: Annotated[
        str | None, typer.Argument(metavar="SERVER", help="Node URL. Defaults to the selected node.")
    ] = None,
    username: Annotated[str | None, typer.Option(metavar="NAME", help="The user. Prompts if omitted.")] = None,
    sso: Annotated[bool, typer.Option("--sso", help="Sign in with the node's identity provider.")] = False,
    no_browser: Annotated[bool, typer.Option("--no-browser", help="With --sso, only print the URL.")] = False,
    ca_file: CaFileOption = None,
    insecure: Annotated[bool, typer.Option("--insecure", help="Allow plain HTTP to another machine.")] = False,
) -> None:
    """Sign in to a node, and make it the current context.

    The password is read from a prompt or from standard input. `--token -` reads an API token in the same way and
    stores that instead. `--context` names the context, and `--project` sets its project.
    """
    session = get_session(ctx)
    if sum(map(bool, (username, sso, session.token))) > 1 or (no_browser and not sso) or (server and session.server):
        hint = "Pass one server, and one of --username, --sso and --token. --no-browser needs --sso."
        raise InvalidInput("The options contradict each other.", where="login", hint=hint)
    name, context = _choose_context(session, server or session.server, ca_file)
    client = session.create_client(context.server, ca_file=context.ca_file)
    if context.server.startswith("http://") and not client.is_local and not insecure:
        hint = "Use an https:// URL, or pass --insecure if you trust the network."
        raise InvalidInput("The credentials would be sent unencrypted.", where=context.server, hint=hint)
    context.credential = _obtain_credential(session, client, username, sso=sso, open_browser=not no_browser)
    with session.context_file.edit() as contexts:
        previous = contexts.contexts.get(name)
        contexts.contexts[name], contexts.current = context, name
    if previous:
        end_session(session, previous)
    result = {"context": name, "server": context.server, "username": context.credential.username}
    session.output.print_result(result, f"Signed in to {context.server} as {result['username']} (context {name}).")
    session.warn_if_overridden(name)


def log_out(ctx: typer.Context) -> None:
    """End your session, and delete its credential.

    An API token stays valid.
    """
    session = get_session(ctx)
    if not (selected := session.selected_context):
        hint = "Select a context with --context. The token of the local node needs no sign-in."
        raise InvalidInput("No context is selected.", where="context", hint=hint)
    name = selected[0]
    with session.context_file.edit() as contexts:
        previous = contexts.get(name)
        contexts.contexts[name] = previous.model_copy(update={"credential": None})
    if not end_session(session, previous):
        raise typer.Exit(1)
    text = f"Signed out of {previous.server}." if previous.credential else f"Not signed in to {previous.server}."
    session.output.print_result({"context": name, "server": previous.server}, text)


def show_caller(ctx: typer.Context) -> None:
    """Show your user, node and projects.

    `--json` also lists your permissions.
    """
    session = get_session(ctx)
    client = session.client
    caller = client.call_auth("GET", "me")
    name = session.selected_context[0] if session.selected_context else None
    projects = ["all"] if "app.read" in caller["actions"] else sorted(caller["projects"])
    lines = {
        "User": caller["name"],
        "Server": client.address,
        "Context": name,
        "Credential": caller["credential"],
        "Expires": caller["expires_at"],
        "Teams": ", ".join(caller["groups"]),
        "Projects": ", ".join(projects) or "none",
        "Selected project": client.project,
    }
    text = "\n".join(f"{label + ':':<18}{value}" for label, value in lines.items() if value)
    session.output.print_result(caller | {"server": client.address, "context": name, "project": client.project}, text)


def end_session(session: CliSession, context: "Context") -> bool:
    """Revoke the session of a credential that is no longer stored. Warn and return False if it may still be valid."""
    if not (context.credential and context.credential.refresh_token):
        return True
    client = session.create_client(context.server, ca_file=context.ca_file)
    try:
        client.call_auth("POST", "logout", body={"refresh_token": context.credential.refresh_token})
    except Unauthorized:
        return True
    except IarnetError as error:
        warning = f"warning: The credential was deleted, but its session on {context.server} was not revoked."
        session.output.print_note(f"{warning} {error.message}", style="yellow")
        return False
    return True


def _choose_context(session: CliSession, server: str | None, ca_file: Path | None) -> tuple[str, "Context"]:
    """Return the name to store the sign-in under, and the context without its new credential."""
    from iarnet.cli.contexts import Context, normalize_server_url, validate_context_name

    contexts = session.context_file.read()
    name = session.context or (None if server else session.environ.get("IARNET_CONTEXT"))
    if server:
        server = normalize_server_url(server)
    elif name in contexts.contexts:
        server = contexts.contexts[name].server
    elif not name and session.selected_context:
        name, server = session.selected_context[0], session.selected_context[1].server
    else:
        server = normalize_server_url(session.environ.get("IARNET_SERVER") or session.require_local_address())
    name = validate_context_name(
        name or contexts.find_by_server(server) or urlsplit(server).netloc.strip("[:").replace("]", "")
    )
    context = contexts.contexts.get(name)
    if context is None or context.server != server:
        context = Context(server=server)
    context.ca_file = ca_file or context.ca_file
    context.project = context.project if session.project is None else session.project or None
    return name, context


def _obtain_credential(
    session: CliSession, client: "ApiClient", username: str | None, *, sso: bool, open_browser: bool
) -> "StoredCredential":
    from iarnet.cli.contexts import StoredCredential
    from iarnet.cli.session_tokens import create_session_credential

    if session.token:
        token = read_secret_value("Token").strip() if session.token == "-" else session.token
        return StoredCredential(username=replace(client, token=token).call_auth("GET", "me")["name"], token=token)
    # This also shows that the server is a node before the password is sent to it.
    methods = client.call_auth("GET", "methods")
    if sso or (methods["oidc"] and not methods["password"] and not username):
        from iarnet.cli.single_sign_on import sign_in_with_browser

        return create_session_credential(sign_in_with_browser(client, session.output, open_browser=open_browser))
    return create_session_credential(_sign_in_with_password(session, client, username))


def _sign_in_with_password(session: CliSession, client: "ApiClient", username: str | None) -> schemas.TokenPair:
    if not username and not sys.stdin.isatty():
        hint = "Pass --username NAME and pipe the password, or pass --sso or `--token -`."
        raise InvalidInput("A user name is required, but stdin is not a terminal.", where="--username", hint=hint)
    name = username or typer.prompt("User name", err=True)
    return client.call_auth("POST", "login", body={"username": name, "password": read_secret_value("Password")})
