"""The `groups` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.command_groups import Command
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session

_GroupArgument = Annotated[str, typer.Argument(metavar="GROUP", help="A group's name or ID.", show_default=False)]


def list_groups(ctx: typer.Context) -> None:
    """List this node's groups and invitations."""
    session = get_session(ctx)
    found = session.client.get("groups")
    if session.output.json or not found["groups"]:
        session.output.print_result(found, "No groups. Create one with `iarnet network groups create NAME`.")
    else:
        session.output.print_table(("name", "id", "state", "members", "leader", "term"), map(_row, found["groups"]))


def show_group(ctx: typer.Context, group: _GroupArgument) -> None:
    """Show a group's members, leader and queue."""
    session = get_session(ctx)
    output, found = session.output, session.client.get("groups", group)
    if output.json:
        output.print_json(found)
        return
    output.print_text(f"Group {found['name']} ({found['id']}): {_count_members(found)} members, term {found['term']}")
    output.print_table(("member", "role", "status", "joined"), map(_member_row, found["members"]))
    if found["state"] == "invited":
        output.print_text(
            f"{found['invited_by']} has invited this node. Run `iarnet network groups join {found['id']}`."
        )
    elif not found["is_ordered"]:
        output.print_text("The leader has not sent its queue. After 30 s, work starts in this node's own order.")
    elif not found["queue"]:
        output.print_text("No work is waiting.")
    else:
        names = {member["node_id"]: member["name"] for member in found["members"]}
        rows = (
            (turn, names[e["node_id"]], e["task_id"], e["priority"], _format_time(e["submitted_at"]), e["waiting"])
            for turn, e in enumerate(found["queue"], 1)
        )
        output.print_table(("turn", "member", "next", "priority", "submitted", "waiting"), rows)


def create_group(
    ctx: typer.Context,
    name: Annotated[str, typer.Argument(metavar="NAME", help="The group's name.", show_default=False)],
    max_members: Annotated[
        int | None, typer.Option(metavar="N", help="The most members, up to 64. Defaults to 10.")
    ] = None,
) -> None:
    """Create a group with this node as its leader."""
    session = get_session(ctx)
    limit = {} if max_members is None else {"max_members": max_members}
    group = session.client.post("groups", body={"name": name, **limit})
    name = group["name"]
    session.output.print_result(
        group, f"Created group {name}. Add nodes with `iarnet network groups invite {name} NODE`."
    )


def invite_node(
    ctx: typer.Context,
    group: _GroupArgument,
    node: Annotated[str, typer.Argument(metavar="NODE", help="A peer's name or ID.", show_default=False)],
) -> None:
    """Invite a member of the network to a group."""
    session = get_session(ctx)
    session.client.post("groups", group, "invitations", body={"node": node})
    text = f"Invited {node}. Run `iarnet network groups join {group}` there within seven days."
    session.output.print_result({"group": group, "node": node, "invited": True}, text)


def join_group(ctx: typer.Context, group: _GroupArgument) -> None:
    """Accept an invitation to a group."""
    session = get_session(ctx)
    joined = session.client.put("groups", group, "membership", body=None)
    text = f"Joined group {joined['name']}: {_count_members(joined)} members, led by {joined['leader']}."
    session.output.print_result(joined, text)


def leave_group(ctx: typer.Context, group: _GroupArgument, yes: YesOption = False) -> None:
    """Leave a group, or decline an invitation.

    This node's work for the group is stopped, and the other members move theirs off this node.
    """
    session = get_session(ctx)
    found = session.client.get("groups", group)
    name, is_member = found["name"], found["state"] == "member"
    if is_member:
        confirm_action(session, f"Leave group {name} and stop this node's work for it?", yes=yes)
    session.client.delete("groups", found["id"], "membership")
    text = f"Left group {name}." if is_member else f"Declined the invitation to group {name}."
    session.output.print_result({"id": found["id"], "left": True}, text)


COMMANDS: dict[str, Command] = {
    "ls": list_groups,
    "show": show_group,
    "create": create_group,
    "invite": invite_node,
    "join": join_group,
    "leave": leave_group,
}


def _row(group: schemas.Group) -> tuple[object, ...]:
    state = f"invited by {group['invited_by']}" if group["state"] == "invited" else group["state"]
    return group["name"], group["id"], state, _count_members(group), group["leader"] or "none", group["term"]


def _member_row(member: schemas.GroupMember) -> tuple[str, ...]:
    name = f"{member['name']} (this node)" if member["is_this_node"] else member["name"]
    role = "leader" if member["is_leader"] else "member"
    return name, role, member["status"] or "unknown", _format_time(member["joined_at"])


def _count_members(group: schemas.Group) -> str:
    return f"{len(group['members'])} of {group['max_members']}"


def _format_time(timestamp: str) -> str:
    return f"{timestamp[:19].replace('T', ' ')} UTC"
