"""The egress rules of NetworkPolicies that keep pods from metadata addresses and private networks. No I/O."""

from collections.abc import Iterable, Sequence
from ipaddress import ip_network

from iarnet.models.egress import EgressSettings
from iarnet.providers.egress_rules import DNS_PORT
from iarnet.providers.kubernetes.kinds import Object
from iarnet.runtime.ssrf_guard import METADATA_NETWORKS, PRIVATE_NETWORKS, IpAddress, IpNetwork


def build_default_egress(settings: EgressSettings) -> list[Object]:
    """Build the rules that allow all but metadata addresses, or none if no policy is needed."""
    if not settings.block_metadata:
        return []
    # Some network plugins never match a pod by its address.
    return [*_allow_all_except(METADATA_NETWORKS, settings.allowed_metadata), {"to": [{"namespaceSelector": {}}]}]


def build_preview_egress(settings: EgressSettings, servers: Iterable[tuple[IpAddress, int]]) -> list[Object]:
    """Build the rules that allow public addresses, and the TCP ports of these bound servers."""
    opened = [_build_block(ip_network(each), METADATA_NETWORKS) for each in settings.preview_networks]
    return [
        *_allow_all_except((*PRIVATE_NETWORKS, *METADATA_NETWORKS), ()),
        *([{"to": opened}] if opened else []),
        *(
            {"to": [_build_block(ip_network(ip))], "ports": [{"port": port, "protocol": "TCP"}]}
            for ip, port in servers
        ),
    ]


def _allow_all_except(blocked: Sequence[IpNetwork], allowed: Sequence[str]) -> list[Object]:
    blocks = [_build_block(ip_network(each), blocked) for each in ("0.0.0.0/0", "::/0")]
    dns = [{"port": DNS_PORT, "protocol": protocol} for protocol in ("TCP", "UDP")]
    return [{"to": [*blocks, *(_build_block(ip_network(each)) for each in allowed)]}, {"ports": dns}]


def _build_block(network: IpNetwork, blocked: Sequence[IpNetwork] = ()) -> Object:
    inside = [str(each) for each in blocked if each.network_address in network and each.prefixlen > network.prefixlen]
    return {"ipBlock": {"cidr": str(network)} | ({"except": inside} if inside else {})}
