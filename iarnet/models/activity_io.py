"""Inputs and results of activities. Each activity takes a single value."""

from typing import Literal

from iarnet.models.access import UNKNOWN_ACTOR
from iarnet.models.base import AppName, Timestamp, Value
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress, DeploymentStatus
from iarnet.models.domains import CertificateKind
from iarnet.models.plan import ChangeCause, Operation
from iarnet.models.problem import Problem
from iarnet.models.provider import ProviderEvent
from iarnet.models.setting_change import SettingChange
from iarnet.models.source import GitSource
from iarnet.models.traffic import DomainName
from iarnet.models.workflow_io import ChangeRequest

ChangeKind = Literal["deploy", "stop", "delete"]


class BeginChangeInput(Value):
    """Input that records the start of a change and gives the app a new epoch.

    `request` is stored so that a retry can reuse it.
    """

    app: AppName
    cause: ChangeCause
    actor: str = UNKNOWN_ACTOR
    workflow_id: str
    run_id: str
    node: str = ""
    git: GitSource | None = None
    trace: str = ""
    request: ChangeRequest | None = None


class PrepareChangeInput(Value):
    """Input for planning a change, placing its components and reserving capacity.

    Attributes:
        commit: The commit that was analyzed for this change; another import may finish in the meantime. Empty selects
            the newest.
        dry_run: Reserve nothing.
        compensation: The plan rolls back a change, and does not replace that change's stored plan.
        reverted_revision: Target revision of the change that is rolled back; 0 if it had none.
        pins: The provider of each component that moves, wherever its data is.
        precedes_restore: The plan starts nothing, so the volumes may hold incomplete data.
        may_ask: The change can be refused for lack of a confirmation, because it is no step of a larger one.
        applied: The early changes of settings, once they are stored.
    """

    deployment: Deployment
    request: ChangeRequest
    kind: ChangeKind = "deploy"
    commit: str = ""
    dry_run: bool = False
    compensation: bool = False
    reverted_revision: int = 0
    pins: dict[str, str] = {}
    precedes_restore: bool = False
    may_ask: bool = False
    applied: tuple[SettingChange, ...] = ()


class ApplySettingsInput(Value):
    """Changes of settings from a deployment's plan. `declared`, unless null, then replaces `App.declared`."""

    deployment: Deployment
    changes: tuple[SettingChange, ...]
    declared: dict[str, str] | None = None


class OperationInput(Value):
    """One operation of a deployment, with the epoch that fences it."""

    app: AppName
    deployment_id: str
    epoch: int
    operation: Operation


class OperationBatch(Value):
    """Operations that one node executes in a single activity.

    Attributes:
        signal: Name of the signal that delivers `BatchProgress` to the workflow.
        rolling_back: A failure skips only the operations that depend on the failed one.
    """

    operations: tuple[OperationInput, ...]
    signal: str
    rolling_back: bool = False


BatchStepState = Literal["started", "done", "failed"]


class BatchStep(Value):
    """State of one operation in a batch. `failed` is final and comes with a `failure`. `note` is for the user.

    `time` is when the state was entered, because steps are reported with a delay.
    """

    operation: str
    state: BatchStepState
    failure: DeploymentFailure | None = None
    note: str = ""
    time: Timestamp | None = None


class BatchProgress(Value):
    """State changes of a batch's operations, in order. A step may be reported twice."""

    steps: tuple[BatchStep, ...] = ()


class SmokeTestInput(Value):
    """The components of a deployed revision to smoke test. `has_changes` means that the plan had operations."""

    deployment: Deployment
    revision: int
    components: tuple[str, ...]
    has_changes: bool


class SmokeTestResult(Value):
    """The `problems` in responses and logs, and the `instance_problems` that the state of instances shows."""

    problems: tuple[Problem, ...] = ()
    instance_problems: tuple[Problem, ...] = ()
    notes: tuple[str, ...] = ()


class FinishChangeInput(Value):
    """Input that records the end of a change.

    `reverted_overrides` lists the override keys to restore to their previous values. `smoke_test` is null if none has
    run.
    """

    deployment: Deployment
    kind: ChangeKind
    status: DeploymentStatus
    progress: DeploymentProgress
    failure: DeploymentFailure | None = None
    notes: tuple[str, ...] = ()
    reverted_overrides: tuple[str, ...] = ()
    smoke_test: SmokeTestResult | None = None
    duration_s: float = 0.0


class ProviderEventBatch(Value):
    """Events and status changes that a monitor observed on one provider, ordered by `cursor`."""

    provider_id: str
    cursor: int
    events: tuple[ProviderEvent, ...] = ()
    status: Literal["active", "unreachable"] | None = None


class FollowProviderInput(Value):
    """Input for streaming a provider's events after `cursor`. A newer `session` ends an older one."""

    provider_id: str
    session: str
    cursor: int = 0


RestartReason = Literal["died", "unhealthy", "unavailable", "paused"]


class RestartInput(Value):
    """Input for restarting an instance in place: it exited, is unhealthy, or was paused for a backup or a restore.

    An `unavailable` instance is only reported: its platform cannot start it, and `detail` says why.
    """

    app: AppName
    component: str
    instance: str
    provider_id: str
    reason: RestartReason
    detail: str = ""


class VerifyInstancesInput(Value):
    """The instances that must run for a deployment to succeed, each as the input for restarting it."""

    instances: tuple[RestartInput, ...]


class RestartResult(Value):
    """Outcome of an in-place restart.

    `ignored`: the instance is healthy or no longer needed. `gone`: it no longer exists. `failed`: it did not become
    ready.
    """

    outcome: Literal["restarted", "ignored", "gone", "failed"]
    detail: str = ""


class CertificateStatus(Value):
    """Certificate state of a domain. `kind` is empty if the domain was deleted.

    Attributes:
        is_delegated: A cluster's cert-manager obtains the certificate. None while the application runs nowhere.
        from_acme: The stored certificate was obtained for the kind `acme`.
    """

    app: str = ""
    kind: CertificateKind | Literal[""] = ""
    renew_at: Timestamp | None = None
    expires_at: Timestamp | None = None
    is_delegated: bool | None = False
    from_acme: bool = False


class IssueCertificateInput(Value):
    """Input for obtaining a certificate of the given kind for a host."""

    host: DomainName
    kind: CertificateKind


class IssueCertificateResult(Value):
    """Outcome of a certificate request.

    Attributes:
        renew_at: When to renew; None if no certificate was issued, with the reason in `problem`.
        retry_after_s: Seconds that the CA asks clients to wait before the next attempt.
    """

    renew_at: Timestamp | None = None
    problem: str = ""
    retry_after_s: float = 0.0


class DomainProblem(Value):
    """Why a domain has no valid certificate or is about to lose it. An empty `problem` clears the error."""

    host: DomainName
    problem: str = ""
