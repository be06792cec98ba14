"""Method names, connection options and client channels of the peer service."""

import grpc

from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.network.addresses import resolve_peer_address
from iarnet.network.base import MAX_MESSAGE_BYTES, MAX_PAYLOAD_BYTES, PEER_SERVER_NAME, TlsIdentity
from iarnet.network.membership.certificates import format_server_name
from iarnet.network.transport.status import sanitize_text

PEER_SERVICE = "iarnet.peer.v1.PeerService"
PEER_SERVICE_NAMES = (PEER_SERVICE, "peer.PeerService", "PeerService")
"""The specification gives no package name, so clients that were compiled from it use one of the last two."""

COMPRESSION_THRESHOLD_BYTES = 1024
"""Smaller messages consist mostly of signatures and keys, which do not compress."""

USER_AGENT = "iarnet"

_KEEPALIVE_INTERVAL_MS = 20_000
_CALL_KEEPALIVE_INTERVAL_MS = 2_000
_KEEPALIVE_TIMEOUT_MS = 10_000

CONNECTION_OPTIONS = (
    # The margin is for the frame around a message. gRPC also applies the limit while it decompresses.
    ("grpc.max_receive_message_length", MAX_MESSAGE_BYTES + 1024),
    # Keepalives close half-open connections and keep a NAT's mapping alive.
    ("grpc.keepalive_time_ms", _KEEPALIVE_INTERVAL_MS),
    ("grpc.keepalive_timeout_ms", _KEEPALIVE_TIMEOUT_MS),
    ("grpc.http2.ping_timeout_ms", _KEEPALIVE_TIMEOUT_MS),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.http2.min_ping_interval_without_data_ms", _CALL_KEEPALIVE_INTERVAL_MS // 2),
    # Bandwidth probing adds a ping to almost every small message, and lets a sender fill ever larger windows.
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 4 * MAX_MESSAGE_BYTES),
)
"""Options of both ends of a connection."""

_CLIENT_OPTIONS = (
    *CONNECTION_OPTIONS,
    ("grpc.enable_http_proxy", 0),
    ("grpc.primary_user_agent", USER_AGENT),
    # In the global pool, a new channel would inherit the reconnection backoff of an earlier one.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_retries", 0),
)


async def open_channel(
    address: str, identity: TlsIdentity | None, *, allow_loopback: bool = True
) -> grpc.aio.Channel:
    """Validate and resolve `host:port`, and return a channel to it: mTLS with an identity, otherwise plaintext.

    The channel connects at its first call. Every call needs a timeout.

    Raises:
        InvalidInput: The address is not allowed for a peer.
        NodeUnreachable: The host name cannot be resolved.
    """
    target = _format_target(await resolve_peer_address(address, allow_loopback=allow_loopback))
    if identity is None:
        # No timeout: calls and handshakes use `gossip.timeout_s`.
        return grpc.aio.insecure_channel(target, (*_CLIENT_OPTIONS, ("grpc.default_authority", address)))
    credentials = grpc.ssl_channel_credentials(identity.authority, identity.key, identity.certificate)
    options = (*_CLIENT_OPTIONS, ("grpc.ssl_target_name_override", PEER_SERVER_NAME))
    return grpc.aio.secure_channel(target, credentials, options)


async def open_member_channel(
    address: str, identity: TlsIdentity, node_id: str, *, silence_timeout_s: float
) -> grpc.aio.Channel:
    """Return a channel for calls, on which TLS succeeds only with the member `node_id`. Raises like `open_channel`.

    While a call is open, the connection is closed if a keepalive gets no answer within `silence_timeout_s`.
    """
    target = _format_target(await resolve_peer_address(address))
    credentials = grpc.ssl_channel_credentials(identity.authority, identity.key, identity.certificate)
    options = dict(_CLIENT_OPTIONS) | {
        "grpc.ssl_target_name_override": format_server_name(node_id),
        "grpc.max_receive_message_length": MAX_PAYLOAD_BYTES + 1024,
        "grpc.keepalive_time_ms": _CALL_KEEPALIVE_INTERVAL_MS,
        "grpc.keepalive_timeout_ms": int(1000 * silence_timeout_s),
        "grpc.http2.ping_timeout_ms": int(1000 * silence_timeout_s),
    }
    return grpc.aio.secure_channel(target, credentials, tuple(options.items()))


def choose_compression(size_bytes: int) -> grpc.Compression:
    """Return the compression for a unary message of this size."""
    return grpc.Compression.Gzip if size_bytes >= COMPRESSION_THRESHOLD_BYTES else grpc.Compression.NoCompression


def create_unreachable_error(address: str, reason: str) -> IarnetError:
    """Return the error for an address at which no node answers."""
    # gRPC prefixes the cause with a chain of general statements.
    cause = sanitize_text(reason.rpartition(": ")[2]).rstrip(".")
    hint = (
        "Check that the node is running, that this is its `peer_listen_addr`, and that no firewall blocks the port."
    )
    return NodeUnreachable(f"Cannot reach a node at {address}: {cause}.", where=address, hint=hint)


def _format_target(addresses: list[str]) -> str:
    """Format IP addresses as one gRPC target, which has a single address family (doc/naming.md in gRPC)."""
    if not any(address.startswith("[") for address in addresses):
        return f"ipv4:{','.join(addresses)}"
    mapped = (each if each.startswith("[") else f"[::ffff:{each.replace(':', ']:')}" for each in addresses)
    return f"ipv6:{','.join(mapped)}"
