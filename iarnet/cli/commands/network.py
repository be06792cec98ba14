"""The `network` commands: membership, join tokens, revocation and access lists."""

import re
from datetime import UTC, datetime
from enum import Enum
from typing import Annotated, Literal

import typer

from iarnet.cli.arguments import YesOption, confirm_action
from iarnet.cli.command_groups import Command, Group
from iarnet.cli.commands.ca_rotation import describe_recovery_key, rotate_authority
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Conflict, InvalidInput

_REGISTRATION_TIMEOUT_S = 45.0
_MAX_LISTED_NAMES = 10
_UNIT_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400}

_NodesArgument = Annotated[
    list[str], typer.Argument(metavar="NODE...", help="Node names or IDs.", show_default=False)
]


class _Switch(str, Enum):
    ON = "on"
    OFF = "off"


_ListName = Literal["allow", "deny", "trust"]


def create_network(ctx: typer.Context) -> None:
    """Create a network and print a join token.

    This node becomes the first admin node: it holds the key of the network's certificate authority (CA).
    The recovery key, which can replace the CA, is printed once.
    """
    session = get_session(ctx)
    status = session.client.post("network", "init")
    try:
        created = session.client.post("network", "tokens")
        token = created["token"]
        invitation = f"{_describe_token(created)}\n\n  iarnet network join {created['token']}\n"
        invitation += "\nCreate more tokens with `iarnet network tokens create`."
    except Conflict as error:
        token, invitation = None, f"{error.message} {error.hint}"
    session.output.print_result(
        status | {"token": token},
        f"Created a network with {status['name']} as its admin node.\n{describe_recovery_key(status)}\n{invitation}",
    )
    _print_problems(session, status)


def create_token(
    ctx: typer.Context,
    ttl: Annotated[
        str | None, typer.Option(metavar="DURATION", help="How long the token is valid. Defaults to 1h.")
    ] = None,
    uses: Annotated[int | None, typer.Option(metavar="N", help="How many nodes can join. Defaults to 1.")] = None,
    admin: Annotated[bool, typer.Option("--admin", help="Invite admin nodes, which receive the CA's key.")] = False,
) -> None:
    """Create a join token.

    Only the token goes to standard output. It is shown once, and is redeemed at this admin node.
    """
    session = get_session(ctx)
    body = {"ttl_s": None if ttl is None else _parse_seconds(ttl, "--ttl"), "uses": uses, "admin": admin}
    created = session.client.post("network", "tokens", body={k: v for k, v in body.items() if v is not None})
    if not session.output.json:
        session.output.print_note(f"{_describe_token(created)} `iarnet network join TOKEN`")
    session.output.print_result(created, created["token"])


def list_tokens(ctx: typer.Context) -> None:
    """List this node's join tokens."""
    _list_tokens(get_session(ctx))


def delete_token(
    ctx: typer.Context, id: Annotated[str, typer.Argument(metavar="ID", help="The token's ID.", show_default=False)]
) -> None:
    """Delete a join token."""
    session = get_session(ctx)
    session.client.delete("network", "tokens", id)
    session.output.print_result({"id": id, "removed": True}, f"Deleted join token {id}.")


def join_network(
    ctx: typer.Context,
    token: Annotated[str, typer.Argument(metavar="TOKEN", help="A join token, or - to read it from standard input.")],
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait for a connection.")] = "15s",
) -> None:
    """Join a network and wait for a connection."""
    session = get_session(ctx)
    timeout_s = _parse_seconds(timeout, "--timeout")
    body = {"token": read_secret_value() if token == "-" else token, "timeout_s": timeout_s}
    status = session.client.post("network", "join", body=body, within_s=timeout_s + _REGISTRATION_TIMEOUT_S)
    role = "an admin node" if status["role"] == "admin" else "a member"
    session.output.print_result(
        status, f"{status['name']} joined as {role}, and is connected to {_join_names(status['connected_peers'])}."
    )
    _print_problems(session, status)


