"""Detection of a device that fails while a task holds it."""

import asyncio

from iarnet.models.task import Task, TaskError
from iarnet.providers.base import Provider
from iarnet.scheduling.queue.task_lifecycle import describe_lost_device

_CHECK_INTERVAL_S = 5.0


async def watch_devices(task: Task, provider: Provider) -> TaskError:
    """Return once the provider reports a problem with a device of the task's attempt. Never returns without devices.

    The provider's owner is asked, because a stored inventory may be older than the grant.
    """
    attempt = task.attempts[-1]
    if not attempt.devices:
        await asyncio.Event().wait()
    while True:
        await asyncio.sleep(_CHECK_INTERVAL_S)
        if (instance := await provider.inspect(attempt.instance)) and instance.device_problem:
            return describe_lost_device(instance)
