"""The `deployments on-push` commands, which configure deploy on push and list its deliveries."""

from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, validate_app_name
from iarnet.cli.command_groups import Command
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session

_COLUMNS = ("received", "source", "event", "status", "duplicates", "deployment", "details")


def enable_push(
    ctx: typer.Context,
    app: AppArgument,
    poll: Annotated[
        int | None, typer.Option(metavar="SECONDS", help="Also poll the repository at this interval.")
    ] = None,
    webhook: Annotated[bool, typer.Option("--webhook/--no-webhook", help="Accept webhooks.")] = True,
    rotate_secret: Annotated[bool, typer.Option("--rotate-secret", help="Replace the webhook's secret.")] = False,
) -> None:
    """Deploy an application whenever its branch or tag moves.

    This replaces the previous settings. The secret of a new webhook is printed only once.
    """
    session = get_session(ctx)
    body = {"webhook": webhook, "poll_interval_s": poll, "rotate_secret": rotate_secret}
    _print_settings(session, session.client.put("apps", validate_app_name(app), "push", body=body))


def disable_push(ctx: typer.Context, app: AppArgument) -> None:
    """Stop deploying on push, and delete the webhook's secret."""
    session = get_session(ctx)
    _print_settings(session, session.client.delete("apps", validate_app_name(app), "push"))


def show_settings(ctx: typer.Context, app: AppArgument) -> None:
    """Show the webhook URL and the poll interval."""
    session = get_session(ctx)
    _print_settings(session, session.client.get("apps", validate_app_name(app), "push"))


def list_deliveries(
    ctx: typer.Context,
    app: AppArgument,
    limit: Annotated[int, typer.Option(metavar="N", help="Show at most N deliveries.", min=1)] = 20,
) -> None:
    """List recent deliveries and their results, newest first."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "push", "deliveries", limit=limit)
    if session.output.json or not found["deliveries"]:
        return session.output.print_result(
            found, f"No deliveries. Check the setup with `iarnet deployments on-push show {app}`."
        )
    rows = [
        (
            each["received_at"],
            each["source"],
            ", ".join(map(_describe_event, each["events"])) or each["event"],
            colorize_status(each["status"]),
            each["duplicates"] or "",
            each["deployment_id"],
            each["message"],
        )
        for each in found["deliveries"]
    ]
    return session.output.print_table(_COLUMNS, rows)


def _describe_event(event: schemas.PushEvent | schemas.PullRequestEvent) -> str:
    if event["kind"] == "pull_request":
        return f"pull request {event['number']} {event['action']}"
    return f"{'delete' if event['is_deleted'] else 'push'} {event['ref'].split('/', 2)[-1]}"


def _print_settings(session: CliSession, found: schemas.PushView) -> None:
    lines = [
        f"{found['app']} is not deployed on push. Enable it with `iarnet deployments on-push set {found['app']}`."
    ]
    if found["enabled"]:
        lines = [f"{found['app']} is deployed when {found['ref'] or 'the default branch'} moves."]
    if found["webhook_path"]:
        lines.append(f"  webhook URL: {session.client.fetch_public_url()}{found['webhook_path']}")
    if found["secret"]:
        lines.append(f"  secret:      {found['secret']}")
    if found["poll_interval_s"]:
        lines.append(f"  polling:     every {found['poll_interval_s']} s")
    session.output.print_result(found, "\n".join(lines))
    if found["secret"] and not session.output.json:
        session.output.print_note("Enter the URL and the secret at your Git host. The secret is not shown again.")
        if session.client.is_local:
            session.output.print_note("Replace the URL's loopback address with one that the Git host can reach.")


COMMANDS: dict[str, Command] = {
    "set": enable_push,
    "rm": disable_push,
    "show": show_settings,
    "deliveries": list_deliveries,
}
