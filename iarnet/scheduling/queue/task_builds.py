"""State transitions of a task whose image is built from source, and the builds that retention keeps."""

from collections.abc import Hashable, Iterable
from datetime import datetime

from iarnet.models.task import Task, TaskError
from iarnet.models.task_source import TaskBuild

BUILDING = "Building its image."


def record_build(task: Task, build: TaskBuild) -> Task:
    """Return a task with the progress of its build. The store queues it once the build has architectures."""
    return task if task.is_finished else task.model_copy(update={"build": build})


def fail_build(task: Task, error: TaskError, now: datetime) -> Task:
    """Return a task after its build has failed. It has no attempt, so it is not retried."""
    failed = {"state": "failed", "error": error, "message": "", "finished_at": now}
    return task.model_copy(update=failed) if task.awaits_build else task


def select_retained_builds(tasks: Iterable[Task]) -> list[Task]:
    """Return the tasks whose images and uploads are kept. `tasks` are newest first.

    Besides unfinished tasks and claims, these are the newest task of each source, and the newest one that was built,
    so that the next run sends and builds only what has changed.
    """
    needed, newest = [], dict[Hashable, Task]()
    for task in tasks:
        if (source := task.spec.source) and task.build:
            newest.setdefault((task.project, source.url, source.subdir, bool(task.build.architectures)), task)
            needed += [task] if task.claim or not task.is_finished else []
    return [*needed, *newest.values()]
