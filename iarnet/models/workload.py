"""Kinds of workload, and the reserved application that holds the instances of tasks."""

import hashlib
import re
from typing import Literal

from iarnet.models.volume_helper import is_volume_helper

WorkloadType = Literal["container", "process", "vm"]

TASK_APP = "iarnet-tasks"
"""The application name of every task's instance, so that tasks share one namespace or lease per provider."""

TASK_INSTANCE_PREFIX = "iarnet-task-"

TASK_EPOCH = 1
"""The epoch of every call for a task. An attempt has its own instance name, so nothing needs fencing."""

_TASK_IMAGE_APP = re.compile(rf"{TASK_APP}-[0-9a-f]{{24}}")
# The name of a replica ends with its revision and its number, so it never matches.
_JOB_INSTANCE_NAME = re.compile(r"iarnet-job-[0-9a-f]{12}-[0-9]+")


def is_task_app(app: str) -> bool:
    """Return whether an application name is reserved for tasks."""
    return app == TASK_APP


def name_task_image_app(project: str) -> str:
    """Return the application name under which a project's tasks are built, which keeps their images private."""
    return f"{TASK_APP}-{hashlib.sha256(project.encode()).hexdigest()[:24]}"


def is_task_image_app(app: str) -> bool:
    """Return whether an application name is reserved for the images of a project's tasks."""
    return _TASK_IMAGE_APP.fullmatch(app) is not None


def build_task_instance_name(task_id: str, attempt: int) -> str:
    """Return the name of the instance of a task's attempt, which counts from 1."""
    return f"{TASK_INSTANCE_PREFIX}{task_id}-{attempt}"


def build_job_instance_name(task_id: str, attempt: int) -> str:
    """Return the name of the instance of a task that runs a job."""
    return f"iarnet-job-{task_id}-{attempt}"


def is_job_instance(instance: str) -> bool:
    """Return whether an instance name is that of a job. It has an application, but is never planned or healed."""
    return _JOB_INSTANCE_NAME.fullmatch(instance) is not None


def is_task_instance(app: str, instance: str) -> bool:
    """Return whether an instance is the attempt of a task or of a job's run, which never starts a second time."""
    return (is_task_app(app) and not is_volume_helper(instance)) or is_job_instance(instance)
