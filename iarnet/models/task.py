"""Tasks: workloads that run to completion."""

from datetime import datetime
from typing import Annotated, Literal, Self, get_args

from pydantic import Field, StringConstraints, field_validator, model_validator

from iarnet.errors import IarnetError
from iarnet.models.allocation import AllocationTerms, build_allocation_name
from iarnet.models.base import STRICT_NUMBER, ComponentName, StrictBoolean, Timestamp, Value, WorkflowRequest
from iarnet.models.claim_state import ClaimState
from iarnet.models.component import EnvName, PlacementConstraints
from iarnet.models.container import (
    DEFAULT_STOP_GRACE_PERIOD_S,
    BandwidthLimit,
    ContainerOptions,
    ContainerPath,
    compute_max_pids_limit,
)
from iarnet.models.devices import DeviceGrant, DeviceNeeds, ModelName, is_grantable_amount
from iarnet.models.instance import PortBinding
from iarnet.models.job import JobRun
from iarnet.models.model_binding import BASE_URL_VARIABLE, KEY_VARIABLE
from iarnet.models.own_volume import OwnVolume
from iarnet.models.preemption import Preemption, Priority
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.resources import MIB, Resources
from iarnet.models.task_container import TaskContainerOptions, compute_pids_limit
from iarnet.models.task_files import INPUT_DIR_VARIABLE, OUTPUT_DIR_VARIABLE, ResolvedInput, TaskInput
from iarnet.models.task_source import TaskBuild, TaskSource
from iarnet.models.task_volumes import MAX_TASK_VOLUMES, TaskVolume, require_separate_paths
from iarnet.models.virtual_machine import ForwardedPort, VmOptions
from iarnet.models.workload import WorkloadType, build_job_instance_name, build_task_instance_name

MAX_SUBMISSION_SIZE = 1000
"""The most tasks in one submission, counting each element of an array."""
MAX_TIMEOUT_S = 365 * 86400
MAX_LOG_PAGE_LINES = 10_000
DISK_PRESSURE_CODE = "DiskPressure"
PREEMPTED_CODE = "Preempted"
GANG_FAILED_CODE = "GangMemberFailed"
OUTPUTS_UNAVAILABLE_CODE = "OutputsUnavailable"
COLLECTING_MESSAGE = "Collecting the outputs"
"""The beginning of a task's message while it reports the progress of that."""

TaskId = Annotated[str, StringConstraints(pattern=r"^[a-z0-9]{1,32}$"), Field(examples=["3f9a1c07be52"])]
TaskKind = Literal["task", "claim", "allocation"]
"""A `task` runs to completion, a `claim` is a container that is kept running, and an `allocation` has no instance."""
TaskOutcome = Literal["succeeded", "failed", "timed_out", "stopped", "lost"]
TaskState = Literal["blocked", "queued", "starting", "running", "skipped"] | TaskOutcome
"""`blocked` waits for dependencies or its build, and `queued` for capacity. `skipped` follows a failed dependency."""

AttemptStep = Literal["prepare", "run", "collect"]
"""`prepare` ends once the instance has started, and `run` once it has exited. `collect` saves what it has left."""

WAITING_STATES: tuple[TaskState, ...] = ("blocked", "queued")
ACTIVE_STATES: tuple[TaskState, ...] = ("starting", "running")
TASK_STATES: tuple[TaskState, ...] = (*WAITING_STATES, *ACTIVE_STATES, *get_args(TaskOutcome), "skipped")
WORKFLOW_ID_PREFIXES: dict[TaskKind, str] = {"task": "task", "claim": "gpu-claim", "allocation": "task"}

_Argument = Annotated[str, StringConstraints(pattern=r"^[^\x00]*$", max_length=64 * 1024)]
_Reference = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]*$", max_length=512)]
_Amount = Annotated[int, Field(ge=0, le=2**53), STRICT_NUMBER]


