"""The `RestoreBackup` workflow. Workflow ID: `change.{app}`."""

import asyncio
from functools import partial

from temporalio import workflow

from activities.errors import failure_to_application_error
from activities.options import BACKUP_OPTIONS, FINISH_CHANGE_OPTIONS, LOCAL_ACTIVITY_OPTIONS, with_rollback_deadline
from activities.restores import RestoreActivities
from iarnet.errors import Cancelled, InstanceFailed, error_from_details
from iarnet.models.backup import (
    BackupPlan,
    BeginRestoreInput,
    FinishInput,
    ManifestInput,
    ReplacementInput,
    ReplacementPlan,
    RestorePlan,
    RestoreRequest,
    RestoreResult,
    SafetyBackupInput,
    StagedVolume,
    StageUnitInput,
)
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.workflow_io import ChangeResult
from workflows.change.children import execute_planned
from workflows.change.data_steps import DataSteps, capture_failure
from workflows.change.manifest_steps import recreate_app, save_manifest, verify_manifest
from workflows.change.restore_saga import RestoreSaga
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import ignore_cancellation, raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_ROLLBACK_OPTIONS = with_rollback_deadline(BACKUP_OPTIONS)


@workflow.defn
class RestoreBackup:
    """Workflow that verifies a backup in scratch volumes, and then replaces an application's data with those.

    The earlier data is backed up first, and is put back if the replacement fails. Once the replacement has begun, a
    cancellation has no effect, and after a termination, `iarnet.data.backups.fence` keeps the instances stopped.
    For an application that is not running, or whose release phase is newer than the backup, all of this is a step of
    the deployment that starts it.
    """

    @single_input_workflow_init
    def __init__(self, request: RestoreRequest) -> None:
        self._request = request
        self._steps = DataSteps(request.app)
        self._deployment: RestoreSaga | None = None
        self._replacement: ReplacementPlan | None = None
        self._safety_backup_id = ""
        self._is_served = False
        self._failure: DeploymentFailure | None = None

    @workflow.run
    async def run(self, request: RestoreRequest) -> RestoreResult:
        """Verify the backup, and unless that is all, restore it."""
        require_workflow_id(change_workflow_id(request.app))
        set_search_attributes(app=request.app)
        plan = await shield_from_cancel(self._begin())
        if plan.is_missing:
            failure = await self._recreate(plan)
        else:
            failure = await (self._restore_and_start(plan) if plan.deployment else self._restore(plan.id))
        if plan.clients and not failure:
            with ignore_cancellation():
                failure = await shield_from_cancel(self._migrate_clients(plan.clients))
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

    async def _recreate(self, plan: RestorePlan) -> DeploymentFailure | None:
        async def record() -> None:
            nonlocal plan
            deployment = await recreate_app(self._steps, ManifestInput(restore_id=plan.id, request=self._request))
            plan = plan.model_copy(update={"deployment": deployment})

        return await capture_failure(record()) or await self._restore_and_start(plan)

    async def _restore_and_start(self, plan: RestorePlan) -> DeploymentFailure | None:
        def explain(failure: DeploymentFailure) -> DeploymentFailure:
            if saga.is_restored:
                hint = plan.schema_hint or failure.hint
                return self._describe_failed_start(failure.model_copy(update={"hint": hint}))
            return self._failure or self._add_unchanged(failure)

        self._deployment = saga = RestoreSaga(plan, partial(self._restore, plan.id), explain)
        if not (failure := await capture_failure(saga.run())):
            with ignore_cancellation():
                failure = await shield_from_cancel(self._await_members())
            failure = failure and self._describe_failed_start(failure)
        return self._failure or failure

    async def _migrate_clients(self, clients: tuple[str, ...]) -> DeploymentFailure | None:
        """Run the release phases of the applications that use the restored resource. Return the first failure."""
        first: DeploymentFailure | None = None
        for app in clients:
            plan = partial(
                workflow.execute_local_activity_method,
                RestoreActivities.plan_client_release,
                self._request.model_copy(update={"app": app}),
                **LOCAL_ACTIVITY_OPTIONS,
            )
            if failure := await capture_failure(execute_planned("DeployApp", app, plan, ChangeResult)):
                message = f"The data was restored, but the release phase of {app} failed. {failure.message}"
                first = first or failure.model_copy(update={"message": message})
        return first

    async def _restore(self, id: str) -> DeploymentFailure | None:
        failure = await capture_failure(self._prepare(id))
        with ignore_cancellation():
            self._failure = await shield_from_cancel(self._complete(id, failure))
        return self._failure

    async def _prepare(self, id: str) -> None:
        """Do everything that leaves the application's data as it is. Afterward, its instances are paused."""
        steps = self._steps
        volumes: list[StagedVolume] = []
        for unit in await steps.execute(RestoreActivities.plan_restore, self._request, "match the parts"):
            raise_if_cancelled()
            stage = StageUnitInput(restore_id=id, unit=unit)
            volumes += await steps.execute(RestoreActivities.stage_restore, stage, f"{unit.component}: verify")
        raise_if_cancelled()
        if self._request.verify_only:
            await verify_manifest(steps, ManifestInput(restore_id=id, request=self._request))
        if not volumes:
            return
        staged = ReplacementInput(restore_id=id, volumes=tuple(volumes))
        self._replacement = plan = await steps.execute(RestoreActivities.plan_replacement, staged, "find the volumes")
        if plan.safety_targets:
            await self._make_safety_backup(plan)
        elif plan.paused:
            await steps.pause(plan.paused)
        raise_if_cancelled()

    async def _make_safety_backup(self, plan: ReplacementPlan) -> None:
        """Back up the earlier data to the first target that takes it."""
        failure: DeploymentFailure | None = None
        for target in plan.safety_targets:
            problem = failure.message if failure else ""
            begin = SafetyBackupInput(replacement=plan.replacement, target=target, problem=problem)
            backup = await shield_from_cancel(self._begin_safety_backup(begin))
            failure = await capture_failure(self._save(backup, plan))
            await shield_from_cancel(self._steps.finish_backup(backup.id, failure))
            raise_if_cancelled()
            if not failure:
                self._safety_backup_id = backup.id
                return
        assert failure, "there is a target"
        hint = f"{failure.hint} Pass --safety-backup with another target, or with `none` to discard the current data."
        message = f"The safety backup failed. {failure.message}"
        raise error_from_details(failure.model_dump() | {"message": message, "hint": hint.strip()})

    async def _begin_safety_backup(self, begin: SafetyBackupInput) -> BackupPlan:
        return await workflow.execute_local_activity_method(
            RestoreActivities.begin_safety_backup, begin, **LOCAL_ACTIVITY_OPTIONS
        )

    async def _save(self, backup: BackupPlan, plan: ReplacementPlan) -> None:
        await self._steps.save_parts(backup, plan.paused)
        id = plan.replacement.restore_id
        await self._steps.execute(RestoreActivities.check_safety_backup, id, "check the safety backup")

    async def _complete(self, id: str, failure: DeploymentFailure | None) -> DeploymentFailure | None:
        """Replace the data unless the preparation has failed, and clean up. Return the failure to record."""
        if failure:
            await capture_failure(self._steps.resume())
            failure = self._add_unchanged(failure)
        elif self._replacement:
            failure = await self._replace(self._replacement)
        if not self._deployment:  # a deployment releases the run's hold when it ends
            await self._steps.release_hold()
        await capture_failure(self._steps.execute(RestoreActivities.remove_scratch, id, "remove scratch volumes"))
        return failure

    async def _replace(self, plan: ReplacementPlan) -> DeploymentFailure | None:
        states = {volume.earlier_data for volume in plan.replacement.volumes}
        replacing = self._steps.execute(RestoreActivities.replace_volumes, plan.replacement, "replace the data")
        if failure := await capture_failure(replacing):
            can_revert = self._safety_backup_id or states == {"missing"}
            return await self._roll_back(plan, failure) if can_revert else failure
        failure = await capture_failure(self._steps.resume())
        if not (failure or self._deployment):
            failure = await self._await_members()
        # What did not run on the earlier data is no reason to go back to it. The deployment reports what fails.
        if self._deployment or not failure:
            return None
        # Going back would discard what clients have written since.
        if self._is_served or not self._safety_backup_id:
            return self._describe_failed_start(failure)
        app = self._request.app
        hint = (
            f"{failure.hint} To keep the restored data even then, run `iarnet apps stop {app}` and restore it again."
        )
        return await self._roll_back(plan, failure.model_copy(update={"hint": hint}))

    async def _await_members(self) -> DeploymentFailure | None:
        """Wait for a replicated resource, whose members count as healthy before they have a primary."""

        async def wait(id: str) -> None:
            waiting = self._steps.execute(RestoreActivities.await_restored_members, id, "wait for the members")
            if reason := await waiting:
                self._is_served = True
                raise InstanceFailed(reason, where=app, hint=f"See `iarnet status {app}`.")

        app, plan = self._request.app, self._replacement
        return await capture_failure(wait(plan.replacement.restore_id)) if plan and plan.has_members else None

    async def _roll_back(self, plan: ReplacementPlan, failure: DeploymentFailure) -> DeploymentFailure:
        """Put the earlier data back. If that fails, the instances stay stopped. Return the failure to record."""
        if not_reverted := await capture_failure(self._revert(plan)):
            backup_id = self._safety_backup_id or self._request.backup_id
            hint = f"Fix the cause, then run `iarnet backups restore {backup_id}`."
            text = f"Putting the earlier data back also failed: {not_reverted.message}"
            return _append(failure, text).model_copy(update={"hint": hint})
        not_resumed = await capture_failure(self._steps.resume())
        return _append(failure, f"The earlier data is back. {not_resumed.message if not_resumed else ''}")

    async def _revert(self, plan: ReplacementPlan) -> None:
        steps = self._steps
        await steps.pause(plan.paused, _ROLLBACK_OPTIONS)
        await steps.execute(RestoreActivities.revert_volumes, plan.replacement, "revert the data", _ROLLBACK_OPTIONS)

    async def _conclude(self, id: str, failure: DeploymentFailure | None) -> RestoreResult:
        if self._safety_backup_id:  # only now, because the instances were stopped for it
            await save_manifest(self._steps, self._safety_backup_id, None)
        result = await workflow.execute_local_activity_method(
            RestoreActivities.finish_restore, FinishInput(id=id, failure=failure), **FINISH_CHANGE_OPTIONS
        )
        if failure and failure.code == Cancelled.__name__:
            raise asyncio.CancelledError
        if problem := result.failure or failure:
            raise failure_to_application_error(problem)
        return result

    def _add_unchanged(self, failure: DeploymentFailure) -> DeploymentFailure:
        request = self._request
        return failure if request.verify_only else _append(failure, f"The data of {request.app} was not changed.")

    def _describe_failed_start(self, failure: DeploymentFailure) -> DeploymentFailure:
        problem = "did not become ready" if self._is_served else "did not start"
        message = f"The data was restored, but {self._request.app} {problem}. {failure.message}"
        undo = f" To undo the restore, run `iarnet backups restore {self._safety_backup_id}`."
        hint = failure.hint + (undo if self._safety_backup_id else "")
        return failure.model_copy(update={"message": message, "hint": hint})


def _append(failure: DeploymentFailure, text: str) -> DeploymentFailure:
    return failure.model_copy(update={"message": f"{failure.message.removesuffix('.')}. {text}".strip()})
