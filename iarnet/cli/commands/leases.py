"""The `leases` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session

_COLUMNS = ("id", "application", "peer", "provider", "state", "instances", "memory", "volumes", "last contact")

_LeaseArgument = Annotated[
    str, typer.Argument(metavar="ID", help="A lease ID from `iarnet network leases ls`.", show_default=False)
]


def list_leases(ctx: typer.Context) -> None:
    """List the applications that other members run here."""
    session = get_session(ctx)
    found = session.client.get("leases")
    if session.output.json or not found["leases"]:
        session.output.print_result(found, "No leases. No other member runs an application on this node.")
    else:
        session.output.print_table(_COLUMNS, map(_row, found["leases"]))
        for lease in found["leases"]:
            for name, problem in lease["restart_problems"].items():
                session.output.print_note(f"{name} is not restarted. {problem}")


def evict_lease(ctx: typer.Context, lease_id: _LeaseArgument, yes: YesOption = False) -> None:
    """Remove another member's application from this node.

    Its volumes are kept, and it is refused until you readmit it.
    """
    session = get_session(ctx)
    confirm_action(session, f"Evict {lease_id} and remove its instances?", yes=yes)
    lease = session.client.put("leases", lease_id, "eviction", body=None)
    lines = [f"Evicted {lease['app']} of {lease['origin_name']}."]
    if not lease["is_cleaned_up"]:
        lines.append("Its instances are still being removed; see `iarnet network leases ls`.")
    if lease["volumes"]:
        lines.append(f"Its volumes are kept. Delete them with `iarnet network leases purge {lease_id}`.")
    session.output.print_result(lease, "\n".join(lines))


def readmit_lease(ctx: typer.Context, lease_id: _LeaseArgument) -> None:
    """Let an evicted application be deployed here again."""
    session = get_session(ctx)
    session.client.delete("leases", lease_id, "eviction")
    session.output.print_result({"id": lease_id, "readmitted": True}, f"Readmitted {lease_id}.")


def purge_lease(ctx: typer.Context, lease_id: _LeaseArgument, yes: YesOption = False) -> None:
    """Delete the volumes that an ended lease has left."""
    session = get_session(ctx)
    confirm_action(session, f"Delete the volumes of {lease_id} and their data?", yes=yes)
    session.client.delete("leases", lease_id, "volumes")
    session.output.print_result({"id": lease_id, "purged": True}, f"Deleted the volumes of {lease_id}.")


def _row(lease: schemas.PeerLeaseStatus) -> tuple[str, ...]:
    from iarnet.models.quantity import format_size, format_uptime

    volumes = "unknown" if lease["volumes"] is None else ", ".join(lease["volumes"]) or "none"
    return (
        *(lease["id"], lease["app"], lease["origin_name"], lease["scope"]["provider_id"], lease["state"]),
        *(str(len(lease["instances"])), format_size(lease["resources"]["memory_bytes"]), volumes),
        f"{format_uptime(lease['silent_s'])} ago",
    )
