"""Hosts in network namespaces, with a NAT router. They have no link to the machine unless one is requested.

The namespaces have no names. They disappear with their last process, also after a killed run.
"""

import asyncio
import ctypes
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass

_CLONE_NEWNET = 0x40000000
_OWN_NAMESPACE = "/proc/thread-self/ns/net"
_LIBC = ctypes.CDLL(None, use_errno=True)
_KILL_TIMEOUT_S = 60


class ClusterError(Exception):
    """A host, an engine or a node could not be set up or removed."""


@dataclass(frozen=True)
class Host:
    """A network namespace.

    Attributes:
        netns: The namespace's file, as for `nsenter --net=`.
        ip: The address of its interface `eth0`.
        public_ip: The source address that other hosts see: its own, or its NAT router's.
        uplink: The switch or router at the other end of `eth0`, and the name of its interface.
    """

    netns: str
    ip: str = ""
    public_ip: str = ""
    uplink: "tuple[Host, str] | None" = None

    @contextmanager
    def enter(self) -> Iterator[None]:
        """Move the calling thread to this host. Sockets and processes that it creates stay there."""
        with _restore_namespace():
            enter_namespace(self.netns)
            yield

    def run(self, *words: str) -> str:
        """Run a program on this host and return its output. Raises `ClusterError` if it fails."""
        with self.enter():
            return run_program(*words)

    def drop_packets_from(self, *others: "Host") -> None:
        """Silently drop what the other hosts send. The opposite direction is not affected."""
        for other in others:
            self.run("iptables", "--wait", "-A", "INPUT", "-s", other.public_ip, "-j", "DROP")

    def accept_all_packets(self) -> None:
        """Undo `drop_packets_from`."""
        self.run("iptables", "--wait", "-F", "INPUT")

    def power_off(self) -> None:
        """Kill every process on this host. It is disconnected first, so other hosts see only silence."""
        self._set_uplink("down")
        self.kill_processes()

    def power_on(self) -> None:
        """Connect the host again, without starting anything."""
        self._set_uplink("up")

    def kill_processes(self) -> None:
        """Kill the processes in this namespace, except the caller, and wait until they are gone."""
        deadline = time.monotonic() + _KILL_TIMEOUT_S
        while pids := self.list_processes():
            if time.monotonic() > deadline:
                raise ClusterError(f"The processes {pids} still run {_KILL_TIMEOUT_S} s after SIGKILL.")
            # Stop all first, so that none reacts to the end of another.
            for number in (signal.SIGSTOP, signal.SIGKILL):
                for pid in pids:
                    with suppress(ProcessLookupError):
                        os.kill(pid, number)
            time.sleep(0.02)

    def list_processes(self) -> list[int]:
        """Return the IDs of the processes in this namespace, except the caller's."""
        namespace = os.stat(self.netns)
        found = []
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with suppress(OSError):
                if pid != os.getpid() and os.path.samestat(os.stat(f"/proc/{pid}/ns/net"), namespace):
                    found.append(pid)
        return found

    def _set_uplink(self, state: str) -> None:
        assert self.uplink
        device, interface = self.uplink
        device.run("ip", "link", "set", interface, state)


class Internet:
    """A bridge with the subnet 10.130.0.0/24. Raises `PermissionError` without root."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._subnet = "10.130.0"
        self._count = 0
        self._switch = Host(create_namespace(stack))
        self._switch.run("ip", "link", "add", "br0", "up", "type", "bridge")

    def connect_machine(self) -> str:
        """Link the machine to the bridge, before any host is added, and return the machine's address.

        The bridge gets a subnet of 10.132.0.0/16 that the machine does not use. The link disappears with the bridge.
        """
        assert not self._count
        for index in range(256):
            subnet, interface = f"10.132.{index}", f"iarnet-link{index}"
            if run_program("ip", "route", "show", "root", f"{subnet}.0/24"):
                continue
            # The name of the interface reserves the subnet against other processes.
            peer = ("peer", "machine", "netns", self._switch.netns)
            try:
                run_program("ip", "link", "add", interface, "up", "type", "veth", *peer)
            except ClusterError as error:
                if "File exists" in str(error):
                    continue
                raise
            self._switch.run("ip", "link", "set", "machine", "up", "master", "br0")
            run_program("ip", "address", "add", f"{subnet}.1/24", "dev", interface)
            self._subnet, self._count = subnet, 1
            return f"{subnet}.1"
        raise ClusterError("Every subnet of 10.132.0.0/16 is in use on this machine.")

    def add_host(self) -> Host:
        """Add a host that every other host can reach."""
        self._count += 1
        ip = f"{self._subnet}.{self._count}"
        host = Host(create_namespace(self._stack), ip, ip, (self._switch, f"host{self._count}"))
        _connect(host, "master", "br0")
        return host

    def add_host_behind_nat(self) -> Host:
        """Add a router, and behind it a host that can only dial out."""
        router = self.add_host()
        gateway = f"10.131.{self._count}.1"
        host = Host(create_namespace(self._stack), f"10.131.{self._count}.2", router.ip, (router, "lan"))
        _connect(host)
        router.run("ip", "address", "add", f"{gateway}/24", "dev", "lan")
        host.run("ip", "route", "add", "default", "via", gateway)
        router.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
        router.run("iptables", "--wait", "-t", "nat", "-A", "POSTROUTING", "-o", "eth0", "-j", "MASQUERADE")
        unsolicited = ("-i", "eth0", "-m", "conntrack", "!", "--ctstate", "ESTABLISHED,RELATED")
        for chain in ("FORWARD", "INPUT"):
            router.run("iptables", "--wait", "-A", chain, *unsolicited, "-j", "DROP")
        return host


def create_namespace(stack: ExitStack) -> str:
    """Create a network namespace that lives as long as `stack`, and return its file."""
    with _restore_namespace():
        if _LIBC.unshare(_CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "cannot create a network namespace")
        descriptor = os.open(_OWN_NAMESPACE, os.O_RDONLY)
    stack.callback(os.close, descriptor)
    return f"/proc/{os.getpid()}/fd/{descriptor}"


def enter_namespace(path: str) -> None:
    """Move the calling thread to a network namespace."""
    with open(path, "rb") as namespace:
        if _LIBC.setns(namespace.fileno(), _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter the network namespace {path}")


def run_program(*words: str, timeout_s: float = 120) -> str:
    """Run a program and return its output. Raises `ClusterError` if it fails."""
    done = subprocess.run(words, capture_output=True, text=True, timeout=timeout_s, check=False)
    if done.returncode:
        raise ClusterError(f"{' '.join(words)}: {done.stderr.strip()}")
    return done.stdout


def _connect(host: Host, *options: str) -> None:
    """Join the host's `eth0` to a new interface of its uplink."""
    assert host.uplink
    device, interface = host.uplink
    device.run("ip", "link", "add", interface, "up", *options, "type", "veth", "peer", "eth0", "netns", host.netns)
    host.run("ip", "address", "add", f"{host.ip}/24", "dev", "eth0")
    for name in ("lo", "eth0"):
        host.run("ip", "link", "set", name, "up")


@contextmanager
def _restore_namespace() -> Iterator[None]:
    with open(_OWN_NAMESPACE, "rb") as original:
        try:
            yield
        finally:
            if os.fstat(original.fileno()).st_ino != os.stat(_OWN_NAMESPACE).st_ino:
                enter_namespace(f"/proc/self/fd/{original.fileno()}")
                # A thread that the event loop started meanwhile would run later calls in the other namespace.
                with suppress(RuntimeError):
                    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(thread_name_prefix="asyncio"))
