"""The state of a replicated resource, as the `status` command of its members prints it."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import ComponentName, Value

MemberRole = Literal["primary", "replica", "unknown"]
MemberState = Literal["running", "starting", "cloning", "joining", "unreachable"]


class MemberStatus(Value):
    """One member of a replicated resource.

    Attributes:
        role: `primary` for the member that holds the leader lock. It is `unknown` while no server runs.
        state: `running` if its server accepts connections, `cloning` while it copies the primary, `joining` until it
            has a vote, and `unreachable` if the member that reports got no answer from it.
        lag_bytes: How much of the primary's write-ahead log it has not stored yet. None if that is unknown.
        is_synchronous: Whether the primary waits for it before it acknowledges a commit.
        is_current: Whether it is the primary, or a voting replica that streams from the primary and has caught up.
    """

    name: ComponentName
    role: MemberRole = "unknown"
    state: MemberState = "unreachable"
    lag_bytes: int | None = Field(default=None, ge=0)
    timeline: int | None = None
    is_synchronous: bool = False
    is_current: bool = False


class ReplicationStatus(Value):
    """A replicated resource as one of its members sees it. A member that is cut off reports no quorum.

    Attributes:
        has_quorum: Whether the member that reports reaches a majority that can elect a primary.
        reason: A sentence that says why writes are refused. It is empty if they are accepted.
    """

    members: tuple[MemberStatus, ...]
    has_quorum: bool
    accepts_writes: bool
    reason: str = ""

    @property
    def primary(self) -> MemberStatus | None:
        """The primary, if there is one."""
        return next((member for member in self.members if member.role == "primary"), None)
