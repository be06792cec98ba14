"""The change saga under cancellation and failure. Activities are faked so that they can block or fail on demand."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from typing import Any

import pytest
from temporalio import activity
from temporalio.api.enums.v1 import EventType
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowFailureError, WorkflowHandle
from temporalio.exceptions import ApplicationError, CancelledError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from activities.errors import failure_to_application_error
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT, node_task_queue
from iarnet.models.activity_io import (
    BeginChangeInput,
    FinishChangeInput,
    OperationInput,
    PrepareChangeInput,
    VerifyInstancesInput,
)
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress
from iarnet.models.image import BuildResult
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation, Plan
from iarnet.models.source import GitSource
from iarnet.models.watch_state import AutoRestartHold
from iarnet.models.workflow_io import (
    AnalyzeRequest,
    AnalyzeResult,
    ChangeRequest,
    ChangeResult,
    ImportAppResult,
    ImportRequest,
)
from workflows.registry import WORKFLOWS
from workflows.runtime.interceptor import WorkflowFailureInterceptor

NODE = "here"


class FakeChangeActivities:
    """Fake activities that record their calls. The one named `held` waits for `go` and ignores cancellation.

    `local_plan_error` is raised by planning as a local activity. Without it, planning falls back to a regular
    activity.
    """

    def __init__(self, held: str = "", failing: str = "", local_plan_error: Exception | None = None) -> None:
        self._held = held
        self._failing = failing
        self._local_plan_error = local_plan_error
        self.reached = asyncio.Event()
        self.go = asyncio.Event()
        self.done: list[str] = []
        self.outcome: FinishChangeInput | None = None

    async def _do(self, name: str) -> None:
        if name == self._held:
            self.reached.set()
            await asyncio.shield(asyncio.create_task(self.go.wait()))
        self.done.append(name)
        if name == self._failing:
            raise ApplicationError("it broke", type="InstanceExited", non_retryable=True)

    @activity.defn
    async def begin_change(self, begin: BeginChangeInput) -> Deployment:
        await self._do("begin")
        fields = begin.model_dump(exclude={"git", "node", "request"})
        return Deployment(id=f"{begin.app}.1", number=1, epoch=1, node=NODE, started_at=datetime.now(UTC), **fields)

    @activity.defn
    async def import_source(self, request: ImportRequest) -> ImportAppResult:
        await self._do("import")
        return ImportAppResult(app=request.app, commit="c", tree="t", changed=True)

    @activity.defn
    async def analyze_source(self, request: AnalyzeRequest) -> AnalyzeResult:
        await self._do("analyze")
        return AnalyzeResult(app=request.app, tree="t", components=("web",), edges=0, cached=True)

    @activity.defn
    async def prepare_change(self, prepare: PrepareChangeInput) -> Plan | None:
        if activity.info().is_local:
            if self._local_plan_error:
                raise self._local_plan_error
            return None  # act as another node's worker, because only a regular activity can block for long
        await self._do("plan rollback" if prepare.compensation else "plan")
        steps = (
            (_operation("remove"),) if prepare.compensation else (_operation("build"), _operation("deploy", "build"))
        )
        return Plan(app=prepare.request.app, revision=1, cause="deploy", operations=steps)

    @activity.defn
    async def get_analyzed_commit(self, request: AnalyzeRequest) -> str:
        return ""

    @activity.defn
    async def ensure_watch(self, app: str, hold: AutoRestartHold) -> None:
        await self._do("watch")

    @activity.defn
    async def signal_health_watch(self, app: str, hold: AutoRestartHold | None) -> None:
        pass

    @activity.defn
    async def build_image(self, op_input: OperationInput) -> BuildResult:
        await self._do("build")
        return BuildResult(image="i", digest="d", cached=False, duration_s=0)

    @activity.defn
    async def deploy_instance(self, op_input: OperationInput) -> Instance:
        await self._do("deploy")
        return Instance(name="web", app="shop", component="web", provider_id="memory", spec_hash="h", state="running")

    @activity.defn
    async def remove_instance(self, op_input: OperationInput) -> None:
        await self._do("remove")

    @activity.defn
    async def verify_instances(self, request: VerifyInstancesInput) -> None:
        pass

    @activity.defn
    async def finish_change(self, outcome: FinishChangeInput) -> ChangeResult:
        await self._do("finish")
        self.outcome = outcome
        return ChangeResult(app="shop", deployment_id=outcome.deployment.id, revision=1, status=outcome.status)

    def all(self) -> list[Any]:
        members = (getattr(self, name) for name in dir(type(self)))
        return [method for method in members if hasattr(method, "__temporal_activity_definition")]


def _operation(kind: Any, *after: str) -> Operation:
    spec = InstanceSpec(
        name="web", app="shop", component="web", kind="web", owner=NODE, revision=1, replica=0, epoch=1, image="i"
    )
    return Operation(
        id=f"{kind}.web",
        kind=kind,
        component="web",
        provider_id="memory",
        instance="web",
        spec=spec,
        after=tuple(f"{each}.web" for each in after),
        queue=node_task_queue(NODE),
    )


@asynccontextmanager
async def start_deployment(
    client: Client, fakes: FakeChangeActivities, **request: Any
) -> AsyncIterator[WorkflowHandle[Any, Any]]:
    common: dict[str, Any] = {"activities": fakes.all(), "interceptors": [WorkflowFailureInterceptor()]}
    async with (
        Worker(
            client,
            task_queue=SHARED_TASK_QUEUE,
            workflows=WORKFLOWS,
            workflow_runner=UnsandboxedWorkflowRunner(),
            **common,
        ),
        Worker(client, task_queue=node_task_queue(NODE), **common),
    ):
        change = ChangeRequest(app="shop", git=GitSource(url="https://example.org/shop.git"), **request)
        yield await client.start_workflow(
            "DeployApp", change, id="change.shop", task_queue=SHARED_TASK_QUEUE, task_timeout=WORKFLOW_TASK_TIMEOUT
        )


async def deploy_and_cancel(
    client: Client, fakes: FakeChangeActivities, **request: Any
) -> tuple[BaseException | None, Any]:
    """Cancel the run while the held activity is running. Return the run's error and status."""
    async with start_deployment(client, fakes, **request) as handle:
        await fakes.reached.wait()
        await handle.cancel()
        await _wait_for_cancel_delivery(handle)
        fakes.go.set()
        error: BaseException | None = None
        try:
            await handle.result()
        except WorkflowFailureError as failed:
            error = failed.cause
        return error, (await handle.describe()).status


