"""The `ca` command."""

import typer

from iarnet.cli.session import get_session


def print_ca_certificate(ctx: typer.Context) -> None:
    """Print the internal CA certificate.

    Add it to a browser or system trust store to trust domains that use internal certificates.
    """
    session = get_session(ctx)
    found = session.client.get("authority")
    session.output.print_result(found, found["certificate"].strip())
