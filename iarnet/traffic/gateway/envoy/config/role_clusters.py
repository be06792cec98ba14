"""Builders for the clusters of a port whose backends are selected by their role (decision 0339).

The service's cluster is an aggregate. It uses the first of these that has a healthy host: the instances that pass
the role check, those that pass the fallback check, and a placeholder that makes the connection try again.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/intro/arch_overview/upstream/aggregate_cluster
"""

from collections.abc import Sequence
from datetime import timedelta
from functools import lru_cache
from hashlib import sha256
from typing import Any, NamedTuple

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.endpoint.v3.endpoint_pb2 import ClusterLoadAssignment
from envoy.extensions.clusters.aggregate.v3.cluster_pb2 import ClusterConfig as Aggregate

from iarnet.models.component import PortBackends
from iarnet.models.traffic import Service
from iarnet.traffic.gateway.envoy.config.clusters import (
    CONNECT_TIMEOUT_S,
    IMMEDIATE_HEALTH,
    NO_LIMITS,
    NO_SPILLOVER,
    TCP_KEEPALIVE,
    build_retry_placeholders,
)
from iarnet.traffic.gateway.envoy.config.health_checks import build_role_check
from iarnet.traffic.gateway.envoy.config.stats_matcher import stats_inclusion_metadata
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config
from iarnet.traffic.gateway.envoy.stats.parser import traffic_stat_names

_ROLE_MARKER = "@role"


class RoleHost(NamedTuple):
    """The Envoy addresses at which a gateway reaches an instance's port and its role check."""

    address: dict[str, Any]
    check_address: dict[str, Any]
    is_draining: bool


def name_role_cluster(owner: Service, backends: PortBackends, path: str) -> str:
    """Return the name of the cluster of the instances that pass a check. Its traffic counts as that of `owner`.

    The name does not depend on the members. Envoy stops checking the hosts of a cluster that it replaces, so their
    connections would stay open after a change of role.
    """
    digest = sha256(f"{backends.port}/{backends.check_port}{path}".encode()).hexdigest()[:16]
    return f"{owner.name}{_ROLE_MARKER}{digest}"


def is_role_cluster(name: str) -> bool:
    """Return whether a cluster's health check selects a role, so that it must never be used without the check."""
    return _ROLE_MARKER in name


@lru_cache(maxsize=1_000)
def build_role_cluster(name: str, path: str) -> Any:
    """Build the cluster of the instances that respond to `path` with 200. It closes connections to all others."""
    return Cluster(
        name=name,
        metadata=stats_inclusion_metadata(traffic_stat_names(name, "tcp")),
        type="EDS",
        eds_cluster_config={"eds_config": {"ads": {}, "resource_api_version": "V3"}},
        connect_timeout=timedelta(seconds=CONNECT_TIMEOUT_S),
        lb_policy="LEAST_REQUEST",
        common_lb_config=IMMEDIATE_HEALTH,
        circuit_breakers=NO_LIMITS,
        health_checks=[build_role_check(path)],
        close_connections_on_host_health_failure=True,
        ignore_health_on_host_removal=True,
        upstream_connection_options={"tcp_keepalive": TCP_KEEPALIVE},
    )


def build_role_assignment(name: str, hosts: Sequence[RoleHost]) -> Any:
    """Build the load assignment of a role's cluster.

    The hosts have no names, so a failed role check never counts against the health of an instance.
    """
    endpoints = [
        {
            "endpoint": {"address": host.address, "health_check_config": {"address": host.check_address}},
            "health_status": "DRAINING" if host.is_draining else "HEALTHY",
        }
        for host in hosts
    ]
    groups = [{"lb_endpoints": endpoints}] if endpoints else []
    return ClusterLoadAssignment(cluster_name=name, endpoints=groups, policy=NO_SPILLOVER)


@lru_cache(maxsize=1_000)
def build_role_aggregate(name: str, role_clusters: tuple[str, ...]) -> tuple[Any, Any]:
    """Build a service's cluster, which tries `role_clusters` in order, and the placeholder that it tries last."""
    placeholder = Cluster(
        name=f"{name}@wait",
        metadata=stats_inclusion_metadata(["none"]),
        type="STATIC",
        load_assignment={"cluster_name": name, "endpoints": [{"lb_endpoints": build_retry_placeholders(1)}]},
        circuit_breakers=NO_LIMITS,
    )
    members = Aggregate(clusters=[*role_clusters, placeholder.name])
    aggregate = Cluster(
        name=name,
        metadata=stats_inclusion_metadata(traffic_stat_names(name, "tcp")),
        cluster_type=build_envoy_extension_config("envoy.clusters.aggregate", members),
        lb_policy="CLUSTER_PROVIDED",
        common_lb_config=IMMEDIATE_HEALTH,
        circuit_breakers=NO_LIMITS,
    )
    return aggregate, placeholder
