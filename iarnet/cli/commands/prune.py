"""The `prune` command."""

from typing import Annotated

import typer

from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.models.quantity import format_size

_TIMEOUT_S = 3600.0


def prune_node(
    ctx: typer.Context,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show what would be removed.")] = False,
) -> None:
    """Remove the images, commits and records that have expired.

    The retention settings decide what is kept. A node also does this by itself.
    """
    session = get_session(ctx)
    found = session.client.post("node", "prune", body={"dry_run": dry_run}, within_s=_TIMEOUT_S)
    if session.output.json:
        session.output.print_json(found)
    else:
        for report in found["nodes"]:
            _print_report(session, report, dry_run=dry_run)
    if any(report["problems"] for report in found["nodes"]):
        raise typer.Exit(EXIT_FAILED)


def _print_report(session: CliSession, report: schemas.PruneReport, *, dry_run: bool) -> None:
    if report["items"]:
        session.output.print_text(f"{report['node']}: {'would remove' if dry_run else 'removed'}")
        columns = ("kind", "provider", "application", "name", "count", "size")
        session.output.print_table(columns, [_format_row(item) for item in report["items"]])
    elif not report["problems"]:
        session.output.print_text(f"{report['node']}: nothing has expired")
    if report["omitted"]:
        session.output.print_text(f"and {report['omitted']} more")
    if report["busy_apps"]:
        session.output.print_note(f"Skipped, because a change is running: {', '.join(report['busy_apps'])}")
    for problem in report["problems"]:
        session.output.print_note(f"{problem['where']}: {problem['message']} {problem['hint']}", style="yellow")


def _format_row(item: schemas.PrunedItem) -> tuple[str, ...]:
    size = "" if item["size_bytes"] is None else format_size(item["size_bytes"])
    return (item["kind"], item["provider_id"], item["app"], item["name"], str(item["count"]), size)
