"""The `providers cordon`, `providers uncordon` and `providers drain` commands."""

from typing import Annotated, Any

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import to_single_line
from iarnet.cli.progress import follow_run
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Conflict
from iarnet.models.change_lock import change_workflow_id

_ProviderArgument = Annotated[str, typer.Argument(metavar="ID", help="Provider ID.", show_default=False)]


def cordon_provider(ctx: typer.Context, provider: _ProviderArgument) -> None:
    """Keep new work off a provider.

    What runs there keeps running, and its applications can still be deployed.
    """
    session = get_session(ctx)
    session.output.print_result(session.client.put("providers", provider, "cordon", body={}), f"Cordoned {provider}.")


def uncordon_provider(ctx: typer.Context, provider: _ProviderArgument) -> None:
    """Let a cordoned provider take new work again.

    Nothing moves back to it.
    """
    session = get_session(ctx)
    state = session.client.delete("providers", provider, "cordon")
    if state["is_cordoned"]:
        message = f"This node has no cordon on {provider} now, but its owner has one."
        raise Conflict(message, where=provider, hint="Run `iarnet providers uncordon` on the node that owns it.")
    session.output.print_result(state, f"Uncordoned {provider}.")


def drain_provider(
    ctx: typer.Context,
    provider: _ProviderArgument,
    to: Annotated[
        str, typer.Option(metavar="PROVIDER", help="The target of all moves. By default, placement chooses.")
    ] = "",
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show the plan.")] = False,
    yes: YesOption = False,
) -> None:
    """Cordon a provider, and move its applications to others.

    Shows the plan first, and then moves one application at a time. Stops at the first move that fails. Exits with 1
    if any work remains on the provider. After an interruption the provider stays cordoned; run the command again to
    continue.
    """
    session = get_session(ctx)
    resumed = [] if dry_run else _follow_running_moves(session, provider)
    output, plan = session.output, session.client.get("providers", provider, "drain-plan", to=to or None)
    if not output.json:
        _print_plan(session, plan)
    if dry_run:
        return output.print_result(plan)
    if plan["moves"]:
        confirm_action(session, f"Cordon {provider} and start these moves?", yes=yes)
    session.client.put("providers", provider, "cordon", body={})
    moves = [*resumed, *(_run_move(session, each["app"], each["plan"]) for each in plan["moves"])]
    rest = session.client.get("providers", provider, "drain-plan", to=to or None)
    # An application that has arrived since the plan was shown is not moved without being shown first.
    left = [*(each["app"] for each in rest["moves"]), *(each["name"] for each in rest["remaining"])]
    text = f"{provider} is cordoned, but still has {', '.join(left)}." if left else f"Drained {provider}."
    for move in (each for each in moves if each["spare_copy"]):
        text += f"\nThe old volumes of {move['app']} stay until you run `iarnet moves confirm {move['app']}`."
    output.print_result({"moves": moves, "plan": rest}, text)
    if left:
        raise typer.Exit(EXIT_FAILED)
    return None


def _follow_running_moves(session: CliSession, provider: str) -> list[dict[str, Any]]:
    """Wait for the moves off the provider that are running, such as the one that an interrupted drain has left."""
    ended: list[dict[str, Any]] = []
    for move in session.client.get("moves")["moves"]:
        if (move["status"], move["plan"]["source"]) == ("running", provider):
            workflow_id = change_workflow_id(move["app"])
            follow_run(
                session, {"workflow_id": workflow_id, "follow": f"/api/v1/runs/{workflow_id}/{move['run_id']}"}
            )
            ended.append(session.client.get("moves", move["app"], move["id"]))
    return ended


def _run_move(session: CliSession, app: str, plan: dict[str, Any]) -> dict[str, Any]:
    started = session.client.post("moves", body={"app": app, "components": plan["components"], "to": plan["target"]})
    follow_run(session, started["run"])
    return dict(session.client.get("moves", app, started["move"]["id"]))


def _print_plan(session: CliSession, plan: dict[str, Any]) -> None:
    output = session.output
    if plan["moves"]:
        output.print_table(("application", "components", "to", "volumes"), map(_format_row, plan["moves"]))
    else:
        output.print_text("There is nothing to move.")
    for each in plan["remaining"]:
        line = f"{each['kind']} {each['name']} stays: {each['reason']} {each['hint']}"
        output.print_text(to_single_line(line), style="yellow")
    if plan["unused_volumes"]:
        output.print_text(f"Volumes that are not in use stay: {', '.join(plan['unused_volumes'])}")


def _format_row(move: dict[str, Any]) -> tuple[str, ...]:
    plan = move["plan"]
    volumes = ", ".join(volume["key"] for volume in plan["volumes"])
    return (move["app"], ", ".join(plan["components"]), plan["target"], volumes)
