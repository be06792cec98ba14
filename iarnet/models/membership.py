"""A node's membership in a network, as the API and the CLI show it."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import Timestamp, Value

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
        network_id: The SHA-256 hash of the network's CA certificate, or empty.
        address: The peer address that other nodes dial; empty if the node only dials out.
        join_address: Where this admin node issues certificates, or empty.
        connected_peers: Names of the members to which a link is open.
        trust: Names and IDs of the members that may receive this node's secrets.
        revoked: IDs of the revoked nodes.
        revocation_version: Version of the revocation list. It grows with each revoked node.
    """

    node_id: str = Field(examples=[_EXAMPLE_ID])
    name: str
    role: Literal["none", "member", "admin"]
    network_id: str = ""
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
