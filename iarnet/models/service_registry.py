"""The service registry: components, resources and external servers under one kind of name (decision 0186)."""

import json
import re
from ipaddress import IPv6Address
from typing import Annotated, Literal, NamedTuple, Self

from pydantic import AfterValidator, BeforeValidator, Field, JsonValue, StringConstraints

from iarnet.errors import NotFound
from iarnet.models.base import STRICT_NUMBER, Timestamp, Value
from iarnet.models.listen_address import join_host_port
from iarnet.models.quantity import parse_milli_units, parse_size

MAX_EXTERNAL_SERVICES = 200
"""Per project. The gateway checks the health of every endpoint."""
MAX_CONFIG_BYTES = 64 * 1024
KEPT_CONFIG_VERSIONS = 100
RESOURCE_SUFFIX = "resource"
"""A resource's service is `NAME.resource`. No component has that name: resources and applications share theirs."""

_LABEL = r"[a-z0-9]([a-z0-9_-]{0,38}[a-z0-9])?"
_URL = re.compile(r"(https?)://(?:\[([0-9a-f:.]{2,45})\]|([a-z0-9_][a-z0-9_.-]{0,252}))(?::([0-9]{1,5}))?/?")
_DEFAULT_PORTS = {"http": 80, "https": 443}
_MAX_CONFIG_DEPTH = 16

ExternalServiceName = Annotated[str, StringConstraints(pattern=f"^{_LABEL}$"), Field(examples=["billing"])]
ServiceName = Annotated[str, StringConstraints(pattern=rf"^{_LABEL}(\.{_LABEL})?$"), Field(examples=["shop.web"])]
"""`APP.COMPONENT`, `RESOURCE.resource`, or the name of an external service, which has no dot."""

ServiceKind = Literal["component", "resource", "external"]
ServiceStatus = Literal["healthy", "degraded", "unhealthy", "unknown", "stopped", "expired"]
EndpointHealth = Literal["healthy", "unhealthy", "ejected", "unknown"]


class Origin(NamedTuple):
    """The scheme, host and port of an HTTP server (RFC 6454). `host` has no brackets."""

    scheme: str
    host: str
    port: int

    @classmethod
    def parse(cls, url: str) -> Self:
        """Parse a URL that has no path, query or credentials. Raises `ValueError`."""
        match = _URL.fullmatch(url.lower())
        if not match or not 0 < int(match[4] or 1) < 65536:
            raise ValueError("must be a URL such as http://host:8080 or https://host, without a path or credentials")
        host = str(IPv6Address(match[2])) if match[2] else match[3]
        return cls(match[1], host, int(match[4] or _DEFAULT_PORTS[match[1]]))

    @property
    def authority(self) -> str:
        """The value of the `Host` header."""
        return join_host_port(self.host, self.port).removesuffix(f":{_DEFAULT_PORTS[self.scheme]}")

    def __str__(self) -> str:
        return f"{self.scheme}://{self.authority}"


def _normalize_endpoints(urls: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(str(Origin.parse(url)) for url in urls))


def _require_count(value: object) -> str:
    parse_milli_units(value)
    return str(value).strip()


def _require_size(value: object) -> str:
    parse_size(value)
    return str(value).strip()


class DeclaredResources(Value):
    """The resources that an external service says it uses. They are listed, not reserved."""

    cpu: Annotated[str, BeforeValidator(_require_count)] | None = Field(default=None, examples=["2"])
    memory: Annotated[str, BeforeValidator(_require_size)] | None = Field(default=None, examples=["4Gi"])
    gpu: Annotated[str, BeforeValidator(_require_count)] | None = Field(default=None, examples=["1"])
    storage: Annotated[str, BeforeValidator(_require_size)] | None = Field(default=None, examples=["100Gi"])


class CircuitBreaker(Value):
    """The limits beyond which the gateway refuses calls.

    Calls beyond `max_requests` at a time fail at once. After `failures` consecutive timeouts, failed connections or
    responses with 502, 503 or 504, an endpoint gets no calls for `open_s` seconds.
    """

    max_requests: Annotated[int, Field(ge=1, le=100_000), STRICT_NUMBER] = 1024
    failures: Annotated[int, Field(ge=1, le=1000), STRICT_NUMBER] = 5
    open_s: Annotated[float, Field(ge=1, le=3600), STRICT_NUMBER] = 10


