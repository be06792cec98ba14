"""Scenarios for the scheduler, and their simulated results (decision 0161)."""

from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import STRICT_NUMBER, ComponentName, Value
from iarnet.models.devices import MAX_DEVICES, DeviceGrant, DeviceModel
from iarnet.models.explanation import WorkloadKind
from iarnet.models.scheduler import PolicyName
from iarnet.models.task import TaskSpec
from iarnet.models.volume import VolumeRecord

SimulatedOutcome = Literal["moves", "starts", "waits", "lost", "refused"]
"""Running work `moves` if it starts again. `refused` means that a hypothetical task could not be submitted."""

_Text = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]*$", max_length=253)]


class SimulatedProvider(Value):
    """An idle Docker engine on a machine of its own, which is registered with this node."""

    id: str = Field(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$", examples=["rack-3"])
    cpu_millis: Annotated[int, Field(ge=1, le=2**53), STRICT_NUMBER]
    memory_bytes: Annotated[int, Field(ge=1, le=2**53), STRICT_NUMBER]
    storage_bytes: Annotated[int, Field(ge=0, le=2**53), STRICT_NUMBER] = 2**40
    gpus: Annotated[int, Field(ge=0, le=MAX_DEVICES), STRICT_NUMBER] = 0
    gpu_model: DeviceModel = ""
    gpu_memory_bytes: Annotated[int, Field(ge=0, le=2**53), STRICT_NUMBER] = 0
    region: _Text = ""
    labels: dict[_Text, _Text] = Field(default={}, max_length=32)
    pools: tuple[ComponentName, ...] = Field(default=(), max_length=32)

    @model_validator(mode="after")
    def _require_gpus(self) -> Self:
        if (self.gpu_model or self.gpu_memory_bytes) and not self.gpus:
            raise ValueError("a GPU model or GPU memory is given, but the provider has no GPUs")
        return self


class Scenario(Value):
    """Changes to the present state.

    Attributes:
        lose: Nodes, by name or ID, and single providers, by ID, that become unreachable.
        add: Providers that appear.
        tasks: Tasks that are submitted.
        policy: Replaces the node's policy. Running work stays where it is.
    """

    lose: tuple[_Text, ...] = Field(default=(), max_length=64)
    add: tuple[SimulatedProvider, ...] = Field(default=(), max_length=64)
    tasks: tuple[TaskSpec, ...] = Field(default=(), max_length=64)
    policy: PolicyName | None = None


class SimulatedWorkload(Value):
    """The fate of a task, claim, allocation or replica that waits now or that a scenario affects.

    Attributes:
        id: Its ID, or the application's name.
        name: Its name, if it has one, or the component's.
        replica: Null except for an application.
        source: The provider on which it runs now, if any.
        target: The provider on which it would run, if any.
        devices: The devices that it would get; not computed for an application.
        preempted_by: The ID of the work for which it would be stopped, if any.
        is_hypothetical: It is one of the scenario's tasks.
    """

    kind: WorkloadKind
    id: str
    name: str = ""
    replica: int | None = None
    outcome: SimulatedOutcome
    source: str = ""
    target: str = ""
    devices: tuple[DeviceGrant, ...] = ()
    preempted_by: str = ""
    reason: str = ""
    is_hypothetical: bool = False


class SimulationResult(Value):
    """The result of a scenario. Work that keeps running where it is does not appear.

    Attributes:
        policy: The node's policy in the scenario.
        lost_providers: The IDs of the providers that `Scenario.lose` stands for.
        lost_volumes: The volumes on those providers.
        notes: Limits of this result.
    """

    policy: PolicyName
    lost_providers: tuple[str, ...] = Field(default=(), examples=[["rack-2"]])
    workloads: tuple[SimulatedWorkload, ...] = ()
    lost_volumes: tuple[VolumeRecord, ...] = ()
    notes: tuple[str, ...] = ()
