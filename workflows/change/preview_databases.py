"""The step of a preview's first deployment that starts its databases (decision 0264)."""

from temporalio import workflow
from temporalio.exceptions import ChildWorkflowError

from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import LOCAL_ACTIVITY_OPTIONS
from activities.previews import PreviewActivities
from iarnet.models.backup import RESTORE_WORKFLOW, RestoreRequest, RestoreResult
from iarnet.models.environment import PreviewDatabase
from iarnet.models.resource_changes import DeployResourceRequest, ResourceResult
from workflows.change.children import execute_locked
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import raise_if_cancelled


async def provision_databases(app: str) -> None:
    """Create, fill and bind the resources that a preview lacks. After a failure, its next deployment continues."""
    databases = await workflow.execute_local_activity_method(
        PreviewActivities.create_preview_databases, args=[app, get_run_actor()], **LOCAL_ACTIVITY_OPTIONS
    )
    for database in databases:
        raise_if_cancelled()
        try:
            await _start(database)
        except ChildWorkflowError as error:
            failure = to_deployment_failure(error)
            update = {
                "message": f"Cannot create {database.binding.resource} in place of {database.source}: "
                f"{failure.message}",
                "hint": f"{failure.hint} Then run `iarnet deploy {app}`.".strip(),
                "component": "",
            }
            raise failure_to_application_error(failure.model_copy(update=update)) from None
        await workflow.execute_local_activity_method(
            PreviewActivities.bind_preview_database, database, **LOCAL_ACTIVITY_OPTIONS
        )


async def _start(database: PreviewDatabase) -> None:
    name = database.binding.resource
    if database.backup_id:
        request = RestoreRequest(app=name, backup_id=database.backup_id)
        await execute_locked(RESTORE_WORKFLOW, name, request, RestoreResult)
    else:
        await execute_locked("DeployResource", name, DeployResourceRequest(resource=name), ResourceResult)
