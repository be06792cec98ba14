"""Nodes that run as an ordinary user, or that may not create namespaces. Starting them requires root."""

import ctypes
import errno
import os
import platform
import struct
import sys
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from tests.support.node import node_fork
from tests.support.node.harness import NodeProcess, Process

_PR_SET_DUMPABLE, _PR_SET_SECCOMP, _SECCOMP_MODE_FILTER = 4, 22, 2
_CLONE_NEWNS, _MS_BIND, _MS_REC, _MS_SLAVE = 0x20000, 0x1000, 0x4000, 0x80000
_SYS_UNSHARE = {"x86_64": 272, "aarch64": 97}


@dataclass
class RestrictedNode(NodeProcess):
    """A node of the user `uid`, who can use the Docker engine. The parents of its directory must be public."""

    uid: int = 0
    may_unshare: bool = True

    def launch(self) -> Process:
        os.chown(self.directory, self.uid, self.uid)
        self.extra |= {"HOME": str(self.directory), "USER": "test"}
        docker_gid = os.stat(self.docker_url.removeprefix("unix://")).st_gid
        self.run = partial(_run_node, self.uid, docker_gid, self.may_unshare)
        return super().launch()


def _run_node(uid: int, docker_gid: int, may_unshare: bool) -> None:
    _expose_installation()
    if not may_unshare:
        _forbid_unshare()
    os.setgroups([docker_gid])
    os.setgid(uid)
    os.setuid(uid)
    # Changing the user resets both.
    ctypes.CDLL(None).prctl(_PR_SET_DUMPABLE, 1)
    node_fork.exit_with_parent()
    node_fork.run_command("up")


def _expose_installation() -> None:
    """Let every user of this process tree reach the code, even below a private directory such as /root."""
    libc = ctypes.CDLL(None)
    paths = {
        each for path in (__file__, sys.executable, f"{sys.prefix}/lib") for each in Path(path).resolve().parents
    }
    for closed in sorted(each for each in paths if not each.stat().st_mode & 1):
        assert libc.unshare(_CLONE_NEWNS) == libc.mount(None, b"/", None, _MS_REC | _MS_SLAVE, None) == 0
        original = Path(f"/proc/self/fd/{os.open(closed, os.O_RDONLY)}")
        assert libc.mount(b"tmpfs", bytes(closed), b"tmpfs", 0, b"mode=755") == 0
        for child in filter(Path.is_dir, original.iterdir()):
            (closed / child.name).mkdir()
            assert libc.mount(bytes(child), bytes(closed / child.name), None, _MS_BIND | _MS_REC, None) == 0


def _forbid_unshare() -> None:
    """Deny this process tree unshare(2) for a network; see seccomp(2). The sandbox of tasks still works."""
    instructions = (
        (0x20, 0, 0, 0),  # load the number of the call
        (0x15, 0, 3, _SYS_UNSHARE[platform.machine()]),  # allow any other
        (0x20, 0, 0, 16),  # load the flags
        (0x45, 0, 1, 0x4000_0000),  # allow it without CLONE_NEWNET
        (0x06, 0, 0, 0x0005_0000 | errno.EPERM),  # fail
        (0x06, 0, 0, 0x7FFF_0000),  # allow
    )
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    assert ctypes.CDLL(None).prctl(_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, program) == 0
