"""The gateway interface: the proxy that routes traffic to instances. Each provider has at most one gateway."""

from collections.abc import Sequence
from typing import Protocol

from iarnet.errors import GatewayRefused
from iarnet.models.instance import Instance
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import TunnelAddress, TunnelGateway


class Gateway(Protocol):
    """A proxy that routes traffic to the instances on one provider.

    Every change is idempotent, is written to the store first, and returns once it has taken effect. Every method
    raises `GatewayUnavailable` (retryable) if the data plane does not respond in time, and `GatewayRefused` if it
    rejects a configuration; the last accepted configuration then stays active.
    """

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Replace the set of services that the gateway listens on for an app on a provider."""
        ...

    async def admit_endpoint(self, instance: Instance) -> None:
        """Add an instance to its component's load balancer, at the instance's current address."""
        ...

    async def suspend_endpoint(self, instance: str) -> None:
        """Stop routing to an instance until it is admitted again. Unknown instances are ignored."""
        ...

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Stop routing new requests to an instance, wait for its in-flight requests, and remove its endpoint.

        Args:
            instance: Instance name.
            within_s: Maximum number of seconds to wait for in-flight requests.
            hold: Queue new requests until a replacement instance is admitted, instead of failing them.
        """
        ...

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Prepare for tunnels, and return how other gateways reach and recognize this one.

        A cluster has a gateway pod per app, and needs `app`. Other gateways give the same answer for all apps.
        """
        ...

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the current connection and request counts of every endpoint, or of those of one app's component."""
        ...

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return the bind error of each service whose address or host port can't be opened, by service name.

        An empty `app` selects all apps.
        """
        ...

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return the bind error of each shared HTTP or HTTPS port that can't be opened, by port number."""
        ...

    async def domain_errors(self) -> dict[str, str]:
        """Return the reason why each affected domain is not served as stored, by hostname.

        The reason is empty if the domain is only waiting for a new certificate to be applied.
        """
        ...

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker state of every service that has limits. An empty `app` selects all apps."""
        ...

    async def health_check_results(self) -> dict[str, bool]:
        """Return whether each instance that the gateway health-checks is passing, by instance name."""
        ...

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return traffic statistics for each component that has received traffic and for each user-defined route.

        An empty `app` selects all apps.
        """
        ...

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply an app's stored traffic configuration, waiting at most `within_s` seconds.

        An empty `app` refreshes all apps. A rejected configuration is then not raised and does not block other apps.
        """
        ...


class Gateways(Protocol):
    """The gateways that this node controls."""

    def get(self, provider_id: str) -> Gateway:
        """Return a provider's gateway, or a no-op gateway if its instances are reached directly."""
        ...


class GatewayRelays(Protocol):
    """The members through which the local gateway is reached when it can't be dialed."""

    async def list_addresses(self, gateway: TunnelGateway) -> list[TunnelAddress]:
        """Find relays if the gateway's own addresses don't suffice, and return their addresses."""
        ...

    def release(self) -> None:
        """Give up the relays, because the gateway's tunnel listener has closed."""
        ...


def no_tunnels_error(provider_id: str = "") -> GatewayRefused:
    """Return the error of `describe_tunnel` on a gateway that has no tunnels."""
    return GatewayRefused(
        "This gateway cannot exchange traffic with other providers.",
        where=provider_id,
        hint="Set gateway.enabled to true, or run all components on one provider.",
    )
