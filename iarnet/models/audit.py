"""Records of the audit log, its checkpoints, and the result of verifying it."""

from datetime import datetime
from typing import Annotated, Literal

from pydantic import AwareDatetime, Field

from iarnet.models.base import STRICT_NUMBER, Value

AuditOutcome = Literal["succeeded", "failed", "denied", "unknown"]
"""`denied` is for a missing credential, a missing permission or a rate limit.

`unknown` is for a request that was authorized, but whose result was not recorded in time. It may have had its effect.
"""

INITIAL_HASH = "0" * 64
"""The `previous_hash` of the first record."""

MAX_SEQUENCE = 2**53 - 1
_HASH_EXAMPLE = "5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef"


class AuditEntry(Value):
    """An action and its outcome, before it is added to the chain.

    `source` is the client's IP address, and is empty for what a node does by itself. `project` is empty for what
    concerns the whole node. `details` holds identifiers, amounts and error codes, never a value that a user has set.
    """

    time: AwareDatetime = Field(examples=["2026-12-24T18:00:00Z"])
    actor: str = Field(examples=["ada"])
    source: str = Field("", examples=["192.0.2.7"])
    project: str = Field("", examples=["robotics"])
    action: str = Field(examples=["app.deploy"])
    target_kind: str = Field("", examples=["app"])
    target: str = Field("", examples=["shop"])
    outcome: AuditOutcome
    details: dict[str, str] = Field({}, examples=[{"operation": "POST /api/v1/apps/{app}/deploy", "status": "202"}])


class AuditRecord(AuditEntry):
    """An entry in the chain. `hash` covers all fields but itself and `signature`, which is the node's HMAC of it."""

    sequence: int = Field(examples=[42])
    previous_hash: str = Field(examples=[INITIAL_HASH])
    hash: str = Field(examples=[_HASH_EXAMPLE])
    signature: str = Field(examples=[_HASH_EXAMPLE])


class AuditCheckpoint(Value):
    """The end of the chain at some time. Kept outside the database, it proves that no earlier record was lost."""

    sequence: Annotated[int, Field(ge=0, le=MAX_SEQUENCE, examples=[42]), STRICT_NUMBER]
    hash: str = Field(pattern="^[0-9a-f]{64}$", examples=[_HASH_EXAMPLE])


EMPTY_LOG = AuditCheckpoint(sequence=0, hash=INITIAL_HASH)


class AuditVerification(Value):
    """The result of a verification. `checkpoint` is the last intact record; `problem` is empty if all are intact."""

    intact: bool
    checkpoint: AuditCheckpoint
    problem: str = Field("", examples=["Record 43 is missing."])


class AuditFilter(Value):
    """A selection of records. None matches any value.

    Attributes:
        projects: The projects, each with the time from which its records match.
        action: Also matches the actions below it, as `app` does `app.exec`.
    """

    projects: dict[str, datetime] | None = None
    actor: str | None = None
    source: str | None = None
    action: str | None = None
    target: str | None = None
    outcome: AuditOutcome | None = None
    since: datetime | None = None
    until: datetime | None = None
