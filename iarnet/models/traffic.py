"""Traffic routing: stable services, their changing endpoints, routes and traffic statistics."""

from collections import Counter
from collections.abc import Sequence
from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import STRICT_NUMBER, AppName, ComponentName, PlainText, Value
from iarnet.models.component import CircuitBreakerLimits, HealthCheck, OutlierDetection, PortBackends, SessionAffinity
from iarnet.models.firewall import MAX_SOURCES, Cidr
from iarnet.models.instance import PortBinding
from iarnet.models.listen_address import HostIp

PortProtocol = Literal["http", "grpc", "websocket", "tcp", "udp"]
HTTP_PROTOCOLS: tuple[PortProtocol, ...] = ("http", "grpc", "websocket")
"""Protocols that are routed per request. All others are routed per connection."""

PENDING_ADDRESS = "0.0.0.0"
"""The address of a service until its platform has assigned one."""
PENDING_PUBLIC_HOST = "load-balancer.invalid"
"""Stands in an instance's spec for the address of a load balancer, which its provider inserts at deployment."""

DomainName = Annotated[str, StringConstraints(pattern=r"^(\*\.)?[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$")]
RouteId = Annotated[str, StringConstraints(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$")]
PortOrFirst = Annotated[int, Field(ge=0, le=65535), STRICT_NUMBER]
HttpToken = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9!#$%&'*+.^_`|~-]{1,128}$")]
CookieValue = Annotated[str, StringConstraints(pattern=r"^[!-:<-~]*$", max_length=255)]


class AppNetwork(Value):
    """An app's network on one provider.

    `subnet` is in CIDR notation. `addresses` are the service addresses, by address index. `bridge` is the host's
    interface in the network, if the provider has one.
    """

    subnet: str
    addresses: tuple[str, ...]
    bridge: str = ""


class ServedPort(Value):
    """A component port that is reached through the gateway.

    `host_port` publishes it on the provider's host, at `host_ip` if that is set. `address_index` selects the
    component's own service address in the app's network. `health` is the gateway's active health check, if any.
    `limits`, `ejection`, `session_affinity` and `keep_alive` come from the component. `backends` apply unless the
    component has an active instance of its own, which it has only while it gains or loses them.
    """

    component: ComponentName
    port: int = Field(ge=1, le=65535)
    protocol: PortProtocol = "http"
    host_port: int | None = Field(default=None, ge=1, le=65535)
    host_ip: HostIp = None
    address_index: int = Field(default=0, ge=0)
    health: HealthCheck | None = None
    limits: CircuitBreakerLimits | None = None
    ejection: OutlierDetection | None = None
    session_affinity: SessionAffinity | None = None
    keep_alive: bool = Field(default=False, exclude_if=lambda is_on: not is_on)
    backends: PortBackends | None = Field(default=None, exclude_if=lambda backends: backends is None)

    @property
    def served_by(self) -> frozenset[str]:
        """The components whose instances serve the port: its own and its backends."""
        return frozenset({self.component, *(self.backends.components if self.backends else ())})

    @property
    def transport(self) -> Literal["tcp", "udp"]:
        """The transport protocol of the port."""
        return "udp" if self.protocol == "udp" else "tcp"


class Service(ServedPort):
    """A served port bound to a stable `address`, which accepts traffic only from the app's `subnet` and `bridge`.

    `public_host` is where `host_port` is reached, if not on the provider's host: a cluster node or a load balancer.
    With `is_native`, the platform carries the traffic itself, and there are statistics only through a gateway pod.
    `allowed_sources`, unless empty, are the only clients of its host port and domains. They are not stored with the
    service, but derived from the firewall rules whenever a gateway reads it.
    """

    app: AppName
    provider_id: str
    address: str
    subnet: str
    bridge: str = ""
    public_host: str = ""
    is_native: bool = False
    allowed_sources: tuple[Cidr, ...] = Field(default=(), max_length=MAX_SOURCES)

    @property
    def name(self) -> str:
        """The service's key on its provider: `{app}/{component}/{port}/{transport}`."""
        return f"{self.app}/{self.component}/{self.port}/{self.transport}"


def is_served_natively(services: Sequence[Service]) -> bool:
    """Return whether an app's services are all on one provider without a proxy, which then serves its domains too."""
    return len({service.provider_id for service in services}) == 1 and services[0].is_native


EndpointState = Literal["active", "suspended", "draining", "held"]


class Endpoint(Value):
    """An instance behind the services of its component. Only `active` endpoints receive new requests.

    `suspended`: the instance exited or is unhealthy and is being restarted. `draining`: in-flight requests are
    finishing. `held`: it was stopped before its replacement starts, and new requests wait for the replacement.
    `revision` is null for an external server. `undeclared_ports` are forwarded from the component's address too.
    `declared_ports` are the port numbers of the instance's revision, or empty if they are unknown.
    """

    app: AppName
    component: ComponentName
    instance: str
    provider_id: str
    revision: int | None = Field(default=None, ge=1)
    address: str
    weight: int = Field(default=100, ge=1, le=10_000)
    state: EndpointState = "active"
    declared_ports: tuple[int, ...] = ()
    undeclared_ports: tuple[PortBinding, ...] = ()

    def serves(self, service: ServedPort) -> bool:
        """Return whether the instance has the service's port. During an update, revisions can differ in ports."""
        ports = {*self.declared_ports, *(each.port for each in self.undeclared_ports)}
        return self.component == service.component and (not self.declared_ports or service.port in ports)


class RouteBackend(Value):
    """The target of a route: a component of the same app, optionally restricted to one `revision`.

    `port` 0 selects the component's first port. `weight` is relative to the route's other backends.
    """

    component: ComponentName
    port: Annotated[int, Field(ge=0, le=65535), STRICT_NUMBER] = 0
    revision: Annotated[int, Field(ge=1), STRICT_NUMBER] | None = None
    weight: Annotated[int, Field(ge=0, le=10_000), STRICT_NUMBER] = 100


class RouteSpec(Value):
    """The fields of a `Route` that a user sets, within the limits that apply to users."""

    component: ComponentName = Field(examples=["api"])
    port: PortOrFirst = 0
    hosts: tuple[DomainName, ...] = Field(default=(), max_length=20)
    path: str = Field(default="/", pattern=r'^/[!-"$->@-~]*$', max_length=2000, examples=["/orders"])
    headers: Annotated[dict[HttpToken, PlainText], Field(max_length=20)] = Field(
        default={}, examples=[{"x-beta": "yes"}]
    )
    cookies: Annotated[dict[HttpToken, CookieValue], Field(max_length=20)] = {}
    to: tuple[RouteBackend, ...] = Field(
        min_length=1,
        max_length=20,
        examples=[[{"component": "api", "weight": 90}, {"component": "api-next", "weight": 10}]],
    )
    mirror: ComponentName | None = None
    timeout_s: Annotated[float, Field(ge=0.001, le=86_400), STRICT_NUMBER] | None = Field(
        default=None, description="Request timeout in seconds; null disables it."
    )
    retries: Annotated[int, Field(ge=0, le=10), STRICT_NUMBER] | None = Field(
        default=None,
        description="Maximum retries of a request that reached no backend; null retries for up to 30 s.",
    )


class Route(Value):
    """A rule that sends matching HTTP or gRPC requests for `component` to the backends in `to`.

    All conditions must match. `path` is a prefix; headers and cookies match exactly; `port` 0 selects the component's
    first port. If several routes match, the one with more conditions wins, then the one with the longer path. A null
    `timeout_s` means no timeout. A request that reached no instance is retried `retries` times; null retries for
    about 30 s, until a replacement is ready.
    """

    id: RouteId
    app: AppName
    component: ComponentName
    port: int = Field(default=0, ge=0, le=65535)
    hosts: tuple[DomainName, ...] = ()
    path: str = Field(default="/", pattern=r"^/[^\s?#]*$", max_length=2000)
    headers: dict[str, str] = {}
    cookies: dict[str, str] = {}
    to: tuple[RouteBackend, ...] = Field(min_length=1, max_length=250)
    mirror: ComponentName | None = None
    timeout_s: float | None = Field(default=None, gt=0)
    retries: int | None = Field(default=None, ge=0, le=10)

    def __hash__(self) -> int:
        return hash(self.id)


class EndpointLoad(Value):
    """Current load of an endpoint, as counted by the gateway.

    `ejected` means that outlier detection has temporarily removed it from load balancing.
    """

    instance: str
    connections: int = 0
    requests: int = 0
    requests_total: int = 0
    errors_total: int = 0
    healthy: bool = True
    ejected: bool = False


class CircuitBreakerStatus(Value):
    """Circuit breaker state of a service.

    `full` lists the limits that are currently reached. `refused_total` counts rejected requests and connections, and
    resets when Envoy restarts.
    """

    service: str
    full: tuple[Literal["connections", "pending", "requests", "retries"], ...] = ()
    refused_total: int = Field(default=0, ge=0)


class RecentTraffic(Value):
    """Traffic rates and latencies over the last `over_s` seconds. Latencies are null without responses.

    A TCP connection counts as one request and has no latency. `error_share` ranges from 0 to 1.
    """

    over_s: float = Field(gt=0)
    requests_per_s: float = Field(ge=0)
    error_share: float | None = None
    received_bytes_per_s: float = 0
    sent_bytes_per_s: float = 0
    mean_s: float | None = None
    p50_s: float | None = None
    p95_s: float | None = None
    p99_s: float | None = None


class ResponseCounts(Value):
    """The responses of one revision of a component. Errors are 5xx responses and the corresponding gRPC codes.

    `latencies` is a histogram: the number of responses by the upper bound of their bin, in milliseconds.
    """

    requests: int = 0
    errors: int = 0
    latencies: dict[int, int] = {}

    @property
    def error_share(self) -> float:
        """The share of errors, from 0 to 1."""
        return min(self.errors / self.requests, 1) if self.requests else 0.0

    @property
    def p95_ms(self) -> int | None:
        """The upper bound of the bin that holds the 95th percentile of latency, or None without samples."""
        remaining = 0.95 * sum(self.latencies.values())
        for bound, count in sorted(self.latencies.items()):
            if (remaining := remaining - count) <= 0:
                return bound
        return None

    def plus(self, other: "ResponseCounts") -> "ResponseCounts":
        """Return the sum of two counts."""
        latencies = dict(Counter(self.latencies) + Counter(other.latencies))
        return ResponseCounts(
            requests=self.requests + other.requests, errors=self.errors + other.errors, latencies=latencies
        )

    def since(self, before: "ResponseCounts") -> "ResponseCounts":
        """Return the increase since an earlier reading, or nothing if the counters were reset in between."""
        if self.requests < before.requests or self.errors < before.errors:
            return ResponseCounts()
        latencies = dict(Counter(self.latencies) - Counter(before.latencies))
        return ResponseCounts(
            requests=self.requests - before.requests, errors=self.errors - before.errors, latencies=latencies
        )


class ServiceTraffic(Value):
    """Gateway traffic to a component, in total or, if `route` is set, for one custom route.

    Counters reset when Envoy restarts. `requests` counts responses by status class (such as `2xx`) and TCP
    connections under `tcp`. Errors are 5xx responses, including the gateway's own, and connections that reached no
    instance. `received_bytes` is the data sent to the component, and `connections` counts connections to its
    instances; neither is available per route. `durations` is a cumulative histogram of `durations_total` responses,
    keyed by the upper bound in seconds, and `durations_s` is the sum. `recent` is null until enough samples exist.
    `revisions` has the responses of each revision number that a route sends requests to.
    """

    app: AppName
    component: ComponentName
    route: str = ""
    requests: dict[str, int] = {}
    errors_total: int = 0
    received_bytes: int | None = None
    sent_bytes: int | None = None
    connections: int | None = None
    connections_total: int | None = None
    durations: dict[float, int] = {}
    durations_total: int = 0
    durations_s: float = 0
    recent: RecentTraffic | None = None
    revisions: dict[int, ResponseCounts] = {}

    @property
    def requests_total(self) -> int:
        """The number of responses and TCP connections."""
        return sum(self.requests.values())
