"""Forged, copied and expired inputs are rejected by a real Temporal server's workers, and authentic ones are not."""

import ast
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from temporalio import activity, workflow
from temporalio.api.common.v1 import Payload
from temporalio.client import (
    Client,
    WorkflowFailureError,
    WorkflowHandle,
    WorkflowUpdateFailedError,
    WorkflowUpdateStage,
)
from temporalio.common import RawValue, RetryPolicy
from temporalio.converter import DataConverter
from temporalio.exceptions import ActivityError, ApplicationError
from temporalio.worker import Replayer, UnsandboxedWorkflowRunner, Worker

from activities.input_claims import InputClaimActivities
from iarnet.models.bound_input import INPUT_LIFETIME, OPERATOR_PURPOSE, BoundInput, InputClaim
from tests.replay.histories import history_text
from tests.stores import new_store
from workers.payload_codec import create_data_converter
from workers.temporal.auto_upgrade import WATCH_WORKFLOW_TYPES
from workers.temporal.input_authentication import InputAuthenticationInterceptor
from workflows.registry import WORKFLOWS
from workflows.runtime.input_authentication import SINGLE_RUN_WORKFLOWS

KEY = b"k" * 32
TIMEOUT = timedelta(seconds=60)
TOO_LATE = INPUT_LIFETIME + timedelta(minutes=1)


@workflow.defn
class Notebook:
    """Writes its input and its updates with an activity, and returns its signals when it is closed."""

    def __init__(self) -> None:
        self._notes: list[str] = []
        self._closed = False

    @workflow.run
    async def run(self, text: str) -> list[str]:
        await self.write(text)
        await workflow.wait_condition(lambda: self._closed and workflow.all_handlers_finished())
        return self._notes

    @workflow.signal
    def note(self, text: str) -> None:
        self._notes.append(text)

    @workflow.signal
    def close(self, _: object = None) -> None:
        self._closed = True

    @workflow.update
    async def write(self, text: str) -> None:
        await workflow.execute_activity("write", text, start_to_close_timeout=TIMEOUT)


@workflow.defn
class Relay:
    """Passes through a retry, continue-as-new and a child workflow, and then fails."""

    @workflow.run
    async def run(self, step: str) -> None:
        if step == "retry" and workflow.info().attempt == 1:
            raise ApplicationError("once more")
        if step == "retry":
            workflow.continue_as_new("continued")
        child = await workflow.start_child_workflow(Notebook.run, "canary in the child")
        await child.signal(Notebook.note, "canary in a signal")
        await workflow.get_external_workflow_handle(child.id).signal("close")
        raise ApplicationError((await child)[0], non_retryable=True)


@workflow.defn
class Waiter:
    """Waits for an activity that no worker executes, and reports its cancellation."""

    @workflow.run
    async def run(self, queue: str) -> str:
        try:
            await workflow.execute_activity(
                "write",
                "never",
                task_queue=queue,
                start_to_close_timeout=TIMEOUT,
                cancellation_type=workflow.ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
            )
        except ActivityError as error:
            return type(error.cause).__name__
        return "completed"


@workflow.defn
class Intruder:
    """Runs on a worker without the key, and schedules an activity on the victim's task queue."""

    @workflow.run
    async def run(self, queue: str, payloads: list[str]) -> None:
        arguments = [RawValue(Payload.FromString(bytes.fromhex(each))) for each in payloads]
        await workflow.execute_activity("write", args=arguments, task_queue=queue, start_to_close_timeout=TIMEOUT)


@dataclass(frozen=True)
class Installation:
    """A worker with the key. `outsider` is a client without it."""

    client: Client
    outsider: Client
    queue: str
    written: list[str]
    claims: InputClaimActivities

    async def start(self, text: Any, *, client: Client | None = None, id: str = "") -> WorkflowHandle[Any, Any]:
        return await (client or self.client).start_workflow(
            "Notebook", text, id=id or uuid4().hex, task_queue=self.queue
        )

    async def run(self, text: str) -> WorkflowHandle[Any, Any]:
        handle = await self.start(text)
        await handle.signal("close")
        await handle.result()
        return handle

    def as_outsider(self, handle: WorkflowHandle[Any, Any]) -> WorkflowHandle[Any, Any]:
        return self.outsider.get_workflow_handle(handle.id)


def create_converter(key: bytes = KEY, age: timedelta = timedelta()) -> DataConverter:
    return create_data_converter(key, "default", lambda: datetime.now(UTC) - age)


