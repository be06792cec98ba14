"""Kinds of workload, and the reserved application that holds the instances of tasks."""

from typing import Literal

WorkloadType = Literal["container", "process", "vm"]

TASK_APP = "iarnet-tasks"
"""The application name of every task's instance, so that tasks share one namespace or lease per provider."""

TASK_EPOCH = 1
"""The epoch of every call for a task. An attempt has its own instance name, so nothing needs fencing."""


def is_task_app(app: str) -> bool:
    """Return whether an application name is reserved for tasks."""
    return app == TASK_APP


def build_task_instance_name(task_id: str, attempt: int) -> str:
    """Return the name of the instance of a task's attempt, which counts from 1."""
    return f"iarnet-task-{task_id}-{attempt}"
