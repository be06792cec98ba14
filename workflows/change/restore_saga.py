"""A deployment that restores a backup between planning and starting (decision 0260)."""

from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from datetime import datetime

from activities.options import PREPARE_OPTIONS
from iarnet.errors import error_from_details
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.backup import RestorePlan
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentStatus
from iarnet.models.plan import Plan
from iarnet.models.workflow_io import ChangeResult
from iarnet.planning.moves import select_image_operations
from workflows.change.executor import PlanExecutor
from workflows.change.saga import ChangeSaga
from workflows.runtime.cancellation import ignore_cancellation, shield_from_cancel


class RestoreSaga(ChangeSaga):
    """The start or migration of a restored application. Once its data is restored, a cancellation has no effect.

    Args:
        plan: The restore, with its deployment.
        restore: Fills the volumes, and returns why it could not.
        explain: Adds to a failure what has happened to the data.
    """

    def __init__(
        self,
        plan: RestorePlan,
        restore: Callable[[], Awaitable[DeploymentFailure | None]],
        explain: Callable[[DeploymentFailure], DeploymentFailure],
    ) -> None:
        assert plan.deployment, "a running application is restored without a deployment"
        super().__init__("deploy", plan.deployment)
        self._restore_plan = plan
        self._restore = restore
        self._explain = explain
        self.is_restored = False

    async def _plan_and_execute(self, deployment: Deployment) -> DeploymentFailure | None:
        if not self.is_restored:
            await self._prepare_holders(deployment)
            self._enter_step("restoring")
            if failure := await self._restore():
                raise error_from_details(failure.model_dump())
            self.is_restored = True
        # The second plan follows the restored volumes, and renews reservations that may have expired.
        with ignore_cancellation():
            return await shield_from_cancel(super()._plan_and_execute(deployment))

    async def _prepare_execution(self, deployment: Deployment, plan: Plan) -> Plan:
        jobs, skip = self._restore_plan.skipped_jobs, {"is_skipped": True, "port_discovery": None}
        operations = (
            op.model_copy(update=skip) if op.spec and op.component in jobs else op for op in plan.operations
        )
        return plan.model_copy(update={"operations": tuple(operations)})

    async def _conclude(self, deployment: Deployment, error: BaseException | None, started: datetime) -> ChangeResult:
        with ignore_cancellation() if self.is_restored else nullcontext():
            return await super()._conclude(deployment, error, started)

    async def _compensate(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None
    ) -> tuple[DeploymentStatus, DeploymentFailure | None]:
        return await super()._compensate(deployment, status, failure and self._explain(failure))

    async def _prepare_holders(self, deployment: Deployment) -> None:
        """Store a plan, which gives each holder of data a provider and a spec, and deliver their images."""
        self._enter_step("planning")
        prepare = PrepareChangeInput(
            deployment=deployment, request=self._request, commit=self._commit, precedes_restore=True
        )
        self._plan = await self._request_plan(prepare, PREPARE_OPTIONS)
        await self._acquire_hold()
        images = self._select_images(self._plan)
        await PlanExecutor(images, deployment.id, deployment.epoch, lambda *_: None, self.held_instances).run()

    def _select_images(self, plan: Plan) -> Plan:
        """Leave out the other components, whose builds must not keep the data from being restored."""
        restored = self._restore_plan
        deploys = [
            op for op in plan.operations if op.spec and (restored.is_resource or op.component in restored.components)
        ]
        images = {op.spec.image for op in deploys if op.spec}
        builds = [op for op in plan.operations if op.build and op.build.image in images]
        return select_image_operations(plan.model_copy(update={"operations": (*builds, *deploys)}))

    def _should_hold(self, deployment: Deployment) -> bool:
        """Return to the stopped state if nothing was restored. Otherwise keep whatever runs."""
        return self.is_restored or not self._restore_plan.is_stopped or bool(deployment.previous_revision)