def with_codec(client: Client, key: bytes = KEY, age: timedelta = timedelta()) -> Client:
    converter, interceptors = create_converter(key, age), [InputAuthenticationInterceptor()]
    return Client(
        client.service_client, namespace=client.namespace, data_converter=converter, interceptors=interceptors
    )


async def encode_for_operator(value: Any, age: timedelta = timedelta()) -> RawValue:
    """Return what the codec server returns for a value."""
    return RawValue((await create_converter(age=age).encode([BoundInput(value, OPERATOR_PURPOSE)]))[0])


async def copy_input(handle: WorkflowHandle[Any, Any], event_name: str) -> RawValue:
    """Copy the first ciphertext that an event of this kind has as its input."""
    inputs = [getattr(e, f"{event_name}_event_attributes").input for e in (await handle.fetch_history()).events]
    return RawValue(next(each.payloads[0] for each in inputs if each.payloads))


async def assert_rejected(handle: WorkflowHandle[Any, Any]) -> None:
    with pytest.raises(WorkflowFailureError) as failed:
        await handle.result()
    cause = failed.value.cause
    cause = cause.cause if isinstance(cause, ActivityError) else cause
    assert isinstance(cause, ApplicationError)
    assert (cause.type, cause.non_retryable) == ("Unauthorized", True)
    assert "iarnet temporal setup" in cause.message


@pytest.fixture
async def installation(client: Client, tmp_path: Path) -> AsyncIterator[Installation]:
    store = await new_store(tmp_path / "store.db", lambda: datetime.now(UTC))
    outsider = Client(client.service_client, namespace=client.namespace)
    made = Installation(with_codec(client), outsider, uuid4().hex, [], InputClaimActivities(store.input_claims))

    @activity.defn
    async def write(text: str = "nothing") -> None:
        made.written.append(text)

    async with (
        Worker(
            made.client,
            task_queue=made.queue,
            workflows=[Notebook, Relay, Waiter],
            activities=[write, made.claims.claim_input],
            workflow_runner=UnsandboxedWorkflowRunner(),
        ),
    ):
        yield made
    await store.aclose()


async def test_forged_and_expired_starts_are_rejected(installation: Installation) -> None:
    outsider = installation.outsider
    for client, value in (
        (outsider, "plain"),
        (outsider, RawValue(Payload(metadata={"encoding": b"binary/encrypted"}, data=b"short"))),
        (with_codec(outsider, key=b"x" * 32), "another key"),
        (with_codec(outsider, age=TOO_LATE), "expired"),
        (outsider, await encode_for_operator("expired", TOO_LATE)),
    ):
        await assert_rejected(installation.as_outsider(await installation.start(value, client=client)))
    empty = await outsider.start_workflow("Notebook", id=uuid4().hex, task_queue=installation.queue)
    with pytest.raises(WorkflowFailureError) as failed:
        await installation.client.get_workflow_handle(empty.id).result()
    assert "got 0" in str(failed.value.cause)
    assert installation.written == []


async def test_activity_that_has_not_started_can_be_cancelled(installation: Installation) -> None:
    """The server reports such a cancellation with an unencrypted payload of its own."""
    handle = await installation.client.start_workflow(
        Waiter.run, uuid4().hex, id=uuid4().hex, task_queue=installation.queue
    )
    async for event in handle.fetch_history_events(wait_new_event=True):
        if event.HasField("activity_task_scheduled_event_attributes"):
            break
    await handle.cancel()
    assert await handle.result() == "CancelledError"


async def test_copied_ciphertext_starts_nothing(installation: Installation) -> None:
    first, outsider = await installation.run("once"), installation.outsider
    start = await copy_input(first, "workflow_execution_started")
    argument = await copy_input(first, "activity_task_scheduled")
    await assert_rejected(await installation.start(start, client=outsider, id=first.id))
    await assert_rejected(await installation.start(start, client=outsider))
    await assert_rejected(await installation.start(argument, client=outsider, id=first.id))
    await assert_rejected(await outsider.start_workflow("Relay", start, id=first.id, task_queue=installation.queue))
    assert installation.written == ["once"]


async def test_operator_input_is_single_use(installation: Installation) -> None:
    ticket = await encode_for_operator("by hand")
    handle = await installation.start(ticket, client=installation.outsider)
    update = await encode_for_operator("updated by hand")
    await handle.start_update("write", update, wait_for_stage=WorkflowUpdateStage.COMPLETED)
    with pytest.raises(WorkflowUpdateFailedError):
        await handle.execute_update("write", update)
    await assert_rejected(await installation.start(ticket, client=installation.outsider))
    await handle.signal("note", ticket)
    await handle.signal("close", await encode_for_operator({}))
    assert await installation.client.get_workflow_handle(handle.id).result() == []
    assert sorted(installation.written) == ["by hand", "updated by hand"]


