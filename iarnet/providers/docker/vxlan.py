"""Requests to the kernel for one member's end of a gang's overlay (VXLAN, RFC 7348). No I/O.

Each member has a network identifier of its own, because a host can have only one interface with each. The others'
identifiers and addresses are static entries, and nothing is learned or flooded. The structures are those of Linux's
`if_link.h`, `if_addr.h` and `neighbour.h`.
"""

import hashlib
import socket
import struct
from ipaddress import IPv4Address, IPv4Network

from iarnet.models.gang import OVERLAY_INTERFACE, OVERLAY_PORT, GangNetwork
from iarnet.providers.docker.netlink import NetlinkRequest, build_attribute, build_request

OVERHEAD_BYTES = 50
"""The Ethernet, VXLAN, UDP and IPv4 headers around each packet."""

# Reserved for benchmarks (RFC 2544), so it hides no real host. Only the members see it, and all gangs can use it.
_SUBNET = IPv4Network("198.19.64.0/22")
# The kernel hands a packet for a local unicast address straight to the other interface, with the sender's route still
# attached, and another namespace then drops it. It does encapsulate one for the broadcast address of the loopback.
_THIS_MACHINE = IPv4Address("127.255.255.255")

_RTM_NEWLINK, _RTM_NEWADDR, _RTM_NEWNEIGH = 16, 20, 28
_IFLA_ADDRESS, _IFLA_IFNAME, _IFLA_MTU, _IFLA_LINKINFO, _IFLA_NET_NS_PID = 1, 3, 4, 18, 19
_IFLA_INFO_KIND, _IFLA_INFO_DATA = 1, 2
_IFLA_VXLAN_ID, _IFLA_VXLAN_LEARNING, _IFLA_VXLAN_PORT = 1, 7, 15
_IFA_ADDRESS, _IFA_LOCAL = 1, 2
_NDA_DST, _NDA_LLADDR, _NDA_VNI = 1, 2, 7
_IFF_UP, _AF_BRIDGE, _NUD_PERMANENT, _NTF_SELF = 1, 7, 0x80, 2


def list_member_addresses(network: GangNetwork) -> list[IPv4Address]:
    """Return each member's address in the overlay, by rank."""
    return [_SUBNET[rank + 1] for rank in range(len(network.hosts))]


def build_interface(network: GangNetwork, mtu: int) -> NetlinkRequest:
    """Return the request that creates the interface, split where the ID of a process in its namespace belongs.

    Its UDP socket stays in the namespace that sends the request.
    """
    identifier, mac = _derive_identity(network, network.rank)
    options = (
        build_attribute(_IFLA_VXLAN_ID, identifier)
        + build_attribute(_IFLA_VXLAN_LEARNING, b"\0")
        + build_attribute(_IFLA_VXLAN_PORT, struct.pack("!H", OVERLAY_PORT))
    )
    kind = build_attribute(_IFLA_INFO_KIND, b"vxlan\0") + build_attribute(_IFLA_INFO_DATA, options)
    attributes = (
        build_attribute(_IFLA_IFNAME, OVERLAY_INTERFACE.encode() + b"\0")
        + build_attribute(_IFLA_ADDRESS, mac)
        + build_attribute(_IFLA_MTU, struct.pack("=I", mtu))
        + build_attribute(_IFLA_LINKINFO, kind)
    )
    header = struct.pack("=8xII", _IFF_UP, _IFF_UP)
    return build_request(_RTM_NEWLINK, header + attributes + struct.pack("=HH", 8, _IFLA_NET_NS_PID))


def build_routes(network: GangNetwork) -> list[NetlinkRequest]:
    """Return the requests that tell the interface where the other members are, and then give it its address."""
    addresses, remote, requests = list_member_addresses(network), network.remote_endpoints, []
    for rank, (address, endpoint) in enumerate(zip(addresses, network.endpoints, strict=True)):
        if rank == network.rank:
            continue
        identifier, mac = _derive_identity(network, rank)
        machine = endpoint if endpoint in remote else _THIS_MACHINE
        requests.append(_build_neighbor(_AF_BRIDGE, _NTF_SELF, machine, mac, build_attribute(_NDA_VNI, identifier)))
        requests.append(_build_neighbor(socket.AF_INET, 0, address, mac))
    own = b"".join(build_attribute(kind, addresses[network.rank].packed) for kind in (_IFA_LOCAL, _IFA_ADDRESS))
    return [*requests, build_request(_RTM_NEWADDR, struct.pack("=BB2x", socket.AF_INET, _SUBNET.prefixlen), own)]


def _build_neighbor(family: int, flags: int, address: IPv4Address, mac: bytes, more: bytes = b"") -> NetlinkRequest:
    attributes = build_attribute(_NDA_DST, address.packed) + build_attribute(_NDA_LLADDR, mac) + more
    state = struct.pack("=HBx", _NUD_PERMANENT, flags)
    return build_request(_RTM_NEWNEIGH, struct.pack("=B3x", family), state + attributes)


def _derive_identity(network: GangNetwork, rank: int) -> tuple[bytes, bytes]:
    """Return a member's network identifier as an attribute's payload, and its locally administered MAC address."""
    digest = hashlib.sha256(f"{network.key} {rank}".encode()).digest()
    return struct.pack("=I", int.from_bytes(digest[:3]) or 1), b"\x02" + digest[3:8]
