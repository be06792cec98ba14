"""The command that serves the Model Context Protocol."""

from typing import Annotated

import typer

from iarnet.cli.session import get_session


def serve_mcp(
    ctx: typer.Context,
    allow_writes: Annotated[
        bool, typer.Option("--allow-writes", help="Also offer the tools that create, deploy and roll back.")
    ] = False,
) -> None:
    """Serve tools to an AI assistant over MCP.

    The assistant starts this command, and talks to it on standard input and output. It acts with your token.
    """
    from iarnet.cli.mcp_server.server import create_server

    session = get_session(ctx)
    # Selected once, so that a later `iarnet context use` cannot direct a running assistant to another node.
    _ = session.selected_context
    create_server(session.reconnect, allow_writes=allow_writes).run("stdio")
