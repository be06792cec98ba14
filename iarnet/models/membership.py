"""A node's membership in a network, as the API and the CLI show it."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import StrictBoolean, Timestamp, Value
from iarnet.models.network import PeerStatus

NodeReference = Annotated[
    str, StringConstraints(pattern=r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"), Field(examples=["node-b"])
]
"""A node's name or ID."""

AccessListName = Literal["allow", "deny", "trust"]

_EXAMPLE_ID = "3390acb1-13b4-8e72-a9b2-6d6bc56c3f9d"


class MembershipProblem(Value):
    """Something that needs an operator. The fields are those of an error."""

    code: str
    message: str
    where: str = ""
    hint: str = ""


class MembershipStatus(Value):
    """This node's identity and membership.

    Attributes:
        role: `none` if the node is not a member of a network.
        network_id: The SHA-256 hash of the network's first CA certificate, or empty.
        recovery_public_key: The public half of the key that may rotate the CA, or empty.
        pending_rotation: Names of the members that are not known to have switched to the current CA.
        address: The peer address that other nodes dial; empty if the node only dials out.
        join_address: Where this admin node issues certificates, or empty.
        connected_peers: Names of the members to which a link is open.
        trust: Names and IDs of the members that may receive this node's secrets.
        revoked: IDs of the revoked nodes.
        revocation_version: Version of the revocation list. It grows with each revoked node, until a rotation.
    """

    node_id: str = Field(examples=[_EXAMPLE_ID])
    name: str
    role: Literal["none", "member", "admin"]
    network_id: str = ""
    recovery_public_key: str = ""
    ca_rotated_at: Timestamp | None = None
    pending_rotation: tuple[str, ...] = ()
    certificate_expires_at: Timestamp | None = None
    certificate_renews_at: Timestamp | None = None
    address: str = ""
    join_address: str = ""
    connected_peers: tuple[str, ...] = ()
    allow_remote_access: bool
    allow: tuple[str, ...]
    deny: tuple[str, ...]
    trust: tuple[str, ...] = ()
    revoked: tuple[str, ...] = ()
    revocation_version: int = 0
    problems: tuple[MembershipProblem, ...] = ()


class MembershipWithRecoveryKey(MembershipStatus):
    """A membership and its new recovery key. No node stores the key, so it is shown only once."""

    recovery_key: str = Field(repr=False)


class KeptMember(Value):
    """A node that stays a member when the CA is rotated. An admin node receives the new CA's key."""

    id: str = Field(max_length=36, examples=[_EXAMPLE_ID])
    name: NodeReference
    admin: StrictBoolean = False


class RotationCandidate(Value):
    """A node that a rotation of the CA can keep.

    Attributes:
        needs_confirmation: It is an admin node, or only the old CA vouches for it. Compare its ID before keeping it.
        lacks_recovery_key: When it was last seen, it did not trust the same recovery key as this node.
    """

    id: str = Field(examples=[_EXAMPLE_ID])
    name: str
    admin: bool
    status: PeerStatus | Literal["unknown"]
    needs_confirmation: bool
    lacks_recovery_key: bool


class JoinTokenInfo(Value):
    """A join token without its secret. `used_by` holds the names of the nodes that redeemed it."""

    id: str
    admin: bool
    uses: int
    used_by: tuple[str, ...]
    expires_at: Timestamp
    status: Literal["active", "used", "expired"]


class CreatedJoinToken(JoinTokenInfo):
    """A new join token. `token` is shown only once; it is redeemed at `join_address`."""

    token: str = Field(repr=False)
    join_address: str


class RevokedNode(Value):
    """The result of a revocation. `name` is empty if the node is unknown; `warnings` state what was not achieved."""

    id: str = Field(examples=[_EXAMPLE_ID])
    name: str
    revocation_version: int
    warnings: tuple[str, ...] = ()
