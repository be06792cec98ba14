"""The table of the requests and tokens of models."""

from collections.abc import Sequence

from iarnet.cli.output import to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession


def print_model_usage(session: CliSession, usage: Sequence[schemas.ModelUsage]) -> None:
    """Print one row for each model, owner and caller."""
    rows = (
        (
            *map(to_single_line, (each["model"], each["owner"], each["project"] or "-", each["member"] or "-")),
            *(each["requests"], each["prompt_tokens"], each["completion_tokens"]),
        )
        for each in usage
    )
    columns = ("model", "owner", "project", "member", "requests", "prompt tokens", "completion tokens")
    session.output.print_table(columns, rows)
    if estimated := sum(each["estimated_requests"] for each in usage):
        session.output.print_note(f"Requests with estimated tokens, such as cancelled ones: {estimated}.")
