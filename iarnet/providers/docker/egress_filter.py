"""The packet filters of a bridge: for an application's policy (decision 0170), and for metadata addresses (0269).

They see what containers send through the bridge to the host or beyond, but not what they send to each other. Each is
a classic BPF program over Ethernet frames: https://docs.kernel.org/networking/filter.html.
"""

import re
import socket
import struct
from collections.abc import Iterable, Iterator
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from iarnet.models.egress import EgressSettings
from iarnet.models.firewall import EgressPolicy
from iarnet.models.traffic import AppNetwork
from iarnet.providers.docker.netlink import NetlinkChange, NetlinkClient
from iarnet.providers.docker.traffic_control import FilterSlot, build_ingress_filter, build_ingress_filter_removal
from iarnet.providers.egress_rules import PacketRule, list_dns_rules, list_metadata_rules, match_destination
from iarnet.runtime.ssrf_guard import METADATA_NETWORKS, PRIVATE_NETWORKS

_EPHEMERAL_PORTS_FILE = "/proc/sys/net/ipv4/ip_local_port_range"
_ROUTES_FILE = "/proc/net/fib_trie"
_LOCAL_ROUTE = re.compile(r"-- ([0-9.]+)\n(?: +/.*\n)*? +/32 host LOCAL")
_POLICY_SLOT = FilterSlot(1)
_WEB_PORTS = (80, 443)

_LOAD_WORD, _LOAD_HALF, _LOAD_BYTE = 0x20, 0x28, 0x30
_LOAD_PAYLOAD_HALF, _LOAD_PAYLOAD_BYTE, _LOAD_HEADER_LENGTH = 0x48, 0x50, 0xB1
_AND, _JUMP_IF_EQUAL, _JUMP_IF_AT_LEAST, _RETURN = 0x54, 0x15, 0x35, 0x06
_ACCEPT, _DROP = 0xFFFFFFFF, 2
"""`TC_ACT_UNSPEC` and `TC_ACT_SHOT`. An accepted packet goes on to the bridge's next filter."""
_ETHERNET_BYTES = 14
_ARP, _IPV4, _IPV6 = 0x0806, 0x0800, 0x86DD
_SYN, _ACK = 0x02, 0x10
_PROTOCOLS = {"tcp": socket.IPPROTO_TCP, "udp": socket.IPPROTO_UDP}


def _encode(code: int, operand: int, if_true: int = 0, if_false: int = 0) -> bytes:
    return struct.pack("=HBBI", code, if_true, if_false, operand)


_Field = tuple[bytes, ...]
"""The instructions that load a field of the packet."""

_SOURCE_MAC_HIGH, _SOURCE_MAC_LOW = (_encode(_LOAD_HALF, 6),), (_encode(_LOAD_WORD, 8),)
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
        await netlink.apply_on_host(helper, change._replace(requests=build_ingress_filter_removal(_POLICY_SLOT)))
        return
    lowest_port = 0
    if policy.udp_ports:
        ports = await netlink.apply_on_host(helper, change._replace(result_file=_EPHEMERAL_PORTS_FILE))
        lowest_port = int(ports.split()[0])
    host_addresses = []
    if policy.allows_public:
        routes = await netlink.apply_on_host(helper, change._replace(result_file=_ROUTES_FILE))
        host_addresses = sorted({IPv4Network(each) for each in _LOCAL_ROUTE.findall(routes)})
    program = b"".join(_generate_rules(network, policy, lowest_port, host_addresses))
    await netlink.apply_on_host(helper, change._replace(requests=build_ingress_filter(_POLICY_SLOT, program)))