async def _wait_for_cancel_delivery(handle: WorkflowHandle[Any, Any]) -> None:
    """Wait until a workflow task has seen the cancellation, so that it precedes all later events."""
    kinds: list[str] = []
    while "workflow_task_started_event_attributes" not in kinds:
        events = [str(event.WhichOneof("attributes")) for event in (await handle.fetch_history()).events]
        cancel_event = "workflow_execution_cancel_requested_event_attributes"
        kinds = events[events.index(cancel_event) :] if cancel_event in events else []


@pytest.mark.parametrize(
    ("held", "done"),
    [
        ("import", ["begin", "import", "finish"]),
        ("analyze", ["begin", "import", "analyze", "finish"]),
        ("plan", ["begin", "import", "analyze", "plan", "plan rollback", "remove", "finish"]),
        ("build", ["begin", "import", "analyze", "plan", "watch", "build", "plan rollback", "remove", "finish"]),
        (
            "deploy",
            ["begin", "import", "analyze", "plan", "watch", "build", "deploy", "plan rollback", "remove", "finish"],
        ),
    ],
)
async def test_cancellation_is_handled_when_activity_succeeds(client: Client, held: str, done: list[str]) -> None:
    fakes = FakeChangeActivities(held)
    error, status = await deploy_and_cancel(client, fakes)
    assert status == WorkflowExecutionStatus.CANCELED
    assert isinstance(error, CancelledError)
    assert fakes.done == done
    assert fakes.outcome
    assert fakes.outcome.status == "cancelled"


@pytest.mark.parametrize("held", ["import", "build", "deploy"])
async def test_cancellation_is_handled_when_activity_fails(client: Client, held: str) -> None:
    """For example, an activity whose worker is killed after the cancellation is not retried."""
    fakes = FakeChangeActivities(held, failing=held)
    _, status = await deploy_and_cancel(client, fakes)
    assert status == WorkflowExecutionStatus.CANCELED
    assert fakes.outcome
    assert fakes.outcome.status == "cancelled"
    assert ("remove" in fakes.done) == (held != "import")