def leave_network(
    ctx: typer.Context,
    yes: YesOption = False,
    force: Annotated[bool, typer.Option("--force", help="Leave even if no other admin node is running.")] = False,
) -> None:
    """Leave the network.

    The node keeps its ID and its applications. It needs a token to join again. The command first lists the instances
    and volumes that this node holds for other members, and those that they hold for it.
    """
    session = get_session(ctx)
    plan = session.client.get("network", "leave-plan")
    work = [*plan["held"], *plan["on_peers"]]
    for each in work:
        session.output.print_note(to_single_line(f"warning: {each['message']} {each['hint']}"), style="yellow")
    consequence = "Nothing manages this work afterward. " if work else ""
    confirm_action(session, f"Leave the network? {consequence}Joining again needs a token.", yes=yes)
    body = {"force": force, "strand_work": bool(work)}
    status = session.client.post("network", "leave", body=body)
    session.output.print_result(status | {"stranded": work}, f"{status['name']} left the network.")


def show_status(ctx: typer.Context) -> None:
    """Show this node's membership and its problems."""
    session = get_session(ctx)
    status = session.client.get("network")
    rows = {"Node": status["name"], "ID": status["node_id"]}
    if status["role"] == "none":
        rows["Role"] = "not a member; run `iarnet network create` or `iarnet network join TOKEN`"
    else:
        rows |= {"Role": status["role"], "Network": status["network_id"], "Certificate": _describe_expiry(status)}
        rows["Connected to"] = _join_names(status["connected_peers"])
        rows["Revoked nodes"] = _join_names(status["revoked"])
        rows["Recovery key"] = f"public key {key}" if (key := status["recovery_public_key"]) else "none"
        if rotated_at := status["ca_rotated_at"]:
            rows["CA rotated"] = f"{_format_time(rotated_at)}; pending on: {_join_names(status['pending_rotation'])}"
    rows["Peer address"] = status["address"] or "none; this node only dials out"
    if status["role"] == "admin":
        rows["Join address"] = status["join_address"] or "none"
    rows["Remote access"] = "on" if status["allow_remote_access"] else "off"
    rows |= {"Allow list": _describe_list(status, "allow"), "Deny list": _describe_list(status, "deny")}
    rows["Trust list"] = _describe_list(status, "trust")
    session.output.print_result(status, "\n".join(f"{label + ':':15}{value}" for label, value in rows.items()))
    _print_problems(session, status)


def renew_certificate(
    ctx: typer.Context,
    address: Annotated[
        str | None, typer.Option("--from", metavar="HOST:PORT", help="Ask the admin node with this join address.")
    ] = None,
) -> None:
    """Renew this node's certificate now.

    A node also does this by itself, halfway through the certificate's lifetime and after a rotation of the CA.
    """
    session = get_session(ctx)
    status = session.client.post("network", "renew", body={"address": address or ""})
    session.output.print_result(status, f"Renewed the certificate. It {_describe_expiry(status)}.")


def revoke_node(
    ctx: typer.Context,
    node: Annotated[str, typer.Argument(metavar="NODE", help="Node name or ID.", show_default=False)],
    yes: YesOption = False,
) -> None:
    """Exclude a node from the network permanently.

    Run this on an admin node. A revoked admin node still holds the CA's key until `iarnet network rotate-ca`.
    """
    session = get_session(ctx)
    confirm_action(session, f"Revoke {node}? This cannot be undone.", yes=yes)
    revoked = session.client.post("network", "revocations", body={"node": node})
    lines = [
        f"Revoked {revoked['name'] or 'node'} ({revoked['id']}).",
        *(f"warning: {w}" for w in revoked["warnings"]),
    ]
    session.output.print_result(revoked, "\n".join(lines))


def set_remote_access(
    ctx: typer.Context,
    state: Annotated[_Switch | None, typer.Argument(metavar="on|off", show_default=False)] = None,
) -> None:
    """Show or switch remote access to this node.

    Without remote access, the node offers no providers to other nodes, and admin nodes cannot read its applications.
    """
    session = get_session(ctx)
    if state is None:
        status = session.client.get("network")
    else:
        status = session.client.put("network", "remote-access", body={"allow_remote_access": state is _Switch.ON})
    session.output.print_result(status, f"Remote access is {'on' if status['allow_remote_access'] else 'off'}.")


def _build_list_commands(name: _ListName, summary: str) -> Group:
    def show(ctx: typer.Context) -> None:
        """Show the list."""
        _change_list(ctx, name, None, remove=False)

    def add(ctx: typer.Context, nodes: _NodesArgument) -> None:
        """Add nodes to the list."""
        _change_list(ctx, name, nodes, remove=False)

    def remove(ctx: typer.Context, nodes: _NodesArgument) -> None:
        """Remove nodes from the list."""
        _change_list(ctx, name, nodes, remove=True)

    return Group(summary, {"ls": show, "add": add, "rm": remove})


