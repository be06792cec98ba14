"""The `UpgradeResource` workflow (decision 0180). Workflow ID: `upgrade.{resource}`."""

from typing import TypeVar

from temporalio import workflow

from activities.errors import failure_to_application_error, to_application_error, to_deployment_failure
from activities.options import FINISH_CHANGE_OPTIONS, LOCAL_ACTIVITY_OPTIONS
from activities.resources import ResourceActivities
from iarnet.errors import Conflict
from iarnet.models.backup import (
    BACKUP_WORKFLOW,
    RESTORE_WORKFLOW,
    BackupRequest,
    BackupResult,
    RestoreRequest,
    RestoreResult,
)
from iarnet.models.base import Value
from iarnet.models.deployment import DeploymentFailure, DeploymentProgress
from iarnet.models.resource_changes import DeployResourceRequest, ResourceDeployment, ResourceResult
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from workflows.change.children import execute_locked
from workflows.change.data_steps import capture_failure
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

R = TypeVar("R")


@workflow.defn
class UpgradeResource:
    """Workflow that backs up a resource, deploys its new major version, and restores the backup if the type needs it.

    Each step is a child workflow that holds the resource's lock, and that `iarnet cancel` cancels.
    """

    @single_input_workflow_init
    def __init__(self, request: DeployResourceRequest) -> None:
        self._name = request.resource
        self._step = "planning"

    @workflow.run
    async def run(self, request: DeployResourceRequest) -> ResourceResult:
        """Upgrade the resource. Once the backup is complete, cancelling this run has no effect."""
        require_workflow_id(f"upgrade.{self._name}")
        set_search_attributes(app=self._name)
        plan = await workflow.execute_local_activity_method(
            ResourceActivities.plan_resource_upgrade, request, **LOCAL_ACTIVITY_OPTIONS
        )
        if not plan.upgrade:
            hint = f"Run `iarnet resources update {self._name}` again."
            raise to_application_error(Conflict("The major version does not change.", where=self._name, hint=hint))
        try:
            backup = await self._run_step(
                "backing up", BACKUP_WORKFLOW, BackupRequest(app=self._name, cause="upgrade"), BackupResult
            )
        except Exception as error:
            raise_if_cancelled()
            raise _build_error(
                to_deployment_failure(error), f"Without a backup, {self._name} was not changed."
            ) from None
        raise_if_cancelled()
        await shield_from_cancel(self._upgrade(request, plan, backup.id))
        return ResourceResult(
            resource=self._name, notes=(f"Backup {backup.id} has the data from before the upgrade.",)
        )

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step."""
        return DeploymentProgress(app=self._name, step=self._step)

    async def _upgrade(self, request: DeployResourceRequest, plan: ResourceDeployment, backup_id: str) -> None:
        has_data = f"Backup {backup_id} has the data from before the upgrade."
        deployment = request.model_copy(update={"backup_id": backup_id})
        if failure := await capture_failure(
            self._run_step("deploying", "DeployResource", deployment, ResourceResult)
        ):
            raise _build_error(failure, has_data)
        if plan.upgrade != "restore":
            return
        restore = RestoreRequest(app=self._name, backup_id=backup_id)
        if failure := await capture_failure(self._run_step("restoring", RESTORE_WORKFLOW, restore, RestoreResult)):
            if not_reverted := await capture_failure(self._revert(plan)):
                text = f"Returning to the earlier version also failed: {not_reverted.message} {has_data}"
                hint = f"Keep its applications stopped, and run `iarnet backups restore {backup_id}`."
                raise _build_error(failure.model_copy(update={"hint": hint}), text)
            raise _build_error(failure, "The earlier version runs again.")

    async def _revert(self, plan: ResourceDeployment) -> None:
        await workflow.execute_local_activity_method(
            ResourceActivities.require_intact_volumes, self._name, **LOCAL_ACTIVITY_OPTIONS
        )
        rollback = ChangeRequest(app=self._name, cause="rollback", fetch=False, revision=plan.previous_revision)
        await self._run_step("rolling back", "DeployApp", rollback, ChangeResult)
        previous = plan.resource.model_copy(update={"settings": plan.previous_settings})
        await workflow.execute_local_activity_method(
            ResourceActivities.save_resource_settings, previous, **FINISH_CHANGE_OPTIONS
        )

    async def _run_step(self, step: str, kind: str, request: Value, result_type: type[R]) -> R:
        self._step = step
        return await execute_locked(kind, self._name, request, result_type)


def _build_error(failure: DeploymentFailure, text: str) -> Exception:
    message = f"{failure.message.removesuffix('.')}. {text}"
    return failure_to_application_error(failure.model_copy(update={"message": message}))
