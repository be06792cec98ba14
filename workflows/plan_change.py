"""The `PlanChange` workflow. Workflow ID: `plan.{app}.{n}`."""

from temporalio import workflow

from activities.analysis import AnalysisActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import (
    ANALYZE_OPTIONS,
    LOCAL_ACTIVITY_OPTIONS,
    PREPARE_OPTIONS,
    SOURCE_OPTIONS,
    node_task_queue,
)
from activities.planning import PlanningActivities
from activities.sources import SourceActivities
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.deployment import Deployment
from iarnet.models.plan import Plan
from iarnet.models.workflow_io import ChangeRequest, ImportRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class PlanChange:
    """Workflow for a dry run: fetches, analyzes and plans like a deployment, but reserves and changes nothing."""

    @workflow.run
    async def run(self, request: ChangeRequest) -> Plan:
        """Return the plan that a deployment of `request` would execute."""
        require_workflow_id(f"plan.{request.app}.*")
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        set_search_attributes(app=request.app, cause=request.cause, node=node)
        commit = await self._import_and_analyze(request, node) if request.revision is None else ""
        plan = await execute_on_node(
            node_task_queue(node),
            PlanningActivities.prepare_change,
            PrepareChangeInput(
                deployment=_placeholder_deployment(request, node), request=request, commit=commit, dry_run=True
            ),
            summary="plan and place",
            options=PREPARE_OPTIONS,
        )
        assert plan is not None, "the activity ran on the controlling node"
        return plan

    async def _import_and_analyze(self, request: ChangeRequest, node: str) -> str:
        """Fetch the source if requested, analyze it, and return the commit."""
        commit = request.commit
        if request.fetch or request.git:
            imported = await execute_on_node(
                node_task_queue(node),
                SourceActivities.import_source,
                ImportRequest(app=request.app, git=request.git),
                summary="fetch source",
                options=SOURCE_OPTIONS,
            )
            commit = imported.commit
        analyzed = await execute_on_node(
            node_task_queue(node),
            AnalysisActivities.analyze_source,
            request.to_analyze_request(commit),
            summary="analyze source",
            options=ANALYZE_OPTIONS,
        )
        return analyzed.commit


def _placeholder_deployment(request: ChangeRequest, node: str) -> Deployment:
    """Build the deployment that planning requires as input. It is never recorded or started."""
    info = workflow.info()
    return Deployment(
        id=info.workflow_id,
        app=request.app,
        number=0,
        epoch=0,
        cause=request.cause,
        workflow_id=info.workflow_id,
        run_id=info.run_id,
        node=node,
        started_at=workflow.now(),
    )
