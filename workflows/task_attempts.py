"""Steps that the workflows of the queue share: waiting for an assignment, running its attempt, and stopping."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from temporalio import workflow

from activities.options import LOCAL_ACTIVITY_OPTIONS, RUN_TASK_OPTIONS, build_task_queue, provider_watch_task_queue
from activities.tasks import TaskActivities
from iarnet.models.task import AttemptStep, TaskNotice, TaskResult
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel

_ATTEMPTS_PER_RUN = 50
_STEPS = {
    "prepare": (TaskActivities.prepare_task_attempt, "prepare the image and the files, and start the instance"),
    "run": (TaskActivities.run_task_attempt, "run the instance until it exits"),
    "collect": (TaskActivities.collect_task_attempt, "collect the files, and remove the instance"),
}


class TaskAttempts:
    """Runs each attempt of one row of the queue."""

    def __init__(self) -> None:
        self._node = ""
        self._is_allocation = False
        self._build: TaskNotice | None = None

    @property
    def has_notice(self) -> bool:
        """Whether a notice has arrived that no step has followed yet."""
        return bool(self._node)

    def accept(self, notice: TaskNotice) -> None:
        """Note that the row has been assigned, has finished without running, needs its image, or waits."""
        if notice.build_id:
            self._build = notice
            return
        self._node = notice.node or self._node
        self._is_allocation |= notice.is_allocation
        if notice.message:
            workflow.set_current_details(notice.message)

    async def run(self, task_id: str, submission: Coroutine[Any, Any, None]) -> TaskResult | None:
        """Await the submission and then the attempts. A cancellation stops the row, and is raised once it has ended.

        Returns:
            The final result, or None if the history has grown and the workflow must continue as new.
        """
        work = asyncio.create_task(self._run_attempts(task_id, submission))
        try:
            result = await asyncio.shield(work)
        except asyncio.CancelledError:
            await shield_from_cancel(self._stop(task_id, work))
            raise
        raise_if_cancelled()
        return result

    async def _run_attempts(self, task_id: str, submission: Coroutine[Any, Any, None]) -> TaskResult | None:
        await submission
        attempts = 0
        while attempts < _ATTEMPTS_PER_RUN or self._node:
            await self._wait_for_assignment()
            node, self._node = self._node, ""
            workflow.set_current_details(f"Running through node {node}")
            result = await self._run_step(task_id, node, "run" if self._is_allocation else "prepare")
            while result.next_step:
                result = await self._run_step(task_id, node, result.next_step)
            workflow.set_current_details(f"The task is {result.state}.")
            if result.is_finished and not self._node:  # a claim can be started while its home is being copied
                return result
            attempts += 1
        return None

    async def _wait_for_assignment(self) -> None:
        """Wait until a node has to run the next step, and meanwhile build the image if the row has a source."""
        while True:
            # No timeout: a task waits in the queue until it starts or is stopped.
            await workflow.wait_condition(lambda: bool(self._node or self._build))
            build, self._build = self._build, None
            if build is None:
                return
            workflow.set_current_details(f"Building the image on node {build.node}")
            await workflow.execute_activity_method(
                TaskActivities.build_task_image,
                build.build_id,
                task_queue=build_task_queue(build.node),
                summary="fetch, analyze and build the source",
                **RUN_TASK_OPTIONS,
            )

    async def _run_step(self, task_id: str, node: str, step: AttemptStep) -> TaskResult:
        method, summary = _STEPS[step]
        return await workflow.execute_activity_method(
            method,
            task_id,
            task_queue=provider_watch_task_queue(node),
            summary="hold the allocation" if self._is_allocation else summary,
            **RUN_TASK_OPTIONS,
        )

    async def _stop(self, task_id: str, work: "asyncio.Task[TaskResult | None]") -> None:
        await workflow.execute_local_activity_method(TaskActivities.stop_task, task_id, **LOCAL_ACTIVITY_OPTIONS)
        await work
