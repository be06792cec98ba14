"""The `audit` commands."""

import sys
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from iarnet.cli.arguments import parse_time
from iarnet.cli.command_groups import Command
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput

if TYPE_CHECKING:
    from iarnet.models.audit import AuditCheckpoint, AuditRecord, AuditVerification

_SinceOption = Annotated[str | None, typer.Option(metavar="TIME", help="From this time or age, such as 2h.")]
_UntilOption = Annotated[str | None, typer.Option(metavar="TIME", help="Before this time or age.")]
_COLUMNS = ("SEQUENCE", "TIME", "ACTOR", "SOURCE", "PROJECT", "ACTION", "TARGET", "OUTCOME")
_VERIFY_TIMEOUT_S = 3600.0


def list_records(
    ctx: typer.Context,
    actor: Annotated[str | None, typer.Option(metavar="NAME", help="Only this user.")] = None,
    source: Annotated[str | None, typer.Option(metavar="ADDRESS", help="Only this IP address.")] = None,
    action: Annotated[str | None, typer.Option("--action", metavar="NAME", help="Such as app or app.exec.")] = None,
    target: Annotated[str | None, typer.Option(metavar="NAME", help="Only this target.")] = None,
    outcome: Annotated[str | None, typer.Option(metavar="NAME", help="succeeded, failed, denied or unknown.")] = None,
    since: _SinceOption = None,
    until: _UntilOption = None,
    before: Annotated[int | None, typer.Option(metavar="N", min=1, help="Only below this sequence number.")] = None,
    limit: Annotated[int, typer.Option(metavar="N", min=1, max=1000, help="The number of records.")] = 50,
) -> None:
    """List the newest audit records."""
    session = get_session(ctx)
    filters = {"actor": actor, "source": source, "action": action, "target": target, "outcome": outcome}
    found = session.client.get("audit", **filters, **_parse_period(since, until), before=before, limit=limit)
    if session.output.json or not found["records"]:
        return session.output.print_result(found, "No records.")
    session.output.print_table(_COLUMNS, map(_format_record, reversed(found["records"])))
    if found["next_before"]:
        session.output.print_note(f"Pass --before {found['next_before']} for older records.", style="dim")
    return None


def export_records(ctx: typer.Context, since: _SinceOption = None, until: _UntilOption = None) -> None:
    """Print the audit log as JSON Lines, oldest first.

    Only a complete export can be verified, so not one of a project or with --since.
    """
    client = get_session(ctx).client
    client.download_to(sys.stdout.buffer, "audit", "export", **_parse_period(since, until))
    sys.stdout.buffer.flush()


def print_checkpoint(ctx: typer.Context) -> None:
    """Print the end of the audit log as JSON.

    Keep it on another machine to detect truncation.
    """
    session = get_session(ctx)
    session.output.print_json(session.client.get("audit", "checkpoint"))


def verify_records(
    ctx: typer.Context,
    file: Annotated[
        Path | None,
        typer.Argument(metavar="FILE", exists=True, dir_okay=False, help="An export to check instead of the node."),
    ] = None,
    checkpoint: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE", exists=True, dir_okay=False, help="The output of `iarnet admin audit checkpoint`."
        ),
    ] = None,
) -> None:
    """Check that no audit record was changed or removed.

    Exits with 1 if one was.
    """
    from iarnet.models.audit import AuditVerification

    session = get_session(ctx)
    expected = _read_checkpoint(checkpoint) if checkpoint else None
    if file:
        result = _verify_file(file, expected)
    else:
        body = {"checkpoint": expected and expected.model_dump()}
        found = session.client.post("audit", "verify", body=body, within_s=_VERIFY_TIMEOUT_S)
        result = AuditVerification.model_validate(found, extra="ignore")
    summary = f"The audit log is intact. Records: {result.checkpoint.sequence}."
    session.output.print_result(result, summary if result.intact else f"Verification failed. {result.problem}")
    if not result.intact:
        raise typer.Exit(EXIT_FAILED)
    if not expected:
        undetected = "a file that was rewritten or truncated" if file else "the removal of the newest records"
        session.output.print_note(f"Without --checkpoint, {undetected} is not detected.", style="yellow")
    elif file and expected.sequence < result.checkpoint.sequence:
        session.output.print_note(f"The checkpoint covers only the first {expected.sequence}.", style="yellow")


COMMANDS: dict[str, Command] = {
    "ls": list_records,
    "export": export_records,
    "checkpoint": print_checkpoint,
    "verify": verify_records,
}


def _parse_period(since: str | None, until: str | None) -> dict[str, str]:
    return {name: parse_time(text, f"--{name}") for name, text in (("since", since), ("until", until)) if text}


def _format_record(record: schemas.AuditRecord) -> list[object]:
    time = datetime.fromisoformat(record["time"]).astimezone().strftime("%Y-%m-%d %H:%M:%S")
    target = f"{record['target_kind']} {record['target']}".strip()
    cells = (time, record["actor"], record["source"], record["project"], record["action"], target)
    return [record["sequence"], *(to_single_line(cell) or "-" for cell in cells), colorize_status(record["outcome"])]


def _read_checkpoint(file: Path) -> "AuditCheckpoint":
    from iarnet.models.audit import AuditCheckpoint

    try:
        return AuditCheckpoint.model_validate_json(file.read_bytes())
    except ValueError:
        hint = "Use a file with the output of `iarnet admin audit checkpoint`."
        raise InvalidInput("The file is not a checkpoint.", where=str(file), hint=hint) from None


def _verify_file(file: Path, checkpoint: "AuditCheckpoint | None") -> "AuditVerification":
    from iarnet.access.audit.chain import ChainVerifier

    verifier = ChainVerifier(None, checkpoint)
    try:
        verifier.check_records(_read_records(file))
    except (ValueError, OverflowError):
        intact = verifier.finish()
        problem = f"Line {intact.checkpoint.sequence + 1} is not an audit record."
        return intact.model_copy(update={"intact": False, "problem": problem})
    return verifier.finish()


def _read_records(file: Path) -> Iterator["AuditRecord"]:
    from iarnet.models.audit import AuditRecord

    with file.open("rb") as lines:
        yield from map(AuditRecord.model_validate_json, lines)
