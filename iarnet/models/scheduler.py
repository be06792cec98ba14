"""Placement policies, and the attributes of providers that they rate. See `docs/scheduling.md`."""

from typing import Annotated, Literal, Self, get_args

from pydantic import BeforeValidator, Field, StringConstraints, model_validator

from iarnet.models.base import Value, require_number
from iarnet.models.resources import GIB, Resources

PolicyName = Literal[
    "default",
    "first-fit",
    "bin-pack",
    "round-robin",
    "least-loaded",
    "weighted",
    "geographic",
    "random",
    "performance",
    "cost",
    "energy",
]
POLICY_NAMES: tuple[PolicyName, ...] = get_args(PolicyName)
FailureDomain = Literal["node", "datacenter", "region"]
FAILURE_DOMAINS: tuple[FailureDomain, ...] = get_args(FailureDomain)
MAX_PRICE = 1e9

_DatasetName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}$")]
_PRICE_DIGITS = 9


class ProviderAttributes(Value):
    """A provider's declared attributes. Nothing is measured, and all nodes must use the same currency."""

    weight: float = Field(default=1.0, ge=0.001, le=1e6, description="share of the work under the policy `weighted`")
    performance: float = Field(default=1.0, ge=0.001, le=1e6, description="speed, relative to other providers")
    core_watts: float | None = Field(default=None, ge=0, le=1e6, description="power that a busy core draws")
    gpu_watts: float | None = Field(default=None, ge=0, le=1e6, description="power that a busy GPU draws")
    latitude: float | None = Field(default=None, ge=-90, le=90, description="degrees north")
    longitude: float | None = Field(default=None, ge=-180, le=180, description="degrees east")
    core_price: float = Field(default=0.0, ge=0, le=MAX_PRICE, description="price of a core for an hour")
    memory_price: float = Field(default=0.0, ge=0, le=MAX_PRICE, description="price of a GiB of memory for an hour")
    gpu_price: float = Field(default=0.0, ge=0, le=MAX_PRICE, description="price of a GPU for an hour")
    datasets: tuple[_DatasetName, ...] = Field(
        default=(), max_length=32, description="names of the data that is close to the provider, for `placement.data`"
    )

    @model_validator(mode="after")
    def _require_both_coordinates(self) -> Self:
        if (self.latitude is None) != (self.longitude is None):
            raise ValueError("latitude and longitude must be set together")
        return self

    def quote(self, resources: Resources) -> float:
        """Return the price of resources for an hour. It is rounded, so that three times 0.1 does not exceed 0.3."""
        per_thousand = resources.cpu_millis * self.core_price + resources.gpu_millis * self.gpu_price
        return round(per_thousand / 1000 + resources.memory_bytes / GIB * self.memory_price, _PRICE_DIGITS)


def _require_numbers(given: object) -> object:
    for key, value in given.items() if isinstance(given, dict) else ():
        if key != "datasets":
            require_number(value)
    return given


StrictAttributes = Annotated[ProviderAttributes, BeforeValidator(_require_numbers)]
"""Attributes in a request. Unlike in the settings, a number must not be a string."""


def _require_known_domain(given: object) -> object:
    if isinstance(given, str) and given.lower() not in (*FAILURE_DOMAINS, "true", "false"):
        raise ValueError(f"must be true, false, or one of {', '.join(FAILURE_DOMAINS)}")
    return given


Spread = Annotated[bool | FailureDomain, BeforeValidator(_require_known_domain)]
"""Whether to spread, or over what. Without the validator, the error would mention only booleans."""


class NodeLocation(Value):
    """Where a node is. The coordinates are in degrees."""

    region: str = ""
    datacenter: str = ""
    latitude: float | None = None
    longitude: float | None = None


class PlacementContext(Value):
    """The inputs of placement besides the demands and the providers.

    Attributes:
        policy: The node's policy, for demands that select none.
        seed: Determines the draws of the policies `random` and `weighted`.
        location: That of the node that places.
        turns: The IDs of the providers that have had a placement, the most recent one last.
        workloads: The names of the workloads on each node, once per instance, by `ProviderInfo.node_key`.
        volumes: The volumes on each provider as `{app}/{component}/{volume}`, by provider ID.
    """

    policy: PolicyName = "default"
    seed: int = 0
    location: NodeLocation = NodeLocation()
    turns: tuple[str, ...] = ()
    workloads: dict[str, tuple[str, ...]] = {}
    volumes: dict[str, tuple[str, ...]] = {}


def parse_price(text: str) -> float:
    """Convert text such as `0.25` to a price. Raises `ValueError`."""
    try:
        return float(text)
    except ValueError:
        raise ValueError(f"{text[:60]!r} is not a price, such as 0.25.") from None
