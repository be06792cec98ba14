"""The `simulate` command."""

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Annotated

import typer

from iarnet.cli.arguments import parse_key_values
from iarnet.cli.output import ConsoleOutput, colorize_status, to_single_line
from iarnet.cli.session import get_session
from iarnet.cli.task_fields import QUANTITIES, SpecFields, merge_fields
from iarnet.errors import InvalidInput
from iarnet.models.quantity import parse_milli_units
from iarnet.models.simulation import SimulatedWorkload, SimulationResult

_Keys = Mapping[str, tuple[str, Callable[[str], object]]]
"""The dotted path of the field that each key sets, and the parser of its value."""

_parse_size = QUANTITIES["memory"][1]


def _parse_integer(text: str) -> int:
    if not text.removeprefix("-").isdecimal():
        raise ValueError("must be a whole number")
    return int(text)


def _parse_label(text: str) -> dict[str, str]:
    key, equals, value = text.partition("=")
    if not (key and equals):
        raise ValueError("must have the form KEY=VALUE")
    return {key: value}


def _to_list(text: str) -> list[str]:
    return [text]


_TASK_KEYS: _Keys = {
    "name": ("name", str),
    "cpu": ("resources.cpu_millis", parse_milli_units),
    "memory": ("resources.memory_bytes", _parse_size),
    "storage": ("resources.storage_bytes", _parse_size),
    "gpus": ("resources.gpu_millis", parse_milli_units),
    "gpu-model": ("devices.gpu_models", _to_list),
    "gpu-memory": ("devices.gpu_memory_bytes", _parse_size),
    "priority": ("priority", _parse_integer),
    "count": ("count", _parse_integer),
    "pool": ("placement.pool", str),
    "region": ("placement.regions", _to_list),
    "label": ("placement.labels", _parse_label),
}
_PROVIDER_KEYS: _Keys = {
    "id": ("id", str),
    "cpu": ("cpu_millis", parse_milli_units),
    "memory": ("memory_bytes", _parse_size),
    "storage": ("storage_bytes", _parse_size),
    "gpus": ("gpus", _parse_integer),
    "gpu-model": ("gpu_model", str),
    "gpu-memory": ("gpu_memory_bytes", _parse_size),
    "pool": ("pools", _to_list),
    "region": ("region", str),
    "label": ("labels", _parse_label),
}


def simulate_scenario(
    ctx: typer.Context,
    lose: Annotated[
        list[str] | None, typer.Option(metavar="NODE", help="Lose a node, or a single provider. Repeatable.")
    ] = None,
    tasks: Annotated[
        list[str] | None,
        typer.Option(
            "--task",
            metavar="KEY=VALUE,...",
            help=f"Submit a task, such as gpus=2,priority=10. Repeatable. The keys are: {', '.join(_TASK_KEYS)}.",
        ),
    ] = None,
    add: Annotated[
        list[str] | None,
        typer.Option(
            metavar="KEY=VALUE,...",
            help="Add a provider, such as id=rack-3,cpu=16,memory=64Gi. Repeatable. The keys are: "
            f"{', '.join(_PROVIDER_KEYS)}.",
        ),
    ] = None,
    policy: Annotated[
        str | None, typer.Option(metavar="NAME", help="Use this placement policy instead of the node's.")
    ] = None,
) -> None:
    """Show what the scheduler would do in a scenario.

    The real algorithms run on an edited copy of the present state. Nothing is changed.
    """
    session = get_session(ctx)
    scenario = {
        "lose": lose or [],
        # Placement does not depend on a task's image.
        "tasks": [{"image": "scratch"} | _parse_fields(text, "--task", _TASK_KEYS) for text in tasks or ()],
        "add": [_parse_provider(text) for text in add or ()],
        "policy": policy,
    }
    found = session.client.post("simulations", body=scenario)
    if session.output.json:
        session.output.print_json(found)
    else:
        _print_result(session.output, SimulationResult.model_validate(found, extra="ignore"))


def _parse_provider(text: str) -> SpecFields:
    fields = _parse_fields(text, "--add", _PROVIDER_KEYS)
    if missing := [key for key in ("id", "cpu", "memory") if _PROVIDER_KEYS[key][0] not in fields]:
        hint = "Use --add id=rack-3,cpu=16,memory=64Gi."
        raise InvalidInput(f"The provider needs {' and '.join(missing)}.", where="--add", hint=hint)
    return fields


def _parse_fields(text: str, option: str, keys: _Keys) -> SpecFields:
    layers = []
    for key, given in parse_key_values(text.split(","), option, example="cpu=2,memory=4Gi").items():
        if key not in keys:
            raise InvalidInput(f"Unknown key `{key}`.", where=option, hint=f"The keys are: {', '.join(keys)}.")
        path, parse = keys[key]
        try:
            value: object = parse(given)
        except ValueError as error:
            raise InvalidInput(f"{key} {error}.", where=option, hint="Correct the value.") from None
        *parents, field = path.split(".")
        layer = {field: value}
        for name in reversed(parents):
            layer = {name: layer}
        layers.append(layer)
    return merge_fields(*layers)


def _print_result(output: ConsoleOutput, result: SimulationResult) -> None:
    output.print_text(f"Policy: {result.policy}")
    if result.lost_providers:
        output.print_text(f"Lost providers: {', '.join(result.lost_providers)}")
    output.print_text("")
    if result.workloads:
        columns = ("workload", "kind", "result", "from", "to", "devices", "reason")
        output.print_table(columns, map(_format_workload, result.workloads))
        output.print_text("")
    if result.lost_volumes:
        rows = ((volume.key, volume.app, volume.provider_id) for volume in result.lost_volumes)
        output.print_table(("lost volume", "application", "provider"), rows)
        output.print_text("")
    counts = Counter[str](each.outcome for each in result.workloads)
    counts["preempted"] = sum(bool(each.preempted_by) for each in result.workloads)
    summary = ", ".join(f"{outcome}: {count}" for outcome, count in counts.items() if count)
    output.print_text(f"{summary.capitalize() or 'No work would start, move or end'}. Nothing was changed.")
    for note in result.notes:
        output.print_plan_note(note)


def _format_workload(each: SimulatedWorkload) -> tuple[object, ...]:
    if each.replica is not None:
        label = f"{each.id}/{each.name}" + (f" (replica {each.replica})" if each.replica else "")
    else:
        label = f"{each.id} ({each.name})" if each.name else each.id
    devices = ", ".join(grant.device_id for grant in each.devices)
    outcome = colorize_status(each.outcome)
    return label, each.kind, outcome, each.source, each.target, devices, to_single_line(each.reason)
