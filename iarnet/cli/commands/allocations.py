"""The `allocations` commands."""

import math
import re
from collections.abc import Iterator
from datetime import datetime
from typing import Annotated

import typer

from iarnet.cli.arguments import DetachOption, parse_key_values
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.placement_options import require_policy, require_price
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_fields import merge_fields, parse_quantity
from iarnet.cli.task_run import IdempotencyKeyOption
from iarnet.cli.workload_options import parse_device_counts
from iarnet.errors import Conflict, InsufficientCapacity, InvalidInput
from iarnet.models.quantity import format_size, parse_duration
from iarnet.models.resources import MIB

_WAIT_S = 10

_Text = str | None
_Texts = list[str] | None
_AllocationArgument = Annotated[str, typer.Argument(metavar="ID", help="Allocation ID.", show_default=False)]


def list_allocations(
    ctx: typer.Context,
    ended: Annotated[bool, typer.Option("--all", help="Include the allocations that have ended.")] = False,
    limit: Annotated[int, typer.Option(metavar="N", help="The most allocations to list.", min=1, max=1000)] = 50,
) -> None:
    """List allocations, newest first."""
    session = get_session(ctx)
    found = session.client.get("allocations", ended=ended, limit=limit)
    if session.output.json or not found["allocations"]:
        return session.output.print_result(found, "No allocations.")
    rows = (
        (
            *(each["allocation_id"], each["name"] or "", colorize_status(each["status"])),
            *(each["node_name"], _format_resources(each), _format_time(each["expires_at"]), each["message"]),
        )
        for each in found["allocations"]
    )
    columns = ("id", "name", "status", "node", "resources", "expires", "reason")
    session.output.print_project_table(columns, rows, [each["project"] for each in found["allocations"]])
    return session.output.print_note("There are older ones. Raise --limit to list them.") if found["next"] else None


def show_allocation(ctx: typer.Context, allocation_id: _AllocationArgument) -> None:
    """Show an allocation's node, devices, expiry and members."""
    session = get_session(ctx)
    _print_allocation(session, session.client.get("allocations", _validate(allocation_id)))