class TaskResources(Value):
    """A task's reservation and limits, in the units of `Resources`, and its bandwidth in bits per second.

    Zero storage or bandwidth means no limit.
    """

    cpu_millis: Annotated[int, Field(ge=10, le=2**53), STRICT_NUMBER] = 1000
    memory_bytes: Annotated[int, Field(ge=8 * MIB, le=2**53), STRICT_NUMBER] = 256 * MIB
    storage_bytes: _Amount = 0
    gpu_millis: _Amount = 0
    bandwidth_bps: Annotated[BandwidthLimit, STRICT_NUMBER] = 0

    @field_validator("gpu_millis")
    @classmethod
    def _require_grantable_amount(cls, millis: int) -> int:
        if not is_grantable_amount(millis):
            raise ValueError("must be a share of one GPU, or a whole number of GPUs")
        return millis

    def to_resources(self) -> Resources:
        """Return the amounts that count against a provider's capacity. Bandwidth is not one of them."""
        return Resources(**{name: getattr(self, name) for name in Resources.model_fields})


class TaskSpec(Value):
    """The description of a task.

    Attributes:
        name: Names the task in listings, and in `depends_on` of the same submission.
        image: A container image, or the disk image of a virtual machine. A process has none.
        source: The code from which a container's image is built, in place of `image`.
        command: The argument vector. Empty selects the image's default.
        secrets: Environment variables whose values are stored secrets, as variable name to secret name.
        models: The models that a container may call, with `OPENAI_BASE_URL` and `OPENAI_API_KEY`. `OPENAI_MODEL` is
            the first.
        shm_bytes: The size of `/dev/shm`, whose content counts toward the memory limit. Zero selects that limit.
        pids_limit: The most processes and threads. Zero selects a limit that follows the CPU and memory.
        options: Further options of a container.
        vm: Options of a virtual machine.
        ports: The ports of a virtual machine to publish. The attempt shows their host ports.
        volumes: The named volumes and host directories that a container mounts.
        devices: Which GPUs it accepts, and the other devices that it needs.
        allocation: The ID of an allocation in whose capacity it runs, instead of waiting in the queue.
        timeout_s: Limit on the run time of each attempt. Zero means none, and null selects `tasks.timeout`.
        retries: How often a failed attempt is repeated.
        failover: With retries left, give up an attempt whose provider is unreachable for `tasks.failover_delay`.
        checkpoint_target: The backup target to which the directory `IARNET_CHECKPOINT_DIR`, or the home directory
            of a claim, is copied.
        checkpoint_interval_s: The pause between two copies. Null selects ten minutes.
        priority: Higher priorities start first, and preempt lower ones if they do not fit otherwise.
        preemptible: Whether it may be stopped for a higher priority. The owner of a peer's provider always may.
        cleanup: Remove the instance when the task ends, rather than with the task. Null selects `tasks.cleanup`.
        count: Makes an array of this many tasks, each with its own `IARNET_TASK_INDEX`.
        gang: The elements of the array start together or not at all, and fail and are retried together.
        depends_on: Tasks that must succeed first: names in the same submission, or IDs.
        inputs: What the task finds in the directory `IARNET_INPUT_DIR`.
        outputs: Keep the files that the task leaves in the directory `IARNET_OUTPUT_DIR`.
    """

    name: ComponentName | None = None
    type: WorkloadType = "container"
    image: _Reference = Field(default="", examples=["busybox:stable"])
    source: TaskSource | None = None
    command: tuple[_Argument, ...] = Field(default=(), max_length=1024, examples=[["echo", "hello"]])
    entrypoint: tuple[_Argument, ...] | None = Field(default=None, max_length=64)
    env: dict[EnvName, _Argument] = Field(default={}, max_length=256)
    secrets: dict[EnvName, _Reference] = Field(default={}, max_length=64)
    models: tuple[ModelName, ...] = Field(default=(), max_length=16)
    working_dir: ContainerPath | None = None
    user: _Reference | None = None
    shm_bytes: _Amount = 0
    pids_limit: _Amount = 0
    options: TaskContainerOptions = TaskContainerOptions()
    vm: VmOptions = VmOptions()
    ports: tuple[ForwardedPort, ...] = Field(default=(), max_length=32)
    volumes: tuple[TaskVolume, ...] = Field(default=(), max_length=MAX_TASK_VOLUMES)
    resources: TaskResources = TaskResources()
    devices: DeviceNeeds = DeviceNeeds()
    placement: PlacementConstraints = PlacementConstraints()
    allocation: TaskId | None = None
    timeout_s: Annotated[float, Field(ge=0, le=MAX_TIMEOUT_S), STRICT_NUMBER] | None = None
    stop_grace_period_s: Annotated[float, Field(ge=0, le=120), STRICT_NUMBER] = DEFAULT_STOP_GRACE_PERIOD_S
    retries: Annotated[int, Field(ge=0, le=20), STRICT_NUMBER] = 0
    failover: StrictBoolean = True
    checkpoint_target: ComponentName | None = None
    checkpoint_interval_s: Annotated[float, Field(ge=1, le=MAX_TIMEOUT_S), STRICT_NUMBER] | None = None
    priority: Priority = 0
    preemptible: StrictBoolean = True
    cleanup: StrictBoolean | None = None
    count: Annotated[int, Field(ge=1, le=MAX_SUBMISSION_SIZE), STRICT_NUMBER] = 1
    gang: StrictBoolean = False
    depends_on: tuple[ComponentName, ...] = Field(default=(), max_length=64)
    inputs: tuple[TaskInput, ...] = Field(default=(), max_length=64)
    outputs: StrictBoolean = False

    @property
    def uses_files(self) -> bool:
        """Whether the task gets an input and an output directory."""
        return bool(self.inputs) or self.outputs

    def build_container_options(self) -> ContainerOptions:
        """Return the options of its instance."""
        resources = self.resources
        sized = {
            "shm_bytes": self.shm_bytes or resources.memory_bytes,
            "pids": self.pids_limit or compute_pids_limit(resources.cpu_millis, resources.memory_bytes),
        }
        return ContainerOptions(
            stop_grace_period_s=self.stop_grace_period_s,
            bandwidth_bps=resources.bandwidth_bps,
            **dict(self.options),
            **(sized if self.type == "container" else {}),
        )

    @model_validator(mode="after")
    def _require_memory_for_limits(self) -> Self:
        if self.shm_bytes > self.resources.memory_bytes:
            raise ValueError("shared memory cannot exceed the memory limit; request more memory")
        if self.pids_limit > (most := compute_max_pids_limit(self.resources.memory_bytes)):
            raise ValueError(f"pids_limit can be at most {most} with this much memory")
        return self

    @field_validator("volumes")
    @classmethod
    def _require_separate_paths(cls, volumes: tuple[TaskVolume, ...]) -> tuple[TaskVolume, ...]:
        require_separate_paths(volumes)
        return volumes

    @model_validator(mode="after")
    def _require_applicable_fields(self) -> Self:
        if self.type == "process" and not self.command:
            raise ValueError("a process needs a command")
        if self.type != "process" and not (self.image or self.source):
            raise ValueError(f"a task of type {self.type} needs an image")
        if self.image and self.source:
            raise ValueError("image and source exclude each other")
        for name in _INAPPLICABLE_FIELDS[self.type]:
            if getattr(self, name) != TaskSpec.model_fields[name].default:
                raise ValueError(f"{name} does not apply to a task of type {self.type}")
        if self.type != "container" and (self.resources.gpu_millis or self.devices):
            raise ValueError(f"a task of type {self.type} cannot use GPUs or other devices; run it as a container")
        if self.type != "container" and self.resources.bandwidth_bps:
            raise ValueError(f"the bandwidth of a task of type {self.type} cannot be limited; run it as a container")
        if (self.devices.gpu_models or self.devices.gpu_memory_bytes) and not self.resources.gpu_millis:
            raise ValueError("a GPU model or GPU memory is required, but no GPU is requested")
        if self.type == "vm" and not self.command and (self.env or self.secrets):
            raise ValueError("env and secrets are passed to the command, and this virtual machine has none")
        if self.type != "container" and self.checkpoint_target:
            raise ValueError(f"a task of type {self.type} has no checkpoint directory; run it as a container")
        if self.checkpoint_interval_s and not self.checkpoint_target:
            raise ValueError("a checkpoint interval needs a checkpoint target")
        if not (self.failover or self.retries):
            raise ValueError("failover applies only to a task with retries")
        if self.gang and self.count < 2:
            raise ValueError("a gang needs a count of at least 2")
        if self.allocation and (self.gang or not self.preemptible):
            raise ValueError(
                "gang and preemptible do not apply in an allocation, which is placed and preempted whole"
            )
        fixed = [port.host_port for port in self.ports if port.host_port]
        if len(set(fixed)) < len(fixed) or (fixed and self.count > 1):
            raise ValueError("a host port can be published only once; omit host_port to have one allocated")
        if self.placement.spread and self.count == 1:
            raise ValueError("placement.spread applies only to an array; set count")
        if self.allocation and self.placement != PlacementConstraints():
            raise ValueError("placement does not apply in an allocation, which has already been placed")
        if both := self.env.keys() & self.secrets.keys():
            raise ValueError(f"{min(both)} is in both env and secrets")
        if self.uses_files and (taken := {INPUT_DIR_VARIABLE, OUTPUT_DIR_VARIABLE} & {*self.env, *self.secrets}):
            raise ValueError(f"{min(taken)} is set by the provider")
        if self.models and (taken := {BASE_URL_VARIABLE, KEY_VARIABLE} & {*self.env, *self.secrets}):
            raise ValueError(f"{min(taken)} is set by models")
        return self


