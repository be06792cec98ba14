"""The `peers` commands. Everything that describes a peer was written by that peer, and is printed as plain text."""

import time
from typing import Annotated

import typer

from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.models.quantity import format_size

_WATCH_INTERVAL_S = 0.5
_COLUMNS = ("peer", "status", "role", "address", "location", "version", "providers", "load", "rtt", "skew")
_MEASUREMENTS = {_COLUMNS.index(name) for name in ("load", "rtt", "skew")}
_PeerArgument = Annotated[str, typer.Argument(metavar="PEER", help="Name, ID or address.", show_default=False)]


def list_peers(
    ctx: typer.Context,
    watch: Annotated[bool, typer.Option("--follow", "-f", help="Print the list again whenever it changes.")] = False,
) -> None:
    """List the other nodes that this node knows.

    SKEW is how far a node's clock is ahead of this one's.
    --json adds their IDs, capacity and time of last contact; with --follow, it prints one line per change.
    """
    session = get_session(ctx)
    if watch:
        return _watch_peers(session)
    found = session.client.get("peers")
    return session.output.print_json(found) if session.output.json else _print_peers(session, found)


def add_peer(
    ctx: typer.Context,
    address: Annotated[
        str, typer.Argument(metavar="HOST:PORT", help="Address of the node's peer service.", show_default=False)
    ],
) -> None:
    """Contact a node now, and again after every restart.

    This grants no trust: only `iarnet network join` makes a node a member.
    """
    session = get_session(ctx)
    peer = session.client.post("peers", body={"address": address})
    kind = "peer" if peer["verified"] else "unverified peer"
    session.output.print_result(peer, to_single_line(f"Added {kind} {peer['info']['name']}."))


def check_peer(ctx: typer.Context, peer: _PeerArgument) -> None:
    """Probe a node and show its response time and load.

    Exits with 1 if it does not answer.
    """
    session = get_session(ctx)
    health = session.client.get("peers", peer, "health")
    session.output.print_result(health, "\n".join(map(to_single_line, _format_health(health))))
    if not health["reachable"]:
        raise typer.Exit(EXIT_FAILED)


def remove_peer(ctx: typer.Context, peer: _PeerArgument) -> None:
    """Forget an added address, or a peer that is no longer running.

    This revokes nothing: the peer is listed again if it returns.
    """
    session = get_session(ctx)
    result = session.client.delete("peers", peer)
    text = f"Removed peer {peer}."
    if result["is_listed"]:
        text = f"Removed the address {', '.join(result['addresses'])}. The peer stays listed while it is running."
    session.output.print_result(result, text)


def _watch_peers(session: CliSession) -> None:
    """Print the list at every change. Only a terminal, which is redrawn, also shows changed measurements."""
    output, shown = session.output, None
    is_redrawn = output.live and output.out.is_terminal and not output.json
    while True:
        found = session.client.get("peers")
        rows = ([*_format_row(peer), peer["info"]["id"], peer["problem"]] for peer in found["peers"])
        state = [[cell for n, cell in enumerate(row) if is_redrawn or n not in _MEASUREMENTS] for row in rows]
        if state != shown:
            if output.json:
                output.print_json_line(found)
            else:
                if is_redrawn:
                    output.out.clear()
                _print_peers(session, found)
            shown = state
        time.sleep(_WATCH_INTERVAL_S)


def _print_peers(session: CliSession, found: schemas.PeerList) -> None:
    if not found["peers"]:
        hint = (
            "Create a network with `iarnet network create`, "
            "or contact a node with `iarnet network peers add HOST:PORT`."
        )
        return session.output.print_note(f"No peers. {hint}")
    rows = map(_format_row, found["peers"])
    session.output.print_table(_COLUMNS, ((name, colorize_status(status), *rest) for name, status, *rest in rows))
    for peer in found["peers"]:
        if peer["problem"]:
            session.output.print_text(to_single_line(f"{peer['info']['name']}: {peer['problem']}"), style="yellow")
    return session.output.print_note(found["hint"]) if found["hint"] else None


def _format_row(peer: schemas.Peer) -> list[str]:
    info, is_live = peer["info"], peer["status"] in ("alive", "suspect")
    cells = (
        info["name"],
        peer["status"],
        "unverified" if not peer["verified"] else "admin" if info["mode"] == "Master" else "member",
        info["address"] or "outbound only",
        f"{info['region']}/{info['datacenter']}",
        info["version"],
        str(len(info["providers"]) if is_live else 0) if info["allow_remote_access"] else "private",
        f"{info['load']['cpu']:.0%}" if is_live else "",
        f"{peer['rtt_s'] * 1000:.1f} ms" if is_live and peer["rtt_s"] is not None else "",
        f"{peer['clock_skew_s']:+} s" if is_live and peer["clock_skew_s"] is not None else "",
    )
    return [to_single_line(cell) for cell in cells]


def _format_health(health: schemas.PeerHealth) -> list[str]:
    if not health["reachable"]:
        hint = [f"  hint: {health['hint']}"] if health["hint"] else []
        return [f"{health['name']}: {health['status']}, unreachable: {health['problem']}", *hint]
    load = health["load"]
    return [
        f"{health['name']}: {health['status']}, answered in {health['response_time_ms']:.1f} ms",
        f"  load: {load['cpu']:.0%}, available memory: {format_size(load['available_memory_bytes'])}, "
        f"active allocations: {health['active_allocations']}",
    ]
