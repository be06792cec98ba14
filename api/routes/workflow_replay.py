"""Route that checks a recorded workflow run for nondeterminism."""

from api.deps import ContextDep, RunsDep
from api.errors import error_responses
from api.permissions import AccessDep, require
from api.router import Router
from api.schemas.requests import ReplayBody
from iarnet.errors import NotFound, PrerequisiteMissing
from iarnet.models.workflow_io import ReplayReport

router = Router(prefix="/api/v1", tags=["runs"])


@router.post(
    "/replay",
    operation_id="replayRun",
    summary="Replay a run",
    responses=error_responses(NotFound, PrerequisiteMissing),
    dependencies=[require("run.replay", "run")],
)
async def replay_run(body: ReplayBody, context: ContextDep, access: AccessDep, runs: RunsDep) -> ReplayReport:
    """Replay a run's history against the current code and report any difference."""
    await access.authorize("run", body.workflow_id)
    await runs.check_not_inherited(body.workflow_id, body.run_id)
    return await context.replay(body.workflow_id, body.run_id)
