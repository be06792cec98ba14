"""Routes that manage this node's membership in a network. Other nodes use the join listener instead."""

from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Annotated

from fastapi import Depends, Request
from pydantic import Field

from api.context import require_leader
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.views.departure import LeavePlan, load_leave_plan
from iarnet.errors import ConfirmationRequired, Conflict, NodeUnreachable, NotFound, StoreUnavailable
from iarnet.models.base import STRICT_NUMBER, StrictBoolean, Value
from iarnet.models.membership import (
    AccessListName,
    CreatedJoinToken,
    JoinTokenInfo,
    KeptMember,
    MembershipStatus,
    MembershipWithRecoveryKey,
    NodeReference,
    RevokedNode,
    RotationCandidate,
)
from iarnet.network.membership.rotation import derive_public_key, generate_recovery_key
from iarnet.network.membership.service import Membership

router = Router(prefix="/api/v1/network", tags=["network"])
_MANAGE = [require("network.manage", "node")]
_INVITE = [require("network.invite", "node")]
_READ = [require("network.read", "node")]
_NodeList = Annotated[list[NodeReference], Field(max_length=1000)]


class JoinBody(Value):
    """A join token, and the seconds to wait for a connection to a member."""

    token: str = Field(repr=False, examples=["iarnet1.3q2-7w"])
    timeout_s: Annotated[float, Field(gt=0, le=300), STRICT_NUMBER] = 15


class LeaveBody(Value):
    """`force` confirms leaving although no other admin node is running, and `strand_work` despite the leave plan."""

    force: StrictBoolean = Field(default=False, examples=[False])
    strand_work: StrictBoolean = False


class JoinTokenBody(Value):
    """How long a token is valid, for how many nodes, and whether they receive the key of the network's CA."""

    ttl_s: Annotated[int, Field(ge=1, le=365 * 86400, examples=[3600]), STRICT_NUMBER] = 3600
    uses: Annotated[int, Field(ge=1, le=10_000), STRICT_NUMBER] = 1
    admin: StrictBoolean = False


class JoinTokenList(Value):
    """The join tokens that this node issued, until a week after their expiry."""

    tokens: list[JoinTokenInfo]


class RevocationBody(Value):
    """The name or ID of the node to revoke."""

    node: NodeReference


class RenewalBody(Value):
    """The join address of an admin node to ask instead of the known ones."""

    address: str = Field(default="", max_length=300, examples=["node-a.example.com:50052"])


class RotationCandidateList(Value):
    """The other nodes that this node knows, including revoked ones."""

    candidates: list[RotationCandidate]


class CaRotationBody(Value):
    """The recovery key, which is not stored, and the members to keep besides this node."""

    recovery_key: str = Field(repr=False, examples=["iarnet-recovery.5f0c"])
    members: list[KeptMember] = Field(max_length=20_000)


class RecoveryKeyBody(Value):
    """The public half of a recovery key."""

    public_key: str = Field(pattern="^[0-9a-f]{64}$", examples=["3d40" * 16])


class AccessListBody(Value):
    """Names or IDs to add to a list and to remove from it."""

    add: _NodeList = []
    remove: _NodeList = []


class RemoteAccessBody(Value):
    """Whether other nodes may use this node's providers."""

    allow_remote_access: StrictBoolean = Field(examples=[True])


async def get_membership(context: ContextDep) -> Membership:
    """Return the node's membership. Raises as `require_leader`."""
    return require_leader(context.membership)


async def _save_changes(
    request: Request, membership: Annotated[Membership, Depends(get_membership)]
) -> AsyncIterator[Membership]:
    """Save a change in the store before the response, so that a takeover cannot undo it."""
    yield membership
    if request.method != "GET":
        await membership.save()


MembershipDep = Annotated[Membership, Depends(_save_changes, scope="function")]


@router.get(
    "",
    operation_id="getNetwork",
    summary="Get the membership",
    responses=error_responses(Conflict),
    dependencies=_READ,
)
async def get_network(membership: MembershipDep) -> MembershipStatus:
    """Return this node's ID, role, certificate, addresses, access lists and problems."""
    return membership.describe()


