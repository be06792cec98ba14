"""The route that applies the retention policy on request."""

from pydantic import Field

from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from iarnet.errors import PrerequisiteMissing
from iarnet.models.base import StrictBoolean, Value
from iarnet.models.retention import PruneReport, PruneRequest

router = Router(prefix="/api/v1/node", tags=["node"])


class PruneBody(Value):
    """With `dry_run`, nothing is removed."""

    dry_run: StrictBoolean = Field(default=False, examples=[True])


class PruneResult(Value):
    """One report for each node that has providers."""

    dry_run: bool
    nodes: list[PruneReport]


@router.post(
    "/prune",
    operation_id="pruneNode",
    summary="Remove expired images, commits and records",
    responses=error_responses(PrerequisiteMissing),
    dependencies=[require("node.prune", "node")],
)
async def prune_node(
    context: ContextDep, starter: StarterDep, runs: RunsDep, body: PruneBody = PruneBody()
) -> PruneResult:
    """Apply the `retention` settings now, and wait for the result."""
    run = await starter.prune(PruneRequest(node=context.node, dry_run=body.dry_run))
    report = await runs.result(run.workflow_id, run.run_id, PruneReport)
    return PruneResult(dry_run=body.dry_run, nodes=[report])
