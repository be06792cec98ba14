"""The layout of a gateway pod: an app's Envoy in a cluster, for tunnels and as a proxy (decisions 0122, 0306)."""

from collections.abc import Collection, Iterable
from hashlib import sha256

from iarnet.models.app_traffic import AppTraffic
from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, Service

TUNNEL_PORT = 7443
CONFIG_DIRECTORY = "/etc/iarnet"
SOCKET_DIRECTORY = "/run/iarnet"
ADMIN_SOCKET = f"{SOCKET_DIRECTORY}/admin.sock"
GATEWAY_POD_HINT = "Set `builds.registry` or `gateway.image`, and leave `gateway.enabled` and `gateway.remote` on."
"""The next step if a cluster cannot run gateway pods."""

_LISTENER_PORTS = range(10_000, 32_768)  # below Linux's ephemeral ports


class PodTraffic(AppTraffic):
    """An app's traffic configuration in a cluster.

    Attributes:
        proxied: The components that use a feature of the proxy; see `select_proxied_components`.
        ingress_services: The names of the services that an Ingress leads to.
    """

    proxied: frozenset[str] = frozenset()
    ingress_services: frozenset[str] = frozenset()

    @property
    def spans_providers(self) -> bool:
        """Whether the app has a gateway on another provider too."""
        return self.tunnels is not None and len(self.tunnels.participants) > 1

    @property
    def balanced(self) -> set[str]:
        """The components over whose local instances the pod balances: the proxied ones, and all backends."""
        targets = {backend.component for route in self.routes for backend in route.to}
        targets |= {name for service in self.services if service.backends for name in service.backends.components}
        return {*self.proxied, *targets, *(route.mirror for route in self.routes if route.mirror)}

    def is_exposed(self, service: Service) -> bool:
        """Return whether a service has clients outside the app, at a published port or through an Ingress."""
        return bool(service.host_port) or service.name in self.ingress_services


def needs_gateway_pod(traffic: PodTraffic) -> bool:
    """Return whether an app is served in the cluster, and spans providers or uses a feature of the proxy."""
    return (
        (traffic.spans_providers or bool(traffic.proxied)) and bool(traffic.services) and not traffic.is_ingress_only
    )


def select_proxied_components(
    traffic: AppTraffic, *, counted: Collection[str] = (), is_traced: bool = False
) -> frozenset[str]:
    """Return the served components whose traffic a Kubernetes Service cannot carry by itself.

    Args:
        traffic: The app's configuration. Its routes include those of an open rollout.
        counted: The components that are scaled by their requests.
        is_traced: Whether HTTP requests are traced.
    """
    default_weight = Endpoint.model_fields["weight"].default
    weighted = (e for e in traffic.all_endpoints if e.revision is None or e.weight != default_weight)
    named = {*counted, *(route.component for route in traffic.routes), *(e.component for e in weighted)}
    return frozenset(
        s.component
        for s in traffic.services
        if s.component in named
        or any((s.limits, s.ejection, s.session_affinity, s.backends))
        or (is_traced and s.protocol in HTTP_PROTOCOLS)
    )


def assign_listener_ports(services: Iterable[Service]) -> dict[str, int]:
    """Return the pod's port for each service, by service name.

    Components may use the same port, and the pod has one address. A digest keeps a port when other services change.
    """
    ports: dict[str, int] = {}
    for name in sorted(service.name for service in services):
        index = int.from_bytes(sha256(name.encode()).digest()[:4])
        while (port := _LISTENER_PORTS[index % len(_LISTENER_PORTS)]) in ports.values():
            index += 1
        ports[name] = port
    return ports


def select_forwarded_ports(traffic: PodTraffic, ready: Collection[str]) -> dict[str, int]:
    """Return the pod's port for each service whose Kubernetes Service must lead to the pod, by service name.

    These are the services of the components that have backends or an instance on another provider, and no active one
    here, and of the proxied components that the pod is `ready` for. Until then, their own pods keep serving.
    """
    if not needs_gateway_pod(traffic):
        return {}
    remote = {*(e.component for e in traffic.imported), *(s.component for s in traffic.services if s.backends)}
    remote -= {e.component for e in traffic.endpoints if e.state == "active"}
    forwarded, ports = remote | (traffic.proxied & {*ready}), assign_listener_ports(traffic.services)
    return {service.name: ports[service.name] for service in traffic.services if service.component in forwarded}