_INAPPLICABLE_FIELDS: dict[WorkloadType, tuple[str, ...]] = {
    "container": ("vm", "ports"),
    "process": (
        "image",
        "source",
        "entrypoint",
        "user",
        "working_dir",
        "vm",
        "ports",
        "shm_bytes",
        "pids_limit",
        "options",
        "volumes",
        "models",
    ),
    "vm": ("source", "entrypoint", "user", "working_dir", "shm_bytes", "pids_limit", "options", "volumes", "models"),
}


class TaskSubmission(Value):
    """Tasks that are accepted or refused together."""

    tasks: tuple[TaskSpec, ...] = Field(min_length=1, max_length=MAX_SUBMISSION_SIZE)


class TaskError(Value):
    """Why an attempt or a task did not succeed. `code` is a stable error code."""

    code: str
    message: str
    where: str = ""
    hint: str = ""

    @classmethod
    def from_error(cls, error: IarnetError) -> Self:
        """Describe an exception. The caller redacts secrets."""
        return cls(code=error.code, message=error.message, where=error.where, hint=error.hint)


class TaskOutputs(Value):
    """The result of collecting an attempt's output directory. With `error`, nothing was stored.

    Attributes:
        skipped: The first of the entries that were left out: symbolic links, devices, pipes and unprintable names.
        is_retained: The files remain in the instance, so they can be collected later.
        is_collecting: That is being done.
    """

    file_count: int = 0
    size_bytes: int = 0
    skipped_count: int = 0
    skipped: tuple[str, ...] = ()
    error: TaskError | None = None
    is_retained: bool = False
    is_collecting: bool = False


