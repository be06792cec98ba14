"""The `node` commands: the node's host and its own log."""

from typing import Annotated, Literal

import typer
from rich.text import Text

from iarnet.cli.arguments import FollowOption
from iarnet.cli.commands.usage import format_bytes
from iarnet.cli.output import replace_control_characters, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session

_LEVEL_STYLES = {"debug": "dim", "info": "green", "warning": "yellow", "error": "bold red"}

_LevelOption = Annotated[
    Literal["debug", "info", "warning", "error"] | None,
    typer.Option("--level", metavar="LEVEL", help="Lowest level to show: debug, info, warning or error."),
]
_SearchOption = Annotated[
    str | None, typer.Option(metavar="TEXT", help="Show only entries that contain this text, in any case.")
]
_TailOption = Annotated[
    int, typer.Option("--tail", "-n", metavar="N", help="Recent entries to show.", min=0, max=5000)
]


def show_node_info(ctx: typer.Context) -> None:
    """Show the node's identity and its host's hardware."""
    session = get_session(ctx)
    node, host = session.client.get("node"), session.client.get("host")
    if session.output.json:
        return session.output.print_json({"node": node, "host": host})
    cpu, memory = host["cpu"], host["memory"]
    facts = {
        "name": node["node"],
        "id": node["id"],
        "region": node["region"],
        "datacenter": node["datacenter"],
        "version": node["version"],
        "hostname": host["hostname"],
        "system": f"{host['os']}, kernel {host['kernel']}, {host['architecture']}",
        "booted": host["booted_at"],
        "cpu": cpu and f"{cpu['cores']} x {cpu['model'] or 'core'}",
        "memory": memory and f"{format_bytes(memory['total_bytes'])}, swap {format_bytes(memory['swap_bytes'])}",
    }
    session.output.print_text("\n".join(f"{name:<12}{value}" for name, value in facts.items() if value))
    if host["disks"]:
        session.output.out.print()
        session.output.print_table(("mount", "device", "type", "size", "used"), map(_format_disk, host["disks"]))
    if interfaces := host["network_interfaces"]:
        session.output.out.print()
        session.output.print_table(("interface", "state", "mac", "addresses"), map(_format_interface, interfaces))
    return None


def show_node_logs(
    ctx: typer.Context,
    follow: FollowOption = False,
    tail: _TailOption = 200,
    level: _LevelOption = None,
    search: _SearchOption = None,
    requests: Annotated[bool, typer.Option("--requests", help="Include the API's access log.")] = False,
) -> None:
    """Show the node's own log since it started.

    With --json, print one JSON object per line.
    """
    session = get_session(ctx)
    query = {"tail": tail, "level": level, "search": search, "requests": requests}
    entries = (
        (event["data"] for event in session.client.follow("node", "logs", follow=True, **query))
        if follow
        else session.client.get("node", "logs", **query)["entries"]
    )
    for entry in entries:
        if session.output.json:
            session.output.print_json_line(entry)
        else:
            session.output.out.print(_format_entry(entry))


def _format_disk(disk: schemas.HostDisk) -> tuple[str, ...]:
    used = f"{format_bytes(disk['used_bytes'])} ({disk['percent']:.0f}%)"
    return disk["path"], disk["device"], disk["file_system"], format_bytes(disk["total_bytes"]), used


def _format_interface(interface: schemas.HostInterface) -> tuple[str, ...]:
    state = "up" if interface["is_up"] else "down"
    return interface["name"], state, interface["mac_address"], ", ".join(interface["addresses"])


def _format_entry(entry: schemas.NodeLogEntry) -> Text:
    """Format an entry as one line. A traceback follows it, indented so that it cannot pass for an entry."""
    fields = dict(entry["fields"])
    traceback = fields.pop("exception", "")
    return Text.assemble(
        (f"{entry['time'][:19]}Z ", "dim"),
        (f"{entry['level']:<8}", _LEVEL_STYLES[entry["level"]]),
        to_single_line(entry["message"]),
        (to_single_line("".join(f"  {key}={value}" for key, value in fields.items())), "dim"),
        *(f"\n    {replace_control_characters(line)}" for line in traceback.splitlines()),
    )
