"""The parameters that both ends of a tunnel share: server names, endpoint keys, TLS and HTTP/2 settings.

A tunnel is a connection with mutual TLS that carries one app's traffic from one gateway to another (decision 0107):

- Connections that Envoy opens for HTTP requests start with an HTTP/1.1 CONNECT (RFC 9110, section 9.3.6), whose
  response tells whether the endpoint was reached.
- Other TCP connections are carried as they are, and the TLS server name selects the endpoint. CONNECT won't do: over
  HTTP/1.1 Envoy has no half-close, and over HTTP/2 it drops unsent data when the server closes.
- UDP sessions are CONNECT-UDP streams (RFC 9298) of an HTTP/2 connection.
"""

from base64 import b64encode
from dataclasses import dataclass
from datetime import timedelta
from hashlib import sha256
from typing import Any

from envoy.extensions.filters.listener.tls_inspector.v3.tls_inspector_pb2 import TlsInspector
from envoy.extensions.filters.network.set_filter_state.v3.set_filter_state_pb2 import Config as SetFilterState
from envoy.extensions.transport_sockets.tls.v3.tls_pb2 import DownstreamTlsContext, UpstreamTlsContext

from iarnet.models.traffic import Endpoint, Service
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config

TUNNEL_APP = "@tunnel"
"""The pseudo app under which the xDS server holds the tunnel listener and the gateway's key."""

IDENTITY_SECRET = f"{TUNNEL_APP}/identity"
TLS_SOCKET = "envoy.transport_sockets.tls"
TLS_INSPECTOR = build_envoy_extension_config("envoy.filters.listener.tls_inspector", TlsInspector())
READY_PATH = "/ready"
ENDPOINT_HEADER = "x-iarnet-endpoint"

ALLOWED, DENIED = 100, 0
"""The values of `TunnelGrant.runtime_key`."""

HTTP2_OPTIONS: dict[str, Any] = {
    "allow_connect": True,
    "connection_keepalive": {"interval": timedelta(seconds=2), "timeout": timedelta(seconds=5)},
    # The streams' windows together stay below the connection's, so streams that nobody reads can't block the others.
    # Envoy opens another connection when one has no stream left.
    "initial_stream_window_size": {"value": 1 << 20},
    "initial_connection_window_size": {"value": 2**31 - 1},
    "max_concurrent_streams": {"value": 1024},
}

_IDENTITY = {"name": IDENTITY_SECRET, "sds_config": {"ads": {}, "resource_api_version": "V3"}}
"""The reference to the gateway's key, which is delivered separately (SDS) and can be replaced at any time."""

LABEL_LENGTH = 32

# Connecting to an internal listener succeeds even if the endpoint is down, and a request that is lost after that
# can't be retried. A TLS handshake delays success until the tunnel has reached the endpoint, because the listener
# reads nothing before. It needs the two round trips of TLS 1.2: Envoy may answer the first one regardless. It
# stays inside the process and authenticates nobody. Only HTTP services use it: Envoy drops a TLS half-close if the
# last record has just filled the listener's buffer, and plain TCP depends on half-closes.
_HANDSHAKE = {
    "tls_minimum_protocol_version": "TLSv1_2",
    "tls_maximum_protocol_version": "TLSv1_2",
    "cipher_suites": ["ECDHE-ECDSA-AES128-GCM-SHA256"],
}

HANDSHAKE_CLIENT = build_envoy_extension_config(
    TLS_SOCKET,
    UpstreamTlsContext(common_tls_context={"tls_params": _HANDSHAKE}, max_session_keys={"value": 0}),
)
"""The transport socket with which a service's cluster connects to the listener of a remote HTTP endpoint."""

HANDSHAKE_SERVER = build_envoy_extension_config(
    TLS_SOCKET,
    DownstreamTlsContext(
        common_tls_context={"tls_params": _HANDSHAKE, "tls_certificate_sds_secret_configs": [_IDENTITY]},
        disable_stateless_session_resumption=True,
        disable_stateful_session_resumption=True,
    ),
)
"""The transport socket of that listener."""


@dataclass(frozen=True, order=True)
class TunnelGrant:
    """The permission to exchange the traffic of `app`, globally `app_id`, with the gateway that has `key_hash`."""

    app: str
    app_id: str
    key_hash: str

    @property
    def runtime_key(self) -> str:
        """The Envoy runtime value that closes the grant's open connections when it is set to `DENIED`."""
        return f"gateway.tunnels.{sha256(f'{self.key_hash}/{self.app}/{self.app_id}'.encode()).hexdigest()[:32]}"


PROBE_GRANT = TunnelGrant(TUNNEL_APP, "", "0" * 64)
"""A grant that no key matches. With its server name, anyone can see which key answers at an address."""


def derive_key_label(key_hash: str) -> str:
    """Return the DNS label of a key. It is not a prefix of the hash, which a member could repeat in one it claims."""
    return sha256(key_hash.encode()).hexdigest()[:LABEL_LENGTH]


def gateway_domain(key_hash: str) -> str:
    """Return the suffix of all server names of a gateway, by which a relay selects it."""
    return f"{derive_key_label(key_hash)}.tunnel.iarnet"


def server_name(app_id: str, *, client: str, server: str) -> str:
    """Return the TLS server name of an app's tunnel between two key hashes. It does not reveal the app."""
    return f"{sha256(f'{client}/{app_id}'.encode()).hexdigest()[:LABEL_LENGTH]}.{gateway_domain(server)}"


def endpoint_key(service: Service, endpoint: Endpoint) -> str:
    """Return the DNS label by which a gateway asks for a port of an endpoint. The receiver only looks it up."""
    key = f"{service.component}/{endpoint.address}/{service.port}/{service.transport}"
    return sha256(key.encode()).hexdigest()[:LABEL_LENGTH]


def build_filter_state(key: str, value: str) -> dict[str, Any]:
    """Build a network filter that sets a connection's well-known filter state `key` to the format string `value`."""
    entry = {"object_key": key, "format_string": {"text_format_source": {"inline_string": value}}}
    config = SetFilterState(on_new_connection=[entry])
    return build_envoy_extension_config("envoy.filters.network.set_filter_state", config)


def encode_key_hash(key_hash: str) -> str:
    """Convert a hexadecimal key hash to the Base64 form of Envoy's `verify_certificate_spki`."""
    return b64encode(bytes.fromhex(key_hash)).decode()


def build_pinned_tls(key_hash: str) -> dict[str, Any]:
    """Build a `CommonTlsContext` that presents this gateway's key and accepts only the given one."""
    return {
        "tls_params": {"tls_minimum_protocol_version": "TLSv1_3", "tls_maximum_protocol_version": "TLSv1_3"},
        "tls_certificate_sds_secret_configs": [_IDENTITY],
        "validation_context": {"verify_certificate_spki": [encode_key_hash(key_hash)]},
    }
