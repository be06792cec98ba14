#!/usr/bin/env python3
"""Launcher of the Chromium in `IARNET_TEST_CHROMIUM` that hides changes of network interfaces from it.

Chromium fails its pending requests with ERR_NETWORK_CHANGED, even on loopback, whenever an interface gains or loses
an address, as it does when any container starts. No option disables that. Without a routing socket (rtnetlink(7)),
Chromium assumes that it is always online, so a seccomp(2) filter denies it one.
"""

import ctypes
import errno
import os
import platform
import socket
import struct
import sys

_SOCKET_SYSCALLS = {"x86_64": 41, "aarch64": 198}
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _FAIL = 0x7FFF0000, 0x00050000
_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS, _SECCOMP_MODE_FILTER = 22, 38, 2


def deny_routing_sockets(syscall: int) -> None:
    """Make `socket(AF_NETLINK, …, NETLINK_ROUTE)` fail in this process and its children."""
    # The offsets in `struct seccomp_data` are those of the system call and of its first and third argument.
    instructions = (
        *((_LOAD, 0, 0, 0), (_JUMP_IF_EQUAL, 0, 5, syscall)),
        *((_LOAD, 0, 0, 16), (_JUMP_IF_EQUAL, 0, 3, socket.AF_NETLINK)),
        *((_LOAD, 0, 0, 32), (_JUMP_IF_EQUAL, 0, 1, socket.NETLINK_ROUTE)),
        (_RETURN, 0, 0, _FAIL | errno.EAFNOSUPPORT),
        (_RETURN, 0, 0, _ALLOW),
    )
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in instructions))
    program = ctypes.create_string_buffer(struct.pack("HP", len(instructions), ctypes.addressof(code)))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    prctl.argtypes = [ctypes.c_int, *[ctypes.c_ulong] * 4]
    for arguments in (
        (_PR_SET_NO_NEW_PRIVS, 1, 0),
        (_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, ctypes.addressof(program)),
    ):
        if prctl(*arguments, 0, 0):
            raise OSError(ctypes.get_errno(), "cannot install the seccomp filter")


if __name__ == "__main__":
    # For other users, the filter would disable the set-user-ID programs on which Chromium's sandbox may depend.
    if sys.platform == "linux" and os.geteuid() == 0 and platform.machine() in _SOCKET_SYSCALLS:
        deny_routing_sockets(_SOCKET_SYSCALLS[platform.machine()])
    chromium = os.environ["IARNET_TEST_CHROMIUM"]
    os.execv(chromium, [chromium, *sys.argv[1:]])
