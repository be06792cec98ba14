"""The `providers cordon`, `providers uncordon` and `providers drain` commands."""

import time
from collections.abc import Iterator
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import to_single_line
from iarnet.cli.progress import stream_with_reconnect
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Cancelled, Conflict, InvalidInput, error_from_details

_POLL_INTERVAL_S = 1.0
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
    *,
    to: Annotated[
        str, typer.Option(metavar="PROVIDER", help="The target of all moves. By default, placement chooses.")
    ] = "",
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show the plan.")] = False,
    cancel: Annotated[bool, typer.Option("--cancel", help="Stop the running drain after its current move.")] = False,
    yes: YesOption = False,
) -> None:
    """Cordon a provider, and move its applications to others.

    Shows the plan first. The node then moves one application at a time, and stops at the first move that fails. The
    drain continues if this command is interrupted; run it again to follow the drain. Exits with 1 if any work
    remains on the provider.
    """
    session = get_session(ctx)
    client, output = session.client, session.output
    if cancel:
        if to or dry_run:
            raise InvalidInput("--cancel excludes --to and --dry-run.", where="--cancel", hint="Pass it alone.")
        text = f"The drain stops after its current move. {provider} stays cordoned."
        return output.print_result(client.post("providers", provider, "drain", "cancel"), text)
    drain = None if dry_run else client.get("providers", provider, "drain")["drain"]
    if not drain or drain["status"] != "running":
        plan = client.get("providers", provider, "drain-plan", to=to or None)
        if not output.json:
            _print_plan(session, plan)
        if dry_run:
            return output.print_result(plan)
        if plan["moves"]:
            confirm_action(session, f"Cordon {provider} and start these moves?", yes=yes)
        moves = [
            {"app": m["app"], "components": m["plan"]["components"], "to": m["plan"]["target"]} for m in plan["moves"]
        ]
        client.post("providers", provider, "drain", body={"moves": moves})
    elif to and any(move["to"] != to for move in drain["moves"]):
        hint = "Leave out --to in order to follow that drain, or stop it with --cancel."
        raise Conflict(f"{provider} is already being drained to another target.", where="--to", hint=hint)
    return _report_outcome(session, _follow_drain(session, provider), to)


def _follow_drain(session: CliSession, provider: str) -> schemas.Drain:
    """Print the steps of the latest drain until it has succeeded. Raises its failure, or `Cancelled`."""

    def poll() -> Iterator[schemas.Drain | None]:
        while True:
            yield session.client.get("providers", provider, "drain")["drain"]
            time.sleep(_POLL_INTERVAL_S)

    command, shown = f"`iarnet providers drain {provider}`", set[str]()
    try:
        for drain in stream_with_reconnect(session, poll):
            for move in drain["moves"] if drain and not session.output.json else ():
                line = f"{move['app']} to {move['to']}: {move['step'] or move['status']}"
                if (move["step"] or move["status"] not in ("pending", "running")) and line not in shown:
                    shown.add(line)
                    session.output.print_note(line)
            if not drain or drain["status"] != "running":
                break
    except KeyboardInterrupt:
        session.output.print_note(
            f"\nThe drain continues. Follow it with {command}, or add --cancel.", style="yellow"
        )
        raise
    if not drain or drain["status"] == "cancelled":
        raise Cancelled("The drain was cancelled.", where=provider, hint=f"To continue, run {command} again.")
    if drain["failure"]:
        raise error_from_details(drain["failure"])
    return drain


def _report_outcome(session: CliSession, drain: schemas.Drain, to: str) -> None:
    provider = drain["provider_id"]
    rest = session.client.get("providers", provider, "drain-plan", to=to or None)
    # An application that has arrived since the plan was shown is not moved without being shown first.
    left = [*(each["app"] for each in rest["moves"]), *(each["name"] for each in rest["remaining"])]
    text = f"{provider} is cordoned, but still has {', '.join(left)}." if left else f"Drained {provider}."
    for move in (each for each in session.client.get("moves")["moves"] if each["spare_copy"] == provider):
        text += (
            f"\nThe old volumes of {move['app']} stay until you run `iarnet volumes moves confirm -a {move['app']}`."
        )
    session.output.print_result({"moves": drain["moves"], "plan": rest}, text)
    if left:
        raise typer.Exit(EXIT_FAILED)


def _print_plan(session: CliSession, plan: schemas.DrainPlan) -> None:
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


def _format_row(move: schemas.DrainMove) -> tuple[str, ...]:
    plan = move["plan"]
    volumes = ", ".join(volume["key"] for volume in plan["volumes"])
    return (move["app"], ", ".join(plan["components"]), plan["target"], volumes)
