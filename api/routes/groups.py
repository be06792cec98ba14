"""Routes that create, list, join and leave groups of nodes, and invite others to them."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated

from fastapi import Depends, Response
from pydantic import Field

from api.context import require_leader
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.schemas.requests import NameOrTitle
from api.views import peers
from iarnet.errors import Conflict, Forbidden, NodeUnreachable, NotFound, Unauthorized
from iarnet.federation.groups.service import GroupService
from iarnet.models.base import PlainText, Value
from iarnet.models.group import DEFAULT_GROUP_MEMBERS, Group, GroupMember, GroupName, MemberLimit

router = Router(prefix="/api/v1/groups", tags=["groups"])

_READ = [require("group.read", "group")]
_MANAGE = [require("group.manage", "group")]


class GroupList(Value):
    """List of groups."""

    groups: list[Group]


class GroupMemberList(Value):
    """List of a group's members, the most senior first."""

    members: list[GroupMember]


class CreateGroupBody(Value):
    """A new group. Neither field can be changed later."""

    name: NameOrTitle
    max_members: Annotated[MemberLimit, Field(examples=[4])] = DEFAULT_GROUP_MEMBERS


class GroupInvitationBody(Value):
    """The ID or name of the member of the network to invite."""

    node: Annotated[PlainText, Field(examples=["node2"])]


async def _get_groups(context: ContextDep) -> GroupService:
    return require_leader(context.groups)


_GroupsDep = Annotated[GroupService, Depends(_get_groups)]


@router.get(
    "", operation_id="listGroups", summary="List groups", responses=error_responses(Conflict), dependencies=_READ
)
async def list_groups(groups: _GroupsDep) -> GroupList:
    """Return the groups that this node has joined or is invited to, ordered by name."""
    return GroupList(groups=groups.list_groups())


@router.post(
    "",
    operation_id="createGroup",
    summary="Create a group",
    status_code=201,
    responses=error_responses(Conflict),
    dependencies=_MANAGE,
)
async def create_group(body: CreateGroupBody, groups: _GroupsDep, response: Response) -> Group:
    """Create a group with this node as its first member and leader. The node must be a member of a network."""
    with _report_refusals():
        group = await groups.create(body.name, body.max_members)
    response.headers["Location"] = f"/api/v1/groups/{group.id}"
    return group


@router.get(
    "/{group}",
    operation_id="getGroup",
    summary="Get a group",
    responses=error_responses(NotFound, Conflict),
    dependencies=_READ,
)
async def get_group(group: GroupName, groups: _GroupsDep) -> Group:
    """Return a group by its ID or name, with its members, its leader and its queue."""
    return groups.get(group)


@router.get(
    "/{group}/members",
    operation_id="listGroupMembers",
    summary="List the members of a group",
    responses=error_responses(NotFound, Conflict),
    dependencies=_READ,
)
async def list_group_members(group: GroupName, groups: _GroupsDep) -> GroupMemberList:
    """Return the members in the order in which they succeed a failed leader."""
    return GroupMemberList(members=list(groups.get(group).members))


@router.post(
    "/{group}/invitations",
    operation_id="inviteToGroup",
    summary="Invite a node to a group",
    status_code=204,
    responses=error_responses(NotFound, Conflict, NodeUnreachable),
    dependencies=_MANAGE,
)
async def invite_to_group(
    group: GroupName, body: GroupInvitationBody, groups: _GroupsDep, context: ContextDep
) -> None:
    """Send an invitation to a running member of the network. It lasts seven days, and reserves no seat."""
    members = [node for node in await peers.list_nodes(context) if node.verified and node.status != "revoked"]
    with _report_refusals():
        await groups.invite(groups.get(group).id, peers.find_peer(members, body.node).info)


@router.put(
    "/{group}/membership",
    operation_id="joinGroup",
    summary="Join a group",
    responses=error_responses(NotFound, Conflict, NodeUnreachable),
    dependencies=_MANAGE,
)
async def join_group(group: GroupName, groups: _GroupsDep) -> Group:
    """Accept an invitation. The group's leader must be reachable, and refuses the node if the group is full."""
    with _report_refusals():
        return await groups.join(group)


@router.delete(
    "/{group}/membership",
    operation_id="leaveGroup",
    summary="Leave a group",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def leave_group(group: GroupName, groups: _GroupsDep) -> None:
    """Leave a group, or decline an invitation.

    This node's work for the group is stopped. The other members move their work for it off this node's providers.
    """
    await groups.leave(group)


@contextmanager
def _report_refusals() -> Iterator[None]:
    """Report a refusal between nodes as a conflict. The statuses 401 and 403 would blame the caller's token."""
    try:
        yield
    except (Unauthorized, Forbidden) as error:
        raise Conflict(error.message, where=error.where, hint=error.hint) from error
