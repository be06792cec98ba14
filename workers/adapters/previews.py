"""Connects the controller of previews to the workflows that change applications."""

from functools import partial

from temporalio.client import Client
from temporalio.exceptions import WorkflowAlreadyStartedError

from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.apps.environments.preview_controller import PreviewController
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.base import Providers
from iarnet.store.base import Clock, Store


def create_preview_controller(
    store: Store, providers: Providers, client: Client, node: str, clock: Clock
) -> PreviewController:
    """Create a node's controller of previews. It starts nothing until it runs."""
    return PreviewController(store, providers, partial(_start_change, client), node, clock)


async def _start_change(client: Client, request: ChangeRequest) -> bool:
    try:
        await client.start_workflow(
            "DeleteApp" if request.cause == "delete" else "DeployApp",
            request,
            id=f"change.{request.app}",
            task_queue=SHARED_TASK_QUEUE,
            static_summary=f"{request.cause} {request.app}",
            task_timeout=WORKFLOW_TASK_TIMEOUT,
            memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
        )
    except WorkflowAlreadyStartedError:
        return False
    return True
