"""The steps of a deployment that apply the settings in `iarnet.yaml` (decision 0272)."""

from collections.abc import Sequence

from temporalio.exceptions import ChildWorkflowError

from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import PREPARE_OPTIONS, node_task_queue
from activities.settings import SettingsActivities
from iarnet.models.activity_io import ApplySettingsInput
from iarnet.models.deployment import Deployment
from iarnet.models.plan import Plan
from iarnet.models.resource_changes import DeployResourceRequest, ResourceResult
from iarnet.models.setting_change import SettingChange
from workflows.change.children import execute_locked
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel


class SettingsSteps:
    """One run's changes of settings. `early` holds those that have preceded the plan's operations."""

    def __init__(self) -> None:
        self.early: tuple[SettingChange, ...] = ()
        self._revertible: list[SettingChange] = []

    async def apply_early(self, deployment: Deployment, plan: Plan) -> None:
        """Start the resources, and store what new instances need."""
        self.early = tuple(each for each in plan.settings if each.is_early)
        for change in (each for each in self.early if each.section == "resources"):
            await self._apply(deployment, [change])
            await _deploy_resource(change)
            raise_if_cancelled()
        await self._apply(deployment, [each for each in self.early if each.section != "resources"])

    async def apply_remaining(self, deployment: Deployment, plan: Plan) -> None:
        """Store the other changes, and record which entries are the file's."""
        changes = [each for each in plan.settings if not each.is_early and each.action != "keep"]
        await self._apply(deployment, changes, plan.declared)

    async def revert(self, deployment: Deployment, *, keep_restrictions: bool = False) -> None:
        """Take back all changes but those of resources. New instances stay closed to clients while they exist."""
        kept = ("firewall_rules.restrict-sources",) if keep_restrictions else ()
        if changes := [each for each in self._revertible if not (each.is_early and each.key.startswith(kept))]:
            await execute_on_node(
                node_task_queue(deployment.node),
                SettingsActivities.revert_settings,
                ApplySettingsInput(deployment=deployment, changes=tuple(changes)),
                summary="revert the settings of iarnet.yaml",
                options=PREPARE_OPTIONS,
            )
            self._revertible = [each for each in self._revertible if each not in changes]

    async def _apply(
        self, deployment: Deployment, changes: Sequence[SettingChange], declared: dict[str, str] | None = None
    ) -> None:
        if not changes and declared is None:
            return
        self._revertible += [each for each in changes if each.section != "resources"]
        await shield_from_cancel(
            execute_on_node(
                node_task_queue(deployment.node),
                SettingsActivities.apply_settings,
                ApplySettingsInput(deployment=deployment, changes=tuple(changes), declared=declared),
                summary="apply the settings of iarnet.yaml",
                options=PREPARE_OPTIONS,
            )
        )


async def _deploy_resource(change: SettingChange) -> None:
    request = DeployResourceRequest(resource=change.name, settings=(change.after or {}).get("settings", {}))
    try:
        await execute_locked("DeployResource", change.name, request, ResourceResult)
    except ChildWorkflowError as error:
        failure = to_deployment_failure(error)
        update = {"message": f"{change.key}: {failure.message}", "where": change.location, "component": ""}
        raise failure_to_application_error(failure.model_copy(update=update)) from None
