"""The `DrainProvider` workflow. Workflow ID: `drain.{provider}`."""

from temporalio import workflow
from temporalio.exceptions import FailureError, is_cancelled_exception

from activities.errors import failure_to_application_error, to_deployment_failure
from activities.moves import MoveActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.errors import Cancelled
from iarnet.models.drain import COMPLETED_MEMO_KEY, REQUEST_MEMO_KEY, DrainRequest, drain_workflow_id
from iarnet.models.move import MOVE_WORKFLOW, MoveRequest
from iarnet.models.workflow_io import ChangeResult
from workflows.change.children import execute_planned
from workflows.runtime.cancellation import is_cancel_requested, raise_if_cancelled, shield_from_cancel
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class DrainProvider:
    """Workflow that cordons a provider, and runs a confirmed plan as one child move after another (decision 0195)."""

    @workflow.run
    async def run(self, request: DrainRequest) -> None:
        """Stop at the first move that fails. A cancellation lets the running move finish, and keeps the cordon."""
        require_workflow_id(drain_workflow_id(request.provider_id))
        workflow.upsert_memo({REQUEST_MEMO_KEY: request})
        await workflow.execute_local_activity_method(
            MoveActivities.cordon_provider, request.provider_id, **LOCAL_ACTIVITY_OPTIONS
        )
        for count, move in enumerate(request.moves, 1):
            if await shield_from_cancel(_run_move(move, request.provider_id)) is None:
                raise_if_cancelled()
            workflow.upsert_memo({COMPLETED_MEMO_KEY: count})


async def _run_move(move: MoveRequest, provider_id: str) -> ChangeResult | None:
    """Run a move once its application's lock is free. Return None if the drain is cancelled before that."""

    async def plan() -> MoveRequest | None:
        return None if is_cancel_requested() else move

    try:
        return await execute_planned(MOVE_WORKFLOW, move.app, plan, ChangeResult)
    except FailureError as error:
        cancelled = Cancelled("Its move was cancelled.", where=move.app)
        failure = to_deployment_failure(cancelled if is_cancelled_exception(error) else error)
        message = f"The drain stopped at {move.app}: {failure.message}"
        hint = f"{failure.hint} To continue, run `iarnet providers drain {provider_id}` again.".strip()
        raise failure_to_application_error(failure.model_copy(update={"message": message, "hint": hint})) from None
