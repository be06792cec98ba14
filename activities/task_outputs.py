"""The activities of the `CollectOutputs` workflow."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.errors import NotFound
from iarnet.models.task import TaskError, TaskOutputs
from iarnet.tasks.outputs import OutputCollector


class TaskOutputActivities:
    """Activities on the outputs of finished tasks."""

    def __init__(self, collector: OutputCollector) -> None:
        self._collector = collector

    @activity.defn
    async def request_collection(self, task_id: str) -> str:
        """Record that a task's outputs are to be collected again, and return the node that can reach them."""
        return await self._collector.request(task_id)

    @activity.defn
    async def repeat_collection(self, task_id: str) -> TaskOutputs:
        """Collect a task's outputs again, and return the result."""
        async with auto_heartbeat():
            try:
                return await self._collector.collect_again(task_id)
            except NotFound as error:  # the task was removed
                return TaskOutputs(error=TaskError.from_error(error))
