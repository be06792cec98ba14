"""The `UpgradeResource` workflow (decision 0180). Workflow ID: `change.{resource}`."""

import asyncio

from temporalio import workflow

from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import FINISH_CHANGE_OPTIONS, LOCAL_ACTIVITY_OPTIONS
from activities.resources import ResourceActivities
from iarnet.models.backup import BackupRequest, RestoreRequest
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress, DeploymentStatus
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.plan import WARNING_PREFIX, Plan
from iarnet.models.resource_changes import DeployResourceRequest, ResourceDeployment, ResourceResult
from workflows.backup_app import BackupApp
from workflows.change.data_steps import DataSteps, capture_failure
from workflows.change.saga import ChangeSaga
from workflows.restore_backup import RestoreBackup
from workflows.runtime.cancellation import ignore_cancellation, raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class UpgradeResource:
    """Workflow that backs up a resource, deploys its new major version, and restores the backup if the type needs it.

    `BackupApp` and `RestoreBackup` run inline: as child workflows, they would need the lock that this run holds.
    """

    @single_input_workflow_init
    def __init__(self, request: DeployResourceRequest) -> None:
        self._name = request.resource
        self._steps = DataSteps(self._name)
        self._backup = BackupApp(BackupRequest(app=self._name))
        self._change: _UpgradeSaga | None = None

    @workflow.run
    async def run(self, request: DeployResourceRequest) -> ResourceResult:
        """Upgrade the resource, or complete an interrupted upgrade. Its clients stay out until its data is whole."""
        require_workflow_id(change_workflow_id(self._name))
        set_search_attributes(app=self._name)
        plan = await workflow.execute_local_activity_method(
            ResourceActivities.plan_resource_upgrade, request, **LOCAL_ACTIVITY_OPTIONS
        )
        previous = plan.resource.model_copy(update={"settings": plan.previous_settings})
        try:
            backup_id = plan.resource.upgrade_backup_id or await self._back_up(previous)
        except (Exception, asyncio.CancelledError) as error:
            await shield_from_cancel(self._save_settings(previous))
            raise_if_cancelled()
            text = f"Without a backup, {self._name} was not changed."
            raise failure_to_application_error(_append(to_deployment_failure(error), text)) from None
        self._change = _UpgradeSaga(plan, backup_id)
        try:
            result = await self._change.run()
        except (Exception, asyncio.CancelledError):
            if self._change.has_earlier_data:
                await shield_from_cancel(self._save_settings(previous))
            raise
        await shield_from_cancel(self._save_settings(plan.resource))
        note = f"Backup {backup_id} has the data from before the upgrade."
        return ResourceResult(resource=self._name, notes=(*result.notes, *self._change.warnings, note))

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step, and the phase of the resource's component."""
        return (
            self._change.tracker.progress if self._change else DeploymentProgress(app=self._name, step="backing up")
        )

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are being paused, started or removed, which must not be healed."""
        if self._change:
            return sorted({*self._change.held_instances, *self._change.restore.held_instances()})
        return sorted({*self._steps.held_instances, *self._backup.held_instances()})

    async def _back_up(self, resource: ManagedResource) -> str:
        """Shut out every writer, make the backup, and return its ID."""
        await shield_from_cancel(self._end_sessions())
        raise_if_cancelled()
        backup = await self._backup.run(BackupRequest(app=self._name, cause="upgrade"))
        raise_if_cancelled()
        await workflow.execute_local_activity_method(
            ResourceActivities.save_upgrade_backup, args=[resource.name, backup.id], **LOCAL_ACTIVITY_OPTIONS
        )
        return backup.id

    async def _end_sessions(self) -> None:
        """Refuse new clients, and restart the server, which ends what `iarnet exec` has started in it."""
        instances = await workflow.execute_local_activity_method(
            ResourceActivities.begin_resource_upgrade, self._name, **LOCAL_ACTIVITY_OPTIONS
        )
        try:
            await self._steps.pause(instances)
        finally:
            try:
                await self._steps.resume()
            finally:
                await self._steps.release_hold()

    async def _save_settings(self, resource: ManagedResource) -> None:
        await workflow.execute_local_activity_method(
            ResourceActivities.save_resource_settings, resource, **FINISH_CHANGE_OPTIONS
        )


class _UpgradeSaga(ChangeSaga):
    """A deployment that includes the restore of a backup, so that a failed restore rolls it back.

    After a failure, `has_earlier_data` tells whether the earlier version has the data that it had before.
    """

    def __init__(self, plan: ResourceDeployment, backup_id: str) -> None:
        assert plan.change, "only a template has versions"
        super().__init__("deploy", plan.change)
        self._is_in_place = plan.upgrade == "in-place"
        self._is_resumed = bool(plan.resource.upgrade_backup_id)
        self._restore_request = RestoreRequest(app=plan.resource.name, backup_id=backup_id)
        self._can_restore = True  # a run records one restore
        self.restore = RestoreBackup(self._restore_request)
        self.warnings: list[str] = []
        self.has_earlier_data = not self._is_resumed

    async def _apply(self, deployment: Deployment) -> None:
        await super()._apply(deployment)
        if self._is_resumed or not self._is_in_place:
            self._enter_step("restoring")
            await self._restore()

    async def _roll_back(self, deployment: Deployment, plan: Plan) -> None:
        is_converted = self._is_in_place and self._executor is not None
        is_intact, self.has_earlier_data = self.has_earlier_data and not is_converted, False
        await workflow.execute_local_activity_method(
            ResourceActivities.require_intact_volumes, deployment.app, **LOCAL_ACTIVITY_OPTIONS
        )
        if is_intact or not self._can_restore:
            await super()._roll_back(deployment, plan)
            self.has_earlier_data = is_intact
            return
        # The earlier version may not start on converted files, but the restore needs only its instance to exist.
        is_down = await capture_failure(super()._roll_back(deployment, plan))
        with ignore_cancellation():
            await self._restore()
        if is_down:
            await super()._roll_back(deployment, plan)
        self.has_earlier_data = True

    async def _compensate(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None
    ) -> tuple[DeploymentStatus, DeploymentFailure | None]:
        status, failure = await super()._compensate(deployment, status, failure)
        if failure is None:
            return status, None
        if self.has_earlier_data:
            return status, _append(failure, "The earlier version runs on its data.")
        backup_id = self._restore_request.backup_id
        # The failure's own step comes first: no update is possible while a restore has left incomplete files.
        hint = f"{failure.hint} Then `iarnet resources set {deployment.app}` restores backup {backup_id}.".strip()
        failure = _append(failure, "The upgrade is incomplete, so no client can start.")
        return status, failure.model_copy(update={"hint": hint})

    async def _restore(self) -> None:
        self._can_restore = False
        try:
            restored = await self.restore.run(self._restore_request)
            self.warnings = [WARNING_PREFIX + note for note in restored.notes]
        finally:
            # The restore has released the hold on the health watch, which belongs to the whole run.
            await shield_from_cancel(self._acquire_hold())


def _append(failure: DeploymentFailure, text: str) -> DeploymentFailure:
    return failure.model_copy(update={"message": f"{failure.message.removesuffix('.')}. {text}"})