class ServiceDeclaration(Value):
    """An HTTP service that runs outside IARNet, as the configuration file declares it.

    Attributes:
        type: A free label, such as `ai-model`.
        health_check: A path that responds with a status from 200 to 399. Without it, only connecting is checked.
        timeout_s: The longest time for a whole response.
        dependencies: Services of the same project. While one is not available, this one is `degraded`.
    """

    type: str = Field(default="http", pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$", examples=["ai-model"])
    endpoints: Annotated[
        tuple[str, ...],
        Field(min_length=1, max_length=32, examples=[["https://billing.example.com"]]),
        AfterValidator(_normalize_endpoints),
    ]
    health_check: str | None = Field(default=None, pattern=r"^/[!-~]{0,1000}$", examples=["/health"])
    health_interval_s: Annotated[float, Field(ge=1, le=300), STRICT_NUMBER] = 5
    timeout_s: Annotated[float, Field(ge=0.01, le=3600), STRICT_NUMBER] = 30
    circuit_breaker: CircuitBreaker = CircuitBreaker()
    dependencies: tuple[ServiceName, ...] = Field(default=(), max_length=64)
    resources: DeclaredResources = DeclaredResources()


class ServiceSpec(ServiceDeclaration):
    """An external service as the API registers it. With `ttl_s`, it gets calls for that long after each renewal."""

    ttl_s: Annotated[int, Field(ge=1, le=86_400), STRICT_NUMBER] | None = None


class ServiceRegistration(Value):
    """A registered external service.

    Attributes:
        allows_private: Its endpoints may be on the node's machine or in any private network, because an
            administrator of the node has registered it.
        is_configured: It comes from this process's configuration file, and is not stored.
    """

    project: str
    name: ExternalServiceName
    spec: ServiceSpec
    allows_private: bool = False
    is_configured: bool = False
    expires_at: Timestamp | None = None


class ServiceEndpoint(Value):
    """A server behind a service. `address` is a URL, or the name of a component's instance."""

    address: str = Field(examples=["https://billing.example.com"])
    health: EndpointHealth
    message: str = ""


class ServiceEntry(Value):
    """A service as it is listed.

    Attributes:
        type: The kind of a component, the type of a resource, or the label of an external service.
        source: The application or the resource behind it.
        unmet_dependencies: The dependencies that are missing or have no healthy endpoint.
        call_problem: Why it cannot be called through the gateway; empty if it can.
        is_exposed: It has a key for direct calls.
        direct_url: Where the holders of that key call it. Null while the gateway cannot open its port.
        config_version: The newest version of its configuration; 0 if it has none.
        spec: The registration of an external service.
        is_configured: The configuration file declares it, so the API cannot change it.
    """

    name: ServiceName
    project: str
    kind: ServiceKind
    type: str
    status: ServiceStatus
    source: str = ""
    endpoints: tuple[ServiceEndpoint, ...] = ()
    dependencies: tuple[str, ...] = ()
    unmet_dependencies: tuple[str, ...] = ()
    call_problem: str = ""
    is_exposed: bool = False
    direct_url: str | None = None
    config_version: int = 0
    spec: ServiceSpec | None = None
    is_configured: bool = False
    expires_at: Timestamp | None = None


def _check_config_values(values: dict[str, JsonValue]) -> dict[str, JsonValue]:
    level: list[JsonValue] = [values]
    for _ in range(_MAX_CONFIG_DEPTH + 1):
        containers = (
            each.values() if isinstance(each, dict) else each for each in level if isinstance(each, dict | list)
        )
        level = [child for container in containers for child in container]
    if level:
        raise ValueError(f"must not be nested more than {_MAX_CONFIG_DEPTH} levels deep")
    try:
        size = len(json.dumps(values, allow_nan=False, ensure_ascii=False).encode())
    except ValueError:
        raise ValueError("must have only finite numbers and valid Unicode") from None
    if size > MAX_CONFIG_BYTES:
        raise ValueError(f"must be at most {MAX_CONFIG_BYTES} bytes of JSON")
    return values


ServiceConfigValues = Annotated[dict[str, JsonValue], AfterValidator(_check_config_values)]


class ServiceConfigUpdate(Value):
    """A new configuration. With `expected_version`, it is refused unless that is the newest version."""

    values: ServiceConfigValues = Field(examples=[{"batch_size": 16}])
    expected_version: Annotated[int, Field(ge=0, le=2**31 - 1), STRICT_NUMBER] | None = None


class ServiceConfig(Value):
    """One version of a service's configuration. Version 0 is the empty one that every service starts with."""

    version: int = 0
    values: dict[str, JsonValue] = {}
    actor: str = ""
    created_at: Timestamp | None = None


class ServiceId(NamedTuple):
    """A service's name within its project. `str()` gives `PROJECT/NAME`."""

    project: str
    name: str

    @property
    def owner(self) -> str | None:
        """The application or resource behind it, or None for an external service."""
        return self.name.partition(".")[0] if "." in self.name else None

    def __str__(self) -> str:
        return f"{self.project}/{self.name}"


def service_not_found_error(name: str) -> NotFound:
    """Return the error for a service that does not exist in the project."""
    name = name[:200]
    return NotFound(f"Service {name!r} not found.", where=name, hint="List services with `iarnet services ls`.")