class TaskAttempt(Value):
    """One execution of a task on one provider.

    `outcome` is stored as soon as it is decided, before the instance is stopped or removed. With `is_retained`, the
    instance stays until the task is removed. `deployed_at` is stored before the instance is requested, so an attempt
    without it has not run. `ports` are published on the provider's host while the attempt runs.
    `devices` are those that it was granted. `instance_id` is the provider's own ID, once the instance has started.
    `preemption` and `failed_member`, the ID of another member of its gang,
    say why it has to stop early. `gang_providers` has the provider of each member, by rank. If these differ,
    `gang_addresses` has the IPv4 addresses between which a gang of containers sends its traffic.
    `volume` is the key of the task's own volume that it mounts, and `volume_note` says what it found there.
    `volume_copies` has the key of the cached copy that it mounts in place of a named volume, by name.
    `was_given_up` is set if it has outputs, and its provider became unreachable before its exit was seen.
    """

    number: int
    provider_id: str
    instance: str
    quote: float = Field(default=0.0, description="The price per hour that the provider quoted for it.")
    instance_id: str = ""
    assigned_at: Timestamp
    deployed_at: Timestamp | None = None
    started_at: Timestamp | None = None
    finished_at: Timestamp | None = None
    outcome: TaskOutcome | None = None
    exit_code: int | None = None
    error: TaskError | None = None
    outputs: TaskOutputs | None = None
    is_retained: bool = False
    was_given_up: bool = False
    ports: tuple[PortBinding, ...] = ()
    devices: tuple[DeviceGrant, ...] = ()
    preemption: Preemption | None = None
    failed_member: str | None = None
    gang_providers: tuple[str, ...] = ()
    volume: str = ""
    volume_note: str = ""
    volume_copies: dict[str, str] = {}
    gang_addresses: tuple[str, ...] = ()

    @property
    def was_preempted(self) -> bool:
        """Whether a preemption ended it. One that was chosen as a victim may still end by itself."""
        return self.error is not None and self.error.code == PREEMPTED_CODE

    @property
    def holds_outputs(self) -> bool:
        """Whether its instance has outputs that have not been collected."""
        return self.outputs is not None and self.outputs.is_retained

    @property
    def holds_final_outputs(self) -> bool:
        """Whether collecting the outputs of a program that was seen to end has failed. No attempt follows it."""
        return bool(self.holds_outputs and self.outputs and self.outputs.error) and not self.was_given_up

    @property
    def has_stored_outputs(self) -> bool:
        """Whether its outputs have been collected."""
        return self.outputs is not None and not (self.outputs.error or self.outputs.is_retained)

    @property
    def lacks_only_outputs(self) -> bool:
        """Whether its program has succeeded, and it has failed because its outputs could not be collected."""
        return self.error is not None and self.error.code == OUTPUTS_UNAVAILABLE_CODE

    @property
    def was_filling_disk(self) -> bool:
        """Whether it was stopped to keep a disk from filling up. No attempt follows it."""
        return self.error is not None and self.error.code == DISK_PRESSURE_CODE


