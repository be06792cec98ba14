"""The `deployments rollouts` commands."""

import time
from typing import Annotated

import typer

from iarnet.cli.app_selection import require_known_app
from iarnet.cli.arguments import AppArgument, validate_app_name
from iarnet.cli.command_groups import Command
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Conflict, NodeUnreachable, NotFound

_POLL_INTERVAL_S, _RECONNECT_TIMEOUT_S = 1.0, 180.0
_RESTING_STATUSES = ("awaiting-approval", "switched", "promoted", "rolled-back", "superseded")
_LIST_COLUMNS = ("id", "revision", "stable", "components", "status", "reason")
_RESPONSE_COLUMNS = ("component", "revision", "traffic", "responses", "errors", "p95", "analysis")

_IdArgument = Annotated[
    str, typer.Argument(metavar="ID", help="The rollout. Defaults to the newest.", show_default=False)
]


def list_rollouts(
    ctx: typer.Context,
    app: Annotated[
        str, typer.Argument(metavar="APP", help="List only this application's rollouts.", show_default=False)
    ] = "",
) -> None:
    """List rollouts, newest first."""
    session = get_session(ctx)
    found = session.client.get("rollouts", app=app or None)
    if not found["rollouts"]:
        require_known_app(session, app)
    if session.output.json or not found["rollouts"]:
        session.output.print_result(found, "No rollouts.")
    else:
        session.output.print_table(_LIST_COLUMNS, map(_format_row, found["rollouts"]))


def show_rollout(
    ctx: typer.Context,
    app: AppArgument,
    id: _IdArgument = "",
    wait: Annotated[
        bool,
        typer.Option(
            "--wait",
            help="Wait until it has switched, ended or needs approval. Fail if the new revision was dropped.",
        ),
    ] = False,
) -> None:
    """Show a rollout's step, and compare its two revisions."""
    session = get_session(ctx)
    rollout = _select(session, app, id)
    rollout = _wait(session, rollout) if wait else rollout
    _print_rollout(session, rollout)
    if wait and rollout["status"] in ("rolled-back", "superseded"):
        message = f"Revision r{rollout['revision']} of {app} was not promoted: {rollout['reason']}."
        raise Conflict(message, where=rollout["id"], hint=f"See `iarnet apps events {app}`, then deploy again.")


def promote_rollout(
    ctx: typer.Context,
    app: AppArgument,
    id: _IdArgument = "",
    force: Annotated[bool, typer.Option("--force", help="Skip the steps that have not passed yet.")] = False,
) -> None:
    """Send all requests to the new revision.

    If it already has them, remove the stable revision now.
    """
    session = get_session(ctx)
    rollout = session.client.post("rollouts", app, _select(session, app, id)["id"], "promote", body={"force": force})
    kept = f"keeps running; `iarnet deployments rollouts abort -a {app}` switches back"
    stable = f"r{rollout['stable_revision']} {kept if rollout['status'] == 'switched' else 'is being removed'}"
    session.output.print_result(rollout, f"{app}: r{rollout['revision']} has all the traffic. {stable}.")


def abort_rollout(ctx: typer.Context, app: AppArgument, id: _IdArgument = "") -> None:
    """Send all requests to the stable revision, and remove the new one."""
    session = get_session(ctx)
    rollout = session.client.post("rollouts", app, _select(session, app, id)["id"], "abort")
    text = f"{app}: r{rollout['stable_revision']} has all the traffic. r{rollout['revision']} is being removed."
    session.output.print_result(rollout, text)


COMMANDS: dict[str, Command] = {
    "ls": list_rollouts,
    "show": show_rollout,
    "promote": promote_rollout,
    "abort": abort_rollout,
}


def _select(session: CliSession, app: str, id: str) -> schemas.RolloutView:
    if id:
        return session.client.get("rollouts", validate_app_name(app), id)
    if found := session.client.get("rollouts", app=validate_app_name(app), limit=1)["rollouts"]:
        return found[0]
    hint = f"Choose a strategy with `iarnet deploy {app} --set COMPONENT.rollout.strategy=canary`."
    raise NotFound(f"{app} has had no rollout.", where=app, hint=hint)


def _wait(session: CliSession, rollout: schemas.RolloutView) -> schemas.RolloutView:
    """Poll the rollout until it rests, also across a restart of the node."""
    shown, seen_at = "", time.monotonic()
    while rollout["status"] not in _RESTING_STATUSES:
        line = ": ".join(filter(None, (rollout["status"], rollout["problem"] or rollout["reason"])))
        if line != shown and not session.output.json:
            session.output.print_note(shown := line)
        time.sleep(_POLL_INTERVAL_S)
        try:
            rollout, seen_at = session.client.get("rollouts", rollout["app"], rollout["id"]), time.monotonic()
        except NodeUnreachable:
            if time.monotonic() - seen_at > _RECONNECT_TIMEOUT_S:
                raise
    return rollout


def _print_rollout(session: CliSession, rollout: schemas.RolloutView) -> None:
    output = session.output
    if output.json:
        return output.print_json(rollout)
    revisions = f"r{rollout['stable_revision']} → r{rollout['revision']}"
    output.print_text(f"{rollout['id']}  {revisions}  {rollout['status']}  {rollout['reason']}")
    output.print_table(_RESPONSE_COLUMNS, (r for c in rollout["components"] for r in _format_responses(rollout, c)))
    for component in (c for c in rollout["components"] if c["preview_url"]):
        output.print_text(f"preview of {component['name']}: {component['preview_url']}")
    if rollout["problem"]:
        output.print_plan_note(f"warning: ending the rollout has failed, and is tried again: {rollout['problem']}")
    return None


def _format_responses(
    rollout: schemas.RolloutView, component: schemas.RolloutComponentView
) -> list[tuple[object, ...]]:
    analysis = ": ".join(filter(None, (component["verdict"], component["detail"])))
    sides = (
        (component["stable"], f"r{rollout['stable_revision']} (stable)", 100 - component["weight"], ""),
        (component["candidate"], f"r{rollout['revision']} (new)", component["weight"], analysis),
    )
    return [
        (component["name"], label, f"{weight}%", side["requests"], f"{side['error_share']:.1%}", p95, text)
        for side, label, weight, text in sides
        for p95 in [f"{side['p95_ms']} ms" if side["p95_ms"] else ""]
    ]


def _format_row(rollout: schemas.RolloutView) -> tuple[object, ...]:
    components = ", ".join(f"{c['name']} ({c['settings']['strategy']})" for c in rollout["components"])
    revisions = (f"r{rollout['revision']}", f"r{rollout['stable_revision']}")
    return (rollout["id"], *revisions, components, colorize_status(rollout["status"]), rollout["reason"])
