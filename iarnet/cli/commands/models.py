"""The `models` commands."""

import typer

from iarnet.cli.session import get_session


def list_models(ctx: typer.Context) -> None:
    """List the AI models of the network."""
    session = get_session(ctx)
    with session.connect() as client:
        session.output.print_json(client.get("models"))
