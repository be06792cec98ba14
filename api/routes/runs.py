"""Routes that report the progress of a workflow run."""

from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Path
from fastapi.responses import StreamingResponse
from fastapi.sse import ServerSentEvent

from api.deps import RunsDep
from api.errors import error_responses
from api.permissions import MayConfigureDep, require
from api.router import Router
from api.runs.status import RunEnd
from api.streaming.sse import sse_openapi_responses, sse_response
from iarnet.errors import NotFound, PrerequisiteMissing
from iarnet.models.deployment import DeploymentProgress

router = Router(prefix="/api/v1/runs/{workflow_id}/{run_id}", tags=["runs"])

WorkflowId = Annotated[str, Path(pattern=r"^[A-Za-z0-9._-]{1,255}$", examples=["change.shop"])]
RunId = Annotated[str, Path(pattern=r"^[A-Za-z0-9-]{1,64}$")]


@router.get(
    "",
    operation_id="getRun",
    summary="Get a run's progress",
    responses=error_responses(NotFound, PrerequisiteMissing),
    dependencies=[require("run.read", "run")],
)
async def get_run_progress(workflow_id: WorkflowId, run_id: RunId, runs: RunsDep) -> DeploymentProgress:
    """Return a run's current progress or final status."""
    return await runs.progress(workflow_id, run_id)


@router.get(
    "/events",
    operation_id="followRun",
    summary="Follow a run",
    response_class=StreamingResponse,
    responses=error_responses(NotFound, PrerequisiteMissing)
    | sse_openapi_responses({"progress": DeploymentProgress, "done": RunEnd}),
    dependencies=[require("run.read", "run")],
)
async def follow_run(
    workflow_id: WorkflowId, run_id: RunId, runs: RunsDep, may_configure: MayConfigureDep
) -> StreamingResponse:
    """Stream a run's progress as server-sent events.

    `progress` events carry the progress; the final `done` event carries `{progress, result}`. A result can
    contain overrides, so it is null without `app.configure`.
    """
    await runs.check_exists(workflow_id, run_id)
    return sse_response(_progress_events(runs, workflow_id, run_id, with_result=may_configure))


async def _progress_events(
    runs: RunsDep, workflow_id: str, run_id: str, *, with_result: bool
) -> AsyncIterator[ServerSentEvent]:
    async for update in runs.follow(workflow_id, run_id):
        if isinstance(update, RunEnd):
            yield ServerSentEvent(event="done", data=update if with_result else RunEnd(progress=update.progress))
        else:
            yield ServerSentEvent(event="progress", data=update)
