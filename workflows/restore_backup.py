"""The `RestoreBackup` workflow. Workflow ID: `change.{app}`."""

import asyncio

from temporalio import workflow

from activities.errors import failure_to_application_error
from activities.options import BACKUP_OPTIONS, FINISH_CHANGE_OPTIONS, LOCAL_ACTIVITY_OPTIONS, with_rollback_deadline
from activities.restores import RestoreActivities
from iarnet.errors import Cancelled
from iarnet.models.backup import (
    BackupPlan,
    BeginRestoreInput,
    FinishInput,
    ReplacementInput,
    RestorePlan,
    RestoreRequest,
    RestoreResult,
    StagedVolume,
    StageUnitInput,
)
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from workflows.change.data_steps import DataSteps, capture_failure
from workflows.change.saga import ChangeSaga
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_ROLLBACK_OPTIONS = with_rollback_deadline(BACKUP_OPTIONS)


@workflow.defn
class RestoreBackup:
    """Workflow that verifies a backup in scratch volumes, and then replaces an application's data with those.

    The earlier data is backed up first, and is put back if the replacement fails. Once the replacement has begun, a
    cancellation has no effect, and after a termination, `iarnet.data.backups.fence` keeps the instances stopped.
    """

    @single_input_workflow_init
    def __init__(self, request: RestoreRequest) -> None:
        self._request = request
        self._steps = DataSteps(request.app)
        self._deployment: ChangeSaga | None = None
        self._previous: BackupPlan | None = None
        self._volumes: list[StagedVolume] = []

    @workflow.run
    async def run(self, request: RestoreRequest) -> RestoreResult:
        """Verify the backup, and unless that is all, restore it."""
        require_workflow_id(change_workflow_id(request.app))
        set_search_attributes(app=request.app)
        plan = await shield_from_cancel(self._begin())
        failure = await capture_failure(self._prepare(plan))
        return await shield_from_cancel(self._conclude(plan.id, failure))

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are paused or are being deployed, which must not be healed."""
        return sorted(self._steps.held_instances | (self._deployment.held_instances if self._deployment else set()))

    async def _begin(self) -> RestorePlan:
        begin = BeginRestoreInput(request=self._request, actor=get_run_actor())
        return await workflow.execute_local_activity_method(
            RestoreActivities.begin_restore, begin, **LOCAL_ACTIVITY_OPTIONS
        )

    async def _prepare(self, plan: RestorePlan) -> None:
        """Do everything that leaves the application's data as it is. Afterward, its instances are paused."""
        if plan.deployment:
            self._deployment = ChangeSaga("deploy", plan.deployment)
            await self._deployment.run()
        units = await workflow.execute_local_activity_method(
            RestoreActivities.plan_restore, self._request, **LOCAL_ACTIVITY_OPTIONS
        )
        for unit in units:
            raise_if_cancelled()
            stage = StageUnitInput(restore_id=plan.id, unit=unit)
            self._volumes += await self._steps.execute(
                RestoreActivities.stage_restore, stage, f"{unit.component}: verify"
            )
        raise_if_cancelled()
        if not self._request.verify_only:
            self._previous = await shield_from_cancel(self._begin_previous_backup(plan.id))
            await self._steps.save_parts(self._previous)
            await self._steps.execute(RestoreActivities.check_previous_backup, plan.id, "check the earlier data")
            raise_if_cancelled()

    async def _begin_previous_backup(self, id: str) -> BackupPlan:
        replacement = ReplacementInput(restore_id=id, volumes=tuple(self._volumes))
        return await workflow.execute_local_activity_method(
            RestoreActivities.begin_previous_backup, replacement, **LOCAL_ACTIVITY_OPTIONS
        )

    async def _conclude(self, id: str, failure: DeploymentFailure | None) -> RestoreResult:
        if self._previous:
            await self._steps.finish_backup(self._previous.id, failure)
        if failure:
            await capture_failure(self._steps.resume())
            if not self._request.verify_only:
                failure = _append(failure, f"The data of {self._request.app} was not changed.")
        elif self._previous:
            replacement = ReplacementInput(restore_id=id, volumes=tuple(self._volumes))
            if failure := await capture_failure(self._replace(replacement)):
                failure = await self._roll_back(replacement, self._previous, failure)
        await self._steps.release_hold()
        await capture_failure(self._steps.execute(RestoreActivities.remove_scratch, id, "remove scratch volumes"))
        result = await workflow.execute_local_activity_method(
            RestoreActivities.finish_restore, FinishInput(id=id, failure=failure), **FINISH_CHANGE_OPTIONS
        )
        if failure and failure.code == Cancelled.__name__:
            raise asyncio.CancelledError
        if problem := result.failure or failure:
            raise failure_to_application_error(problem)
        return result

    async def _replace(self, replacement: ReplacementInput) -> None:
        await self._steps.execute(RestoreActivities.replace_volumes, replacement, "replace the data")
        await self._steps.resume()

    async def _roll_back(
        self, replacement: ReplacementInput, previous: BackupPlan, failure: DeploymentFailure
    ) -> DeploymentFailure:
        """Put the earlier data back. If that fails, the instances stay stopped. Return the failure to record."""
        if not_reverted := await capture_failure(self._revert(replacement, previous)):
            hint = f"Fix the cause, then run `iarnet backups restore {previous.id}`."
            text = f"Putting the earlier data back also failed: {not_reverted.message}"
            return _append(failure, text).model_copy(update={"hint": hint})
        not_resumed = await capture_failure(self._steps.resume())
        return _append(failure, f"The earlier data is back. {not_resumed.message if not_resumed else ''}")

    async def _revert(self, replacement: ReplacementInput, previous: BackupPlan) -> None:
        await self._steps.pause(previous.paused, _ROLLBACK_OPTIONS)
        await self._steps.execute(RestoreActivities.revert_volumes, replacement, "revert the data", _ROLLBACK_OPTIONS)


def _append(failure: DeploymentFailure, text: str) -> DeploymentFailure:
    return failure.model_copy(update={"message": f"{failure.message.removesuffix('.')}. {text}".strip()})
