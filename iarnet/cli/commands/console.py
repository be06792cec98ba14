"""The `console` command."""

import typer

from iarnet.cli.session import get_session
from iarnet.runtime.console_link import format_sign_in_link


def print_sign_in_link(ctx: typer.Context) -> None:
    """Print the sign-in link of the web console.

    The link contains the API token, so keep it secret. After `iarnet login` with a password or single sign-on, it
    contains none, and the console asks you to sign in.
    """
    session = get_session(ctx)
    client = session.client
    # A link with a wrong token or to a stopped node would fail only in the browser.
    client.get("node")
    link = f"{client.address}/ui/" if client.session else format_sign_in_link(client.address, client.token)
    session.output.print_result({"url": link}, link)
