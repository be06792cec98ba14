"""Settings of the service registry's gateway."""

from pydantic import Field

from iarnet.config.rate_limits import ProxyNetwork
from iarnet.config.sections import ListenAddress
from iarnet.models.base import Value


class ServiceGatewaySettings(Value):
    """The Envoy that checks and calls registered services. It runs only while there are any to check or call."""

    enabled: bool = Field(default=True, description="check the health of external services, and allow calls")
    listen_addr: ListenAddress = Field(
        default=":8090", description="listen address for direct calls, opened while a service is exposed"
    )
    allowed_networks: tuple[ProxyNetwork, ...] = Field(
        default=(), description="private networks in which every project may register endpoints"
    )
