"""The inputs and outputs of the service gateway: targets, health reports, requests and responses."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from iarnet.models.service_registry import CircuitBreaker, EndpointHealth, Origin, ServiceId
from iarnet.traffic.service_registry.address_policy import Reach

KEY_HEADER = "x-iarnet-key"
DEFAULT_TIMEOUT_S = 300.0
"""The timeout of calls to components and resources, which declare none."""


@dataclass(frozen=True)
class Target:
    """The servers of a service, and the settings of calls to them.

    Attributes:
        origins: Its servers, each with the addresses that it may have.
        health_path: The path of the health check. Without one, only connecting is checked.
        host_header: Replaces the `Host` header, which otherwise names the endpoint.
    """

    origins: tuple[tuple[Origin, Reach], ...]
    health_path: str | None = None
    health_interval_s: float = 5.0
    timeout_s: float = DEFAULT_TIMEOUT_S
    circuit_breaker: CircuitBreaker = field(default_factory=CircuitBreaker)
    host_header: str = ""


@dataclass(frozen=True)
class Upstream:
    """A target with the checked IP addresses of its servers. With a `key`, it is exposed for direct calls."""

    service: ServiceId
    target: Target
    addresses: tuple[tuple[Origin, str], ...]
    key: str | None = field(default=None, repr=False)


HealthReport = Mapping[tuple[ServiceId, Origin], EndpointHealth]


class ServiceRequest(NamedTuple):
    """An HTTP request to a service. `path` starts with a slash and may have a query."""

    method: str
    path: str
    headers: Mapping[str, str]
    body: bytes


class ServiceResponse(NamedTuple):
    """A service's HTTP response. Header names are lowercase, and repeated headers are joined with commas."""

    status: int
    headers: dict[str, str]
    body: bytes