@router.post(
    "/init",
    operation_id="createNetwork",
    summary="Create a network",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def create_network(membership: MembershipDep, principal: PrincipalDep) -> MembershipWithRecoveryKey:
    """Create a certificate authority and a recovery key, and make this node the network's first admin node."""
    recovery_key = await membership.create_network(actor=principal.name)
    return MembershipWithRecoveryKey(**dict(membership.describe()), recovery_key=recovery_key)


@router.post(
    "/join",
    operation_id="joinNetwork",
    summary="Join a network",
    responses=error_responses(Conflict, NodeUnreachable),
    dependencies=_MANAGE,
)
async def join_network(body: JoinBody, membership: MembershipDep, principal: PrincipalDep) -> MembershipStatus:
    """Redeem a token and wait for a connection. If only the connection fails, the node stays a member."""
    await membership.join(body.token, timeout_s=body.timeout_s, actor=principal.name)
    return membership.describe()


@router.get(
    "/leave-plan",
    operation_id="planLeave",
    summary="List the work that leaving would strand",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def get_leave_plan(membership: MembershipDep, context: ContextDep) -> LeavePlan:
    """Return the instances and volumes that this node holds for other members, and those that they hold for it."""
    return await load_leave_plan(context, membership.name)


@router.post(
    "/leave",
    operation_id="leaveNetwork",
    summary="Leave the network",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def leave_network(
    body: LeaveBody, membership: MembershipDep, context: ContextDep, principal: PrincipalDep
) -> MembershipStatus:
    """Tell the other members, and delete the certificate and the CA's key. The node keeps its ID.

    Without `strand_work`, it fails with `ConfirmationRequired` unless the leave plan is empty.
    """
    if membership.credentials and not body.strand_work:
        plan = await load_leave_plan(context, membership.name)
        if work := (*plan.held, *plan.on_peers):
            hints = " ".join(dict.fromkeys(each.hint for each in work))
            raise ConfirmationRequired(
                " ".join(each.message for each in work),
                where=membership.name,
                hint=f"{hints} To leave it unmanaged instead, set `strand_work`.",
            )
    await membership.leave(force=body.force, actor=principal.name)
    return membership.describe()


@router.post(
    "/renew",
    operation_id="renewNodeCertificate",
    summary="Renew this node's certificate",
    responses=error_responses(Conflict, NodeUnreachable),
    dependencies=_MANAGE,
)
async def renew_certificate(
    membership: MembershipDep, principal: PrincipalDep, body: RenewalBody | None = None
) -> MembershipStatus:
    """Get a new certificate now, after catching up with a rotation of the CA. Nodes also do this by themselves."""
    await membership.renew(address=body.address if body else "", actor=principal.name)
    return membership.describe()


@router.post(
    "/tokens",
    operation_id="createJoinToken",
    summary="Create a join token",
    status_code=201,
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_INVITE,
)
async def create_token(body: JoinTokenBody, membership: MembershipDep, principal: PrincipalDep) -> CreatedJoinToken:
    """Create a token that is redeemed at this admin node. Only its hash is stored."""
    ttl = timedelta(seconds=body.ttl_s)
    return membership.create_token(ttl=ttl, uses=body.uses, admin=body.admin, actor=principal.name)


@router.get(
    "/tokens",
    operation_id="listJoinTokens",
    summary="List join tokens",
    responses=error_responses(Conflict),
    dependencies=_READ,
)
async def list_tokens(membership: MembershipDep) -> JoinTokenList:
    """Return the tokens that this admin node issued, without their secrets."""
    return JoinTokenList(tokens=membership.list_tokens())


@router.delete(
    "/tokens/{token_id}",
    operation_id="deleteJoinToken",
    summary="Delete a join token",
    status_code=204,
    responses=error_responses(NotFound, Conflict, StoreUnavailable),
    dependencies=_INVITE,
)
async def delete_token(token_id: str, membership: MembershipDep, principal: PrincipalDep) -> None:
    """Invalidate a token. Nodes that joined with it stay members."""
    membership.delete_token(token_id, actor=principal.name)


@router.post(
    "/revocations",
    operation_id="revokeNode",
    summary="Revoke a node",
    responses=error_responses(NotFound, Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def revoke_node(body: RevocationBody, membership: MembershipDep, principal: PrincipalDep) -> RevokedNode:
    """Exclude a node's key from the network permanently. Every member closes its connections to it."""
    return await membership.revoke(body.node, actor=principal.name)


@router.get(
    "/ca/candidates",
    operation_id="listCaRotationCandidates",
    summary="List the nodes that a rotation can keep",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_READ,
)
async def list_rotation_candidates(membership: MembershipDep, context: ContextDep) -> RotationCandidateList:
    """Return the other known nodes. Whoever holds the CA's key can add nodes to this list, so review it."""
    stored = await context.store.peers.list_peers(context.node)
    return RotationCandidateList(candidates=membership.list_rotation_candidates(stored))


@router.post(
    "/ca/rotate",
    operation_id="rotateNetworkCa",
    summary="Rotate the network's CA",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def rotate_authority(
    body: CaRotationBody, membership: MembershipDep, context: ContextDep, principal: PrincipalDep
) -> MembershipStatus:
    """Replace the CA, make this node an admin node, and revoke all nodes that are not listed."""
    stored = await context.store.peers.list_peers(context.node)
    await membership.rotate_authority(body.recovery_key, body.members, stored, actor=principal.name)
    return membership.describe()


# The status is not 201: such routes accept an idempotency key, which stores the response on the node.
@router.post(
    "/recovery-key",
    operation_id="createRecoveryKey",
    summary="Create a recovery key",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def create_recovery_key(membership: MembershipDep, principal: PrincipalDep) -> MembershipWithRecoveryKey:
    """Replace the recovery key on this node only. Every other member must then be told to trust it."""
    recovery_key = generate_recovery_key()
    await membership.trust_recovery_key(derive_public_key(recovery_key), actor=principal.name)
    return MembershipWithRecoveryKey(**dict(membership.describe()), recovery_key=recovery_key)


@router.put(
    "/recovery-key",
    operation_id="trustRecoveryKey",
    summary="Trust a recovery key",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def trust_recovery_key(
    body: RecoveryKeyBody, membership: MembershipDep, principal: PrincipalDep
) -> MembershipStatus:
    """Let this key, and no other, authorize rotations of the CA on this node."""
    await membership.trust_recovery_key(body.public_key, actor=principal.name)
    return membership.describe()


@router.patch(
    "/access-lists/{list_name}",
    operation_id="changeAccessList",
    summary="Change the allow, deny or trust list",
    responses=error_responses(NotFound, Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def change_access_list(
    list_name: AccessListName,
    body: AccessListBody,
    membership: MembershipDep,
    principal: PrincipalDep,
    context: ContextDep,
) -> MembershipStatus:
    """Change whom this node connects with or trusts with secrets. The change persists and overrides the settings."""
    remove, adoption = body.remove, context.adoption if list_name == "trust" else None
    if adoption:
        unlisted = adoption.select_inherited_trust(remove) - {*membership.describe().trust}
        remove = [node for node in remove if node not in unlisted]
    await membership.change_list(list_name, add=body.add, remove=remove, actor=principal.name)
    if adoption:
        await adoption.withdraw_trust(body.remove)
    return membership.describe()


@router.put(
    "/remote-access",
    operation_id="setRemoteAccess",
    summary="Turn remote access on or off",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=_MANAGE,
)
async def set_remote_access(
    body: RemoteAccessBody, membership: MembershipDep, principal: PrincipalDep
) -> MembershipStatus:
    """Offer this node's providers to other nodes, or withdraw them. The change persists and overrides the setting."""
    await membership.set_remote_access(body.allow_remote_access, actor=principal.name)
    return membership.describe()
