"""The `RotateCredentials` workflow. Workflow ID: `rotate.{resource}`."""

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.bindings import BindingActivities
from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.models.deployment import DeploymentFailure, DeploymentProgress
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.resource_binding import PasswordSwitch, RestartQuery, RotateRequest, RotationResult
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from workflows.change.children import execute_locked, execute_planned
from workflows.runtime.cancellation import shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class RotateCredentials:
    """Workflow that changes a resource's password, and then restarts the applications that use it, one by one."""

    @single_input_workflow_init
    def __init__(self, request: RotateRequest) -> None:
        self._request = request
        self._progress = DeploymentProgress(app=request.resource, step="changing the password")

    @workflow.run
    async def run(self, request: RotateRequest) -> RotationResult:
        """Rotate the password. A cancellation is ignored, because it would leave applications with the old one."""
        require_workflow_id(f"rotate.{request.resource}")
        set_search_attributes(app=request.resource)
        return await shield_from_cancel(self._rotate())

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step."""
        return self._progress

    async def _rotate(self) -> RotationResult:
        """Continue after every failure: the password may have changed all the same."""
        name, restarted = self._request.resource, []
        failures: dict[str, DeploymentFailure] = {}
        switch: PasswordSwitch | None = None
        try:
            if self._request.resume:
                await self._restart(name)
            else:
                switch = await execute_locked("ChangePassword", name, self._request, PasswordSwitch)
        except FailureError as error:
            failures[name] = to_deployment_failure(error)
        for app in await workflow.execute_local_activity_method(
            BindingActivities.list_password_users, name, **LOCAL_ACTIVITY_OPTIONS
        ):
            try:
                restarted += [app] if await self._restart(app) else []
            except FailureError as error:
                failures[app] = to_deployment_failure(error)
        notes: tuple[str, ...] = ()
        try:
            notes = await self._restart_members() if switch and switch.is_replicated else ()
        except FailureError as error:
            failures[name] = to_deployment_failure(error)
        if failures:
            raise failure_to_application_error(_summarize(name, failures))
        return RotationResult(resource=name, restarted=tuple(restarted), notes=notes)

    async def _restart_members(self) -> tuple[str, ...]:
        """End the sessions of the earlier password, unless that could cost the quorum. Return a warning if so."""
        name = self._request.resource
        if obstacle := await workflow.execute_local_activity_method(
            BindingActivities.find_restart_obstacle, name, **LOCAL_ACTIVITY_OPTIONS
        ):
            return (
                f"{WARNING_PREFIX}The members of {name} were not restarted, so open sessions continue. {obstacle} "
                f"Run `iarnet apps restart {name}` once all of them run.",
            )
        await self._restart(name)
        return ()

    async def _restart(self, app: str) -> ChangeResult | None:
        async def plan() -> ChangeRequest | None:
            query = RestartQuery(
                app=app, resource=self._request.resource, initiator="system" if self._request.resume else "user"
            )
            return await workflow.execute_local_activity_method(
                BindingActivities.plan_password_restart, query, **LOCAL_ACTIVITY_OPTIONS
            )

        self._progress = self._progress.model_copy(update={"step": f"restarting {app}"})
        return await execute_planned("DeployApp", app, plan, ChangeResult)


def _summarize(resource: str, failures: dict[str, DeploymentFailure]) -> DeploymentFailure:
    """Return the first failure, with the commands that finish the rotation."""
    app, first = next(iter(failures.items()))
    commands = [f"`iarnet resources rotate {resource}`"] if resource in failures else []
    commands += [f"`iarnet apps restart {name}`" for name in failures if name != resource]
    message = first.message if app == resource else f"The password has changed, but {app} failed: {first.message}"
    hint = f"{first.hint} To finish the rotation, run {', '.join(commands)}.".strip()
    return first.model_copy(update={"message": message, "hint": hint, "component": ""})
