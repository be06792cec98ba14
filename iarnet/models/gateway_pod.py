"""The layout of a gateway pod: the Envoy that connects an app in a cluster to other providers (decision 0122)."""

from collections.abc import Iterable
from hashlib import sha256

from iarnet.models.app_traffic import AppTraffic
from iarnet.models.traffic import Service

TUNNEL_PORT = 7443
CONFIG_DIRECTORY = "/etc/iarnet"
SOCKET_DIRECTORY = "/run/iarnet"

_LISTENER_PORTS = range(10_000, 32_768)  # below Linux's ephemeral ports


def needs_gateway_pod(traffic: AppTraffic) -> bool:
    """Return whether an app is served on this provider and on another."""
    is_shared = traffic.tunnels is not None and len(traffic.tunnels.participants) > 1
    return is_shared and bool(traffic.services) and not traffic.is_ingress_only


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


def select_forwarded_ports(traffic: AppTraffic) -> dict[str, int]:
    """Return the pod's port for each service whose Kubernetes Service must lead to the pod, by service name.

    These are the services of the components that have an instance on another provider and no active one here.
    """
    if not needs_gateway_pod(traffic):
        return {}
    remote = {e.component for e in traffic.imported} - {e.component for e in traffic.endpoints if e.state == "active"}
    ports = assign_listener_ports(traffic.services)
    return {service.name: ports[service.name] for service in traffic.services if service.component in remote}
