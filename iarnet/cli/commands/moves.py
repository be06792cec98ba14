"""The `move` command and the `moves` commands."""

from typing import Annotated

import typer

from iarnet.cli.app_selection import require_known_app
from iarnet.cli.arguments import (
    AppArgument,
    DetachOption,
    YesOption,
    confirm_action,
    validate_app_name,
    validate_component_name,
)
from iarnet.cli.progress import RunOutcome, follow_run, print_addresses_and_notes
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Conflict, InvalidInput, NotFound

_COLUMNS = ("id", "application", "components", "from", "to", "status", "copied", "spare copy")

MoveArgument = Annotated[
    str, typer.Argument(metavar="ID", help="The move, if several are possible.", show_default=False)
]


def move_components(
    ctx: typer.Context,
    app: AppArgument,
    components: Annotated[
        list[str] | None,
        typer.Argument(metavar="COMPONENT...", help="What to move. None for a named volume.", show_default=False),
    ] = None,
    *,
    to: Annotated[str, typer.Option(metavar="PROVIDER", help="The ID of the target provider.", show_default=False)],
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what would move.")] = False,
    detach: DetachOption = False,
) -> None:
    """Move components and their volumes to another provider.

    The volumes are copied while the components run, which then stop only for the rest. The source's volumes are kept
    until `iarnet volumes moves confirm`.
    """
    session = get_session(ctx)
    if not components:
        try:
            session.client.get("resources", validate_app_name(app))
        except NotFound:
            ctx.fail(f"Name the components to move. {app} is neither a named volume nor a resource.")
        components = ["server"]
    body = {"app": validate_app_name(app), "components": [*map(validate_component_name, components)], "to": to}
    if dry_run:
        plan = session.client.post("moves", "plan", body=body)
        return session.output.print_result(plan, f"Would move {_describe_plan(plan)}.")
    started = session.client.post("moves", body=body)
    move = started["move"]
    if detach:
        text = f"Started move {move['id']}. Follow it with `iarnet volumes moves ls {app}`."
        return session.output.print_result(started, text)
    if not session.output.json:
        session.output.print_note(f"Moving {_describe_plan(move['plan'])}.")
    outcome = follow_run(session, started["run"])
    return _print_outcome(session, session.client.get("moves", app, move["id"]), outcome)


def list_moves(
    ctx: typer.Context,
    app: Annotated[
        str, typer.Argument(metavar="APP", help="List only this application's moves.", show_default=False)
    ] = "",
) -> None:
    """List moves with their status and progress."""
    session = get_session(ctx)
    found = session.client.get("moves", app=app or None)
    if not found["moves"]:
        require_known_app(session, app)
    if session.output.json or not found["moves"]:
        session.output.print_result(found, "No moves.")
    else:
        session.output.print_table(_COLUMNS, map(_row, found["moves"]))


def confirm_move(
    ctx: typer.Context,
    app: AppArgument,
    id: MoveArgument = "",
    yes: YesOption = False,
    force: Annotated[
        bool, typer.Option("--force", help="If the copy's provider is unavailable, only forget the copy.")
    ] = False,
) -> None:
    """Delete the copy of the volumes that a move has left unused."""
    session = get_session(ctx)
    kept = [move for move in _list(session, app) if move["spare_copy"] and move["status"] != "running"]
    move = _select(kept, app, id, "has a copy to delete")
    names = ", ".join(f"{app}/{volume['key']}" for volume in move["plan"]["volumes"])
    confirm_action(session, f"Delete {names} on {move['spare_copy']}?", yes=yes)
    confirmed = session.client.post("moves", app, move["id"], "confirm", force=force)
    session.output.print_result(confirmed, f"Confirmed move {move['id']}: {move['spare_copy']} is no longer needed.")


def cancel_move(ctx: typer.Context, app: AppArgument) -> None:
    """Cancel the running move, unless it has switched to its target."""
    session = get_session(ctx)
    move = _select([move for move in _list(session, app) if move["status"] == "running"][:1], app, "", "is running")
    cancelled = session.client.post("moves", app, move["id"], "cancel")
    text = f"Cancelling move {move['id']}. Check the result with `iarnet volumes moves ls {app}`."
    session.output.print_result(cancelled, text)


def _list(session: CliSession, app: str) -> list[schemas.Move]:
    return list(session.client.get("moves", app=validate_app_name(app), limit=1000)["moves"])


def _select(moves: list[schemas.Move], app: str, id: str, condition: str) -> schemas.Move:
    found = [move for move in moves if id in ("", move["id"])]
    if not found:
        subject = f"No move {id}" if id else "No move"
        raise Conflict(
            f"{subject} of {app} {condition}.", where=id or app, hint=f"See `iarnet volumes moves ls {app}`."
        )
    if len(found) > 1:
        hint = f"Add one of these IDs: {', '.join(move['id'] for move in found)}."
        raise InvalidInput(f"More than one move of {app} {condition}.", where="ID", hint=hint)
    return found[0]


def _describe_plan(plan: schemas.MovePlan) -> str:
    keys = ", ".join(volume["key"] for volume in plan["volumes"])
    volumes = f"with the volumes {keys}" if keys else "without volumes"
    return f"{', '.join(plan['components'])} from {plan['source']} to {plan['target']}, {volumes}"


def _print_outcome(session: CliSession, move: schemas.Move, outcome: RunOutcome) -> None:
    output, app, plan = session.output, move["app"], move["plan"]
    if output.json:
        return output.print_json({"move": move, "result": outcome.end["result"] or {}})
    downtime = f"; stopped for {move['downtime_s']:.1f} s" if move["downtime_s"] is not None else ""
    output.print_text(f"{app}: moved {', '.join(plan['components'])} to {plan['target']}{downtime}", style="green")
    print_addresses_and_notes(output, outcome)
    if move["spare_copy"]:
        output.print_text(
            f"The old volumes stay on {move['spare_copy']} until you run `iarnet volumes moves confirm -a {app}`."
        )
    return None


def _row(move: schemas.Move) -> tuple[str, ...]:
    from iarnet.models.quantity import format_size

    plan = move["plan"]
    status = move["step"] if move["status"] == "running" else move["status"]
    copied = f"{format_size(move['copied_bytes'])} of {format_size(move['size_bytes'])}" if plan["volumes"] else ""
    route = (plan["source"], plan["target"])
    return (move["id"], move["app"], ", ".join(plan["components"]), *route, status, copied, move["spare_copy"])
