"""The `scheduler` commands."""

from typing import Annotated

import typer

from iarnet.cli.placement_options import require_policy
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session


def list_policies(ctx: typer.Context) -> None:
    """Show the node's placement policy, and list all policies."""
    session = get_session(ctx)
    status = session.client.get("scheduler")
    _print_policy(session, status)
    if not session.output.json:
        rows = (
            (p["name"], "yes" if p["name"] == status["policy"] else "", p["description"]) for p in status["policies"]
        )
        session.output.print_table(("policy", "active", "chooses"), rows)


def set_policy(
    ctx: typer.Context,
    policy: Annotated[str, typer.Argument(metavar="POLICY", help="Such as least-loaded.", show_default=False)],
) -> None:
    """Set the node's placement policy.

    It applies at once and also after a restart. Nothing that runs is moved.
    """
    session = get_session(ctx)
    body = {"policy": require_policy(policy, "POLICY")}
    _print_policy(session, session.client.put("scheduler", "policy", body=body))


def reset_policy(ctx: typer.Context) -> None:
    """Return to the policy of the setting scheduler.policy."""
    session = get_session(ctx)
    _print_policy(session, session.client.delete("scheduler", "policy"))


def _print_policy(session: CliSession, status: schemas.SchedulerStatus) -> None:
    configured = f"instead of the configured {status['configured_policy']}"
    source = configured if status["is_overridden"] else "as configured in scheduler.policy"
    session.output.print_result(status, f"The placement policy is {status['policy']}, {source}.")
