"""The filter that keeps a process or a virtual machine from metadata addresses (decision 0269).

Both use the machine's network, so the filter is an eBPF program on their own cgroup, and ends with that. See bpf(2),
and RFC 9669 for the instructions.
"""

import ctypes
import errno
import os
import platform
import struct
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path

from iarnet.providers.egress_rules import PacketRule, WordMatch

_SYSTEM_CALLS = {"x86_64": 321, "aarch64": 280, "riscv64": 280}
_PROG_LOAD, _PROG_ATTACH = 5, 8
_PROG_TYPE_CGROUP_SKB, _CGROUP_INET_EGRESS, _ALLOW_MULTI = 8, 1, 2
_SKB_LOAD_BYTES = 26
_ATTEMPTS = 5

_COPY, _SET, _ADD, _AND_32, _XOR_32, _FROM_BIG_ENDIAN = 0xBF, 0xB7, 0x07, 0x54, 0xA4, 0xDC
_LOAD_WORD, _JUMP_IF_NOT_EQUAL, _CALL, _EXIT = 0x61, 0x55, 0x85, 0x95
_RESULT, _PACKET, _STACK = 0, 6, 10
_INSTRUCTION = struct.Struct("<BBhI")


def attach_cgroup_filter(cgroup: Path, rules: Iterable[PacketRule]) -> None:
    """Apply rules to all that the members of a cgroup of version 2 send. Raises `OSError`."""
    with ExitStack() as stack:
        stack.callback(os.close, program := _load_program(rules))
        stack.callback(os.close, directory := os.open(cgroup, os.O_RDONLY | os.O_DIRECTORY))
        _call_bpf(_PROG_ATTACH, struct.pack("=4I", directory, program, _CGROUP_INET_EGRESS, _ALLOW_MULTI))


def can_filter_cgroups() -> bool:
    """Return whether the kernel accepts such a program from this process. That usually needs root."""
    try:
        os.close(_load_program(()))
    except OSError:
        return False
    return True


def _load_program(rules: Iterable[PacketRule]) -> int:
    code = _encode(_COPY, _PACKET, source=1) + b"".join(map(_compile_rule, (*rules, PacketRule(True, ()))))
    buffers = ctypes.create_string_buffer(code), ctypes.create_string_buffer(b"")  # the second names a license
    count = len(code) // _INSTRUCTION.size
    return _call_bpf(_PROG_LOAD, struct.pack("=IIQQ", _PROG_TYPE_CGROUP_SKB, count, *map(ctypes.addressof, buffers)))


def _compile_rule(rule: PacketRule) -> bytes:
    code = _encode(_SET, _RESULT, int(rule.accepts)) + _encode(_EXIT, 0)
    for match in reversed(rule.matches):
        code = _compare(match) + _encode(_JUMP_IF_NOT_EQUAL, _RESULT, offset=len(code) // _INSTRUCTION.size) + code
    return code


def _compare(match: WordMatch) -> bytes:
    """Return instructions whose result is 0 if the packet passes the test. A word beyond its end reads as 0."""
    return b"".join(
        (
            _encode(_COPY, 1, source=_PACKET),
            _encode(_SET, 2, match.offset),
            _encode(_COPY, 3, source=_STACK),
            _encode(_ADD, 3, -4),
            _encode(_SET, 4, 4),
            _encode(_CALL, 0, _SKB_LOAD_BYTES),
            _encode(_LOAD_WORD, _RESULT, source=_STACK, offset=-4),
            _encode(_FROM_BIG_ENDIAN, _RESULT, 32),
            _encode(_AND_32, _RESULT, match.mask),
            _encode(_XOR_32, _RESULT, match.value),
        )
    )


def _encode(code: int, target: int, value: int = 0, *, source: int = 0, offset: int = 0) -> bytes:
    return _INSTRUCTION.pack(code, source << 4 | target, offset, value & 0xFFFFFFFF)


def _call_bpf(command: int, attributes: bytes) -> int:
    number = _SYSTEM_CALLS.get(platform.machine())
    if number is None or ctypes.sizeof(ctypes.c_void_p) != 8:
        raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))
    library = ctypes.CDLL(None, use_errno=True)
    for _ in range(_ATTEMPTS):
        result: int = library.syscall(
            *map(ctypes.c_long, (number, command)), attributes, ctypes.c_long(len(attributes))
        )
        if result >= 0:
            return result
        if ctypes.get_errno() != errno.EAGAIN:  # a signal has interrupted the verifier
            break
    raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
