"""Hosts in network namespaces, with a NAT router and without any link to the machine's own network.

The namespaces have no names. They disappear with their last process, also after a killed test run.
"""

import ctypes
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import httpx

from tests.conftest import skip_missing
from tests.e2e import node_fork
from tests.e2e.command_line import CommandResult, run_cli
from tests.e2e.harness import NodeProcess, Process

_CLONE_NEWNET = 0x40000000
_OWN_NAMESPACE = "/proc/thread-self/ns/net"
_LIBC = ctypes.CDLL(None, use_errno=True)


@dataclass(frozen=True)
class Host:
    """A network namespace.

    Attributes:
        netns: The namespace's file, as for `nsenter --net=`.
        ip: The address of its interface `eth0`.
        public_ip: The source address that other hosts see: its own, or its NAT router's.
    """

    netns: str
    ip: str = ""
    public_ip: str = ""

    @contextmanager
    def enter(self) -> Iterator[None]:
        """Move the calling thread to this host. Sockets and processes that it creates stay there."""
        with _restore_namespace():
            _enter_namespace(self.netns)
            yield

    def run(self, *words: str) -> str:
        """Run a program on this host and return its output."""
        with self.enter():
            done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, f"{' '.join(words)}: {done.stderr}"
        return done.stdout

    def drop_packets_from(self, *others: "Host") -> None:
        """Silently drop what the other hosts send. The opposite direction is not affected."""
        for other in others:
            self.run("iptables", "--wait", "-A", "INPUT", "-s", other.public_ip, "-j", "DROP")

    def accept_all_packets(self) -> None:
        self.run("iptables", "--wait", "-F", "INPUT")


class Internet:
    """A bridge with the subnet 10.130.0.0/24."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._count = 0
        self._switch = Host(self._create_namespace())
        self._switch.run("ip", "link", "add", "br0", "up", "type", "bridge")

    def add_host(self) -> Host:
        """Add a host that every other host can reach."""
        self._count += 1
        ip = f"10.130.0.{self._count}"
        host = Host(self._create_namespace(), ip, ip)
        _connect(host, self._switch, f"host{self._count}", "master", "br0")
        return host

    def add_host_behind_nat(self) -> Host:
        """Add a router, and behind it a host that can only dial out."""
        router = self.add_host()
        gateway = f"10.131.{self._count}.1"
        host = Host(self._create_namespace(), f"10.131.{self._count}.2", router.ip)
        _connect(host, router, "lan")
        router.run("ip", "address", "add", f"{gateway}/24", "dev", "lan")
        host.run("ip", "route", "add", "default", "via", gateway)
        router.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
        router.run("iptables", "--wait", "-t", "nat", "-A", "POSTROUTING", "-o", "eth0", "-j", "MASQUERADE")
        unsolicited = ("-i", "eth0", "-m", "conntrack", "!", "--ctstate", "ESTABLISHED,RELATED")
        for chain in ("FORWARD", "INPUT"):
            router.run("iptables", "--wait", "-A", chain, *unsolicited, "-j", "DROP")
        return host

    def _create_namespace(self) -> str:
        with _restore_namespace():
            if _LIBC.unshare(_CLONE_NEWNET):
                skip_missing("permission to create network namespaces (root)")
            descriptor = os.open(_OWN_NAMESPACE, os.O_RDONLY)
        self._stack.callback(os.close, descriptor)
        return f"/proc/{os.getpid()}/fd/{descriptor}"


@contextmanager
def create_internet() -> Iterator[Internet]:
    """Yield an empty network. Skips without root, iproute2 and iptables, except in CI."""
    if not all(map(shutil.which, ("ip", "iptables", "sysctl"))):
        skip_missing("iproute2, iptables or procps")
    with ExitStack() as stack:
        yield Internet(stack)


@dataclass
class HostedNode(NodeProcess):
    """A node whose process, command line and API requests run on `host`."""

    host: Host = field(kw_only=True)

    def launch(self) -> Process:
        run = partial(_run_node, self.host.netns, self.command)
        return node_fork.fork(run, {"IARNET_RESPAWN": "false"} | self.environment, self.directory, self.log)

    @property
    def is_responding(self) -> bool:
        with self.host.enter():
            return super().is_responding

    def cli(self, *words: str, timeout_s: float = 300.0) -> CommandResult:
        return run_cli(words, self.environment, self.directory, timeout_s, self.host.netns)

    def api(self, method: str, path: str, body: Any = None) -> httpx.Response:
        with self.host.enter():
            return super().api(method, path, body)


def _connect(host: Host, other: Host, interface: str, *options: str) -> None:
    """Join the host's `eth0` to a new interface of `other`."""
    other.run("ip", "link", "add", interface, "up", *options, "type", "veth", "peer", "eth0", "netns", host.netns)
    host.run("ip", "address", "add", f"{host.ip}/24", "dev", "eth0")
    for name in ("lo", "eth0"):
        host.run("ip", "link", "set", name, "up")


def _run_node(netns: str, command: str) -> None:
    _enter_namespace(netns)
    node_fork.run_command(command)


@contextmanager
def _restore_namespace() -> Iterator[None]:
    with open(_OWN_NAMESPACE, "rb") as original:
        try:
            yield
        finally:
            if os.fstat(original.fileno()).st_ino != os.stat(_OWN_NAMESPACE).st_ino:
                _enter_namespace(f"/proc/self/fd/{original.fileno()}")


def _enter_namespace(path: str) -> None:
    with open(path, "rb") as namespace:
        if _LIBC.setns(namespace.fileno(), _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter the network namespace {path}")
