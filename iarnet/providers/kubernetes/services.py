"""Queries about a cluster's Services for planning: free node ports, the public host, and names in cluster DNS."""

from collections.abc import Sequence

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import ProviderRefused
from iarnet.models.domains import Domain, IngressStatus
from iarnet.models.traffic import PENDING_PUBLIC_HOST
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.api_errors import PermissionMissing
from iarnet.providers.kubernetes.cluster import Cluster, get_condition
from iarnet.providers.kubernetes.ingress_status import describe_ingresses

NODE_PORT_RANGE = (30000, 32767)
"""The default of the API server's `--service-node-port-range`."""


class NativeServicesMixin:
    """Implements `NativeServices` and `HostPorts` for a provider that has a `cluster`."""

    cluster: Cluster

    def resolves_name(self, app: str, component: str) -> bool:
        """Return whether a Service can have exactly this name, so that cluster DNS resolves it."""
        return self.cluster.names.service(app, component) == component

    def get_service_host(self, app: str, component: str) -> str:
        """Return the name of a component's Service that cluster DNS resolves in every namespace."""
        return f"{self.cluster.names.service(app, component)}.{self.cluster.names.namespace(app)}.svc"

    async def get_public_host(self) -> str:
        """Return the host of node ports, "" if it is unknown, or `PENDING_PUBLIC_HOST` for load balancers."""
        if self.cluster.options.service_type == "LoadBalancer":
            return PENDING_PUBLIC_HOST
        return await find_node_address(self.cluster)

    async def describe_ingresses(self, domains: Sequence[Domain]) -> dict[str, IngressStatus]:
        """Return the status of each domain that has an Ingress, by host."""
        return await describe_ingresses(self.cluster, domains)

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether a node port is free. A load balancer has all ports to itself.

        A dry run finds the ports of Services in namespaces that IARNet may not read.
        """
        options = self.cluster.options
        if options.service_type == "LoadBalancer" or not published:
            return True
        metadata = {"name": self.cluster.names.provider_object("port-check"), "namespace": options.namespace}
        spec = {"type": "NodePort", "ports": [{"port": port, "nodePort": port, "protocol": protocol.upper()}]}
        try:
            await self.cluster.client.apply(
                {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}, dry_run=True
            )
        except ProviderRefused as error:
            if "already allocated" not in error.message:
                raise
            return False
        return True


def describe_networking(options: KubernetesOptions) -> dict[str, object]:
    """Return the fields of `ProviderCapabilities` that describe a cluster's networking."""
    port_range = NODE_PORT_RANGE if options.service_type == "NodePort" else None
    firewall = ["allow-app"]
    if options.network_policies:
        # A node port hides the client's address unless it is reached on the pod's own node.
        firewall += ["deny-egress"] if port_range else ["restrict-sources", "deny-egress"]
    networking = {"native_services": True, "publish_ports": True, "app_networks": False}
    networking["cert_manager"] = bool(options.cert_manager_issuer)
    return networking | {"host_port_range": port_range, "firewall": tuple(firewall)}


async def find_node_address(cluster: Cluster) -> str:
    """Return the configured host of node ports, else a cluster node's address, or "" if nodes can't be read.

    Every node forwards every node port. Ready nodes come first, then external addresses, then older nodes, so that
    the result changes only when it has to.
    """
    if cluster.options.node_address:
        return cluster.options.node_address
    try:
        nodes = (await cluster.cache.watch(kinds.NODE)).list()
    except PermissionMissing:
        return ""
    candidates = [
        (
            get_condition(node, "Ready").get("status") != "True",
            entry["type"] != "ExternalIP",
            ":" in entry["address"],
            node["metadata"].get("creationTimestamp", ""),
            entry["address"],
        )
        for node in nodes
        for entry in node.get("status", {}).get("addresses") or ()
        if entry["type"] in ("ExternalIP", "InternalIP")
    ]
    return str(min(candidates)[-1]) if candidates else ""
