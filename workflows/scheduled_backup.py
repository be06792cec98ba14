"""The `ScheduledBackup` workflow. Workflow ID: `backup-schedule.{app}.run-{time}`, from a Temporal Schedule."""

from datetime import timedelta

from temporalio import workflow
from temporalio.exceptions import ChildWorkflowError, WorkflowAlreadyStartedError

from activities.backups import BackupActivities
from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import LOCAL_ACTIVITY_OPTIONS, WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ChangeInProgress
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.app import AppEvent
from iarnet.models.backup import BACKUP_WORKFLOW, RESTORE_WORKFLOW, BackupRequest, RestoreRequest
from iarnet.models.backup_schedule import ScheduledBackupRequest
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from workflows.runtime.cancellation import raise_if_cancelled
from workflows.runtime.search_attributes import set_search_attributes

_LOCK_RETRY_INTERVAL = timedelta(seconds=30)
_LOCK_ATTEMPTS = 100

_Request = BackupRequest | RestoreRequest


@workflow.defn
class ScheduledBackup:
    """Workflow that makes a scheduled backup, verifies it if that is due, and applies the retention."""

    @workflow.run
    async def run(self, scheduled: ScheduledBackupRequest) -> None:
        """Back up the application, unless its schedule has been disabled or deleted."""
        app = scheduled.app
        request = await workflow.execute_local_activity_method(
            BackupActivities.plan_scheduled_backup, app, **LOCAL_ACTIVITY_OPTIONS
        )
        if request is None:
            return
        set_search_attributes(app=app)
        failure = await self._run_step("backup", BACKUP_WORKFLOW, request)
        # Before the retention, so that a backup which turns out to be corrupt displaces none.
        if verification := await workflow.execute_local_activity_method(
            BackupActivities.plan_scheduled_verification, app, **LOCAL_ACTIVITY_OPTIONS
        ):
            failure = await self._run_step("verification", RESTORE_WORKFLOW, verification) or failure
        await workflow.execute_local_activity_method(BackupActivities.expire_backups, app, **LOCAL_ACTIVITY_OPTIONS)
        if failure:
            raise failure_to_application_error(failure)

    async def _run_step(self, noun: str, name: str, request: _Request) -> DeploymentFailure | None:
        """Run the workflow `name`. Record its failure as the event `{noun}.missed`, and return it."""
        if failure := await self._run_locked(noun, name, request):
            message = f"the scheduled {noun} was missed: {failure.message} {failure.hint}".strip()
            missed = AppEvent(time=workflow.now(), app=request.app, kind=f"{noun}.missed", message=message)
            await workflow.execute_local_activity_method(
                BackupActivities.report_missed_backup, missed, **LOCAL_ACTIVITY_OPTIONS
            )
        return failure

    async def _run_locked(self, noun: str, name: str, request: _Request) -> DeploymentFailure | None:
        """Run a workflow as soon as the application's lock is free. Return why it failed, or None."""
        for _ in range(_LOCK_ATTEMPTS):
            try:
                # Starts a change: a workflow has no client, so it cannot use `ChangeStarter`.
                await workflow.execute_child_workflow(
                    name,
                    request,
                    id=change_workflow_id(request.app),
                    memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
                    task_timeout=WORKFLOW_TASK_TIMEOUT,
                    parent_close_policy=workflow.ParentClosePolicy.ABANDON,
                    static_summary=f"{noun} of {request.app}",
                )
            except WorkflowAlreadyStartedError:
                await workflow.sleep(_LOCK_RETRY_INTERVAL)
            except ChildWorkflowError as error:
                raise_if_cancelled()
                failure = to_deployment_failure(error)
                if failure.code != ChangeInProgress.__name__:
                    return failure
                await workflow.sleep(_LOCK_RETRY_INTERVAL)  # the project is verifying another backup
            else:
                return None
        message = f"Another change of {request.app} did not end in time."
        return DeploymentFailure(code=ChangeInProgress.__name__, message=message, hint="Start it by hand.")
