"""The `gpus` command."""

import typer

from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.models.quantity import format_milli_units, format_size

_COLUMNS = ("provider", "device", "kind", "model", "memory", "status", "busy", "free", "held by")
_NO_DEVICES = "No GPUs or other devices. If this machine has some, run `iarnet doctor`."


def list_gpus(ctx: typer.Context) -> None:
    """List the GPUs and other devices in the network."""
    session = get_session(ctx)
    found = session.client.get("gpus")
    if session.output.json or not (found["devices"] or found["counted"]):
        return session.output.print_result(found, _NO_DEVICES)
    rows = [*map(_format_device, found["devices"]), *map(_format_counted, found["counted"])]
    session.output.print_table(_COLUMNS, rows)
    for each in (each for each in found["devices"] if each["device"]["problem"]):
        problem = f"{each['provider_id']}: {each['device']['id']} is unhealthy. {each['device']['problem']}"
        session.output.print_note(to_single_line(problem))
    return None


def _format_device(status: schemas.DeviceStatus) -> tuple[object, ...]:
    device, is_active = status["device"], status["provider_status"] == "active"
    return (
        status["provider_id"],
        device["id"],
        device["kind"],
        device["model"] or "-",
        format_size(device["memory_bytes"]) if device["memory_bytes"] else "-",
        colorize_status(device["health"] if is_active else status["provider_status"]),
        "-" if device["utilization"] is None else f"{device['utilization']:.0%}",
        format_milli_units(status["free_millis"]) if status["is_lent"] else "not lent",
        to_single_line(_format_holders(status)),
    )


def _format_holders(status: schemas.DeviceStatus) -> str:
    shares = [(_name_holder(holder), holder["millis"]) for holder in status["holders"]]
    if (others := status["granted_millis"] - sum(millis for _, millis in shares)) > 0:
        shares.append(("others", others))
    return ", ".join(name if n == 1000 else f"{name} ({format_milli_units(n)})" for name, n in shares) or "-"


def _name_holder(holder: schemas.DeviceHolder) -> str:
    if holder["kind"] == "application":
        return f"{holder['id']}/{holder['name']}"
    return f"{holder['kind']} {holder['name' if holder['kind'] == 'peer' else 'id']}"


def _format_counted(gpus: schemas.CountedGpus) -> tuple[object, ...]:
    total, free = format_milli_units(gpus["total_millis"]), format_milli_units(gpus["free_millis"])
    status = colorize_status(gpus["provider_status"])
    return gpus["provider_id"], f"{total} in total", "gpu", "-", "-", status, "-", free, "-"
