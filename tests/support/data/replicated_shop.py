"""A highly available shop on three hosts, which keeps its orders in a replicated PostgreSQL database."""

import json
import re
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import count, pairwise
from pathlib import Path

import httpx

from iarnet.models.replication import ReplicationStatus
from tests.support.data.guestbook import create_postgres_client
from tests.support.data.replicated_postgres import start_postgres_hosts
from tests.support.node.cluster import Cluster, ClusterNode
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tools.cluster.hosts import ClusterError

APP, DATABASE, DOMAIN = "shop", "orders", "shop.test"

_MANIFEST = {
    "high_availability": True,
    "components": {
        "web": {"kind": "web", "root": ".", "ports": [8000], "health": {"type": "http", "path": "/health"}}
    },
    "bindings": [{"resource": DATABASE}],
    "domains": [{"host": DOMAIN, "component": "web"}],
}
_NOISE = re.compile("STATEMENT:|too many clients|read-only transaction|waiting for WAL")
_PROGRAMS = {
    "cgi-bin/order": 'exec /www/respond timeout 10 /www/sql -c "INSERT INTO orders VALUES ($((QUERY_STRING)))"',
    "cgi-bin/orders": 'exec /www/respond timeout 10 /www/sql -c "SELECT number FROM orders"',
}


@dataclass
class Shop:
    """The hosts, and the orders of a client by their numbers. Times are monotonic.

    Attributes:
        orders: When the shop acknowledged each order.
        started: When each order was started, whatever its result.
        failures: The response or the error of each order that failed.
    """

    nodes: Sequence[ClusterNode]
    client: Host
    http: httpx.Client
    orders: dict[int, float] = field(default_factory=dict)
    started: dict[int, float] = field(default_factory=dict)
    failures: dict[int, str] = field(default_factory=dict)

    def get_host(self, number: int) -> ClusterNode:
        """Return the host at whose address an order is placed."""
        return self.nodes[number % len(self.nodes)]

    def get(self, node: ClusterNode, path: str) -> httpx.Response:
        """Request a page of the domain at the address of one host."""
        with self.client.enter():
            url = f"https://{node.host.ip}/cgi-bin/{path}"
            return self.http.get(url, headers={"Host": DOMAIN}, extensions={"sni_hostname": DOMAIN})

    @contextmanager
    def keep_ordering(self, *, every_s: float = 0.2) -> Iterator[None]:
        """Start orders at a fixed rate, at each address of the domain in turn."""
        done = threading.Event()

        def place(number: int) -> None:
            self.started[number] = time.monotonic()
            try:
                response = self.get(self.get_host(number), f"order?{number}")
            except httpx.TransportError as error:
                self.failures[number] = repr(error)
                return
            if response.status_code == 200:
                self.orders[number] = time.monotonic()
            else:
                self.failures[number] = f"{response.status_code} {response.text.strip()}"

        def run() -> None:
            with ThreadPoolExecutor(200) as customers:
                for number in count(max(self.started, default=0) + 1000):
                    if done.wait(every_s):
                        return
                    customers.submit(place, number)

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    def wait_for_orders(self, *nodes: ClusterNode) -> None:
        """Wait until each of these hosts has acknowledged three orders that start from now on."""
        before = {*self.started}

        def have_arrived() -> bool:
            hosts = [self.get_host(number) for number in {*self.orders} - before]
            return all(sum(each is node for each in hosts) >= 3 for node in nodes)

        until(have_arrived, f"{', '.join(node.name for node in nodes)} take orders", 180)

    def list_missing_orders(self, node: ClusterNode) -> set[int]:
        """Return the acknowledged orders that the shop does not list at a host's address."""
        acknowledged = {*self.orders}
        response = self.get(node, "orders")
        assert response.status_code == 200, response.text
        return acknowledged - {int(number) for number in response.text.split()}

    def list_failures_after_resuming(self, since: float, *nodes: ClusterNode) -> list[str]:
        """Describe the orders that failed at these hosts, although they started after the shop had resumed.

        It has resumed once each host has acknowledged an order that started after the monotonic time `since`.
        """
        later = [number for number in self.orders if self.started[number] > since]
        resumed = max(min(self.orders[n] for n in later if self.get_host(n) is node) for node in nodes)
        return [
            f"{self.started[number] - resumed:.1f} s later at {self.get_host(number).name}: {reason}"
            for number, reason in sorted(self.failures.items())
            if self.get_host(number) in nodes and self.started[number] > resumed
        ]

    def measure_pause_s(self, since: float) -> float:
        """Return the longest time without an acknowledged order after a monotonic time."""
        return max(b - a for a, b in pairwise([since, *sorted(at for at in [*self.orders.values()] if at > since)]))

    def wait_until_replicated(self) -> ClusterNode:
        """Wait until all members say that all are current and one is synchronous. Return the primary's host."""

        def find_primary() -> ClusterNode | None:
            statuses = [_read_status(node) for node in self.nodes]
            if not all(each and each.accepts_writes and all(m.is_current for m in each.members) for each in statuses):
                return None
            if not all(each and any(m.is_synchronous for m in each.members) for each in statuses):
                return None
            primary = statuses[0] and statuses[0].primary
            return next((node for node in self.nodes if primary and primary.name in find_member(node)), None)

        return until(find_primary, "all members are current", 240)

    def describe(self) -> str:
        """Return the last order with each failure, the members' status, and the ends of all logs."""
        texts, latest = [], {(self.get_host(n).name, reason): n for n, reason in sorted(self.failures.items())}
        for (_, reason), number in sorted(latest.items(), key=lambda each: each[1]):
            if "ConnectTimeout" not in reason:
                at = time.strftime("%T", time.gmtime(time.time() - time.monotonic() + self.started[number]))
                texts.append(f"{at} at {self.get_host(number).name}: {reason[:200]!r}")
        for node in self.nodes:
            texts.append(f"--- {node.name}\n{node.tail(25)}")
            with suppress(ClusterError):
                texts.append(str(_read_status(node)))
                for name in node.list_containers(DATABASE, stopped=True):
                    argv = ["docker", "--host", node.engine.url, "logs", "--tail=5000", _find_container(node, name)]
                    done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
                    lines = [each for each in (done.stdout + done.stderr).splitlines() if not _NOISE.search(each)]
                    texts.append("\n".join([f"--- {name}", *lines[-50:]]))
        return "\n".join(texts)


