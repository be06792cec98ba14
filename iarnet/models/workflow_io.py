"""Inputs and results of workflows."""

from typing import Annotated, Literal

from pydantic import Field

from iarnet.models.access import Action
from iarnet.models.app import Promotion
from iarnet.models.base import AppName, Value, WorkflowRequest
from iarnet.models.deployment import DeploymentStatus
from iarnet.models.placement import OwnerRefusal
from iarnet.models.plan import ChangeCause
from iarnet.models.problem import Problem
from iarnet.models.source import GitSource
from iarnet.models.written_files import Directories

FailurePolicy = Literal["rollback", "hold", "auto"]


class ImportRequest(WorkflowRequest):
    """Input of `ImportApp`. Without `git`, the app's current source is fetched again.

    `git` becomes the app's source unless `mode` is `fetch-only`. `update` refuses one with another URL.
    """

    app: AppName
    git: GitSource | None = None
    mode: Literal["update", "replace", "fetch-only"] = "update"


class ImportAppResult(Value):
    """Result of `ImportApp`: the imported commit, and whether it differs from the previous import."""

    app: AppName
    commit: str
    tree: str
    changed: bool


class AnalyzeRequest(WorkflowRequest):
    """Input of `AnalyzeApp`. Without `commit`, the most recent import is analyzed.

    `settings`, `secrets` and `empty_settings` change the application variables as in a `ChangeRequest`, but only for
    this analysis.
    """

    app: AppName
    commit: str = ""
    settings: dict[str, str] = {}
    secrets: dict[str, str] = {}
    empty_settings: tuple[str, ...] = ()


class AnalyzeResult(Value):
    """Summary of an analysis. `cached` means that a stored result was reused."""

    app: AppName
    commit: str = ""
    tree: str
    components: tuple[str, ...]
    edges: int
    warnings: tuple[str, ...] = ()
    cached: bool
    variables_digest: str = ""


class SelectProvidersRequest(WorkflowRequest):
    """Input of `SelectProviders`, which chooses providers for components.

    `reserve` reserves the capacity for 60 s. Without it, nothing is written.
    """

    app: AppName
    components: tuple[str, ...] = ()
    reserve: bool = False
    n: int = Field(default=1, ge=1)


class ChangeRequest(WorkflowRequest):
    """Input of `DeployApp`, `StopApp` and `DeleteApp`.

    `revision` deploys an existing revision (rollback) instead of creating one. Combined with `settings` or `secrets`,
    it deploys a copy that differs only in those overrides (scale). `fetch` checks for a new commit first.
    Without it, `commit` selects an imported commit, by default the most recent import. `components` restricts the
    deployment to these components and their dependencies. `settings`, `secrets` and `observed` are merged into the
    app's overrides; an empty value removes an override unless its key is in `empty_settings`. The `on_failure` policy
    `auto` means `rollback` if an older revision is running, and `hold` otherwise. `orphan_volumes` confirms that the
    deployment may leave data behind. `restart` names components whose instances are replaced even if they are
    unchanged; they get the current values of their secrets. `force` replaces the components that wait for an
    unreachable provider. A change adds to `refusals` when it plans again because a peer has refused its part.
    `skip_rollout` replaces all components at once, whatever their rollout strategy. `run_jobs` repeats the jobs
    that would be skipped because they have completed before. `rerun_release` names the components whose migration
    and release command run again, because their data was restored from an older backup.
    `strict` smoke tests all components, and fails on a problem.
    `may_add_capabilities`, and the `denied_actions` that `iarnet.yaml` may not use, are set by the node from the
    caller's permissions. A caller of Temporal has them all.
    `promotion` deploys the images of another environment's revision, whose commit `commit` must name.
    The cause `autoscale` deploys a copy of the running `revision` that differs only in the counts of `replicas`.
    `pull` resolves the tags of images and base images again, `no_cache` builds without the build cache, and
    `force_recreate` replaces unchanged instances. The three apply to `components`, or else to all.
    `keep_containers` confirms the removal of instances whose written files are too large to save. `restore_files`
    names, for components in `restart`, the directories whose written and saved files are copied into their volumes.
    """

    app: AppName
    git: GitSource | None = None
    cause: ChangeCause = "deploy"
    fetch: bool = True
    commit: str = ""
    revision: int | None = None
    components: tuple[str, ...] = ()
    restart: tuple[str, ...] = ()
    replicas: dict[str, Annotated[int, Field(ge=1, le=100)]] = {}
    settings: dict[str, str] = {}
    secrets: dict[str, str] = {}
    empty_settings: tuple[str, ...] = ()
    observed: dict[str, str] = {}
    on_failure: FailurePolicy = "auto"
    avoid_providers: tuple[str, ...] = ()
    refusals: tuple[OwnerRefusal, ...] = ()
    keep_data: bool = True
    orphan_volumes: bool = False
    keep_containers: bool = False
    restore_files: dict[str, Directories] = {}
    force: bool = False
    skip_rollout: bool = False
    run_jobs: bool = False
    rerun_release: tuple[str, ...] = ()
    strict: bool = False
    pull: bool = False
    no_cache: bool = False
    force_recreate: bool = False
    may_add_capabilities: bool = True
    denied_actions: tuple[Action, ...] = ()
    promotion: Promotion | None = None
    request_id: str = ""

    def to_analyze_request(self, commit: str) -> AnalyzeRequest:
        """Return the request to analyze a commit with the variables of this change."""
        return AnalyzeRequest(
            app=self.app,
            commit=commit,
            settings=self.settings,
            secrets=self.secrets,
            empty_settings=self.empty_settings,
        )


class ChangeResult(Value):
    """Result of a deployment, stop or deletion.

    `addresses` holds the published URL of each component, and `on_all_interfaces` those that are not limited to one
    address of the host. `rollout` is the ID of the application's open rollout, if it has one. With `problems`, the
    application runs, but does not work as its users expect.
    """

    app: AppName
    deployment_id: str
    revision: int
    status: DeploymentStatus
    addresses: dict[str, str] = {}
    on_all_interfaces: tuple[str, ...] = ()
    duration_s: float = 0.0
    notes: tuple[str, ...] = ()
    problems: tuple[Problem, ...] = ()
    rollout: str = ""


class StartedWorkflow(Value):
    """Reference to a workflow run that was started."""

    workflow_id: str
    run_id: str
    url: str = ""


class ReplayReport(Value):
    """Result of replaying a workflow history against the current code. `difference` describes any mismatch."""

    workflow_id: str = Field(examples=["change.shop"])
    run_id: str
    same: bool
    difference: str = ""
