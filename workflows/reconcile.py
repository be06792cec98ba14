"""The `Reconcile` workflow. Workflow ID: `reconcile.{provider}`, optionally with a suffix."""

from datetime import timedelta

from temporalio import workflow

from activities.options import RECONCILE_OPTIONS, node_task_queue
from activities.reconcile import ReconcileActivities, has_deferred_drift_findings
from activities.watches import WatchActivities
from iarnet.models.reconciliation import DriftFinding, ProviderDriftReport, ReconcilePassInput, ReconcileRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.actor import get_run_actor
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_PASS_INTERVAL_S = 10.0


@workflow.defn
class Reconcile:
    """Workflow that compares a provider with the store and corrects the drift. Concurrent runs are safe."""

    @workflow.run
    async def run(self, request: ReconcileRequest) -> ProviderDriftReport:
        """Reconcile the provider, repeating up to `max_passes` times while findings are deferred."""
        require_workflow_id(f"reconcile.{request.provider_id}", f"reconcile.{request.provider_id}.*")
        home = await workflow.execute_local_activity_method(
            WatchActivities.get_home_node, request.provider_id, start_to_close_timeout=timedelta(seconds=10)
        )
        set_search_attributes(node=home)
        report = await self._run_pass(request, home)
        resolved: list[DriftFinding] = []
        while request.max_passes > 1 and not request.dry_run and has_deferred_drift_findings(report.findings):
            resolved += [finding for finding in report.findings if finding.outcome == "done"]
            await workflow.sleep(_PASS_INTERVAL_S)
            request = request.model_copy(update={"max_passes": request.max_passes - 1})
            report = await self._run_pass(request, home)
        return report.model_copy(update={"findings": (*resolved, *report.findings)})

    async def _run_pass(self, request: ReconcileRequest, home: str) -> ProviderDriftReport:
        report = await execute_on_node(
            node_task_queue(home),
            ReconcileActivities.reconcile_provider,
            ReconcilePassInput(**dict(request), actor=get_run_actor()),
            summary=f"compare {request.provider_id} with the store",
            options=RECONCILE_OPTIONS,
        )
        workflow.set_current_details(_render_details(report))
        return report


def _render_details(report: ProviderDriftReport) -> str:
    """Render the findings as Markdown for the Temporal web UI."""
    rows = [f"| {f.kind} | {f.name} | {f.action} | {f.outcome} | {f.problem or f.reason} |" for f in report.findings]
    return (
        "\n".join(["| kind | name | action | outcome | reason |", "|---|---|---|---|---|", *rows])
        if rows
        else "no drift found"
    )
