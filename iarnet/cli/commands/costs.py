"""The `costs` commands."""

import shlex
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Literal

import typer

from iarnet.cli.command_groups import Command
from iarnet.cli.model_usage import print_model_usage
from iarnet.cli.output import to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

_AMOUNTS: dict[Literal["core_hours", "memory_gib_hours", "storage_gib_hours", "gpu_hours", "cost"], str] = {
    "core_hours": "core-hours",
    "memory_gib_hours": "memory GiB-hours",
    "storage_gib_hours": "storage GiB-hours",
    "gpu_hours": "GPU-hours",
    "cost": "cost",
}
_SUBJECTS = {
    "application": ("project", "workload"),
    "task": ("project", "kind", "workload", "title"),
    "project": ("project",),
    "provider": ("provider",),
    "machine": ("pool", "provider"),
    "peer": ("peer", "direction"),
    "lease": ("peer", "direction", "project", "workload", "provider"),
    "model": (),
}
_TIME_HELP = "A date or an ISO 8601 time, in UTC unless it has an offset."

_ByOption = Annotated[str, typer.Option(metavar="GROUPING", help=f"One of {', '.join(_SUBJECTS)}.")]
_MonthOption = Annotated[
    str | None, typer.Option(metavar="YYYY-MM", help="Month. Defaults to the current one (UTC).")
]
_SinceOption = Annotated[str | None, typer.Option(metavar="TIME", help=f"Start of the period. {_TIME_HELP}")]
_UntilOption = Annotated[str | None, typer.Option(metavar="TIME", help="End of the period, which is not included.")]
_LimitOption = Annotated[int, typer.Option(min=1, max=10_000, metavar="N", help="Most rows to show.")]


def show_costs(
    ctx: typer.Context,
    by: _ByOption = "application",
    month: _MonthOption = None,
    since: _SinceOption = None,
    until: _UntilOption = None,
    limit: _LimitOption = 100,
) -> None:
    """Show reserved resource-hours and their cost.

    With `--by project`, each project also gets its statement for the month. `--by model` shows the requests and
    tokens of AI models.
    """
    query = {"by": _require_grouping(by), "limit": limit, **_parse_period(month, since, until)}
    session = get_session(ctx)
    report, output = session.client.get("costs", **query), session.output
    period = f"from {_format_time(report['start'])} to {_format_time(report['end'])} UTC"
    if output.json or not report["row_count"]:
        return output.print_result(report, f"No usage {period}.")
    output.print_note(f"Usage {period}.")
    if by == "model":
        print_model_usage(session, report["models"])
    else:
        _print_rows(session, report, period)
    if report["row_count"] > limit:
        output.print_note(
            f"Showing {limit} of {report['row_count']} rows. `iarnet admin costs export` has all of them."
        )
    if unpriced := report["unpriced_providers"]:
        output.print_note(f"Usage without prices on {', '.join(unpriced[:10])}. {report['hint']}")
    return None


def export_costs(
    ctx: typer.Context,
    by: _ByOption = "application",
    month: _MonthOption = None,
    since: _SinceOption = None,
    until: _UntilOption = None,
) -> None:
    """Print a cost report as CSV."""
    query = {"by": _require_grouping(by), **_parse_period(month, since, until)}
    session = get_session(ctx)
    if session.output.json:
        raise InvalidInput("The export is always CSV.", where="--json", hint="Use `iarnet admin costs --json`.")
    sys.stdout.buffer.write(session.client.download("costs", "export", **query))
    sys.stdout.buffer.flush()


def list_records(
    ctx: typer.Context,
    peer: Annotated[str | None, typer.Option(metavar="NODE", help="Only this peer, by name or ID.")] = None,
    month: _MonthOption = None,
    since: _SinceOption = None,
    until: _UntilOption = None,
    limit: _LimitOption = 100,
) -> None:
    """List the owners' usage records of peer leases.

    An owner and its borrower see the same records.
    """
    query = {"peer": peer, "limit": limit, **_parse_period(month, since, until)}
    session = get_session(ctx)
    found, output = session.client.get("costs", "records", **query), session.output
    if output.json or not found["records"]:
        return output.print_result(found, "No usage records of peer leases in this period.")
    subjects = ("peer", "direction", "instance")
    rows = (
        (
            *(_format_subject(record, name) for name in subjects),
            _format_time(record["start"]),
            _format_time(record["end"]),
            "yes" if record["is_final"] else "no",
            *_format_amounts(record["usage"]),
        )
        for record in found["records"]
    )
    output.print_table((*subjects, "start (UTC)", "end (UTC)", "final", *_AMOUNTS.values()), rows)
    if found["is_truncated"]:
        output.print_note(f"Showing the newest {limit} records. Raise --limit, or choose another period.")
    return None


