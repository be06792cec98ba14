"""Deployments: their status, progress and failures."""

from typing import Literal

from pydantic import Field

from iarnet.models.access import UNKNOWN_ACTOR
from iarnet.models.base import AppName, Timestamp, Value
from iarnet.models.plan import ChangeCause, OperationKind
from iarnet.models.problem import Problem

ComponentPhase = Literal[
    "waiting",
    "building",
    "pulling",
    "starting",
    "healthy",
    "completed",
    "kept",
    "failed",
    "cancelled",
    "removing",
    "removed",
    "rolled-back",
]


class ComponentProgress(Value):
    """Progress of one component. `output` is the latest line of a running build; only the API sets it."""

    component: str
    phase: ComponentPhase
    detail: str = ""
    output: str = ""
    provider_id: str = ""
    instance: str = ""


class UnsetVariable(Value):
    """A required variable without a value.

    `component` is null for a variable of a Compose file. `sensitive` means that the name suggests a secret.
    """

    name: str = Field(examples=["API_KEY"])
    component: str | None = None
    location: str = Field(default="", examples=["api/main.py:12"])
    message: str = ""
    sensitive: bool = False


class DeploymentFailure(Value):
    """Why a deployment failed.

    `code` is a stable error code. `where` locates the problem, for example a file and line or a key. `log` holds the
    last log lines of the failed instance. `observed` holds overrides that would match the observed behavior.
    `rollback_leftovers` lists what the rollback could not undo. `variables` are required, but not set.
    """

    code: str
    message: str
    hint: str = ""
    where: str = ""
    component: str = ""
    log: tuple[str, ...] = ()
    observed: dict[str, str] = {}
    rollback_leftovers: tuple[str, ...] = ()
    variables: tuple[UnsetVariable, ...] = Field(default=(), exclude_if=lambda variables: not variables)


OperationState = Literal["running", "succeeded", "failed", "cancelled"]


class StepSpan(Value):
    """The time that a change spent in a step, such as "planning". `finished_at` is null during the step."""

    step: str
    started_at: Timestamp
    finished_at: Timestamp | None = None


class OperationSpan(Value):
    """The execution of an operation, including its retries.

    `id` is the operation's ID in the plan of `attempt` or, with `rollback`, in the plan that reverts it.
    """

    id: str
    kind: OperationKind
    component: str = ""
    instance: str = ""
    provider_id: str = ""
    attempt: int = 1
    rollback: bool = False
    state: OperationState = "running"
    started_at: Timestamp
    finished_at: Timestamp | None = None


class Timeline(Value):
    """The steps and operations that a change has started.

    `attempt` counts its plans. It plans again when a peer refuses, or a component listens on an unexpected port.
    """

    steps: tuple[StepSpan, ...] = ()
    operations: tuple[OperationSpan, ...] = ()
    attempt: int = 0


DeploymentStatus = Literal["running", "succeeded", "failed", "rolled-back", "cancelled"]


class DeploymentProgress(Value):
    """Progress of a deployment, returned by the `progress` query and shown in the Temporal web UI.

    `rollback_leftovers` lists what remains of a deployment that was rolled back, failed or was cancelled. `commit` is
    the Git commit being deployed, once it is known. `problems` are those that the application had at its end,
    or that explain its failure.
    """

    app: AppName
    deployment_id: str = ""
    revision: int = 0
    commit: str = ""
    status: DeploymentStatus = "running"
    step: str = ""
    components: tuple[ComponentProgress, ...] = ()
    failure: DeploymentFailure | None = None
    rollback_leftovers: tuple[str, ...] = ()
    problems: tuple[Problem, ...] = ()
    timeline: Timeline = Timeline()


class Deployment(Value):
    """One execution of a plan.

    `id` is `{app}.{number}`. `node` is the node that reads the sources and builds the images. `trace` is the trace ID
    if `telemetry.endpoint` is configured. `actor` started the change: a principal such as `local-admin`, `system`
    or `temporal-client`.
    """

    id: str
    app: AppName
    number: int
    epoch: int
    cause: ChangeCause
    actor: str = UNKNOWN_ACTOR
    workflow_id: str
    run_id: str
    node: str = ""
    status: DeploymentStatus = "running"
    revision: int = 0
    previous_revision: int = 0
    progress: DeploymentProgress | None = None
    failure: DeploymentFailure | None = None
    started_at: Timestamp
    finished_at: Timestamp | None = None
    trace: str = ""


class StartedDeployment(Deployment):
    """A deployment as its workflow gets it. With `needs_databases`, it must first start those of a preview."""

    needs_databases: bool = False
