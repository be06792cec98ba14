"""Would today's code do what a recorded run did?"""

from fastapi import APIRouter

from api.deps import Given
from api.errors import refusals
from api.schemas.requests import ReplayBody
from iarnet.errors import NotFound, PrerequisiteMissing
from iarnet.models.workflow_io import ReplayReport

router = APIRouter(prefix="/api/v1", tags=["runs"])


@router.post(
    "/replay",
    operation_id="replayRun",
    summary="Replay a run's history against today's code and report any difference",
    responses=refusals(NotFound, PrerequisiteMissing),
)
async def replay(body: ReplayBody, given: Given) -> ReplayReport:
    return await given.replay(body.workflow_id, body.run_id)
