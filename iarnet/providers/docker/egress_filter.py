"""The packet filter that denies an application's egress (decision 0170).

It sees what containers send through their bridge to the host or beyond, but not what they send to each other. It is
a classic BPF program over Ethernet frames: https://docs.kernel.org/networking/filter.html.
"""

import socket
import struct
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from iarnet.models.firewall import EgressPolicy
from iarnet.models.traffic import AppNetwork
from iarnet.providers.docker.netlink import NetlinkChange, NetlinkClient
from iarnet.providers.docker.traffic_control import build_ingress_filter, build_ingress_filter_removal

_EPHEMERAL_PORTS_FILE = "/proc/sys/net/ipv4/ip_local_port_range"

_LOAD_WORD, _LOAD_HALF, _LOAD_BYTE = 0x20, 0x28, 0x30
_LOAD_PAYLOAD_HALF, _LOAD_PAYLOAD_BYTE, _LOAD_HEADER_LENGTH = 0x48, 0x50, 0xB1
_AND, _JUMP_IF_EQUAL, _JUMP_IF_AT_LEAST, _RETURN = 0x54, 0x15, 0x35, 0x06
_ACCEPT, _DROP = 0, 2
_ETHERNET_BYTES = 14
_ARP, _IPV4 = 0x0806, 0x0800
_SYN, _ACK = 0x02, 0x10
_PROTOCOLS = {"tcp": socket.IPPROTO_TCP, "udp": socket.IPPROTO_UDP}


def _encode(code: int, operand: int, if_true: int = 0, if_false: int = 0) -> bytes:
    return struct.pack("=HBBI", code, if_true, if_false, operand)


_Field = tuple[bytes, ...]
"""The instructions that load a field of the packet."""

_ETHER_TYPE = (_encode(_LOAD_HALF, 12),)
_FRAGMENT_OFFSET = (_encode(_LOAD_HALF, _ETHERNET_BYTES + 6), _encode(_AND, 0x1FFF))
_PROTOCOL = (_encode(_LOAD_BYTE, _ETHERNET_BYTES + 9),)
_DESTINATION = (_encode(_LOAD_WORD, _ETHERNET_BYTES + 16),)
_SOURCE_PORT = (_encode(_LOAD_PAYLOAD_HALF, _ETHERNET_BYTES),)
_DESTINATION_PORT = (_encode(_LOAD_PAYLOAD_HALF, _ETHERNET_BYTES + 2),)
_HANDSHAKE_FLAGS = (_encode(_LOAD_PAYLOAD_BYTE, _ETHERNET_BYTES + 13), _encode(_AND, _SYN | _ACK))


class _Condition(NamedTuple):
    field: _Field
    value: int
    jump: int = _JUMP_IF_EQUAL
    is_negated: bool = False


async def apply_egress_filter(
    netlink: NetlinkClient, helper: str, network: AppNetwork, policy: EgressPolicy | None
) -> None:
    """Attach, replace or, without a policy, remove the filter of a network. Raises as `NetlinkClient` does."""
    change = NetlinkChange(f"change the egress filter of {network.bridge}", network.bridge)
    if policy is None:
        await netlink.apply_on_host(helper, change._replace(requests=build_ingress_filter_removal()))
        return
    lowest_port = 0
    if policy.udp_ports:
        ports = await netlink.apply_on_host(helper, change._replace(result_file=_EPHEMERAL_PORTS_FILE))
        lowest_port = int(ports.split()[0])
    program = build_egress_program(network, policy, lowest_port)
    await netlink.apply_on_host(helper, change._replace(requests=build_ingress_filter(program)))


def build_egress_program(network: AppNetwork, policy: EgressPolicy, lowest_ephemeral_port: int) -> bytes:
    """Return the program that accepts only ARP, responses to the host, and packets to the policy's destinations.

    It keeps no state. A TCP response is any segment that does not open a connection. A UDP response goes from one of
    the policy's ports to an ephemeral port.
    """
    return b"".join(_generate_rules(network, policy, lowest_ephemeral_port))


def _generate_rules(network: AppNetwork, policy: EgressPolicy, lowest_ephemeral_port: int) -> Iterator[bytes]:
    subnet = IPv4Network(network.subnet)
    destination_subnet = (*_DESTINATION, _encode(_AND, int(subnet.netmask)))
    to_host = _Condition(_DESTINATION, int(IPv4Address(network.addresses[0])))
    is_tcp, is_udp = _Condition(_PROTOCOL, _PROTOCOLS["tcp"]), _Condition(_PROTOCOL, _PROTOCOLS["udp"])

    yield _build_rule(_ACCEPT, _Condition(_ETHER_TYPE, _ARP))
    yield _build_rule(_DROP, _Condition(_ETHER_TYPE, _IPV4, is_negated=True))
    yield _build_rule(_DROP, _Condition(destination_subnet, int(subnet.network_address), is_negated=True))
    # Later fragments have no ports. They are useless unless the first one is accepted.
    yield _build_rule(_ACCEPT, _Condition(_FRAGMENT_OFFSET, 0, is_negated=True))
    yield _encode(_LOAD_HEADER_LENGTH, _ETHERNET_BYTES)
    yield _build_rule(_ACCEPT, is_tcp, to_host, _Condition(_HANDSHAKE_FLAGS, _SYN, is_negated=True))
    for port in policy.udp_ports:
        to_ephemeral_port = _Condition(_DESTINATION_PORT, lowest_ephemeral_port, _JUMP_IF_AT_LEAST)
        yield _build_rule(_ACCEPT, is_udp, to_host, _Condition(_SOURCE_PORT, port), to_ephemeral_port)
    for each in policy.destinations:
        yield _build_rule(
            _ACCEPT,
            _Condition(_PROTOCOL, _PROTOCOLS[each.transport]),
            _Condition(_DESTINATION, int(each.address)),
            _Condition(_DESTINATION_PORT, each.port),
        )
    yield _build_rule(_DROP)


def _build_rule(verdict: int, *conditions: _Condition) -> bytes:
    """Return instructions that end with `verdict` if all conditions hold, and otherwise go on to the next rule."""
    instructions = [_encode(_RETURN, verdict)]
    for condition in reversed(conditions):
        skip = len(instructions)
        offsets = (skip, 0) if condition.is_negated else (0, skip)
        instructions[:0] = [*condition.field, _encode(condition.jump, condition.value, *offsets)]
    return b"".join(instructions)
