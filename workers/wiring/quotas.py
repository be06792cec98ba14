"""Connects the reclaiming of quotas to the workflows that change applications."""

from functools import partial

from temporalio.client import Client, WorkflowExecutionStatus

from activities.watches import WatchActivities
from iarnet.models.workflow_io import ChangeRequest
from iarnet.quotas.reclaimer import QuotaReclaimer
from iarnet.store.base import Clock, Store


def create_reclaimer(
    store: Store, watches: WatchActivities, client: Client, node: str, clock: Clock
) -> QuotaReclaimer:
    """Create a node's reclaimer. It starts nothing until it runs."""
    return QuotaReclaimer(store, partial(_stop_app, watches, client), node, clock)


async def _stop_app(watches: WatchActivities, client: Client, app: str) -> bool:
    """Start `StopApp`, or cancel the deployment that holds the lock: one can be made to last for a day."""
    if await watches.start_change(ChangeRequest(app=app, cause="stop", fetch=False)):
        return True
    change = await client.get_workflow_handle(f"change.{app}").describe()
    if change.workflow_type == "DeployApp" and change.status == WorkflowExecutionStatus.RUNNING:
        await client.get_workflow_handle(change.id, run_id=change.run_id).cancel()
    return False
