"""Claims and containers in the compatibility API. CPU is in cores, memory in MiB, and time in seconds."""

from typing import Annotated

from pydantic import Field, ValidationError

from iarnet.errors import InvalidInput
from iarnet.models.base import STRICT_NUMBER, Timestamp, Value
from iarnet.models.claim import Claim, ClaimPhase, ClaimSpec
from iarnet.models.claim_state import ClaimEndpoint, ClaimOptions
from iarnet.models.component import EnvName
from iarnet.models.resources import MIB
from iarnet.models.task import TaskId, TaskSpec

_MAX_AMOUNT = 2**32


class CompatContainerSpec(Value):
    """A container. `command` is an argument vector, and empty selects the image's default."""

    image: str = Field(examples=["busybox:stable"])
    gpu_count: Annotated[float, Field(ge=0, le=_MAX_AMOUNT, alias="gpuCount"), STRICT_NUMBER] = 0
    command: list[str] = []
    env: dict[EnvName, str] = {}
    cpu: Annotated[float, Field(ge=0.01, le=_MAX_AMOUNT, description="cores"), STRICT_NUMBER] = 1
    memory: Annotated[int, Field(ge=8, le=_MAX_AMOUNT, description="MiB"), STRICT_NUMBER] = 256

    def to_container(self) -> TaskSpec:
        """Convert the body to a container's spec. Raises `InvalidInput`."""
        resources = {
            "cpu_millis": round(self.cpu * 1000),
            "memory_bytes": self.memory * MIB,
            "gpu_millis": round(self.gpu_count * 1000),
        }
        try:
            return TaskSpec(image=self.image, command=self.command, env=self.env, resources=resources)
        except ValidationError as error:
            first = error.errors()[0]
            where = "gpuCount" if "gpu_millis" in first["loc"] else str(next(iter(first["loc"]), "image"))
            problem = first["msg"].removeprefix("Value error, ")
            raise InvalidInput(f"{where}: {problem}.", where=where, hint="See /docs for the schema.") from None


class CompatClaimSpec(CompatContainerSpec, ClaimOptions):
    """An image and a number of GPUs, which may be a fraction of one."""

    def to_spec(self) -> ClaimSpec:
        """Convert the body to a claim's spec. Raises `InvalidInput`."""
        options = {name: getattr(self, name) for name in ClaimOptions.model_fields}
        return ClaimSpec(container=self.to_container(), **options)


class CompatClaimStatus(Value):
    """The state of a claim. `nodeName` is set from the phase `Scheduled`, and `container_id` while it runs."""

    phase: ClaimPhase
    node_name: str = Field(alias="nodeName")
    container_id: str
    reason: str
    endpoints: tuple[ClaimEndpoint, ...]


class CompatClaim(Value):
    """A claim."""

    id: TaskId
    created_at: Timestamp = Field(alias="createdAt")
    spec: CompatClaimSpec
    status: CompatClaimStatus


class CompatContainer(Value):
    """A container that runs. Deleting the claim `claim_id` removes it."""

    container_id: str
    claim_id: TaskId


def to_compat_claim(claim: Claim) -> CompatClaim:
    """Convert a claim."""
    container, status = claim.spec.container, claim.status
    return CompatClaim(
        id=claim.id,
        created_at=claim.created_at,
        spec=CompatClaimSpec(
            image=container.image,
            gpu_count=container.resources.gpu_millis / 1000,
            command=[*container.command],
            env=container.env,
            cpu=container.resources.cpu_millis / 1000,
            memory=container.resources.memory_bytes // MIB,
            **dict(claim.spec.options),
        ),
        status=CompatClaimStatus(**{name: getattr(status, name) for name in CompatClaimStatus.model_fields}),
    )
