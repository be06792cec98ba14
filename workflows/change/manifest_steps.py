"""The steps that make a backup sufficient by itself, and that create an application from one (decision 0262)."""

from collections.abc import Sequence
from typing import TypeVar

from temporalio import workflow

from activities.manifests import ManifestActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.errors import Cancelled
from iarnet.models.backup import (
    BACKUP_WORKFLOW,
    RESTORE_WORKFLOW,
    BackupPlan,
    BackupRequest,
    BackupResult,
    FinishInput,
    ManifestInput,
    RestoreRequest,
    RestoreResult,
)
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.workflow_io import ChangeRequest
from workflows.change.children import execute_locked
from workflows.change.data_steps import DataSteps, capture_failure
from workflows.runtime.cancellation import raise_if_cancelled

R = TypeVar("R")


async def back_up_resources(plan: BackupPlan) -> DeploymentFailure | None:
    """Back up each bound resource under its own lock. Return the last failure."""
    failure = None
    for request in plan.resources:
        if problem := await capture_failure(_execute_child(BACKUP_WORKFLOW, request, BackupResult)):
            failure = _prefix(problem, f"The backup of the bound resource {request.app} failed.")
    return failure


async def save_manifest(steps: DataSteps, id: str, failure: DeploymentFailure | None) -> DeploymentFailure | None:
    """Describe a backup that ends with `failure`. Return that failure, or else this step's own."""
    if failure and failure.code == Cancelled.__name__:
        return failure
    finish = FinishInput(id=id, failure=failure)
    problem = await capture_failure(steps.execute(ManifestActivities.save_manifest, finish, "save the manifest"))
    return failure or (problem and _prefix(problem, "The manifest is missing, so no other node finds the backup."))


async def recreate_app(steps: DataSteps, step: ManifestInput) -> ChangeRequest | None:
    """Restore the missing bound resources, record the application, and return the deployment that starts it."""
    resources = await steps.execute(ManifestActivities.prepare_bound_resources, step, "find the resources")
    await _restore_resources(step.restore_id, resources)
    deployment = await steps.execute(ManifestActivities.recreate_app, step, "restore the configuration")
    raise_if_cancelled()
    return deployment


async def verify_manifest(steps: DataSteps, step: ManifestInput) -> None:
    """Verify what a backup needs besides its parts: the manifest, the source and the bound resources."""
    resources = await steps.execute(ManifestActivities.check_manifest, step, "check the manifest")
    await _restore_resources(step.restore_id, resources)


async def _restore_resources(restore_id: str, requests: Sequence[RestoreRequest]) -> None:
    for request in requests:
        result = await _execute_child(RESTORE_WORKFLOW, request, RestoreResult)
        await workflow.execute_local_activity_method(
            ManifestActivities.add_resource_result, args=[restore_id, result.id], **LOCAL_ACTIVITY_OPTIONS
        )


async def _execute_child(kind: str, request: BackupRequest | RestoreRequest, result_type: type[R]) -> R:
    try:
        raise_if_cancelled()
        return await execute_locked(kind, request.app, request, result_type)
    finally:
        raise_if_cancelled()


def _prefix(failure: DeploymentFailure, text: str) -> DeploymentFailure:
    return failure.model_copy(update={"message": f"{text} {failure.message}"})
