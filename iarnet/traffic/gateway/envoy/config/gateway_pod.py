"""The command and the xDS resources of the Envoy in a gateway pod. No I/O."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from iarnet.models.app_traffic import AppTraffic
from iarnet.models.gateway_pod import CONFIG_DIRECTORY, SOCKET_DIRECTORY, TUNNEL_PORT, assign_listener_ports
from iarnet.models.traffic import Endpoint
from iarnet.traffic.gateway.envoy.config.bootstrap import build_envoy_bootstrap, envoy_command_line_options
from iarnet.traffic.gateway.envoy.config.inbound_tunnels import build_tunnel_resources
from iarnet.traffic.gateway.envoy.config.listeners import ListenerAddress
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing, build_collector_cluster
from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    SECRET_TYPE,
    XdsResources,
    build_xds_resources,
)
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import IDENTITY_SECRET, TunnelGrant
from iarnet.traffic.gateway.envoy.config.xds_files import build_file_source
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths
from iarnet.traffic.gateway.envoy.process.remote import ENVOY_ENTRYPOINT, REMOTE_ACCESS_LOG
from iarnet.traffic.gateway.tunnels.identity import TunnelIdentity

POD_PATHS = EnvoyPaths(Path(SOCKET_DIRECTORY), Path(SOCKET_DIRECTORY))

_ALL_ADDRESSES = "0.0.0.0"
_THREADS = 2  # by default there is one per core of the cluster node, for each app
_DRAIN_TIME_S = 5
"""How long the connections of a removed participant stay open. Runtime values, which close them at once on other
gateways, can't be set through files that are replaced.
"""


class PodConfig(NamedTuple):
    """The resources of a gateway pod, and the traffic configuration that they were built from."""

    traffic: AppTraffic
    resources: XdsResources


def build_pod_command(access_log: float) -> list[str]:
    """Build the container's command for an access log sample rate (0 to 1)."""
    bootstrap = build_envoy_bootstrap(POD_PATHS, access_log)
    del bootstrap["static_resources"]
    bootstrap["dynamic_resources"] = {
        "cds_config": build_file_source(CONFIG_DIRECTORY, CLUSTER_TYPE),
        "lds_config": build_file_source(CONFIG_DIRECTORY, LISTENER_TYPE),
    }
    return [
        *ENVOY_ENTRYPOINT,
        *("--config-yaml", json.dumps(bootstrap, sort_keys=True), "--drain-time-s", str(_DRAIN_TIME_S)),
        *envoy_command_line_options(_THREADS),
    ]


def build_pod_updates(
    identity: TunnelIdentity,
    traffic: AppTraffic,
    upstreams: Mapping[str, str],
    *,
    before: PodConfig | None = None,
    tracing: RequestTracing | None = None,
) -> list[PodConfig]:
    """Build the configurations that a pod must load, one after another, to serve `traffic` without failing a request.

    Envoy reads changed files in any order. If routes change, their clusters are therefore added in an earlier
    update, and drained or removed in a later one. Without services, the pod only opens the tunnel listener.

    Args:
        identity: The pod's key.
        traffic: The app's configuration on the cluster's provider.
        upstreams: The stable IP address of each local endpoint, by instance name.
        before: The configuration that the pod has now, if it is known.
        tracing: Where to send the spans of HTTP requests.
    """
    final = _build_resources(identity, traffic, upstreams, tracing, traffic.all_endpoints)
    old = before.resources if before else final
    if before is None or all(final[ROUTES_TYPE].get(name, each) == each for name, each in old[ROUTES_TYPE].items()):
        return [PodConfig(traffic, final)]
    undrained = traffic.before_drain(before.traffic)
    staged = _build_resources(identity, undrained, upstreams, tracing, traffic.all_endpoints)
    rerouted = {kind: old[kind] | staged[kind] for kind in final}
    prepared = rerouted | {kind: staged[kind] | old[kind] for kind in (LISTENER_TYPE, ROUTES_TYPE)}
    steps = [PodConfig(undrained, prepared)] if prepared != old else []
    steps += [PodConfig(undrained, rerouted)] if rerouted != final else []
    return [*steps, PodConfig(traffic, final)]


def _build_resources(
    identity: TunnelIdentity,
    traffic: AppTraffic,
    upstreams: Mapping[str, str],
    tracing: RequestTracing | None,
    routing_endpoints: Sequence[Endpoint],
) -> XdsResources:
    ports = assign_listener_ports(traffic.services)
    # The kubelet checks the pods' health, and a NetworkPolicy admits the clients.
    services = [s.model_copy(update={"health": None, "subnet": "0.0.0.0/0", "bridge": ""}) for s in traffic.services]
    resources = build_xds_resources(
        services,
        [_keep_declared_ports(endpoint) for endpoint in traffic.all_endpoints],
        traffic.routes,
        publish_address=_ALL_ADDRESSES,
        routing_endpoints=routing_endpoints,
        access_log=REMOTE_ACCESS_LOG,
        tracing=tracing,
        tunnels=traffic.tunnels,
        binds=[ListenerAddress(service, _ALL_ADDRESSES, ports[service.name]) for service in services],
        upstreams=upstreams,
    )
    listeners, secret = build_tunnel_resources(_ALL_ADDRESSES, TUNNEL_PORT, identity, _list_grants(traffic))
    resources[LISTENER_TYPE] |= {listener.name: listener for listener in listeners}
    resources[SECRET_TYPE] = {IDENTITY_SECRET: secret}
    if tracing:
        collector = build_collector_cluster(tracing)
        resources[CLUSTER_TYPE][collector.name] = collector
    return resources


def _keep_declared_ports(endpoint: Endpoint) -> Endpoint:
    """Return the endpoint without the ports that no Kubernetes Service forwards."""
    return endpoint.model_copy(update={"undeclared_ports": ()})


def _list_grants(traffic: AppTraffic) -> set[TunnelGrant]:
    if not (traffic.tunnels and traffic.services):
        return set()
    own = traffic.services[0]
    others = (each for each in traffic.tunnels.participants if each.provider_id != own.provider_id)
    return {TunnelGrant(own.app, traffic.tunnels.id, each.gateway.key_hash) for each in others}