def create_allocation(
    ctx: typer.Context,
    *,
    name: Annotated[_Text, typer.Option("--name", metavar="NAME", help="Name to show in listings.")] = None,
    cpu: Annotated[_Text, typer.Option(metavar="CORES", help="CPU cores, such as 0.5. Defaults to 1.")] = None,
    memory: Annotated[
        _Text, typer.Option("--memory", "-m", metavar="SIZE", help="Memory. Defaults to 256Mi.")
    ] = None,
    storage: Annotated[_Text, typer.Option(metavar="SIZE", help="Disk space. Defaults to none.")] = None,
    gpus: Annotated[_Text, typer.Option(metavar="N", help="Number of GPUs, or a share of one.")] = None,
    gpu_models: Annotated[
        _Texts, typer.Option("--gpu-model", metavar="MODEL", help="Accept only these GPU models. Repeatable.")
    ] = None,
    gpu_memory: Annotated[_Text, typer.Option(metavar="SIZE", help="The least memory of each GPU.")] = None,
    devices: Annotated[
        _Texts, typer.Option("--device", metavar="KIND=N", help="Devices of another kind. Repeatable.")
    ] = None,
    models: Annotated[
        _Texts,
        typer.Option("--prefer-model", metavar="NAME", help="Find an AI model and prefer its node. Repeatable."),
    ] = None,
    task_type: Annotated[_Text, typer.Option(metavar="TEXT", help="What the capacity is for.")] = None,
    priority: Annotated[int | None, typer.Option(metavar="N", help="Higher is served first. Defaults to 0.")] = None,
    preemptible: Annotated[
        bool | None,
        typer.Option("--preemptible/--no-preemptible", help="Let a higher priority take it. On by default."),
    ] = None,
    timeout: Annotated[_Text, typer.Option(metavar="DURATION", help="How long to wait. Defaults to 1m.")] = None,
    duration: Annotated[
        _Text, typer.Option("--ttl", metavar="DURATION", help="How long to hold it. Defaults to 1h.")
    ] = None,
    providers: Annotated[
        _Texts, typer.Option("--provider", metavar="ID", help="Use one of these providers. Repeatable.")
    ] = None,
    pool: Annotated[_Text, typer.Option(metavar="NAME", help="Use a provider of this pool.")] = None,
    group: Annotated[_Text, typer.Option(metavar="NAME", help="Use a member of this group, in its turn.")] = None,
    regions: Annotated[
        _Texts, typer.Option("--region", metavar="NAME", help="Use one of these regions. Repeatable.")
    ] = None,
    labels: Annotated[
        _Texts, typer.Option("--label", metavar="KEY=VALUE", help="Use a provider with this label. Repeatable.")
    ] = None,
    policy: Annotated[_Text, typer.Option(metavar="NAME", help="Placement policy. Defaults to the node's.")] = None,
    max_price: Annotated[float | None, typer.Option(metavar="PRICE", help="Most to pay per hour.")] = None,
    idempotency_key: IdempotencyKeyOption = None,
    detach: DetachOption = False,
) -> None:
    """Reserve capacity, and wait until it is held.

    Run tasks and claims in it with --allocation. Ctrl-C does not withdraw the request.
    """
    session = get_session(ctx)
    needs = {
        "cpu_cores": _parse_amount("cpu", cpu, "--cpu"),
        "memory_mb": _parse_amount("memory", memory, "--memory"),
        "storage_mb": _parse_amount("storage", storage, "--storage"),
        "gpus": _parse_amount("gpu", gpus, "--gpus") or None,
        "gpu_memory_mb": _parse_amount("memory", gpu_memory, "--gpu-memory"),
        "gpu_models": gpu_models,
        "devices": parse_device_counts(devices),
        "preferred_models": models,
    }
    placement = {
        "providers": providers,
        "pool": pool,
        "group": group,
        "regions": regions,
        "labels": parse_key_values(labels, "--label", example="disk=ssd"),
        "policy": None if policy is None else require_policy(policy, "--policy"),
        "max_price": None if max_price is None else require_price(max_price),
    }
    body = merge_fields(
        {"name": name, "task_type": task_type, "priority": priority},
        {
            "timeout_secs": _parse_seconds(timeout, "--timeout"),
            "duration_secs": _parse_seconds(duration, "--ttl"),
        },
        {"required_resources": needs, "placement": placement, "preemptible": preemptible},
    )
    allocation = session.client.with_idempotency_key(idempotency_key).post("allocations", body=body)
    _print_allocation(session, allocation if detach else _wait_until_active(session, allocation))


def renew_allocation(
    ctx: typer.Context,
    allocation_id: _AllocationArgument,
    duration: Annotated[
        _Text, typer.Option("--ttl", metavar="DURATION", help="Time from now. Defaults to the first duration.")
    ] = None,
) -> None:
    """Set a new expiry for an active allocation."""
    session, body = get_session(ctx), {"duration_secs": _parse_seconds(duration, "--ttl")}
    found = session.client.post("allocations", _validate(allocation_id), "renew", body=body)
    text = f"Allocation {allocation_id} expires at {_format_time(found['expires_at'])}. {found['message']}"
    session.output.print_result(found, to_single_line(text).strip())


def release_allocation(ctx: typer.Context, allocation_id: _AllocationArgument) -> None:
    """Give an allocation's capacity back.

    Tasks and claims that run in it continue, and those that wait for it fail.
    """
    session = get_session(ctx)
    found = session.client.post("allocations", _validate(allocation_id), "release")
    outcome = f"has ended as {found['status']}" if found["ended_at"] else "is being released"
    session.output.print_result(found, f"Allocation {allocation_id} {outcome}.")


