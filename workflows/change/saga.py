"""The saga behind every change to an application: plan, hold the health watch, execute, record, or compensate.

`DeployApp`, `StopApp` and `DeleteApp` are thin wrappers, so that the workflow type shows the purpose of a run.
"""

import asyncio
from collections.abc import Sequence
from datetime import datetime
from functools import partial

from temporalio import workflow
from temporalio.exceptions import ActivityError, FailureError

from activities.analysis import AnalysisActivities
from activities.deployments import DeploymentRecordActivities
from activities.errors import failure_to_application_error, to_deployment_failure
from activities.instance_recovery import RecoveryActivities
from activities.options import (
    ANALYZE_OPTIONS,
    FINISH_CHANGE_OPTIONS,
    LOCAL_ACTIVITY_OPTIONS,
    PREPARE_OPTIONS,
    REMOVE_OPTIONS,
    RESTART_OPTIONS,
    SMOKE_TEST_OPTIONS,
    SOURCE_OPTIONS,
    ActivityOptions,
    node_task_queue,
    with_rollback_deadline,
)
from activities.planning import PlanningActivities
from activities.rollouts import RolloutActivities
from activities.smoke_tests import SmokeTestActivities
from activities.sources import SourceActivities
from activities.watches import WatchActivities
from iarnet.data.resources.hints import adapt_failure
from iarnet.errors import (
    IarnetError,
    InsufficientCapacity,
    ProviderRefused,
    SmokeTestFailed,
    StopUnconfirmed,
    VolumeUnavailable,
    error_from_details,
)
from iarnet.models.activity_io import (
    BeginChangeInput,
    ChangeKind,
    FinishChangeInput,
    PrepareChangeInput,
    RestartInput,
    SmokeTestInput,
    SmokeTestResult,
    VerifyInstancesInput,
)
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentStatus
from iarnet.models.placement import OwnerRefusal
from iarnet.models.plan import WARNING_PREFIX, KeptInstance, Operation, Plan
from iarnet.models.rollout import RolloutRequest
from iarnet.models.watch_state import AutoRestartHold
from iarnet.models.workflow_io import ChangeRequest, ChangeResult, ImportRequest
from iarnet.planning.retry_request import trim_oversized_request
from iarnet.planning.written_files import describe_unrestored_files, select_file_warnings
from workflows.change.executor import PlanExecutor
from workflows.change.preview_databases import provision_databases
from workflows.change.progress import ProgressTracker
from workflows.change.rollback_report import list_unreverted_effects
from workflows.change.settings import SettingsSteps
from workflows.runtime.activity_calls import execute_on_node, try_local_activity
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import is_cancel_requested, raise_if_cancelled, shield_from_cancel
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_EXECUTION_STEPS = {"deploy": "deploying", "stop": "stopping", "delete": "deleting"}
_CONFIRMABLE_TYPES = ("DeployApp", "StopApp", "DeleteApp")
_REFUSAL_CODES = (InsufficientCapacity.__name__, ProviderRefused.__name__)
_WAITING_CODES = (VolumeUnavailable.__name__, StopUnconfirmed.__name__)


