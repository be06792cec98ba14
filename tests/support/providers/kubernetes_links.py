"""A network link between test hosts and the test cluster, which otherwise has no way out."""

import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tools.cluster.hosts import Host, run_program
from tools.setup.paths import exclusive_lock

_INTERFACE = "testhosts"
_SUBNET, _ROUTER = "10.130.0.0/24", "10.130.0.254"


@contextmanager
def link_hosts(cluster: KubernetesCluster, *hosts: Host) -> Iterator[None]:
    """Route between hosts of one `Internet` and the cluster's nodes and pods, through its first node.

    Every `Internet` has the same subnet, so tests take turns.
    """
    assert hosts[0].uplink
    switch, router = hosts[0].uplink[0], find_node(cluster.node_address)
    addresses = {node["status"]["addresses"][0]["address"] for node in cluster.get("nodes")["items"]}
    with ExitStack() as stack:
        with _suspend_timeout():
            stack.enter_context(exclusive_lock(f"link-{cluster.node_address}"))
        peer = ("peer", _INTERFACE, "netns", router.netns)
        switch.run("ip", "link", "add", "cluster", "up", "master", "br0", "type", "veth", *peer)
        stack.callback(switch.run, "ip", "link", "delete", "cluster")
        router.run("ip", "address", "add", f"{_ROUTER}/24", "dev", _INTERFACE)
        router.run("ip", "link", "set", _INTERFACE, "up")
        for node in map(find_node, addresses - {cluster.node_address}):
            if not node.run("ip", "route", "show", "default"):
                node.run("ip", "route", "replace", _SUBNET, "via", cluster.node_address)
                stack.callback(node.run, "ip", "route", "delete", _SUBNET)
        for host in hosts:
            host.run("ip", "route", "add", "default", "via", _ROUTER)
        yield


@contextmanager
def _suspend_timeout() -> Iterator[None]:
    """Stop the test's timer while it waits for another test, which has a timeout of its own."""
    remaining_s, _ = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, remaining_s)


def find_node(address: str) -> Host:
    """Return the network namespace of the kubelet that has an address."""
    for pid in run_program("pgrep", "--exact", "kubelet").split():
        with suppress(OSError):
            if f" {address}\n" in Path(f"/proc/{pid}/net/fib_trie").read_text():
                return Host(f"/proc/{pid}/ns/net")
    raise AssertionError(f"No kubelet on this machine has the address {address}.")
