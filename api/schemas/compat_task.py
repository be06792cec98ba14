"""Tasks in the unversioned compatibility API. CPU is in cores, memory and disk in MiB, and time in seconds."""

from typing import Annotated, Literal

from pydantic import Field, ValidationError

from iarnet.errors import InvalidInput
from iarnet.models.base import STRICT_NUMBER, ComponentName, StrictBoolean, Timestamp, Value
from iarnet.models.component import EnvName
from iarnet.models.resources import MIB
from iarnet.models.task import MAX_TIMEOUT_S, Task, TaskId, TaskSpec, TaskState
from iarnet.models.workload import WorkloadType

CompatTaskStatus = Literal["pending", "running", "completed", "failed", "stopped"]

_MAX_AMOUNT = 2**32
_STATUSES: dict[TaskState, CompatTaskStatus] = {
    "blocked": "pending",
    "queued": "pending",
    "starting": "pending",
    "running": "running",
    "succeeded": "completed",
    "stopped": "stopped",
}


class CompatTaskBody(Value):
    """A task to run. `command` is the program, and no shell reads it. Null selects the node's default."""

    name: ComponentName | None = None
    type: WorkloadType = "container"
    image: str = ""
    command: str = ""
    args: list[str] = []
    env: dict[EnvName, str] = {}
    cpu: Annotated[float, Field(ge=0.01, le=_MAX_AMOUNT, description="cores"), STRICT_NUMBER] = 1
    memory: Annotated[int, Field(ge=8, le=_MAX_AMOUNT, description="MiB"), STRICT_NUMBER] = 256
    disk: Annotated[int, Field(ge=0, le=_MAX_AMOUNT, description="MiB; 0 means no limit"), STRICT_NUMBER] = 0
    gpu: Annotated[float, Field(ge=0, le=_MAX_AMOUNT, description="devices"), STRICT_NUMBER] = 0
    timeout: Annotated[float, Field(ge=0, le=MAX_TIMEOUT_S, description="seconds"), STRICT_NUMBER] | None = None
    retries: Annotated[int, Field(ge=0, le=20), STRICT_NUMBER] = 0
    priority: Annotated[int, Field(ge=-1000, le=1000), STRICT_NUMBER] = 0
    cleanup: StrictBoolean | None = None

    def to_spec(self) -> TaskSpec:
        """Convert the body to a spec. Raises `InvalidInput`."""
        resources = {
            "cpu_millis": round(self.cpu * 1000),
            "memory_bytes": self.memory * MIB,
            "storage_bytes": self.disk * MIB,
            "gpu_millis": round(self.gpu * 1000),
        }
        same = self.model_dump(include={"name", "type", "image", "env", "retries", "priority", "cleanup"})
        command = [self.command, *self.args] if self.command else self.args
        try:
            return TaskSpec(command=command, resources=resources, timeout_s=self.timeout, **same)
        except ValidationError as error:
            first = error.errors()[0]
            where, problem = str(next(iter(first["loc"]), "type")), first["msg"].removeprefix("Value error, ")
            raise InvalidInput(f"{where}: {problem}.", where=where, hint="See /docs for the schema.") from None


class CompatTask(Value):
    """A task. `message` says why it is pending or did not complete. `provider` is that of its last attempt."""

    id: TaskId
    name: str
    type: WorkloadType
    image: str
    command: str
    args: list[str]
    env: dict[str, str]
    cpu: float = Field(description="cores")
    memory: float = Field(description="MiB")
    disk: float = Field(description="MiB; 0 means no limit")
    gpu: float = Field(description="devices")
    timeout: float = Field(description="seconds; 0 means no limit")
    status: CompatTaskStatus
    message: str
    exit_code: int | None
    provider: str
    created_at: Timestamp
    started_at: Timestamp | None
    finished_at: Timestamp | None


class CompatTaskLog(Value):
    """Lines of a task's output."""

    id: TaskId
    logs: list[str]


def to_compat_task(task: Task) -> CompatTask:
    """Convert a task. One that timed out, was lost or was skipped has the status `failed`."""
    spec, attempt = task.spec, task.attempts[-1] if task.attempts else None
    return CompatTask(
        id=task.id,
        name=spec.name or "",
        type=spec.type,
        image=spec.image,
        command=spec.command[0] if spec.command else "",
        args=[*spec.command[1:]],
        env=spec.env,
        cpu=spec.resources.cpu_millis / 1000,
        memory=spec.resources.memory_bytes / MIB,
        disk=spec.resources.storage_bytes / MIB,
        gpu=spec.resources.gpu_millis / 1000,
        timeout=spec.timeout_s or 0,
        status=_STATUSES.get(task.state, "failed"),
        message=task.error.message if task.error else task.message,
        exit_code=task.exit_code,
        provider=attempt.provider_id if attempt else "",
        created_at=task.created_at,
        started_at=attempt.started_at if attempt else None,
        finished_at=task.finished_at,
    )