class ChangeSaga:
    """One run of a deployment, stop or deletion.

    `tracker` backs the workflow's `progress` query, and `held_instances` the query of the same name.
    """

    def __init__(self, kind: ChangeKind, request: ChangeRequest) -> None:
        self._kind = kind
        # A manually started stop or deletion does not need to set its cause.
        self._request = request if kind == "deploy" else request.model_copy(update={"cause": kind})
        self._commit = ""
        self._needs_databases = False
        self._plan: Plan | None = None
        self._executor: PlanExecutor | None = None
        self._settings = SettingsSteps()
        self._early_notes: list[str] = []
        self._refusal: DeploymentFailure | None = None
        self._smoke_test: SmokeTestResult | None = None
        self.tracker = ProgressTracker(request.app)
        self.held_instances: set[str] = set()

    async def run(self) -> ChangeResult:
        """Run the change to completion, compensating on failure or cancellation.

        Raises:
            ApplicationError: The change failed. The error's type is the failure's code.
        """
        require_workflow_id(change_workflow_id(self._request.app))
        started = workflow.now()
        deployment = await shield_from_cancel(self._begin())
        error: BaseException | None = None
        try:
            await self._apply(deployment)
        except (Exception, asyncio.CancelledError) as raised:
            error = raised
        return await shield_from_cancel(self._conclude(deployment, error, started))

    async def _begin(self) -> Deployment:
        info = workflow.info()
        deployment = await workflow.execute_local_activity_method(
            DeploymentRecordActivities.begin_change,
            BeginChangeInput(
                app=self._request.app,
                cause=self._request.cause,
                actor=get_run_actor(),
                workflow_id=info.workflow_id,
                run_id=info.run_id,
                git=self._request.git,
                request=trim_oversized_request(self._request),
            ),
            summary="record: started",
            **LOCAL_ACTIVITY_OPTIONS,
        )
        self._needs_databases = deployment.needs_databases
        self.tracker.set_deployment_id(deployment.id)
        set_search_attributes(app=deployment.app, cause=deployment.cause, node=deployment.node)
        return deployment

    async def _apply(self, deployment: Deployment) -> None:
        # A migration moves the running revision, and must work on an adopter that cannot reach the source.
        is_migration = self._request.cause == "migrate" and not (self._request.fetch or self._request.git)
        if self._kind == "deploy" and self._request.revision is None and not is_migration:
            self._commit = await self._import_and_analyze(deployment)
            self.tracker.set_commit(self._commit)
            if self._needs_databases:
                self._enter_step("creating databases")
                await provision_databases(deployment.app)
        while (failure := await self._plan_and_execute(deployment)) is not None:
            await self._remove_failed(deployment)
            request = self._request
            learned = {
                "observed": request.observed | failure.observed,
                "refusals": (*request.refusals, *self._list_refusals(failure)),
            }
            self._request = request.model_copy(update=learned)
        if self._kind == "delete":
            self._enter_step("cleaning up")
            # Shielded: once the sources are deleted, the application cannot be restored.
            await shield_from_cancel(self._delete_source(deployment))

    async def _plan_and_execute(self, deployment: Deployment) -> DeploymentFailure | None:
        """Plan and execute once.

        Returns:
            None on success, or a failure that justifies replanning: a peer's refusal, or new observations such as
            the actual port.
        """
        self._enter_step("planning")
        try:
            self._plan = await self._prepare(deployment, self._request, self._kind)
        except FailureError as error:
            # Without another candidate, the owner's reason and hint are more useful than the placement's.
            if self._refusal and to_deployment_failure(error).code == InsufficientCapacity.__name__:
                raise error_from_details(self._refusal.model_dump()) from error
            raise
        self.tracker.set_plan(self._plan)
        set_search_attributes(revision=self._plan.revision)
        self._enter_step(_EXECUTION_STEPS[self._kind])
        await self._acquire_hold()
        self._executor = PlanExecutor(
            await self._prepare_execution(deployment, self._plan),
            deployment.id,
            deployment.epoch,
            self.tracker.record_phase,
            self.held_instances,
            on_state=self.tracker.timeline.record,
            on_failure=self._report_failure,
        )
        try:
            await self._executor.run()
        except (ActivityError, IarnetError) as error:
            raise_if_cancelled()
            failure = to_deployment_failure(error)
            if not self._should_replan(failure):
                raise
            if self._list_refusals(failure):
                self._refusal = failure
            return failure
        raise_if_cancelled()  # cancellation may arrive together with the last operation's result
        await self._verify_instances(deployment, self._plan)
        await self._settings.apply_remaining(deployment, self._plan)
        await self._run_smoke_test(deployment, self._plan)
        return None

    async def _prepare_execution(self, deployment: Deployment, plan: Plan) -> Plan:
        """Return the operations that remain to be executed. A move executes some before it copies its volumes."""
        return plan

    def _report_failure(self, operation: Operation, failure: DeploymentFailure) -> None:
        """Show why a component failed. If that ends the change, publish the failure and cancel the builds."""
        assert self._executor is not None, "only the executor reports failures"
        self.tracker.record_failure(operation, failure)
        is_first = sum(not succeeded for _, succeeded in self._executor.results) == 1
        if is_first and not (is_cancel_requested() or self._should_replan(failure)):
            self.tracker.set_failure(failure)
            self._executor.cancel_builds()

    def _should_replan(self, failure: DeploymentFailure) -> bool:
        is_known = failure.observed.keys() <= self._request.observed.keys()
        return bool(self._list_refusals(failure)) or (not is_known and self._request.revision is None)

    def _list_refusals(self, failure: DeploymentFailure) -> list[OwnerRefusal]:
        """Return the peer's refusal that caused the failure. One that is known does not count, so replanning ends."""
        if self._executor is None or failure.code not in _REFUSAL_CODES:
            return []
        known = {(refusal.provider_id, refusal.component) for refusal in self._request.refusals}
        return [
            OwnerRefusal(provider_id=op.provider_id, component=op.component, reason=failure.message)
            for op in self._executor.failed[:1]
            if op.kind in ("serve", "pull", "deploy")
            and op.provider_id in self._executor.plan.placement.borrowed
            and (op.provider_id, op.component) not in known
        ]

    async def _verify_instances(self, deployment: Deployment, plan: Plan) -> None:
        """Check that no new or kept instance was lost while the plan was executed."""
        if self._kind != "deploy" or plan.is_empty:
            return
        expected: list[Operation | KeptInstance] = [op for op in plan.operations if op.kind == "deploy"]
        expected += [kept for kept in plan.kept if kept.in_scope]
        targets = tuple(
            RestartInput(
                app=plan.app, component=i.component, instance=i.instance, provider_id=i.provider_id, reason="died"
            )
            for i in expected
        )
        await execute_on_node(
            node_task_queue(deployment.node),
            RecoveryActivities.verify_instances,
            VerifyInstancesInput(instances=targets),
            summary="verify that all instances run",
            options=RESTART_OPTIONS,
        )
        raise_if_cancelled()

    async def _run_smoke_test(self, deployment: Deployment, plan: Plan) -> None:
        """Look for problems in the running application. Only a strict deployment fails here."""
        if not (plan.smoke_tests or self._request.strict):
            return
        self._enter_step("testing")
        test = SmokeTestInput(
            deployment=deployment, revision=plan.revision, components=plan.smoke_tests, has_changes=not plan.is_empty
        )
        try:
            self._smoke_test = result = await execute_on_node(
                node_task_queue(deployment.node),
                SmokeTestActivities.run_smoke_test,
                test,
                summary="smoke test pages and logs",
                options=SMOKE_TEST_OPTIONS,
            )
        except FailureError as error:
            raise_if_cancelled()
            result = SmokeTestResult(notes=(f"The smoke test did not run: {to_deployment_failure(error).message}",))
        raise_if_cancelled()
        problems = (*result.problems, *result.instance_problems)
        self.tracker.set_problems(problems)
        self._early_notes += [f"{WARNING_PREFIX}{note}" for note in result.notes]
        if self._request.strict and (problems or result.notes):
            raise SmokeTestFailed(
                " ".join([*(f"{each.component}: {each.message}" for each in problems), *result.notes]),
                where=deployment.app,
                hint="Fix the problems, or deploy without `--strict`.",
            )

    def _enter_step(self, step: str) -> None:
        raise_if_cancelled()
        self.tracker.set_step(step)

    async def _import_and_analyze(self, deployment: Deployment) -> str:
        """Import and analyze the source and return the commit. Both steps reuse stored results."""
        queue = node_task_queue(deployment.node)
        if self._request.fetch or self._request.git:
            self._enter_step("importing")
            imported = await execute_on_node(
                queue,
                SourceActivities.import_source,
                ImportRequest(app=self._request.app, git=self._request.git),
                summary="fetch source",
                options=SOURCE_OPTIONS,
            )
            commit = imported.commit
        else:
            commit = self._request.commit
        analyze_request = self._request.to_analyze_request(commit)
        if cached_commit := await workflow.execute_local_activity_method(
            DeploymentRecordActivities.get_analyzed_commit,
            analyze_request,
            summary="look for a stored analysis",
            **LOCAL_ACTIVITY_OPTIONS,
        ):
            return cached_commit
        self._enter_step("analyzing")
        analyzed = await execute_on_node(
            queue,
            AnalysisActivities.analyze_source,
            analyze_request,
            summary="analyze source",
            options=ANALYZE_OPTIONS,
        )
        return analyzed.commit

    async def _prepare(self, deployment: Deployment, request: ChangeRequest, kind: ChangeKind) -> Plan:
        info = workflow.info()
        may_ask = info.workflow_type in _CONFIRMABLE_TYPES and info.parent is None and self._plan is None
        prepare = PrepareChangeInput(
            deployment=deployment,
            request=request,
            kind=kind,
            commit=self._commit,
            may_ask=may_ask,
            applied=self._settings.early,
        )
        plan = await self._request_plan(prepare, PREPARE_OPTIONS)
        if prepare.applied or not any(each.is_early for each in plan.settings):
            return plan
        self._enter_step("creating databases" if plan.settings[0].section == "resources" else "planning")
        await self._settings.apply_early(deployment, plan)
        self._enter_step("planning")
        return await self._prepare(deployment, request, kind)

    async def _request_plan(self, prepare: PrepareChangeInput, options: ActivityOptions) -> Plan:
        summary = "plan, place, reserve"
        plan = await try_local_activity(
            PlanningActivities.prepare_change, prepare, summary=summary
        ) or await execute_on_node(
            node_task_queue(prepare.deployment.node),
            PlanningActivities.prepare_change,
            prepare,
            summary=summary,
            options=options,
        )
        assert plan is not None, "the activity ran on the controlling node"
        return plan

    async def _conclude(self, deployment: Deployment, error: BaseException | None, started: datetime) -> ChangeResult:
        status: DeploymentStatus = "succeeded"
        failure: DeploymentFailure | None = None
        if error is not None:
            # Cancellation wins over a concurrent failure, such as an activity whose worker crashed.
            status = "cancelled" if is_cancel_requested() else "failed"
            failure = to_deployment_failure(error) if status == "failed" else None
            status, failure = await self._compensate(deployment, status, failure)
        return await self._finish(deployment, status, failure, (workflow.now() - started).total_seconds())

    async def _compensate(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None
    ) -> tuple[DeploymentStatus, DeploymentFailure | None]:
        """Roll back, or keep the healthy instances for a retry. Return the status and failure to record."""
        if failure:
            self.tracker.set_failure(failure)
        if self._plan is None and (problem := await self._revert_settings(deployment)):
            return "failed", _add_rollback_failure(failure, to_deployment_failure(problem))
        if self._plan is None or not (
            self._kind == "deploy" or (status == "cancelled" and self._has_started_removal(self._plan))
        ):
            return status, failure
        try:
            if status == "failed" and self._should_hold(deployment):
                await self._remove_failed(deployment)
                return status, failure
            self.tracker.set_step("rolling back")
            # The instances are rolled back even if this fails. The second call repeats it, and reports the error.
            await self._revert_settings(deployment, keep_restrictions=True)
            await self._roll_back(deployment, self._plan)
            await self._settings.revert(deployment)
        except (Exception, asyncio.CancelledError) as error:
            status, failure = "failed", _add_rollback_failure(failure, to_deployment_failure(error))
        else:
            status = "cancelled" if status == "cancelled" else "rolled-back"
        leftovers = self.tracker.progress.rollback_leftovers
        return status, failure.model_copy(update={"rollback_leftovers": leftovers}) if failure else None

    async def _revert_settings(
        self, deployment: Deployment, *, keep_restrictions: bool = False
    ) -> FailureError | None:
        try:
            await self._settings.revert(deployment, keep_restrictions=keep_restrictions)
        except FailureError as error:
            return error
        return None

    def _has_started_removal(self, plan: Plan) -> bool:
        """Check whether a stop or deletion started any removal.

        Only then does a cancelled one need a rollback. A failed one is retried instead of rolled back.
        """
        started = self._executor.started if self._executor else set()
        return any(operation.kind == "remove" and operation.id in started for operation in plan.operations)

    def _should_hold(self, deployment: Deployment) -> bool:
        if self._request.on_failure == "auto":
            return deployment.previous_revision == 0
        return self._request.on_failure == "hold"

    async def _roll_back(self, deployment: Deployment, plan: Plan) -> None:
        """Plan and execute a return to the previous revision, or a stop if there was none."""
        request = self._request.model_copy(
            update={
                "revision": deployment.previous_revision or None,
                "components": (),
                "cause": "rollback",
                "restore_files": {},
            }
        )
        kind: ChangeKind = "deploy" if deployment.previous_revision else "stop"
        prepare = PrepareChangeInput(
            deployment=deployment, request=request, kind=kind, compensation=True, reverted_revision=plan.revision
        )
        rollback: PlanExecutor | None = None
        try:
            rollback_plan = await self._request_plan(prepare, with_rollback_deadline(PREPARE_OPTIONS))
            rollback = PlanExecutor(
                rollback_plan,
                deployment.id,
                deployment.epoch,
                self.tracker.record_rollback_phase,
                self.held_instances,
                rolling_back=True,
                on_state=partial(self.tracker.timeline.record, rollback=True),
            )
            await rollback.run()
        finally:
            notes = [note for each in (self._executor, rollback) if each for note in each.notes]
            files = select_file_warnings([*self._early_notes, *notes])
            self.tracker.set_rollback_leftovers(
                (
                    *list_unreverted_effects(self._executor, rollback),
                    *files,
                    *describe_unrestored_files(self._request, self._executor.results if self._executor else ()),
                )
            )

    async def _remove_failed(self, deployment: Deployment) -> None:
        """Remove the instances that failed to start. Their last log lines are kept with the failure."""
        failed = self._executor.failed if self._executor else ()
        removals = tuple(
            operation.model_copy(update={"kind": "remove", "after": (), "reason": "failed to start"})
            for operation in failed
            if operation.kind in ("deploy", "ready")
        )
        operations = (*removals, *self._release_operations(deployment, failed, removals))
        plan = Plan(app=deployment.app, revision=0, cause="rollback", operations=operations)
        await PlanExecutor(plan, deployment.id, deployment.epoch, lambda *_: None, self.held_instances).run()

    def _release_operations(
        self, deployment: Deployment, failed: Sequence[Operation], removals: Sequence[Operation]
    ) -> tuple[Operation, ...]:
        """Return operations that release the networks in which nothing is left running."""
        if deployment.previous_revision or self._has_healthy_instance():
            return ()
        queues = {op.provider_id: op.queue for op in failed if op.kind in ("pull", "deploy", "ready")}
        if queues and self._executor:
            # Every provider of the application opens its listeners before the first instance starts.
            queues |= {op.provider_id: op.queue for op in self._executor.plan.operations if op.kind == "serve"}
        after = tuple(operation.id for operation in removals)
        return tuple(
            Operation(id=f"release.{id}", kind="release", provider_id=id, queue=queue, after=after)
            for id, queue in queues.items()
        )

    def _has_healthy_instance(self) -> bool:
        """Check whether any instance is healthy, according to its latest operation."""
        if self._executor is None:
            return False
        last = {kept.instance: True for kept in self._executor.plan.kept}
        last |= {op.instance: healthy for op, healthy in self._executor.results if op.kind in ("deploy", "ready")}
        return any(last.values())

    async def _finish(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None, duration_s: float
    ) -> ChangeResult:
        result = await workflow.execute_local_activity_method(
            DeploymentRecordActivities.finish_change,
            FinishChangeInput(
                deployment=deployment,
                kind=self._kind,
                status=status,
                progress=self.tracker.preview_result(status, failure),
                failure=failure,
                notes=(
                    *(self._plan.notes if self._plan else ()),
                    *(each.describe() for each in (self._plan.settings if self._plan else ())),
                    *self._early_notes,
                    *(self._executor.notes if self._executor else ()),
                ),
                reverted_overrides=self._list_reverted_overrides(status),
                smoke_test=self._smoke_test,
                duration_s=duration_s,
            ),
            summary=f"record: {status}",
            **FINISH_CHANGE_OPTIONS,
        )
        self.tracker.set_problems(result.problems)
        await self._release_hold(deployment, status, failure)
        if result.rollout:
            await workflow.execute_local_activity_method(
                RolloutActivities.wake_rollout,
                RolloutRequest(app=deployment.app, id=result.rollout),
                **LOCAL_ACTIVITY_OPTIONS,
            )
        self.tracker.set_result(status, failure)
        if failure and self._request.git and self._request.git.declaration:
            failure = adapt_failure(failure, deployment.app)  # as in the record of a resource's deployment
        if failure:
            raise failure_to_application_error(failure)
        if status == "cancelled":
            raise asyncio.CancelledError
        return result

    def _list_reverted_overrides(self, status: DeploymentStatus) -> tuple[str, ...]:
        """Return the keys that are not kept: those of a cancelled change, and variables that were rolled back."""
        reverted = status == "cancelled" or (status == "rolled-back" and self._request.cause == "configure")
        return (*self._request.settings, *self._request.secrets) if reverted else ()

    async def _acquire_hold(self) -> None:
        """Tell the health watch that the plan is about to be executed.

        A deployment starts the watch before the first instance, so that one that dies meanwhile is restarted.
        """
        hold = AutoRestartHold(run_id=workflow.info().run_id, all_instances=self._kind != "deploy")
        if self._kind == "deploy":
            app = self._request.app
            await workflow.execute_local_activity_method(
                WatchActivities.ensure_watch,
                args=[app, hold],
                summary="start the health watch",
                **LOCAL_ACTIVITY_OPTIONS,
            )
        else:
            await self._signal_watch(hold)

    async def _release_hold(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None
    ) -> None:
        # A component that waits for its provider needs no retry: the provider's return starts a change.
        is_waiting = failure is not None and failure.code in _WAITING_CODES
        is_failed_migration = self._request.cause == "migrate" and status == "failed" and not is_waiting
        if self._plan is None and not is_failed_migration:
            return
        if self._kind == "deploy":
            nothing_runs = status in ("cancelled", "rolled-back") and not deployment.previous_revision
        else:
            nothing_runs = status == "succeeded"
        if nothing_runs:
            await self._signal_watch(None)
        else:
            run_id = workflow.info().run_id
            await self._signal_watch(
                AutoRestartHold(run_id=run_id, release=True, is_failed_migration=is_failed_migration)
            )

    async def _signal_watch(self, hold: AutoRestartHold | None) -> None:
        app = self._request.app
        await workflow.execute_local_activity_method(
            WatchActivities.signal_health_watch,
            args=[app, hold],
            summary="notify the health watch",
            **LOCAL_ACTIVITY_OPTIONS,
        )

    async def _delete_source(self, deployment: Deployment) -> None:
        await execute_on_node(
            node_task_queue(deployment.node),
            SourceActivities.delete_source,
            self._request,
            summary="remove sources, images and secrets",
            options=REMOVE_OPTIONS,
        )


def _add_rollback_failure(
    failure: DeploymentFailure | None, rollback_failure: DeploymentFailure
) -> DeploymentFailure:
    """Combine the failure of a change with the failure of its rollback."""
    if failure is None:
        return rollback_failure.model_copy(
            update={"message": f"The change was cancelled, and the rollback failed: {rollback_failure.message}"}
        )
    first = failure.message.removesuffix(".")
    return failure.model_copy(update={"message": f"{first}. The rollback also failed: {rollback_failure.message}"})
