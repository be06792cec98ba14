"""The `reconcile` command."""

from typing import Annotated

import typer
from rich.text import Text

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session

_COLUMNS = ("provider", "kind", "name", "application", "action", "outcome", "reason")


def reconcile_providers(
    ctx: typer.Context,
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Show the planned actions without performing them.")
    ] = False,
    provider: Annotated[str, typer.Option(metavar="ID", help="Reconcile only this provider.")] = "",
    remove_volumes: Annotated[
        bool, typer.Option("--remove-volumes", help="Also remove the volumes of deleted applications.")
    ] = False,
    yes: YesOption = False,
) -> None:
    """Repair drift between providers and the recorded state."""
    session = get_session(ctx)
    if dry_run:
        found = session.client.get("reconciliation", provider=provider or None, remove_volumes=remove_volumes or None)
    else:
        if remove_volumes:
            confirm_action(session, "Remove the volumes of deleted applications?", yes=yes)
        body = {"provider_id": provider, "remove_volumes": remove_volumes}
        found = session.client.post("reconciliation", body=body)
    _print_reports(session, found["providers"])
    outcomes = {finding["outcome"] for report in found["providers"] for finding in report["findings"]}
    if "failed" in outcomes or any(report["problem"] for report in found["providers"]):
        raise typer.Exit(EXIT_FAILED)


def _print_reports(session: CliSession, reports: list[schemas.ProviderDriftReport]) -> None:
    if session.output.json:
        return session.output.print_json({"providers": reports})
    if rows := [_row(report["provider_id"], finding) for report in reports for finding in report["findings"]]:
        session.output.print_table(_COLUMNS, rows)
    for report in reports:
        if report["problem"]:
            session.output.print_note(
                f"{report['provider_id']}: reconciliation failed: {report['problem']}", style="yellow"
            )
        elif not report["findings"]:
            session.output.print_text(f"{report['provider_id']}: no drift")
    return None


def _row(provider: str, finding: schemas.DriftFinding) -> tuple[str | Text, ...]:
    reason = finding["problem"] or finding["reason"]
    cells = (finding["kind"], finding["name"], finding["app"], finding["action"])
    return (provider, *cells, colorize_status(finding["outcome"]), reason)
