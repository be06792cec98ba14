"""Plans: the operations that turn the actual state into the desired state."""

from typing import Literal

from pydantic import Field

from iarnet.models.analysis import AnalysisWarning
from iarnet.models.base import AppName, Value
from iarnet.models.edge import DependencyCondition
from iarnet.models.image import BuildRequest
from iarnet.models.image_pin import ImagePin
from iarnet.models.instance import InstanceSpec
from iarnet.models.placement import Placement
from iarnet.models.release_phase import ReleaseStep
from iarnet.models.setting_change import SettingChange
from iarnet.models.traffic import ServedPort
from iarnet.models.written_files import FileHandling

WARNING_PREFIX = "warning: "
"""Starts a note that reports a risk."""

ChangeCause = Literal[
    "deploy",
    "heal",
    "scale",
    "autoscale",
    "migrate",
    "rollback",
    "retry",
    "recover",
    "stop",
    "start",
    "restart",
    "delete",
    "configure",
    "rollout",
]
OperationKind = Literal[
    "build", "pull", "serve", "deploy", "ready", "exec", "commit", "step-down", "remove", "release"
]


PortDiscovery = Literal["brief", "full"]
"""How closely a component without ports is watched at its first start. `full` is for an application without a URL."""


class Operation(Value):
    """One step of a plan. It runs once all operations in `after` have succeeded.

    - `build` builds an image.
    - `pull` pulls or transfers `image`, or the one in `image_pin`, to a provider that lacks it.
    - `serve` makes the gateway listen on `serves` and route to the instances in `admits`, on a network sized for
      `network_size` instances.
    - `deploy` creates or adopts an instance and waits for the condition `until`. A job that `is_skipped` is only
      recorded as completed. The `release_steps` run first. `failure_hint` is shown if the instance does not start.
    - `ready` waits for an instance that is already deployed. Either withdraws the component's endpoints on the
      unreachable providers in `supersedes` when it admits the instance. With `port_discovery`, either first watches
      whether the instance opens a port.
    - `exec` runs `command` in a member of a quorum, and fails if that does. `step-down` does the same before the
      member is removed, unless it no longer runs.
    - `commit` is a barrier: everything new is deployed before it, and what it replaces is removed after it.
    - `remove` saves the files of an instance and removes it. With `hold`, its requests wait for the replacement.
    - `release` removes the app's network from a provider, along with the volumes in `volumes`.
    """

    id: str
    kind: OperationKind
    component: str = ""
    provider_id: str = ""
    queue: str = ""
    instance: str = ""
    spec: InstanceSpec | None = None
    build: BuildRequest | None = None
    image: str = ""
    image_pin: ImagePin | None = None
    command: tuple[str, ...] = Field(default=(), exclude_if=lambda command: not command)
    until: DependencyCondition = "healthy"
    serves: tuple[ServedPort, ...] = ()
    admits: tuple[str, ...] = ()
    supersedes: tuple[str, ...] = ()
    network_size: int = 0
    hold: bool = False
    is_skipped: bool = Field(default=False, exclude_if=lambda is_set: not is_set)
    release_steps: tuple[ReleaseStep, ...] = Field(default=(), exclude_if=lambda steps: not steps)
    failure_hint: str = Field(default="", exclude_if=lambda hint: not hint)
    volumes: tuple[str, ...] = ()
    port_discovery: PortDiscovery | None = Field(default=None, exclude_if=lambda mode: mode is None)
    files: FileHandling | None = Field(default=None, exclude_if=lambda files: files is None)
    after: tuple[str, ...] = ()
    reason: str = ""


class KeptInstance(Value):
    """An instance that already matches the desired state or, unless `in_scope`, that the change leaves out."""

    instance: str
    component: str
    provider_id: str
    reason: str = "unchanged"
    in_scope: bool = True


class IrreversibleEffect(Value):
    """An effect that a rollback cannot undo.

    `operation` is empty if the effect already exists. `description` is a phrase for the rollback report.
    """

    operation: str = ""
    component: str
    description: str


class Plan(Value):
    """The operations of a change, as printed by `iarnet plan`.

    `notes` are for the user to review first. `irreversible_effects` would remain after a rollback. Each entry of
    `batches` lists operations that run in a single activity. `commit` is the revision's Git commit. A preview also
    has the `warnings` of that commit's analysis. `entry_providers` names, for each published component, the provider
    whose host is its address, and `ingress_providers` publish all ports of a highly available application.
    `image_pins` has the digest or ID of each component's prebuilt image, where known.
    `settings` lists how the application's settings differ from its `iarnet.yaml`. `declared` has the digests of the
    file's entries, unless they are already recorded. `smoke_tests` names the components that are tested afterward.
    """

    app: AppName
    revision: int
    commit: str = ""
    previous_revision: int = 0
    cause: ChangeCause
    operations: tuple[Operation, ...] = ()
    kept: tuple[KeptInstance, ...] = ()
    settings: tuple[SettingChange, ...] = ()
    declared: dict[str, str] | None = Field(default=None, exclude_if=lambda digests: digests is None)
    smoke_tests: tuple[str, ...] = ()
    placement: Placement = Placement()
    entry_providers: dict[str, str] = {}
    ingress_providers: tuple[str, ...] = Field(default=(), exclude_if=lambda ids: not ids)
    image_pins: dict[str, ImagePin] = {}
    notes: tuple[str, ...] = ()
    warnings: tuple[AnalysisWarning, ...] = ()
    irreversible_effects: tuple[IrreversibleEffect, ...] = ()
    batches: tuple[tuple[str, ...], ...] = ()

    def is_optional(self, provider_id: str) -> bool:
        """Return whether a provider takes part only as a witness's, so that the change can do without it."""
        needed = {*self.placement.provider_ids, *(each.provider_id for each in self.kept)}
        return provider_id in {*self.ingress_providers} - needed - {*self.entry_providers.values()}

    @property
    def is_empty(self) -> bool:
        """Whether the plan has no operations."""
        return not self.operations
