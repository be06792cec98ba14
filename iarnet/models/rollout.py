"""Rollouts: the time in which a new revision runs beside the stable one, until it is promoted or rolled back."""

from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints

from iarnet.errors import NotFound, RolloutRefused
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.base import AppName, ComponentName, Timestamp, Value
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.traffic import ResponseCounts

RolloutId = Annotated[str, StringConstraints(pattern=r"^[a-z0-9-]{1,40}\.[0-9]{1,9}$"), Field(examples=["shop.4"])]
RolloutStatus = Literal[
    "starting",
    "progressing",
    "awaiting-approval",
    "switched",
    "promoting",
    "rolling-back",
    "promoted",
    "rolled-back",
    "superseded",
]
Verdict = Literal["pass", "fail", "inconclusive"]

ACTIVE_STATUSES: tuple[RolloutStatus, ...] = ("progressing", "awaiting-approval", "switched")
"""Both revisions run, and either can still be chosen."""
ENDING_STATUSES: tuple[RolloutStatus, ...] = ("promoting", "rolling-back")
"""One revision has all the traffic, and the other one is being removed."""
CLOSED_STATUSES: tuple[RolloutStatus, ...] = ("promoted", "rolled-back", "superseded")


class RolloutSide(Value):
    """The stable or the new instances of a component.

    Attributes:
        instances: The revision number of each instance. One that is unchanged keeps its number, so they can differ.
        responses: The responses in the current step.
    """

    instances: dict[str, int]
    responses: ResponseCounts = ResponseCounts()


class RolloutComponent(Value):
    """A component of which two revisions run.

    Attributes:
        ports: Its ports, all of which are routed per request.
        preview_host: Requests for this host name go to the new revision.
        readings: The gateway's counters at the last analysis, by revision number.
        verdict: The result of the last analysis, which `detail` explains.
    """

    name: ComponentName
    strategy: RolloutStrategy
    ports: tuple[int, ...]
    preview_host: str
    stable: RolloutSide
    candidate: RolloutSide
    readings: dict[int, ResponseCounts] = {}
    verdict: Verdict = "inconclusive"
    detail: str = ""


class Rollout(Value):
    """The rollout of `revision`. Its ID is that of the deployment that started it.

    Attributes:
        stable_revision: The revision that a rollback restores.
        step: The index of the current step, which began at `step_started_at`.
        reason: Why it has its status, and `actor` who caused that.
        problem: Why the removal of the other revision has failed. It is tried again.
        failures: How often it has failed, other than by an outage or a held lock.
        ending_deployment: The ID of the change that removes the other revision.
        is_superseded: That change deploys a third revision.
    """

    id: RolloutId
    app: AppName
    revision: int
    stable_revision: int
    components: tuple[RolloutComponent, ...]
    status: RolloutStatus = "starting"
    step: int = 0
    reason: str = ""
    problem: str = ""
    failures: int = 0
    actor: str = SYSTEM_ACTOR
    ending_deployment: str = ""
    is_superseded: bool = False
    started_at: Timestamp
    step_started_at: Timestamp
    finished_at: Timestamp | None = None

    @property
    def is_open(self) -> bool:
        """Whether instances of both revisions may exist."""
        return self.status not in CLOSED_STATUSES

    @property
    def is_switched(self) -> bool:
        """Whether the new revision has all the traffic."""
        return self.status in ("switched", "promoting", "promoted")

    @property
    def serving_revision(self) -> int:
        """The revision that remains if the rollout has to end now."""
        return self.revision if self.is_switched else self.stable_revision

    @property
    def must_end(self) -> bool:
        """Whether its end has failed so often that the next attempt leaves the other components as they are."""
        return self.failures >= 2

    @property
    def step_count(self) -> int:
        """The number of steps. A component with fewer stays at its last weight."""
        return max(len(component.strategy.weights) for component in self.components)

    def get_weight(self, component: RolloutComponent) -> int:
        """Return the percentage of a component's requests that the new revision receives."""
        if self.status not in ("progressing", "awaiting-approval"):
            return 100 if self.is_switched else 0
        weights = component.strategy.weights
        return weights[min(self.step, len(weights) - 1)]

    def with_status(self, status: RolloutStatus, reason: str, now: Timestamp, actor: str = SYSTEM_ACTOR) -> Self:
        """Return a copy with another status."""
        finished_at = now if status in CLOSED_STATUSES else None
        changes = {"status": status, "reason": reason, "actor": actor, "problem": "", "finished_at": finished_at}
        return self.model_copy(update={**changes, "failures": 0})


class RolloutRequest(Value):
    """Input of the `Rollout` workflow."""

    app: AppName
    id: RolloutId


def build_unknown_rollout_error(id: str) -> NotFound:
    """Return the error for a rollout that does not exist."""
    return NotFound(
        f"Rollout {id} not found.", where=id, hint="List the rollouts with `iarnet deployments rollouts ls`."
    )


def build_open_rollout_error(rollout: Rollout, action: str) -> RolloutRefused:
    """Return the error for a change that must wait for the end of a rollout. `action` is a participle."""
    return RolloutRefused(
        f"{rollout.app} cannot be {action} during rollout {rollout.id}.",
        where=rollout.id,
        hint=f"Wait for it, or run `iarnet deployments rollouts promote -a {rollout.app}` or "
        f"`iarnet deployments rollouts abort -a {rollout.app}`.",
    )
