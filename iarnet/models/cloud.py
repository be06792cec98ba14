"""The machines that a pool creates at a cloud vendor (decision 0314)."""

from datetime import datetime, timedelta
from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import STRICT_NUMBER, ComponentName, Timestamp, Value
from iarnet.models.resources import GIB, Resources
from iarnet.models.scheduler import MAX_PRICE, ProviderAttributes

MAX_MACHINES = 100

MachineState = Literal["starting", "ready", "draining", "stopping"]
"""Only a `ready` machine takes new work."""

_FIRST_BACKOFF_S, _MAX_BACKOFF_S = 30, 3600
_Id = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$")]
_OptionalId = Annotated[str, StringConstraints(pattern=r"^([A-Za-z0-9][A-Za-z0-9._-]{0,127})?$")]


class CloudSettings(Value):
    """Which machines a pool creates while work waits for capacity.

    Attributes:
        image: Debian or Ubuntu, with cloud-init.
        price: Of one machine for an hour, in the currency of the providers' prices.
        max_machines: 0 creates none, and destroys each existing one as soon as it is empty.
        credential: The name of a secret with the value `ACCESS_KEY_ID:SECRET_ACCESS_KEY`.
        idle_timeout_s: How long an empty machine is kept.
        start_timeout_s: How long a new machine may take until it runs work.
        security_group: Its ID if there is a `subnet`, and its name otherwise. It must admit SSH from the node.
        endpoint: The URL of a compatible API, instead of the vendor's own.
    """

    vendor: Literal["ec2"]
    region: _Id = Field(examples=["eu-central-1"])
    image: _Id = Field(examples=["ami-0123456789abcdef0"])
    size: _Id = Field(examples=["m5.large"])
    price: Annotated[float, Field(ge=0, le=MAX_PRICE / 1000, examples=[0.115]), STRICT_NUMBER]
    max_machines: Annotated[int, Field(ge=0, le=MAX_MACHINES, examples=[3]), STRICT_NUMBER]
    credential: str = Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9._/-]{0,199}$", examples=["credentials/aws"])
    idle_timeout_s: Annotated[float, Field(ge=1, le=30 * 86400), STRICT_NUMBER] = 600
    start_timeout_s: Annotated[float, Field(ge=1, le=86400), STRICT_NUMBER] = 900
    subnet: _OptionalId = ""
    security_group: _OptionalId = ""
    endpoint: str = Field(default="", pattern=r"^(https?://[A-Za-z0-9.:\[\]-]{1,260}/?)?$")

    @property
    def location(self) -> tuple[str, ...]:
        """Equal for settings that reach the same machines."""
        return self.vendor, self.region, self.endpoint

    @property
    def request(self) -> tuple[str, ...]:
        """Equal for settings that ask the vendor for the same."""
        return *self.location, self.credential, self.image, self.size, self.subnet, self.security_group


class MachineType(Value):
    """The resources and the architecture of a size and an image.

    Attributes:
        usable: What the system leaves for work. This estimate is lowered if a machine turns out to have less.
    """

    resources: Resources
    usable: Resources
    architecture: str

    def split_price(self, price: float) -> ProviderAttributes:
        """Return prices by which the cores and the memory each make up half of a machine's hourly price."""
        cores, memory_gib = self.resources.cpu_millis / 1000, self.resources.memory_bytes / GIB
        return ProviderAttributes(core_price=price / 2 / cores, memory_price=price / 2 / memory_gib)


class PoolMachine(Value):
    """A machine of a pool, from the decision to create it until it is destroyed. `name` is also its provider's ID.

    Attributes:
        price: For an hour, as it was when the machine was added.
        requested_at: When the vendor was first asked for it. Without it, no instance can exist.
        instance_id: The vendor's ID. Once it is known, the machine is metered from `requested_at`.
        changed_at: When it entered its state.
        message: What it waits for, or why it is kept.
    """

    name: str
    size: str
    type: MachineType
    price: float
    state: MachineState = "starting"
    changed_at: Timestamp
    requested_at: Timestamp | None = None
    instance_id: str = ""
    address: str = ""
    idle_since: Timestamp | None = None
    has_volumes: bool = False
    message: str = ""


class CloudProblem(Value):
    """Why a pool's last machine failed. The pool creates no other before `retry_at`."""

    code: str = Field(examples=["ProviderRefused"])
    message: str
    hint: str
    failures: int
    retry_at: Timestamp


class MachineRequest(Value):
    """Input of `CloudMachine`."""

    pool: ComponentName
    name: str = Field(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$")

    @property
    def workflow_id(self) -> str:
        """The ID of the machine's only workflow."""
        return f"machine.{self.name}"


class MachineProgress(Value):
    """The state of a machine after a step, and the seconds until the next one."""

    state: MachineState
    wait_s: float = 0.0


def schedule_retry(previous: CloudProblem | None, now: datetime) -> tuple[int, datetime]:
    """Return the count of failures after another one, and when to try again: after 30 s, doubling up to an hour.

    Machines that were started together, and fail during one backoff, count once.
    """
    if previous and now < previous.retry_at:
        return previous.failures, previous.retry_at
    failures = previous.failures if previous else 0
    return failures + 1, now + timedelta(seconds=min(_FIRST_BACKOFF_S * 2 ** min(failures, 10), _MAX_BACKOFF_S))
