"""The `exec` command."""

import sys
from collections.abc import Mapping, Sequence
from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, ComponentArgument, validate_app_name, validate_component_name
from iarnet.cli.session import CliSession, get_session

EXEC_TIMEOUT_S = 3600.0

StdinOption = Annotated[bool, typer.Option("--stdin", "-i", help="Pass standard input to the command.")]
TtyOption = Annotated[
    bool | None,
    typer.Option("--tty/--no-tty", "-t/-T", help="Allocate a TTY. The default in a terminal.", show_default=False),
]


def exec_command(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentArgument,
    command: Annotated[
        list[str], typer.Argument(metavar="COMMAND...", help="Command and its arguments.", show_default=False)
    ],
    stdin: StdinOption = False,
    tty: TtyOption = None,
    instance: Annotated[
        str | None, typer.Option(metavar="NAME", help="Instance to use. Defaults to the first running one.")
    ] = None,
) -> None:
    """Run a command in a component's instance.

    Exits with the command's exit code. In a terminal, a TTY is allocated: `iarnet exec -a shop web sh`. Put options
    before COMMAND.
    """
    session = get_session(ctx)
    path = ("apps", validate_app_name(app), "components", validate_component_name(component), "exec")
    target = {"command": command} | ({"instance": instance} if instance else {})
    if session.output.json:
        result = session.client.post(
            "apps", app, "components", component, "exec", body=target, within_s=EXEC_TIMEOUT_S
        )
        session.output.print_json(result)
        raise typer.Exit(result["exit_code"])
    raise typer.Exit(attach_command(session, path, target, stdin=stdin, tty=tty))


def attach_command(
    session: CliSession, path: Sequence[str], target: Mapping[str, object], *, stdin: bool, tty: bool | None
) -> int:
    """Run a command through an exec route with this process's standard streams, and return its exit code."""
    # Imported lazily: only this path needs the WebSocket library.
    from iarnet.cli.exec_terminal import attach_terminal

    terminal = tty is not False and sys.stdin.isatty() and sys.stdout.isatty()
    if tty and not terminal:
        session.output.print_note("warning: No TTY is allocated, because this is not a terminal.", style="yellow")
    reads = stdin or terminal
    body = {**target, "reads": reads, "terminal": terminal}
    with session.client.open_websocket(*path, body=body) as connection:
        return attach_terminal(connection, reads=reads, terminal=terminal)
