"""Reconciliation: managed resources on a provider, their drift from the store, and corrective actions."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import Value, WorkflowRequest
from iarnet.models.instance import Instance
from iarnet.models.project import DEFAULT_PROJECT

ManagedResourceKind = Literal["instance", "network", "volume", "gateway", "kept-container"]


class ManagedObject(Value):
    """A resource on a provider that carries an installation's owner label.

    Attributes:
        id: The provider's ID of the resource.
        name: The instance name, `{component}/{volume}` for a volume, or the provider ID for a gateway.
        project: For a network of tasks, the project whose tasks use it.
        misnamed: The resource does not have the name under which a deployment would look it up.
    """

    kind: ManagedResourceKind
    id: str
    name: str
    app: str = ""
    component: str = ""
    project: str = DEFAULT_PROJECT
    misnamed: bool = False
    instance: Instance | None = None


DriftKind = Literal[
    "application", "instance", "endpoint", "service", "network", "volume", "gateway", "lease", "port", "secret"
]
DriftAction = Literal["remove", "adopt", "admit", "forget", "close", "heal", "stop", "keep", "wait"]
DriftOutcome = Literal["", "done", "left", "failed"]


class DriftFinding(Value):
    """A difference between a provider and the store, and the action that corrects it.

    - `remove`: remove the resource from the provider.
    - `adopt`: record the instance, which matches its stored spec.
    - `admit`: route traffic to the instance.
    - `forget`: delete the stored record.
    - `close`: close the service's listeners.
    - `heal`, `stop`: start a change that redeploys or stops the application.
    - `keep`: leave the resource, because it holds data.
    - `wait`: wait for the running change.

    `outcome` is empty if no action was attempted, and `left` if it was skipped because the state changed or another
    workflow is handling the resource. For `left` and `failed`, `problem` gives the reason.
    """

    kind: DriftKind = Field(examples=["instance"])
    name: str = Field(examples=["iarnet-shop-web-r1-0"])
    app: str = Field(default="", examples=["shop"])
    id: str = Field(default="", description="The provider's ID of the resource.")
    action: DriftAction = Field(examples=["remove"])
    reason: str = Field(examples=["shop was deleted"])
    outcome: DriftOutcome = ""
    problem: str = ""


class ReconcileRequest(WorkflowRequest):
    """Input of `Reconcile`, which compares one provider with the store and corrects the drift.

    Attributes:
        dry_run: Only report the actions.
        remove_volumes: Also remove the volumes of deleted applications, including their data.
        delete_volume: Delete this volume (`APP/COMPONENT/VOLUME`) with its data, and correct nothing else.
        max_passes: Maximum number of passes, 10 s apart, while a change or watch is still busy. With more than one,
            drift that a watch already knows of is initially left to that watch.
    """

    provider_id: str
    dry_run: bool = False
    remove_volumes: bool = False
    delete_volume: str = ""
    max_passes: int = Field(default=1, ge=1, le=100)


class ReconcilePassInput(ReconcileRequest):
    """Input of one reconciliation pass: the workflow's request, and the actor to record in its events."""

    actor: str


class ProviderDriftReport(Value):
    """The drift found on one provider. `problem` is set if the provider could not be inspected."""

    provider_id: str = Field(examples=["local-docker"])
    findings: tuple[DriftFinding, ...] = ()
    problem: str = ""
    hint: str = ""