COMMANDS: dict[str, Command] = {
    "create": create_network,
    "tokens": Group("List and manage join tokens.", {"ls": list_tokens, "create": create_token, "rm": delete_token}),
    "join": join_network,
    "leave": leave_network,
    "show": show_status,
    "renew": renew_certificate,
    "revoke": revoke_node,
    "rotate-ca": rotate_authority,
    "allow": _build_list_commands(
        "allow",
        "Manage this node's allow list.\n\nUnless it is empty, this node connects only with the members on it.",
    ),
    "deny": _build_list_commands(
        "deny",
        "Manage this node's deny list.\n\nThis node refuses the members on it, even if they are on the allow list.",
    ),
    "trust": _build_list_commands(
        "trust",
        "Manage the members that are trusted with secrets and prompts.\n\n"
        "Components that use secrets run only on these members, and requests for AI models go only to them. Their "
        "operators can read both. The "
        "administrators of an admin node on this list can also change this node's applications.",
    ),
    "remote-access": set_remote_access,
}


def _list_tokens(session: CliSession) -> None:
    found = session.client.get("network", "tokens")
    if session.output.json or not found["tokens"]:
        session.output.print_result(found, "No join tokens. Create one with `iarnet network tokens create`.")
        return
    session.output.print_table(
        ("ID", "STATUS", "ROLE", "USES", "EXPIRES", "USED BY"),
        (
            (
                token["id"],
                colorize_status(token["status"]),
                "admin" if token["admin"] else "member",
                f"{len(token['used_by'])}/{token['uses']}",
                _format_time(token["expires_at"]),
                _join_names(token["used_by"]),
            )
            for token in found["tokens"]
        ),
    )


def _change_list(ctx: typer.Context, name: _ListName, nodes: list[str] | None, *, remove: bool) -> None:
    session = get_session(ctx)
    if nodes:
        status = session.client.patch("network", "access-lists", name, body={"remove" if remove else "add": nodes})
    else:
        status = session.client.get("network")
    note = "\nThe list takes effect when this node becomes a member." if status["role"] == "none" else ""
    session.output.print_result(status, f"{name.capitalize()} list: {_describe_list(status, name)}{note}")


def _parse_seconds(text: str, option: str) -> int:
    match = re.fullmatch(r"([1-9][0-9]{0,8})([smhd])", text)
    if not match:
        hint = "Use a whole number and a unit, such as 30s, 15m, 12h or 7d."
        raise InvalidInput(f"{text!r} is not a valid duration.", where=option, hint=hint)
    return int(match[1]) * _UNIT_SECONDS[match[2]]


def _describe_token(token: schemas.CreatedJoinToken) -> str:
    nodes = f"{token['uses']} {'admin ' if token['admin'] else ''}node{'s' if token['uses'] > 1 else ''}"
    return (
        f"Join token {token['id']} admits {nodes} until {_format_time(token['expires_at'])}. On a node that can "
        f"reach {token['join_address']}, run:"
    )


def _describe_expiry(status: schemas.MembershipStatus) -> str:
    expiry, renewal = status["certificate_expires_at"], status["certificate_renews_at"]
    return f"expires {_format_time(expiry)}; renewal is due {_format_time(renewal)}" if expiry and renewal else "none"


def _describe_list(status: schemas.MembershipStatus, name: _ListName) -> str:
    return ", ".join(status[name]) or ("empty; all members are allowed" if name == "allow" else "empty")


def _join_names(names: list[str]) -> str:
    rest = len(names) - _MAX_LISTED_NAMES
    return (", ".join(names[:_MAX_LISTED_NAMES]) or "none") + (f" and {rest} more" if rest > 0 else "")


def _format_time(text: str) -> str:
    return f"{datetime.fromisoformat(text).astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"


def _print_problems(session: CliSession, status: schemas.MembershipStatus) -> None:
    for problem in () if session.output.json else status["problems"]:
        session.output.print_text(f"problem: {problem['message']}  [{problem['code']}]", style="yellow")
        if problem["hint"]:
            session.output.print_text(f"  hint:  {problem['hint']}")
