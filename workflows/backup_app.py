"""The `BackupApp` workflow. Workflow ID: `change.{app}`."""

import asyncio

from temporalio import workflow

from activities.backups import BackupActivities
from activities.errors import failure_to_application_error
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.errors import Cancelled
from iarnet.models.backup import BackupPlan, BackupRequest, BackupResult, BeginBackupInput
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from workflows.change.backup_steps import BackupSteps
from workflows.change.data_steps import DataSteps
from workflows.change.manifest_steps import back_up_resources, save_manifest
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class BackupApp:
    """Workflow that backs up an application or a resource. Whatever it stops, it starts again."""

    @single_input_workflow_init
    def __init__(self, request: BackupRequest) -> None:
        self._steps = DataSteps(request.app)
        self._groups = BackupSteps(self._steps)

    @workflow.run
    async def run(self, request: BackupRequest) -> BackupResult:
        """Store every part, and record the result."""
        require_workflow_id(change_workflow_id(request.app))
        set_search_attributes(app=request.app)
        plan = await shield_from_cancel(self._begin(request))
        # Databases come first, so that the files which their records name are in the backup.
        failure = await back_up_resources(plan)
        failure = await self._groups.save_groups(plan) or failure
        failure = await save_manifest(self._steps, plan.id, failure)
        return await shield_from_cancel(self._conclude(plan, failure))

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are paused, which must not be healed."""
        return sorted(self._steps.held_instances)

    async def _begin(self, request: BackupRequest) -> BackupPlan:
        begin = BeginBackupInput(request=request, actor=get_run_actor())
        return await workflow.execute_local_activity_method(
            BackupActivities.begin_backup, begin, **LOCAL_ACTIVITY_OPTIONS
        )

    async def _conclude(self, plan: BackupPlan, failure: DeploymentFailure | None) -> BackupResult:
        await self._steps.release_hold()
        # A complete backup stays usable even if its component does not start again.
        result = await self._steps.finish_backup(plan.id, failure)
        if failure and failure.code == Cancelled.__name__:
            raise asyncio.CancelledError
        if problem := failure or self._groups.not_resumed:
            raise failure_to_application_error(problem)
        return result
