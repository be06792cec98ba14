"""Displays the members of a replicated resource."""

from iarnet.cli.output import ConsoleOutput, colorize_status
from iarnet.cli.rest import schemas


def print_members(output: ConsoleOutput, report: schemas.ReplicationReport | None) -> None:
    """Print a table with each member's provider, role, state and lag. Without a report, print nothing."""
    if not report:
        return
    if report["is_stale"]:
        output.print_text(f"Members as of {report['checked_at']} (stale):", style="yellow")
    rows = (
        (each["name"], each["provider_id"], _format_role(each), colorize_status(each["state"]), _format_lag(each))
        for each in report["members"]
    )
    output.print_table(("member", "provider", "role", "state", "lag"), rows)


def summarize_members(report: schemas.ReplicationReport) -> str:
    """Return one line, such as `primary on alpha, replica on beta (lag 0 B), unreachable on gamma`."""
    parts = []
    for each in sorted(report["members"], key=lambda member: member["role"] != "primary"):
        place = f" on {each['provider_id']}" if each["provider_id"] else ""
        lag = f" (lag {text})" if (text := _format_lag(each)) else ""
        parts.append(f"{each['role'] if each['state'] == 'running' else each['state']}{place}{lag}")
    return ("stale: " if report["is_stale"] else "") + ", ".join(parts)


def _format_role(member: schemas.MemberReport) -> str:
    return "synchronous replica" if member["role"] == "replica" and member["is_synchronous"] else member["role"]


def _format_lag(member: schemas.MemberReport) -> str:
    from iarnet.models.quantity import format_size

    lag = member["lag_bytes"]
    return "" if lag is None or member["role"] == "primary" else f"{format_size(lag)}B"
