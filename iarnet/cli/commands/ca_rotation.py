"""The `network rotate-ca` command."""

import time
from collections.abc import Sequence
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import ConfirmationRequired, InvalidInput, NodeUnreachable

_SWITCH_TIMEOUT_S = 60.0
_POLL_INTERVAL_S = 0.25
_Node = schemas.RotationCandidate


def rotate_authority(
    ctx: typer.Context,
    keep: Annotated[
        list[str] | None,
        typer.Option(metavar="NODE", help="Keep an unconfirmed or revoked node. Add an unlisted one as NAME=ID."),
    ] = None,
    exclude: Annotated[list[str] | None, typer.Option(metavar="NODE", help="Revoke this node.")] = None,
    exclude_unconfirmed: Annotated[
        bool, typer.Option("--exclude-unconfirmed", help="Revoke the unconfirmed nodes that --keep does not name.")
    ] = False,
    new_key: Annotated[
        bool, typer.Option("--new-recovery-key", help="Replace a lost or missing recovery key instead.")
    ] = False,
    public_key: Annotated[
        str | None,
        typer.Option("--trust-recovery-key", metavar="PUBLIC_KEY", help="Trust another node's new key instead."),
    ] = None,
    yes: YesOption = False,
) -> None:
    """Replace the network's certificate authority.

    Run this on a node that you trust, after an admin node was lost or compromised. It lists the members to keep, and
    reads the recovery key from a prompt or from standard input. Applications keep running.
    """
    session = get_session(ctx)
    if sum((bool(keep or exclude or exclude_unconfirmed), new_key, public_key is not None)) > 1:
        ctx.fail("--new-recovery-key and --trust-recovery-key can be combined only with --yes.")
    if new_key:
        _create_recovery_key(session, yes=yes)
    elif public_key is not None:
        confirm_action(session, "Let the holder of this key decide who is a member?", yes=yes)
        status = session.client.put("network", "recovery-key", body={"public_key": public_key})
        session.output.print_result(status, f"{status['name']} now trusts the recovery key.")
    else:
        kept = _select_members(session, keep or (), exclude or (), exclude_unconfirmed=exclude_unconfirmed)
        question = f"Rotate the CA, with this node as an admin node and {len(kept)} other member(s)?"
        confirm_action(session, f"{question} All other nodes lose their membership.", yes=yes)
        _rotate(session, kept)


def describe_recovery_key(status: schemas.MembershipWithRecoveryKey) -> str:
    """Return the text that shows a new recovery key."""
    return (
        "Store this recovery key outside the nodes, for example in a password manager. It is shown only once, and "
        f"`iarnet network rotate-ca` needs it:\n\n  {status['recovery_key']}\n"
    )


def _create_recovery_key(session: CliSession, *, yes: bool) -> None:
    confirm_action(session, "Replace the recovery key? This needs a command on every other member.", yes=yes)
    status = session.client.post("network", "recovery-key")
    command = f"iarnet network rotate-ca --trust-recovery-key {status['recovery_public_key']}"
    text = f"{describe_recovery_key(status)}\nThe CA is unchanged. On every other member, run:\n\n  {command}"
    session.output.print_result(status, text)


def _select_members(
    session: CliSession, keep: Sequence[str], exclude: Sequence[str], *, exclude_unconfirmed: bool
) -> list[_Node]:
    """Show what happens to each known node, and return those to keep."""
    nodes = {node["id"]: node for node in session.client.get("network", "ca", "candidates")["candidates"]}
    for name, node_id in (text.split("=", 1) for text in keep if "=" in text):
        nodes[node_id] = {
            "id": node_id,
            "name": name,
            "admin": False,
            "status": "unknown",
            "needs_confirmation": False,
            "lacks_recovery_key": False,
        }
    kept = {_find_id(nodes, text.split("=", 1)[-1], "--keep") for text in keep}
    excluded = {_find_id(nodes, text, "--exclude") for text in exclude}
    if both := kept & excluded:
        raise InvalidInput(f"{min(both)} is both kept and excluded.", where="--keep", hint="Name it only once.")

    def decide(node: _Node) -> str:
        if node["id"] in kept:
            return "keep"
        if node["id"] in excluded or node["status"] == "revoked":
            return "exclude"
        if node["needs_confirmation"]:
            return "exclude" if exclude_unconfirmed else "unconfirmed"
        return "keep"

    if nodes and not session.output.json:
        rows = (
            (n["name"], n["id"], "admin" if n["admin"] else "member", colorize_status(n["status"]), decide(n))
            for n in nodes.values()
        )
        session.output.print_table(("NAME", "ID", "ROLE", "STATUS", "ACTION"), rows)
    if unconfirmed := [f"{node['name']} ({node['id']})" for node in nodes.values() if decide(node) == "unconfirmed"]:
        raise ConfirmationRequired(
            f"The old CA's key could have created or promoted these nodes: {', '.join(unconfirmed)}.",
            where="members",
            hint="Compare each ID and role with `iarnet network show` on that machine. Then pass --keep ID or "
            "--exclude ID for each, or --exclude-unconfirmed for the rest.",
        )
    return [node for node in nodes.values() if decide(node) == "keep"]


def _find_id(nodes: dict[str, _Node], text: str, option: str) -> str:
    found = [node_id for node_id, node in nodes.items() if text in (node_id, node["name"])]
    if len(found) != 1:
        hint = f"Pass one of these IDs: {', '.join(found)}." if found else f"Omit {option} to list the nodes."
        raise InvalidInput(f"{len(found) or 'No'} other nodes have the name or ID {text}.", where=option, hint=hint)
    return found[0]


def _rotate(session: CliSession, kept: Sequence[_Node]) -> None:
    members = [{key: node[key] for key in ("id", "name", "admin")} for node in kept]
    body = {"recovery_key": read_secret_value("Recovery key"), "members": members}
    status = session.client.post("network", "ca", "rotate", body=body)
    running = {node["name"] for node in kept if node["status"] == "alive"}
    deadline = time.monotonic() + _SWITCH_TIMEOUT_S
    while late := sorted(running.intersection(status["pending_rotation"])):
        if time.monotonic() > deadline:
            raise NodeUnreachable(
                f"The CA was rotated, but these running members have no new certificate yet: {', '.join(late)}.",
                where=status["join_address"],
                hint="They keep trying. Check that they reach this join address, and `iarnet network show` there.",
            )
        time.sleep(_POLL_INTERVAL_S)
        status = session.client.get("network")
    lines = ["Rotated the CA. Earlier join tokens are invalid. Back up the admin nodes again."]
    if pending := status["pending_rotation"]:
        lines.append(
            f"warning: These members trust the old CA until they reach an admin node: {', '.join(pending)}. If one "
            f"stays disconnected, run `iarnet network renew --from {status['join_address']}` on it."
        )
    if lacking := [node["name"] for node in kept if node["lacks_recovery_key"] and node["name"] in pending]:
        command = f"iarnet network rotate-ca --trust-recovery-key {status['recovery_public_key']}"
        lines.append(f"warning: First run `{command}` on {', '.join(lacking)}.")
    session.output.print_result(status, "\n".join(lines))
