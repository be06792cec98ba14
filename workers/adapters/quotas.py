"""Connects the reclaiming of quotas to the workflows that change applications."""

from functools import partial

from temporalio.client import Client
from temporalio.common import WorkflowIDConflictPolicy

from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from activities.watches import WatchActivities
from iarnet.access.quotas.reclaimer import QuotaReclaimer
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.move import MOVE_WORKFLOW
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.base import Clock, Store


def create_reclaimer(
    store: Store, watches: WatchActivities, client: Client, node: str, clock: Clock
) -> QuotaReclaimer:
    """Create a node's reclaimer. It starts nothing until it runs."""
    return QuotaReclaimer(store, partial(_stop_app, watches, client), node, clock)


async def _stop_app(watches: WatchActivities, client: Client, app: str) -> bool:
    """Start `StopApp`, and return False if another stop or a deletion holds the lock."""
    request, workflow_id = ChangeRequest(app=app, cause="stop", fetch=False), f"change.{app}"
    if await watches.start_change(request):
        return True
    holder = await client.get_workflow_handle(workflow_id).describe()
    if holder.workflow_type not in ("DeployApp", "DeployResource", MOVE_WORKFLOW):
        return False
    # Waiting or cancelling would let a user keep the lock, with one long deployment or a series of them.
    await client.start_workflow(
        "StopApp",
        request,
        id=workflow_id,
        task_queue=SHARED_TASK_QUEUE,
        id_conflict_policy=WorkflowIDConflictPolicy.TERMINATE_EXISTING,
        static_summary=f"stop {app}",
        task_timeout=WORKFLOW_TASK_TIMEOUT,
        memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
    )
    return True
