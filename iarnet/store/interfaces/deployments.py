"""The store's interface for deployments and revisions."""

import sys
from collections.abc import Sequence
from typing import Protocol

from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import Revision
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress, DeploymentStatus
from iarnet.models.plan import ChangeCause, Plan
from iarnet.models.project import ProjectFilter
from iarnet.models.source import SourceSnapshot
from iarnet.models.workflow_io import ChangeRequest


class DeploymentRepository(Protocol):
    """Storage of deployments with their plans and requests. Writes are idempotent."""

    async def begin(self, begin: BeginChangeInput) -> Deployment:
        """Increment the app's epoch and record a deployment. The same `run_id` returns the same deployment.

        If `begin.git` is set, the app is created as by `AppRepository.create`. The app's status is set according to
        the cause. An older deployment that is still running is marked as failed, because its workflow was terminated.

        Raises:
            NotFound: The app does not exist and `begin.git` is not set.
            AlreadyExists: The name belongs to an app from another repository.
        """
        ...

    async def finish(
        self,
        deployment_id: str,
        status: DeploymentStatus,
        progress: DeploymentProgress,
        failure: DeploymentFailure | None,
    ) -> None:
        """Record the result of a deployment. Repeating the call with the same status has no effect.

        A successful deletion also deletes the app, as `AppRepository.delete` does.

        Raises:
            StaleEpoch: A newer deployment has started.
        """
        ...

    async def get(self, deployment_id: str) -> Deployment:
        """Return a deployment, or raise `NotFound`."""
        ...

    async def find_by_run(self, run_id: str) -> Deployment | None:
        """Return the deployment that a workflow run started, or None."""
        ...

    async def list(
        self,
        app: str,
        limit: int = 50,
        *,
        before: int | None = None,
        status: DeploymentStatus | None = None,
        cause: ChangeCause | None = None,
        skip_autoscaling: bool = False,
    ) -> list[Deployment]:
        """Return an app's deployments, newest first. `before` selects those with a lower number."""
        ...

    async def list_running(self) -> Sequence[Deployment]:
        """Return the running deployments of all apps."""
        ...

    async def list_recent(
        self, *, statuses: Sequence[DeploymentStatus] = (), limit: int = 50, projects: ProjectFilter = None
    ) -> Sequence[Deployment]:
        """Return the deployments of all existing apps, most recently started first. No `statuses` means any."""
        ...

    async def get_last_successful_epoch(self, app: str) -> int:
        """Return the epoch of the app's last successful change, or 0 if there is none."""
        ...

    async def get_deployed_revisions(self, app: str) -> set[int]:
        """Return the numbers of all revisions that were ever deployed successfully."""
        ...

    async def save_plan(self, deployment_id: str, plan: Plan) -> None:
        """Store a deployment's plan and target revision, or raise `NotFound`."""

    async def get_plan(self, deployment_id: str) -> Plan | None:
        """Return a deployment's plan, or None if none is stored."""

    async def get_request(self, deployment_id: str) -> ChangeRequest | None:
        """Return the request that started a deployment, or None if none is stored."""
        ...


class RevisionRepository(Protocol):
    """Storage of revisions, and of the source snapshots and analyses behind them. Writes are idempotent."""

    async def save_source(self, source: SourceSnapshot) -> None:
        """Store a source snapshot, replacing that of the same commit."""

    async def get_source(self, app: str, commit: str = "") -> SourceSnapshot | None:
        """Return the snapshot of a commit, or that of the latest import if `commit` is empty."""
        ...

    async def get_edit_head(self, app: str) -> SourceSnapshot | None:
        """Return the last commit on the application's branch of edits, or None if there is no branch."""
        ...

    async def append_edit(self, source: SourceSnapshot, parent: str) -> None:
        """Store an edit's snapshot and move the branch to it. Raises `Conflict` if the branch is not at `parent`."""

    async def discard_edits(self, app: str, head: str) -> None:
        """Delete the branch of edits, but not their snapshots. Raises `Conflict` if the branch is not at `head`."""

    async def find_source_by_tree(self, app: str, tree: str) -> SourceSnapshot | None:
        """Return the newest snapshot with this Git tree, or None."""
        ...

    async def save_analysis(self, app: str, analysis: Analysis) -> None:
        """Store an analysis, replacing that of the same tree and variables."""

    async def get_analysis(self, app: str, tree: str, variables_digest: str = "") -> Analysis | None:
        """Return the analysis of a tree with the variables that have this digest, or None."""

    async def list_analyses(self, app: str) -> Sequence[Analysis]:
        """Return the stored analyses of all of an application's trees and variables, in no particular order."""
        ...

    async def save(self, revision: Revision) -> None:
        """Store an immutable revision.

        Raises:
            Conflict: The number already exists with other content, ignoring `created_at`.
        """
        ...

    async def get(self, app: str, number: int) -> Revision | None:
        """Return a revision, or None."""

    async def list(self, app: str, limit: int = sys.maxsize) -> list[Revision]:
        """Return an app's revisions, newest first."""
        ...