class Task(Value):
    """A row of the queue.

    Attributes:
        kind: Only the kind `task` is subject to `tasks.max_concurrent` and `tasks.timeout`.
        claim: Set exactly for the kind `claim`, which keeps only its last attempts.
        job: Set if it runs a scheduled job or a one-off command of an application.
        spec: As submitted, with the node's defaults filled in, and without `depends_on`.
        build: Set if the spec has a source.
        terms: Set for the kind `allocation`.
        dependencies: The IDs of the tasks that must succeed first.
        inputs: The stored files that `spec.inputs` stands for.
        own_volume: Where its checkpoint directory is, or the home directory of a claim.
        index: Its position in an array, from 0.
        array_id: The ID of the first element of its array; empty if it is not part of one.
        gang: The IDs of all members of its gang, by rank; empty if it has none.
        victims: The work that has been preempted for its next attempt, which takes the list into its decision.
        fingerprint: A hash of the submission, which detects a reused idempotency key.
        message: Why it waits, or what currently hinders it.
        error: Why it did not succeed.
        exit_code: That of the last attempt, once the task has finished; null if no program exited.
    """

    id: TaskId
    kind: TaskKind = "task"
    project: str = DEFAULT_PROJECT
    claim: ClaimState | None = None
    job: JobRun | None = None
    spec: TaskSpec
    build: TaskBuild | None = None
    terms: AllocationTerms | None = None
    dependencies: tuple[str, ...] = ()
    inputs: tuple[ResolvedInput, ...] = ()
    own_volume: OwnVolume | None = None
    index: int = 0
    array_id: str = ""
    gang: tuple[str, ...] = ()
    victims: tuple[str, ...] = ()
    fingerprint: str = ""
    actor: str
    state: TaskState
    message: str = ""
    error: TaskError | None = None
    exit_code: int | None = None
    is_stop_requested: bool = False
    attempts: tuple[TaskAttempt, ...] = ()
    created_at: Timestamp
    finished_at: Timestamp | None = None

    @property
    def workflow_id(self) -> str:
        """The ID of its workflow."""
        return f"{WORKFLOW_ID_PREFIXES[self.kind]}.{self.id}"

    @property
    def image(self) -> str:
        """The image that it runs. That of a source is empty until the build has begun."""
        return self.build.image if self.build else self.spec.image

    @property
    def build_id(self) -> str:
        """The ID of its build, which the elements of an array share."""
        return self.array_id or self.id

    @property
    def awaits_build(self) -> bool:
        """Whether it stays out of the queue until its image has been built."""
        return self.state == "blocked" and self.build is not None and not self.build.architectures

    @property
    def next_instance(self) -> str:
        """The name of its next attempt's instance and lease."""
        if self.kind == "allocation":
            return build_allocation_name(self.id)
        build_name = build_job_instance_name if self.job else build_task_instance_name
        return build_name(self.id, self.next_attempt_number)

    @property
    def submitted_at(self) -> datetime:
        """When it was created, or last started if it is a claim. Its age in the queue counts from then."""
        return (self.claim.started_at if self.claim else None) or self.created_at

    @property
    def needs_slot(self) -> bool:
        """Whether it counts toward `tasks.max_concurrent`."""
        return self.kind == "task"

    @property
    def is_finished(self) -> bool:
        """Whether its state is final."""
        return self.state not in (*WAITING_STATES, *ACTIVE_STATES)

    @property
    def is_ending(self) -> bool:
        """Whether it holds capacity, and is about to free it."""
        if not (attempt := self.active_attempt):
            return False
        return bool(self.is_stop_requested or attempt.outcome or attempt.preemption or attempt.failed_member)

    @property
    def active_attempt(self) -> TaskAttempt | None:
        """The attempt that holds capacity now."""
        return self.attempts[-1] if self.state in ACTIVE_STATES else None

    @property
    def next_attempt_number(self) -> int:
        """The number of the attempt that an assignment would begin."""
        return self.attempts[-1].number + 1 if self.attempts else 1

    def find_attempt(self, number: int) -> TaskAttempt | None:
        """Return the attempt with a number, or None."""
        return next((each for each in self.attempts if each.number == number), None)

    def find_output_attempt(self, number: int | None = None) -> TaskAttempt | None:
        """Return the attempt with a number, or else the one whose outputs count as the task's; None without outputs.

        That is the last attempt. If it has neither succeeded nor left a file, an earlier one may take its place.
        """
        found = [each for each in reversed(self.attempts) if each.outputs and number in (None, each.number)]
        for each in found:
            if each.outcome == "succeeded" or each.holds_outputs or (each.outputs and each.outputs.file_count):
                return each
        return next(iter(found), None)

    def update_attempt(self, number: int | None = None, /, **changes: object) -> "Task":
        """Return the task with fields of an attempt replaced, by default of the last one."""
        index = -1 if number is None else [each.number for each in self.attempts].index(number)
        attempts = [*self.attempts]
        attempts[index] = attempts[index].model_copy(update=changes)
        return self.model_copy(update={"attempts": tuple(attempts)})


