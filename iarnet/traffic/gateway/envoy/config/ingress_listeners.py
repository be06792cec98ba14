"""Builders for the HTTP and HTTPS ingress listeners, which serve the domains of all apps. No I/O.

On HTTPS each domain has its own filter chain, so adding or removing a domain does not affect the connections of
others. Certificates are delivered separately (SDS), so a renewal affects no connection at all.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/extensions/transport_sockets/tls/v3/tls.proto
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

from envoy.config.listener.v3.listener_pb2 import Listener
from envoy.config.route.v3.route_pb2 import RouteConfiguration
from envoy.extensions.filters.listener.tls_inspector.v3.tls_inspector_pb2 import TlsInspector
from envoy.extensions.transport_sockets.tls.v3.secret_pb2 import Secret
from envoy.extensions.transport_sockets.tls.v3.tls_pb2 import DownstreamTlsContext

from iarnet.models.domains import AcmeChallenge
from iarnet.traffic.gateway.envoy.config.access_log import (
    APP_FROM_METADATA,
    COMPONENT_FROM_METADATA,
    build_access_log,
)
from iarnet.traffic.gateway.envoy.config.filter_chain_matcher import build_cidr_range
from iarnet.traffic.gateway.envoy.config.forwarded_headers import ExternalClients
from iarnet.traffic.gateway.envoy.config.listeners import (
    EXACT_CONNECTION_BALANCE,
    ROUTE_STATS_ONLY,
    SOCKET_OPTIONS,
    build_http_connection_manager,
)
from iarnet.traffic.gateway.envoy.config.request_tracing import build_tracing_options
from iarnet.traffic.gateway.envoy.config.resources import LISTENER_TYPE, ROUTES_TYPE, SECRET_TYPE, XdsResources
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config
from iarnet.traffic.gateway.envoy.config.virtual_hosts import (
    IngressConfig,
    VirtualHostBuilder,
    build_default_virtual_host,
)

HTTP_INGRESS, HTTPS_INGRESS = "@http", "@https"
"""Pseudo app names under which the xDS server holds the ingress resources. Real app names can't contain `@`."""

TLS_HANDSHAKE_TIMEOUT_S = 15

_FALSE = {"value": False}
# ECDHE with AEAD only, whatever the Envoy build defaults to. All TLS 1.3 suites qualify.
_TLS_1_2_CIPHER_SUITES = [
    f"ECDHE-{key}-{cipher}"
    for cipher in ("AES128-GCM-SHA256", "CHACHA20-POLY1305", "AES256-GCM-SHA384")
    for key in ("ECDSA", "RSA")
]


@dataclass(frozen=True)
class TlsKeyPair:
    """A certificate chain and its private key, both in PEM format."""

    chain: str
    key: str = field(repr=False)


def build_http_ingress(
    builder: VirtualHostBuilder, certified: Collection[str], challenges: Iterable[AcmeChallenge]
) -> XdsResources:
    """Build the HTTP ingress listener and its routes, or nothing if there are no domains.

    `certified` holds the domains that are served over HTTPS; `challenges` are the pending ACME challenges.
    """
    if not builder.domains:
        return {}
    challenges_by_host: dict[str, list[AcmeChallenge]] = defaultdict(list)
    for challenge in challenges:
        challenges_by_host[challenge.host].append(challenge)
    name = f"{HTTP_INGRESS}/{builder.ingress.address}:{builder.ingress.http}/tcp"
    virtual_hosts = [
        builder.build_http_host(d, challenges_by_host[d.host], certified=d.host in certified)
        for d in builder.domains.values()
    ]
    chains = _build_filter_chains({"name": "http"}, name, builder.ingress)
    return {
        LISTENER_TYPE: {name: _listener(name, builder.ingress.address, builder.ingress.http, chains)},
        ROUTES_TYPE: {
            name: build_ingress_routes(
                name,
                [*virtual_hosts, build_default_virtual_host(404, "No application is configured for this domain.")],
            )
        },
    }


