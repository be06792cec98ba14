"""Request and response bodies of the routes for allocations."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, ValidationError, field_validator, model_validator

from iarnet.inference.catalog import select_preferred_replica
from iarnet.models.allocation import ALLOCATION_IMAGE, MAX_ALLOCATION_S
from iarnet.models.base import STRICT_NUMBER, ComponentName, StrictBoolean, Timestamp, Value
from iarnet.models.component import PlacementConstraints
from iarnet.models.devices import DeviceCounts, DeviceGrant, DeviceNeeds, ModelName, is_grantable_amount
from iarnet.models.inference import ModelReplica
from iarnet.models.project import ProjectName
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import MIB
from iarnet.models.task import Task, TaskError, TaskResources, TaskSpec
from iarnet.scheduling.queue.allocation_lifecycle import AllocationStatus, derive_status, get_terms

_PRIORITIES = {"low": -100, "normal": 0, "high": 100, "critical": 200}

_Id = Annotated[str, StringConstraints(pattern=r"^[!-~]{1,200}$")]
_Seconds = Annotated[float, Field(ge=1, le=MAX_ALLOCATION_S), STRICT_NUMBER]
_Mebibytes = Annotated[int, Field(ge=0, le=2**32), STRICT_NUMBER]


class ResourceRequirements(Value):
    """The capacity to hold, on one provider. Sizes are in MiB, and null selects the default.

    Attributes:
        cpu_cores: Defaults to 1.
        memory_mb: Defaults to 256.
        gpu_required: Asks for one GPU, unless `gpus` says more.
        gpus: A share of one GPU, or a number of whole ones.
        gpu_memory_mb: The least memory of each GPU.
        gpu_models: Each GPU must be of one of these models.
        devices: The number of devices of each other kind.
        preferred_models: Prefer the nodes on which these AI models answer, and return one of them as `model`.
    """

    cpu_cores: Annotated[float, Field(ge=0.01, le=2**20), STRICT_NUMBER] | None = None
    memory_mb: Annotated[int, Field(ge=8, le=2**32), STRICT_NUMBER] | None = None
    storage_mb: _Mebibytes | None = None
    gpu_required: StrictBoolean = False
    gpus: Annotated[float, Field(ge=0.001, le=1024), STRICT_NUMBER] | None = None
    gpu_memory_mb: _Mebibytes | None = None
    gpu_models: tuple[ModelName, ...] = Field(default=(), max_length=16)
    devices: DeviceCounts = {}
    preferred_models: tuple[ModelName, ...] = Field(default=(), max_length=16)

    @field_validator("gpus")
    @classmethod
    def _require_grantable_amount(cls, gpus: float | None) -> float | None:
        if not is_grantable_amount(round(1000 * (gpus or 0))):
            raise ValueError("must be a share of one GPU, or a whole number of GPUs")
        return gpus


class ResourceRequest(Value):
    """A request for capacity.

    Attributes:
        request_id: Repeating a request with the same ID returns the same allocation. Defaults to the idempotency key.
        requester_id: On whose behalf the caller asks, for listings. It grants nothing. Defaults to the caller.
        task_type: Describes the work, for listings.
        priority: As for tasks. The names stand for -100, 0, 100 and 200.
        preemptible: Whether a higher priority may take its capacity, which stops the work in it.
        timeout_secs: How long it may wait for capacity.
        duration_secs: How long the capacity is held, unless the allocation is renewed or released.
    """

    request_id: _Id | None = None
    requester_id: _Id | None = None
    name: ComponentName | None = None
    required_resources: ResourceRequirements = ResourceRequirements()
    task_type: Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f\x7f]*$", max_length=64)] = ""
    priority: (
        Annotated[int, Field(ge=-1000, le=1000), STRICT_NUMBER]
        | Literal["low", "normal", "high", "critical", "Low", "Normal", "High", "Critical"]
    ) = 0
    preemptible: StrictBoolean = True
    timeout_secs: _Seconds = 60
    duration_secs: _Seconds = 3600
    placement: PlacementConstraints = PlacementConstraints()

    def to_spec(self) -> TaskSpec:
        """Return the spec that the queue places."""
        needs, default = self.required_resources, TaskResources()
        preferred = tuple(dict.fromkeys((*self.placement.data, *needs.preferred_models)))
        return TaskSpec(
            name=self.name,
            image=ALLOCATION_IMAGE,
            resources=TaskResources(
                cpu_millis=round(1000 * needs.cpu_cores) if needs.cpu_cores else default.cpu_millis,
                memory_bytes=MIB * needs.memory_mb if needs.memory_mb else default.memory_bytes,
                storage_bytes=MIB * (needs.storage_mb or 0),
                gpu_millis=round(1000 * (needs.gpus or needs.gpu_required)),
            ),
            devices=DeviceNeeds(
                gpu_models=needs.gpu_models, gpu_memory_bytes=MIB * (needs.gpu_memory_mb or 0), counts=needs.devices
            ),
            placement=PlacementConstraints(**dict(self.placement) | {"data": preferred}),
            priority=_PRIORITIES[self.priority.lower()] if isinstance(self.priority, str) else self.priority,
            preemptible=self.preemptible,
            timeout_s=0,
        )

    @model_validator(mode="after")
    def _require_valid_spec(self) -> Self:
        try:
            self.to_spec()
        except ValidationError as error:
            raise ValueError(error.errors()[0]["msg"].removeprefix("Value error, ")) from None
        return self


class RenewAllocationBody(Value):
    """The time from now until the new expiry. Null repeats the request's `duration_secs`."""

    duration_secs: _Seconds | None = None