class TaskLogLine(Value):
    """A line of a task's output. `offset` is the size in bytes of the task's log up to and including this line.

    A `text` that ends with a carriage return is the state of a progress bar, which a later line replaces.
    """

    offset: int
    attempt: int
    time: Timestamp
    stream: Literal["stdout", "stderr"] = "stdout"
    text: str


class RunTaskRequest(WorkflowRequest):
    """Input of `RunTask`. With `spec`, the workflow submits the task under this ID; otherwise the task must exist."""

    id: TaskId
    spec: TaskSpec | None = None


class CollectOutputsRequest(WorkflowRequest):
    """Input of `CollectOutputs`. `id` is a finished task whose outputs could not be collected."""

    id: TaskId

    @property
    def workflow_id(self) -> str:
        """The ID of the workflow."""
        return f"task-outputs.{self.id}"


class SubmitTaskInput(Value):
    """Input of the activity that submits a task."""

    id: TaskId
    spec: TaskSpec
    actor: str


class TaskNotice(Value):
    """Tells `RunTask` that its task has changed. `node` has to run its next step; empty while the task waits.

    With `build_id`, that step is the build of its image.
    """

    node: str = ""
    build_id: str = ""
    message: str = ""
    is_allocation: bool = False


class TaskResult(Value):
    """The state of a task after a step of its workflow. `next_step` is set while its attempt has not ended."""

    state: TaskState
    is_finished: bool
    next_step: AttemptStep | None = None
    exit_code: int | None = None
    error: TaskError | None = None