@pytest.mark.parametrize("held", ["plan rollback", "remove", "finish"])
async def test_rollback_is_shielded_from_cancellation(client: Client, held: str) -> None:
    fakes = FakeChangeActivities(held, failing="deploy")
    error, status = await deploy_and_cancel(client, fakes, on_failure="rollback")
    assert status == WorkflowExecutionStatus.FAILED
    assert isinstance(error, ApplicationError)
    assert error.type == "InstanceExited"
    assert fakes.done[-4:] == ["deploy", "plan rollback", "remove", "finish"]
    assert fakes.outcome
    assert fakes.outcome.status == "rolled-back"


async def test_failed_rollback_is_reported_with_its_cause(client: Client) -> None:
    fakes = FakeChangeActivities("deploy", failing="remove")
    error, status = await deploy_and_cancel(client, fakes)
    assert status == WorkflowExecutionStatus.FAILED, "a change with leftovers counts as failed, not cancelled"
    assert isinstance(error, ApplicationError)
    assert "cancelled, and the rollback failed: it broke" in error.message
    assert fakes.outcome
    assert fakes.outcome.status == "failed"


async def test_late_cancellation_does_not_affect_finished_change(client: Client) -> None:
    fakes = FakeChangeActivities("finish")
    error, status = await deploy_and_cancel(client, fakes)
    assert (error, status) == (None, WorkflowExecutionStatus.COMPLETED)


async def test_retryable_planning_error_falls_back_to_regular_activity(client: Client) -> None:
    fakes = FakeChangeActivities(local_plan_error=ApplicationError("the disk is full", type="StoreUnavailable"))
    async with start_deployment(client, fakes) as handle:
        await handle.result()
    assert fakes.done == ["begin", "import", "analyze", "plan", "watch", "build", "deploy", "finish"]


async def test_permanent_planning_error_is_not_retried(client: Client) -> None:
    fakes = FakeChangeActivities(
        local_plan_error=ApplicationError(
            "no provider has so much memory", type="InsufficientCapacity", non_retryable=True
        )
    )
    async with start_deployment(client, fakes) as handle:
        with pytest.raises(WorkflowFailureError) as failed:
            await handle.result()
    assert isinstance(failed.value.cause, ApplicationError)
    assert failed.value.cause.type == "InsufficientCapacity"
    assert fakes.done == ["begin", "import", "analyze", "finish"]


class FailureDuringBuild(FakeChangeActivities):
    """The first start of `web` fails while the image of `api` is being built."""

    def __init__(self, observed: dict[str, str]) -> None:
        super().__init__(held="build")
        self._failures = [DeploymentFailure(code="NotReady", message="web is not ready.", observed=observed)]

    @activity.defn
    async def prepare_change(self, prepare: PrepareChangeInput) -> Plan | None:
        build = _operation("build").model_copy(update={"component": "api"})
        return Plan(app="shop", revision=1, cause="deploy", operations=(build, _operation("deploy")))

    @activity.defn
    async def deploy_instance(self, op_input: OperationInput) -> Instance:
        await self.reached.wait()
        if self._failures:
            raise failure_to_application_error(self._failures.pop())
        return await super().deploy_instance(op_input)

    @activity.defn
    async def release_provider(self, op_input: OperationInput) -> None:
        pass


@pytest.mark.parametrize("is_final", [True, False])
async def test_only_final_failure_is_published_and_cancels_builds(client: Client, is_final: bool) -> None:
    """An observed port leads to another plan, which needs the image."""
    fakes = FailureDuringBuild(observed={} if is_final else {"web.port": "3000"})
    async with start_deployment(client, fakes) as handle:
        await fakes.reached.wait()
        progress = DeploymentProgress(app="shop")
        while not any(row.phase == "failed" for row in progress.components):
            progress = await handle.query("progress", result_type=DeploymentProgress)
        fakes.go.set()
        await asyncio.gather(handle.result(), return_exceptions=True)
        events = {event.event_type for event in (await handle.fetch_history()).events}
    assert (progress.status, progress.components[1].detail) == ("running", "web is not ready.")
    assert (progress.failure is not None) == is_final
    assert (EventType.EVENT_TYPE_ACTIVITY_TASK_CANCEL_REQUESTED in events) == is_final
    assert fakes.outcome
    assert fakes.outcome.status == ("failed" if is_final else "succeeded")
