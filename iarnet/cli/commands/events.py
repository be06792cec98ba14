"""The `events` command."""

from collections.abc import Iterator
from typing import Annotated, Any

import typer
from rich.text import Text

from iarnet.cli.arguments import FollowOption, validate_app_name
from iarnet.cli.output import replace_control_characters
from iarnet.cli.session import CliSession, get_session


def show_events(
    ctx: typer.Context,
    app: Annotated[
        str | None,
        typer.Argument(metavar="APP", help="Application name. Omit it for the events of peers.", show_default=False),
    ] = None,
    follow: FollowOption = False,
    after: Annotated[int, typer.Option(metavar="ID", help="Show only events after this ID.", min=0)] = 0,
) -> None:
    """Show the events of an application or of peers, oldest first.

    With --json, print one JSON object per line.
    """
    session = get_session(ctx)
    if app is not None:
        validate_app_name(app)
    path = ("node", "events") if app is None else ("apps", app, "events")
    for event in _fetch_events(session, path, after, follow):
        if session.output.json:
            session.output.print_json_line(event)
            continue
        subject = "/".join(part for part in (event["app"], event["component"]) if part) or event["data"]["node"]
        text = Text.assemble((event["time"], "dim"), "  ", (subject, "bold"), "  ", event["kind"], "  ")
        session.output.out.print(text + Text(replace_control_characters(f"{event['actor']}  {event['message']}")))


def _fetch_events(session: CliSession, path: tuple[str, ...], after: int, follow: bool) -> Iterator[dict[str, Any]]:
    if follow:
        yield from (data for name, data in session.client.follow(*path, follow=True, after=after))
        return
    while page := session.client.get(*path, after=after, limit=1000)["events"]:
        yield from page
        after = page[-1]["id"]
