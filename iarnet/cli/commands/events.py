"""The `events` command."""

from collections.abc import Iterator
from datetime import datetime
from typing import Annotated

import typer
from rich.text import Text

from iarnet.cli.arguments import AppArgument, FollowOption, parse_time, validate_app_name
from iarnet.cli.output import replace_control_characters
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session

_SinceOption = Annotated[str | None, typer.Option(metavar="TIME", help="From this time or age, such as 2h.")]
_AfterOption = Annotated[int, typer.Option(metavar="ID", help="Resume after the event with this ID.", min=0)]


def show_events(
    ctx: typer.Context,
    app: AppArgument,
    follow: FollowOption = False,
    since: _SinceOption = None,
    after: _AfterOption = 0,
) -> None:
    """Show an application's events, oldest first.

    With --json, print one JSON object per line.
    """
    _print_events(get_session(ctx), validate_app_name(app), follow=follow, since=since, after=after)


def show_peer_events(
    ctx: typer.Context, follow: FollowOption = False, since: _SinceOption = None, after: _AfterOption = 0
) -> None:
    """Show the events of peers, oldest first.

    With --json, print one JSON object per line.
    """
    _print_events(get_session(ctx), None, follow=follow, since=since, after=after)


def _print_events(session: CliSession, app: str | None, *, follow: bool, since: str | None, after: int) -> None:
    start = datetime.fromisoformat(parse_time(since, "--since")) if since else None
    for event in _fetch_events(session, app, after, follow):
        if start and datetime.fromisoformat(event["time"]) < start:
            continue
        if session.output.json:
            session.output.print_json_line(event)
            continue
        subject = "/".join(part for part in (event["app"], event["component"]) if part) or str(event["data"]["node"])
        text = Text.assemble((event["time"], "dim"), "  ", (subject, "bold"), "  ", event["kind"], "  ")
        session.output.out.print(text + Text(replace_control_characters(f"{event['actor']}  {event['message']}")))


def _fetch_events(session: CliSession, app: str | None, after: int, follow: bool) -> Iterator[schemas.AppEvent]:
    client = session.client
    if follow:
        stream = (
            client.follow("apps", app, "events", follow=True, after=after)
            if app
            else client.follow("node", "events", follow=True, after=after)
        )
        yield from (event["data"] for event in stream)
        return

    def fetch_page() -> list[schemas.AppEvent]:
        if app:
            return client.get("apps", app, "events", after=after, limit=1000)["events"]
        return client.get("node", "events", after=after, limit=1000)["events"]

    while page := fetch_page():
        yield from page
        after = page[-1]["id"]
