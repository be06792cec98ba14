"""Commands that describe an application and compare its revisions."""

from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, parse_revision
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput


def edit_app(
    ctx: typer.Context,
    app: AppArgument,
    title: Annotated[str | None, typer.Option(metavar="TEXT", help="Display name.")] = None,
    description: Annotated[str | None, typer.Option(metavar="TEXT", help="What the application does.")] = None,
) -> None:
    """Set an application's title and description."""
    session = get_session(ctx)
    if title is None and description is None:
        raise InvalidInput("Nothing to change.", where="--description", hint="Pass --title or --description.")
    found = session.client.patch("apps", app, body={"title": title, "description": description})
    session.output.print_result(found, f"Updated {app}.")


def diff_revisions(
    ctx: typer.Context,
    app: AppArgument,
    before: Annotated[int, typer.Argument(metavar="FROM", parser=parse_revision, help="Revision, such as r2.")],
    after: Annotated[int, typer.Argument(metavar="TO", parser=parse_revision, help="Revision, such as r3.")],
) -> None:
    """Compare the configuration of two revisions."""
    session = get_session(ctx)
    found = session.client.get("apps", app, "revisions", str(after), "changes", since=before)
    if session.output.json:
        return session.output.print_json(found)
    rows = [
        (
            c["component"],
            c["field"],
            c["change"],
            *("(secret)" if c["secret"] else c[k] or "" for k in ("before", "after")),
        )
        for c in found["changes"]
    ]
    if not rows:
        return session.output.print_text(f"r{before} and r{after} have the same configuration.")
    return session.output.print_table(("component", "field", "change", f"r{before}", f"r{after}"), rows)