class AllocatedResources(Value):
    """The capacity of an allocation. Sizes are in MiB. `devices` is empty until it has a provider."""

    cpu_cores: float
    memory_mb: int
    storage_mb: int
    gpus: float
    devices: tuple[DeviceGrant, ...]


class AllocatedModel(Value):
    """A preferred AI model that answers now.

    Attributes:
        node: A node that has a ready replica: that of the allocation, if possible.
        endpoint: The base URL at which this node takes requests for it.
    """

    name: ModelName
    node: str
    endpoint: str = Field(examples=["http://localhost:8083/v1"])


class ResourceAllocation(Value):
    """Capacity that is held without an instance.

    Attributes:
        created_by: The authenticated caller, whereas `requester_id` is what the request says.
        node_id: The ID of the node that holds it or last held it. Empty while it waits, or if the ID is not known.
        message: Why it waits, or what currently hinders it.
        error: Why no capacity was found.
        placement: As requested, with the preferred models added to `data`.
        model: Null without `preferred_models`, after the end, or if none of them answers.
        model_message: Why none of the preferred models was found, with the next step.
        members: The IDs of the unfinished tasks and claims that name it.
        expires_at: Null until it is first assigned.
    """

    allocation_id: str
    project: ProjectName
    request_id: str
    requester_id: str
    created_by: str
    name: str | None
    task_type: str
    priority: int
    status: AllocationStatus
    message: str
    error: TaskError | None
    node_id: str
    node_name: str
    provider_id: str
    allocated_resources: AllocatedResources
    placement: PlacementConstraints
    model: AllocatedModel | None
    model_message: str
    members: tuple[str, ...]
    timeout_secs: float
    duration_secs: float
    created_at: Timestamp
    granted_at: Timestamp | None
    expires_at: Timestamp | None
    ended_at: Timestamp | None


class AllocationList(Value):
    """A page of allocations. Pass `next` as `before` to get the next page."""

    allocations: list[ResourceAllocation]
    next: str | None = None


def describe_allocation(
    row: Task,
    providers: Mapping[str, ProviderInfo],
    unfinished: Sequence[Task],
    *,
    own: tuple[str, str],
    now: datetime,
    replicas: Sequence[ModelReplica],
    endpoint: str,
) -> ResourceAllocation:
    """Return the view of a row. `providers` is by ID, and `own` has this node's ID and name.

    The preferred models are looked up in `replicas`, and are called at `endpoint`.
    """
    terms, resources, status = get_terms(row), row.spec.resources, derive_status(row, now)
    attempt = row.attempts[-1] if row.attempts and row.attempts[-1].outcome != "lost" else None
    info = providers.get(attempt.provider_id) if attempt else None
    preferred = terms.preferred_models if status in ("pending", "active") else ()
    replica = select_preferred_replica(replicas, preferred, info.node_name if info else "")
    return ResourceAllocation(
        allocation_id=row.id,
        project=row.project,
        request_id=terms.request_id,
        requester_id=terms.requester_id or row.actor,
        created_by=row.actor,
        name=row.spec.name,
        task_type=terms.task_type,
        priority=row.spec.priority,
        status=status,
        message=row.message,
        error=row.error if status == "timed_out" else None,
        node_id=(info.node_id or (own[0] if info.home == own[1] else "")) if info else "",
        node_name=info.node_name if info else "",
        provider_id=attempt.provider_id if attempt else "",
        allocated_resources=AllocatedResources(
            cpu_cores=resources.cpu_millis / 1000,
            memory_mb=resources.memory_bytes // MIB,
            storage_mb=resources.storage_bytes // MIB,
            gpus=resources.gpu_millis / 1000,
            devices=attempt.devices if attempt else (),
        ),
        placement=row.spec.placement,
        model=AllocatedModel(name=replica.model, node=replica.node, endpoint=endpoint) if replica else None,
        model_message=_explain_missing_model(replicas, preferred) if preferred and not replica else "",
        members=tuple(task.id for task in reversed(unfinished) if task.spec.allocation == row.id),
        timeout_secs=terms.timeout_s,
        duration_secs=terms.duration_s,
        created_at=row.created_at,
        granted_at=terms.granted_at,
        expires_at=terms.expires_at,
        ended_at=row.finished_at or (terms.expires_at if status == "expired" else None),
    )


def _explain_missing_model(replicas: Sequence[ModelReplica], preferred: Sequence[str]) -> str:
    reasons = (f"{each.model} is {each.status}. {each.message}" for each in replicas if each.model in preferred)
    reason = next(reasons, "List models with `iarnet models ls`.")
    return f"No ready replica of {' or '.join(preferred)} was found. {reason}"
