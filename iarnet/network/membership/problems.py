"""Conditions of a member that need an operator, as `iarnet network show` lists them."""

from datetime import datetime
from itertools import islice

from iarnet.errors import Conflict, IarnetError, InvalidConfig, MembershipRevoked, Unauthorized
from iarnet.network.membership.certificates import hash_authority
from iarnet.network.membership.credentials import REVOKED_HINT, Credentials, format_time
from iarnet.network.membership.member_directory import MemberDirectory
from iarnet.network.membership.tokens import parse_token

_MAX_PEER_PROBLEMS = 10


def list_member_problems(
    credentials: Credentials, directory: MemberDirectory, *, node_name: str, unused_token: str, now: datetime
) -> list[IarnetError]:
    """Return the problems of a member's certificate, peers and settings.

    `node_name` is the configured name, and `unused_token` is `network.join_token` unless the node joined with it.
    """
    member = credentials.member
    problems: list[IarnetError] = []
    if credentials.is_revoked(member.id):
        message = "This node's membership was revoked."
        problems.append(MembershipRevoked(message, where=member.name, hint=REVOKED_HINT))
    elif now > member.expires_at:
        message = f"This node's certificate expired at {format_time(member.expires_at)}."
        problems.append(Unauthorized(message, where="certificate", hint="Run `iarnet network renew`."))
    for name, problem in islice(directory.list_peer_problems().items(), _MAX_PEER_PROBLEMS):
        problems.append(Conflict(f"{name}: {problem}", where=name))
    if member.name != node_name:
        message = f"The network knows this node as {member.name}, not as {node_name}."
        hint = "To rename the node, leave and join again with a new token."
        problems.append(InvalidConfig(message, where="node_name", hint=hint))
    if unused_token and not _is_token_of(unused_token, credentials.authorities):
        message = "network.join_token is ignored: it is not a token of the network that this node belongs to."
        hint = "Remove the setting, or run `iarnet network leave` and `iarnet network join TOKEN`."
        problems.append(InvalidConfig(message, where="network.join_token", hint=hint))
    return problems


def _is_token_of(text: str, authorities: tuple[bytes, ...]) -> bool:
    try:
        return parse_token(text).authority_hash in map(hash_authority, authorities)
    except IarnetError:
        return False