def _validate(allocation_id: str) -> str:
    if re.fullmatch("[a-z0-9]{1,32}", allocation_id):
        return allocation_id
    hint = "List allocations with `iarnet providers allocations ls`."
    raise InvalidInput(f"Invalid allocation ID `{allocation_id}`.", where="ID", hint=hint)


def _parse_amount(name: str, text: str | None, option: str) -> float | None:
    """Return cores, GPUs, or MiB rounded up."""
    if text is None:
        return None
    ((field, amount),) = parse_quantity(name, text, option)["resources"].items()
    return float(amount / 1000) if field.endswith("millis") else math.ceil(amount / MIB)


def _parse_seconds(text: str | None, option: str) -> float | None:
    try:
        return None if text is None else parse_duration(text)
    except ValueError as error:
        raise InvalidInput(f"{option} {error}.", where=option, hint="Use a duration such as 90s or 2h.") from None


def _wait_until_active(session: CliSession, allocation: schemas.ResourceAllocation) -> schemas.ResourceAllocation:
    id, shown, wait_s = allocation["allocation_id"], "", 1
    while allocation["status"] == "pending":
        if allocation["message"] != shown and not session.output.json:
            shown = allocation["message"]
            session.output.print_note(to_single_line(f"Allocation {id}: {shown or 'Assigned.'}"))
        allocation = session.client.get("allocations", id, wait_s=wait_s)
        wait_s = _WAIT_S
    if error := allocation["error"]:
        raise InsufficientCapacity(error["message"], where=error["where"], hint=error["hint"])
    if allocation["status"] != "active":
        raise Conflict(f"Allocation {id} has ended as {allocation['status']}.", where=id, hint="Request a new one.")
    return allocation


def _print_allocation(session: CliSession, allocation: schemas.ResourceAllocation) -> None:
    facts = (f"{label + ':':<12}{to_single_line(text)}" for label, text in _list_facts(allocation) if text)
    session.output.print_result(allocation, "\n".join(facts))


def _list_facts(allocation: schemas.ResourceAllocation) -> Iterator[tuple[str, str]]:
    yield from (("ID", allocation["allocation_id"]), ("Name", allocation["name"] or ""))
    yield from (("Status", allocation["status"]), ("Reason", allocation["message"]))
    if error := allocation["error"]:
        yield from (("Error", f"{error['message']}  [{error['code']}]"), ("Hint", error["hint"]))
    yield from (("Node", allocation["node_name"]), ("Provider", allocation["provider_id"]))
    yield "Resources", _format_resources(allocation)
    yield "Devices", ", ".join(grant["device_id"] for grant in allocation["allocated_resources"]["devices"])
    if model := allocation["model"]:
        yield from (("Model", f"{model['name']} on {model['node']}"), ("Endpoint", model["endpoint"]))
    yield "Model", allocation["model_message"]
    yield from (("Task type", allocation["task_type"]), ("Priority", str(allocation["priority"])))
    yield "Members", ", ".join(allocation["members"])
    yield "Project", allocation["project"]
    yield "Requested", f"{_format_time(allocation['created_at'])} by {allocation['created_by']}"
    if allocation["requester_id"] != allocation["created_by"]:
        yield "On behalf of", allocation["requester_id"]
    yield (
        ("Ended", _format_time(ended))
        if (ended := allocation["ended_at"])
        else ("Expires", _format_time(allocation["expires_at"]))
    )


def _format_resources(allocation: schemas.ResourceAllocation) -> str:
    held = allocation["allocated_resources"]
    amounts = {
        "cpu": f"{held['cpu_cores']:g}",
        "memory": format_size(held["memory_mb"] * MIB),
        "storage": format_size(held["storage_mb"] * MIB),
        "gpu": f"{held['gpus']:g}",
    }
    return ", ".join(f"{kind} {amount}" for kind, amount in amounts.items() if amount != "0")


def _format_time(time: str | None) -> str:
    return datetime.fromisoformat(time).astimezone().strftime("%Y-%m-%d %H:%M:%S") if time else ""
