"""The state of a replicated resource, as the `status` command of its members prints it."""

from datetime import datetime, timedelta
from typing import Literal, Self

from pydantic import Field

from iarnet.models.base import ComponentName, Timestamp, Value

MemberRole = Literal["primary", "replica", "unknown"]
MemberState = Literal["running", "starting", "cloning", "joining", "unreachable"]

_STALE_AFTER = timedelta(seconds=60)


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


class MemberReport(MemberStatus):
    """A member, and the provider that runs it. `provider_id` is empty while it has no instance."""

    provider_id: str = ""


class ReplicationReport(Value):
    """The latest status that the node has read from the members of a replicated resource.

    Attributes:
        reason: Why writes are refused. It is empty if they are accepted.
        is_stale: The last check was more than a minute ago, so the other fields may be outdated.
    """

    members: tuple[MemberReport, ...]
    has_quorum: bool
    accepts_writes: bool
    reason: str = ""
    checked_at: Timestamp
    is_stale: bool = False

    @property
    def missing(self) -> list[MemberReport]:
        """The members whose server does not accept connections."""
        return [member for member in self.members if member.state != "running"]

    def mark_if_stale(self, now: datetime) -> Self:
        """Return the report with `is_stale` set for the given time."""
        return self.model_copy(update={"is_stale": now - self.checked_at > _STALE_AFTER})

    def describe_problem(self) -> str:
        """Return a sentence that says what is wrong or unknown, or "" if all members run and writes are accepted."""
        if self.is_stale:
            return f"Its members have not been checked since {self.checked_at:%Y-%m-%d %H:%M:%S} UTC."
        if not self.accepts_writes:
            return f"It refuses writes. {self.reason}".strip()
        states = ", ".join(f"{member.name} is {member.state}" for member in self.missing)
        return f"It accepts writes, but {states}." if states else ""
