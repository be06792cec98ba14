"""The `availability` command."""

import math
from datetime import datetime
from typing import Annotated, Literal

import typer

from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session

_COLUMNS = ("by time", "worst case", "down", "unobserved", "stopped", "by requests", "failed requests")

_AppArgument = Annotated[str | None, typer.Argument(metavar="APP", help="Application name.", show_default=False)]
_WindowOption = Annotated[
    Literal["1h", "24h", "7d", "30d"],
    typer.Option("--since", metavar="AGE", help="Report on the last 1h, 24h, 7d or 30d."),
]


def show_availability(ctx: typer.Context, app: _AppArgument = None, window: _WindowOption = "24h") -> None:
    """Show the availability of applications.

    With APP, also list the periods in which it was down, was not observed or failed requests. The worst case counts
    unobserved time as downtime. A dash means that nothing was counted.
    """
    session = get_session(ctx)
    get = session.client.get
    found = get("apps", app, "availability", window=window) if app else get("availability", window=window)
    reports = found["apps"] if "apps" in found else [found]
    if session.output.json or not reports:
        return session.output.print_result(found, "No applications. Deploy one with `iarnet deploy URL`.")
    session.output.print_table(("app", *_COLUMNS), [(each["app"], *_format_cells(each)) for each in reports])
    incidents = [
        (datetime.fromisoformat(each["since"]).astimezone().strftime("%Y-%m-%d %H:%M"), *_format_cells(each))
        for each in (found["periods"] if "periods" in found else ())
        if each["down_s"] or each["unobserved_s"] >= 1 or each["failed_requests"]
    ]
    if incidents:
        session.output.print_text("")
        session.output.print_table(("period from", *_COLUMNS), incidents)
    return None


def _format_cells(found: schemas.Availability) -> list[str]:
    from iarnet.models.quantity import format_uptime

    return [
        _format_ratio(found["by_time"]),
        _format_ratio(found["worst_case_by_time"]),
        *(format_uptime(round(found[key])) for key in ("down_s", "unobserved_s", "stopped_s")),
        _format_ratio(found["by_requests"]),
        f"{found['failed_requests']} of {found['requests']}",
    ]


def _format_ratio(ratio: float | None) -> str:
    """Format a percentage, rounded down so that only a flawless record shows as 100%."""
    return "-" if ratio is None else f"{math.floor(round(ratio * 100_000, 6)) / 1000:g}%"
