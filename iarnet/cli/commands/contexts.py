"""The `context` commands. Their model is imported lazily, because most commands need no context."""

from typing import Annotated

import typer

from iarnet.cli.command_groups import Command
from iarnet.cli.commands.login import CaFileOption, end_session
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput

_NameArgument = Annotated[str, typer.Argument(metavar="NAME", help="The context.", show_default=False)]


def list_contexts(ctx: typer.Context) -> None:
    """List the contexts, and mark the current one."""
    from iarnet.cli.contexts import LOCAL_CONTEXT

    session = get_session(ctx)
    stored = session.context_file.read()
    rows = [(LOCAL_CONTEXT, session.local_address or None, "local-admin", None)] + [
        (name, each.server, each.credential and each.credential.username, each.project)
        for name, each in sorted(stored.contexts.items())
    ]
    if session.output.json:
        found = [dict(zip(("name", "server", "username", "project"), row, strict=True)) for row in rows]
        session.output.print_json({"current": stored.current, "contexts": found})
    else:
        cells = [("*" if row[0] == stored.current else "", *(cell or "-" for cell in row)) for row in rows]
        session.output.print_table(("", "NAME", "SERVER", "USER", "PROJECT"), cells)
    session.warn_if_overridden(stored.current)


def use_context(ctx: typer.Context, name: _NameArgument) -> None:
    """Make a context the current one.

    `local` is the node in the data directory.
    """
    from iarnet.cli.contexts import LOCAL_CONTEXT

    session = get_session(ctx)
    with session.context_file.edit() as stored:
        if name != LOCAL_CONTEXT:
            stored.get(name)
        stored.current = name
    session.output.print_result({"current": name}, f"The current context is {name}.")
    session.warn_if_overridden(name)


def set_context(ctx: typer.Context, name: _NameArgument, ca_file: CaFileOption = None) -> None:
    """Create or change a context with --server, --project and --ca-file.

    `--project ''` removes the project. A new server ends the session, because a credential is for one server only.
    """
    from iarnet.cli.contexts import Context, normalize_server_url, validate_context_name

    session = get_session(ctx)
    validate_context_name(name)
    if session.token or not (session.server or ca_file or session.project is not None):
        hint = "Pass --server, --project or --ca-file. To store a token, run `iarnet login --token -`."
        raise InvalidInput("Only a server, a project and a CA certificate can be set.", where=name, hint=hint)
    server = normalize_server_url(session.server) if session.server else None
    with session.context_file.edit() as stored:
        previous = stored.contexts.get(name)
        if server and not (previous and previous.server == server):
            stored.contexts[name] = Context(server=server)
        context = stored.get(name)
        context.ca_file = ca_file or context.ca_file
        context.project = context.project if session.project is None else session.project or None
    if previous and previous is not context:
        end_session(session, previous)
    result = {"name": name, "server": context.server, "project": context.project}
    session.output.print_result(result, f"Saved the context {name}.")


def remove_context(ctx: typer.Context, name: _NameArgument) -> None:
    """Delete a context, and end its session."""
    from iarnet.cli.contexts import LOCAL_CONTEXT, validate_context_name

    session = get_session(ctx)
    with session.context_file.edit() as stored:
        removed = stored.get(validate_context_name(name))
        del stored.contexts[name]
        was_current = stored.current == name
        stored.current = LOCAL_CONTEXT if was_current else stored.current
    end_session(session, removed)
    note = f" The current context is {LOCAL_CONTEXT}." if was_current else ""
    session.output.print_result({"name": name, "removed": True}, f"Deleted the context {name}.{note}")


COMMANDS: dict[str, Command] = {
    "ls": list_contexts,
    "use": use_context,
    "set": set_context,
    "rm": remove_context,
}
