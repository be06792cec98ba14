"""The `ImportApp` workflow. Workflow ID: `import.{app}.{ref}`."""

import asyncio

from temporalio import workflow
from temporalio.exceptions import ActivityError

from activities.node_selection import NodeSelectionActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS, SOURCE_OPTIONS, node_task_queue
from activities.sources import SourceActivities
from iarnet.models.workflow_io import ImportAppResult, ImportRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import is_cancel_requested, shield_from_cancel
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class ImportApp:
    """Workflow that resolves a Git ref to a commit, fetches the commit and records it."""

    @workflow.run
    async def run(self, request: ImportRequest) -> ImportAppResult:
        """Import the source on the application's controlling node."""
        require_workflow_id(f"import.{request.app}.*")
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        set_search_attributes(app=request.app, node=node)
        try:
            return await execute_on_node(
                node_task_queue(node),
                SourceActivities.import_source,
                request,
                summary="fetch source",
                options=SOURCE_OPTIONS,
            )
        except (ActivityError, asyncio.CancelledError):
            if not is_cancel_requested():
                raise
        await shield_from_cancel(self._abandon(request.app))
        raise asyncio.CancelledError

    async def _abandon(self, app: str) -> None:
        await workflow.execute_local_activity_method(SourceActivities.abandon_import, app, **LOCAL_ACTIVITY_OPTIONS)