async def test_forged_messages_do_not_disturb_a_running_workflow(installation: Installation) -> None:
    handle = await installation.start("started")
    await handle.signal("note", "genuine")
    # A signal is buffered while a workflow task runs. It is in the history once a later update has been answered.
    await handle.execute_update("write", "first")
    outsider, signal = installation.as_outsider(handle), await copy_input(handle, "workflow_execution_signaled")
    start = await copy_input(handle, "workflow_execution_started")
    forgeries: list[list[Any]] = [[], ["plain"], [signal], [signal, signal], [start]]
    for arguments in forgeries:
        for name in ("note", "close", "unknown"):
            await outsider.signal(name, args=arguments)
        with pytest.raises(WorkflowUpdateFailedError):
            await outsider.execute_update("write", args=arguments)
    await with_codec(installation.outsider, age=TOO_LATE).get_workflow_handle(handle.id).signal("note", "expired")
    await handle.execute_update("write", "updated")
    await handle.signal("close")
    assert await handle.result() == ["genuine"]
    assert sorted(installation.written) == ["first", "started", "updated"]
    history = await handle.fetch_history()
    assert not [event for event in history.events if event.HasField("workflow_task_failed_event_attributes")]
    await Replayer(
        workflows=[Notebook],
        workflow_runner=UnsandboxedWorkflowRunner(),
        data_converter=create_converter(),
        interceptors=[InputAuthenticationInterceptor()],
    ).replay_workflow(history)


async def test_foreign_worker_cannot_run_an_activity(installation: Installation) -> None:
    first, outsider, queue = await installation.run("once"), installation.outsider, uuid4().hex
    copied = (await copy_input(first, "activity_task_scheduled")).payload
    (plain,) = await DataConverter.default.encode(["plain"])
    async with Worker(outsider, task_queue=queue, workflows=[Intruder], workflow_runner=UnsandboxedWorkflowRunner()):
        for payloads in ([copied], [plain], []):
            arguments = [installation.queue, [each.SerializeToString().hex() for each in payloads]]
            await assert_rejected(
                await outsider.start_workflow("Intruder", args=arguments, id=first.id, task_queue=queue)
            )
    assert installation.written == ["once"]


async def test_retry_continuation_and_child_work_and_reveal_nothing(installation: Installation) -> None:
    handle = await installation.client.start_workflow(
        "Relay",
        "retry",
        id=uuid4().hex,
        task_queue=installation.queue,
        retry_policy=RetryPolicy(initial_interval=timedelta(milliseconds=10), maximum_attempts=2),
        memo={"note": "canary in the memo"},
        static_summary="canary in the summary",
    )
    with pytest.raises(WorkflowFailureError) as failed:
        await handle.result()
    assert str(failed.value.cause) == "canary in a signal"
    assert installation.written == ["canary in the child"]
    for run_id in (handle.result_run_id, None):
        history = await installation.outsider.get_workflow_handle(handle.id, run_id=run_id).fetch_history()
        assert "canary" not in history_text(history)


def test_every_handler_takes_a_payload() -> None:
    """A call to a handler without a parameter cannot be authenticated, so it would always be rejected."""
    handlers = [
        node
        for file in (Path(__file__).parents[2] / "workflows").rglob("*.py")
        for node in ast.walk(ast.parse(file.read_text()))
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        and any(ast.unparse(each).startswith(("workflow.signal", "workflow.update")) for each in node.decorator_list)
    ]
    assert handlers
    assert [node.name for node in handlers if len(node.args.args) != 2] == []


async def test_holder_keeps_an_input_after_it_expires(installation: Installation) -> None:
    claim = InputClaim(input_id="a", holder="first", expired=False)
    late, claim_input = claim.model_copy(update={"expired": True}), installation.claims.claim_input
    assert await claim_input(late) == ""
    assert await claim_input(claim) == await claim_input(late) == claim.receipt
    assert await claim_input(claim.model_copy(update={"holder": "second"})) == ""


def test_only_watches_and_tasks_can_be_reset() -> None:
    """`RunTask` and `GpuClaim` act only on the stored row, and a reset of them submits none."""
    names = {each.__name__ for each in WORKFLOWS}
    assert names - {*WATCH_WORKFLOW_TYPES, "RunTask", "GpuClaim"} == SINGLE_RUN_WORKFLOWS