@contextmanager
def open_shop(cluster: Cluster, directory: Path) -> Iterator[Shop]:
    """Start three hosts, and deploy from the first with the commands of the guides. A failure gets the logs."""
    nodes = start_postgres_hosts(cluster)
    first = nodes[0]
    first.ok("resources", "create", "postgres", DATABASE, "--replicas", "3", timeout_s=600)
    first.ok("deploy", create_postgres_client(directory / APP, _MANIFEST, _PROGRAMS).url, timeout_s=600)
    first.ok("exec", "-a", APP, "web", "--", "/www/sql", "-c", "CREATE TABLE orders (number int)")
    trusted = ssl.create_default_context(cadata=first.ok("domains", "ca").out)
    limits, timeout = httpx.Limits(max_keepalive_connections=0), httpx.Timeout(15, connect=2)
    with httpx.Client(verify=trusted, trust_env=False, timeout=timeout, limits=limits) as http:
        shop = Shop(nodes, cluster.internet.add_host(), http)
        try:
            yield shop
        except Exception as error:
            error.add_note(shop.describe())
            raise


def find_member(node: ClusterNode) -> str:
    """Return the instance name of the member that runs on a host, or an empty string."""
    return next(iter(node.list_containers(DATABASE)), "")


def find_member_container(node: ClusterNode) -> str:
    """Return the container ID of the member that runs on a host."""
    return _find_container(node, find_member(node))


def run_in_member(node: ClusterNode, *argv: str) -> str:
    """Run a command in the member on a host, without any node, and return its output."""
    return node.engine.docker("exec", find_member_container(node), *argv)


def _find_container(node: ClusterNode, instance: str) -> str:
    return node.engine.docker("ps", "--all", "--quiet", f"--filter=label=iarnet.name={instance}").strip()


def _read_status(node: ClusterNode) -> ReplicationStatus | None:
    try:
        return ReplicationStatus.model_validate(json.loads(run_in_member(node, "iarnet-member", "status")))
    except ClusterError:
        time.sleep(1)
        return None
