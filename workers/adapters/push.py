"""Starts the deployments that pushes cause."""

from dataclasses import dataclass

from temporalio.client import Client
from temporalio.exceptions import WorkflowAlreadyStartedError

from activities.newer_instances import is_newer_than_store
from activities.open_runs import is_run_open
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ChangeInProgress, Conflict
from iarnet.models.access import ACTOR_MEMO_KEY
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.base import Providers
from iarnet.store.base import Store


@dataclass(frozen=True)
class TemporalChangeStarter:
    """A `ChangeStarter` that starts `DeployApp` workflows."""

    client: Client
    store: Store
    providers: Providers

    async def is_locked(self, app: str) -> bool:
        """Return whether the workflow `change.{app}` is running."""
        return await is_run_open(self.client, f"change.{app}")

    async def start_deployment(self, request: ChangeRequest, actor: str) -> None:
        """Start `DeployApp`, unless a restored node must leave the application alone (decision 0194)."""
        app = request.app
        if await is_newer_than_store(self.store, self.providers, app):
            hint = f"Check its commit, settings and volumes, and run `iarnet deploy {app}`."
            raise Conflict(f"{app} has changed since the node's backup.", where=app, hint=hint)
        try:
            await self.client.start_workflow(
                "DeployApp",
                request,
                id=f"change.{app}",
                task_queue=SHARED_TASK_QUEUE,
                static_summary=f"deploy {app} on push",
                memo={ACTOR_MEMO_KEY: actor},
                task_timeout=WORKFLOW_TASK_TIMEOUT,
                request_eager_start=True,
            )
        except WorkflowAlreadyStartedError:
            raise ChangeInProgress(f"Another change to {app!r} is in progress.", where=app) from None