def show_advice(ctx: typer.Context) -> None:
    """Show idle and oversized applications.

    Each finding has its evidence, the estimated saving, and the command that applies it.
    """
    session = get_session(ctx)
    found, output = session.client.get("costs", "advice"), session.output
    if output.json:
        return output.print_json(found)
    for each in found["advice"]:
        cores, memory, _, _, cost = _format_amounts(saving := each["monthly_saving"])
        hours = f"{cores} core-hours and {memory} memory GiB-hours"
        output.print_text(f"{'/'.join(filter(None, (each['app'], each['component'])))} is {each['kind']}", "bold")
        output.print_text(f"  evidence: {each['summary']}")
        output.print_text(f"  saving:   {f'{cost} ({hours})' if Decimal(saving['cost']) else hours} per month")
        output.print_text(f"  apply:    {shlex.join(each['command'])}")
    if not found["advice"]:
        output.print_text("No advice.")
    if unknown := found["apps_without_history"]:
        output.print_note(f"Advice needs {found['min_history_hours']} hours of usage history: {', '.join(unknown)}.")
    return None


COMMANDS: dict[str, Command] = {
    "ls": show_costs,
    "export": export_costs,
    "records": list_records,
    "advice": show_advice,
}


def _require_grouping(by: str) -> str:
    if by not in _SUBJECTS:
        raise InvalidInput(f"Unknown grouping `{by[:60]}`.", where="--by", hint=f"Use one of {', '.join(_SUBJECTS)}.")
    return by


def _parse_period(month: str | None, since: str | None, until: str | None) -> dict[str, str | None]:
    if month is None:
        return {"start": _parse_time(since, "--since"), "end": _parse_time(until, "--until")}
    if since is not None or until is not None:
        raise InvalidInput("--month cannot be combined with --since or --until.", where="--month", hint="Omit one.")
    try:
        first = datetime.strptime(month, "%Y-%m").replace(tzinfo=UTC)
        return {"start": first.isoformat(), "end": (first + timedelta(days=31)).replace(day=1).isoformat()}
    except (ValueError, OverflowError):
        raise InvalidInput(f"`{month[:60]}` is not a month.", where="--month", hint="Use the form 2026-12.") from None


def _parse_time(text: str | None, option: str) -> str | None:
    if text is None:
        return None
    try:
        time = datetime.fromisoformat(text)
    except ValueError:
        hint = "Use a date such as 2026-12-01, or a time such as 2026-12-01T08:00:00Z."
        raise InvalidInput(f"`{text[:60]}` is not a time.", where=option, hint=hint) from None
    return time.replace(tzinfo=time.tzinfo or UTC).isoformat()


def _print_rows(session: CliSession, report: schemas.CostReport, period: str) -> None:
    output, by = session.output, report["by"]
    subjects, has_owners = _SUBJECTS[by], by in ("peer", "lease")
    rows = [
        [*(_format_subject(row, name) for name in subjects), *_format_amounts(row["usage"])]
        + (_format_owner_usage(row) if has_owners else [])
        for row in report["rows"]
    ]
    rows.append(["total borrowed" if has_owners else "total", *[""] * (len(subjects) - 1)])
    rows[-1] += _format_amounts(report["total"])
    owner_columns = ("owner's core-hours", "owner's cost", "fetched") if has_owners else ()
    output.print_table((*subjects, *_AMOUNTS.values(), *owner_columns), rows)
    for row in report["rows"]:
        if row["charges"]:
            output.out.print()
            output.print_text(f"Statement of {_format_subject(row, 'project')} {period}", "bold")
            output.print_table(("provider", "item", "quantity", "unit price", "amount"), _format_statement(row))


def _format_subject(row: schemas.CostRow | schemas.OwnerUsageRecord, name: str) -> str:
    named = {
        **{key: row[key] for key in ("project", "kind", "title", "direction")},
        "instance": row["instance"] if "instance" in row else None,
        "workload": row["workload"] or f"({row['kind']}s)",
        "pool": row["title"],
        "provider": row["provider_id"],
        "peer": row["peer_name"] or row["peer_id"],
    }
    return to_single_line(named[name] or "-")


def _format_amounts(amounts: schemas.CostAmounts) -> list[str]:
    return [_format_amount(amounts[name]) for name in _AMOUNTS]


def _format_amount(text: str) -> str:
    """Show two decimal places, or all six of an amount that would otherwise lose most of its digits."""
    number = Decimal(text)
    return f"{number:.6f}" if 0 < number < Decimal("0.1") else f"{number:.2f}"


def _format_statement(row: schemas.CostRow) -> Iterator[tuple[str, ...]]:
    for charge in row["charges"]:
        quantity, amount = _format_amount(charge["quantity"]), _format_amount(charge["amount"])
        price = f"{Decimal(repr(charge['unit_price'])):f}"
        yield charge["provider_id"], _AMOUNTS[charge["item"]], quantity, price, amount
    yield "total", "", "", "", _format_amount(row["usage"]["cost"])


def _format_owner_usage(row: schemas.CostRow) -> list[str]:
    if not row["owner_usage"] or not row["owner_fetched_at"]:
        return ["-", "-", "not yet" if row["direction"] == "borrowed" else "-"]
    cores, *_, cost = _format_amounts(row["owner_usage"])
    return [cores, cost, _format_time(row["owner_fetched_at"])]


def _format_time(text: str) -> str:
    return f"{datetime.fromisoformat(text):%Y-%m-%d %H:%M:%S}"
