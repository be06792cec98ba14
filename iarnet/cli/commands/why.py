"""The `why` command."""

from collections.abc import Sequence
from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, ComponentOption, validate_app_name, validate_component_name
from iarnet.cli.commands.tasks import format_resources
from iarnet.cli.output import ConsoleOutput, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import NotFound
from iarnet.models.explanation import AppExplanation, DeviceOption, PlacementRecord, TaskExplanation, WaitExplanation
from iarnet.models.placement import ProviderRejection
from iarnet.models.quantity import format_milli_units, format_size

_HINT = "See `iarnet tasks ls`, `iarnet claims ls` and `iarnet providers allocations ls`."


def explain_app(ctx: typer.Context, app: AppArgument, component: ComponentOption = None) -> None:
    """Explain where an application's components were placed."""
    session, component = get_session(ctx), component and validate_component_name(component)
    found = session.client.get("apps", validate_app_name(app), "why", component=component)
    if session.output.json:
        return session.output.print_json(found)
    return _print_app(session.output, AppExplanation.model_validate(found, extra="ignore"))


def explain_task(
    ctx: typer.Context,
    id: Annotated[str, typer.Argument(metavar="ID", help="A task, claim or allocation.", show_default=False)],
    attempt: Annotated[
        int | None, typer.Option(metavar="N", help="Explain this attempt instead of the last one.", min=1)
    ] = None,
) -> None:
    """Explain where work was placed, or why it waits."""
    session = get_session(ctx)
    try:
        found = session.client.get("placements", id)
    except NotFound:
        raise NotFound(f"There is no task, claim or allocation {id!r}.", where=id, hint=_HINT) from None
    if attempt:
        found = _select_attempt(found, id, attempt)
    if session.output.json:
        return session.output.print_json(found)
    return _print_task(session.output, TaskExplanation.model_validate(found, extra="ignore"))


def _select_attempt(found: schemas.TaskExplanation, subject: str, attempt: int) -> schemas.TaskExplanation:
    if selected := [record for record in found["placements"] if record["attempt"] == attempt]:
        return found | {"placements": selected, "waiting": None}
    hint = f"`iarnet tasks why {subject} --json` lists the stored decisions."
    raise NotFound(f"No decision is stored for attempt {attempt} of {subject}.", where="--attempt", hint=hint)


def _print_app(output: ConsoleOutput, found: AppExplanation) -> None:
    if failure := found.failure:
        output.print_text(f"The last deployment of {found.app} could not be placed. {failure.message}", "yellow")
        output.print_text(failure.hint)
    for position, record in enumerate(found.placements):
        if position or failure:
            output.print_text("")
        providers = ", ".join(record.provider_ids)
        output.print_text(f"{record.name} was placed on {providers}: {record.reason}  ({record.deployment_id})")
        _print_decision(output, record)


def _print_task(output: ConsoleOutput, found: TaskExplanation) -> None:
    subject = f"{found.kind.capitalize()} {found.id}" + (f" ({found.name})" if found.name else "")
    if found.waiting:
        _print_wait(output, subject, found.waiting)
    elif found.placements:
        record = found.placements[0]
        place = f"{subject} was placed on {record.provider_ids[0]}"
        output.print_text(f"{place}: {record.reason}  (attempt {record.attempt})")
        _print_decision(output, record)
    else:
        output.print_text(f"{subject} is in the state {found.state}, and no placement is stored for it.")


def _print_wait(output: ConsoleOutput, subject: str, waiting: WaitExplanation) -> None:
    place = f"is number {waiting.position} of {waiting.queue_length} in the queue" if waiting.position else "waits"
    output.print_text(f"{subject} {place}. {to_single_line(waiting.reason)}")
    rows = [(e.id, e.kind, e.name, e.priority, format_resources(e.resources)) for e in waiting.ahead]
    _print_section(output, ("ahead", "kind", "name", "priority", "needs"), rows)
    _print_rejections(output, waiting.rejections)
    if waiting.remedies:
        output.print_text("\n" + "\n".join(map(to_single_line, waiting.remedies)))


def _print_decision(output: ConsoleOutput, record: PlacementRecord) -> None:
    if record.policy:
        output.print_text(f"Policy: {record.policy}")
    if record.quote:
        output.print_text(f"Quote: {record.quote:g} per hour")
    if record.victims:
        output.print_text(f"Preempted: {', '.join(record.victims)}")
    is_priced = any(score.quote for score in record.scores)
    rows = [
        (
            *(score.provider_id, f"{score.total:.3f}", *([f"{score.quote:g}"] if is_priced else [])),
            ", ".join(f"{name} {part:.3f}" for name, part in score.parts.items()),
        )
        for score in record.scores
    ]
    _print_section(output, ("provider", "score", *(["quote"] if is_priced else []), "score breakdown"), rows)
    _print_rejections(output, record.rejections)
    devices = [_format_device(option, record) for option in record.device_options]
    _print_section(output, ("device", "model", "memory", "free before", "result"), devices)


def _print_rejections(output: ConsoleOutput, rejections: Sequence[ProviderRejection]) -> None:
    rows = [(each.provider_id, each.filter, to_single_line(each.reason)) for each in rejections]
    _print_section(output, ("rejected provider", "filter", "reason"), rows)


def _print_section(output: ConsoleOutput, columns: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    if rows:
        output.print_text("")
        output.print_table(columns, rows)


def _format_device(option: DeviceOption, record: PlacementRecord) -> tuple[str, ...]:
    grant = next((each for each in record.devices if each.device_id == option.device_id), None)
    result = f"granted {format_milli_units(grant.millis)}" if grant else option.rejection or "not the best fit"
    memory = format_size(option.memory_bytes) if option.memory_bytes else ""
    return option.device_id, option.model, memory, format_milli_units(option.free_millis), result
