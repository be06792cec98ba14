"""The `node upgrade` command."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.commands.install import WAIT_STEP, PackageOption, reject_node_selection
from iarnet.cli.install.package import NodePackage, read_package
from iarnet.cli.install.plan import decode_output, find_release
from iarnet.cli.install.upgrade_plan import (
    OTHER_INSTALLATIONS,
    InstalledNode,
    describe_node,
    require_upgradable,
    select_members,
)
from iarnet.cli.output import to_single_line
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Conflict, IarnetError, NodeUnreachable, UpgradeFailed
from iarnet.runtime.ssh_server import SshServer, read_release_switch

_STEPS = WAIT_STEP | {
    "packages": "Install system packages",
    "release": "Install the new release",
    "switch": "Stop the node, take a snapshot, and try the new release",
    "service": "Start the node",
    "network": "Wait until it is back in its network",
}
_UNKNOWN = "unknown"
_JOURNAL = "`journalctl -u iarnet@iarnet` on the server"


@dataclass
class _Target:
    """A node to upgrade, and the `version` that it has now. Without `node`, `problem` says why it is left out."""

    name: str
    version: str
    destination: str = ""
    server: SshServer | None = None
    node: InstalledNode | None = None
    problem: str = ""


def upgrade_nodes(
    ctx: typer.Context,
    destinations: Annotated[
        list[str] | None,
        typer.Argument(metavar="USER@HOST...", help="Servers, in order. Defaults to the selected node's network."),
    ] = None,
    package: PackageOption = None,
    backed_up: Annotated[
        bool, typer.Option("--backed-up", help="Confirm that you can restore a node's PostgreSQL database.")
    ] = False,
    yes: YesOption = False,
) -> None:
    """Upgrade installed nodes over SSH, one at a time.

    Each node is backed up, and goes back to its version if the new one fails its checks. Applications keep serving.
    It shows its plan first, and stops at the first failure. Repeat it to continue.
    """
    session, wheel = get_session(ctx), read_package(package)
    if destinations:
        reject_node_selection(session, "without USER@HOST")
        targets = [_inspect_server(each) for each in dict.fromkeys(destinations)]
    else:
        targets = _inspect_network(session)
    pending = [each for each in targets if each.node and each.version != wheel.release]
    for node in filter(None, (each.node for each in targets)):
        if node.release == wheel.release:
            _require_working(node, is_continuing=bool(pending))
        else:
            require_upgradable(node, wheel, is_backed_up=backed_up)
    lines = (f"  - {each.name}: {_describe_plan(each, wheel)}" for each in targets)
    session.output.print_note("\n".join([f"Plan for {wheel.path}:", *map(to_single_line, lines)]))
    if pending:
        confirm_action(session, "Continue?", yes=yes)
    with session.context_file.edit() as contexts:
        contexts.servers |= {each.node.id: each.destination for each in targets if each.node and each.node.id}
    try:
        for target in pending:
            _upgrade(session, target, wheel)
    finally:
        _print_versions(session, targets, wheel)
    if left_out := [each for each in targets if each.problem]:
        raise UpgradeFailed(
            f"{len(left_out)} of {len(targets)} nodes were left out.",
            where=", ".join(each.name for each in left_out),
            hint=f"Run `iarnet node upgrade USER@HOST` for each of them. {OTHER_INSTALLATIONS}",
            log=tuple(f"{each.name}: {each.problem}" for each in left_out),
        )


def _inspect_server(destination: str) -> _Target:
    server = SshServer(destination)
    node = describe_node(server.run("inspect-node"), destination)
    return _Target(node.name, node.release, destination, server, node)


def _inspect_network(session: CliSession) -> list[_Target]:
    """Return the members, and last the selected node, whose open changes then need no further restart."""
    try:
        own, peers = session.client.get("node"), session.client.get("peers")["peers"]
    except NodeUnreachable as error:
        error.hint = "Try again when it is running, or name the servers: `iarnet node upgrade USER@HOST`."
        raise
    if own["processes"] and len(own["processes"]["items"]) > 1:
        hint = f"Name their servers, followers first: `iarnet node upgrade USER@HOST...`. {OTHER_INSTALLATIONS}"
        raise Conflict(f"{own['node']} has several processes.", where=own["node"], hint=hint)
    known = session.context_file.read().servers
    nodes = [(peer["info"]["id"], peer["info"]["name"], peer["info"]["version"]) for peer in select_members(peers)]
    nodes.append((own["id"], own["node"], own["version"]))
    return [_inspect_member(id, _Target(name, version, known.get(id, ""))) for id, name, version in nodes]


def _inspect_member(id: str, member: _Target) -> _Target:
    if not member.destination:
        member.problem = "Its SSH destination is not known on this machine."
        return member
    try:
        found = _inspect_server(member.destination)
    except IarnetError as error:
        member.problem = f"{member.destination}: {error.message} {error.hint}"
        return member
    if found.node and found.node.id in ("", id):
        return found
    member.problem = f"{member.destination} now has another node."
    return member


def _require_working(node: InstalledNode, *, is_continuing: bool) -> None:
    """Keep a repeated command from spreading a release that has failed on an earlier node."""
    is_isolated = node.members and all(member["status"] != "alive" for member in node.members)
    if not node.id or (is_isolated and is_continuing):
        state = "reaches no other member" if node.id else "is not running"
        hint = f"See {_JOURNAL}, and docs/how-to/upgrade.md. No other node was upgraded."
        raise UpgradeFailed(f"{node.name} already has {node.release}, but {state}.", where=node.name, hint=hint)


def _describe_plan(target: _Target, wheel: NodePackage) -> str:
    if not target.node:
        return f"leave out, at {target.version}. {target.problem}"
    if target.version == wheel.release:
        return f"already has {wheel.release}"
    note = "; PostgreSQL is not backed up" if target.node.shares_store else ""
    return f"{target.version} -> {wheel.release}, through {target.destination}{note}"


def _upgrade(session: CliSession, target: _Target, wheel: NodePackage) -> None:
    """Upgrade one node, and update `target`. Raises `UpgradeFailed`, or the errors of `SshServer.run`."""
    assert target.server
    assert target.node
    files = wheel.files | {"release": wheel.release.encode(), "store": target.node.store_file.encode()}

    def show_step(name: str) -> None:
        session.output.print_note(to_single_line(f"==> {target.name}: {_STEPS[name]}"))
        if name in ("wait", "switch"):
            target.version = _UNKNOWN

    try:
        reports = target.server.run("upgrade", files | read_release_switch(), show_step)
    except (NodeUnreachable, KeyboardInterrupt) as interruption:
        target.version = _UNKNOWN  # the server may go on
        if isinstance(interruption, KeyboardInterrupt):
            note = f"{target.name} settles on one version by itself. Run the same command again to see which."
            session.output.print_note(to_single_line(note), "yellow")
        raise
    target.version = find_release(reports)
    if error := _explain_failure(target, reports, is_committed=target.version == wheel.release):
        raise error


def _explain_failure(target: _Target, reports: dict[str, str], *, is_committed: bool) -> UpgradeFailed | None:
    name, version, is_running = target.name, target.version, "journal" not in reports
    has_postgresql = target.node is not None and target.node.shares_store
    if is_committed and is_running:
        if not reports["missing"]:
            return None
        message = f"{name} runs {version}, but no longer reaches {reports['missing']}."
        hint = f"See `iarnet network peers ls` and {_JOURNAL}. Then run the same command again."
    elif is_committed:
        message = f"{name} has {version}, which passed its trial but does not start. It was not rolled back."
        hint = "Correct the cause below, or upgrade to a corrected build. To go back, see docs/how-to/upgrade.md."
    elif is_running:
        message = f"The upgrade of {name} was rolled back. It runs {version} again."
        message += " PostgreSQL keeps what a migration has added." if has_postgresql else ""
        hint = "Correct the cause below, and run the command again."
    else:
        message = f"The upgrade of {name} was rolled back, but {version} does not start."
        remedy = "If its schema is too new, restore PostgreSQL from your backup" if has_postgresql else "Correct that"
        hint = f"See {_JOURNAL}. {remedy}, and run `systemctl restart iarnet@iarnet` there."
    log = (decode_output(reports, "problem") + decode_output(reports, "journal")).strip().splitlines()
    return UpgradeFailed(message, where=target.destination, hint=hint, log=tuple(log))


def _print_versions(session: CliSession, targets: Sequence[_Target], wheel: NodePackage) -> None:
    nodes = [
        {
            "node": t.name,
            "version": t.version,
            "destination": t.destination,
            "is_upgraded": t.version == wheel.release,
        }
        for t in targets
    ]
    if session.output.json:
        session.output.print_json({"release": wheel.release, "nodes": nodes})
    else:
        rows = ([*map(to_single_line, (each.name, each.version, each.destination))] for each in targets)
        session.output.print_table(("node", "version", "server"), rows)
