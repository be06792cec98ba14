"""Deploy on push: an application's trigger, the events of Git hosts, and the deliveries that carry them."""

from typing import Annotated, Literal, Self

from pydantic import Field, model_validator

from iarnet.models.base import STRICT_NUMBER, AppName, StrictBoolean, Timestamp, Value

GitHost = Literal["github", "gitlab", "gitea", "bitbucket"]
DeliveryStatus = Literal["pending", "deploying", "succeeded", "failed", "superseded", "ignored", "rejected"]
PullRequestAction = Literal["opened", "updated", "closed"]

OPEN_DELIVERY_STATUSES: tuple[DeliveryStatus, ...] = ("pending", "deploying")
MAX_DELIVERIES = 500
"""The number of finished deliveries that are kept per application."""
MIN_POLL_INTERVAL_S, MAX_POLL_INTERVAL_S = 5, 86400

_BRANCH_PREFIX = "refs/heads/"
_RefName = Annotated[str, Field(min_length=1, max_length=1024, pattern=r"^[^\x00-\x20\x7f]+$", examples=["main"])]
_PollInterval = Annotated[int, Field(ge=MIN_POLL_INTERVAL_S, le=MAX_POLL_INTERVAL_S, examples=[60]), STRICT_NUMBER]


class PushEvent(Value):
    """A branch or tag was created, moved or deleted. `ref` is its full name, such as `refs/heads/main`.

    The event may be late or replayed, so it names no commit: only the repository says where the ref points now.
    """

    kind: Literal["push"] = "push"
    ref: _RefName
    is_deleted: bool = False

    @property
    def branch(self) -> str | None:
        """The name of the branch, or None for any other ref."""
        return self.ref.removeprefix(_BRANCH_PREFIX) if self.ref.startswith(_BRANCH_PREFIX) else None


class PullRequestEvent(Value):
    """A pull request (in GitLab, a merge request) was opened or reopened, updated, or closed or merged.

    Attributes:
        branch: The source branch. It is in the application's repository unless `is_fork` is set.
        base_branch: The target branch.
        is_fork: The source repository is another one than the target, or is unknown.
        updated_at: When the host last changed the pull request. It orders the events of one pull request.
    """

    kind: Literal["pull_request"] = "pull_request"
    action: PullRequestAction
    number: int = Field(ge=1, lt=2**31)
    branch: _RefName
    base_branch: _RefName
    is_fork: bool
    updated_at: Timestamp


WebhookEvent = PushEvent | PullRequestEvent


class PushSettings(Value):
    """How a node learns of new commits: from a webhook, by polling every `poll_interval_s` seconds, or both."""

    webhook: StrictBoolean = True
    poll_interval_s: _PollInterval | None = None

    @model_validator(mode="after")
    def _require_source(self) -> Self:
        if not self.webhook and self.poll_interval_s is None:
            raise ValueError("enable the webhook or set a poll interval")
        return self


class PushTrigger(PushSettings):
    """The settings of an application that is deployed on push. A restored one `is_paused` until it is enabled."""

    app: AppName
    is_paused: bool = False


class Delivery(Value):
    """A webhook request, or a poll that found something, and what came of it.

    Attributes:
        id: A digest that is equal for duplicates.
        host_id: The ID under which the Git host lists the delivery.
        event: The host's name of the event, such as `push`.
        events: What the request reports. It is empty for a poll and for an event that has no effect.
        message: The reason for the status.
        notes: What other features, such as previews, did with the events. Null until they have seen them.
        commit: The commit at which the repository had the application's ref at `checked_at`.
        attempts: The number of attempts that ended with a temporary error. The next one is due at `retry_at`.
        duplicates: How often it was received again.
    """

    id: str = Field(examples=["5d41402abc4b2a76b9719d911017c592"])
    app: AppName
    source: GitHost | Literal["poll"]
    host_id: str = ""
    event: str = ""
    events: tuple[WebhookEvent, ...] = ()
    status: DeliveryStatus = "pending"
    message: str = ""
    notes: tuple[str, ...] | None = None
    commit: str = ""
    checked_at: Timestamp | None = None
    deployment_id: str = ""
    attempts: int = 0
    retry_at: Timestamp | None = None
    duplicates: int = 0
    received_at: Timestamp