def build_metadata_program(settings: EgressSettings, exempt_macs: Iterable[str] = ()) -> bytes:
    """Return the program that drops packets to metadata addresses, unless they come from one of `exempt_macs`."""
    rules = [
        _build_rule(_ACCEPT, _Condition(_SOURCE_MAC_HIGH, mac >> 32), _Condition(_SOURCE_MAC_LOW, mac & 0xFFFFFFFF))
        for mac in (int(each.replace(":", ""), 16) for each in exempt_macs)
    ]
    rules.append(_build_rule(_ACCEPT, _Condition(_ETHER_TYPE, _ARP)))
    # Nested VLAN tags would hide an IP header.
    rules.append(_build_rule(_DROP, *(_Condition(_ETHER_TYPE, each, is_negated=True) for each in (_IPV4, _IPV6))))
    return b"".join((*rules, *map(_compile_rule, list_metadata_rules(settings)), _build_rule(_ACCEPT)))


def _generate_rules(
    network: AppNetwork, policy: EgressPolicy, lowest_ephemeral_port: int, host_addresses: Iterable[IPv4Network]
) -> Iterator[bytes]:
    """Yield the program that accepts only ARP, responses to the host, and what the policy allows.

    It keeps no state. A TCP response is any segment that does not open a connection. A UDP response goes from one of
    the policy's ports to an ephemeral port.
    """
    subnet = IPv4Network(network.subnet)
    destination_subnet = (*_DESTINATION, _encode(_AND, int(subnet.netmask)))
    to_host = _Condition(_DESTINATION, int(IPv4Address(network.addresses[0])))
    is_tcp, is_udp = _Condition(_PROTOCOL, _PROTOCOLS["tcp"]), _Condition(_PROTOCOL, _PROTOCOLS["udp"])

    yield _build_rule(_ACCEPT, _Condition(_ETHER_TYPE, _ARP))
    yield _build_rule(_DROP, _Condition(_ETHER_TYPE, _IPV4, is_negated=True))
    if not policy.allows_public:
        yield _build_rule(_DROP, _Condition(destination_subnet, int(subnet.network_address), is_negated=True))
    # Such a fragment would hide the flags of TCP (RFC 1858).
    yield _build_rule(_DROP, _Condition(_FRAGMENT_OFFSET, 1))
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
    if policy.allows_public:
        yield from _generate_public_rules(subnet, policy, host_addresses)
    yield _build_rule(_ACCEPT if policy.allows_public else _DROP)


def _generate_public_rules(
    subnet: IPv4Network, policy: EgressPolicy, host_addresses: Iterable[IPv4Network]
) -> Iterator[bytes]:
    """Yield the rules that drop what is not public. The host's own public addresses offer only its websites."""
    is_tcp = _Condition(_PROTOCOL, _PROTOCOLS["tcp"])
    private = [each for each in (subnet, *PRIVATE_NETWORKS, *METADATA_NETWORKS) if each.version == 4]
    # The clients of a port that the engine publishes keep their addresses.
    yield _build_rule(_ACCEPT, is_tcp, _Condition(_HANDSHAKE_FLAGS, _SYN, is_negated=True))
    yield from map(_compile_rule, list_dns_rules())
    yield from (_compile_rule(PacketRule(True, match_destination(each))) for each in policy.networks)
    yield from (_compile_rule(PacketRule(False, match_destination(each))) for each in private)
    yield from (_build_rule(_ACCEPT, is_tcp, _Condition(_DESTINATION_PORT, port)) for port in _WEB_PORTS)
    for each in host_addresses:
        if not any(each.network_address in network for network in private):
            yield _build_rule(_DROP, _Condition(_DESTINATION, int(each.network_address)))


def _compile_rule(rule: PacketRule) -> bytes:
    conditions = (
        _Condition((_encode(_LOAD_WORD, _ETHERNET_BYTES + each.offset), _encode(_AND, each.mask)), each.value)
        for each in rule.matches
    )
    return _build_rule(_ACCEPT if rule.accepts else _DROP, *conditions)


def _build_rule(verdict: int, *conditions: _Condition) -> bytes:
    """Return instructions that end with `verdict` if all conditions hold, and otherwise go on to the next rule."""
    instructions = [_encode(_RETURN, verdict)]
    for condition in reversed(conditions):
        skip = len(instructions)
        offsets = (skip, 0) if condition.is_negated else (0, skip)
        instructions[:0] = [*condition.field, _encode(condition.jump, condition.value, *offsets)]
    return b"".join(instructions)
