"""Applications, their immutable revisions and their events."""

from typing import Any, Literal

from pydantic import Field

from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.base import AppName, Timestamp, Value
from iarnet.models.component import Component
from iarnet.models.edge import Edge
from iarnet.models.problem import Problem
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.resource_binding import AppliedBinding, ResourceBinding
from iarnet.models.source import GitSource

AppStatus = Literal[
    "idle", "importing", "deploying", "running", "degraded", "stopping", "stopped", "failed", "deleting", "unknown"
]
"""`unknown` is never stored. An admin node reports it for an application whose controller does not answer."""


class AppOverrides(Value):
    """Changes that a user applies to an app without a commit. They take precedence over the analysis.

    Keys are `component.field` (such as `web.replicas`), `component.env.NAME`, or `*.env.NAME` for an application
    variable. `secrets` maps the key of a variable to the name of a stored secret. `observed` holds corrections that
    were detected at startup rather than set by a user, such as `web.port`. `pending` lists the keys that were set or
    removed while the app was not running, which its next start applies. `inherited` lists the keys that an
    environment has from its parent, and which follow that application's values.
    """

    values: dict[str, str] = Field(default={}, examples=[{"web.replicas": "2"}])
    secrets: dict[str, str] = {}
    observed: dict[str, str] = {}
    pending: tuple[str, ...] = ()
    inherited: tuple[str, ...] = Field(default=(), exclude_if=lambda keys: not keys)


class JobHistory(Value):
    """The versions of a job that have `completed`, oldest first, and the one that was started last."""

    completed: tuple[str, ...] = ()
    last_started: str = ""


class App(Value):
    """An application: a Git source, its overrides and its current state.

    `epoch` is incremented by the first activity of each change. `revision` is the running revision, or 0 if there is
    none. The status is `importing` only during the first import. `declared` has a digest of each setting that
    `iarnet.yaml` declared in the last successful deployment, or an empty one if a later deployment has created it.
    `problems` are those that the last smoke test of a successful deployment has found.
    """

    name: AppName
    project: str = DEFAULT_PROJECT
    title: str = ""
    description: str = ""
    git: GitSource
    status: AppStatus = "idle"
    settings: AppOverrides = AppOverrides()
    commit: str | None = None
    revision: int = 0
    epoch: int = 0
    completed_jobs: dict[str, JobHistory] = {}
    declared: dict[str, str] = {}
    problems: tuple[Problem, ...] = ()
    created_at: Timestamp
    updated_at: Timestamp


class Promotion(Value):
    """The revision of another environment whose commit and images are deployed."""

    app: AppName
    revision: int = Field(ge=1)


class Witness(Value):
    """A node that serves a highly available application, and has a vote on whether its controller is lost."""

    id: str
    name: str


class Revision(Value):
    """An immutable desired state of an application.

    `number` starts at 1. `images` maps each component to its image. `subdir` is the application's directory in
    `tree`. `skipped_components` maps each component that a partial deployment left out to the tree it is still built
    from; an empty value means that the component is not deployed. `secret_versions` maps each component that uses
    secrets to their versions by name, so rotating a secret leads to a new revision. `copy_of` is the number of the
    original revision if a restart or a migration created this one only to get new instance names, or if it differs
    only in autoscaled replica counts. `bindings` are the resources that are bound to it; their variables are already
    part of `components`. With a `promotion`, its built images come from another environment. `kept_keys` names,
    by component, the variables that keep a public key instead of a generated one, because that key is in use.
    With `high_availability`, it has `witnesses`, unless it was restored on too few nodes.
    """

    app: AppName
    number: int = Field(ge=1)
    commit: str
    tree: str
    subdir: str = ""
    components: tuple[Component, ...]
    edges: tuple[Edge, ...] = ()
    images: dict[str, str] = {}
    settings: AppOverrides = AppOverrides()
    skipped_components: dict[str, str] = {}
    secret_versions: dict[str, dict[str, str]] = {}
    bindings: tuple[AppliedBinding, ...] = ()
    copy_of: int | None = None
    promotion: Promotion | None = Field(default=None, exclude_if=lambda promotion: promotion is None)
    kept_keys: dict[str, tuple[str, ...]] = Field(default={}, exclude_if=lambda keys: not keys)
    high_availability: bool = Field(default=False, exclude_if=lambda is_on: not is_on)
    witnesses: tuple[Witness, ...] = Field(default=(), exclude_if=lambda witnesses: not witnesses)
    created_at: Timestamp

    @property
    def members(self) -> tuple[Component, ...]:
        """The components that are members of a quorum. Only a replicated resource has any."""
        return tuple(component for component in self.components if component.quorum)

    def get_tree(self, component: str) -> str:
        """Return the Git tree that a component is built from."""
        return self.skipped_components.get(component, self.tree)

    def list_models(self) -> list[str]:
        """Return the names of the bound models."""
        return [each.binding.model for each in self.bindings if each.binding.model]

    def list_bindings(self, component: str) -> list[ResourceBinding]:
        """Return the bindings of resources, but not of models, that apply to a component."""
        return [each.binding for each in self.bindings if component in each.components and not each.binding.model]

    def get_component(self, name: str) -> Component | None:
        """Return the component with this name, or None."""
        return next((c for c in self.components if c.name == name), None)


class AppEvent(Value):
    """An entry in an application's event log. `id` increases across all applications.

    `actor` requested what the event reports, or is `system` if the node acted by itself. `app` is empty in the events
    of a node, such as a peer's failure.
    """

    id: int = 0
    time: Timestamp
    app: str
    component: str = ""
    instance: str = ""
    kind: str
    actor: str = SYSTEM_ACTOR
    message: str
    data: dict[str, Any] = {}
