"""Settings for tasks."""

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.quantity import Seconds, SizeBytes
from iarnet.models.resources import MIB
from iarnet.models.task import MAX_TIMEOUT_S


class TaskSettings(Value):
    """Limits and defaults of the tasks that are submitted to this node."""

    max_concurrent: int = Field(
        default=10, ge=1, le=1000, description="tasks of this node that may run at a time, on all providers together"
    )
    timeout_s: Seconds = Field(
        default=300.0,
        ge=0,
        le=MAX_TIMEOUT_S,
        alias="timeout",
        description="run time after which a task is stopped, unless it sets its own; 0 means none",
    )
    cleanup: bool = Field(
        default=True, description="remove a task's instance when the task ends, rather than when it is removed"
    )
    max_log_bytes: SizeBytes = Field(
        default=10 * MIB,
        ge=MIB,
        alias="max_log_size",
        description="newest output that is kept of each task",
    )
    retention_s: Seconds = Field(
        default=7 * 86400.0,
        ge=1,
        le=3650 * 86400,
        alias="retention",
        description="time after which a finished task is removed with its log",
    )