def build_https_ingress(builder: VirtualHostBuilder, key_pairs: Mapping[str, TlsKeyPair]) -> XdsResources:
    """Build the HTTPS ingress listener, routes and TLS secrets for the domains in `key_pairs`.

    The TLS handshake fails for all other domains.
    """
    listener = f"{HTTPS_INGRESS}/{builder.ingress.address}:{builder.ingress.https}/tcp"
    names = {host: f"{listener}#{host}" for host in sorted(key_pairs)}
    if not names:
        return {}
    chains = [chain for host, name in names.items() for chain in _tls_filter_chains(host, name, builder.ingress)]
    filters = [build_envoy_extension_config("envoy.filters.listener.tls_inspector", TlsInspector())]
    routes = {name: _https_virtual_hosts(builder, host) for host, name in names.items()}
    return {
        LISTENER_TYPE: {
            listener: _listener(listener, builder.ingress.address, builder.ingress.https, chains, filters)
        },
        ROUTES_TYPE: {name: build_ingress_routes(name, virtual) for name, virtual in routes.items()},
        SECRET_TYPE: {name: _secret(name, key_pairs[host]) for host, name in names.items()},
    }


def _https_virtual_hosts(builder: VirtualHostBuilder, host: str) -> list[Any]:
    domain = builder.domains[host]
    return [builder.build_https_host(domain), *builder.build_misdirected_hosts(domain)]


def build_ingress_routes(name: str, hosts: Sequence[Any]) -> Any:
    """Build the route configuration of an ingress listener from its virtual hosts."""
    return RouteConfiguration(
        name=name, virtual_hosts=hosts, ignore_port_in_host_matching=True, validate_clusters=_FALSE
    )


def _build_filter_chains(fields: dict[str, Any], routes: str, ingress: IngressConfig) -> list[dict[str, Any]]:
    """Build a filter chain with the given fields, and a copy for the trusted proxies if there are any."""
    direct = {**fields, "filters": [_connection_manager(routes, ingress, from_proxies=False)]}
    if not ingress.trusted_proxies:
        return [direct]
    sources = {"source_prefix_ranges": [*map(build_cidr_range, ingress.trusted_proxies)]}
    proxied = {
        "name": f"{fields['name']}@proxied",
        "filter_chain_match": fields.get("filter_chain_match", {}) | sources,
        "filters": [_connection_manager(routes, ingress, from_proxies=True)],
    }
    return [direct, fields | proxied]


def _connection_manager(routes: str, ingress: IngressConfig, *, from_proxies: bool) -> dict[str, Any]:
    log = (
        build_access_log(ingress.access_log, APP_FROM_METADATA, COMPONENT_FROM_METADATA, "grpc", ingress.tracing)
        if ingress.access_log
        else []
    )
    clients = ExternalClients(ingress.trusted_proxies, from_proxies)
    tracing = (
        build_tracing_options(ingress.tracing, APP_FROM_METADATA, COMPONENT_FROM_METADATA)
        if ingress.tracing
        else None
    )
    return build_http_connection_manager(routes, external=clients, grpc=True, log=log, tracing=tracing)


def _tls_filter_chains(host: str, name: str, ingress: IngressConfig) -> list[dict[str, Any]]:
    certificate = {"name": name, "sds_config": {"ads": {}, "resource_api_version": "V3"}}
    tls = DownstreamTlsContext(
        common_tls_context={
            "tls_params": {"tls_minimum_protocol_version": "TLSv1_2", "cipher_suites": _TLS_1_2_CIPHER_SUITES},
            "tls_certificate_sds_secret_configs": [certificate],
            "alpn_protocols": ["h2", "http/1.1"],
        }
    )
    fields = {
        "name": host,
        "filter_chain_match": {"server_names": [host], "transport_protocol": "tls"},
        "transport_socket": build_envoy_extension_config("envoy.transport_sockets.tls", tls),
        "transport_socket_connect_timeout": timedelta(seconds=TLS_HANDSHAKE_TIMEOUT_S),
    }
    return _build_filter_chains(fields, name, ingress)


def _listener(name: str, address: str, port: int, chains: Sequence[Any], filters: Sequence[Any] = ()) -> Any:
    return Listener(
        name=name,
        metadata=ROUTE_STATS_ONLY,
        address={"socket_address": {"address": address, "port_value": port}},
        enable_reuse_port=_FALSE,
        connection_balance_config=EXACT_CONNECTION_BALANCE,
        socket_options=SOCKET_OPTIONS,
        filter_chains=chains,
        listener_filters=filters,
    )


def _secret(name: str, pair: TlsKeyPair) -> Any:
    return Secret(
        name=name,
        tls_certificate={
            "certificate_chain": {"inline_string": pair.chain},
            "private_key": {"inline_string": pair.key},
        },
    )
