"""The system call filter of process tasks, compiled by libseccomp. See seccomp_rule_add(3)."""

import ctypes
import errno
import os
from functools import cache

from iarnet.providers.host.supervisor import create_memory_file

_ALLOW, _ERRNO, _MASKED_EQUAL = 0x7FFF_0000, 0x0005_0000, 7
_CLONE_NEWUSER, _AF_VSOCK = 0x1000_0000, 40

# They fail with ENOSYS, on which programs fall back to older calls.
_UNAVAILABLE = (
    # A task inherits the node's keyrings, whatever its user and its namespaces.
    *("add_key", "request_key", "keyctl"),
    # These would bypass the checks of arguments below.
    *("clone3", "io_uring_setup"),
    # Common entry points of kernel exploits, which containers lack too.
    *("bpf", "userfaultfd"),
)
# The call, a mask for its first argument, and the value that is denied.
_DENIED = (
    # A new user namespace grants all capabilities within it.
    ("clone", _CLONE_NEWUSER, _CLONE_NEWUSER),
    ("unshare", _CLONE_NEWUSER, _CLONE_NEWUSER),
    # It reaches the machine and its hypervisor from any network namespace.
    ("socket", 0xFFFF_FFFF, _AF_VSOCK),
)


class _Comparison(ctypes.Structure):
    _fields_ = (("arg", ctypes.c_uint), ("op", ctypes.c_int), ("mask", ctypes.c_uint64), ("value", ctypes.c_uint64))


@cache
def compile_filter() -> bytes:
    """Return the filter as a BPF program. A call of another architecture, such as 32-bit x86, kills its caller.

    Raises:
        OSError: libseccomp is missing, or too old to know one of the calls.
    """
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(_ALLOW))

    def deny(name: str, error: int, *comparisons: _Comparison) -> None:
        number, count = library.seccomp_syscall_resolve_name(name.encode()), len(comparisons)
        array = (_Comparison * count)(*comparisons)
        _check_result(library.seccomp_rule_add_array(context, _ERRNO | error, number, count, array))

    try:
        for name in _UNAVAILABLE:
            deny(name, errno.ENOSYS)
        for name, mask, value in _DENIED:
            deny(name, errno.EPERM, _Comparison(0, _MASKED_EQUAL, mask, value))
        with open(create_memory_file("seccomp"), "rb", buffering=0) as file:
            _check_result(library.seccomp_export_bpf(context, file.fileno()))
            file.seek(0)
            return file.read()
    finally:
        library.seccomp_release(context)


def _check_result(result: int) -> None:
    if result < 0:
        raise OSError(-result, os.strerror(-result))
