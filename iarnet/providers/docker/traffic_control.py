"""Requests to the kernel's traffic control: what `tc` sends for a token bucket and for a packet filter. No I/O.

The structures are those of Linux's `rtnetlink.h`, `pkt_sched.h` and `pkt_cls.h`. See tc-tbf(8) and tc-bpf(8).
"""

import socket
import struct
from typing import NamedTuple

from iarnet.providers.docker.netlink import NetlinkRequest, build_attribute, build_request

_RTM_NEWQDISC, _RTM_NEWTFILTER, _RTM_DELTFILTER = 36, 44, 45
_TCA_KIND, _TCA_OPTIONS = 1, 2
_TCA_TBF_PARMS, _TCA_TBF_BURST = 1, 6
_TCA_BPF_OPS_LEN, _TCA_BPF_OPS, _TCA_BPF_FLAGS = 4, 5, 8
_BPF_DIRECT_ACTION = 1
_LINKLAYER_ETHERNET = 1
_ETH_P_ALL = 3
_ROOT, _INGRESS = 0xFFFFFFFF, 0xFFFFFFF1
_ROOT_HANDLE, _INGRESS_HANDLE = 0x10000, 0xFFFF0000
_INSTRUCTION_BYTES = 8
_RETURN_NO_VERDICT = struct.pack("=HBBi", 0x06, 0, 0, -1)

_BURST_S, _MIN_BURST_BYTES = 0.01, 16 * 1024
"""The bucket holds a timer tick of the slowest kernels, and at least a jumbo frame."""
_QUEUE_S, _MIN_QUEUE_BYTES = 0.05, 32 * 1024


class FilterSlot(NamedTuple):
    """The identity of one of an interface's filters. The lowest priority runs first."""

    priority: int
    handle: int = 1


def build_token_bucket(bits_per_s: int) -> list[NetlinkRequest]:
    """Return the equivalent of `tc qdisc replace dev INTERFACE root tbf rate RATE ...`."""
    rate = bits_per_s // 8
    burst = max(_MIN_BURST_BYTES, int(rate * _BURST_S))
    limit = burst + max(_MIN_QUEUE_BYTES, int(rate * _QUEUE_S))
    # The rate, an unused peak rate, the queue limit, and two sizes that TCA_TBF_BURST overrides.
    parameters = struct.pack("=xB6xI 12x I 8x", _LINKLAYER_ETHERNET, rate, limit)
    options = build_attribute(_TCA_TBF_PARMS, parameters) + build_attribute(_TCA_TBF_BURST, struct.pack("=I", burst))
    return [_build(_RTM_NEWQDISC, "tbf", handle=_ROOT_HANDLE, parent=_ROOT, options=options)]


def build_ingress_filter(slot: FilterSlot, program: bytes) -> list[NetlinkRequest]:
    """Return the requests that attach a classic BPF program to an interface, or replace it atomically."""
    options = (
        build_attribute(_TCA_BPF_OPS_LEN, struct.pack("=H", len(program) // _INSTRUCTION_BYTES))
        + build_attribute(_TCA_BPF_OPS, program)
        + build_attribute(_TCA_BPF_FLAGS, struct.pack("=I", _BPF_DIRECT_ACTION))
    )
    qdisc = _build(_RTM_NEWQDISC, "ingress", handle=_INGRESS_HANDLE, parent=_INGRESS)
    return [qdisc, _build_filter(_RTM_NEWTFILTER, slot, options)]


def build_ingress_filter_removal(slot: FilterSlot) -> list[NetlinkRequest]:
    """Return the requests that remove one filter. They replace it first, so that they cannot fail without one."""
    return [*build_ingress_filter(slot, _RETURN_NO_VERDICT), _build_filter(_RTM_DELTFILTER, slot)]


def _build_filter(operation: int, slot: FilterSlot, options: bytes = b"") -> NetlinkRequest:
    info = slot.priority << 16 | socket.htons(_ETH_P_ALL)
    return _build(operation, "bpf", handle=slot.handle, parent=_INGRESS_HANDLE, info=info, options=options)


def _build(
    operation: int, kind: str, *, handle: int, parent: int, info: int = 0, options: bytes = b""
) -> NetlinkRequest:
    after = struct.pack("=III", handle, parent, info) + build_attribute(_TCA_KIND, kind.encode() + b"\0")
    after += build_attribute(_TCA_OPTIONS, options) if options else b""
    return build_request(operation, bytes(4), after, creates=operation != _RTM_DELTFILTER)
