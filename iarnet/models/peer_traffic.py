"""The calls with which a controller uses the gateway of a peer's provider. Each side distrusts the other's part."""

from typing import Literal

from pydantic import Field

from iarnet.models.app_traffic import AppTraffic
from iarnet.models.base import AppName, ComponentName, Value
from iarnet.models.domains import AcmeChallenge, Certificate, DomainSpec
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, ServiceTraffic

CONFIGURE_GATEWAY = "gateway.configure"
QUERY_GATEWAY = "gateway.query"
DESCRIBE_GATEWAY = "gateway.describe"
"""Has no payload, and returns a `TunnelGateway`."""

MAX_REQUEST_BYTES = 1024 * 1024
MAX_DOMAINS, MAX_CHALLENGES = 64, 8
_MAX_COUNTER = 2**53

QueryKind = Literal["loads", "health", "stats", "breakers", "bind_errors", "domains"]


class OfferedDomain(Value):
    """A domain that a controller asks an owner to serve. `key` is the certificate's private key in PEM format."""

    spec: DomainSpec
    certificate: Certificate | None = None
    key: str = Field(default="", repr=False)
    challenges: tuple[AcmeChallenge, ...] = Field(default=(), max_length=MAX_CHALLENGES)


class ConfigureRequest(Value):
    """An app's whole configuration on the provider, which the controller calls `provider_id`.

    Within an epoch, the owner ignores a request unless its `version` is higher than that of the stored one.
    """

    app: AppName
    provider_id: str = Field(max_length=63)
    epoch: int = Field(ge=0, le=_MAX_COUNTER)
    version: int = Field(ge=1, le=_MAX_COUNTER)
    traffic: AppTraffic
    domains: tuple[OfferedDomain, ...] = Field(default=(), max_length=MAX_DOMAINS)


class ConfigureResponse(Value):
    """The outcome of a `ConfigureRequest`. `newer_version` is set if the request was ignored as outdated."""

    newer_version: int = Field(default=0, ge=0, lt=_MAX_COUNTER)


class QueryRequest(Value):
    """A question about some of the caller's apps. `component` restricts the loads."""

    kind: QueryKind
    apps: tuple[AppName, ...] = Field(max_length=1000)
    component: ComponentName | None = None


class QueryResponse(Value):
    """The answer to a `QueryRequest`, in the field named by its kind.

    `domains` has, for each host of the first app, why the owner does not serve it, or "" if it does.
    """

    loads: tuple[EndpointLoad, ...] = ()
    health: dict[str, bool] = {}
    stats: tuple[ServiceTraffic, ...] = ()
    breakers: tuple[CircuitBreakerStatus, ...] = ()
    bind_errors: dict[str, str] = {}
    domains: dict[str, str] = {}
